// Request rates such as "100/m" and "20/10s". The period is kept, because 60/m allows a larger
// burst than 1/s.
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "base/config/features/rate_limits/rate_limits.h"
#include "base/config/value_priv.h"

static const struct {
    uint32_t seconds;
    const char *names[3];
} periods[] = {
    {1, {"s", "sec", "second"}},
    {60, {"m", "min", "minute"}},
    {3600, {"h", "hr", "hour"}},
    {86400, {"d", "day", "day"}},
};

#define PERIOD_COUNT COUNT_OF(periods)
#define PERIOD_MAX_S 86400U // the longest window that a limiter's state can hold

static uint32_t seconds_of(const char *unit)
{
    for (size_t i = 0; i < PERIOD_COUNT; i++) {
        for (size_t j = 0; j < 3; j++) {
            if (strcasecmp(unit, periods[i].names[j]) == 0)
                return periods[i].seconds;
        }
    }
    return 0;
}

// Returns the factor of a decimal prefix, or 1.
static uint64_t factor_of(char prefix)
{
    return prefix == 'k' ? 1000 : prefix == 'M' ? 1000000 : prefix == 'G' ? 1000000000 : 1;
}

bool value_parse_request_rate(const struct schema_field *field, const char *text,
                              struct config_rate *rate, struct value_fault *fault)
{
    size_t digits = strspn(text, "0123456789");
    uint64_t factor = factor_of(text[digits]);
    const char *slash = text + digits + (factor > 1 || text[digits] == 'r'); // nginx writes 10r/s
    const char *period = digits > 0 && *slash == '/' ? slash + 1 : "";
    const char *unit = period + strspn(period, "0123456789");
    uint32_t seconds = seconds_of(unit);
    if (seconds == 0)
        return value_fail(fault, "not a request rate",
                          "write a whole number per second, minute, hour or day: %s",
                          "10/s, 100/m, 5000/h, 20000/d, 5/15m or 125M/s");
    uint64_t units = unit > period ? strtoull(period, NULL, 10) : 1;
    if (units == 0 || units > PERIOD_MAX_S / seconds)
        return value_fail(fault, "the period is out of range", "write a period from 1s to 1d");
    uint64_t count = strtoull(text, NULL, 10);
    count = count > field->most ? count : count * factor;
    if (count < field->least || count > field->most)
        return value_fail(fault, "out of range", "write %" PRIu64 " to %" PRIu64, field->least,
                          field->most);
    *rate = (struct config_rate){(uint32_t)count, (uint32_t)units * seconds};
    return true;
}

const char *config_rate_format(const struct config_rate *rate, char *out)
{
    size_t i = PERIOD_COUNT - 1;
    while (i > 0 && rate->period_s % periods[i].seconds != 0)
        i--;
    uint32_t units = rate->period_s / periods[i].seconds;
    const char *unit = periods[i].names[0];
    int size = units > 1 ? snprintf(out, CONFIG_RATE_TEXT_SIZE, "%u/%u%s", rate->count, units, unit)
                         : snprintf(out, CONFIG_RATE_TEXT_SIZE, "%u/%s", rate->count, unit);
    CHECK(size < CONFIG_RATE_TEXT_SIZE);
    return out;
}
