// The variables of an inspection, and the macros that read them.
#include "dataplane/stream/filter/waf/engine/inspect_priv.h"

#define BUCKETS_MIN 128U

void collection_append(struct collection *collection, struct value *value)
{
    *(collection->last ? &collection->last->next : &collection->first) = value;
    collection->last = value;
    collection->count++;
}

struct value *run_add(struct run *run, enum variable variable, struct span key, struct text *text)
{
    struct value *value = run_allocate(run, sizeof(*value));
    *value = (struct value){.key = key, .text = text};
    collection_append(&run->collections[variable], value);
    return value;
}

void run_set(struct run *run, enum variable variable, struct span bytes)
{
    run->collections[variable] = (struct collection){0};
    run_add(run, variable, span_of("", 0), text_create(run, bytes));
}

static void insert_tx(struct run *run, struct tx_variable *variable)
{
    struct tx_variable **bucket = &run->buckets[variable->hash & (run->bucket_count - 1)];
    variable->next_in_bucket = *bucket;
    *bucket = variable;
}

static void grow_buckets(struct run *run)
{
    run->bucket_count = run->bucket_count ? 4 * run->bucket_count : BUCKETS_MIN;
    size_t size = run->bucket_count * sizeof(struct tx_variable *);
    run->buckets = (struct tx_variable **)memset(run_allocate(run, size), 0, size);
    for (struct value *value = run->collections[VAR_TX].first; value; value = value->next)
        insert_tx(run, (struct tx_variable *)value);
}

// Clients choose parts of some names, so the hash has a secret key.
static struct tx_variable *find_tx(struct run *run, struct span name)
{
    uint8_t *lower = run_allocate(run, name.size);
    for (size_t i = 0; i < name.size; i++)
        lower[i] = ascii_lower(name.data[i]);
    uint64_t hash = siphash13(run->scratch->seed, lower, name.size);
    if (run->collections[VAR_TX].count == run->bucket_count)
        grow_buckets(run);
    struct tx_variable *variable = run->buckets[hash & (run->bucket_count - 1)];
    while (variable && (variable->hash != hash || !same_name(variable->value.key, name)))
        variable = variable->next_in_bucket;
    if (!variable) {
        variable = run_allocate(run, sizeof(*variable));
        *variable = (struct tx_variable){.value.key = name, .hash = hash};
        collection_append(&run->collections[VAR_TX], &variable->value);
        insert_tx(run, variable);
    }
    return variable;
}

struct tx_variable *run_tx(struct run *run, uint32_t slot, struct span name)
{
    if (slot == SLOT_NONE)
        return find_tx(run, name);
    if (!run->slots[slot])
        run->slots[slot] = find_tx(run, run->rules->slots.items[slot]);
    return run->slots[slot];
}

static int64_t number_of(const struct tx_variable *variable)
{
    return variable && variable->value.text ? run_parse_number(variable->value.text->bytes) : 0;
}

int64_t run_tx_number(const struct run *run, uint32_t slot)
{
    return slot == SLOT_NONE || !run->slots ? 0 : number_of(run->slots[slot]);
}

static struct collection only(struct value *value)
{
    return (struct collection){value, value, value != NULL};
}

// Few rules read the names of matches, so they are built on demand.
static struct collection name_matches(struct run *run, struct collection matches)
{
    run->collections[VAR_MATCHED_VARS_NAMES] = (struct collection){0};
    for (const struct value *match = matches.first; match; match = match->next)
        run_add(run, VAR_MATCHED_VARS_NAMES, match->key, text_create(run, match->key))->place =
            match->place;
    return run->collections[VAR_MATCHED_VARS_NAMES];
}

struct collection run_values(struct run *run, const struct target *target)
{
    const struct collection *matches = &run->collections[VAR_MATCHED_VARS];
    if (target->slot != SLOT_NONE)
        return only(&run_tx(run, target->slot, target->key)->value);
    switch (target->variable) {
    case VAR_MATCHED_VAR:
        return only(matches->last);
    case VAR_MATCHED_VAR_NAME:
        return name_matches(run, only(matches->last));
    case VAR_MATCHED_VARS_NAMES:
        return name_matches(run, *matches);
    case VAR_REQUEST_BODY:
        return run->rule->is_core ? run->core_body : run->collections[VAR_REQUEST_BODY];
    case VAR_RULE:
        run->collections[VAR_RULE] = (struct collection){0};
        run_add(run, VAR_RULE, span_of_string("id"),
                text_create(run, run_format(run, run->rule->info.id)));
        run_add(run, VAR_RULE, span_of_string("msg"), text_create(run, run->rule->message.source));
        return run->collections[VAR_RULE];
    default:
        return run->collections[target->variable];
    }
}

