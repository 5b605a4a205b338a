// The operators of the rule language.
#include <ctype.h>

#include "dataplane/stream/filter/waf/engine/inspect_priv.h"

static void capture(struct run *run, const struct link *link, const struct span *captures,
                    uint32_t count)
{
    for (uint32_t i = 0; link->captures && i < count; i++) {
        struct value *value = &run_tx(run, i, span_of("", 0))->value;
        value->text = text_create(run, captures[i]);
        value->place = NULL;
    }
}

static bool match_expression(struct run *run, const struct link *link, struct text *text,
                             struct span *data)
{
    struct span captures[CAPTURES];
    const struct waf_regex *regex = link->regex;
    if (!regex) {
        error_buffer errbuf;
        struct span source = run_expand(run, &link->argument);
        run_charge(run, 200 * source.size);
        regex = waf_regex_compile(&run->scratch->region, source, false, errbuf);
        if (!regex)
            run_stop(run, "macros have made a regular expression invalid");
    }
    // Some expressions of the Core Rule Set take quadratic time on a run of white space, and none
    // needs a long one.
    bool shortens = run->rule->is_core && link->group != GROUP_NONE && !link->negated;
    struct span bytes = shortens ? text_shorten_blanks(run, text) : *data;
    uint32_t count = text_match(run, regex, bytes, captures);
    // Only Hyperscan, which scans the whole text, rules out a match that the shortening has caused.
    if (count > 0 && bytes.size < data->size && run->pending_groups >> link->group & 1)
        run_stop(run, "the rules are being compiled");
    capture(run, link, captures, count);
    if (count > 0)
        *data = captures[0];
    return count > 0;
}

struct phrase_search {
    const struct group *group;
    uint32_t bit;
    size_t size, end; // of the first phrase; 0: none is found yet
};

static void note_phrase(void *context, uint32_t index, size_t end)
{
    struct phrase_search *search = context;
    if (search->end == 0 && search->group->bits.items[index] == search->bit) {
        search->size = strlen(search->group->texts.items[index]);
        search->end = end;
    }
}

// The shared scan has found one of the link's phrases. This one finds out where.
static bool locate_phrase(struct run *run, const struct link *link, struct span *data)
{
    struct phrase_search search = {.group = &run->rules->groups[GROUP_PHRASES], .bit = link->bit};
    run_charge(run, 4 * data->size);
    if (expressions_scan(search.group->set, run->scratch->scans, *data, note_phrase, &search))
        *data = span_of(data->data + search.end - search.size, search.size);
    capture(run, link, data, 1);
    return true;
}

static bool is_word_at(struct span text, size_t at)
{
    return at < text.size && (isalnum(text.data[at]) || text.data[at] == '_');
}

static bool contains(struct span text, struct span part, bool as_word)
{
    if (part.size == 0)
        return true;
    for (size_t at = 0; at < text.size; at++) {
        const uint8_t *found = memmem(text.data + at, text.size - at, part.data, part.size);
        if (!found)
            break;
        at = (size_t)(found - text.data);
        if (!as_word || (!is_word_at(text, at - 1) && !is_word_at(text, at + part.size)))
            return true;
    }
    return false;
}

static bool compare(enum operator_kind kind, struct span text, struct span argument)
{
    bool fits = argument.size <= text.size;
    switch (kind) {
    case OP_STREQ:
        return span_equal(text, argument);
    case OP_CONTAINS:
    case OP_CONTAINS_WORD:
        return contains(text, argument, kind == OP_CONTAINS_WORD);
    case OP_BEGINS_WITH:
        return fits && span_equal(span_of(text.data, argument.size), argument);
    case OP_ENDS_WITH:
        return fits &&
               span_equal(span_of(text.data + text.size - argument.size, argument.size), argument);
    case OP_WITHIN:
        return contains(argument, text, false);
    default:
        break;
    }
    CHECK(kind >= OP_EQ && kind <= OP_LT);
    int64_t difference = run_parse_number(text) - run_parse_number(argument);
    if (difference == 0)
        return kind == OP_EQ || kind == OP_GE || kind == OP_LE;
    return difference > 0 ? kind == OP_GE || kind == OP_GT : kind == OP_LE || kind == OP_LT;
}

static bool is_in_networks(struct run *run, const struct link *link, struct span text)
{
    char terminated[IP_TEXT_SIZE] = "";
    struct ip_address address;
    if (text.size >= sizeof(terminated))
        return false;
    memcpy(terminated, text.data, text.size);
    run_charge(run, 10 * (uint64_t)link->networks.count);
    return ip_parse(terminated, &address) == ERROR_NONE &&
           ip_prefixes_contain(link->networks.items, link->networks.count, &address);
}

static bool is_invalid(const struct run *run, const struct link *link, struct span *data)
{
    const struct span body = run->request->body;
    size_t at = 0;
    if (link->kind == OP_BYTE_RANGE) {
        while (at < data->size && bit_is_set(link->bytes, data->data[at]))
            at++;
    } else {
        at = link->kind == OP_URL_ENCODING ? waf_find_invalid_url_encoding(*data)
                                           : waf_find_invalid_utf8(*data);
        // The inspected part of a body may end inside a sequence.
        if (run->request->body_state == WAF_BODY_PARTIAL && data->data == body.data &&
            at + 3 >= body.size)
            return false;
    }
    if (at == data->size)
        return false;
    *data = span_of(data->data + at, data->size - at);
    return true;
}

bool run_operator(struct run *run, const struct link *link, struct text *text, struct span *data)
{
    run_charge(run, 20 + data->size);
    switch (link->kind) {
    case OP_ALWAYS:
    case OP_NEVER:
        return link->kind == OP_ALWAYS;
    case OP_RX:
        return match_expression(run, link, text, data);
    case OP_PM:
        return locate_phrase(run, link, data);
    case OP_IP_MATCH:
        return is_in_networks(run, link, *data);
    case OP_BYTE_RANGE:
    case OP_URL_ENCODING:
    case OP_UTF8_ENCODING:
        return is_invalid(run, link, data);
    case OP_SQLI:
    case OP_XSS:
        if (!text_is_injection(run, text, link->kind))
            return false;
        capture(run, link, data, 1);
        return true;
    default:
        return compare(link->kind, *data, run_expand(run, &link->argument));
    }
}
