#include "controlplane/cluster/encoder.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/os/shortage.h"
#include "base/transport/transport.h"
#include "controlplane/cluster/machines.h"

#ifndef JANSSON_THREAD_SAFE_REFCOUNT
#error "an image shares values with the live state, so reference counts must be atomic"
#endif

// The loop goes first. SCHED_IDLE could starve the snapshot until the journal reaches its limit.
#define NICENESS 10

#define PAUSE_US 100u

// Niceness is not enough: once the thread has a CPU, the scheduler may leave it there until the
// next tick, and a commit that needs this CPU then waits for up to 4 ms.
static void release_cpu(void)
{
    usleep(PAUSE_US);
}

static void encode(struct encoder *encoder, void (*pause)(void))
{
    encoder->text = encoder->encode(encoder->image, encoder->last_size, pause);
    encoder->last_size = encoder->text.size;
    json_decref(encoder->image);
    atomic_store_explicit(&encoder->is_ready, true, memory_order_release);
    transport_wake(encoder->transport);
}

static void *run(void *encoder)
{
    id_t self = (id_t)gettid(); // on Linux, each thread has its own nice value
    setpriority(PRIO_PROCESS, self, getpriority(PRIO_PROCESS, self) + NICENESS);
    encode(encoder, release_cpu);
    return NULL;
}

static void join(struct encoder *encoder)
{
    if (encoder->has_thread)
        pthread_join(encoder->thread, NULL);
    encoder->has_thread = false;
}

void encoder_start(struct encoder *encoder, struct transport *transport, json_t *image,
                   encoder_function *function)
{
    join(encoder);
    encoder->transport = transport;
    encoder->encode = function;
    encoder->image = image;
    encoder->has_thread = thread_start(&encoder->thread, run, encoder);
    if (!encoder->has_thread) // a pause is better than a journal that keeps growing
        encode(encoder, NULL);
}

bool encoder_collect(struct encoder *encoder, struct span *text)
{
    if (!atomic_load_explicit(&encoder->is_ready, memory_order_acquire))
        return false;
    atomic_store_explicit(&encoder->is_ready, false, memory_order_relaxed);
    *text = encoder->text;
    return true;
}

void encoder_fini(struct encoder *encoder)
{
    struct span text;
    join(encoder);
    if (encoder_collect(encoder, &text))
        free((void *)(uintptr_t)text.data);
}
