#include "controlplane/cluster/roster.h"

#include <stdio.h>
#include <string.h>

#include "base/ipc/json_get.h"
#include "controlplane/cluster/peers.h"

const struct roster_member *roster_find(const struct roster *roster, uint64_t id)
{
    for (uint32_t i = 0; i < roster->count; i++)
        if (roster->members[i].id == id)
            return &roster->members[i];
    return NULL;
}

const struct roster_member *roster_find_name(const struct roster *roster, const char *name)
{
    for (uint32_t i = 0; i < roster->count; i++)
        if (strcmp(roster->members[i].name, name) == 0)
            return &roster->members[i];
    return NULL;
}

bool roster_is_removed(const struct roster *roster, uint64_t id)
{
    uint32_t i = 0;
    while (i < ROSTER_REMOVED_MAX && roster->removed[i] != id)
        i++;
    return i < ROSTER_REMOVED_MAX;
}

static void note_removed(struct roster *roster, uint64_t id)
{
    roster->removed[roster->removed_count++ % ROSTER_REMOVED_MAX] = id;
}

static uint32_t find_token(const struct roster *roster, const char *hash)
{
    uint32_t i = 0;
    while (i < roster->token_count && strcmp(roster->tokens[i].hash, hash) != 0)
        i++;
    return i;
}

static void drop_token(struct roster *roster, uint32_t index)
{
    roster->token_count--;
    memmove(&roster->tokens[index], &roster->tokens[index + 1],
            (roster->token_count - index) * sizeof(roster->tokens[0]));
}

static const char *text_of(const json_t *arguments, const char *key, size_t size)
{
    const char *text = get_text(arguments, key);
    return text && text[0] && strlen(text) < size ? text : NULL;
}

static void add_token(void *context, struct machine_time at, const json_t *arguments,
                      struct ipc_reply *reply)
{
    struct roster *roster = context;
    const char *hash = text_of(arguments, "secret", ROSTER_HASH_SIZE);
    if (!hash || strlen(hash) != ROSTER_HASH_SIZE - 1) {
        ipc_reply_error(reply, "invalid-argument", "",
                        "`secret` must be a SHA-256 hash in hexadecimal");
        return;
    }
    if (roster->token_count == ROSTER_TOKENS_MAX)
        drop_token(roster, 0); // the oldest
    struct roster_token *token = &roster->tokens[roster->token_count++];
    *token = (struct roster_token){.ends_ms = at.ms + ROSTER_TOKEN_MS};
    snprintf(token->hash, sizeof(token->hash), "%s", hash);
    reply->result = json_pack("{s:I}", "ends_ms", (json_int_t)token->ends_ms);
}

// Whether the member came by that token, and asks again.
static bool is_in(const struct roster *roster, const struct roster_member *member,
                  const struct roster_token *token)
{
    const struct roster_member *known = roster_find(roster, member->id);
    return known && token->member == member->id && strcmp(known->name, member->name) == 0 &&
           strcmp(known->address, member->address) == 0;
}

static bool is_taken(const struct roster *roster, const struct roster_member *member,
                     struct ipc_reply *reply)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        const struct roster_member *other = &roster->members[i];
        if (strcmp(other->name, member->name) != 0 &&
            strcmp(other->address, member->address) != 0 && other->id != member->id)
            continue;
        char remedy[sizeof(reply->remedy)];
        bool by_name = strcmp(other->name, member->name) == 0;
        snprintf(remedy, sizeof(remedy),
                 "if this machine replaces it, first run `weirctl cluster remove %s`; otherwise "
                 "use another %s",
                 other->name,
                 by_name                   ? "host name or --name"
                 : other->id == member->id ? "--state"
                                           : "--member address");
        ipc_reply_error(reply, "exists", remedy, "the cluster already has a node named %s at %s",
                        other->name, other->address);
        return true;
    }
    return false;
}

static bool read_member(const json_t *arguments, struct roster_member *member,
                        struct ipc_reply *reply)
{
    json_int_t id = get_integer(arguments, "member");
    const char *name = text_of(arguments, "name", ROSTER_NAME_SIZE);
    const char *address = text_of(arguments, "address", ROSTER_ADDRESS_SIZE);
    struct peer_address parsed;
    if (id <= 0 || !name || !address || peer_address_parse(address, &parsed) != ERROR_NONE) {
        ipc_reply_error(reply, "invalid-argument", "",
                        "a node needs an ID, a name, and an address with a port");
        return false;
    }
    *member = (struct roster_member){.id = (uint64_t)id,
                                     .version = (uint8_t)get_unsigned(arguments, "version")};
    snprintf(member->name, sizeof(member->name), "%s", name);
    snprintf(member->address, sizeof(member->address), "%s", address);
    return true;
}

