// HAProxy runs rules one after the other, and each sees the changes of the earlier ones. Weir picks
// one route by the request as it arrived. The importer therefore runs the rules symbolically: every
// value is a template over the original request, and every decision becomes a step with a
// condition.
#pragma once

#include "controlplane/import/haproxy/logic.h"

// An assignment to a header, a variable or the path.
struct hap_binding {
    const char *name; // Weir's variable for the original value, such as "{path}" or "{header:X-*}";
                      // or HAProxy's name
    const char *value; // a template; NULL: it cannot be translated
    const struct hap_condition *condition;
    const struct hap_binding *previous;
};

struct hap_tracker {
    const char *key; // of a rate limit; NULL: the counter is unused or cannot be translated
    const struct hap_section *table;
    const struct hap_condition *condition;
    enum hap_phase phase;
    bool is_backend;
    const struct hap_line *line; // the first rule that tracks; NULL: it follows the current one
    struct hap_step *previous;   // the last step before that rule, or NULL
};

#define HAP_TRACKERS 3

// What the rules of a frontend and its backends have read so far.
struct hap_reads {
    const struct hap_line *source; // the first one that has read `src`
    json_t *late;                  // the variables that the frontend's response rules read
    bool hello;                    // a route depends on the ClientHello
};

// What a rule can see.
struct hap_scope {
    struct hap *hap;
    const struct hap_section *section;
    const struct hap_line *line;
    const struct hap_term *known; // holds for every request that gets here
    const struct hap_binding *bindings;
    struct hap_tracker trackers[HAP_TRACKERS];
    const struct hap_condition *is_tls;
    const json_t *listeners; // of the frontend, in the output
    uint32_t port;           // of the listeners; UINT32_MAX: they have several
    struct hap_reads *reads;
    const struct hap_step *earlier; // in a backend: the steps of the frontend
    enum hap_phase phase;
    bool is_http, is_backend;
    bool lowers_host; // a rule has put the Host header in lower case
};

static inline bool hap_in_response(const struct hap_scope *scope)
{
    return scope->phase >= HAP_RESPONSE;
}

#define HAP_ARGUMENTS_MAX 3

// A fetch or a converter. Missing arguments are "".
struct hap_call {
    const char *name; // "" if it is malformed, or has none of its forms
    const char *arguments[HAP_ARGUMENTS_MAX];
    size_t count;
    enum hap_match match; // of an ACL keyword such as `path_beg`; otherwise HAP_UNKNOWN
};

struct hap_sample {
    const char *text;            // a template; NULL: it cannot be translated
    enum hap_match match;        // the default for an ACL
    const struct hap_list *list; // of an ACL that tests several values, or NULL
    bool is_lowered, is_number;
    const json_t *map; // that the last converter has made, or NULL
};

struct hap_step {
    const struct hap_line *line;
    const struct hap_condition *condition;
    json_t *response;            // the keys of a route that ends the request, or NULL
    const struct hap_test *gate; // otherwise a login or a limit, after which the request continues
    struct hap_step *next;
};

// The result of one section's rules.
struct hap_program {
    struct hap_scope scope; // after the last rule
    struct hap_step *steps, *last;
    json_t *always;  // keys for every request; a frontend's go to its listeners
    json_t *proxied; // keys for the routes that have a backend
};

// sample.c
void hap_bind(struct hap_scope *scope, const char *name, const char *value,
              const struct hap_condition *condition);
// Returns the current value of what hap_bind() has named, or NULL if it cannot be translated.
const char *hap_value(const struct hap_scope *scope, const char *name);
const char *hap_header_variable(struct hap *hap, const char *name);
// Takes the fetch from the start of an expression, which it modifies.
struct hap_call hap_read_fetch(const struct hap_scope *scope, char **expression);
struct hap_sample hap_sample(const struct hap_scope *scope, const char *expression, bool is_acl);
// Translates a log-format string. `has_groups`: \1 refers to a regular expression.
struct hap_sample hap_format(const struct hap_scope *scope, const char *format, bool has_groups);
const char *hap_literal(struct hap *hap, const char *text);
// Returns a template that gives `value` if the expression matches `from`. NULL stays NULL.
const char *hap_replace(struct hap *hap, const char *from, const char *regex, const char *value,
                        const char *otherwise);
