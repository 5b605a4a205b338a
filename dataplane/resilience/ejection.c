#include "dataplane/resilience/ejection.h"

// Where all but one succeed always, a single error in a thousand is many deviations away. So a
// member must do worse by that much at least, in parts of one, to be ejected for its rate.
#define RATE_GAP_MIN 0.05

const char *ejection_reason_text(enum ejection_reason reason)
{
    static const char *const texts[] = {
#define EJECTION_TEXT(name, text) [name] = (text),
        EJECTION_REASON_LIST(EJECTION_TEXT)
#undef EJECTION_TEXT
    };
    return texts[reason];
}

// Writes what a member is, and with it what the pool counts.
static void set_member(struct ejection *ejection, struct ejection_member *member, bool ejected)
{
    ejection->ejected += (uint32_t)ejected - (uint32_t)member->ejected;
    member->ejected = ejected;
}

static void count_errors(struct ejection *ejection, struct ejection_member *member, uint32_t errors)
{
    ejection->erring += (uint32_t)(errors > 0) - (uint32_t)(member->errors_in_row > 0);
    member->errors_in_row = errors;
}

void ejection_add_successes(struct ejection *ejection, uint32_t index, uint32_t count)
{
    struct ejection_member *member = &ejection->members[index];
    member->requests += count;
    member->successes += count;
    if (count > 0)
        count_errors(ejection, member, 0);
}

enum ejection_reason ejection_readmit(struct ejection *ejection, uint32_t index)
{
    struct ejection_member *member = &ejection->members[index];
    if (!member->ejected)
        return EJECTION_UNCHANGED;
    set_member(ejection, member, false);
    count_errors(ejection, member, 0);
    return EJECTION_WELL;
}

void ejection_take_over(struct ejection *ejection, uint32_t index,
                        const struct ejection_member *before)
{
    struct ejection_member *member = &ejection->members[index];
    member->until_ns = before->until_ns;
    member->requests = before->requests;
    member->successes = before->successes;
    member->times = before->times;
    set_member(ejection, member, before->ejected);
    count_errors(ejection, member, before->errors_in_row);
}

// One may always be ejected, but of a pool of one.
static bool may_eject(const struct ejection *ejection, const struct ejection_limits *limits,
                      const struct ejection_member *member)
{
    uint64_t most = (uint64_t)ejection->count * limits->ejected_percent_max / 100;
    uint64_t others_erring = ejection->erring - (member->errors_in_row > 0);
    return !member->ejected && others_erring * 2 < ejection->count - 1 &&
           ejection->ejected < (most > 0 ? most : 1);
}

static bool eject(struct ejection *ejection, const struct ejection_limits *limits,
                  struct ejection_member *member, uint64_t now_ns)
{
    if (!may_eject(ejection, limits, member))
        return false;
    if (member->times < UINT16_MAX)
        member->times++;
    uint64_t time_ns = limits->ejected_ns * member->times;
    member->until_ns =
        now_ns + (time_ns < limits->ejected_ns_max ? time_ns : limits->ejected_ns_max);
    set_member(ejection, member, true);
    return true;
}

enum ejection_reason ejection_end(struct ejection *ejection, const struct ejection_limits *limits,
                                  uint32_t index, enum outcome outcome, uint64_t now_ns)
{
    struct ejection_member *member = &ejection->members[index];
    if (!outcome_is_failure(outcome)) {
        ejection_add_successes(ejection, index, outcome == OUTCOME_SUCCESS);
        return EJECTION_UNCHANGED;
    }
    member->requests++;
    count_errors(ejection, member, member->errors_in_row + 1);
    if (limits->errors_in_row == 0 || member->errors_in_row < limits->errors_in_row ||
        !eject(ejection, limits, member, now_ns))
        return EJECTION_UNCHANGED;
    return EJECTION_ERRORS_IN_ROW;
}

// Shares of successes of those who had enough requests since the last review.
struct rates {
    double mean;
    double variance;
    uint32_t members;
};

static double rate_of(const struct ejection_member *member)
{
    return (double)member->successes / member->requests;
}

static bool is_compared(const struct ejection_member *member, const struct ejection_limits *limits)
{
    return !member->ejected && member->requests > 0 && member->requests >= limits->requests_min;
}

static struct rates compare(const struct ejection *ejection, const struct ejection_limits *limits)
{
    struct rates rates = {.members = 0};
    double sum = 0, squares = 0;
    for (uint32_t i = 0; i < ejection->count; i++) {
        if (!is_compared(&ejection->members[i], limits))
            continue;
        double rate = rate_of(&ejection->members[i]);
        rates.members++;
        sum += rate;
        squares += rate * rate;
    }
    if (rates.members > 0) {
        rates.mean = sum / rates.members;
        rates.variance = squares / rates.members - rates.mean * rates.mean;
    }
    return rates;
}

static bool is_outlier(const struct ejection_member *member, const struct ejection_limits *limits,
                       const struct rates *rates)
{
    if (limits->deviations_percent == 0 || rates->members < limits->members_min ||
        !is_compared(member, limits))
        return false;
    double gap = rates->mean - rate_of(member);
    double deviations = limits->deviations_percent / 100.0;
    return gap >= RATE_GAP_MIN && gap * gap > deviations * deviations * rates->variance;
}

void ejection_review(struct ejection *ejection, const struct ejection_limits *limits,
                     uint64_t now_ns, enum ejection_reason *reasons)
{
    struct rates rates = compare(ejection, limits);
    for (uint32_t i = 0; i < ejection->count; i++) {
        struct ejection_member *member = &ejection->members[i];
        reasons[i] = EJECTION_UNCHANGED;
        if (member->ejected && now_ns >= member->until_ns) {
            set_member(ejection, member, false);
            count_errors(ejection, member, 0);
            reasons[i] = EJECTION_OVER;
        } else if (is_outlier(member, limits, &rates) && eject(ejection, limits, member, now_ns)) {
            reasons[i] = EJECTION_SUCCESS_RATE;
        } else if (!member->ejected && member->times > 0) {
            member->times--;
        }
        member->requests = member->successes = 0;
    }
}
