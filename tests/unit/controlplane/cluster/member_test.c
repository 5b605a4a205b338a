// Whole members in one process: real journals, sockets and TLS.
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "controlplane/cluster/cluster_priv.h"
#include "controlplane/cluster/identity.h"
#include "controlplane/cluster/replica_priv.h"
#include "tests/files.h"
#include "tests/test.h"

#define MEMBERS 4
#define WAIT_NS (20ull * NANOSECONDS_PER_SECOND)
#define DAY_NS  (24ull * 3600 * NANOSECONDS_PER_SECOND)

struct seat {
    char folder[40], name[8], address[32];
    struct cluster *cluster;
    bool removed;
    json_int_t count; // the state of `counter`
};

static void count_up(void *context, struct machine_time at, const json_t *arguments,
                     struct ipc_reply *reply)
{
    reply->result = json_pack("{s:I}", "count", ++((struct seat *)context)->count);
}

static void ignore_time(void *context, struct machine_time at)
{
}

static uint64_t never(const void *context)
{
    return UINT64_MAX;
}

static json_t *save_count(const void *context)
{
    return json_integer(((const struct seat *)context)->count);
}

static enum error load_count(void *context, const json_t *state)
{
    ((struct seat *)context)->count = json_integer_value(state);
    return ERROR_NONE;
}

// A machine that only the current version has.
static const struct machine counter = {
    .name = "counter",
    .since = CLUSTER_VERSION_CURRENT,
    .methods = (const struct machine_method[]){{"count", count_up, NULL}, {0}},
    .advance = ignore_time,
    .ends_ms = never,
    .save = save_count,
    .load = load_count,
};

static void do_nothing(void *context, struct machine_time at, const json_t *arguments,
                       struct ipc_reply *reply)
{
    reply->result = json_string("nothing done");
}

static const struct machine idle = {
    .name = "idle",
    .methods = (const struct machine_method[]){{"nothing", do_nothing, NULL}, {0}},
    .advance = ignore_time,
    .ends_ms = never,
    .save = save_count,
    .load = load_count,
};

static struct transport *transport;
static struct seat seats[MEMBERS];
static char why[ERRBUF_SIZE], answer[1024];
static char hash[IDENTITY_HASH_SIZE]; // of the last token's secret

static void failed(void *context, enum error error, const char *reason)
{
    if (error != ERROR_REFUSED && !strstr(reason, "start it with --name") &&
        !strstr(reason, "`later.put`"))
        fail_msg("%s", reason);
    ((struct seat *)context)->removed = true;
}

static char heard[MEMBERS][64];

static void told(void *context, const char *member, struct span message)
{
    char *words = heard[(const struct seat *)context - seats];
    size_t used = strlen(words);
    snprintf(words + used, sizeof(heard[0]) - used, "%s:%.*s ", member, (int)message.size,
             (const char *)message.data);
}

static const struct cluster_user user = {.failed = failed, .told = told};

static void answered(void *context, const json_t *message)
{
    size_t size = json_dumpb(message, answer, sizeof(answer) - 1, JSON_COMPACT);
    answer[size] = '\0';
}

static void turn(void)
{
    uint64_t until_ns = UINT64_MAX;
    for (uint32_t i = 0; i < MEMBERS; i++)
        if (seats[i].cluster) {
            cluster_turn(seats[i].cluster);
            uint64_t wakes_ns = cluster_wakes_ns(seats[i].cluster);
            until_ns = wakes_ns < until_ns ? wakes_ns : until_ns;
        }
    transport_turn(transport, until_ns);
}

