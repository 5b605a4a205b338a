#include "controlplane/acme/schedule.h"

#include <string.h>
#include <time.h>

#include "base/hash/siphash.h"
#include "base/ipc/json_get.h"

#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS   (60 * MINUTE_MS)

static uint64_t next_order_ms(const json_t *entry, uint64_t retry_ms)
{
    uint64_t due_ms = get_flag(entry, "forced") ? 0 : get_unsigned(entry, "renew_ms");
    uint64_t allowed_ms = MAX(retry_ms, get_unsigned(entry, "hold_ms"));
    return MAX(due_ms, allowed_ms);
}

uint64_t acme_next_order_ms(const json_t *entry)
{
    return next_order_ms(entry, get_unsigned(entry, "retry_ms"));
}

enum acme_task acme_task_of(const json_t *entry, uint64_t now_ms)
{
    if (entry && now_ms >= acme_next_order_ms(entry))
        return ACME_TASK_ORDER;
    const json_t *issued = json_object_get(entry, "issued");
    bool checks = get_text(issued, "renewal_id") && now_ms >= get_unsigned(entry, "check_ms") &&
                  now_ms >= get_unsigned(entry, "hold_ms") &&
                  now_ms < get_unsigned(issued, "not_after_ms");
    return checks ? ACME_TASK_CHECK : ACME_TASK_NONE;
}

// No hour has more than five attempts, which is Let's Encrypt's limit on failed validations.
uint64_t acme_backoff_ms(uint64_t attempts)
{
    static const uint64_t delays_ms[] = {5 * SECOND_MS,  30 * SECOND_MS, 5 * MINUTE_MS,
                                         15 * MINUTE_MS, HOUR_MS,        3 * HOUR_MS,
                                         6 * HOUR_MS};
    const uint64_t count = COUNT_OF(delays_ms);
    return delays_ms[attempts == 0 ? 0 : MIN(attempts, count) - 1];
}

static uint64_t lifetime_ms(const json_t *issued)
{
    return get_unsigned(issued, "not_after_ms") - get_unsigned(issued, "not_before_ms");
}

uint64_t acme_attempts(const json_t *entry)
{
    uint64_t attempts = get_unsigned(entry, "attempts");
    uint64_t saved = get_unsigned(json_object_get(entry, "order"), "attempts");
    return attempts > 0 ? MAX(attempts, saved) : 0;
}

bool acme_is_failing(const json_t *entry)
{
    return get_text(entry, "error") || acme_attempts(entry) > 1;
}

// Attempts get closer as the expiry approaches, and further apart again after it.
static uint64_t longest_backoff_ms(const json_t *issued, uint64_t failed_ms)
{
    uint64_t end_ms = get_unsigned(issued, "not_after_ms");
    uint64_t distance_ms = MAX(end_ms, failed_ms) - MIN(end_ms, failed_ms);
    uint64_t shortest_ms = MIN(lifetime_ms(issued) / 100, 15 * MINUTE_MS);
    return MAX(distance_ms / 8, MAX(shortest_ms, acme_backoff_ms(1)));
}

uint64_t acme_due_ms(const json_t *wish, const json_t *entry)
{
    const json_t *issued = json_object_get(entry, "issued");
    const json_t *served = json_object_get(wish, "served");
    if (get_unsigned(served, "not_after_ms") > get_unsigned(issued, "not_after_ms"))
        issued = served;
    uint64_t retry_ms = get_unsigned(entry, "retry_ms");
    uint64_t backoff_ms = acme_backoff_ms(get_unsigned(entry, "attempts"));
    if (!issued || acme_attempts(entry) == 0 || retry_ms < backoff_ms)
        return acme_next_order_ms(entry);
    uint64_t failed_ms = retry_ms - backoff_ms;
    uint64_t delay_ms =
        MIN(acme_backoff_ms(acme_attempts(entry)), longest_backoff_ms(issued, failed_ms));
    return next_order_ms(entry, failed_ms + delay_ms);
}

uint64_t acme_pause_ms(const json_t *issued)
{
    return MIN(lifetime_ms(issued) / 20, 6 * HOUR_MS);
}

// The serial number is the source of the jitter. All nodes thus agree, and a window that is fetched
// again gives the same time.
static uint64_t pick_time_ms(const json_t *issued, uint64_t start_ms, uint64_t length_ms)
{
    const char *serial = get_text_or(issued, "serial", "");
    uint64_t hash = siphash24((struct siphash_key){0, 0}, serial, strlen(serial));
    return start_ms + (length_ms > 0 ? hash % length_ms : 0);
}

uint64_t acme_renewal_ms(const json_t *issued)
{
    uint64_t start_ms = get_unsigned(issued, "not_before_ms") + (lifetime_ms(issued) / 5 * 3);
    return pick_time_ms(issued, start_ms, lifetime_ms(issued) / 15);
}

// Reads an RFC 3339 timestamp to the second. Returns 0 if it is invalid.
static uint64_t parse_time_ms(const char *text)
{
    struct tm parts = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &parts);
    if (rest && *rest == '.')
        rest += 1 + strspn(rest + 1, "0123456789");
    struct tm zone = {0};
    rest = rest ? strptime(rest, "%z", &zone) : NULL;
    time_t seconds = rest && !*rest ? timegm(&parts) - zone.tm_gmtoff : 0;
    return seconds > 0 ? (uint64_t)seconds * SECOND_MS : 0;
}

uint64_t acme_suggested_renewal_ms(const json_t *issued, const json_t *info)
{
    const json_t *window = json_object_get(info, "suggestedWindow");
    uint64_t start_ms = parse_time_ms(get_text_or(window, "start", ""));
    uint64_t end_ms = parse_time_ms(get_text_or(window, "end", ""));
    if (start_ms == 0 || end_ms <= start_ms) // RFC 9773 section 4.2
        return 0;
    // Whatever the CA suggests, time remains for retries.
    uint64_t latest_ms = get_unsigned(issued, "not_after_ms") - (lifetime_ms(issued) / 10);
    return MIN(pick_time_ms(issued, start_ms, end_ms - start_ms), latest_ms);
}

uint64_t acme_check_delay_ms(uint64_t retry_after_ms)
{
    if (retry_after_ms == 0)
        return ACME_CHECK_INTERVAL_MS;
    return retry_after_ms < MINUTE_MS ? MINUTE_MS : MIN(retry_after_ms, 24 * HOUR_MS);
}
