#include "controlplane/cli/options.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/ban.h"
#include "base/ip.h"
#include "base/ipc/ipc.h"
#include "base/nearest.h"
#include "controlplane/cli/suggest.h"

#define DURATION_MIN_MS  100u
#define DURATION_MAX_MS  3600000u
#define LEASE_TTL_MAX_MS 86400000u
#define COUNT_MAX        1000000u
#define SNAP_MAX         9216
#define DIGITS_MAX       18 // less than 2^63

#define TEXT_OF(number)          TEXT_OF_EXPANDED(number)
#define TEXT_OF_EXPANDED(number) #number

// The last member of a row is designated, so that rows without aliases can leave them out.
const struct option_rule option_rules[OPTION_IDS] = {
    [OPTION_SOCKET] = {"--socket", "PATH", OPTION_PATH, 0,
                       .help = "data plane socket [$WEIR_SOCKET, else /run/weir/dataplane.sock]"},
    [OPTION_CONTROLPLANE] =
        {"--controlplane", "ADDRESS", OPTION_PATH, 0,
         .help =
             "control plane socket or URL [$WEIR_CONTROLPLANE, else /run/weir/controlplane.sock]"},
    [OPTION_CONTEXT] = {"--context", "NAME", OPTION_TEXT, 0,
                        .help = "use this named cluster [$WEIR_CONTEXT, else the current context]"},
    [OPTION_HELP] = {"--help", NULL, OPTION_FLAG, 0, .help = "print help and exit",
                     .aliases = {"-h"}},
    [OPTION_JSON] = {"--json", NULL, OPTION_FLAG, 0, .help = "print the result as JSON"},
    [OPTION_WATCH] = {"--watch", "INTERVAL", OPTION_DURATION_MAYBE, 1000,
                      .help = "repeat every INTERVAL until interrupted [1s]"},
    [OPTION_STALE] = {"--stale", NULL, OPTION_FLAG, 0,
                      .help = "read this node's state without quorum; it may be out of date"},
    [OPTION_ALL] = {"--all", NULL, OPTION_FLAG, 0, .help = "include rows whose counters are zero"},
    [OPTION_LIMIT] = {"--limit", "N", OPTION_NUMBER, 100,
                      .help = "print at most N rows, up to " TEXT_OF(IPC_FLOWS_MAX) " [100]"},
    [OPTION_VIP] = {"--vip", "NAME", OPTION_TEXT, 0, .help = "only this VIP"},
    [OPTION_POOL] = {"--pool", "NAME", OPTION_TEXT, 0, .help = "only this pool"},
    [OPTION_MEMBER] = {"--member", "NAME", OPTION_TEXT, 0,
                       .help = "only flows to servers with this name"},
    [OPTION_LISTENER] = {"--listener", "NAME", OPTION_TEXT, 0, .help = "only this listener"},
    [OPTION_BACKEND] = {"--backend", "NAME", OPTION_TEXT, 0,
                        .help = "only connections currently using this backend"},
    [OPTION_CLIENT] = {"--client", "ADDRESS", OPTION_ADDRESS, 0,
                       .help = "only this client address"},
    [OPTION_COUNT] = {"--count", "N", OPTION_NUMBER, 0, .help = "stop after N items"},
    [OPTION_INTERVAL] = {"--interval", "INTERVAL", OPTION_DURATION, 1000,
                         .help = "time between lines [1s]"},
    [OPTION_BY_VIP] = {"--by-vip", NULL, OPTION_FLAG, 0, .help = "one row per VIP"},
    [OPTION_SECONDS] = {"--seconds", "N", OPTION_NUMBER, 0, .help = "stop after N seconds"},
    [OPTION_RATE] = {"--rate", "N", OPTION_NUMBER, 0,
                     .help = "at most N packets per second per worker [trace 1000, capture 10000]"},
    [OPTION_WRITE] = {"--write", "FILE", OPTION_PATH, 0,
                      .help = "write pcapng to FILE; - is standard output"},
    [OPTION_SNAP] = {"--snap", "N", OPTION_NUMBER, SNAP_MAX,
                     .help =
                         "capture N bytes per frame, up to " TEXT_OF(SNAP_MAX) " [whole frame]"},
    [OPTION_SIZE] = {"--size", "MIB", OPTION_NUMBER, 0,
                     .help = "stop when the file reaches this size in MiB [1024]"},
    [OPTION_WORKER] = {"--worker", "N", OPTION_NUMBER, 0,
                       .help = "only this worker, numbered from 0"},
    [OPTION_OFFLOADS] = {"--offloads", NULL, OPTION_FLAG, 0,
                         .help = "list NIC offloads: supported, enabled, and why not"},
    [OPTION_PARTITIONS] = {"--partitions", "N", OPTION_NUMBER, 0,
                           .help = "number of partitions [log.create-topics]"},
    [OPTION_DURABILITY] =
        {"--durability", "LEVEL", OPTION_TEXT, 0,
         .help = "failure that records survive: power-cut, process-crash or none [power-cut]"},
    [OPTION_RETENTION] = {"--retention", "AGE", OPTION_AGE, 0,
                          .help = "how long records are kept, or `forever` [7d]"},
    [OPTION_RETENTION_BYTES] = {"--retention-bytes", "SIZE", OPTION_BYTES, 0,
                                .help =
                                    "size limit per partition, such as 10GiB, or `none` [none]"},
    [OPTION_COMPACTED] = {"--compacted", NULL, OPTION_FLAG, 0,
                          .help = "keep the last record of each key"},
    [OPTION_MEMORY] = {"--memory", "SIZE", OPTION_BYTES, 0,
                       .help = "cache size, such as 256MiB [1, 5, 20 and 50 % of all objects]"},
    [OPTION_KEY_SEPARATOR] = {"--key-separator", "TEXT", OPTION_TEXT, 0,
                              .help = "split each line into key and value at TEXT"},
    [OPTION_FROM] = {"--from", "POSITION", OPTION_TEXT, 0,
                     .help = "beginning, end, an offset, a time or an age [beginning]"},
    [OPTION_FOLLOW] = {"--follow", NULL, OPTION_FLAG, 0,
                       .help = "wait for new records until interrupted"},
    [OPTION_PARTITION] = {"--partition", "N", OPTION_NUMBER, 0,
                          .help = "only this partition, numbered from 0"},
    [OPTION_GROUP] = {"--group", "NAME", OPTION_TEXT, 0,
                      .help = "consumer group that shares the records [TOPIC.workers]"},
    [OPTION_ATTEMPTS] = {"--attempts", "N", OPTION_NUMBER, 5,
                         .help = "runs of the command before a record is a dead letter [5]"},
    [OPTION_BACKOFF] = {"--backoff", "TIME", OPTION_DURATION, 1000,
                        .help = "delay before the first retry; it doubles up to 1h [1s]"},
    [OPTION_DEAD_LETTER] = {"--dead-letter", "TOPIC", OPTION_TEXT, 0,
                            .help = "topic for records that keep failing [TOPIC.dead-letter]"},
    [OPTION_REVISION] = {"--revision", "N", OPTION_NUMBER, 0,
                         .help = "only if the key has this revision; 0: only if it does not exist"},
    [OPTION_LOCK] = {"--lock", "NAME", OPTION_TEXT, 0,
                     .help = "only while $WEIR_TOKEN holds this lock"},
    [OPTION_LEASE] = {"--lease", "LEASE", OPTION_NUMBER, 0,
                      .help = "delete the key when this lease ends"},
    [OPTION_TTL] =
        {"--ttl", "TIME", OPTION_AGE, 10000,
         .help = "time to live: 3s to 1d for a lease [10s], up to 3650d for a token [forever]",
         .aliases = {"--expires-in", "--lasts"}},
    [OPTION_VALUE] = {"--value", "TEXT", OPTION_TEXT, 0,
                      .help = "value that identifies the holder [host name]"},
    [OPTION_TIMEOUT] = {"--timeout", "INTERVAL", OPTION_DURATION, 60000,
                        .help = "how long the new process may take to start [60s]"},
    [OPTION_NO_WAIT] = {"--no-wait", NULL, OPTION_FLAG, 0, .help = "fail if the lock is held"},
    [OPTION_COMMENT] = {"--comment", "TEXT", OPTION_TEXT, 0, .help = "comment for the history"},
    [OPTION_FORCE] =
        {"--force", NULL, OPTION_FLAG, 0,
         .help = "commit: allow large removals and restart-only changes; join: leave a cluster"},
    [OPTION_PATHS] =
        {"--paths", "LIST", OPTION_TEXT, 0,
         .help = "configuration paths that the token may change, such as pools.web,vips.web"},
    [OPTION_LOCAL] = {"--local", NULL, OPTION_FLAG, 0,
                      .help = "only this machine's data plane, not the cluster"},
    [OPTION_SOFT] = {"--soft", NULL, OPTION_FLAG, 0,
                     .help = "mark the objects stale instead of removing them"},
    [OPTION_FOR] = {"--for", "TIME", OPTION_AGE, BAN_DURATION_DEFAULT_MS,
                    .help = "how long the ban lasts, or `forever` [10m]"},
    [OPTION_REASON] = {"--reason", "TEXT", OPTION_TEXT, 0, .help = "why the client is banned"},
    [OPTION_TOKEN_FILE] = {"--token-file", "FILE", OPTION_PATH, 0,
                           .help = "file with the API token"},
    [OPTION_AUTHORITY] = {"--ca-file", "FILE", OPTION_PATH, 0,
                          .help = "CA that verifies the control plane [system CAs]",
                          .aliases = {"--authority"}},
    [OPTION_CERTIFICATE] = {"--certificate", "FILE", OPTION_PATH, 0,
                            .help = "client certificate for mTLS"},
    [OPTION_KEY] = {"--key", "FILE", OPTION_PATH, 0,
                    .help = "private key of the client certificate"},
    [OPTION_NAME] = {"--name", "NODE", OPTION_TEXT, 0, .help = "name of this node [host name]"},
    [OPTION_VERSION] = {"--version", NULL, OPTION_FLAG, 0, .help = "same as `weirctl version`"},
};

