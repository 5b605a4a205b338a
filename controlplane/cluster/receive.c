// What comes from other members. message.c has made sure that a message makes sense; here it is
// made sure that it can be true together with what this member knows: where it cannot, the core
// aborts.
#include "controlplane/cluster/replica_priv.h"

static bool receive(struct replica *replica, uint64_t from, const struct message *message,
                    struct raft_message *received)
{
    struct raft_event event = {.type = RAFT_RECEIVE, .receive.message = received};
    received->server_id = from;
    received->server_address = message->address;
    return replica_step(replica, &event);
}

static void contradict(struct replica *replica)
{
    replica->counts.messages_contradicting++;
}

// Who leads a term speaks, and nobody else does so in this term.
static bool hear_leader(struct replica *replica, uint64_t from, const struct message *message)
{
    if (message->term != raft_current_term(&replica->raft))
        return true;
    bool is_other = replica->leader_term == message->term && replica->leader != from;
    return !replica->leads && !is_other;
}

static void note_leader(struct replica *replica, uint64_t from, const struct message *message)
{
    if (message->term != raft_current_term(&replica->raft) || replica->leads)
        return;
    replica->leader_ms = replica->now_ms;
    if (replica->leader == from && replica->leader_term == message->term)
        return;
    replica->leader = from;
    replica->leader_term = message->term;
    replica->has_changed = true;
}

// A leader appends a membership only after the one before is agreed on. The core has to hear of
// that before the next comes: else it would go back too far, should that be taken back.
static void agree_on_membership(struct replica *replica, uint64_t prev_index, uint64_t prev_term)
{
    uint64_t index = replica->raft.configuration_uncommitted_index;
    const struct entry *prev = tail_at(&replica->tail, prev_index);
    if (index == 0 || index > prev_index || !prev || prev->term != prev_term)
        return;
    struct raft_event event = {.type = RAFT_CONFIGURATION, .configuration.index = index};
    event.configuration.conf = replica_configuration(replica, tail_at(&replica->tail, index)->data);
    replica_step(replica, &event);
}

// Hands some of a message's entries to the core, from `begin` up to `end`.
static bool append(struct replica *replica, uint64_t from, const struct message *message,
                   uint32_t begin, uint32_t end)
{
    struct raft_entry entries[MESSAGE_ENTRIES_MAX];
    void *batch = begin < end ? raft_malloc(1) : NULL; // what the core frees
    if (begin < end && !batch) {
        replica_fail(replica, error_text(ERROR_NO_MEMORY));
        return false;
    }
    for (uint32_t i = begin; i < end; i++) {
        const struct entry *entry = &message->append.entries[i];
        entries[i - begin] = (struct raft_entry){
            .term = entry->term,
            .type = (enum raft_entry_type)entry->kind,
            .buf = {.base = (void *)(uintptr_t)entry->data.data, .len = entry->data.size},
            .batch = batch};
    }
    uint64_t prev_index = message->append.prev_index + begin;
    uint64_t prev_term =
        begin > 0 ? message->append.entries[begin - 1].term : message->append.prev_term;
    if (begin < end && message->append.entries[begin].kind == ENTRY_MEMBERSHIP)
        agree_on_membership(replica, prev_index, prev_term);
    struct raft_message received = {.type = RAFT_APPEND_ENTRIES,
                                    .append_entries = {.term = message->term,
                                                       .prev_log_index = prev_index,
                                                       .prev_log_term = prev_term,
                                                       .leader_commit = message->append.commit,
                                                       .entries = entries,
                                                       .n_entries = end - begin}};
    return receive(replica, from, message, &received);
}

// What this member has in a snapshot is agreed on, so the leader has it, too. The core has
// forgotten its terms and would refuse what comes before, for ever: so the message begins
// behind it.
static void skip_snapshot(const struct replica *replica, struct message *message, uint32_t *begin)
{
    const struct snapshot *snapshot = &replica->snapshot;
    if (replica->installing.index || message->append.prev_index >= snapshot->index)
        return;
    uint64_t before = snapshot->index - message->append.prev_index;
    if (before <= message->append.count) {
        *begin = (uint32_t)before;
        return;
    }
    message->append.prev_index = snapshot->index;
    message->append.prev_term = snapshot->term;
    message->append.count = 0;
}

