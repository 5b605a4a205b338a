#include <string.h>

#include "base/check.h"
#include "base/containers/container.h"
#include "base/ring/quiet_send_priv.h"

static uint32_t bit_of(const struct quiet_send *send)
{
    return 1U << (send - send->all->sends);
}

static void finish(struct ring_operation *failure, int32_t result, uint32_t flags)
{
    struct quiet_send *send = (struct quiet_send *)failure;
    const uint32_t index = (uint32_t)(send - send->all->sends);
    send->all->used &= ~bit_of(send);
    send->all->due &= ~bit_of(send);
    send->operation->done(send->operation, result, index << IORING_CQE_BUFFER_SHIFT);
}

void quiet_send_prepare(struct quiet_sends *all, struct io_uring_sqe *entry, int fd,
                        const struct iovec *parts, uint32_t count, struct ring_operation *operation)
{
    const uint32_t index = (uint32_t)__builtin_ctz(~all->used);
    CHECK(index < RING_QUIET_MAX);
    uint8_t *bytes = all->bytes[index], *end = bytes;
    for (uint32_t i = 0; i < count; i++)
        end = mempcpy(end, parts[i].iov_base, parts[i].iov_len);
    all->used |= 1U << index;
    all->sends[index] = (struct quiet_send){{finish}, operation, all, (uint32_t)(end - bytes)};
    io_uring_prep_send(entry, fd, bytes, (size_t)(end - bytes),
                       MSG_NOSIGNAL | MSG_WAITALL | MSG_DONTWAIT);
    entry->flags |= IOSQE_CQE_SKIP_SUCCESS;
    io_uring_sqe_set_data(entry, &all->sends[index].failure);
}

static uint32_t finish_due(struct quiet_sends *all)
{
    uint32_t count = 0;
    for (; all->due; count++) {
        struct quiet_send *send = &all->sends[__builtin_ctz(all->due)];
        finish(&send->failure, (int32_t)send->size, 0);
    }
    return count;
}

static void pass_fence(struct ring_operation *fence, int32_t result, uint32_t flags)
{
    struct quiet_sends *all = CONTAINER_OF(fence, struct quiet_sends, fence);
    all->is_fenced = false;
    finish_due(all);
}

uint32_t quiet_sends_confirm(struct quiet_sends *all, struct io_uring *uring)
{
    if (!all->used || all->is_fenced)
        return 0;
    all->due = all->used;
    // The completions that did not fit are out of sight, but the kernel keeps their order.
    if (IO_URING_READ_ONCE(*uring->sq.kflags) & IORING_SQ_CQ_OVERFLOW) {
        struct io_uring_sqe *entry = io_uring_get_sqe(uring);
        io_uring_prep_nop(entry);
        io_uring_sqe_set_data(entry, &all->fence);
        all->fence.done = pass_fence;
        all->is_fenced = true;
        return 0;
    }
    uint32_t head;
    struct io_uring_cqe *completion;
    io_uring_for_each_cqe(uring, head, completion)
    {
        struct ring_operation *operation = io_uring_cqe_get_data(completion);
        if (operation && operation->done == finish)
            all->due &= ~bit_of((struct quiet_send *)operation);
    }
    return finish_due(all);
}
