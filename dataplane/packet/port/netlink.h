// One request to the kernel by rtnetlink(7), and its acknowledgement. Main thread only.
#pragma once

#include <linux/if_link.h>
#include <linux/netlink.h>
#include <stddef.h>
#include <stdint.h>

#include "base/wire/ip.h"

struct netlink_request {
    struct nlmsghdr header;
    uint8_t rest[160]; // the body and its attributes
};

void netlink_begin(struct netlink_request *request, uint16_t type, uint16_t flags, const void *body,
                   size_t size);
void netlink_add(struct netlink_request *request, uint16_t type, const void *data, size_t size);
// Four bytes or sixteen.
void netlink_add_address(struct netlink_request *request, uint16_t type,
                         const struct ip_address *address);
// 0 or an errno.
int netlink_transact(const struct netlink_request *request);

bool netlink_read_link_stats(uint32_t interface, struct rtnl_link_stats64 *stats);