__attribute__((format(printf, 2, 3))) static enum error refuse(char *why, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, OPTIONS_WHY_SIZE, format, arguments);
    va_end(arguments);
    return ERROR_INVALID;
}

enum option_id options_find(const char *name, size_t length)
{
    for (int id = 0; id < OPTION_IDS; id++) {
        const struct option_rule *rule = &option_rules[id];
        const char *const names[] = {rule->name, rule->aliases[0], rule->aliases[1]};
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && names[i]; i++) {
            if (strlen(names[i]) == length && memcmp(names[i], name, length) == 0)
                return (enum option_id)id;
        }
    }
    return OPTION_IDS;
}

// Digits only, at least one: strtoull alone would take signs and blanks. `*end` is what follows.
static bool read_digits(const char *text, uint64_t *number, const char **end)
{
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > DIGITS_MAX)
        return false;
    *number = strtoull(text, NULL, 10);
    *end = text + digits;
    return true;
}

struct unit {
    const char *name;
    uint64_t factor;
};

static const struct unit durations[] = {{"ms", 1},      {"s", 1000},     {"m", 60000},
                                        {"h", 3600000}, {"d", 86400000}, {NULL, 0}};
static const struct unit sizes[] = {
    {"B", 1}, {"KiB", 1ull << 10}, {"MiB", 1ull << 20}, {"GiB", 1ull << 30}, {"TiB", 1ull << 40},
    {NULL, 0}};