static void refuse_token(const struct roster_token *token, struct ipc_reply *reply)
{
    ipc_reply_error(reply, "unknown-token", "create a new one: weirctl cluster token",
                    token ? "the join token has already been used"
                          : "the join token has expired or is unknown");
}

static void add_member(void *context, struct machine_time at, const json_t *arguments,
                       struct ipc_reply *reply)
{
    struct roster *roster = context;
    struct roster_member member;
    const char *hash = text_of(arguments, "secret", ROSTER_HASH_SIZE);
    uint32_t place = hash ? find_token(roster, hash) : roster->token_count;
    struct roster_token *token = place < roster->token_count ? &roster->tokens[place] : NULL;
    if (!read_member(arguments, &member, reply) || (token && is_in(roster, &member, token)) ||
        is_taken(roster, &member, reply))
        return;
    if (roster_is_removed(roster, member.id)) {
        ipc_reply_error(reply, "removed", "delete its state directory first",
                        "%s was removed from this cluster", member.name);
        return;
    }
    if (roster->count > 0 && (!token || token->member != 0)) {
        refuse_token(token, reply);
        return;
    }
    if (roster->count == ROSTER_MAX) {
        ipc_reply_error(reply, "full", "remove a node first", "a cluster has at most %u nodes",
                        ROSTER_MAX);
        return;
    }
    if (token)
        token->member = member.id;
    roster->members[roster->count++] = member;
}

static void move_member(void *context, struct machine_time at, const json_t *arguments,
                        struct ipc_reply *reply)
{
    struct roster *roster = context;
    struct roster_member moved;
    if (!read_member(arguments, &moved, reply))
        return;
    struct roster_member *member = NULL;
    for (uint32_t i = 0; i < roster->count; i++) {
        struct roster_member *each = &roster->members[i];
        if (each->id == moved.id)
            member = each;
        else if (strcmp(each->address, moved.address) == 0)
            ipc_reply_error(reply, "exists", "start it with another --member address",
                            "%s is the address of node %s", each->address, each->name);
    }
    if (!member)
        ipc_reply_error(reply, "not-found", "see weirctl cluster", "there is no node %s",
                        moved.name);
    if (reply->code)
        return;
    strcpy(member->address, moved.address);
    if (roster->count == 1) // others would take it for a stranger
        strcpy(member->name, moved.name);
}

static void set_version(void *context, struct machine_time at, const json_t *arguments,
                        struct ipc_reply *reply)
{
    struct roster *roster = context;
    for (uint32_t i = 0; i < roster->count; i++)
        if (roster->members[i].id == get_unsigned(arguments, "member"))
            roster->members[i].version = (uint8_t)get_unsigned(arguments, "version");
}

static void remove_member(void *context, struct machine_time at, const json_t *arguments,
                          struct ipc_reply *reply)
{
    struct roster *roster = context;
    const char *name = text_of(arguments, "name", ROSTER_NAME_SIZE);
    json_int_t id = get_integer(arguments, "member");
    const struct roster_member *member =
        name ? roster_find_name(roster, name) : roster_find(roster, (uint64_t)id);
    if (!member) {
        ipc_reply_error(reply, "not-found", "see weirctl cluster", "there is no node %s",
                        name ? name : "with that ID");
        return;
    }
    if (roster->count == 1) {
        ipc_reply_error(reply, "last-member", "", "%s is the only node of the cluster",
                        member->name);
        return;
    }
    note_removed(roster, member->id);
    uint32_t index = (uint32_t)(member - roster->members);
    roster->count--;
    memmove(&roster->members[index], &roster->members[index + 1],
            (roster->count - index) * sizeof(*member));
}

static json_t *members_of(const struct roster *roster)
{
    json_t *members = json_array();
    for (uint32_t i = 0; i < roster->count; i++) {
        const struct roster_member *member = &roster->members[i];
        json_array_append_new(members,
                              json_pack("{s:I, s:s, s:s, s:i}", "member", (json_int_t)member->id,
                                        "name", member->name, "address", member->address, "version",
                                        member->version));
    }
    return members;
}

static void list_members(void *context, struct machine_time at, const json_t *arguments,
                         struct ipc_reply *reply)
{
    reply->result = json_pack("{s:o}", "members", members_of(context));
}

