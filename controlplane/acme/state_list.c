// What operators see of the ACME state. A name has several rows if nodes want different
// certificates under it.
#include <string.h>

#include "base/ipc/json_get.h"
#include "controlplane/acme/schedule.h"
#include "controlplane/acme/state.h"

static const char *state_word(const struct acme_state *state, const char *id, const json_t *entry)
{
    if (get_flag(state->job, "is_order") && strcmp(get_text_or(state->job, "id", ""), id) == 0)
        return "ordering";
    if (get_text(entry, "error"))
        return "failing";
    return json_object_get(entry, "issued") && !get_flag(entry, "forced") ? "valid" : "pending";
}

static json_t *describe(const struct acme_state *state, const char *name, const json_t *wish)
{
    const char *id = get_text_or(wish, "id", "");
    const json_t *entry = json_object_get(state->certificates, id);
    const json_t *issued = json_object_get(entry, "issued");
    return json_pack("{s:s, s:o?, s:s, s:s, s:I, s:I, s:I, s:I, s:s, s:s, s:[]}", "name", name,
                     "domains", json_deep_copy(json_object_get(wish, "domains")), "state",
                     state_word(state, id, entry), "serial", get_text_or(issued, "serial", ""),
                     "not_before_ms", get_integer(issued, "not_before_ms"), "not_after_ms",
                     get_integer(issued, "not_after_ms"), "next_order_ms",
                     (json_int_t)acme_next_order_ms(entry), "attempts",
                     get_integer(entry, "attempts"), "error", get_text_or(entry, "error", ""),
                     "ordered_by", get_text_or(entry, "ordered_by", ""), "behind");
}

// `index` finds the rows by name and id.
static void add_node(const struct acme_state *state, const char *node, json_t *rows, json_t *index)
{
    const json_t *report = json_object_get(state->nodes, node);
    const char *error = get_text_or(report, "error", "");
    const char *name;
    const json_t *wish;
    json_object_foreach(json_object_get(report, "wanted"), name, wish)
    {
        const char *id = get_text_or(wish, "id", "");
        json_t *key = json_sprintf("%s %s", name, id);
        json_t *row = json_object_get(index, json_string_value(key));
        if (!row) {
            row = describe(state, name, wish);
            json_array_append_new(rows, row);
            json_object_set(index, json_string_value(key), row);
        }
        json_decref(key);
        uint64_t version = get_unsigned(json_object_get(state->certificates, id), "version");
        if (error[0] || get_unsigned(report, "version") < version)
            json_array_append_new(json_object_get(row, "behind"),
                                  json_pack("{s:s, s:s}", "node", node, "error", error));
    }
}

json_t *acme_state_list(const struct acme_state *state)
{
    json_t *rows = json_array();
    json_t *index = json_object();
    const char *node;
    const json_t *report;
    json_object_foreach(state->nodes, node, report)
    {
        add_node(state, node, rows, index);
    }
    json_decref(index);
    return rows;
}
