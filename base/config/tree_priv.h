// YAML text as a tree of maps, lists and texts with their places. This is all the rest of the room
// sees of YAML; libfyaml stays in tree.c. Aliases and merge keys are resolved
// (anchors_priv.h), so several nodes may share their children.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/config/arena_priv.h"
#include "base/config/config.h"

#define TREE_DEPTH_MAX 16
// Of punctuation that is read before the parser says what it is (marks_of() in tree.c). All members
// that there may be, written as JSON on one line, have less.
#define TREE_MARKS_MAX (1u << 20)

// One byte, because nodes are most of the memory that a large file needs.
enum __attribute__((packed)) tree_kind {
    TREE_TEXT,
    TREE_LIST,
    TREE_MAP,
    TREE_REFUSED, // a problem has been reported; says nothing
};

struct tree_anchor;

struct tree_node {
    enum tree_kind kind;
    bool is_null;      // TREE_TEXT: nothing, `~` or `null`, without quotes
    bool is_quoted;    // TREE_TEXT: in single or double quotes
    bool is_merge_key; // TREE_TEXT: `<<` without quotes
    bool is_alias;     // the position is the alias's, the children are those of `anchor`
    bool is_merged;    // an entry that its map has from a merge key; written elsewhere
    bool is_pair;      // TREE_MAP: an item without braces in a list in brackets, `[key: value]`
    uint32_t line;     // from 1
    uint32_t column;
    // Bytes of the file, quotes and brackets included. A list or map without brackets ends where it
    // begins: what it has tells how far it goes. 0 both: nothing is written.
    uint32_t start;
    uint32_t end;
    uint32_t outer_start;            // `start`, or where an anchor or a tag before it begins
    uint32_t count;                  // entries
    const char *text;                // TREE_TEXT: terminated; never holds a NUL of its own
    const char *tag;                 // TREE_TEXT: CONFIG_TAG_ENV, CONFIG_TAG_FILE or NULL
    const struct tree_node *key;     // of an entry of a map: a TREE_TEXT
    struct tree_node *first;         // TREE_LIST, TREE_MAP: entries
    struct tree_node *last;          //
    struct tree_node *next;          // in the list or map this belongs to
    struct tree_anchor *anchor;      // defined here, or referred to by an alias; NULL: none
    const struct tree_node *written; // of a map with merge keys: its entries before merging
};

// Parses one document. Returns its root, or NULL where there is none. Problems are added; a break
// of YAML's own rules gives NULL too, since what follows it would only seem to be missing.
const struct tree_node *tree_read(struct span text, struct arena *arena,
                                  struct config_problems *problems);

// The same as far as the root's first entry begins: nothing is known of the rest.
const struct tree_node *tree_read_head(struct span text, struct arena *arena,
                                       struct config_problems *problems);

// What a map has under a key. NULL: nothing, or it is no map, or NULL itself.
const struct tree_node *tree_entry(const struct tree_node *map, const char *key);

// Returns a map or list with the entries that the text has at its position: merge keys included,
// merged entries left out.
const struct tree_node *tree_as_written(const struct tree_node *node);

// Returns true if the node or anything below it is an alias or has a merge key.
bool tree_has_sharing(const struct tree_node *node);

// Returns true if the values are equal. The order of keys does not matter.
bool tree_equal(const struct tree_node *a, const struct tree_node *b);

// Write a value on one line, a whole document, or a text in double quotes.
void tree_write_value(FILE *out, const struct tree_node *node);
void tree_write_document(FILE *out, const struct tree_node *root);
void tree_write_quoted(FILE *out, const char *text);

// Returns a new empty map with the position of `at`.
struct tree_node *tree_empty_map(struct arena *arena, const struct tree_node *at);

// Appends a shallow copy of `entry` to a map or list.
void tree_append(struct arena *arena, struct tree_node *map, const struct tree_node *entry);

// "a list", "a map" or "a value".
const char *tree_kind_text(enum tree_kind kind);
