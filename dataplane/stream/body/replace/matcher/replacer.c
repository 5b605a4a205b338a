// Each string has a Knuth-Morris-Pratt automaton, and reads each byte once. Bytes wait in a ring,
// with the set of strings that have matched from each. The oldest leaves when no string that could
// win there is still incomplete.
//
// A search that starts again behind each match would read held bytes again, and take quadratic time
// for strings such as `aaaa…b` and `a`. This one takes amortized constant time per byte and string.
// A string costs nothing while the text does not begin to match it.
#include "dataplane/stream/body/replace/matcher/replacer.h"

#include <stdlib.h>

#include "base/check.h"

// A set of strings is a uint64_t, with one bit for each.
_Static_assert(CONFIG_REPLACE_STRINGS_MAX <= 64 && CONFIG_REPLACE_FIND_MAX <= UINT16_MAX,
               "sets and lengths fit their types");

// The state of an automaton is the number of bytes that have matched.
struct state {
    uint16_t fallback; // the longest shorter state that the same bytes end in
    uint8_t next;      // the byte that leads on, in lower case if the case is ignored
};

struct replace_table {
    uint64_t starts[256]; // by byte: the strings that begin with it
    struct {
        const struct state *states;
        uint16_t size;
    } strings[CONFIG_REPLACE_STRINGS_MAX];
    uint32_t ring_size; // a power of two that holds the longest string
    bool once, ignores_case;
    struct state states[];
};

struct replacer {
    const struct replace_table *table;
    const struct span *with;
    struct span unwritten; // the rest of a replacement
    uint64_t wanted;       // the strings that may still be replaced
    uint64_t partial;      // those of them whose state is not 0
    uint32_t first, held;  // the position of the oldest byte of the ring, and their number
    uint16_t states[CONFIG_REPLACE_STRINGS_MAX]; // none exceeds `held`
    uint8_t *bytes;                              // the ring; it follows `matches`
    uint64_t matches[];                          // parallels the ring
};

static uint8_t fold(const struct replace_table *table, uint8_t byte)
{
    return table->ignores_case ? ascii_lower(byte) : byte;
}

static uint16_t next_state(const struct state *states, uint16_t state, uint8_t byte)
{
    while (state > 0 && states[state].next != byte)
        state = states[state].fallback;
    return states[state].next == byte ? (uint16_t)(state + 1) : 0;
}

struct replace_table *replace_table_create(const struct config_replace *config)
{
    CHECK(config->string_count <= CONFIG_REPLACE_STRINGS_MAX);
    size_t state_count = 0;
    for (uint32_t i = 0; i < config->string_count; i++)
        state_count += strlen(config->strings[i].find) + 1;
    struct replace_table *table = calloc(1, sizeof(*table) + (state_count * sizeof(struct state)));
    if (!table)
        return NULL;
    table->once = config->once == CONFIG_ON;
    table->ignores_case = config->ignore_case == CONFIG_ON;
    table->ring_size = 1;
    struct state *states = table->states;
    for (uint32_t i = 0; i < config->string_count; i++) {
        struct span find = span_of_string(config->strings[i].find);
        CHECK(find.size > 0 && find.size <= CONFIG_REPLACE_FIND_MAX);
        for (size_t at = 0; at < find.size; at++) {
            states[at].next = fold(table, find.data[at]);
            if (at > 0)
                states[at + 1].fallback = next_state(states, states[at].fallback, states[at].next);
        }
        for (uint32_t byte = 0; byte < COUNT_OF(table->starts); byte++)
            table->starts[byte] |= (uint64_t)(fold(table, (uint8_t)byte) == states[0].next) << i;
        while (table->ring_size < find.size)
            table->ring_size *= 2;
        table->strings[i].states = states;
        table->strings[i].size = (uint16_t)find.size;
        states += find.size + 1;
    }
    return table;
}

size_t replacer_size(const struct replace_table *table)
{
    return sizeof(struct replacer) + (table->ring_size * (sizeof(uint64_t) + 1));
}