#define AWAIT(condition)                                         \
    for (uint64_t since = clock_monotonic_ns(); !(condition);) { \
        turn();                                                  \
        if (clock_monotonic_ns() > since + WAIT_NS)              \
            fail_msg("never: %s", #condition);                   \
    }

static enum error try_to_start(struct seat *seat, const char *token)
{
    static struct seat stateless;
    const struct machine_seat machines[] = {{&counter, seat}, {&idle, &stateless}};
    seat->count = 0;
    const struct cluster_options options = {.transport = transport,
                                            .seats = machines,
                                            .seat_count = 2,
                                            .folder = seat->folder,
                                            .name = seat->name,
                                            .address = seat->address,
                                            .token = token,
                                            .join = token ? seats[0].address : NULL};
    return cluster_open(&options, &user, seat, &seat->cluster, why);
}

static void start(struct seat *seat, const char *token)
{
    if (try_to_start(seat, token) != ERROR_NONE)
        fail_msg("%s", why);
}

static void stop(struct seat *seat)
{
    cluster_close(seat->cluster);
    seat->cluster = NULL;
}

static void ask(struct seat *seat, const char *method, json_t *arguments)
{
    answer[0] = '\0';
    assert_int_equal(cluster_ask(seat->cluster, method, arguments, NULL, answered, NULL),
                     ERROR_NONE);
    json_decref(arguments);
    AWAIT(answer[0]);
}

static int begin(void **state)
{
    const struct transport_options sizes = {.connections = 256, .memory_bytes = 16U << 20};
    assert_int_equal(transport_create(&sizes, &transport, why), ERROR_NONE);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        strcpy(seats[i].folder, "/tmp/weir-member-XXXXXX");
        assert_non_null(mkdtemp(seats[i].folder));
        snprintf(seats[i].name, sizeof(seats[i].name), "m%u", i);
        snprintf(seats[i].address, sizeof(seats[i].address), "127.%u.%u.%u:9601",
                 (unsigned)getpid() >> 8 & 255, (unsigned)getpid() & 255, 1 + i);
    }
    return 0;
}

static int end(void **state)
{
    for (uint32_t i = 0; i < MEMBERS; i++) {
        stop(&seats[i]);
        remove_tree(seats[i].folder);
    }
    transport_destroy(transport);
    return 0;
}

static size_t listed(const struct seat *seat)
{
    json_t *message = cluster_look(seat->cluster, "member.list", NULL);
    size_t count = json_array_size(json_object_get(json_object_get(message, "result"), "members"));
    json_decref(message);
    return count;
}

static void one_member_is_a_cluster(void **state)
{
    start(&seats[0], NULL);
    AWAIT(cluster_view(seats[0].cluster).leads);
    ask(&seats[0], "nothing", NULL);
    assert_non_null(strstr(answer, "nothing done"));
    AWAIT(listed(&seats[0]) == 1);
}

static void rename_seat(struct seat *seat, const char *name)
{
    stop(seat);
    transport_turn(transport, 0); // frees its address
    strcpy(seat->name, name);
    start(seat, NULL);
}

static void who_is_alone_may_take_another_name(void **state)
{
    for (const char *const *name = (const char *const[]){"other", "m0", NULL}; *name; name++) {
        rename_seat(&seats[0], *name);
        AWAIT(seats[0].cluster->roster.count == 1 &&
              strcmp(seats[0].cluster->roster.members[0].name, *name) == 0);
    }
}

static void make_token(char token[IDENTITY_TOKEN_SIZE])
{
    static uint8_t tokens;
    const uint8_t secret[IDENTITY_SECRET_SIZE] = {++tokens};
    identity_hash(secret, hash);
    ask(&seats[0], "member.token", json_pack("{s:s}", "secret", hash));
    assert_non_null(strstr(answer, "ends_ms"));
    assert_int_equal(identity_token(seats[0].folder, secret, token, why), ERROR_NONE);
}

static void who_is_of_another_cluster_is_told_so(void **state)
{
    char token[IDENTITY_TOKEN_SIZE];
    struct seat *seat = &seats[1];
    make_token(token);
    start(seat, NULL);
    stop(seat);
    assert_int_equal(try_to_start(seat, token), ERROR_EXISTS);
    assert_non_null(strstr(why, "another cluster"));
    remove_tree(seat->folder);
    assert_int_equal(mkdir(seat->folder, 0700), 0);
}

// Who joins waits for the others' answer, so it is a process of its own. It ends while it knows
// nothing of the others yet, and must not begin without them. It starts this program again, because
// a fork could inherit a lock from the thread that encodes a snapshot.
static pid_t begin_to_join(struct seat *seat, char *token)
{
    char *arguments[] = {"tests",       "member",         seat->folder, seat->name,
                         seat->address, seats[0].address, token,        NULL};
    pid_t child;
    assert_int_equal(posix_spawn(&child, "/proc/self/exe", NULL, NULL, arguments, environ), 0);
    return child;
}