static void advance(void *context, struct machine_time at)
{
    struct roster *roster = context;
    while (roster->token_count > 0 && roster->tokens[0].ends_ms <= at.ms)
        drop_token(roster, 0);
}

static uint64_t ends_ms(const void *context)
{
    return UINT64_MAX; // a token that is over is good for nothing, though it is there
}

static void rewind_tokens(void *context, uint64_t step_ms)
{
    struct roster *roster = context;
    for (uint32_t i = 0; i < roster->token_count; i++)
        roster->tokens[i].ends_ms = machine_rewound(roster->tokens[i].ends_ms, step_ms);
}

bool roster_would_add(const struct roster *roster, const json_t *arguments, uint64_t ms,
                      struct ipc_reply *reply)
{
    struct roster tried = *roster;
    advance(&tried, (struct machine_time){.ms = ms});
    const char *hash = text_of(arguments, "secret", ROSTER_HASH_SIZE);
    uint32_t index = hash ? find_token(&tried, hash) : tried.token_count;
    const struct roster_token *token = index < tried.token_count ? &tried.tokens[index] : NULL;
    uint64_t id = get_unsigned(arguments, "member");
    if (!token || (token->member != 0 && token->member != id))
        refuse_token(token, reply);
    else
        add_member(&tried, (struct machine_time){.ms = ms}, arguments, reply);
    return !reply->code;
}

static json_t *save(const void *context)
{
    const struct roster *roster = context;
    json_t *tokens = json_array();
    for (uint32_t i = 0; i < roster->token_count; i++)
        json_array_append_new(tokens, json_pack("{s:s, s:I, s:I}", "secret", roster->tokens[i].hash,
                                                "ends_ms", (json_int_t)roster->tokens[i].ends_ms,
                                                "member", (json_int_t)roster->tokens[i].member));
    json_t *removed = json_array();
    uint32_t count = roster->removed_count,
             first = count > ROSTER_REMOVED_MAX ? count - ROSTER_REMOVED_MAX : 0;
    for (uint32_t i = first; i < count; i++)
        json_array_append_new(removed,
                              json_integer((json_int_t)roster->removed[i % ROSTER_REMOVED_MAX]));
    return json_pack("{s:o, s:o, s:o}", "members", members_of(roster), "tokens", tokens, "removed",
                     removed);
}

// Releases before 0.3.0 leave the versions out of their snapshots.
static void normalize(json_t *state)
{
    JSON_FOR_EACH (member, json_object_get(state, "members"))
        json_object_del(member, "version");
}

static enum error load(void *context, const json_t *state)
{
    const json_t *members = json_object_get(state, "members");
    const json_t *tokens = json_object_get(state, "tokens");
    struct roster loaded = {.count = (uint32_t)json_array_size(members),
                            .token_count = (uint32_t)json_array_size(tokens)};
    struct ipc_reply ignored = {.fd = -1};
    if (loaded.count > ROSTER_MAX || loaded.token_count > ROSTER_TOKENS_MAX)
        return ERROR_INVALID;
    for (uint32_t i = 0; i < loaded.count; i++)
        if (!read_member(json_array_get(members, i), &loaded.members[i], &ignored))
            return ERROR_INVALID;
    for (uint32_t i = 0; i < loaded.token_count; i++) {
        const json_t *token = json_array_get(tokens, i);
        const char *hash = text_of(token, "secret", ROSTER_HASH_SIZE);
        if (!hash)
            return ERROR_INVALID;
        snprintf(loaded.tokens[i].hash, ROSTER_HASH_SIZE, "%s", hash);
        loaded.tokens[i].ends_ms = get_unsigned(token, "ends_ms");
        loaded.tokens[i].member = get_unsigned(token, "member");
    }
    size_t index;
    const json_t *id;
    json_array_foreach(json_object_get(state, "removed"), index, id)
        note_removed(&loaded, (uint64_t)json_integer_value(id));
    *(struct roster *)context = loaded;
    return ERROR_NONE;
}

static const struct machine_method methods[] = {
    {"member.token", add_token, NULL},      {"member.add", add_member, NULL},
    {"member.move", move_member, NULL},     {"member.version", set_version, NULL},
    {"member.remove", remove_member, NULL}, {0},
};

static const struct machine_method reads[] = {{"member.list", list_members, NULL}, {0}};

const struct machine roster_machine = {
    .name = "members",
    .methods = methods,
    .reads = reads,
    .advance = advance,
    .ends_ms = ends_ms,
    .rewind = rewind_tokens,
    .save = save,
    .normalize = normalize,
    .load = load,
};
