#include "dataplane/stream/filter/waf/report.h"

#include <stdarg.h>

#include "base/bytes/escape.h"
#include "base/check.h"
#include "base/config/edit/secrets.h"
#include "dataplane/stream/filter/waf/secrets_priv.h"

#define TEXT_BYTES_MAX 120U // of one JSON string, as it is written
// The four texts of a match with their keys, and the end of the object.
#define MATCH_BYTES_MAX (4 * (TEXT_BYTES_MAX + ESCAPE_SIZE + 20) + 80)

const struct firewall_problem firewall_large_body = {
    REFUSAL_WAF_LIMIT, "the body is larger than body-limit", "large-body"};

struct output {
    char *bytes;
    size_t size, capacity;
};

__attribute__((format(printf, 2, 3))) static void print(struct output *out, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(out->bytes + out->size, out->capacity - out->size, format, arguments);
    va_end(arguments);
    CHECK(size >= 0 && (size_t)size < out->capacity - out->size);
    out->size += (size_t)size;
}

// Leaves an empty text out. NUL becomes U+FFFD, because many JSON parsers refuse it.
static void put_member(struct output *out, const char *key, struct span text)
{
    if (text.size == 0)
        return;
    char escaped[TEXT_BYTES_MAX + ESCAPE_SIZE];
    size_t size = 0, at = 0;
    for (size_t taken; at < text.size && size < TEXT_BYTES_MAX; at += taken) {
        struct span rest =
            text.data[at] ? span_of(text.data + at, text.size - at) : span_of("\xff", 1);
        size += escape_character(rest.data, rest.size, true, escaped + size, &taken);
    }
    print(out, ",\"%s\":\"%.*s%s\"", key, (int)size, escaped, at < text.size ? "..." : "");
}

static struct span shown_data(const struct config *config, const struct waf_excerpt *excerpt)
{
    return excerpt->data.size > 0 && excerpt_has_secret_data(config, excerpt)
               ? span_of_string(CONFIG_MASK)
               : excerpt->data;
}

// Each macro is masked like the data of a match in its variable.
static void put_message(struct output *out, const struct config *config,
                        const struct waf_match *match)
{
    uint8_t text[TEXT_BYTES_MAX + 8]; // more than put_member() takes
    size_t size = 0;
    for (uint32_t i = 0; i < 2 * match->part_count && size < sizeof(text); i++) {
        const struct waf_message_part *part = &match->parts[i / 2];
        struct span next = i % 2 ? shown_data(config, &part->macro) : part->text;
        next.size = MIN(next.size, sizeof(text) - size);
        if (next.size > 0)
            memcpy(text + size, next.data, next.size);
        size += next.size;
    }
    put_member(out, "message",
               match->part_count > 0 ? span_of(text, size) : span_of_string(match->rule->message));
}

static void put_match(struct output *out, const struct config *config,
                      const struct waf_match *match)
{
    const struct waf_excerpt *excerpt = &match->excerpt;
    print(out, "{\"rule\":%u,\"score\":%u", match->rule->id, match->score);
    put_message(out, config, match);
    put_member(out, "variable", span_of_string(excerpt->variable));
    put_member(out, "name",
               excerpt_has_secret_name(config, excerpt) ? span_of_string(CONFIG_MASK)
                                                        : excerpt->key);
    put_member(out, "data", shown_data(config, excerpt));
    print(out, "}");
}

static void put_details(struct output *out, const struct firewall_context *context,
                        struct firewall_problem problem, const struct waf_result *result)
{
    print(out, "{\"score\":%u,\"threshold\":%u", result->score, result->threshold);
    if (result->rule_id != 0)
        print(out, ",\"rule\":%u", result->rule_id);
    put_member(out, "route", span_of_string(context->route->name));
    put_member(out, "content_type", context->content_type);
    put_member(out, "problem", span_of_string(problem.text));
    put_member(out, "setting", span_of_string(problem.setting));
    print(out, ",\"matches\":[");
    uint32_t count = 0;
    for (; count < result->match_count && out->capacity - out->size > MATCH_BYTES_MAX; count++) {
        print(out, "%s", count > 0 ? "," : "");
        put_match(out, context->config, &result->matches[count]);
    }
    print(out, "]");
    if (count < result->match_count)
        print(out, ",\"omitted\":%u", result->match_count - count);
    print(out, "}");
}

// The matches of one rule are adjacent.
static void put_rule_ids(struct output *out, const struct waf_result *result)
{
    out->bytes[0] = '\0';
    for (uint32_t i = 0;
         i < result->match_count && out->capacity - out->size > sizeof(",4294967295"); i++) {
        if (i == 0 || result->matches[i].rule != result->matches[i - 1].rule)
            print(out, "%s%u", i > 0 ? "," : "", result->matches[i].rule->id);
    }
}

// A macro can put any bytes of the request into the URL.
static void put_location(struct output *out, struct span url)
{
    out->bytes[0] = '\0';
    for (size_t i = 0; i < url.size && out->capacity - out->size > 3; i++)
        print(out, url.data[i] > ' ' && url.data[i] < 0x7f ? "%c" : "%%%02X", url.data[i]);
}

static struct firewall_problem problem_of(const struct firewall_context *context,
                                          const struct waf_result *result)
{
    if (context->problem.refusal != REFUSAL_NONE)
        return context->problem;
    if (result->verdict == WAF_LIMIT)
        return (struct firewall_problem){REFUSAL_WAF_LIMIT, result->problem, NULL};
    if (result->verdict == WAF_BLOCK)
        return (struct firewall_problem){.refusal = REFUSAL_WAF};
    if (result->lacked_body && context->needs_whole_body)
        return firewall_large_body;
    if (result->verdict == WAF_MALFORMED && context->settings.malformed_body == CONFIG_WAF_BLOCK)
        return (struct firewall_problem){REFUSAL_WAF_MALFORMED, result->problem, "malformed-body"};
    return (struct firewall_problem){.refusal = REFUSAL_NONE};
}

bool firewall_report_write(const struct firewall_context *context, const struct waf_result *result,
                           struct firewall_report *report)
{
    CHECK(result->verdict != WAF_DEFERRED);
    struct firewall_problem problem = problem_of(context, result);
    if (problem.refusal == REFUSAL_NONE && result->match_count == 0)
        return false;
    report->refusal = problem.refusal;
    report->status = result->status;
    put_location(&(struct output){report->location, 0, sizeof(report->location)}, result->location);
    put_rule_ids(&(struct output){report->rules, 0, sizeof(report->rules)}, result);
    put_details(&(struct output){report->details, 0, sizeof(report->details)}, context, problem,
                result);
    return true;
}
