// The web application firewall's rule engine. It runs the request phases of ModSecurity's rule
// language, as docs/reference/waf-rules.md describes.
//
// Rules and policies are immutable and shared by all threads. An inspection is one call that does
// no I/O and keeps nothing, so any thread with a scratch space can make it or repeat it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/error.h"

#define WAF_MATCHES_MAX 64U
#define WAF_EARLIER_MAX 16U

struct waf_rules;
struct waf_policy;
struct waf_scratch;

// A file in the cluster. Rules name it by `reference`, which is store://NAME.
struct waf_stored_file {
    struct span reference, path;
};

struct waf_files {
    const char *const *paths; // they may have wildcards
    uint32_t count;
    const struct waf_stored_file *stored;
    uint32_t stored_count;
};

// Reads the files in order.
// Returns another reference to live rules if every file has the same content as then.
// ERROR_INVALID: `message` has the file, the line and the reason.
enum error waf_rules_load(const struct waf_files *files, struct waf_rules **rules,
                          error_buffer message);
void waf_rules_release(struct waf_rules *rules); // NULL is allowed

// Describes a rule, or a directive that has no effect. It lives as long as the rules.
struct waf_rule_info {
    uint32_t id; // 0 for a directive
    uint32_t line;
    const char *file;
    const char *message; // with its macros unexpanded; may be empty
    const char *const *tags;
    uint32_t tag_count;
    uint8_t phase;
    const char *not_loaded; // the reason, or NULL if the rule is in force
    bool is_expected;       // not loaded, but a part of the Core Rule Set that Weir never runs
};

uint32_t waf_rules_count(const struct waf_rules *rules);
const struct waf_rule_info *waf_rules_info(const struct waf_rules *rules, uint32_t index);

// Totals of all threads since the rules were compiled.
struct waf_rule_stats {
    uint64_t hits;    // requests whose result lists the rule
    uint64_t time_ns; // an estimate from a sample of the requests
};

struct waf_rule_stats waf_rules_stats(const struct waf_rules *rules, uint32_t index);

// Selects the rules that are in the range and have the tag.
struct waf_exclusion {
    uint32_t first_id, last_id; // 0, 0: any rule
    const char *tag;            // NULL: any rule
    // What these rules do not inspect: "ARGS:password", "REQUEST_COOKIES:/^_ga/" or "XML".
    // NULL: they do not run.
    const char *target;
};

// The Core Rule Set's own exclusions for an application, such as "wordpress".
struct waf_application {
    const char *name;
    bool is_enabled;
};

struct waf_policy_options {
    uint32_t paranoia_level; // 0: as the rule files say
    uint32_t threshold;      // the anomaly score that blocks; 0: as the rule files say
    const char *const *methods, *const *content_types; // in addition to those of the rule files
    uint32_t method_count, content_type_count;
    const struct waf_application *applications;
    uint32_t application_count;
    const struct waf_exclusion *exclusions;
    uint32_t exclusion_count;
};

// Copies the options. `rules` must outlive the policy. ERROR_INVALID with `message`: an exclusion
// selects no rule or has a bad target, or no rule reads a setting.
enum error waf_policy_create(struct waf_rules *rules, const struct waf_policy_options *options,
                             struct waf_policy **policy, error_buffer message);
void waf_policy_destroy(struct waf_policy *policy); // NULL is allowed

// Starts to compile the expressions of the policy's paranoia level in the background. Call it
// before the first inspection. Meanwhile, an inspection is slower, and has the same result or is
// deferred.
void waf_policy_compile(const struct waf_policy *policy);
bool waf_rules_are_compiling(const struct waf_rules *rules);

// A scratch space serves one thread at a time, and any policy. NULL if there is no memory.
struct waf_scratch *waf_scratch_create(void);
void waf_scratch_destroy(struct waf_scratch *scratch); // NULL is allowed

struct waf_header {
    struct span name, value;
};

enum waf_body_state {
    WAF_BODY_COMPLETE, // `body` is all of it, and may be empty
    WAF_BODY_PARTIAL,  // `body` is its start, or is empty: its abrupt end is no error
};

// Everything is borrowed for the call.
struct waf_request {
    struct span method;
    struct span target;               // the path and the query, as received
    struct span protocol;             // "HTTP/1.1", "HTTP/2.0"
    const struct waf_header *headers; // with Host, and Content-Length or Transfer-Encoding
    uint32_t header_count;
    struct span client_address, server_address; // as text
    uint16_t client_port, server_port;
    uint64_t random; // for UNIQUE_ID, and to select the requests that are timed
    enum waf_body_state body_state;
    struct span body;
    uint64_t raw_bytes_max; // how much of a multipart body REQUEST_BODY has
    // The policies of the request's earlier routes. Their exclusions, methods, content types and
    // applications apply too.
    const struct waf_policy *earlier[WAF_EARLIER_MAX];
    uint32_t earlier_count;
};

enum waf_verdict {
    WAF_PASS,
    WAF_BLOCK,     // a rule denied the request
    WAF_MALFORMED, // no rule denied it, but its body could not be parsed
    WAF_LIMIT,     // the inspection reached a limit of work or memory, so the request is not safe
    WAF_DEFERRED,  // repeat the call with WAF_FULL; if it had that, once the rules are compiled
};

// A part of a variable's value. Its spans may contain any bytes of the request, secrets included.
struct waf_excerpt {
    const char *variable; // "ARGS", "REQUEST_HEADERS"; empty if there is none
    struct span key;      // the name of the parameter, header or cookie; may be empty
    struct span value;    // all of it, without transformations
    struct span data;     // the part, after the rule's transformations
};

// Text of a rule's message, and the macro that follows it.
struct waf_message_part {
    struct span text;
    struct waf_excerpt macro;
};

// A rule that matched and that logs.
struct waf_match {
    const struct waf_rule_info *rule;
    struct waf_excerpt excerpt;
    const struct waf_message_part *parts; // none if the message has no macro
    uint32_t part_count;
    uint32_t score; // what the match added to the anomaly score
};

// Its pointers are valid while the request's are, until the scratch space is used again.
struct waf_result {
    enum waf_verdict verdict;
    uint16_t status;      // with WAF_BLOCK
    uint32_t rule_id;     // the rule that blocked or that reached a limit, or 0
    const char *problem;  // static text, with WAF_MALFORMED and WAF_LIMIT
    struct span location; // the URL of a `redirect` action
    bool lacked_body;     // a rule or the parser that it chose got only the start of the body
    uint32_t score, threshold;
    const struct waf_match *matches; // one for each rule and place, up to WAF_MATCHES_MAX
    uint32_t match_count;
};

enum waf_effort {
    WAF_QUICK, // for a worker: returns within a few milliseconds
    WAF_FULL,
};

void waf_inspect(const struct waf_policy *policy, struct waf_scratch *scratch,
                 const struct waf_request *request, enum waf_effort effort,
                 struct waf_result *result);
