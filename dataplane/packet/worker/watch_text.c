// What became of a watched packet, in words. Main thread.
#include <stdio.h>

#include "dataplane/packet/worker/plane_priv.h"

#define MEMBER_TEXT_SIZE (2 * CONFIG_NAME_SIZE + 32)

_Static_assert(PLANE_WATCH_STEPS_MAX >= OBSERVE_STEPS_MAX, "every step is told");

static const char *verdict_text(enum observe_verdict verdict)
{
    switch (verdict) {
    case OBSERVE_SENT:
        return "sent";
    case OBSERVE_HELD:
        return "held";
    case OBSERVE_PUNTED:
        return "punted";
    case OBSERVE_CONSUMED:
        return "consumed";
    case OBSERVE_DELIVERED:
        return "delivered";
    case OBSERVE_HANDED:
        return "handed";
    case OBSERVE_FOLLOWS:
        return "follows";
    case OBSERVE_AWAITS:
        return "awaits";
    case OBSERVE_SPLIT:
        return "split";
    case OBSERVE_DROPPED:
        return "dropped";
    case OBSERVE_ON:
        break;
    }
    return "on";
}

// "member s1 of pool web", of what the packet has.
static const char *member_text(const struct plane_watch_view *view, char *out)
{
    snprintf(out, MEMBER_TEXT_SIZE, "server %.*s of pool %.*s", CONFIG_NAME_SIZE,
             view->member ? view->member : "-", CONFIG_NAME_SIZE, view->pool ? view->pool : "-");
    return out;
}

static void describe_flow(const struct plane_watch_view *view, const struct observe_step *step,
                          char *out)
{
    char member[MEMBER_TEXT_SIZE];
    if (step->state == FLOW_STATES)
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "no matching flow");
    else
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "flow of vip %s to %s, %s",
                 view->vip ? view->vip : "-", member_text(view, member),
                 plane_flow_state_text((enum flow_state)step->state));
}

static void describe_admission(const struct plane *plane, const struct observe_record *record,
                               const struct plane_watch_view *view, const struct observe_step *step,
                               char *out)
{
    char member[MEMBER_TEXT_SIZE];
    const struct tables *tables = plane->tables;
    const struct tables_pool *pool =
        record->service < tables->service_limit ? tables->services[record->service].pool : NULL;
    switch ((enum observe_verdict)step->verdict) {
    case OBSERVE_SENT:
    case OBSERVE_HELD:
    case OBSERVE_SPLIT:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "%s for vip %s: %s selected %s",
                 pool && pool->stateless ? "stateless packet" : "new flow",
                 view->vip ? view->vip : "-",
                 pool && pool->balancer ? pool->balancer->ops->name : "the balancer",
                 member_text(view, member));
        break;
    case OBSERVE_HANDED:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "flow belongs to worker %u", record->owner);
        break;
    default:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "no matching vip");
        break;
    }
}

static void describe_syn_proxy(const struct observe_record *record,
                               const struct plane_watch_view *view, char *out)
{
    static const char *const texts[][2] = {
        [OBSERVE_SYN_CONNECT] = {"valid cookie, SYN to", ""},
        [OBSERVE_SYN_SPLICE] = {"accepted by", ", window update to the client"},
        [OBSERVE_SYN_RESET] = {"refused by", ", RST to the client"},
    };
    char member[MEMBER_TEXT_SIZE];
    const char *vip = view->vip ? view->vip : "-";
    if (record->syn_proxy == OBSERVE_SYN_COOKIE)
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "SYN proxy of vip %s: SYN-ACK with a cookie", vip);
    else
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "SYN proxy of vip %s: %s %s%s", vip,
                 texts[record->syn_proxy][0], member_text(view, member),
                 texts[record->syn_proxy][1]);
}

static void describe_dispatch(const struct observe_record *record, const char *out_port, char *out)
{
    switch ((enum observe_verdict)record->verdict) {
    case OBSERVE_SENT:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "sent on %s", out_port);
        break;
    case OBSERVE_HELD:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "queued for %s until the next hop is resolved",
                 out_port);
        break;
    case OBSERVE_HANDED:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "handed to worker %u", record->owner);
        break;
    case OBSERVE_DELIVERED:
        (void)snprintf(out, PLANE_WATCH_TEXT_SIZE, "delivered to stream worker %u", record->owner);
        break;
    case OBSERVE_PUNTED:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "punted to the kernel");
        break;
    case OBSERVE_FOLLOWS:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "fragment: follows the first fragment");
        break;
    case OBSERVE_AWAITS:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "first fragment: waiting for the last fragment");
        break;
    case OBSERVE_SPLIT:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "sent on %s in fragments", out_port);
        break;
    default:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "handled locally");
        break;
    }
}

