// Writes commands and reads replies. hiredis handles RESP, and the script's argument and result are
// big-endian records:
//
//   key      tag:4 period:4 id:8
//   update   key kind:1 reset:1 left:8 detail:8 amount:8 capacity:8 age:8
//   result   lost:1 more:1 now:8 size:1 cursor:size total...
//   total    key reset:1 end:8 detail:8
#include <hiredis/hiredis.h>

#include "base/bytes/cursor.h"
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"

#define TOTAL_SIZE 33U

// Far more than the longest refill time that a configuration can have.
#define LEFT_MAX_US (UINT64_C(1) << 50)

enum kind {
    KIND_BUCKET,
    KIND_FIXED_WINDOW,
    KIND_SLIDING_WINDOW,
};

void store_update_write(const struct store_update *update, uint8_t out[static STORE_UPDATE_SIZE])
{
    const struct limit_policy *policy = update->policy;
    enum kind kind = KIND_BUCKET;
    if (policy->algorithm == &limit_fixed_window)
        kind = KIND_FIXED_WINDOW;
    else if (policy->algorithm == &limit_sliding_window)
        kind = KIND_SLIDING_WINDOW;
    uint64_t amount = update->units;
    if (kind == KIND_BUCKET && __builtin_mul_overflow(amount, policy->interval_ns, &amount))
        amount = UINT64_MAX;
    uint64_t queue_ns = policy->algorithm == &limit_leaky_bucket ? policy->max_delay_ns : 0;
    struct limit_usage usage = policy->algorithm->usage(policy, update->state, update->now_ns);
    store_be32(out, update->key.tag);
    store_be32(out + 4, update->key.period_s);
    store_be64(out + 8, update->key.id);
    out[16] = (uint8_t)kind;
    out[17] = update->reset;
    store_be64(out + 18, usage.left_ns);
    store_be64(out + 26, usage.detail);
    store_be64(out + 34, amount);
    store_be64(out + 42, (policy->burst * policy->interval_ns) + queue_ns);
    store_be64(out + 50, update->age_ns);
}

// Moves a command that hiredis has formatted into `out`.
static uint32_t move_command(char *command, int size, uint8_t out[static BUFFER_LARGE_SIZE])
{
    if (size < 0)
        return 0;
    CHECK((uint32_t)size <= BUFFER_LARGE_SIZE);
    memcpy(out, command, (size_t)size);
    redisFreeCommand(command);
    return (uint32_t)size;
}

// EVAL instead of EVALSHA: the script is small, and a restarted store needs no second step.
uint32_t store_write_exchange(const struct store_request *request,
                              uint8_t out[static BUFFER_LARGE_SIZE])
{
    const char *prefix = request->config->key_prefix;
    // Units that are older than this were held up by an outage.
    uint64_t grace_ns = request->config->interval_ns + NANOSECONDS_PER_SECOND;
    char *command = NULL;
    int size = redisFormatCommand(
        &command, "EVAL %s 3 %s:changes %s:node:%llx %s:clock %s %llu %s %b %d %llu %llu",
        store_script, prefix, prefix, (unsigned long long)request->node, prefix, prefix,
        (unsigned long long)request->sequence, request->cursor, request->updates.data,
        request->updates.size, request->restoring,
        (unsigned long long)(grace_ns / NANOSECONDS_PER_MICROSECOND),
        (unsigned long long)request->earliest_us);
    return move_command(command, size, out);
}

// A store that wants a password says so in reply to PING. It would just drop a long command.
uint32_t store_write_greeting(const struct store_settings *settings,
                              uint8_t out[static BUFFER_LARGE_SIZE])
{
    const char *user = settings->config->user;
    char *command = NULL;
    int size = 0;
    if (!settings->password)
        size = redisFormatCommand(&command, "PING");
    else if (user)
        size = redisFormatCommand(&command, "AUTH %s %s", user, settings->password);
    else
        size = redisFormatCommand(&command, "AUTH %s", settings->password);
    return move_command(command, size, out);
}

enum store_reply_type store_reader_feed(struct store_reader *reader, struct span bytes,
                                        struct span *text)
{
    if (bytes.size == 0)
        return STORE_REPLY_INCOMPLETE;
    // No command of ours returns an array, for which hiredis would allocate any announced size.
    uint8_t type = bytes.data[0];
    if (reader->size == 0 && type != '$' && type != '+' && type != '-')
        return STORE_REPLY_INVALID;
    reader->size += bytes.size;
    if (!reader->parser)
        reader->parser = redisReaderCreate();
    redisReader *parser = reader->parser;
    if (!parser || reader->reply || reader->size > STORE_REPLY_MAX ||
        redisReaderFeed(parser, (const char *)bytes.data, bytes.size) != REDIS_OK ||
        redisReaderGetReply(parser, &reader->reply) != REDIS_OK)
        return STORE_REPLY_INVALID;
    const redisReply *reply = reader->reply;
    if (!reply)
        return STORE_REPLY_INCOMPLETE;
    if (reply->type == REDIS_REPLY_NIL || parser->pos < parser->len)
        return STORE_REPLY_INVALID;
    *text = span_of(reply->str, reply->len);
    return reply->type == REDIS_REPLY_ERROR ? STORE_REPLY_ERROR : STORE_REPLY_STRING;
}

void store_reader_clear(struct store_reader *reader)
{
    if (reader->reply)
        freeReplyObject(reader->reply);
    if (reader->parser)
        redisReaderFree(reader->parser);
    *reader = (struct store_reader){0};
}

bool store_result_parse(struct span text, struct store_result *result)
{
    struct cursor cursor = cursor_of(text);
    *result = (struct store_result){.lost = cursor_u8(&cursor) != 0};
    result->more = cursor_u8(&cursor) != 0;
    result->now_us = cursor_be64(&cursor);
    uint8_t size = cursor_u8(&cursor);
    const uint8_t *id = cursor_take(&cursor, size);
    if (!id || size == 0 || size >= STORE_CURSOR_SIZE || cursor_left(&cursor) % TOTAL_SIZE != 0)
        return false;
    memcpy(result->cursor, id, size);
    result->totals = span_of(cursor.at, cursor_left(&cursor));
    return strspn(result->cursor, "0123456789-") == size;
}

bool store_result_next(struct store_result *result, struct store_total *total)
{
    struct cursor cursor = cursor_of(result->totals);
    total->key.tag = cursor_be32(&cursor);
    total->key.period_s = cursor_be32(&cursor);
    total->key.id = cursor_be64(&cursor);
    total->reset = cursor_u8(&cursor) != 0;
    uint64_t end_us = cursor_be64(&cursor);
    uint64_t detail = cursor_be64(&cursor);
    if (!cursor_ok(&cursor))
        return false;
    result->totals = span_of(cursor.at, cursor_left(&cursor));
    uint64_t left_us = min_u64(limit_excess(end_us, result->now_us), LEFT_MAX_US);
    total->usage = (struct limit_usage){0};
    if (left_us > 0)
        total->usage = (struct limit_usage){left_us * NANOSECONDS_PER_MICROSECOND, detail};
    return true;
}
