// Translates what decides the role and what follows from it: the priority, preemption, tracking and
// notifications. Weir runs only scripts in its own directory, so each command becomes a line of a
// script that the operator creates.
#include <sys/param.h>

#include "base/config/model/model.h"
#include "controlplane/import/keepalived/keepalived_priv.h"

#define OWNER_PRIORITY 255 // keepalived ignores weights at this priority
#define NOTIFY_SCRIPT  CONFIG_VRRP_SCRIPTS "notify"

struct election {
    struct import *import;
    const struct keepalived_statement *root;
    json_t *vrrp;
    json_t *tracked; // the set of interfaces and scripts that need no further item
    const struct keepalived_statement *script_user; // of `global_defs`, or NULL
    const char *user;                               // of the scripts so far, or NULL
    bool is_group, is_owner;
    uint64_t priority; // while nothing fails
};

// All scripts run as `node.user`. `named` has the user at `index`, or else the default applies.
static void take_user(struct election *election, const struct keepalived_statement *command,
                      const struct keepalived_statement *named, uint32_t index)
{
    if (!*keepalived_word(named, index)) {
        named = election->script_user;
        index = 1;
    }
    const char *user = *keepalived_word(named, index) ? named->words[index] : "root";
    const char *group = keepalived_word(named, index + 1);
    bool differs = election->user && strcmp(election->user, user) != 0;
    if (differs)
        keepalived_report(election->import, command, IMPORT_UNSUPPORTED,
                          "all scripts run as the same user, which is `node.user`");
    if ((differs || !election->user) && strcmp(user, "root") != 0)
        import_set_user(election->import, command->place, user, *group ? group : NULL);
    election->user = user;
}

// Reads `weight N` at `index`. Returns false if Weir cannot track in that way.
static bool read_weight(struct election *election, const struct keepalived_statement *statement,
                        uint32_t index, long *weight)
{
    if (!statement || index >= statement->word_count)
        return true;
    char *end;
    *weight = strtol(keepalived_word(statement, index + 1), &end, 10);
    const char *option = keepalived_word(statement, index + 2);
    if (strcmp(statement->words[index], "weight") == 0 && !*end && *weight >= -253 &&
        *weight <= 253 && (!*option || strcmp(option, "noreverse") == 0))
        return true;
    keepalived_report(election->import, statement, IMPORT_UNSUPPORTED,
                      "Weir takes only a weight from -253 to 253, without `reverse`");
    return false;
}

// A positive weight is a higher priority, which a failure lowers. Returns NULL if there is no item.
static json_t *add_track(struct election *election, const struct keepalived_statement *entry,
                         long weight)
{
    if (weight != 0 && election->is_owner) {
        keepalived_report(election->import, entry, IMPORT_HARMLESS,
                          "keepalived ignores a weight at priority 255");
        return NULL;
    }
    if (weight != 0 && election->is_group)
        keepalived_report(election->import, entry, IMPORT_UNSUPPORTED,
                          "the weight applies, although a `vrrp_sync_group` may ignore it");
    election->priority += (uint64_t)MAX(weight, 0);
    return import_add_map(election->vrrp, "track");
}

static void set_weight(json_t *track, long weight)
{
    if (weight != 0)
        import_set_number(track, "weight", (uint64_t)labs(weight));
}

// Returns false if it is tracked already.
static bool is_new(struct election *election, const char *key)
{
    return !json_object_get(election->tracked, key) &&
           json_object_set_new_nocheck(election->tracked, key, json_true()) == 0;
}

static void track_interface(struct election *election, const struct keepalived_statement *entry)
{
    long weight = 0;
    if (!is_new(election, entry->words[0]) || !read_weight(election, entry, 1, &weight))
        return;
    json_t *track = add_track(election, entry, weight);
    if (!track)
        return;
    import_set(track, "interface", entry->words[0]);
    set_weight(track, weight);
}

