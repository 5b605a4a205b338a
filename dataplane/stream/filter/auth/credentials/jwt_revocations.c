// An open-addressing table of the entries' 128-bit hashes. Only the operator adds entries, and a
// collision could only revoke a token, so the hash needs no secret.
#include "dataplane/stream/filter/auth/credentials/jwt_revocations.h"

#include <stdlib.h>

#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"
#include "base/bytes/utf8.h"
#include "base/hash/siphash.h"

#define INVALID_LINE "invalid line; write `jti ID` or `user NAME`"

enum revocation_kind {
    REVOKED_TOKEN,
    REVOKED_USER,
};

struct revocation {
    uint64_t hash[2]; // hash[1] is 0 in a free slot
};

struct jwt_revocations {
    uint64_t digest;
    size_t slot_count; // more than twice the entries
    struct revocation slots[];
};

static struct revocation revocation_of(enum revocation_kind kind, struct span value)
{
    struct revocation entry;
    siphash24_wide((struct siphash_key){.k0 = kind}, value.data, value.size, entry.hash);
    entry.hash[1] |= 1;
    return entry;
}

// Returns the entry's slot, or the free one where it belongs.
static size_t find_slot(const struct jwt_revocations *revocations, struct revocation entry)
{
    size_t at = entry.hash[0] % revocations->slot_count;
    while (revocations->slots[at].hash[1] != 0 &&
           memcmp(&revocations->slots[at], &entry, sizeof(entry)) != 0)
        at = (at + 1) % revocations->slot_count;
    return at;
}

static struct span without_comment(struct span line)
{
    for (size_t size = 1; size < line.size; size++) {
        const struct span before = span_of(line.data, size);
        if (line.data[size] == '#' && list_trim(before).size < size)
            return before;
    }
    return line;
}

// Finds the remains of a pasted table or array, and two entries that have lost their line break.
static bool seems_to_have_more(enum revocation_kind kind, struct span value)
{
    return value.data[0] == '\'' || strchr(",;", value.data[value.size - 1]) ||
           span_has_text(value, "\t") || span_has_text(value, " //") ||
           span_has_text(value, "jti ") ||
           span_has_text(value, kind == REVOKED_TOKEN ? " " : "user ");
}

// A value that no token has would revoke nothing, so a value that looks mistaken is refused.
static const char *clean_value(enum revocation_kind kind, struct span *value)
{
    const size_t written = list_trim(*value).size;
    const char *fault = list_clean_field(value);
    if (fault || value->size == 0)
        return fault ? fault : INVALID_LINE;
    for (size_t at = 0, length; at < value->size; at += length) {
        length = utf8_length(value->data + at, value->size - at);
        if (length == 0)
            return "the entry is not UTF-8, as the claims of a token are; save the file as UTF-8";
    }
    const bool is_quoted = value->size < written;
    return !is_quoted && seems_to_have_more(kind, *value)
               ? "the value seems to include other text; remove that, or put the value in quotes"
               : NULL;
}

// Returns what is wrong with the line, or NULL.
static const char *add_line(struct jwt_revocations *revocations, struct span line)
{
    struct span value = without_comment(line);
    const enum revocation_kind kind = line.data[0] == 'j' ? REVOKED_TOKEN : REVOKED_USER;
    if (!span_take_prefix(&value, kind == REVOKED_TOKEN ? "jti" : "user") ||
        list_trim(value).data == value.data)
        return INVALID_LINE;
    const char *fault = clean_value(kind, &value);
    if (fault)
        return fault;
    struct revocation entry = revocation_of(kind, value);
    struct revocation *slot = &revocations->slots[find_slot(revocations, entry)];
    revocations->digest += slot->hash[1] == 0 ? entry.hash[0] : 0;
    *slot = entry;
    return NULL;
}

struct jwt_revocations *jwt_revocations_parse(struct span text, struct jwk_fault *fault)
{
    struct list_reader reader = {.rest = text}, counter = reader;
    struct span line;
    size_t slot_count = 1;
    while (list_reader_next(&counter, &line))
        slot_count += 2;
    *fault = (struct jwk_fault){.message = "out of memory"};
    struct jwt_revocations *revocations =
        calloc(1, sizeof(*revocations) + (slot_count * sizeof(struct revocation)));
    if (!revocations)
        return NULL;
    revocations->slot_count = slot_count;
    while (list_reader_next(&reader, &line))
        reader.fault = add_line(revocations, line);
    if (!reader.fault)
        return revocations;
    fault->line = reader.line;
    snprintf(fault->message, sizeof(fault->message), "%s", reader.fault);
    free(revocations);
    return NULL;
}

void jwt_revocations_destroy(struct jwt_revocations *revocations)
{
    free(revocations);
}

uint64_t jwt_revocations_digest(const struct jwt_revocations *revocations)
{
    return revocations->digest;
}

static bool contains(const struct jwt_revocations *revocations, enum revocation_kind kind,
                     struct span value)
{
    return revocations->slots[find_slot(revocations, revocation_of(kind, value))].hash[1] != 0;
}

bool jwt_revocations_match(const struct jwt_revocations *revocations, struct span token_id,
                           struct span user)
{
    return contains(revocations, REVOKED_TOKEN, token_id) ||
           contains(revocations, REVOKED_USER, user);
}