static _Noreturn void join_and_exit(char **arguments)
{
    const struct transport_options sizes = {.connections = 16, .memory_bytes = 4U << 20};
    strcpy(seats[1].folder, arguments[0]);
    strcpy(seats[1].name, arguments[1]);
    strcpy(seats[1].address, arguments[2]);
    strcpy(seats[0].address, arguments[3]);
    _exit(transport_create(&sizes, &transport, why) != ERROR_NONE ||
          try_to_start(&seats[1], arguments[4]) != ERROR_NONE);
}

static bool has_joined(pid_t child)
{
    int status = 0;
    AWAIT(waitpid(child, &status, WNOHANG) == child);
    return status == 0;
}

static void join(struct seat *seat)
{
    char token[IDENTITY_TOKEN_SIZE];
    uint32_t voters = cluster_view(seats[0].cluster).voters;
    make_token(token);
    assert_true(has_joined(begin_to_join(seat, token)));
    start(seat, NULL);
    AWAIT(cluster_view(seats[0].cluster).voters == voters + 1);
    AWAIT(cluster_view(seat->cluster).leader == cluster_view(seats[0].cluster).leader);
}

static void who_joined_and_never_came_keeps_nobody_out(void **state)
{
    char token[IDENTITY_TOKEN_SIZE];
    make_token(token);
    ask(&seats[0], "member.add",
        json_pack("{s:i, s:s, s:s, s:s}", "member", 77, "name", "absent", "address",
                  "127.0.0.19:9601", "secret", hash));
    AWAIT(cluster_view(seats[0].cluster).members == 2);
    join(&seats[1]);
    ask(&seats[0], "member.remove", json_pack("{s:s}", "name", "absent"));
    AWAIT(cluster_view(seats[0].cluster).members == 2);
}

// And does not get the key of the cluster's authority.
static void who_has_anothers_name_is_refused_at_once(void **state)
{
    char token[IDENTITY_TOKEN_SIZE];
    make_token(token);
    const struct cluster_options options = {.transport = transport,
                                            .folder = seats[2].folder,
                                            .name = seats[0].name,
                                            .address = seats[2].address,
                                            .token = token,
                                            .join = seats[0].address};
    assert_int_equal(cluster_open(&options, &user, NULL, &seats[2].cluster, why), ERROR_REFUSED);
    assert_int_equal(access(identity_paths(seats[2].folder).authority, F_OK), -1);
    assert_non_null(strstr(why, "already has a node named m0"));
}

// And the other one does not get that key either.
static void of_two_with_one_token_one_gets_in(void **state)
{
    char token[IDENTITY_TOKEN_SIZE];
    make_token(token);
    strcpy(seats[2].name, "two"); // others will have the names that they have later
    strcpy(seats[3].name, "three");
    pid_t children[] = {begin_to_join(&seats[2], token), begin_to_join(&seats[3], token)};
    bool first = has_joined(children[0]), second = has_joined(children[1]);
    assert_int_equal(first + second, 1);
    struct seat *in = &seats[first ? 2 : 3], *out = &seats[first ? 3 : 2];
    assert_int_equal(access(identity_paths(out->folder).authority, F_OK), -1);
    assert_true(has_joined(begin_to_join(in, token))); // as if the answer had been lost
    ask(&seats[0], "member.remove", json_pack("{s:s}", "name", in->name));
    AWAIT(cluster_view(seats[0].cluster).members == 2);
    remove_tree(in->folder);
    assert_int_equal(mkdir(in->folder, 0700), 0);
    strcpy(seats[2].name, "m2");
    strcpy(seats[3].name, "m3");
}

static void others_join_by_a_token_and_vote(void **state)
{
    join(&seats[2]);
    ask(&seats[2], "nothing", NULL); // by who does not lead
    assert_non_null(strstr(answer, "nothing done"));
    for (uint32_t i = 0; i < 3; i++) { // nor does it matter for who only looks
        ask(&seats[i], "member.list", NULL);
        assert_non_null(strstr(answer, "m2"));
    }
}