static void translate_timing(struct import *import, const struct keepalived_statement *script,
                             json_t *track)
{
    static const char *const durations[] = {"interval", "timeout"};
    static const char *const counts[] = {"rise", "fall"};
    for (size_t i = 0; i < 2; i++) {
        uint64_t ms = keepalived_number(import, keepalived_child(script, durations[i]), 1, 1000, 0);
        uint64_t count = keepalived_number(import, keepalived_child(script, counts[i]), 1, 1, 1);
        uint64_t allowed_ms = MIN(roundup(ms, 1000), 3600000);
        if (ms != allowed_ms || count > 100)
            keepalived_report(import, script, IMPORT_UNSUPPORTED,
                              "Weir takes whole seconds up to an hour, and counts up to 100");
        if (ms > 0)
            import_set_duration(track, durations[i], allowed_ms);
        if (count > 1)
            import_set_number(track, counts[i], MIN(count, 100));
    }
}

static struct keepalived_statement *find_script(const struct election *election, const char *name)
{
    for (struct keepalived_statement *at = election->root->children; at; at = at->next) {
        if (strcmp(at->words[0], "vrrp_script") == 0 && strcmp(keepalived_word(at, 1), name) == 0)
            return at;
    }
    return NULL;
}

static void track_script(struct election *election, const struct keepalived_statement *entry)
{
    struct import *import = election->import;
    struct keepalived_statement *script = find_script(election, entry->words[0]);
    const struct keepalived_statement *command = keepalived_child(script, "script");
    if (!script || !*keepalived_word(command, 1)) {
        keepalived_report(import, entry, IMPORT_HARMLESS,
                          "keepalived ignores it, because no `vrrp_script` has this name");
        return;
    }
    long weight = 0;
    if (!is_new(election, import_format(import, "script %s", entry->words[0])) ||
        !read_weight(election, keepalived_child(script, "weight"), 0, &weight) ||
        !read_weight(election, entry, 1, &weight))
        return;
    json_t *track = add_track(election, entry, weight);
    if (!track)
        return;
    script->used = true;
    char *path = import_format(import, CONFIG_VRRP_SCRIPTS "%s",
                               import_name(import, "vrrp-scripts", entry->words[0]));
    for (char *colon = path; (colon = strchr(colon, ':'));)
        *colon = '.';
    import_set(track, "script", path);
    set_weight(track, weight);
    translate_timing(import, script, track);
    take_user(election, command, keepalived_child(script, "user"), 1);
    import_report(import, command->place, IMPORT_TRANSLATED, "script",
                  "create the shell script %s with this line: %s", path, command->words[1]);
}

static void translate_notifications(struct election *election,
                                    const struct keepalived_statement *block, const char *kind)
{
    static const char *const states[][2] = {{"notify_master", "MASTER"},
                                            {"notify_backup", "BACKUP"},
                                            {"notify_fault", "FAULT"},
                                            {"notify_stop", "STOP"},
                                            {"notify", NULL}};
    struct import *import = election->import;
    for (size_t i = 0; i < COUNT_OF(states); i++) {
        const struct keepalived_statement *notify = keepalived_child(block, states[i][0]);
        const char *command = keepalived_word(notify, 1);
        if (!notify || !*command)
            continue;
        const char *line = states[i][1] ? import_format(import, "if [ \"$3\" = %s ]; then %s; fi",
                                                        states[i][1], command)
                                        : import_format(import, "%s %s %s \"$3\" \"$4\"", command,
                                                        kind, keepalived_word(block, 1));
        import_set(election->vrrp, "notify", NOTIFY_SCRIPT);
        take_user(election, notify, notify, 2);
        import_report(import, notify->place, IMPORT_TRANSLATED, states[i][0],
                      "add this line to the shell script " NOTIFY_SCRIPT ": %s", line);
    }
}

