// The jobs form one queue. Only its head runs, on a thread of its own, so the queue needs no lock.
// Each connection has at most one job, which bounds the queue.

#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/os/shortage.h"
#include "controlplane/api/api_priv.h"

struct task {
    struct api_job job;
    struct api_exchange *exchange; // borrowed; suspended until api_finish()
    struct api_answer answer;      // writer: the thread, until it is joined
    int done_fd;                   // borrowed
    struct task *next;
};

struct helper {
    int done_fd; // an eventfd
    pthread_t thread;
    bool has_thread;
    struct task *first, *last;
};

struct helper *helper_create(void)
{
    struct helper *helper = calloc(1, sizeof(*helper));
    if (!helper)
        return NULL;
    helper->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (helper->done_fd >= 0)
        return helper;
    free(helper);
    return NULL;
}

static void *run(void *context)
{
    struct task *task = context;
    task->job.run(task->job.context, &task->answer);
    task->job.release(task->job.context);
    CHECK(eventfd_write(task->done_fd, 1) == 0);
    return NULL;
}

static void start_first(struct helper *helper)
{
    struct task *task = helper->first;
    CHECK(!helper->has_thread);
    helper->has_thread = thread_start(&helper->thread, run, task);
    if (!helper->has_thread) // the operator needs the reply more than a prompt event loop
        run(task);
}

static struct task *join_first(struct helper *helper)
{
    struct task *task = helper->first;
    CHECK(task);
    if (helper->has_thread)
        pthread_join(helper->thread, NULL);
    helper->has_thread = false;
    helper->first = task->next;
    return task;
}

void helper_destroy(struct helper *helper)
{
    if (!helper)
        return;
    if (helper->first) {
        struct task *task = join_first(helper);
        answer_free(&task->answer);
        free(task);
    }
    while (helper->first) {
        struct task *task = helper->first;
        helper->first = task->next;
        task->job.release(task->job.context);
        free(task);
    }
    close(helper->done_fd);
    free(helper);
}

int helper_fd(const struct helper *helper)
{
    return helper->done_fd;
}

void helper_submit(struct helper *helper, struct api_exchange *exchange, const struct api_job *job)
{
    struct task *task = memory_need(sizeof(*task));
    *task = (struct task){.job = *job, .exchange = exchange, .done_fd = helper->done_fd};
    bool is_idle = !helper->first;
    *(is_idle ? &helper->first : &helper->last->next) = task;
    helper->last = task;
    if (is_idle)
        start_first(helper);
}

void helper_collect(struct helper *helper)
{
    eventfd_t count = 0;
    if (!helper->first || eventfd_read(helper->done_fd, &count) != 0)
        return;
    struct task *task = join_first(helper);
    api_finish(task->exchange, &task->answer);
    free(task);
    if (helper->first)
        start_first(helper);
}
