// Threads and their waiters.
//
// A waiter goes from armed to ready under the lock of the shard in which it waits, and the waiting
// thread tested its condition under the same lock. So no wake-up is lost. The waking thread only
// notes the other thread, and wakes it once at the end of its event-loop iteration.
#include "dataplane/cache/store_priv.h"

static void thread_lock(struct cache_thread *thread)
{
    CHECK(pthread_mutex_lock(&thread->lock) == 0);
}

static void thread_unlock(struct cache_thread *thread)
{
    CHECK(pthread_mutex_unlock(&thread->lock) == 0);
}

struct cache_thread *cache_thread_attach(struct cache_store *store, void (*wake)(void *context),
                                         void *context)
{
    CHECK(wake);
    for (uint32_t i = 0;; i++) {
        CHECK(i < store->thread_count);
        struct cache_thread *thread = &store->threads[i];
        thread_lock(thread);
        bool is_free = !thread->wake;
        if (is_free) {
            thread->wake = wake;
            thread->context = context;
        }
        thread_unlock(thread);
        if (is_free)
            return thread;
    }
}

void thread_leave(struct cache_thread *thread)
{
    thread_lock(thread);
    thread->wake = NULL;
    thread_unlock(thread);
}

void waiter_arm(struct cache_shard *shard, struct cache_thread *thread, struct cache_waiter *waiter,
                struct cache_link *list)
{
    CHECK(waiter->ready);
    // An armed waiter is in its list already, or its callback is about to run.
    if (waiter->thread)
        return;
    waiter->thread = thread;
    waiter->shard = shard;
    list_append(list, &waiter->link);
}

void waiters_wake(struct cache_thread *thread, struct cache_link *list, uint32_t outcome)
{
    while (!list_is_empty(list)) {
        struct cache_waiter *waiter = (struct cache_waiter *)list->next;
        struct cache_thread *target = waiter->thread;
        list_remove(&waiter->link);
        waiter->outcome = outcome;
        thread_lock(target);
        list_append(&target->ready, &waiter->link);
        atomic_store(&target->has_ready, true);
        thread_unlock(target);
        if (target != thread) {
            size_t index = (size_t)(target - thread->store->threads);
            thread->wake_bits[index / 64] |= UINT64_C(1) << (index % 64);
            thread->must_wake = true;
        }
    }
}

void cache_waiter_cancel(struct cache_waiter *waiter)
{
    if (!waiter->thread)
        return;
    // The waiter is in a list of the shard or in its thread's ready list.
    shard_lock(waiter->shard);
    thread_lock(waiter->thread);
    list_remove(&waiter->link);
    thread_unlock(waiter->thread);
    shard_unlock(waiter->shard);
    waiter->thread = NULL;
}

static struct cache_waiter *take_ready(struct cache_thread *thread)
{
    struct cache_waiter *waiter = NULL;
    thread_lock(thread);
    if (!list_is_empty(&thread->ready)) {
        waiter = (struct cache_waiter *)thread->ready.next;
        list_remove(&waiter->link);
        waiter->thread = NULL;
    }
    if (list_is_empty(&thread->ready)) {
        atomic_store(&thread->has_ready, false);
        thread->woken = false;
    }
    thread_unlock(thread);
    return waiter;
}

void thread_run_waiters(struct cache_thread *thread)
{
    // A callback may cancel other waiters or make them ready, so they are taken one at a time.
    while (atomic_load(&thread->has_ready)) {
        struct cache_waiter *waiter = take_ready(thread);
        if (waiter)
            waiter->ready(waiter);
    }
}

static void wake(struct cache_thread *target)
{
    thread_lock(target);
    if (target->wake && !target->woken && !list_is_empty(&target->ready)) {
        target->woken = true;
        target->wake(target->context);
    }
    thread_unlock(target);
}

void thread_wake_others(struct cache_thread *thread)
{
    thread->must_wake = false;
    for (uint32_t word = 0; word < WAKE_WORDS; word++) {
        for (uint64_t bits = thread->wake_bits[word]; bits; bits &= bits - 1)
            wake(&thread->store->threads[word * 64 + (uint32_t)__builtin_ctzll(bits)]);
        thread->wake_bits[word] = 0;
    }
}
