// The list of pattern purges, and the normal form of URLs. purge_disk.c and purge.c call
// purge_pattern.c and purge_url.c.
#pragma once

#include "dataplane/cache/purge.h"
#include "dataplane/cache/store_priv.h"

#define PURGE_CONDITIONS_MAX 5U
#define PURGE_TEXT_BYTES_MAX (224U << 10) // of all conditions in the list

// Kinds of marks on the disk. They are above those of purge.c, and their hash is 0.
enum purge_mark {
    PURGE_MARK_PATTERN = 0xff00, // the latest pattern purge
    PURGE_MARK_COMMIT,           // only causes a commit
    PURGE_MARK_CLUSTERED,
};

struct purge_condition {
    struct span subject;   // in the purge's text
    struct pattern *regex; // owned
    bool has_comma;
};

// Names the objects that are older than a purge. Zeros name none.
struct purge_moment {
    uint64_t sequence; // objects in memory whose `purges_known` is lower
    uint64_t position; // records below this position
};

struct purge_pattern {
    struct purge_moment moment;
    bool soft;
    uint32_t condition_count;
    struct purge_condition conditions[PURGE_CONDITIONS_MAX];
    size_t memory_bytes, text_size;
    uint8_t text[];
};

// A writer holds the lock of the table of purges, and then `lock`. A reader holds either one.
struct purge_patterns {
    pthread_rwlock_t lock;
    _Atomic uint64_t sequence, position; // of the latest purge; read without a lock
    struct purge_moment forgotten;       // of the latest purge that has left the list
    size_t memory_bytes, text_bytes;
    uint32_t count;
    struct purge_pattern *list[CACHE_PATTERNS_MAX]; // owned; oldest first

    // Changes of the disk above these numbers wait for the list to be saved. UINT64_MAX: none.
    _Atomic uint64_t unsaved_after; // for the next record; written under the table's lock
    _Atomic uint64_t saving_after;  // for the record in flight; writer: the tier's thread
    _Atomic bool is_clustered;
    // The rest belongs to the tier's thread.
    struct cache_disk_extent saving;
    uint64_t saving_change;      // makes the record's index entry durable
    uint64_t clustered_position; // the head when PURGE_MARK_CLUSTERED was last set
};

enum error purge_pattern_create(struct span conditions, bool soft, struct purge_pattern **pattern,
                                char errbuf[static ERRBUF_SIZE]);
// Takes a purge that is not older than any in the list. The table's lock is held.
void purge_patterns_add(struct cache_store *store, struct purge_pattern *pattern);
// Returns the flag that the purges after `known` give an object, or 0. The field of `known` that
// does not apply is UINT64_MAX.
uint8_t purge_patterns_check(struct purge_patterns *patterns, const struct cache_key *key,
                             const struct cache_content *content, struct purge_moment known);

static inline struct span purge_target_of(const struct cache_key *key)
{
    return span_of(key->text.data + key->target_at, (size_t)key->target_end - key->target_at);
}

// A longer URL is cut off, so a purge of it may purge more.
struct purge_url {
    size_t target_at, size;
    uint8_t bytes[16384];
};

// Returns the digits of the port. A purge covers both schemes, so there are none for 80 and 443.
struct span purge_port_of(struct span host);
// Writes the host without its port, and the target. The normal form has no `lower_hex`.
void purge_url_normalize(struct purge_url *url, struct span host, struct span target,
                         bool lower_hex);
// Adds a colon and `port`, which may be empty, to the host.
void purge_url_insert_port(struct purge_url *url, struct span port);
// Returns the text of the purge in normal form, which may be in `url`.
struct span purge_normalize_text(const struct cache_purge *purge, struct purge_url *url);
