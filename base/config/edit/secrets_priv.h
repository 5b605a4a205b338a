// Finds the parts of a text that config_mask() hides.
#pragma once

#include "base/config/edit/secrets.h"
#include "base/config/tree_priv.h"

// A hidden value or comment.
struct secret {
    uint32_t start, end;          // bytes of the text
    const struct tree_node *node; // NULL: a comment, from after its `#`
    struct secret *next;          // in the order of the text
};

// All memory belongs to the arena.
struct secrets {
    struct span text;
    const struct tree_node *root;
    uint8_t *uses; // by the offset of a value: the kinds of keys that use it
    struct secret *first;
};

// Returns false if the text is not a YAML map.
bool secrets_find(struct span text, struct arena *arena, struct secrets *secrets);

// Returns true if the value, which may be an alias, is one of the secrets.
bool secrets_hides(const struct secrets *secrets, const struct tree_node *value);
// Returns true if the key of a map's entry is hidden. An item of a list has none.
bool secrets_hides_key(const struct secrets *secrets, const struct tree_node *entry);

// Returns the bytes of a value without the white space around them.
struct secret secrets_extent(struct span text, const struct tree_node *value);

bool secrets_is_mask(const struct tree_node *node);

// Returns true if the value is a mask or contains one.
bool secrets_has_mask(const struct tree_node *node);

// Returns the node that an alias refers to, or else the node itself.
const struct tree_node *secrets_definition(const struct tree_node *node);

// Masks the words of problems that quote a secret. `root` is NULL if the text is not YAML.
void secrets_mask_words(struct config_problems *problems, struct span text,
                        const struct tree_node *root, struct arena *arena);
