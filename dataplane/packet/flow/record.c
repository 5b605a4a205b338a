#include "dataplane/packet/flow/record.h"

#include <netinet/in.h>

#include "base/bytes/byte_writer.h"

_Static_assert(FLOW_TCP_ESTABLISHED == 3 && FLOW_TCP_ABORTED == 9 && FLOW_UDP_STALE == 13,
               "the numbers of the states are stored");

#define TTL_MAX_MS       INT32_MAX
#define INTRODUCTION_MAX 8
#define DETAILS_SIZE     6U
#define SCALE_MAX        14 // RFC 7323 section 2.3
#define SCALE_NONE       15
#define SERVER_MSS_MIN   88 // as the SYN proxy honours it

static uint8_t *put_address(uint8_t *at, const struct ip_address *address, uint16_t port)
{
    const uint8_t size = ip_is_v4(address) ? 4 : 16;
    *at++ = size;
    at = mempcpy(at, address->bytes + sizeof(address->bytes) - size, size);
    return mempcpy(at, &port, sizeof(port));
}

static uint8_t *put_splice(uint8_t *at, const struct flow_record_splice *splice)
{
    at = append_be32(at, splice->sequence_delta);
    at = append_be32(at, splice->timestamp_delta);
    at = append_be32(at, splice->cookie);
    at = append_be32(at, splice->client_isn);
    at = append_be32(at, splice->client_tsval);
    at = append_be32(at, splice->proxy_tsval);
    at = append_be16(at, splice->client_window);
    at = append_be16(at, splice->client_mss);
    at = append_be16(at, splice->server_mss);
    *at++ = (uint8_t)(splice->client_scale << 4 | splice->server_scale);
    *at++ = (uint8_t)(splice->promised_scale << 4 | splice->client_unscale);
    *at++ = (uint8_t)(splice->client_sack | splice->client_timestamps << 1 |
                      splice->server_sack << 2 | splice->server_timestamps << 3);
    return at;
}

static uint8_t *put_key(uint8_t *at, const struct flow_record *record)
{
    *at++ = record->protocol;
    at = put_address(at, &record->client, record->client_port);
    return put_address(at, &record->vip, record->vip_port);
}

static uint8_t *put_flow(uint8_t *at, const struct flow_record *record)
{
    at = put_key(at, record);
    *at++ = record->mode;
    *at++ = record->state;
    at = append_be32(at, record->ttl_ms);
    at = put_address(at, &record->server, record->server_port);
    if (record->mode == FLOW_RECORD_ONE_WAY)
        return at;
    at = append_be32(at, record->stream_begins);
    at = append_be16(at, record->client_begins);
    *at++ = record->spliced;
    if (record->spliced)
        at = put_splice(at, &record->splice);
    if (record->mode == FLOW_RECORD_NAT)
        return at;
    *at++ = record->introduction;
    return put_address(at, &record->local, record->local_port);
}

static uint8_t *put_affinity(uint8_t *at, const struct flow_record *record)
{
    at = put_key(at, record);
    *at++ = record->mode;
    at = append_be32(at, record->ttl_ms);
    return put_address(at, &record->server, record->server_port);
}

static uint8_t *put_details(uint8_t *at, const struct flow_record *record)
{
    *at++ = (uint8_t)(record->is_copy | record->is_vip_removed << 1 | record->is_idle << 2);
    *at++ = (uint8_t)(record->forward << 4 | record->client_address);
    at = append_be32(at, record->pool_hash);
    return record->lifetime_ms ? append_be32(at, record->lifetime_ms) : at;
}

size_t flow_record_encode(const struct flow_record *record,
                          uint8_t out[static FLOW_RECORD_SIZE_MAX])
{
    uint8_t *end = out + 2;
    if (record->kind == FLOW_RECORD_FLOW)
        end = put_flow(end, record);
    else if (record->kind == FLOW_RECORD_AFFINITY)
        end = put_affinity(end, record);
    else if (record->kind == FLOW_RECORD_QUERY || record->kind == FLOW_RECORD_MOVED)
        end = put_key(end, record);
    else if (record->kind == FLOW_RECORD_LOCAL)
        end = put_address(end, &record->local, 0);
    if (record->has_details)
        end = put_details(end, record);
    const size_t size = (size_t)(end - out);
    CHECK(size <= FLOW_RECORD_SIZE_MAX);
    out[0] = record->kind;
    out[1] = (uint8_t)(size - 2);
    return size;
}

static bool take_address(struct cursor *body, struct ip_address *address, uint16_t *port)
{
    const uint8_t size = cursor_u8(body);
    const uint8_t *bytes = cursor_take(body, size + sizeof(*port));
    if (!bytes || (size != 4 && size != 16))
        return false;
    *address = (struct ip_address){.bytes = {[10] = 0xff, [11] = 0xff}};
    memcpy(address->bytes + sizeof(address->bytes) - size, bytes, size);
    memcpy(port, bytes + size, sizeof(*port));
    return true;
}