static uint32_t backup_version(void)
{
    struct cluster_backup backup = cluster_capture_backup(seats[0].cluster);
    char *text = cluster_encode_backup(&backup);
    json_t *parsed = json_loads(text, 0, NULL);
    uint32_t version = (uint32_t)json_integer_value(json_object_get(parsed, "version"));
    json_decref(parsed);
    json_decref(backup.states);
    free(text);
    return version;
}

static void an_unreachable_old_node_blocks_a_newer_machine(void **state)
{
    uint64_t old = cluster_view(seats[2].cluster).id;
    seats[2].cluster->self.version = CLUSTER_VERSION_FILES;
    AWAIT(roster_find(&seats[1].cluster->roster, old)->version == CLUSTER_VERSION_FILES);
    stop(&seats[2]);
    stop(&seats[1]); // it has only the roster's record afterwards
    AWAIT(try_to_start(&seats[1], NULL) == ERROR_NONE);
    ask(&seats[1], "count", NULL);
    assert_non_null(strstr(answer, "node m2 has version 3"));
    assert_int_equal(cluster_oldest_version(seats[1].cluster), CLUSTER_VERSION_FILES);
    assert_int_equal(backup_version(), 1);
    assert_non_null(strstr(answer, "upgrade to 0.6.0 first"));

    start(&seats[2], NULL);
    AWAIT(cluster_oldest_version(seats[1].cluster) == CLUSTER_VERSION_CURRENT);
    ask(&seats[1], "count", NULL);
    assert_non_null(strstr(answer, "\"count\":1"));
    AWAIT(seats[0].count == 1);
    assert_int_equal(backup_version(), CLUSTER_VERSION_CURRENT);
}

static struct cluster *leader(void)
{
    for (uint32_t i = 0; i < MEMBERS; i++)
        if (seats[i].cluster && cluster_view(seats[i].cluster).leads)
            return seats[i].cluster;
    return seats[0].cluster;
}

static void submit(struct cluster *cluster, const char *text)
{
    static uint64_t ticket;
    uint8_t command[MACHINES_ORIGIN_SIZE + 64];
    machines_write_origin(&(struct machines_origin){.member = 98, .ticket = ++ticket}, command);
    size_t size = MACHINES_ORIGIN_SIZE +
                  (size_t)snprintf((char *)command + MACHINES_ORIGIN_SIZE, 64, "%s", text);
    assert_int_equal(replica_submit(cluster->replica, span_of(command, size)), ERROR_NONE);
}

// Returns true once the first three nodes have compared their present states with each other.
static bool have_compared(void)
{
    for (uint32_t i = 0; i < 3; i++)
        for (uint32_t k = 0; k < 3; k++) {
            const struct cluster *own = seats[i].cluster;
            const struct contact *other = quorum_find_contact(own, seats[k].cluster->self.id);
            if (i != k && (!other || other->compared_index != machines_index(own->machines)))
                return false;
        }
    return true;
}

static void assert_diverged(const struct seat *expected)
{
    ask(&seats[0], "nothing", NULL);
    AWAIT(have_compared());
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(cluster_has_diverged(seats[i].cluster), &seats[i] == expected);
}

static void only_the_node_with_another_state_has_diverged(void **state)
{
    seats[1].count += 10;
    assert_diverged(&seats[1]);
    seats[1].count -= 10;
    for (uint32_t i = 0; i < 3; i++) // as if changes never paused
        seats[i].cluster->comparison.due_ms = UINT64_MAX;
    uint8_t command[MACHINES_ORIGIN_SIZE];
    machines_write_origin(
        &(struct machines_origin){.member = 99, .ms = clocks_stamp_ms(leader()) + 60000}, command);
    AWAIT(replica_submit(leader()->replica, span_of(command, sizeof(command))) == ERROR_NONE);
    AWAIT(!cluster_has_diverged(seats[1].cluster));
    for (uint32_t i = 0; i < 3; i++)
        seats[i].cluster->comparison.due_ms = 0;
    assert_diverged(NULL);
}

