// Who watches a cluster, and knows what must never be: Raft's properties (figure 3.2 of Ongaro's
// thesis), and what clients count on.
#pragma once

#include <stdbool.h>

#include "controlplane/cluster/entry.h"

#define JUDGE_COMMANDS_MAX 8192u
#define JUDGE_ENTRIES_MAX  16384u // a power of two
#define JUDGE_TERMS_MAX    4096u

// Of a state machine: how many commands it was given, and what they were.
struct judged_state {
    uint64_t count, hash;
};

struct judge {
    char why[256]; // empty: all is well
    uint64_t leaders[JUDGE_TERMS_MAX];
    struct {
        uint64_t hash;  // of all commands up to this one
        uint64_t index; // of its entry
        uint64_t entry_term;
        uint64_t known_in; // the term of the member that applied it first
    } commands[JUDGE_COMMANDS_MAX];
    uint64_t count;
    struct {
        uint64_t index, term, prev_term, hash;
    } entries[JUDGE_ENTRIES_MAX];
    uint32_t entry_count;
    uint64_t told; // commands that clients know of: by an answer, or by a read
};

void judge_init(struct judge *judge);
__attribute__((format(printf, 2, 3))) void judge_accuse(struct judge *judge, const char *format,
                                                        ...);

// Election safety: one leader a term.
void judge_leader(struct judge *judge, uint64_t id, uint64_t term);
// Log matching: the same index and term, the same entry, and the same before it.
void judge_entry(struct judge *judge, uint64_t index, const struct entry *entry,
                 uint64_t prev_term);
// State machine safety: all apply the same commands in the same order.
void judge_apply(struct judge *judge, struct judged_state *state, uint64_t index,
                 struct span command, uint64_t entry_term, uint64_t member_term);
void judge_restore(struct judge *judge, const struct judged_state *state);
// A client is told what this state says.
void judge_tell(struct judge *judge, const struct judged_state *state);
// A client reads this state, and knew so much when it asked.
void judge_read(struct judge *judge, const struct judged_state *state, uint64_t known);
