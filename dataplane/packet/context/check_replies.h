// Recognizes the replies to health checks via a VIP. docs/design/packet-plane.md#checks-via-the-vip
//
// A reply enters the kernel where the check left, whichever port received it. Forged replies can
// exhaust the budget of checks and so freeze verdicts, but cannot mark a server down that way.
#pragma once

#include "dataplane/packet/context/packet.h"

// Returns true if a packet to one of the ports' addresses is such a reply. `tables->checks` is set.
bool check_is_reply(const struct tables *tables, const uint8_t *frame,
                    const struct wire_packet *wire);

// Call before a packet for the kernel is dropped. If it is such a reply, the control plane learns
// that its server is not to blame.
void check_note_drop(struct stage *stage, const struct rte_mbuf *mbuf);