static void describe_step(const struct plane *plane, const struct observe_record *record,
                          const struct plane_watch_view *view, const struct observe_step *step,
                          char *out)
{
    if (step->verdict == OBSERVE_DROPPED) {
        enum drop_reason reason = (enum drop_reason)step->reason;
        // The stage tells the reason, dispatch what it means.
        if (step->stage == METER_DISPATCH)
            snprintf(out, PLANE_WATCH_TEXT_SIZE, "dropped: %s: %s", drop_name(reason),
                     drop_help(reason));
        else if (view->limit)
            snprintf(out, PLANE_WATCH_TEXT_SIZE, "to be dropped: %s, by the rate limit %s",
                     drop_name(reason), view->limit);
        else
            snprintf(out, PLANE_WATCH_TEXT_SIZE, "to be dropped: %s", drop_name(reason));
        return;
    }
    if (record->syn_proxy && step->verdict != OBSERVE_ON && step->stage != METER_DISPATCH) {
        describe_syn_proxy(record, view, out);
        return;
    }
    switch ((enum meter_stage)step->stage) {
    case METER_CLASSIFY:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "headers are valid");
        break;
    case METER_ESTABLISHED:
        describe_flow(view, step, out);
        break;
    case METER_ADMIT:
        describe_admission(plane, record, view, step, out);
        break;
    case METER_DISPATCH:
        describe_dispatch(record, plane->config->ports[record->out_port].name, out);
        break;
    default:
        snprintf(out, PLANE_WATCH_TEXT_SIZE, "%s",
                 verdict_text((enum observe_verdict)step->verdict));
        break;
    }
}

// A stage for other kinds of packets.
static bool has_nothing_to_say(const struct observe_step *step)
{
    return step->verdict == OBSERVE_ON && step->stage != METER_CLASSIFY &&
           step->stage != METER_ESTABLISHED && step->stage != METER_ADMIT;
}

// A slot that the tables had when the packet came may be gone since.
static void name_ends(const struct plane *plane, const struct observe_record *record,
                      struct plane_watch_view *view)
{
    const struct tables *tables = plane->tables;
    const struct l4_limit *limit = l4_limit_at(tables->limits, record->limit);
    view->limit = limit ? limit->state->name : NULL;
    if (record->service && record->service < tables->service_limit &&
        tables->services[record->service].used)
        view->vip = tables->services[record->service].name;
    if (record->member && record->member < tables->member_limit &&
        tables->members[record->member].used) {
        view->member = tables->members[record->member].name;
        view->pool = tables->members[record->member].pool_name;
    }
}

void plane_watch_describe(const struct plane *plane, const struct observe_record *record,
                          struct plane_watch_view *view)
{
    *view = (struct plane_watch_view){
        .worker = record->worker,
        .in_port = record->in_port,
        .out_port = record->out_port,
        .handed = record->handed,
        .verdict = verdict_text((enum observe_verdict)record->verdict),
        .reason = record->reason ? drop_name((enum drop_reason)record->reason) : NULL,
        .in_size = record->in_size,
        .in_bytes = record->in_bytes,
        .in = record->bytes,
    };
    if (record->leaves) {
        view->out_size = record->out_size;
        view->out_bytes = record->out_bytes;
        view->out = record->bytes + record->in_bytes;
    }
    name_ends(plane, record, view);
    struct facts facts = {.kind = FACTS_OTHER};
    char text[FACTS_TEXT_SIZE];
    facts_read(span_of(record->bytes, record->in_bytes), &facts);
    snprintf(view->packet, sizeof(view->packet), "%s, %u bytes", facts_text(&facts, text),
             record->in_size);
    for (uint32_t i = 0; i < record->step_count; i++) {
        const struct observe_step *step = &record->steps[i];
        if (has_nothing_to_say(step))
            continue;
        struct plane_watch_step *told = &view->steps[view->step_count++];
        told->stage = meter_stage_name((enum meter_stage)step->stage);
        describe_step(plane, record, view, step, told->verdict);
    }
}
