// Tokens as a state machine. An expired token stays in the table until its name or its slot is
// needed, so a clock that jumps ahead for a moment destroys none.
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/escape.h"
#include "base/check.h"
#include "base/ipc/json_get.h"
#include "controlplane/cluster/digest.h"
#include "controlplane/rights/rights.h"

#define SKEW_MS 300000u // by which this node's clock may be behind the leader's

struct token {
    char name[RIGHTS_NAME_SIZE];
    char hash[RIGHTS_HASH_SIZE];
    enum rights_role role;
    json_t *paths; // owned reference; a list of strings
    uint64_t created_ms;
    uint64_t ends_ms; // 0: never
};

struct rights {
    struct token tokens[RIGHTS_TOKENS_MAX]; // in the order in which they were made
    uint32_t count;
};

static const char *const roles[] = {"nobody", "viewer", "operator", "admin"};

const char *rights_role_name(enum rights_role role)
{
    return roles[role];
}

enum rights_role rights_role_of(const char *name)
{
    enum rights_role role = RIGHTS_ADMIN;
    while (role > RIGHTS_NOBODY && strcmp(roles[role], name) != 0)
        role--;
    return role;
}

void rights_write_token(const uint8_t secret[RIGHTS_SECRET_SIZE], char token[RIGHTS_TOKEN_SIZE])
{
    memcpy(token, "weir_", 5);
    escape_hex(secret, RIGHTS_SECRET_SIZE, token + 5);
}

void rights_hash_token(const char *token, char hash[RIGHTS_HASH_SIZE])
{
    digest_text(span_of(token, strlen(token)), hash);
}

enum error rights_create(struct rights **rights)
{
    *rights = calloc(1, sizeof(**rights));
    return *rights ? ERROR_NONE : ERROR_NO_MEMORY;
}

static void fini(struct rights *rights)
{
    for (uint32_t i = 0; i < rights->count; i++)
        json_decref(rights->tokens[i].paths);
}

void rights_destroy(struct rights *rights)
{
    if (rights)
        fini(rights);
    free(rights);
}

static unsigned difference(const char *hash, const char *other)
{
    unsigned differs = 0;
    for (size_t i = 0; i < RIGHTS_HASH_SIZE; i++)
        differs |= (unsigned)(hash[i] ^ other[i]);
    return differs;
}

static bool is_expired(const struct token *token, uint64_t now_ms)
{
    return token->ends_ms > 0 && token->ends_ms <= now_ms;
}

const char *rights_find(const struct rights *rights, const char *token, uint64_t now_ms,
                        struct rights_caller *caller)
{
    const struct token *found = NULL;
    char hash[RIGHTS_HASH_SIZE];
    rights_hash_token(token, hash);
    for (uint32_t i = 0; i < rights->count; i++) {
        if (difference(rights->tokens[i].hash, hash) == 0)
            found = &rights->tokens[i];
    }
    if (!found)
        return "the token is unknown or has been revoked";
    if (is_expired(found, now_ms))
        return "the token has expired";
    // Otherwise it would outlive its TTL by as much as the clock was ahead.
    if (found->ends_ms > 0 && found->created_ms > now_ms + SKEW_MS)
        return "the token was created in the future: a system clock is or was wrong";
    *caller =
        (struct rights_caller){.name = found->name, .role = found->role, .paths = found->paths};
    return NULL;
}

static struct token *find_name(struct rights *rights, const char *name)
{
    for (uint32_t i = 0; i < rights->count; i++) {
        if (strcmp(rights->tokens[i].name, name) == 0)
            return &rights->tokens[i];
    }
    return NULL;
}

static void drop(struct rights *rights, struct token *token)
{
    json_decref(token->paths);
    rights->count--;
    memmove(token, token + 1, (size_t)(&rights->tokens[rights->count] - token) * sizeof(*token));
}

// As names in the configuration are: fit for a terminal, and for a log.
static bool is_name(const char *text)
{
    size_t length = strlen(text);
    for (size_t i = 0; i < length; i++) {
        if (!isalnum((unsigned char)text[i]) && !strchr("-_.", text[i]))
            return false;
    }
    return length > 0 && length < RIGHTS_NAME_SIZE;
}

static bool is_hash(const char *text)
{
    return strlen(text) == RIGHTS_HASH_SIZE - 1 &&
           strspn(text, "0123456789abcdef") == RIGHTS_HASH_SIZE - 1;
}

// An empty path would be above everything, and one that ends in a dot above nothing.
static bool are_paths(const json_t *paths)
{
    size_t bytes = 0, i;
    json_t *path;
    json_array_foreach(paths, i, path)
    {
        const char *text = json_string_value(path);
        size_t length = json_string_length(path);
        bytes += length;
        if (length == 0 || length != strlen(text) || text[length - 1] == '.' || text[0] == '.')
            return false;
        for (; *text; text++) {
            if ((unsigned char)*text < 0x20 || *text == 0x7f)
                return false;
        }
    }
    return json_is_array(paths) && json_array_size(paths) <= RIGHTS_PATHS_MAX &&
           bytes <= RIGHTS_PATHS_BYTES_MAX;
}

// Reads what a token is from arguments or a snapshot, but for its times. `paths` is borrowed.
// Returns what is wrong, or NULL.
static const char *read_token(const json_t *object, struct token *token)
{
    const char *name = get_text(object, "name");
    const char *hash = get_text(object, "hash");
    const char *role = get_text(object, "role");
    *token = (struct token){.role = role ? rights_role_of(role) : RIGHTS_NOBODY,
                            .paths = json_object_get(object, "paths")};
    if (!name || !is_name(name))
        return "`name` must be 1 to 63 letters, digits, `-`, `_` or `.`";
    if (token->role == RIGHTS_NOBODY)
        return "`role` must be viewer, operator or admin";
    if (!hash || !is_hash(hash))
        return "`hash` must be a SHA-256 hash in hexadecimal";
    if (token->paths && !are_paths(token->paths))
        return "`paths` must be a list of at most 16 configuration paths, such as pools.web";
    strcpy(token->name, name);
    strcpy(token->hash, hash);
    return NULL;
}