static bool contains_name(struct span text, struct span part)
{
    for (size_t at = 0; at + part.size <= text.size; at++) {
        if (part.size == 0 || same_name(span_of(text.data + at, part.size), part))
            return true;
    }
    return false;
}

bool run_selects(struct run *run, const struct target *target, struct span key)
{
    struct span captures[CAPTURES];
    if (!target->regex)
        return target->key.size == 0 || same_name(target->key, key);
    run_charge(run, 2 * key.size);
    return contains_name(key, target->key) && text_match(run, target->regex, key, captures) > 0;
}

static const struct value *first_value(struct run *run, const struct target *target)
{
    struct collection values = run_values(run, target);
    run_charge(run, 5 * (uint64_t)values.count);
    for (const struct value *value = values.first; value && values.count-- > 0;
         value = value->next) {
        if (value->text && (target->slot != SLOT_NONE || run_selects(run, target, value->key)))
            return value;
    }
    return NULL;
}

struct waf_excerpt run_read_macro(struct run *run, const struct target *target)
{
    const struct value *value = first_value(run, target);
    const struct tx_variable *tx = target->slot == SLOT_NONE ? NULL : run->slots[target->slot];
    struct span data = value ? value->text->bytes : span_of("", 0);
    if (tx && tx->preset_kind == PRESET_ADDITION)
        data = run_join(run, (struct span[]){data, tx->preset}, 2);
    const struct place *origin = value ? value->origin : NULL;
    if (origin)
        return (struct waf_excerpt){waf_variable_names[origin->variable], origin->key,
                                    origin->value, data};
    return (struct waf_excerpt){waf_variable_names[target->variable],
                                value ? value->key : target->key, data, data};
}

struct span run_expand(struct run *run, const struct macro_text *text)
{
    const struct macro_part *parts = text->parts.items;
    size_t count = text->parts.count;
    if (count == 0)
        return text->source;
    if (count == 1 && parts[0].text.size == 0)
        return run_read_macro(run, &parts[0].target).data;
    struct span *spans = run_allocate(run, 2 * count * sizeof(*spans));
    for (size_t i = 0; i < count; i++) {
        spans[2 * i] = parts[i].text;
        spans[(2 * i) + 1] = run_read_macro(run, &parts[i].target).data;
    }
    return run_join(run, spans, 2 * count);
}

void run_preset(struct run *run, const struct preset *preset)
{
    struct tx_variable *variable = run_tx(run, preset->slot, span_of("", 0));
    variable->preset_kind = preset->kind;
    variable->preset = preset->kind == PRESET_ADDITION
                           ? run_join(run, (struct span[]){variable->preset, preset->value}, 2)
                           : preset->value;
    if (preset->kind == PRESET_FIXED)
        variable->value.text = text_create(run, preset->value);
}

uint32_t run_assign(struct run *run, const struct assignment *assignment, const struct place *place)
{
    struct tx_variable *variable =
        run_tx(run, assignment->slot, run_expand(run, &assignment->name));
    struct span bytes = run_expand(run, &assignment->value);
    int64_t change = 0;
    if (variable->preset_kind == PRESET_FIXED)
        return 0;
    if (assignment->operation == '+' || assignment->operation == '-') {
        change = assignment->operation == '+' ? run_parse_number(bytes) : -run_parse_number(bytes);
        bytes = run_format(run, number_of(variable) + change);
    }
    if (variable->preset_kind == PRESET_MINIMUM &&
        run_parse_number(bytes) < run_parse_number(variable->preset))
        bytes = variable->preset;
    variable->value.text = assignment->operation == '!' ? NULL : text_create(run, bytes);
    variable->value.place = place;
    return assignment->scores && change > 0 ? (uint32_t)change : 0;
}
