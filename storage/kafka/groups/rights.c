// Refuses requests about one group's membership that the client has no right to.
#include "storage/kafka/groups/groups_priv.h"

static int16_t check(const struct groups_waiter *waiter, struct span group_id)
{
    return principal_check(waiter->principal, CONFIG_RIGHT_READ, CONFIG_GROUP, group_id);
}

bool group_refuse_membership(const struct kafka_request *request, struct groups_waiter *waiter)
{
    union {
        struct kafka_join_group_response join;
        struct kafka_sync_group_response sync;
        struct kafka_heartbeat_response heartbeat;
        struct kafka_leave_group_response leave;
    } refusal;
    int16_t error;
    switch (request->header.api) {
    case KAFKA_JOIN_GROUP:
        refusal.join = kafka_join_group_response_default;
        error = refusal.join.error_code = check(waiter, request->join_group->group_id);
        break;
    case KAFKA_SYNC_GROUP:
        refusal.sync = kafka_sync_group_response_default;
        error = refusal.sync.error_code = check(waiter, request->sync_group->group_id);
        break;
    case KAFKA_HEARTBEAT:
        refusal.heartbeat = kafka_heartbeat_response_default;
        error = refusal.heartbeat.error_code = check(waiter, request->heartbeat->group_id);
        break;
    case KAFKA_LEAVE_GROUP:
        refusal.leave = kafka_leave_group_response_default;
        error = refusal.leave.error_code = check(waiter, request->leave_group->group_id);
        break;
    default: // the other APIs check each group and topic that they name
        return false;
    }
    if (error)
        waiter->answer(waiter, &refusal.join); // written as the request's API
    return error;
}