// The core takes a membership's index for that of the first new entry of its message, so each
// begins a message of its own.
static void hear_append(struct replica *replica, uint64_t from, struct message *message)
{
    const struct entry *entries = message->append.entries;
    const struct entry *first = tail_at(&replica->tail, 1);
    bool is_foreign = message->append.prev_index == 0 && message->append.count > 0 && first &&
                      first->term != entries[0].term;
    if (!hear_leader(replica, from, message) || is_foreign) {
        contradict(replica);
        return;
    }
    uint32_t begin = 0;
    skip_snapshot(replica, message, &begin);
    do {
        uint32_t end = begin < message->append.count ? begin + 1 : begin;
        while (end < message->append.count && entries[end].kind != ENTRY_MEMBERSHIP)
            end++;
        if (!append(replica, from, message, begin, end))
            return;
        begin = end;
    } while (begin < message->append.count);
    note_leader(replica, from, message);
}

// A member that had entries and has lost them lost its disk: it is nobody that we know.
static void hear_appended(struct replica *replica, uint64_t from, const struct message *message)
{
    raft_index match = 0;
    uint64_t rejected = message->appended.rejected, last_index = message->appended.last_index;
    if (raft_match_index(&replica->raft, from, &match) == 0 && rejected > 0 &&
        message->term == raft_current_term(&replica->raft)) {
        if (rejected <= match)
            return; // an old one
        if (last_index < match)
            last_index = match;
    }
    struct raft_message received = {.type = RAFT_APPEND_ENTRIES_RESULT,
                                    .append_entries_result = {.term = message->term,
                                                              .rejected = rejected,
                                                              .last_log_index = last_index}};
    receive(replica, from, message, &received);
}

static struct raft_server *this_member(struct replica *replica)
{
    struct raft_configuration *configuration = &replica->raft.configuration;
    for (unsigned i = 0; i < configuration->n; i++)
        if (configuration->servers[i].id == replica->options.id)
            return &configuration->servers[i];
    return NULL;
}

// A vote is given by whoever is asked: a member may have become a voter and not know it yet, and
// without its vote there might never be a leader to tell it. The core gives none then, and lets a
// member without a vote believe for ever in the last leader it heard.
static void hear_vote(struct replica *replica, uint64_t from, const struct message *message)
{
    bool is_silent =
        !replica->leads && replica->now_ms - replica->leader_ms >= replica->options.election_ms;
    struct raft_message received = {
        .type = RAFT_REQUEST_VOTE,
        .request_vote = {.version = 2,
                         .term = message->term,
                         .candidate_id = from,
                         .last_log_index = message->vote.last_index,
                         .last_log_term = message->vote.last_term,
                         .disrupt_leader = message->vote.disrupts || is_silent,
                         .pre_vote = message->vote.is_probe}};
    struct raft_server *server = this_member(replica);
    int role = server ? server->role : RAFT_VOTER;
    if (server)
        server->role = RAFT_VOTER;
    receive(replica, from, message, &received);
    if (server)
        server->role = role;
}

// Who does not ask for votes any more has no use for them, but the core would look for its question
// in memory that means something else by then.
static void hear_voted(struct replica *replica, uint64_t from, const struct message *message)
{
    if (raft_state(&replica->raft) != RAFT_CANDIDATE)
        return;
    if (message->voted.granted && message->term > raft_current_term(&replica->raft) + 1) {
        contradict(replica);
        return;
    }
    struct raft_message received = {.type = RAFT_REQUEST_VOTE_RESULT,
                                    .request_vote_result = {.version = 2,
                                                            .term = message->term,
                                                            .vote_granted = message->voted.granted,
                                                            .pre_vote = message->voted.is_probe}};
    receive(replica, from, message, &received);
}

