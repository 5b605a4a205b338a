// Operations on a ring pass a seccomp filter, so each ring allows only those that ring.c uses.
#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/number.h"
#include "base/os/privilege.h"
#include "base/ring/setup_priv.h"

// For what starts after the workers: the client of the rate limits' store, reads of the cache's
// disk for weirctl, and the log after each failed upgrade.
#define SPARES 8U

#define ALLOW(operation) {.opcode = IORING_RESTRICTION_SQE_OP, .sqe_op = IORING_OP_##operation}
#define ALLOW_REGISTER(operation) \
    {.opcode = IORING_RESTRICTION_REGISTER_OP, .register_op = IORING_##operation}

static const struct io_uring_restriction restrictions[] = {
    ALLOW(ACCEPT),
    ALLOW(ASYNC_CANCEL),
    ALLOW(CLOSE),
    ALLOW(CONNECT),
    ALLOW(FSYNC),
    ALLOW(NOP),
    ALLOW(OPENAT2),
    ALLOW(POLL_ADD),
    ALLOW(READ),
    ALLOW(READ_FIXED),
    ALLOW(RECV),
    ALLOW(SEND),
    ALLOW(SENDMSG),
    ALLOW(SENDMSG_ZC),
    ALLOW(SPLICE),
    ALLOW(STATX),
    ALLOW(TIMEOUT),
    ALLOW(TIMEOUT_REMOVE),
    ALLOW(WRITE),
    ALLOW(WRITE_FIXED),
    ALLOW_REGISTER(REGISTER_BUFFERS),
    ALLOW_REGISTER(REGISTER_IOWQ_MAX_WORKERS),
    ALLOW_REGISTER(REGISTER_PBUF_RING),
    ALLOW_REGISTER(REGISTER_RING_FDS),
    ALLOW_REGISTER(UNREGISTER_RING_FDS),
    {.opcode = IORING_RESTRICTION_SQE_FLAGS_ALLOWED,
     .sqe_flags = IOSQE_BUFFER_SELECT | IOSQE_ASYNC | IOSQE_CQE_SKIP_SUCCESS},
};

static struct io_uring spares[SPARES];
static _Atomic int spare_count;
static _Atomic bool has_spares;

// The ring takes no operation, and belongs to no thread, until it is enabled.
static int create_disabled(const struct ring_options *options, struct io_uring *uring)
{
    // Completions are made when the thread asks for them, and not by interrupting it.
    struct io_uring_params params = {
        .flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN |
                 IORING_SETUP_TASKRUN_FLAG | IORING_SETUP_CQSIZE | IORING_SETUP_SUBMIT_ALL |
                 IORING_SETUP_CLAMP | IORING_SETUP_R_DISABLED,
        .cq_entries = options->completions,
    };
    int result = io_uring_queue_init_params(options->submissions, uring, &params);
    if (result < 0)
        return result;
    result = io_uring_register((unsigned)uring->ring_fd, IORING_REGISTER_RESTRICTIONS, restrictions,
                               COUNT_OF(restrictions));
    if (result < 0)
        io_uring_queue_exit(uring);
    return result;
}

// The kernel keeps completions that do not fit, so a spare ring serves any user.
void ring_reserve_spares(void)
{
    const struct ring_options options = {.submissions = 256, .completions = 4096};
    while (spare_count < (int)SPARES && create_disabled(&options, &spares[spare_count]) == 0)
        spare_count++;
    has_spares = true;
}

static int take_spare(struct io_uring *uring)
{
    int index = --spare_count;
    if (index < 0)
        return -EMLINK;
    *uring = spares[index];
    return 0;
}

int ring_setup(const struct ring_options *options, struct io_uring *uring)
{
    // The kernel's threads for a ring copy their creator's identity, and never change it.
    if (gettid() != getpid())
        privilege_drop_thread(0);
    int result = create_disabled(options, uring);
    if (result == -ENOSYS && has_spares)
        result = take_spare(uring);
    if (result < 0)
        return result;
    result = io_uring_register((unsigned)uring->ring_fd, IORING_REGISTER_ENABLE_RINGS, NULL, 0);
    if (result < 0)
        io_uring_queue_exit(uring);
    return result;
}
