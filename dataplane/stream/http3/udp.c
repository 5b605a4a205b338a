// Datagrams through kernel sockets. One system call receives a burst, with GRO. One sends what all
// sessions have written in an iteration, with GSO for each run of equal packets to one client.
#include <errno.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/os/shortage.h"
#include "dataplane/stream/http3/http3_priv.h"

#define RECEIVE_COUNT 32U
#define RECEIVE_SIZE  (65536U + 1536U) // the excess spreads short datagrams over the cache's sets
#define SEND_COUNT    64U
#define SEND_BYTES    (128U * 1024U)
#define SEGMENTS_MAX  64U    // UDP_MAX_SEGMENTS of Linux
#define MESSAGE_MAX   65000U // leaves space for the headers in an IP packet

union control {
    struct cmsghdr aligned;
    uint8_t bytes[CMSG_SPACE(sizeof(struct in6_pktinfo)) + CMSG_SPACE(sizeof(int))];
};

// Datagrams of `segment_size` bytes each. The last may be shorter.
struct message {
    struct http3_endpoint *endpoint;
    struct datagram_path path;
    uint32_t at, size; // in the batch's `output`
    uint16_t segment_size, segments;
};

struct udp_batch {
    struct http3_worker *worker;
    struct ring_operation writable;
    bool blocked;
    uint32_t first, count; // the messages before `first` are sent
    uint32_t used_bytes;
    struct message messages[SEND_COUNT];
    struct mmsghdr received[RECEIVE_COUNT];
    struct {
        struct iovec vector;
        ngtcp2_sockaddr_union remote;
        union control control;
    } slots[RECEIVE_COUNT];
    uint8_t output[SEND_BYTES];
    uint8_t input[RECEIVE_COUNT][RECEIVE_SIZE];
};

static void prepare_slot(struct udp_batch *batch, uint32_t i)
{
    batch->slots[i].vector = (struct iovec){batch->input[i], RECEIVE_SIZE};
    batch->received[i].msg_hdr = (struct msghdr){
        .msg_name = &batch->slots[i].remote,
        .msg_namelen = sizeof(batch->slots[i].remote),
        .msg_iov = &batch->slots[i].vector,
        .msg_iovlen = 1,
        .msg_control = &batch->slots[i].control,
        .msg_controllen = sizeof(batch->slots[i].control),
    };
}

static void writable(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct udp_batch *batch = CONTAINER_OF(operation, struct udp_batch, writable);
    batch->blocked = false;
    worker_schedule(batch->worker);
}

struct udp_batch *udp_batch_create(struct http3_worker *worker)
{
    struct udp_batch *batch = calloc(1, sizeof(*batch));
    if (!batch)
        return NULL;
    batch->worker = worker;
    batch->writable.done = writable;
    for (uint32_t i = 0; i < RECEIVE_COUNT; i++)
        prepare_slot(batch, i);
    return batch;
}

static void dispatch_message(struct http3_endpoint *endpoint, struct msghdr *header, size_t size)
{
    struct datagram_path path = {.local = endpoint->address};
    memcpy(&path.remote, header->msg_name, header->msg_namelen);
    size_t segment_size = size;
    for (struct cmsghdr *at = CMSG_FIRSTHDR(header); at; at = CMSG_NXTHDR(header, at)) {
        const void *data = CMSG_DATA(at);
        if (at->cmsg_level == IPPROTO_UDP && at->cmsg_type == UDP_GRO)
            segment_size = (size_t)*(const int *)data;
        else if (at->cmsg_level == IPPROTO_IP && at->cmsg_type == IP_PKTINFO)
            path.local.in.sin_addr = ((const struct in_pktinfo *)data)->ipi_addr;
        else if (at->cmsg_level == IPPROTO_IPV6 && at->cmsg_type == IPV6_PKTINFO)
            path.local.in6.sin6_addr = ((const struct in6_pktinfo *)data)->ipi6_addr;
    }
    transport_count_bytes(endpoint->worker->transport, size, 0);
    const uint8_t *bytes = header->msg_iov->iov_base;
    for (size_t at = 0; at < size; at += segment_size) {
        size_t part = MIN(size - at, segment_size);
        dispatch_datagram(endpoint->worker, endpoint, &path, span_of(bytes + at, part));
    }
}

