// Applies the access rules on a worker, and ends the flows that changed rules deny.
//
// Checking every packet would slow the fast path. Workers check new flows, and scan their tables
// when the rules change, so that an attacker's flows end too.
//
// Only a flow's owner knows whether it is new. Other workers check SYNs before a hand-off, and all
// packets while the owner's mailbox is more than half full. A denied flood thus cannot fill the
// mailbox. Punted traffic is exempt, because stateless rules would block the replies to the host's
// own connections.
#pragma once

#include "dataplane/packet/context/context.h"

// One worker's check of its flows against changed access rules.
struct rules_scan {
    uint64_t digest; // of the rules of the latest scan
    uint32_t position;
    bool active;
    bool repeat; // a denied flow has moved during the scan
};

// Worker. Counts a packet that a rule (or NULL) decided about; whether it may pass.
bool rules_apply(struct stage *stage, const struct rule *rule);

// Worker, each turn: after a change of the rules, holds the established flows against them, a few a
// turn, and ends those that may not be.
void rules_recheck(struct stage *stage);

// Removes those of the flows that still exist.
void rules_end_flows(struct stage *stage, const struct flow_key *keys, uint32_t count);

// Call it for an entry that an insert has moved.
void rules_note_move(struct stage *stage, struct flow *moved);