static enum error check_version(uint32_t needed)
{
    return cluster_check_version(seats[0].cluster, needed, &(struct ipc_reply){.fd = -1});
}

// The loop does not turn here, so no heartbeat arrives.
static void an_unknown_version_is_not_guessed(void **state)
{
    struct cluster *cluster = seats[0].cluster;
    struct roster_member *member = &cluster->roster.members[1];
    AWAIT(cluster_oldest_version(cluster) == CLUSTER_VERSION_CURRENT);
    assert_int_equal(check_version(CLUSTER_VERSION_CURRENT), ERROR_NONE);
    member->version = 0;
    memset(cluster->contacts, 0, sizeof(cluster->contacts));
    assert_int_equal(check_version(CLUSTER_VERSION_DRAINS), ERROR_EMPTY);
    AWAIT(member->version == CLUSTER_VERSION_CURRENT);
}

static void a_node_that_skips_a_release_cannot_join(void **state)
{
    for (int version = 0; version <= CLUSTER_VERSION_CURRENT; version++) {
        json_auto_t *joiner = json_pack("{s:i}", "version", version);
        struct ipc_reply reply = {.fd = -1};
        bool is_admitted = versions_admit(seats[0].cluster, joiner, &reply);
        assert_int_equal(is_admitted, version == CLUSTER_VERSION_CURRENT);
        assert_true(is_admitted || strstr(reply.remedy, "upgrade to 0.6.0 first"));
    }
}

static void a_short_heartbeat_gets_a_warning(void **state)
{
    struct cluster *cluster = seats[0].cluster;
    const uint8_t heartbeat[2 + COMPARISON_BYTES + sizeof(uint64_t)] = {'h',
                                                                        CLUSTER_VERSION_CURRENT};
    char logged[512] = "";
    int log = memfd_create("log", MFD_CLOEXEC);
    log_configure(LOG_WARNING, false, log);
    quorum_hear_heartbeat(cluster, seats[1].cluster->self.id,
                          span_of(heartbeat, sizeof(heartbeat)));
    assert_int_equal(pread(log, logged, sizeof(logged) - 1, 0), 0);
    quorum_hear_heartbeat(cluster, seats[1].cluster->self.id,
                          span_of(heartbeat, 2 + COMPARISON_BYTES));
    log_configure(LOG_INFO, false, STDERR_FILENO);
    assert_true(pread(log, logged, sizeof(logged) - 1, 0) > 0);
    assert_non_null(strstr(logged, "upgrade to 0.6.0 first"));
    close(log);
    AWAIT(quorum_find_contact(cluster, seats[1].cluster->self.id)->clock.is_known);
}

// It was carried out before a snapshot, with which its answer comes.
static void what_a_snapshot_knows_is_answered(void **state)
{
    const struct cluster *first = seats[0].cluster;
    answer[0] = '\0';
    assert_int_equal(cluster_ask(seats[0].cluster, "nothing", NULL, "same", answered, NULL),
                     ERROR_NONE);
    AWAIT(answer[0]);
    AWAIT(cluster_view(seats[2].cluster).applied >= cluster_view(first).applied);
    answer[0] = '\0';
    assert_int_equal(cluster_ask(seats[2].cluster, "nothing", NULL, "same", answered, NULL),
                     ERROR_NONE);
    struct span state_of_all = machines_save(first->machines);
    struct cluster *late = seats[2].cluster;
    late->replica->outside->restore(late, cluster_view(first).applied, state_of_all);
    free((void *)(uintptr_t)state_of_all.data);
    assert_non_null(strstr(answer, "nothing done"));
}

static void a_snapshot_is_encoded_beside_the_loop_and_loaded_after_a_restart(void **state)
{
    struct seat *seat = &seats[2];
    struct replica *replica = seat->cluster->replica;
    size_t members = listed(seat);
    replica->options.snapshot_entries = 20;
    // The journal shrinks when a snapshot has taken over.
    const struct journal_counts *counts = journal_counts(seat->cluster->journal);
    for (uint64_t before = 0, tries = 0; counts->bytes >= before; tries++) {
        assert_true(tries < 2000);
        before = counts->bytes;
        ask(seat, "nothing", NULL);
    }
    assert_true(seat->cluster->encoder.has_thread);
    stop(seat);
    AWAIT(try_to_start(seat, NULL) == ERROR_NONE); // the ring holds the old socket for a turn
    assert_true(seat->cluster->replica->snapshot.index > 0);
    AWAIT(cluster_knowledge(seat->cluster) == CLUSTER_CURRENT);
    assert_int_equal(listed(seat), members);
    assert_diverged(NULL);
}

