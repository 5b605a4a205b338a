// The sections and lines of an HAProxy configuration, and the values in them.
#pragma once

#include <string.h>

#include "controlplane/import/import_priv.h"

#define HAP_HOUR_MS 3600000ULL

struct hap_line {
    struct import_place place;
    const char *keyword;    // one or more words, such as "timeout client"
    const char **arguments; // ends with NULL
    const char **condition; // the words after `if` or `unless`, ending with NULL; or NULL
    bool is_unless;
    bool is_off;               // it begins with `no`
    bool is_unknown;           // a rule that has none of its forms
    bool is_used;              // it has been translated or reported
    struct hap_line *next;     // in its section
    struct hap_line *previous; // with the same keyword, or of the same ACL
};

struct hap_section {
    struct hap_line *head; // its keyword is the type of the section, and `next` the first line
    const char *name;
    json_t *index;                // the last line of each keyword, and of each "acl NAME"
    struct hap_section *defaults; // that it inherits from, or NULL
    struct hap_section *next;
    const char *backend; // its name in the output; NULL if it has no servers
    uint32_t port;       // of the frontends that use it; UINT32_MAX: they have several
};

struct hap {
    struct import *import;
    struct hap_section *global; // the first section, which has the lines of all `global` sections
    json_t *sections;           // by "TYPE NAME"; a `listen` is a "frontend" and a "backend"
    struct import_place place;  // of the line for which shared entries are being made
    json_t *shared;             // the names of entries in the output, by their contents
};

enum hap_phase {
    HAP_CONNECTION, // before a PROXY header and the TLS handshake
    HAP_SESSION,
    HAP_CONTENT,
    HAP_FILTERS, // whatever else may refuse a connection
    HAP_MONITOR, // the first phase of HTTP
    HAP_REQUEST,
    HAP_LEGACY,
    HAP_STATS,
    HAP_REDIRECT,
    HAP_RESPONSE,
    HAP_AFTER_RESPONSE,
    HAP_PHASES,
};

// directives.c
extern const struct import_directive hap_directives[];
extern const struct import_placeholder hap_placeholders[];

// parse.c
void hap_parse(struct hap *hap, const struct import_file *files);

// syntax.c

#define hap_report(hap, line, kind, ...) \
    import_report((hap)->import, (line)->place, kind, (line)->keyword, __VA_ARGS__)
#define hap_is(word, list) import_is_among(word, list)
#define hap_text(hap, ...) import_format((hap)->import, __VA_ARGS__)

// Returns HAP_PHASES for a directive that is not a rule.
enum hap_phase hap_phase_of(const char *keyword);
char *hap_lower(struct hap *hap, const char *text);
// Returns the next word and advances, or returns "" at the end.
const char *hap_next(const char ***words);
size_t hap_count(const char **words);
// Returns "" if the argument or the line is missing.
const char *hap_argument(const struct hap_line *line, size_t index);
// Returns the argument that follows the last `name`, "" if none follows, or NULL.
const char *hap_parameter(const struct hap_line *line, const char *name);

void hap_index_put(json_t *index, const char *key, const void *item);
void *hap_index_get(const json_t *index, const char *key);
struct hap_section *hap_section(struct hap *hap, const char *type, const char *name);
// Returns the line that is in effect, which may be inherited, and marks it as used. Or NULL.
struct hap_line *hap_setting(const struct hap_section *section, const char *keyword);
bool hap_is_http(const struct hap_section *section);
// Iterates over the inherited lines and then the section's own. Start with a zeroed cursor.
struct hap_cursor {
    const struct hap_section *section;
    struct hap_line *line;
};
struct hap_line *hap_next_line(const struct hap_section *section, struct hap_cursor *cursor);

// These two report an error, and return 0, if the text is malformed.
uint64_t hap_number(struct hap *hap, const struct hap_line *line, const char *text);
uint64_t hap_duration_ms(struct hap *hap, const struct hap_line *line, const char *text);
// Reports an error if the directive or option `name` takes a duration, and the text is none.
void hap_check_duration(struct hap *hap, const struct hap_line *line, const char *name,
                        const char *context, const char *text);
// Returns `max_ms` if the timeout is longer than that or infinite.
uint64_t hap_timeout_ms(struct hap *hap, const struct hap_section *section, const char *keyword,
                        uint64_t max_ms);
// Sets a duration, unless it is Weir's default.
void hap_set_duration(json_t *map, const char *key, uint64_t ms, uint64_t default_ms);

#define HAP_STATUS_END 600
// Returns the status codes that are set, as a list of ranges.
json_t *hap_statuses(struct hap *hap, const bool set[static HAP_STATUS_END]);

struct hap_address {
    const char *host; // "unix:PATH", "[IPV6]", a name or an IPv4 address; NULL: not supported
    const char *port; // "" if there is none
};
struct hap_address hap_address(struct hap *hap, const char *text);
// Resolves a path against the global setting `base`, such as "crt-base". NULL stays NULL.
const char *hap_path(struct hap *hap, const char *base, const char *path);
// Returns the lines of a pattern or map file, without comments. Reports a failure and returns NULL.
json_t *hap_read_list(struct hap *hap, const struct hap_line *line, const char *path);

// Reads the options of a `bind` or `server` line, as `kind` says, into a map. Those without a value
// map to "". Reports those that are left out, and returns false if one of them is a guard.
bool hap_read_options(struct hap *hap, const struct hap_line *line, const char *kind,
                      const char **words, json_t *options);
// The same for `ssl-default-bind-options` or `ssl-default-server-options`.
bool hap_read_global_options(struct hap *hap, const char *kind, json_t *options);

json_t *hap_object(struct hap *hap);
json_t *hap_array(struct hap *hap);
// Adds an entry to a top-level list of the output, unless an equal one is there. Returns its name.
const char *hap_share(struct hap *hap, const char *list, const char *name, json_t *entry);
