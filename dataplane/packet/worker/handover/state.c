#include "dataplane/packet/worker/handover/state.h"

#include "base/check.h"
#include "base/hash/crc32c.h"

#define MAGIC        "WEIRFLOW"
#define MAGIC_BYTES  8u
#define CHECKED_FROM 16u
#define BOND_KIND    12u
#define BOND_BYTES   6u

_Static_assert(CONFIG_NAME_SIZE <= UINT8_MAX, "one byte holds the length of a port's name");

void plane_state_write_bond(FILE *file, const struct plane_state_bond *bond)
{
    uint8_t bytes[2 + BOND_BYTES] = {BOND_KIND, BOND_BYTES, bond->port, bond->member};
    store_be32(bytes + 4, bond->left_ms);
    (void)fwrite(bytes, sizeof(bytes), 1, file);
}

bool plane_state_next_bond(struct cursor *cursor, struct plane_state_bond *bond)
{
    const uint8_t kind = cursor_u8(cursor), size = cursor_u8(cursor);
    const uint8_t *body = cursor_take(cursor, size);
    if (!body || kind != BOND_KIND || size < BOND_BYTES)
        return false;
    *bond = (struct plane_state_bond){body[0], body[1], load_be32(body + 2)};
    return true;
}

void plane_state_write_neighbour(FILE *file, const struct plane_state_neighbour *neighbour)
{
    (void)fwrite(neighbour->address.bytes, sizeof(neighbour->address.bytes), 1, file);
    (void)fwrite(neighbour->mac, sizeof(neighbour->mac), 1, file);
    (void)fputc((int)strlen(neighbour->port), file);
    (void)fputs(neighbour->port, file);
}

bool plane_state_next_neighbour(struct cursor *cursor, struct plane_state_neighbour *neighbour)
{
    const uint8_t *address = cursor_take(cursor, sizeof(neighbour->address.bytes));
    const uint8_t *mac = cursor_take(cursor, sizeof(neighbour->mac));
    uint8_t length = cursor_u8(cursor);
    const uint8_t *name = cursor_take(cursor, length);
    if (!address || !mac || !name || length >= sizeof(neighbour->port))
        return false;
    memcpy(neighbour->address.bytes, address, sizeof(neighbour->address.bytes));
    memcpy(neighbour->mac, mac, sizeof(neighbour->mac));
    memcpy(neighbour->port, name, length);
    neighbour->port[length] = '\0';
    return true;
}

static uint32_t checksum_of(const uint8_t *bytes, size_t size)
{
    return crc32c(0, (struct span){.data = bytes + CHECKED_FROM, .size = size - CHECKED_FROM});
}

void plane_state_seal(uint8_t *bytes, size_t size, uint32_t neighbours_size,
                      const struct plane_keys *keys, uint64_t saved_ms)
{
    CHECK(size >= (size_t)PLANE_STATE_HEADER_BYTES + neighbours_size);
    memcpy(bytes, MAGIC, MAGIC_BYTES); // NOLINT(bugprone-not-null-terminated-result)
    store_be32(bytes + 8, PLANE_STATE_VERSION);
    store_be64(bytes + 16, size);
    store_be64(bytes + 24, saved_ms);
    store_be64(bytes + 32, keys->owner.k0);
    store_be64(bytes + 40, keys->owner.k1);
    store_be64(bytes + 48, keys->cookies.k0);
    store_be64(bytes + 56, keys->cookies.k1);
    memcpy(bytes + 64, keys->rss, sizeof(keys->rss));
    store_be32(bytes + 116, neighbours_size);
    store_be32(bytes + 12, checksum_of(bytes, size));
}

static enum error refuse(enum error error, const char *text, const char **why)
{
    *why = text;
    return error;
}

static struct siphash_key read_key(struct cursor *cursor)
{
    uint64_t first = cursor_be64(cursor);
    return (struct siphash_key){.k0 = first, .k1 = cursor_be64(cursor)};
}

enum error plane_state_parse(struct span bytes, struct plane_state *state, const char **why)
{
    struct cursor cursor = cursor_of(bytes);
    const uint8_t *magic = cursor_take(&cursor, MAGIC_BYTES);
    if (magic && memcmp(magic, MAGIC, MAGIC_BYTES) != 0)
        return refuse(ERROR_INVALID, "it is not a state file", why);
    uint32_t version = cursor_be32(&cursor);
    if (cursor_ok(&cursor) && version != PLANE_STATE_VERSION)
        return refuse(ERROR_UNSUPPORTED, "it has the format of another version of Weir", why);
    uint32_t checksum = cursor_be32(&cursor);
    uint64_t size = cursor_be64(&cursor);
    state->saved_ms = cursor_be64(&cursor);
    state->keys.owner = read_key(&cursor);
    state->keys.cookies = read_key(&cursor);
    const uint8_t *rss = cursor_take(&cursor, sizeof(state->keys.rss));
    uint32_t neighbours_size = cursor_be32(&cursor);
    if (!rss || !cursor_ok(&cursor) || size > bytes.size)
        return refuse(ERROR_TRUNCATED, "it is truncated", why);
    const uint8_t *neighbours = cursor_take(&cursor, neighbours_size);
    if (size != bytes.size || !neighbours || checksum != checksum_of(bytes.data, bytes.size))
        return refuse(ERROR_INVALID, "it is corrupt", why);
    memcpy(state->keys.rss, rss, sizeof(state->keys.rss));
    state->neighbours = (struct span){.data = neighbours, .size = neighbours_size};
    state->flows = (struct span){.data = cursor.at, .size = cursor_left(&cursor)};
    return ERROR_NONE;
}
