// The importer for keepalived.conf(5). The translation marks each statement that it uses, and the
// others are reported at the end.
#pragma once

#include "base/wire/ip.h"
#include "controlplane/import/import_priv.h"

struct keepalived_statement {
    struct import_place place;
    const char **words; // the keyword first; ends with NULL
    uint32_t word_count;
    struct keepalived_statement *parent, *children, *last_child, *next;
    bool used;
};

// parse.c

// Returns a statement whose children are the top level of all files.
struct keepalived_statement *keepalived_parse(struct import *import, struct import_file *files);
// Splits a line into words, without its comment. `line` stays unchanged.
json_t *keepalived_split(struct import *import, const char *line);

// statement.c

// Returns the word at `index`, or "". `statement` may be NULL.
const char *keepalived_word(const struct keepalived_statement *statement, uint32_t index);
// Returns the first statement from `from` on that has this keyword, or NULL. It marks it as used.
struct keepalived_statement *keepalived_next(struct keepalived_statement *from,
                                             const char *keyword);
// Returns the last child with this keyword, or NULL. `block` may be NULL.
struct keepalived_statement *keepalived_child(const struct keepalived_statement *block,
                                              const char *keyword);
// The same, but searches the enclosing blocks too.
struct keepalived_statement *keepalived_inherit(const struct keepalived_statement *block,
                                                const char *keyword);
// Returns the number at `index` times `scale`, or `absent` if there is none. Reports a bad number.
uint64_t keepalived_number(struct import *import, const struct keepalived_statement *statement,
                           uint32_t index, uint32_t scale, uint64_t absent);
// Reads an address with an optional prefix length. Reports a bad one, and returns false.
bool keepalived_address(struct import *import, const struct keepalived_statement *statement,
                        uint32_t index, struct ip_prefix *address);
void keepalived_report(struct import *import, const struct keepalived_statement *statement,
                       enum import_kind kind, const char *text);

#define KEEPALIVED_EACH(child, block, keyword)                                                \
    for (struct keepalived_statement * (child) = keepalived_next((block)->children, keyword); \
         (child); (child) = keepalived_next((child)->next, keyword))

// checks.c: returns the `health` section for a `real_server` with this port. It may be empty.
json_t *keepalived_health(struct import *import, const struct keepalived_statement *server,
                          uint64_t port);

// services.c: translates each `virtual_server` into a pool and its VIPs.
void keepalived_translate_services(struct import *import, const struct keepalived_statement *root);

// election.c: adds to `vrrp`, for the first instance. `own_interfaces` is the set of those that
// Weir tracks by itself. The function adds to it.
void keepalived_translate_election(struct import *import, const struct keepalived_statement *first,
                                   json_t *own_interfaces);

// network.c: writes `vrrp`, and the `ports` that the pools and VIPs need.
void keepalived_translate_network(struct import *import, const struct keepalived_statement *root);
