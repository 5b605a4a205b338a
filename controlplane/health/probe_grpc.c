// The messages of the gRPC health checking protocol, `grpc.health.v1.Health/Check`. Each has one
// protobuf field. Pure: probe_curl.c sends and receives them.
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes/varint.h"
#include "controlplane/health/probe_priv.h"

#define PREFIX_SIZE 5U // the compression flag, and the size of the message

enum {
    WIRE_VARINT = 0,
    WIRE_64_BITS = 1,
    WIRE_BYTES = 2,
    WIRE_32_BITS = 5,
    KEY_SERVICE = 1 << 3 | WIRE_BYTES,
    KEY_STATUS = 1 << 3 | WIRE_VARINT,
};

// HealthCheckResponse.ServingStatus
enum {
    SERVING = 1,
    NOT_SERVING = 2,
};

// Values of `grpc-status`
enum {
    CALL_NOT_FOUND = 5,
    CALL_UNIMPLEMENTED = 12,
};

size_t probe_grpc_write_request(const char *service, uint8_t out[static PROBE_GRPC_REQUEST_SIZE])
{
    size_t name_size = service ? strnlen(service, PROBE_TEXT_SIZE) : 0, size = PREFIX_SIZE;
    if (name_size > 0) {
        out[size++] = KEY_SERVICE;
        if (name_size > 127)
            out[size++] = (uint8_t)(name_size | 128);
        out[size++] = (uint8_t)(name_size > 127 ? name_size >> 7 : name_size);
        memcpy(out + size, service, name_size);
        size += name_size;
    }
    out[0] = 0;
    store_be32(out + 1, (uint32_t)(size - PREFIX_SIZE));
    return size;
}

void probe_grpc_take_header(struct probe_grpc *response, const char *line, size_t size)
{
    static const char name[] = "grpc-status:";
    char text[32], *end;
    if (size < strlen(name) || size >= sizeof(text) || strncasecmp(line, name, strlen(name)) != 0)
        return;
    snprintf(text, sizeof(text), "%.*s", (int)(size - strlen(name)), line + strlen(name));
    response->status = strtol(text, &end, 10);
    response->has_status = end != text && end[strspn(end, " \r\n")] == '\0';
}

bool probe_grpc_take_body(struct probe_grpc *response, const char *data, size_t size)
{
    response->too_large |= size > sizeof(response->body) - response->body_size;
    if (response->too_large)
        return false;
    memcpy(response->body + response->body_size, data, size);
    response->body_size += size;
    return true;
}

// Returns false unless the body is one uncompressed, well-formed message. Skips unknown fields.
static bool read_serving_status(const struct probe_grpc *response, uint64_t *status)
{
    struct cursor cursor = cursor_of(span_of(response->body, response->body_size));
    if (cursor_u8(&cursor) != 0 || cursor_be32(&cursor) != response->body_size - PREFIX_SIZE)
        return false;
    *status = 0;
    while (cursor_ok(&cursor) && cursor_left(&cursor) > 0) {
        uint64_t key = uvarint_read(&cursor), wire = key & 7;
        if (key == KEY_STATUS)
            *status = uvarint_read(&cursor);
        else if (wire == WIRE_VARINT)
            uvarint_read(&cursor);
        else if (wire == WIRE_BYTES)
            cursor_take(&cursor, uvarint_read(&cursor));
        else if (wire == WIRE_64_BITS || wire == WIRE_32_BITS)
            cursor_take(&cursor, wire == WIRE_64_BITS ? 8 : 4);
        else
            return false;
    }
    return cursor_ok(&cursor);
}

const char *probe_grpc_judge(const struct probe_grpc *response, long http_status, char *why)
{
    uint64_t serving;
    if (http_status != 200) {
        snprintf(why, PROBE_WHY_SIZE, "unexpected status %ld", http_status);
        return why;
    }
    if (response->too_large)
        return "the response is too large for a gRPC health check";
    if (!response->has_status)
        return "not a gRPC response: it has no grpc-status";
    if (response->status == CALL_NOT_FOUND)
        return "the server does not know the service (NOT_FOUND)";
    if (response->status == CALL_UNIMPLEMENTED)
        return "the server does not implement grpc.health.v1.Health (UNIMPLEMENTED)";
    if (response->status != 0) {
        snprintf(why, PROBE_WHY_SIZE, "the call failed with grpc-status %ld", response->status);
        return why;
    }
    if (!read_serving_status(response, &serving))
        return "the response is not a HealthCheckResponse";
    if (serving == SERVING)
        return NULL;
    return serving == NOT_SERVING ? "the server reports NOT_SERVING" : "the server reports UNKNOWN";
}
