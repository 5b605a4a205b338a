// Diagnoses a NAT client on its server's own network. The server replies to such a client directly,
// from its own address, and the client discards the reply. Weir drops nothing, so only the missing
// reply shows the fault. A server may route that network through Weir, so the flow is not refused.
#include "dataplane/packet/context/output.h"
#include "dataplane/packet/parts/nat/nat.h"

#define REPORT_INTERVAL_MS 1000

// Returns the number of leading bits that two addresses share.
static uint32_t common_bits(const struct ip_address *a, const struct ip_address *b)
{
    const uint64_t high = load_be64(a->bytes) ^ load_be64(b->bytes);
    const uint64_t low = load_be64(a->bytes + 8) ^ load_be64(b->bytes + 8);
    if (high)
        return (uint32_t)__builtin_clzll(high);
    return low ? 64 + (uint32_t)__builtin_clzll(low) : 128;
}

void hairpin_report(struct stage *stage, const struct flow_pair *pair)
{
    const struct tables_member *member = &stage->tables->members[pair->member];
    const uint32_t reported_ms = stage->nat->hairpin_reported_ms;
    if (common_bits(&pair->client, &member->address) < member->network_length ||
        (reported_ms != 0 && stage->now_ms - reported_ms < REPORT_INTERVAL_MS))
        return;
    stage->nat->hairpin_reported_ms = stage->now_ms ? stage->now_ms : UINT32_MAX;
    send_news(stage,
              &(struct news_message){.hairpin_member = pair->member, .address = pair->client});
}