static void add(struct rights *rights, const struct token *token)
{
    struct token *added = &rights->tokens[rights->count++];
    *added = *token;
    added->paths = token->paths ? json_incref(token->paths) : json_array();
    CHECK(added->paths);
}

static void make_room(struct rights *rights, const char *name, uint64_t now_ms)
{
    bool is_full = rights->count == RIGHTS_TOKENS_MAX;
    for (uint32_t i = rights->count; i-- > 0;) {
        struct token *token = &rights->tokens[i];
        if (is_expired(token, now_ms) && (is_full || strcmp(token->name, name) == 0))
            drop(rights, token);
    }
}

static void create(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct rights *rights = context;
    struct token token;
    const char *wrong = read_token(arguments, &token);
    uint64_t ttl_ms = get_unsigned(arguments, "ttl_ms");
    if (!wrong)
        make_room(rights, token.name, at.ms);
    if (wrong) {
        ipc_reply_error(reply, "invalid-arguments", "see docs/topics/controlplane.md", "%s", wrong);
    } else if (find_name(rights, token.name)) {
        ipc_reply_error(reply, "exists", "revoke it first, or choose another name",
                        "a token named %s already exists", token.name);
    } else if (rights->count == RIGHTS_TOKENS_MAX) {
        ipc_reply_error(reply, "full", "revoke unused tokens", "the limit of %u tokens is reached",
                        RIGHTS_TOKENS_MAX);
    } else {
        token.created_ms = at.ms;
        token.ends_ms = ttl_ms ? at.ms + ttl_ms : 0;
        add(rights, &token);
        reply->result =
            json_pack("{s:s, s:I}", "name", token.name, "ends_ms", (json_int_t)token.ends_ms);
    }
}

static void revoke(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct rights *rights = context;
    const char *name = get_text(arguments, "name");
    struct token *token = name ? find_name(rights, name) : NULL;
    if (token) {
        reply->result = json_pack("{s:s}", "name", token->name);
        drop(rights, token);
    } else {
        ipc_reply_error(reply, "not-found", "see weirctl token list", "there is no token %s",
                        name ? name : "without a name");
    }
}

// Leaves out the tokens that have expired by `now_ms`.
static json_t *rows_of(const struct rights *rights, bool hashes, uint64_t now_ms)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < rights->count; i++) {
        const struct token *token = &rights->tokens[i];
        if (is_expired(token, now_ms))
            continue;
        json_array_append_new(
            rows, json_pack("{s:s, s:s, s:O, s:I, s:I, s:s*}", "name", token->name, "role",
                            rights_role_name(token->role), "paths", token->paths, "created_ms",
                            (json_int_t)token->created_ms, "ends_ms", (json_int_t)token->ends_ms,
                            "hash", hashes ? token->hash : NULL));
    }
    return rows;
}

static void list(void *context, struct machine_time at, const json_t *arguments,
                 struct ipc_reply *reply)
{
    reply->result = json_pack("{s:o}", "tokens", rows_of(context, false, at.ms));
}

static void advance(void *context, struct machine_time at)
{
}

static uint64_t ends_ms(const void *context)
{
    return UINT64_MAX; // rights_find() knows what is over, though it is there
}

static json_t *save(const void *context)
{
    return json_pack("{s:o}", "tokens", rows_of(context, true, 0));
}

static bool load_token(struct rights *rights, const json_t *row)
{
    struct token token;
    json_int_t created_ms, end_ms;
    if (rights->count == RIGHTS_TOKENS_MAX || read_token(row, &token) != NULL || !token.paths ||
        find_name(rights, token.name) ||
        json_unpack((json_t *)(uintptr_t)row, "{s:I, s:I}", "created_ms", &created_ms, "ends_ms",
                    &end_ms) != 0 ||
        created_ms < 0 || end_ms < 0)
        return false;
    token.created_ms = (uint64_t)created_ms;
    token.ends_ms = (uint64_t)end_ms;
    add(rights, &token);
    return true;
}

static enum error load(void *context, const json_t *state)
{
    struct rights *rights = context, *loaded;
    const json_t *rows = json_object_get(state, "tokens");
    CHECK(rights_create(&loaded) == ERROR_NONE);
    bool valid = json_is_array(rows);
    for (size_t i = 0; valid && i < json_array_size(rows); i++)
        valid = load_token(loaded, json_array_get(rows, i));
    if (valid) {
        fini(rights);
        *rights = *loaded;
    } else {
        fini(loaded);
    }
    free(loaded);
    return valid ? ERROR_NONE : ERROR_INVALID;
}

static const struct machine_method methods[] = {
    {"token.create", create,
     IPC_ARGUMENTS(IPC_OPTIONAL("ttl_ms", IPC_NUMBER, .min = 1, .max = RIGHTS_TTL_MS_MAX))},
    {"token.revoke", revoke, NULL},
    {NULL, NULL, NULL},
};

static const struct machine_method reads[] = {{"token.list", list, NULL}, {NULL, NULL, NULL}};

const struct machine rights_machine = {
    .name = "rights",
    .methods = methods,
    .reads = reads,
    .advance = advance,
    .ends_ms = ends_ms,
    .save = save,
    .load = load,
};
