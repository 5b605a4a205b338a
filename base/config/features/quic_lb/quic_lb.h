// Turns the `quic-lb` of a valid configuration into the values that base/wire/quic_lb.h works with.
#pragma once

#include "base/config/model/model.h"
#include "base/wire/quic_lb.h"

void config_quic_lb_prepare(const struct config_quic_lb *from, struct quic_lb *lb);

// Returns a server ID of `size` bytes: the hexadecimal number `given`, or if that is NULL a hash of
// `name`. A listener passes its `server_id` and the node's name, and a VIP those of a member.
union quic_lb_server_id config_quic_lb_server_id(uint32_t size, const char *given,
                                                 const char *name);