// A number and its unit.
static bool read_quantity(const char *text, const struct unit *units, uint64_t *value)
{
    const char *end;
    if (!read_digits(text, value, &end))
        return false;
    for (; units->name; units++) {
        if (strcmp(end, units->name) != 0)
            continue;
        bool fits = *value <= INT64_MAX / units->factor;
        *value *= units->factor;
        return fits;
    }
    return false;
}

bool options_read_duration(const char *text, uint64_t *ms)
{
    return read_quantity(text, durations, ms);
}

enum error options_read_time(const char *name, const char *text, uint64_t *ms, char *why)
{
    if (!read_quantity(text, durations, ms))
        return refuse(why, "%s takes a number with a unit, such as 500ms or 2s, not `%s`", name,
                      text);
    if (*ms < DURATION_MIN_MS || *ms > DURATION_MAX_MS)
        return refuse(why, "%s takes 100ms to 1h, not `%s`", name, text);
    return ERROR_NONE;
}

bool options_check_lease_ttl(const struct options *options)
{
    uint64_t ms = options->values[OPTION_TTL].number;
    return ms >= DURATION_MIN_MS && ms <= LEASE_TTL_MAX_MS;
}

static uint64_t most_of(enum option_id id)
{
    switch (id) {
    case OPTION_LIMIT:
        return IPC_FLOWS_MAX;
    case OPTION_SNAP:
        return SNAP_MAX;
    case OPTION_REVISION:
    case OPTION_LEASE:
        return INT64_MAX;
    default:
        return COUNT_MAX;
    }
}