static void all_others_hear_what_one_tells(void **state)
{
    cluster_tell(seats[1].cluster, span_of("one", 3));
    cluster_tell(seats[1].cluster, span_of("two", 3));
    AWAIT(strstr(heard[0], "two") && strstr(heard[2], "two"));
    assert_string_equal(heard[0], "m1:one m1:two ");
    assert_string_equal(heard[2], "m1:one m1:two ");
    assert_string_equal(heard[1], "");
}

static const char *who_is_away(const struct seat *seat)
{
    static char names[64];
    json_t *members = cluster_members(seat->cluster);
    size_t index;
    const json_t *member;
    names[0] = '\0';
    json_array_foreach(members, index, member) if (json_is_true(json_object_get(member, "away")))
        strcat(names, json_string_value(json_object_get(member, "name")));
    json_decref(members);
    return names;
}

static void begin_transfer(const struct seat *asked, const char *name)
{
    answer[0] = '\0';
    assert_int_equal(cluster_transfer(asked->cluster, name, answered, NULL), ERROR_NONE);
}

static void a_transfer_has_its_answer_in_any_case(void **state)
{
    struct seat *seat = &seats[cluster_view(seats[1].cluster).leads ? 2 : 1];
    assert_false(cluster_hand_over(seat->cluster, answered, NULL));
    begin_transfer(seat, seat->name);
    assert_int_equal(cluster_transfer(seat->cluster, "m0", answered, NULL), ERROR_FULL);
    seat->cluster->transfer.ends_ms -= CLUSTER_TRANSFER_MS;
    cluster_turn(seat->cluster);
    assert_non_null(strstr(answer, "not-transferred"));
}

static void the_others_go_on_without_who_led(void **state)
{
    uint32_t led = 0;
    stop(&seats[led]);
    AWAIT(cluster_view(seats[1].cluster).leads || cluster_view(seats[2].cluster).leads);
    ask(&seats[1], "nothing", NULL);
    assert_non_null(strstr(answer, "nothing done"));
    for (uint32_t i = 1; i < 3; i++)
        AWAIT(strcmp(who_is_away(&seats[i]), "m0") == 0);
    begin_transfer(&seats[1], "m0");
    AWAIT(strstr(answer, "node m0 is unreachable"));
    start(&seats[led], NULL);
    AWAIT(cluster_view(seats[led].cluster).applied >= cluster_view(seats[1].cluster).applied);
}

// Others would refuse its connections, but for those that are there already.
static void who_is_not_alone_keeps_its_name(void **state)
{
    rename_seat(&seats[2], "other");
    AWAIT(seats[2].removed);
    seats[2].removed = false;
    rename_seat(&seats[2], "m2");
    ask(&seats[2], "nothing", NULL);
    assert_non_null(strstr(answer, "nothing done"));
}

static const char *address_of(const struct seat *seat, uint64_t id)
{
    static struct membership membership;
    replica_members(seat->cluster->replica, &membership);
    const struct member *member = membership_find(&membership, id);
    return member ? member->address : "";
}

// One after the other, whoever leads.
static void members_move_to_other_addresses(void **state)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct seat *seat = &seats[i], *other = &seats[(i + 1) % 3];
        uint64_t id = cluster_view(seat->cluster).id;
        AWAIT(cluster_view(other->cluster).leader != 0);
        stop(seat);
        strcpy(strchr(seat->address, ':'), ":9602");
        start(seat, NULL);
        AWAIT(strcmp(address_of(other, id), seat->address) == 0);
        AWAIT(strcmp(roster_find(&other->cluster->roster, id)->address, seat->address) == 0);
        ask(seat, "nothing", NULL);
        assert_non_null(strstr(answer, "nothing done"));
    }
}

