#include "dataplane/packet/port/netlink.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"

void netlink_begin(struct netlink_request *request, uint16_t type, uint16_t flags, const void *body,
                   size_t size)
{
    CHECK(size <= sizeof(request->rest));
    *request = (struct netlink_request){
        .header = {.nlmsg_len = NLMSG_LENGTH((uint32_t)size),
                   .nlmsg_type = type,
                   .nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags)}};
    memcpy(NLMSG_DATA(&request->header), body, size);
}

void netlink_add(struct netlink_request *request, uint16_t type, const void *data, size_t size)
{
    size_t at = NLMSG_ALIGN(request->header.nlmsg_len);
    CHECK(at + RTA_SPACE(size) <= sizeof(*request));
    struct rtattr *attribute = (struct rtattr *)((char *)request + at);
    attribute->rta_type = type;
    attribute->rta_len = (uint16_t)RTA_LENGTH(size);
    memcpy(RTA_DATA(attribute), data, size);
    request->header.nlmsg_len = (uint32_t)(at + RTA_SPACE(size));
}

void netlink_add_address(struct netlink_request *request, uint16_t type,
                         const struct ip_address *address)
{
    bool v4 = ip_is_v4(address);
    netlink_add(request, type, address->bytes + (v4 ? 12 : 0), v4 ? 4 : 16);
}

// Receives the first message of the reply. Returns its size, or a negative errno.
static ssize_t exchange(const struct netlink_request *request, void *reply, size_t capacity)
{
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0)
        return -errno;
    ssize_t size = send(fd, request, request->header.nlmsg_len, 0);
    if (size >= 0)
        size = TEMP_FAILURE_RETRY(recv(fd, reply, capacity, 0));
    size = size < 0 ? -errno : size;
    close(fd);
    return size;
}

bool netlink_read_link_stats(uint32_t interface, struct rtnl_link_stats64 *stats)
{
    const struct if_stats_msg query = {.ifindex = interface,
                                       .filter_mask = IFLA_STATS_FILTER_BIT(IFLA_STATS_LINK_64)};
    struct netlink_request request;
    netlink_begin(&request, RTM_GETSTATS, 0, &query, sizeof(query));
    struct {
        struct nlmsghdr header;
        struct if_stats_msg query;
        struct rtattr attribute;
        uint8_t stats[sizeof(*stats)];
    } reply = {.header.nlmsg_type = 0};
    if (exchange(&request, &reply, sizeof(reply)) < 0 || reply.header.nlmsg_type != RTM_NEWSTATS)
        return false;
    memcpy(stats, reply.stats, sizeof(*stats));
    return reply.attribute.rta_type == IFLA_STATS_LINK_64;
}

int netlink_transact(const struct netlink_request *request)
{
    struct {
        struct nlmsghdr header;
        struct nlmsgerr error;
        char rest[256];
    } reply;
    ssize_t size = exchange(request, &reply, sizeof(reply));
    if (size < 0)
        return (int)-size;
    if ((size_t)size < sizeof(reply.header) + sizeof(reply.error.error) ||
        reply.header.nlmsg_type != NLMSG_ERROR)
        return EPROTO;
    return -reply.error.error;
}