static enum error read_value(enum option_id id, const char *text, struct options *options,
                             char *why)
{
    const struct option_rule *rule = &option_rules[id];
    uint64_t number = 0;
    uint64_t most = most_of(id);
    uint64_t least = id == OPTION_WORKER || id == OPTION_PARTITION || id == OPTION_REVISION ? 0 : 1;
    const char *end;
    struct ip_address address;
    switch (rule->kind) {
    case OPTION_FLAG:
        break;
    case OPTION_TEXT:
    case OPTION_PATH:
        if (*text == '\0')
            return refuse(why, "%s requires a non-empty %s", rule->name, rule->value);
        break;
    case OPTION_ADDRESS:
        if (ip_parse(text, &address) != ERROR_NONE)
            return refuse(why, "%s takes an IPv4 or IPv6 address, not `%s`", rule->name, text);
        break;
    case OPTION_NUMBER:
        if (!read_digits(text, &number, &end) || *end != '\0' || number < least || number > most)
            return refuse(why, "%s takes a number from %" PRIu64 " to %" PRIu64 ", not `%s`",
                          rule->name, least, most, text);
        break;
    case OPTION_DURATION:
    case OPTION_DURATION_MAYBE: {
        enum error error = options_read_time(rule->name, text, &number, why);
        if (error)
            return error;
        break;
    }
    case OPTION_AGE:
        if (strcmp(text, "forever") == 0)
            number = OPTIONS_FOREVER;
        else if (!options_read_duration(text, &number))
            return refuse(
                why, "%s takes a number with a unit, such as 12h or 7d, or `forever`, not `%s`",
                rule->name, text);
        break;
    case OPTION_BYTES:
        if (strcmp(text, "none") == 0)
            number = OPTIONS_FOREVER;
        else if (!read_quantity(text, sizes, &number))
            return refuse(why, "%s takes a number with a unit, such as 500MiB or 10GiB, not `%s`",
                          rule->name, text);
        break;
    }
    options->values[id].text = text;
    options->values[id].number = number;
    options->given |= OPTION_BIT(id);
    return ERROR_NONE;
}

static enum error refuse_unknown(const char *name, size_t length, char *why)
{
    const char *names[OPTION_IDS];
    char word[NEAREST_LENGTH_MAX + 1];
    for (int id = 0; id < OPTION_IDS; id++)
        names[id] = option_rules[id].name;
    snprintf(word, sizeof(word), "%.*s", (int)length, name);
    const char *nearest = suggest_option(name, length);
    if (!nearest)
        nearest = nearest_word(word, names, OPTION_IDS);
    return refuse(why, "there is no option %s%s%s%s", word, nearest ? "; did you mean " : "",
                  nearest ? nearest : "", nearest ? "?" : "");
}

// Reads the option at arguments[*at], and moves *at to its value where that is a word of its own.
static enum error read_option(int count, const char *const *arguments, int *at,
                              struct options *options, char *why)
{
    const char *argument = arguments[*at];
    size_t length = strcspn(argument, "=");
    bool joined = argument[length] == '=';
    enum option_id id = options_find(argument, length);
    if (id == OPTION_IDS)
        return refuse_unknown(argument, length, why);

    const struct option_rule *rule = &option_rules[id];
    if (options_given(options, id))
        return refuse(why, "%s is given twice", rule->name);
    if (rule->kind == OPTION_FLAG && joined)
        return refuse(why, "%s takes no value", rule->name);
    if (rule->kind == OPTION_FLAG || (rule->kind == OPTION_DURATION_MAYBE && !joined)) {
        options->given |= OPTION_BIT(id);
        return ERROR_NONE;
    }
    if (joined)
        return read_value(id, argument + length + 1, options, why);
    if (*at + 1 == count)
        return refuse(why, "%s requires a value: %s %s", rule->name, rule->name, rule->value);
    (*at)++;
    return read_value(id, arguments[*at], options, why);
}

enum error options_parse(int count, const char *const *arguments, struct options *options,
                         char *why)
{
    *options = (struct options){.given = 0};
    for (int id = 0; id < OPTION_IDS; id++)
        options->values[id].number = option_rules[id].preset;

    bool only_words = false; // after "--"
    for (int i = 0; i < count; i++) {
        const char *argument = arguments[i];
        if (!only_words && strcmp(argument, "--") == 0) {
            only_words = true;
        } else if (!only_words && argument[0] == '-' && argument[1] != '\0') {
            enum error error = read_option(count, arguments, &i, options, why);
            if (error)
                return error;
        } else if (options->word_count == OPTIONS_WORDS_MAX) {
            return refuse(why, "too many arguments, starting at `%s`", argument);
        } else {
            options->words[options->word_count++] = argument;
            options->literal_count += only_words;
        }
    }
    return ERROR_NONE;
}