static void who_starts_anew_is_heard(void **state)
{
    stop(&seats[0]);
    turn(); // nobody listens at its address any more
    start(&seats[0], NULL);
    ask(&seats[0], "nothing", NULL);
    assert_non_null(strstr(answer, "nothing done"));
}

// However slow the machine is: another one may have taken over.
static bool follows(const struct seat *seat, uint64_t joined)
{
    struct cluster *leads = leader();
    if (leads && cluster_view(leads).id != joined)
        replica_transfer(leads->replica, joined);
    return cluster_view(seat->cluster).leader == joined;
}

static void who_was_away_follows_who_joined_meanwhile(void **state)
{
    struct roster known = seats[1].cluster->roster;
    known.token_count = 0; // they come again with the log
    stop(&seats[1]);
    join(&seats[3]);
    uint64_t joined = cluster_view(seats[3].cluster).id;
    AWAIT(follows(&seats[3], joined));
    start(&seats[1], NULL);
    seats[1].cluster->roster = known; // as a snapshot would say
    AWAIT(follows(&seats[1], joined));
    AWAIT(listed(&seats[1]) == 4);
}

static void a_clock_that_was_ahead_is_set_back(void **state)
{
    uint8_t command[MACHINES_ORIGIN_SIZE];
    const struct machines_origin ahead = {
        .member = 99, .ms = (clock_realtime_ns() + 400 * DAY_NS) / NANOSECONDS_PER_MILLISECOND};
    const struct machines *machines = seats[0].cluster->machines;
    machines_write_origin(&ahead, command);
    AWAIT(replica_submit(leader()->replica, span_of(command, sizeof(command))) == ERROR_NONE);
    const uint64_t soon_ms = (clock_realtime_ns() + DAY_NS) / NANOSECONDS_PER_MILLISECOND;
    AWAIT(machines_now_ms(leader()->machines) >= ahead.ms);
    for (uint32_t i = 0; i < MEMBERS; i++) // no node's estimate takes it forward again
        AWAIT((ask(&seats[i], "nothing", NULL), clocks_stamp_ms(seats[i].cluster) < soon_ms));
    assert_true(machines_now_ms(machines) < soon_ms);
}

// The system clock steps back, but to a time after the last command.
static void an_idle_cluster_sets_its_clock_back_once(void **state)
{
    const uint64_t step_ms = DAY_NS / NANOSECONDS_PER_MILLISECOND;
    const uint64_t soon_ms = clock_realtime_ns() / NANOSECONDS_PER_MILLISECOND + step_ms / 2;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        clocks_stamp_ms(seats[i].cluster);
        seats[i].cluster->clocks.base_ms += step_ms;
    }
    for (uint32_t i = 0; i < MEMBERS; i++)
        AWAIT(seats[i].cluster->clocks.rewinds_until_ms == 0 &&
              clocks_stamp_ms(seats[i].cluster) < soon_ms);
}

static void who_led_can_be_removed(void **state)
{
    uint32_t led = 0;
    AWAIT(cluster_view(seats[0].cluster).leader != 0);
    while (!cluster_view(seats[led].cluster).leads)
        led++;
    uint64_t removed = cluster_view(seats[led].cluster).id;
    const struct seat *other = &seats[(led + 1) % MEMBERS];
    ask(&seats[led], "member.remove", json_pack("{s:s}", "name", seats[led].name));
    AWAIT(cluster_view(other->cluster).members == 3);
    AWAIT(cluster_view(other->cluster).leader != 0);
    assert_int_not_equal(cluster_view(other->cluster).leader, removed);
    AWAIT(seats[led].removed); // and hears of it
}

static bool confirm(void *context, const struct cluster_remains *remains)
{
    snprintf(answer, sizeof(answer), "%s", remains->others);
    assert_true(remains->last_ms > 0);
    return context;
}

static enum error recover(const struct seat *seat, bool confirmed)
{
    const struct cluster_options options = {
        .transport = transport, .folder = seat->folder, .address = seat->address};
    return cluster_recover(&options, confirm, confirmed ? &confirmed : NULL, why);
}