static bool take_splice(struct cursor *body, struct flow_record_splice *splice)
{
    splice->sequence_delta = cursor_be32(body);
    splice->timestamp_delta = cursor_be32(body);
    splice->cookie = cursor_be32(body);
    splice->client_isn = cursor_be32(body);
    splice->client_tsval = cursor_be32(body);
    splice->proxy_tsval = cursor_be32(body);
    splice->client_window = cursor_be16(body);
    splice->client_mss = cursor_be16(body);
    splice->server_mss = cursor_be16(body);
    const uint8_t offered = cursor_u8(body), applied = cursor_u8(body), flags = cursor_u8(body);
    splice->client_scale = offered >> 4; // may be SCALE_NONE
    splice->server_scale = offered & SCALE_NONE;
    splice->promised_scale = applied >> 4;
    splice->client_unscale = applied & SCALE_NONE;
    splice->client_sack = flags & 1;
    splice->client_timestamps = flags & 2;
    splice->server_sack = flags & 4;
    splice->server_timestamps = flags & 8;
    return splice->server_mss >= SERVER_MSS_MIN && splice->server_scale <= SCALE_MAX &&
           splice->promised_scale <= SCALE_MAX && splice->client_unscale <= SCALE_MAX;
}

static bool take_key(struct cursor *body, struct flow_record *record)
{
    record->protocol = cursor_u8(body);
    return take_address(body, &record->client, &record->client_port) &&
           take_address(body, &record->vip, &record->vip_port) &&
           ip_same_version(&record->client, &record->vip);
}

static bool take_flow(struct cursor *body, struct flow_record *record)
{
    if (!take_key(body, record))
        return false;
    const bool tcp = record->protocol == IPPROTO_TCP;
    record->mode = cursor_u8(body);
    record->state = cursor_u8(body);
    record->ttl_ms = cursor_be32(body);
    if (record->mode > FLOW_RECORD_FULLNAT || record->state >= FLOW_STATES ||
        flow_is_udp((enum flow_state)record->state) == tcp || record->ttl_ms > TTL_MAX_MS ||
        !take_address(body, &record->server, &record->server_port))
        return false;
    if (record->mode == FLOW_RECORD_ONE_WAY)
        return true;
    record->stream_begins = cursor_be32(body);
    record->client_begins = cursor_be16(body);
    record->spliced = cursor_u8(body);
    if (record->spliced && (!tcp || !take_splice(body, &record->splice)))
        return false;
    if (record->mode == FLOW_RECORD_NAT)
        return true;
    // Introduction 1 is the header on each datagram, and the higher ones are steps of TCP.
    record->introduction = cursor_u8(body);
    return record->introduction <= INTRODUCTION_MAX &&
           (record->introduction == 0 ||
            (record->introduction == 1 ? record->protocol == IPPROTO_UDP : tcp)) &&
           take_address(body, &record->local, &record->local_port) &&
           ip_same_version(&record->local, &record->server);
}

static bool take_affinity(struct cursor *body, struct flow_record *record)
{
    if (!take_key(body, record))
        return false;
    record->mode = cursor_u8(body);
    record->ttl_ms = cursor_be32(body);
    return record->mode <= FLOW_RECORD_FULLNAT && record->ttl_ms <= TTL_MAX_MS &&
           take_address(body, &record->server, &record->server_port);
}

static bool take_details(struct cursor *body, struct flow_record *record)
{
    if (cursor_left(body) < DETAILS_SIZE)
        return cursor_ok(body);
    const uint8_t flags = cursor_u8(body), server = cursor_u8(body);
    record->has_details = true;
    record->is_copy = flags & 1;
    record->is_vip_removed = flags & 2;
    record->is_idle = flags & 4;
    record->forward = server >> 4;
    record->client_address = server & 0xf;
    record->pool_hash = cursor_be32(body);
    if (cursor_left(body) >= sizeof(record->lifetime_ms))
        record->lifetime_ms = cursor_be32(body);
    return cursor_ok(body);
}

bool flow_record_decode(struct cursor *cursor, struct flow_record *record)
{
    *record = (struct flow_record){.kind = cursor_u8(cursor)};
    const uint8_t size = cursor_u8(cursor);
    const uint8_t *bytes = cursor_take(cursor, size);
    if (!cursor_ok(cursor))
        return false;
    struct cursor body = cursor_of(span_of(bytes, size));
    switch (record->kind) {
    case FLOW_RECORD_FLOW:
        return take_flow(&body, record) && take_details(&body, record);
    case FLOW_RECORD_AFFINITY:
        return take_affinity(&body, record) && take_details(&body, record);
    case FLOW_RECORD_QUERY:
    case FLOW_RECORD_MOVED:
        return take_key(&body, record);
    case FLOW_RECORD_LOCAL:
        return take_address(&body, &record->local, &record->local_port);
    case FLOW_RECORD_LOCALS_END:
    case FLOW_RECORD_TABLE_END:
        return true;
    default:
        record->kind = FLOW_RECORD_UNKNOWN;
        return true;
    }
}

bool flow_records_are_valid(struct span bytes)
{
    struct flow_record record;
    for (struct cursor cursor = cursor_of(bytes); cursor_left(&cursor) > 0;) {
        if (!flow_record_decode(&cursor, &record))
            return false;
    }
    return true;
}
