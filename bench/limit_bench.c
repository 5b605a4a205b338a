// A rate-limit decision, including the keyed hash of an address.
#include <pthread.h>
#include <stdatomic.h>

#include "base/check.h"
#include "base/hash/random.h"
#include "base/hash/siphash.h"
#include "base/os/clock.h"
#include "bench/shim/shim.h"
#include "dataplane/limit/table.h"
#include "dataplane/stream/http/parse.h"

#define DECISIONS 1000U

struct limiter {
    struct limit_table table;
    struct limit_policy policy;
    _Atomic bool stop;
};

static uint64_t hash_of(uint64_t address)
{
    const uint64_t words[2] = {0, address};
    return siphash13_words((struct siphash_key){1, 2}, words, 2);
}

static bool decide(const struct limiter *limiter, uint64_t address)
{
    const struct limit_request request = {
        .policy = &limiter->policy,
        .hash = hash_of(address),
        .cost = 1,
        .now_ns = NANOSECONDS_PER_SECOND,
    };
    struct limit_receipt receipt;
    return limit_table_take(&limiter->table, &request, &receipt).allowed;
}

// The clock stands still, so every key stays live.
static void init(struct limiter *limiter, uint32_t keys, uint32_t burst)
{
    *limiter = (struct limiter){.policy = limit_policy_complete(
                                    (struct limit_policy){.algorithm = &limit_token_bucket,
                                                          .count = LIMIT_COUNT_MAX,
                                                          .burst = burst,
                                                          .period_ns = NANOSECONDS_PER_SECOND})};
    CHECK(limit_table_init(&limiter->table, keys) == ERROR_NONE);
}

// Each key depends on the previous decision, so that cache misses do not overlap.
static void live_keys(struct bench_state *state, int64_t keys)
{
    struct limiter limiter;
    init(&limiter, (uint32_t)keys, UINT32_MAX);
    for (uint64_t key = 0; key < (uint64_t)keys; key++)
        decide(&limiter, key);
    struct random random = random_from_seed(1);
    bool allowed = true;
    while (bench_next(state)) {
        for (uint32_t i = 0; i < DECISIONS; i++)
            allowed = decide(&limiter, random_below(&random, (uint64_t)keys) + !allowed);
    }
    CHECK(allowed);
    bench_items(state, DECISIONS, "decision");
    limit_table_fini(&limiter.table);
}

static void parse_request(void)
{
    static const char head[] =
        "GET /api/orders?page=2 HTTP/1.1\r\n"
        "Host: www.example.com\r\n"
        "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0\r\n"
        "Accept: application/json\r\n"
        "Accept-Language: en-US,en;q=0.5\r\n"
        "Accept-Encoding: gzip, deflate, br\r\n"
        "Referer: https://www.example.com/orders/\r\n"
        "Connection: keep-alive\r\n"
        "Cookie: session=8f14e45fceea167a5a36dedd4bea2543; theme=dark\r\n"
        "\r\n";
    static const struct http_limits limits = {.start_line_bytes = 8192, .head_bytes = 16384};
    struct http_parser parser;
    struct http_message message;
    struct http_field fields[16];
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    http_message_init(&message, fields, 16);
    CHECK(http_parse(&parser, span_of(head, sizeof(head) - 1), &message) == HTTP_DONE);
}

enum steps {
    PARSE,
    PARSE_DECIDE,
    PREFETCH_PARSE_DECIDE, // as a worker does for a key of the client's address
};

// What a decision adds to a request is the difference to the case that only parses.
static void with_request(struct bench_state *state, const void *argument, int64_t keys)
{
    enum steps steps = *(const enum steps *)argument;
    struct limiter limiter;
    init(&limiter, (uint32_t)keys, UINT32_MAX);
    for (uint64_t key = 0; key < (uint64_t)keys; key++)
        decide(&limiter, key);
    struct random random = random_from_seed(1);
    while (bench_next(state)) {
        for (uint32_t i = 0; i < DECISIONS; i++) {
            volatile uint64_t address = random_below(&random, (uint64_t)keys); // hashed twice
            if (steps == PREFETCH_PARSE_DECIDE)
                limit_table_prefetch(&limiter.table, hash_of(address));
            parse_request();
            CHECK(steps == PARSE || decide(&limiter, address));
        }
    }
    bench_items(state, DECISIONS, "request");
    limit_table_fini(&limiter.table);
}

static void *contend(void *context)
{
    const struct limiter *limiter = context;
    while (!atomic_load_explicit(&limiter->stop, memory_order_relaxed))
        decide(limiter, 0);
    return NULL;
}

// Reports the decisions of one of the threads. Two threads need two CPUs.
static void hot_key(struct bench_state *state, const void *burst, int64_t threads)
{
    struct limiter limiter;
    init(&limiter, 64, *(const uint32_t *)burst);
    pthread_t other = 0;
    if (threads > 1)
        CHECK(pthread_create(&other, NULL, contend, &limiter) == 0);
    while (bench_next(state)) {
        for (uint32_t i = 0; i < DECISIONS; i++)
            bench_keep(decide(&limiter, 0));
    }
    limiter.stop = true;
    if (threads > 1)
        CHECK(pthread_join(other, NULL) == 0);
    bench_items(state, DECISIONS, "decision");
    limit_table_fini(&limiter.table);
}

int main(int argc, char **argv)
{
    static const uint32_t endless = UINT32_MAX;
    static const uint32_t one = 1;
    bench_add("limit_live_keys", live_keys, 1000);
    bench_add("limit_live_keys", live_keys, 1000000);
    static const enum steps steps[] = {PARSE, PARSE_DECIDE, PREFETCH_PARSE_DECIDE};
    bench_add_case("limit_parse_only", with_request, &steps[0], 1000000);
    bench_add_case("limit_parse_decide", with_request, &steps[1], 1000000);
    bench_add_case("limit_prefetch_parse_decide", with_request, &steps[2], 1000000);
    for (int64_t threads = 1; threads <= 2; threads++) {
        bench_add_case("limit_hot_key_allowed_threads", hot_key, &endless, threads);
        bench_add_case("limit_hot_key_refused_threads", hot_key, &one, threads);
    }
    return bench_main(argc, argv);
}