static bool reads(const struct http3_endpoint *endpoint)
{
    return endpoint->refcount > 0 && !endpoint->is_shared;
}

static void readable(struct ring_operation *operation, int32_t result, uint32_t flags);

static void start_poll(struct udp_socket *socket)
{
    socket->polls = true;
    socket->readable.done = readable;
    ring_poll(transport_ring(socket->endpoint->worker->transport), socket->fd, &socket->readable);
}

static void readable(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct udp_socket *socket = CONTAINER_OF(operation, struct udp_socket, readable);
    struct http3_endpoint *endpoint = socket->endpoint;
    struct udp_batch *batch = endpoint->worker->batch;
    if (!reads(endpoint)) {
        socket->polls = false;
        endpoint_free_if_unused(endpoint);
        return;
    }
    int count = recvmmsg(socket->fd, batch->received, RECEIVE_COUNT, MSG_DONTWAIT, NULL);
    if (result < 0 || count < 0)
        shortage_back_off("receive datagrams", result < 0 ? -result : errno);
    for (int i = 0; i < count; i++) {
        dispatch_message(endpoint, &batch->received[i].msg_hdr, batch->received[i].msg_len);
        prepare_slot(batch, (uint32_t)i);
    }
    start_poll(socket);
}

void udp_update(struct http3_endpoint *endpoint)
{
    for (uint32_t i = 0; i < endpoint->socket_count; i++) {
        struct udp_socket *socket = &endpoint->sockets[i];
        if (reads(endpoint) && !socket->polls)
            start_poll(socket);
        else if (!reads(endpoint) && socket->polls)
            ring_cancel(transport_ring(endpoint->worker->transport), &socket->readable);
    }
}

static void add_control(struct msghdr *header, int level, int type, const void *data, size_t size)
{
    struct cmsghdr *at = (void *)((uint8_t *)header->msg_control + header->msg_controllen);
    memset(at, 0, CMSG_SPACE(size));
    at->cmsg_level = level;
    at->cmsg_type = type;
    at->cmsg_len = CMSG_LEN(size);
    memcpy(CMSG_DATA(at), data, size);
    header->msg_controllen += CMSG_SPACE(size);
}

static struct msghdr header_of(struct message *message, struct iovec *vector,
                               union control *control)
{
    struct msghdr header = {.msg_name = &message->path.remote,
                            .msg_namelen = address_size(&message->path.remote),
                            .msg_iov = vector,
                            .msg_iovlen = 1,
                            .msg_control = control};
    const ngtcp2_sockaddr_union *local = &message->path.local;
    if (message->endpoint->is_wildcard && local->sa.sa_family == AF_INET) {
        const struct in_pktinfo source = {.ipi_spec_dst = local->in.sin_addr};
        add_control(&header, IPPROTO_IP, IP_PKTINFO, &source, sizeof(source));
    } else if (message->endpoint->is_wildcard) {
        const struct in6_pktinfo source = {.ipi6_addr = local->in6.sin6_addr};
        add_control(&header, IPPROTO_IPV6, IPV6_PKTINFO, &source, sizeof(source));
    }
    if (vector->iov_len > message->segment_size)
        add_control(&header, IPPROTO_UDP, UDP_SEGMENT, &message->segment_size,
                    sizeof(message->segment_size));
    return header;
}

