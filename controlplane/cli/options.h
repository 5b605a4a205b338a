// weirctl's command line as data: one table of options, and a parser that takes words and options
// in any order. Pure: it prints nothing.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

#define OPTIONS_WORDS_MAX 1024 // of a program's command line, too
#define OPTIONS_WHY_SIZE  384
#define OPTIONS_FOREVER   UINT64_MAX // milliseconds

enum option_id {
    OPTION_SOCKET,
    OPTION_CONTROLPLANE,
    OPTION_CONTEXT,
    OPTION_HELP,
    OPTION_JSON,
    OPTION_WATCH,
    OPTION_STALE,
    OPTION_ALL,
    OPTION_LIMIT,
    OPTION_VIP,
    OPTION_POOL,
    OPTION_MEMBER,
    OPTION_LISTENER,
    OPTION_BACKEND,
    OPTION_CLIENT,
    OPTION_COUNT,
    OPTION_INTERVAL,
    OPTION_BY_VIP,
    OPTION_SECONDS,
    OPTION_RATE,
    OPTION_WRITE,
    OPTION_SNAP,
    OPTION_SIZE,
    OPTION_WORKER,
    OPTION_OFFLOADS,
    OPTION_PARTITIONS,
    OPTION_DURABILITY,
    OPTION_RETENTION,
    OPTION_RETENTION_BYTES,
    OPTION_COMPACTED,
    OPTION_MEMORY,
    OPTION_KEY_SEPARATOR,
    OPTION_FROM,
    OPTION_FOLLOW,
    OPTION_PARTITION,
    OPTION_GROUP,
    OPTION_ATTEMPTS,
    OPTION_BACKOFF,
    OPTION_DEAD_LETTER,
    OPTION_REVISION,
    OPTION_LOCK,
    OPTION_LEASE,
    OPTION_TTL,
    OPTION_VALUE,
    OPTION_NO_WAIT,
    OPTION_COMMENT,
    OPTION_FORCE,
    OPTION_PATHS,
    OPTION_LOCAL,
    OPTION_SOFT,
    OPTION_FOR,
    OPTION_REASON,
    OPTION_TOKEN_FILE,
    OPTION_AUTHORITY,
    OPTION_CERTIFICATE,
    OPTION_KEY,
    OPTION_NAME,
    OPTION_TIMEOUT,
    OPTION_VERSION,
    OPTION_IDS,
};

#define OPTION_BIT(id) (UINT64_C(1) << (id))
_Static_assert(OPTION_IDS <= 64, "their bits are those of a uint64_t");

enum option_kind {
    OPTION_FLAG,
    OPTION_TEXT,
    OPTION_PATH,           // of a file
    OPTION_ADDRESS,        // an IPv4 or IPv6 address
    OPTION_NUMBER,         // from 1, where 0 means nothing
    OPTION_DURATION,       // with its unit
    OPTION_DURATION_MAYBE, // the same, and may be left out: --watch, --watch=5s
    OPTION_AGE,            // a longer duration, or `forever`
    OPTION_BYTES,          // with their unit
};

struct option_rule {
    const char *name;  // with its dashes
    const char *value; // what help calls the value; NULL: takes none
    enum option_kind kind;
    uint64_t preset; // where the option is not given; durations in milliseconds
    const char *help;
    const char *aliases[2]; // other names, or NULL
};

// By enum option_id.
extern const struct option_rule option_rules[OPTION_IDS];

struct options {
    uint64_t given; // bits of enum option_id
    struct {
        const char *text; // borrowed from the command line; NULL where not given
        uint64_t number;  // the preset where not given; durations in milliseconds
    } values[OPTION_IDS];
    // What is no option, in order, and NULL. Borrowed.
    const char *words[OPTIONS_WORDS_MAX + 1];
    size_t word_count;
    size_t literal_count; // how many of the last words came after "--"
};

static inline bool options_given(const struct options *options, enum option_id id)
{
    return options->given & OPTION_BIT(id);
}

// Reads the words after the program's name. ERROR_INVALID: `why` (OPTIONS_WHY_SIZE bytes) says what
// is wrong and what was probably meant.
enum error options_parse(int count, const char *const *arguments, struct options *options,
                         char *why);

// "500ms", "2h" or "7d" in milliseconds. False: it is none.
bool options_read_duration(const char *text, uint64_t *ms);

// The same from 100ms to 1h, for what is called `name`. ERROR_INVALID: `why` says what is wrong.
enum error options_read_time(const char *name, const char *text, uint64_t *ms, char *why);

// Returns false if --ttl is far outside what a lease can have. The control plane has the last word.
bool options_check_lease_ttl(const struct options *options);

// The option of that name (`length` bytes of it), or OPTION_IDS.
enum option_id options_find(const char *name, size_t length);
