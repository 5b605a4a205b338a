// What tests say of what became of a packet.
#pragma once

#include "tests/packet/stage_rig.h"
#include "tests/test.h"

static inline void assert_dropped(struct outcome outcome, enum drop_reason reason)
{
    assert_int_equal(outcome.kind, OUTCOME_DROPPED);
    assert_string_equal(drop_name(outcome.reason), drop_name(reason));
}

static inline void assert_frames_equal(const struct frame *frame, const struct frame *expected)
{
    assert_int_equal(frame->size, expected->size);
    assert_memory_equal(frame->bytes, expected->bytes, expected->size);
}

static inline void assert_frame_is(const struct frame *frame, struct frame_spec spec)
{
    static struct frame expected;
    frame_build(&expected, &spec);
    assert_frames_equal(frame, &expected);
}

static inline void assert_frame(const struct outcome *outcome, uint32_t port,
                                struct frame_spec expected)
{
    assert_int_equal(outcome->kind, OUTCOME_SENT);
    assert_int_equal(outcome->port, port);
    assert_frame_is(&outcome->frame, expected);
}

static inline bool assert_flow_is_in(void *table, const struct flow_view *view)
{
    const struct flow_key key = flow_view_client_key(view);
    const struct flow *flow = flow_entry(table, &key);
    assert_non_null(flow);
    assert_int_equal(flow->member, view->member);
    assert_int_equal(flow_state_of(table, flow), view->state);
    assert_int_equal(flow_expires_ms(table, flow), view->expires_ms);
    return true;
}

static inline void assert_same_flows(struct stage *one, struct stage *other)
{
    assert_int_equal(flow_table_used(one->flows), flow_table_used(other->flows));
    for (uint32_t position = 0; flow_walk(one->flows, &position, UINT32_MAX, one->now_ms,
                                          assert_flow_is_in, other->flows);)
        continue;
}