enum hap_match hap_match_named(const char *name);
// Returns a template for the first or last value of a header. `otherwise` may be NULL.
const char *hap_header_value(const struct hap_scope *scope, const char *name, bool is_first,
                             bool is_address, const char *otherwise);

// acl.c
// `words` are a sample expression, flags and patterns.
const struct hap_condition *hap_acl(const struct hap_scope *scope, const char **words);
// Returns the condition of `scope->line`.
const struct hap_condition *hap_line_condition(const struct hap_scope *scope);
// Removes duplicate patterns, and prefers the subjects by which Weir indexes its routes. Returns
// false if the test cannot be translated. `is_lowered`: the subject stands for its lower case.
bool hap_normalize(struct hap *hap, struct hap_test *test, bool is_lowered);
// Returns a condition of one test with one pattern, or with none.
const struct hap_condition *hap_if_text(struct hap *hap, const char *subject, enum hap_match match,
                                        const char *pattern);
// Names a test that a route cannot make, for the report.
const char *hap_describe(const struct hap_test *test);
// Leaves out, and reports, the terms that test more than the request.
const struct hap_condition *hap_decidable(const struct hap_scope *scope,
                                          const struct hap_condition *condition);

// gates.c
// Returns NULL if the fetch is neither a login nor a counter that Weir has.
const struct hap_condition *hap_gate_condition(const struct hap_scope *scope,
                                               const struct hap_call *call, const char **patterns);
// Returns the hash of a password, which is the same for each call with these arguments.
const char *hap_password_hash(struct hap *hap, const char *user, const char *password);
// Adds the term's logins and limits to a route. Returns false if no user can pass them.
bool hap_spell_gates(struct hap *hap, json_t *route, const struct hap_term *term);

// edits.c
// Like hap_bind(), but a condition that cannot be translated makes the value unknown.
void hap_assign(struct hap_scope *scope, const char *name, const char *value,
                const struct hap_condition *condition);
// Translates `scope.line`, whose action changes a message or a variable.
void hap_edit(struct hap_program *program, const char *action,
              const struct hap_condition *condition);
// Returns true if a list of edits has one for this name. Either may be a pattern.
bool hap_edits_name(const json_t *list, const char *name);
// Appends a header edit, and removes the earlier ones that it overrides.
void hap_append_edit(json_t *list, json_t *edit);
// Applies `option forwardfor` of a frontend and a backend, either of which may be NULL.
void hap_forward_for(struct hap_program *program, const struct hap_line *outer,
                     const struct hap_line *inner);

// source.c
void hap_set_source(struct hap_program *program, const struct hap_condition *condition);

// stats.c
// Returns the section whose `stats` lines apply to the scope's, or NULL.
const struct hap_section *hap_stats_section(const struct hap_scope *scope, bool inherits);
// Returns the condition on which a request is for the statistics page.
const struct hap_condition *hap_stats_condition(struct hap_scope *scope,
                                                const struct hap_section *section);
// Adds the login of `stats auth` and the routes of the status page.
void hap_serve_stats(struct hap_program *program, const struct hap_section *section,
                     const struct hap_condition *condition);
void hap_serve_metrics(struct hap_program *program, const struct hap_condition *condition);

// responses.c
json_t *hap_respond(struct hap *hap, uint64_t status);
void hap_add_header(json_t *route, const char *name, const char *value);
// These return the keys of a route for `scope->line`, or NULL if it cannot be translated.
json_t *hap_redirect(const struct hap_scope *scope);
json_t *hap_return(const struct hap_scope *scope, uint64_t status);
void hap_error_pages(struct hap *hap, const struct hap_section *section, json_t *owner);
void hap_compression(struct hap *hap, const struct hap_section *section, json_t *owner);

// rules.c
bool hap_accepts_proxy_header(const struct hap_scope *scope);
// `inherits`: the rules of its `defaults` run too. A backend skips those that its frontend has run.
struct hap_program hap_run(struct hap_scope scope, bool inherits);
// Responds where a rule's condition holds, and denies where it may hold. `response` may be NULL.
void hap_end_request(struct hap_program *program, const struct hap_condition *rule,
                     json_t *response);
