// YAML anchors, aliases and merge keys, resolved while tree.c builds a tree.
//
// An alias becomes a copy of the anchored node that shares its children. Readers of the tree see
// the expanded document, so its size and depth are bounded as if the aliases were written out.
#pragma once

#include "base/config/tree_priv.h"

#define MERGE_KEYS_MAX 64 // of a map that has a merge key, after merging

struct tree_anchor {
    const char *name;
    const struct tree_node *node;
    bool complete;   // the end of the node has been read
    uint32_t height; // levels of maps and lists in the node
    uint64_t size;   // approximate bytes of the node, written out
};

struct anchors {
    struct arena *arena;              // borrowed
    struct config_problems *problems; // borrowed
    void *by_name;                    // tsearch(3) tree of struct tree_anchor
    uint64_t expanded;                // bytes that aliases have added so far
    uint64_t expanded_max;
};

void anchors_fini(struct anchors *anchors);

// Gives `node` an anchor, which hides an earlier one of the same name.
void anchors_define(struct anchors *anchors, const char *name, struct tree_node *node);

// Notes that the end of a node has been read, and applies its merge keys.
void anchors_complete(struct anchors *anchors, struct tree_node *node);

// Turns `node`, which is `depth` levels deep, into the value of the anchor `name`. Returns false
// after reporting a problem.
bool anchors_resolve(struct anchors *anchors, const char *name, uint32_t depth,
                     struct tree_node *node);
