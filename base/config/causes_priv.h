// Where a list of problems keeps their causes.
#pragma once

#include "base/config/causes.h"
#include "base/config/tree_priv.h"

// The memory behind config_problems.items.
struct problem_store {
    struct config_problem items[CONFIG_PROBLEMS_MAX]; // first
    struct stored_cause {
        const char *message; // of its problem, which sorting may move
        const char *code;
        char key[CONFIG_PATH_SIZE];
    } causes[CONFIG_PROBLEMS_MAX];
};

// Call it when the messages are final, and the positions are still those of `root`.
void causes_find(struct config_problems *problems, const struct tree_node *root);