// A device without checksum offload refuses GSO with EIO. A message that starts with a probe above
// the device's MTU is refused whole. What still cannot be sent is lost, which QUIC repairs.
static void send_unsegmented(struct udp_batch *batch, struct message *message, int error)
{
    if (message->segments == 1 || (error != EIO && error != EINVAL && error != EMSGSIZE))
        return;
    message->endpoint->lacks_gso |= error == EIO;
    for (uint32_t at = 0; at < message->size; at += message->segment_size) {
        uint32_t left = message->size - at;
        struct iovec vector = {batch->output + message->at + at,
                               left < message->segment_size ? left : message->segment_size};
        union control control;
        const struct msghdr header = header_of(message, &vector, &control);
        sendmsg(message->endpoint->sockets[0].fd, &header, MSG_DONTWAIT);
    }
}

// Sends the next messages that have the same endpoint.
static void send_run(struct udp_batch *batch)
{
    struct mmsghdr headers[SEND_COUNT];
    struct iovec vectors[SEND_COUNT];
    union control controls[SEND_COUNT];
    struct message *run = &batch->messages[batch->first];
    uint32_t count = 0;
    for (; batch->first + count < batch->count && run[count].endpoint == run->endpoint; count++) {
        vectors[count] = (struct iovec){batch->output + run[count].at, run[count].size};
        headers[count].msg_hdr = header_of(&run[count], &vectors[count], &controls[count]);
    }
    int fd = run->endpoint->sockets[0].fd;
    int sent = sendmmsg(fd, headers, count, MSG_DONTWAIT);
    if (sent > 0) {
        batch->first += (uint32_t)sent;
    } else if (errno == EAGAIN) {
        batch->blocked = true;
        ring_poll_writable(transport_ring(batch->worker->transport), fd, &batch->writable);
    } else {
        if (errno != EIO)
            shortage_report("send a datagram", errno);
        send_unsegmented(batch, run, errno);
        batch->first++;
    }
}

bool udp_flush(struct udp_batch *batch)
{
    while (!batch->blocked && batch->first < batch->count)
        send_run(batch);
    if (batch->blocked)
        return false;
    transport_count_bytes(batch->worker->transport, 0, batch->used_bytes);
    batch->first = batch->count = batch->used_bytes = 0;
    return true;
}

uint8_t *udp_reserve(struct udp_batch *batch)
{
    bool is_full = batch->count == SEND_COUNT || batch->used_bytes + PACKET_MAX > SEND_BYTES;
    return batch->blocked || (is_full && !udp_flush(batch)) ? NULL
                                                            : batch->output + batch->used_bytes;
}

static bool can_extend(const struct message *message, const struct http3_endpoint *endpoint,
                       const struct datagram_path *path, size_t size)
{
    return message->endpoint == endpoint && !endpoint->lacks_gso &&
           message->size == (uint32_t)message->segments * message->segment_size &&
           size <= message->segment_size && message->segments < SEGMENTS_MAX &&
           message->size + size <= MESSAGE_MAX &&
           memcmp(&message->path.remote, &path->remote, address_size(&path->remote)) == 0 &&
           memcmp(&message->path.local, &path->local, address_size(&path->local)) == 0;
}

void udp_commit(struct udp_batch *batch, struct http3_endpoint *endpoint,
                const struct datagram_path *path, size_t size)
{
    DCHECK(!batch->blocked && batch->count < SEND_COUNT && size <= PACKET_MAX);
    if (batch->count == 0 || !can_extend(&batch->messages[batch->count - 1], endpoint, path, size))
        batch->messages[batch->count++] = (struct message){.endpoint = endpoint,
                                                           .path = *path,
                                                           .at = batch->used_bytes,
                                                           .segment_size = (uint16_t)size};
    struct message *last = &batch->messages[batch->count - 1];
    last->size += (uint32_t)size;
    last->segments++;
    batch->used_bytes += (uint32_t)size;
}

void udp_close(struct http3_endpoint *endpoint)
{
    struct udp_batch *batch = endpoint->worker->batch;
    if (!udp_flush(batch))
        batch->first = batch->count;
    for (uint32_t i = 0; i < endpoint->socket_count; i++)
        close(endpoint->sockets[i].fd);
}
