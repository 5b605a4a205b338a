// What operators see of the ACME state. A name has several rows if nodes want different
// certificates under it, or while its fallback (wish.h) is in use.

#include "base/ipc/json_get.h"
#include "controlplane/acme/limit.h"
#include "controlplane/acme/schedule.h"
#include "controlplane/acme/wish.h"

struct listing {
    const struct acme_state *state;
    uint64_t now_ms;
    json_t *limits;
    json_t *rows;
    json_t *index; // of the rows, by name and id
};

// Returns why the wish's last order has failed, or why its order cannot begin. NULL: neither.
static const char *error_of(const struct listing *listing, const json_t *wish)
{
    const json_t *entry = acme_wish_entry(listing->state, wish);
    const json_t *limit = acme_limit_for(listing->limits, wish, entry);
    bool is_held = limit && acme_due_ms(wish, entry) <= listing->now_ms;
    return get_text(is_held ? limit : entry, "error");
}

static const char *state_word(const struct listing *listing, const json_t *wish)
{
    const json_t *job = listing->state->job, *entry = acme_wish_entry(listing->state, wish);
    if (get_flag(job, "is_order") &&
        json_equal(json_object_get(job, "id"), json_object_get(wish, "id")))
        return "ordering";
    if (error_of(listing, wish))
        return "failing";
    return json_object_get(entry, "issued") && !get_flag(entry, "forced") ? "valid" : "pending";
}

static json_t *describe(const struct listing *listing, const char *name, const json_t *wish)
{
    const json_t *entry = acme_wish_entry(listing->state, wish);
    const json_t *issued = json_object_get(entry, "issued");
    const char *error = error_of(listing, wish);
    uint64_t hold_ms = get_unsigned(acme_limit_for(listing->limits, wish, entry), "hold_ms");
    return json_pack("{s:s, s:o?, s:s, s:s, s:I, s:I, s:I, s:I, s:s, s:s, s:[]}", "name", name,
                     "domains", json_deep_copy(json_object_get(wish, "domains")), "state",
                     state_word(listing, wish), "serial", get_text_or(issued, "serial", ""),
                     "not_before_ms", get_integer(issued, "not_before_ms"), "not_after_ms",
                     get_integer(issued, "not_after_ms"), "next_order_ms",
                     (json_int_t)MAX(acme_due_ms(wish, entry), hold_ms), "attempts",
                     (json_int_t)acme_attempts(entry), "error", error ? error : "", "ordered_by",
                     get_text_or(entry, "ordered_by", ""), "behind");
}

static void add_row(struct listing *listing, const char *node, const char *name, const json_t *wish)
{
    json_t *key = json_sprintf("%s %s", name, get_text_or(wish, "id", ""));
    json_t *row = json_object_get(listing->index, json_string_value(key));
    if (!row) {
        row = describe(listing, name, wish);
        json_array_append_new(listing->rows, row);
        json_object_set(listing->index, json_string_value(key), row);
    }
    json_decref(key);
    const json_t *report = json_object_get(listing->state->nodes, node);
    const char *error = get_text_or(report, "error", "");
    uint64_t version = get_unsigned(acme_wish_entry(listing->state, wish), "version");
    if (error[0] || get_unsigned(report, "version") < version)
        json_array_append_new(json_object_get(row, "behind"),
                              json_pack("{s:s, s:s}", "node", node, "error", error));
}

json_t *acme_state_list(const struct acme_state *state, uint64_t now_ms)
{
    struct listing listing = {.state = state,
                              .now_ms = now_ms,
                              .limits = acme_limits(state->certificates, now_ms),
                              .rows = json_array(),
                              .index = json_object()};
    JSON_FOR_EACH_FIELD (node, report, state->nodes) {
        JSON_FOR_EACH_FIELD (name, wish, json_object_get(report, "wanted")) {
            if (acme_wish_is_unnamed(name, wish))
                continue;
            add_row(&listing, node, name, wish);
            const json_t *fallback = acme_wish_fallback(state, wish, now_ms);
            if (fallback && error_of(&listing, wish))
                add_row(&listing, node, name, fallback);
        }
    }
    json_decref(listing.limits);
    json_decref(listing.index);
    return listing.rows;
}