struct replacer *replacer_init(void *memory, const struct replace_table *table,
                               const struct span *with)
{
    struct replacer *self = memory;
    *self = (struct replacer){.table = table, .with = with, .wanted = UINT64_MAX};
    self->bytes = (uint8_t *)(self->matches + table->ring_size);
    return self;
}

static uint32_t slot_of(const struct replacer *self, uint32_t offset)
{
    return (self->first + offset) & (self->table->ring_size - 1);
}

static void hold_byte(struct replacer *self, uint8_t byte)
{
    const struct replace_table *table = self->table;
    DCHECK(self->held < table->ring_size);
    uint32_t slot = slot_of(self, self->held++);
    self->bytes[slot] = byte;
    self->matches[slot] = 0;
    uint64_t set = self->partial | (table->starts[byte] & self->wanted);
    for (self->partial = 0; set; set &= set - 1) {
        int i = __builtin_ctzll(set);
        const struct state *states = table->strings[i].states;
        uint16_t state = next_state(states, self->states[i], fold(table, byte));
        if (state == table->strings[i].size) {
            self->matches[slot_of(self, self->held - state)] |= UINT64_C(1) << i;
            state = states[state].fallback;
        }
        self->states[i] = state;
        self->partial |= (uint64_t)(state > 0) << i;
    }
}

// Removes the oldest bytes, and with them the incomplete matches that start there.
static void release_bytes(struct replacer *self, uint32_t count)
{
    self->first += count;
    self->held -= count;
    uint64_t set = self->partial & self->wanted;
    for (self->partial = 0; set; set &= set - 1) {
        int i = __builtin_ctzll(set);
        while (self->states[i] > self->held)
            self->states[i] = self->table->strings[i].states[self->states[i]].fallback;
        self->partial |= (uint64_t)(self->states[i] > 0) << i;
    }
}

// Returns true if one of these strings has an incomplete match from the oldest byte on.
static bool may_still_match(const struct replacer *self, uint64_t set)
{
    for (set &= self->partial; set; set &= set - 1) {
        if (self->states[__builtin_ctzll(set)] == self->held)
            return true;
    }
    return false;
}

// Writes the oldest byte, or replaces the match that starts there. Returns false if that depends on
// further input.
static bool settle_oldest(struct replacer *self, bool has_ended, struct byte_writer *out)
{
    uint64_t matches = self->matches[slot_of(self, 0)] & self->wanted;
    uint64_t earlier = (matches - 1) & ~matches; // than the first match; all if there is none
    if (!has_ended && may_still_match(self, earlier))
        return false;
    if (!matches) {
        out->data[out->size++] = self->bytes[slot_of(self, 0)];
        release_bytes(self, 1);
        return true;
    }
    int i = __builtin_ctzll(matches);
    self->unwritten = self->with[i];
    self->wanted &= ~((uint64_t)self->table->once << i);
    release_bytes(self, self->table->strings[i].size);
    return true;
}

static void move_bytes(struct span *from, size_t size, struct byte_writer *out)
{
    bytes_put(out, span_of(from->data, size));
    *from = span_of(from->data + size, from->size - size);
}

// Returns the number of bytes, up to `limit`, before the first that may start a match.
static size_t count_plain(const struct replacer *self, const uint8_t *text, size_t limit)
{
    size_t size = 0;
    while (size < limit && !(self->table->starts[text[size]] & self->wanted))
        size++;
    return size;
}

bool replacer_run(struct replacer *replacer, struct span *input, bool is_last,
                  struct byte_writer *out)
{
    for (size_t space; (space = out->capacity - out->size) > 0;) {
        if (replacer->unwritten.size > 0) {
            move_bytes(&replacer->unwritten, MIN(replacer->unwritten.size, space), out);
            continue;
        }
        if (replacer->held > 0 && settle_oldest(replacer, is_last && input->size == 0, out))
            continue;
        if (input->size == 0)
            return true;
        size_t plain =
            replacer->held > 0 ? 0 : count_plain(replacer, input->data, MIN(input->size, space));
        if (plain > 0) {
            move_bytes(input, plain, out);
        } else {
            hold_byte(replacer, input->data[0]);
            *input = span_of(input->data + 1, input->size - 1);
        }
    }
    return false;
}