static void translate_entries(struct election *election, const struct keepalived_statement *block,
                              const char *keyword,
                              void (*track)(struct election *election,
                                            const struct keepalived_statement *entry))
{
    KEEPALIVED_EACH (list, block, keyword) {
        for (struct keepalived_statement *entry = list->children; entry; entry = entry->next) {
            entry->used = true;
            track(election, entry);
        }
    }
}

static void translate_block(struct election *election, const struct keepalived_statement *block,
                            const char *kind)
{
    translate_entries(election, block, "track_interface", track_interface);
    translate_entries(election, block, "track_script", track_script);
    translate_notifications(election, block, kind);
}

// keepalived ignores `nopreempt` and `preempt_delay` in an instance that starts as MASTER.
static void translate_preemption(struct election *election,
                                 const struct keepalived_statement *instance, bool starts_active,
                                 bool is_strict)
{
    struct import *import = election->import;
    const struct keepalived_statement *never = keepalived_child(instance, "nopreempt");
    const struct keepalived_statement *delay = keepalived_child(instance, "preempt_delay");
    uint64_t delay_ms = keepalived_number(import, delay, 1, 1000, 0);
    if (never && starts_active)
        keepalived_report(import, never, IMPORT_HARMLESS, "keepalived ignores it in a MASTER");
    else if (never)
        json_object_set_new(election->vrrp, "preempt", json_false());
    if (delay_ms > 0 && (starts_active || never || is_strict)) {
        keepalived_report(import, delay, IMPORT_HARMLESS,
                          "keepalived ignores it in a MASTER, with `nopreempt` and if strict");
    } else if (delay_ms > 0) {
        import_set_duration(election->vrrp, "preempt-delay", delay_ms);
        keepalived_report(import, delay, IMPORT_TRANSLATED,
                          "the delay counts from this node's recovery, not from a drop of the "
                          "peer's priority");
    }
}

void keepalived_translate_election(struct import *import, const struct keepalived_statement *first,
                                   json_t *own_interfaces)
{
    const struct keepalived_statement *root = first->parent;
    const struct keepalived_statement *global = keepalived_child(root, "global_defs");
    const struct keepalived_statement *group = keepalived_next(root->children, "vrrp_sync_group");
    const struct keepalived_statement *priority = keepalived_child(first, "priority");
    bool is_master = strcmp(keepalived_word(keepalived_child(first, "state"), 1), "MASTER") == 0;
    bool is_strict = keepalived_child(global, "vrrp_strict");
    struct election election = {
        .import = import,
        .root = root,
        .vrrp = import_map(import->output, "vrrp"),
        .tracked = own_interfaces,
        .script_user = keepalived_child(global, "script_user"),
        .is_group = group && keepalived_next(first->next, "vrrp_instance"),
        .priority = keepalived_number(import, priority, 1, 1, is_master ? OWNER_PRIORITY : 100)};
    election.is_owner = election.priority == OWNER_PRIORITY;
    election.priority -= election.is_owner;
    if (election.is_owner)
        keepalived_report(import, priority ? priority : first, IMPORT_TRANSLATED,
                          "priority 255 becomes 254, so the other node needs less than that");
    import_set_number(election.vrrp, "priority", 0); // for the order of the keys
    import_name(import, "vrrp-scripts", "notify");
    translate_preemption(&election, first, election.is_owner || (is_master && !is_strict),
                         is_strict);
    KEEPALIVED_EACH (instance, root, "vrrp_instance")
        translate_block(&election, instance, "INSTANCE");
    if (group)
        translate_block(&election, group, "GROUP");
    uint64_t allowed =
        MIN(MAX(election.priority, CONFIG_VRRP_PRIORITY_MIN), CONFIG_VRRP_PRIORITY_MAX);
    import_set_number(election.vrrp, "priority", allowed);
    if (allowed != election.priority)
        keepalived_report(import, priority ? priority : first, IMPORT_UNSUPPORTED,
                          "Weir's priorities are 17 to 254, with positive weights; shift those of "
                          "all nodes alike");
}