static void hear_snapshot(struct replica *replica, uint64_t from, const struct message *message)
{
    const struct snapshot *snapshot = &message->snapshot;
    if (!hear_leader(replica, from, message)) {
        contradict(replica);
        return;
    }
    if (replica->installing.index)
        return; // the core would forget to free this one
    replica->installing_state = replica_copy(replica, snapshot->state);
    replica->installing_membership = replica_copy(replica, snapshot->membership);
    struct raft_message received = {
        .type = RAFT_INSTALL_SNAPSHOT,
        .install_snapshot = {.term = message->term,
                             .last_index = snapshot->index,
                             .last_term = snapshot->term,
                             .conf = replica_configuration(replica, snapshot->membership),
                             .conf_index = snapshot->membership_index}};
    if (replica->fault) {
        raft_configuration_close(&received.install_snapshot.conf);
        return;
    }
    receive(replica, from, message, &received);
    if (!replica->installing.index) {
        replica_free(&replica->installing_state);
        replica_free(&replica->installing_membership);
    }
    note_leader(replica, from, message);
}

static void hear_take_over(struct replica *replica, uint64_t from, const struct message *message)
{
    struct raft_message received = {.type = RAFT_TIMEOUT_NOW,
                                    .timeout_now = {.term = message->term,
                                                    .last_log_index = message->take_over.last_index,
                                                    .last_log_term = message->take_over.last_term}};
    receive(replica, from, message, &received);
}

// A leader asks whether its term is the last. Nobody who knows a later one says yes.
static void hear_read(struct replica *replica, uint64_t from, const struct message *message)
{
    if (message->term < raft_current_term(&replica->raft))
        return;
    const struct message answer = {.kind = MESSAGE_READ_ANSWERED,
                                   .address = replica->options.address,
                                   .term = message->term,
                                   .round = message->round};
    post_message(replica, from, message->address, &answer);
}

// The core gets an AppendEntries that follows an entry which no log has. It accepts the leader and
// leaves its log alone. Its rejection is dropped.
static void hear_pulse(struct replica *replica, uint64_t from, const struct message *message)
{
    if (!hear_leader(replica, from, message)) {
        contradict(replica);
        return;
    }
    struct raft_message received = {.type = RAFT_APPEND_ENTRIES,
                                    .append_entries = {.term = message->term,
                                                       .prev_log_index = MESSAGE_INDEX_MAX + 1,
                                                       .prev_log_term = message->term}};
    replica->is_muted = true;
    bool is_taken = receive(replica, from, message, &received);
    replica->is_muted = false;
    note_leader(replica, from, message);
    if (is_taken && message->term == raft_current_term(&replica->raft))
        pulse_answer(replica, from);
}

// The core gets a result that acknowledges no entry, and notes only its time.
static void hear_pulse_answered(struct replica *replica, uint64_t from,
                                const struct message *message)
{
    struct raft_message received = {.type = RAFT_APPEND_ENTRIES_RESULT,
                                    .append_entries_result = {.term = message->term}};
    receive(replica, from, message, &received);
}

enum error replica_receive(struct replica *replica, uint64_t from, struct span bytes,
                           uint64_t now_ms)
{
    struct message message;
    if (from == 0 || from == replica->options.id || message_parse(bytes, &message)) {
        replica->counts.messages_malformed++;
        return ERROR_INVALID;
    }
    if (replica->fault || !replica->is_started)
        return ERROR_NONE;
    replica_hear_time(replica, now_ms);
    flow_receive(replica, from, &message);
    switch (message.kind) {
    case MESSAGE_APPEND:
        hear_append(replica, from, &message);
        break;
    case MESSAGE_APPENDED:
        hear_appended(replica, from, &message);
        break;
    case MESSAGE_VOTE:
        hear_vote(replica, from, &message);
        break;
    case MESSAGE_VOTED:
        hear_voted(replica, from, &message);
        break;
    case MESSAGE_SNAPSHOT:
        hear_snapshot(replica, from, &message);
        break;
    case MESSAGE_TAKE_OVER:
        hear_take_over(replica, from, &message);
        break;
    case MESSAGE_READ:
        hear_read(replica, from, &message);
        break;
    case MESSAGE_READ_ANSWERED:
        reads_answered(replica, from, &message);
        break;
    case MESSAGE_PULSE:
        hear_pulse(replica, from, &message);
        break;
    case MESSAGE_PULSE_ANSWERED:
        hear_pulse_answered(replica, from, &message);
        break;
    }
    replica_settle(replica);
    return ERROR_NONE;
}
