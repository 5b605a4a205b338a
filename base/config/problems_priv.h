// Collecting what is wrong with a file, from inside the room.
#pragma once

#include "base/config/config.h"

// `format` gives the message and, after one newline, the remedy. What is formatted into it must not
// bring newlines of its own. `words` may be NULL; it is cut and made printable. If `problems` is
// NULL, the problem is dropped.
__attribute__((format(printf, 5, 6))) void problems_add(struct config_problems *problems,
                                                        uint32_t line, uint32_t column,
                                                        const char *words, const char *format, ...);

// Masks the problem's words, and the parts that its format has marked with CONFIG_QUOTE().
void problem_mask(struct config_problem *problem);

// Sets the rank of the problems from index `first` on.
void problems_rank(struct config_problems *problems, uint32_t first, enum config_problem_rank rank);

// Sorts the problems by rank, and then in the order of the file.
void problems_sort(struct config_problems *problems);

// Adds the problems of `from` that `into` does not have yet.
void problems_merge(struct config_problems *into, const struct config_problems *from);

// Adds a problem that names a character such as a non-breaking space, if a line with a problem has
// one.
void problems_explain_lookalikes(struct config_problems *problems, struct span text);

struct tree_node;

// Sets each problem's code and key. Call it while the positions are still those of `root`.
void problems_identify(struct config_problems *problems, const struct tree_node *root);