// Though the others come back, and are a majority among themselves.
static void one_that_is_left_goes_on_alone(void **state)
{
    struct seat *left = NULL, *others[2];
    uint32_t count = 0;
    for (uint32_t i = 0; i < MEMBERS; i++)
        if (!seats[i].removed && !left)
            left = &seats[i];
        else if (!seats[i].removed)
            others[count++] = &seats[i];
    AWAIT(cluster_view(left->cluster).leader != 0);
    uint64_t applied = cluster_view(left->cluster).applied;
    stop(left);
    assert_int_equal(recover(left, false), ERROR_REFUSED);
    assert_non_null(strstr(answer, others[0]->address));
    assert_non_null(strstr(answer, others[1]->address));
    assert_int_equal(recover(left, true), ERROR_NONE);
    start(left, NULL);
    AWAIT(cluster_view(left->cluster).leads && listed(left) == 1);
    assert_true(cluster_view(left->cluster).applied > applied);
    uint64_t term = cluster_view(left->cluster).term;

    ask(others[0], "nothing", NULL);
    assert_non_null(strstr(answer, "nothing done"));
    const struct cluster *leads = others[cluster_view(others[1]->cluster).leads ? 1 : 0]->cluster;
    uint64_t lost = peers_counters(leads->peers)->lost;
    AWAIT(peers_counters(leads->peers)->lost > lost + 10); // that were for who is left
    assert_int_equal(cluster_view(left->cluster).term, term);
    assert_int_equal(cluster_view(left->cluster).members, 1);
    assert_true(cluster_view(left->cluster).leads);
    ask(left, "nothing", NULL);
    assert_non_null(strstr(answer, "nothing done"));
}

static void a_node_stops_at_an_unknown_command_but_proposes_none(void **state)
{
    struct seat *seat = seats;
    while (seat->removed)
        seat++;
    assert_int_equal(cluster_ask(seat->cluster, "later.put", NULL, NULL, answered, NULL),
                     ERROR_NOT_FOUND);
    json_int_t count = seat->count;
    submit(seat->cluster, "{\"method\":\"later.put\"}");
    submit(seat->cluster, "{\"method\":\"count\"}");
    AWAIT(seat->removed);
    assert_int_equal(seat->count, count);
}

int main(int argc, char **argv)
{
    if (argc == 6)
        join_and_exit(argv + 1);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_member_is_a_cluster),
        cmocka_unit_test(who_is_alone_may_take_another_name),
        cmocka_unit_test(who_is_of_another_cluster_is_told_so),
        cmocka_unit_test(who_joined_and_never_came_keeps_nobody_out),
        cmocka_unit_test(who_has_anothers_name_is_refused_at_once),
        cmocka_unit_test(of_two_with_one_token_one_gets_in),
        cmocka_unit_test(others_join_by_a_token_and_vote),
        cmocka_unit_test(an_unreachable_old_node_blocks_a_newer_machine),
        cmocka_unit_test(only_the_node_with_another_state_has_diverged),
        cmocka_unit_test(an_unknown_version_is_not_guessed),
        cmocka_unit_test(a_node_that_skips_a_release_cannot_join),
        cmocka_unit_test(a_short_heartbeat_gets_a_warning),
        cmocka_unit_test(what_a_snapshot_knows_is_answered),
        cmocka_unit_test(a_snapshot_is_encoded_beside_the_loop_and_loaded_after_a_restart),
        cmocka_unit_test(all_others_hear_what_one_tells),
        cmocka_unit_test(a_transfer_has_its_answer_in_any_case),
        cmocka_unit_test(the_others_go_on_without_who_led),
        cmocka_unit_test(who_is_not_alone_keeps_its_name),
        cmocka_unit_test(members_move_to_other_addresses),
        cmocka_unit_test(who_starts_anew_is_heard),
        cmocka_unit_test(who_was_away_follows_who_joined_meanwhile),
        cmocka_unit_test(a_clock_that_was_ahead_is_set_back),
        cmocka_unit_test(an_idle_cluster_sets_its_clock_back_once),
        cmocka_unit_test(who_led_can_be_removed),
        cmocka_unit_test(one_that_is_left_goes_on_alone),
        cmocka_unit_test(a_node_stops_at_an_unknown_command_but_proposes_none),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
