// The block lists of one configuration, read from their files into one immutable set. Reading a
// million lines takes about a second, so a running data plane does it on a separate thread.
#pragma once

#include <stdio.h>

#include "base/config/model/model.h"
#include "base/os/file_stamp.h"
#include "dataplane/ban/prefix_set.h"

#define BLOCK_LIST_ENTRIES_MAX 16000000U // of all lists together

struct block_list_file {
    const char *path; // borrowed from the configuration
    uint32_t entries;
    struct file_stamp stamp;
};

struct block_lists {
    const struct config *config; // held
    struct prefix_set listed, exempt;
    uint32_t file_count;
    struct block_list_file files[CONFIG_BLOCK_LISTS_MAX];
    struct block_lists *next; // among the retired lists of a struct bans
};

// Adds the entries of one list to `set`, and sets `*entries` to their number. On an error, `errbuf`
// has "NAME:LINE: message".
enum error block_list_parse(FILE *input, const char *name, struct prefix_set *set,
                            uint32_t *entries, char *errbuf);

// Reads all lists of the configuration. On an error, `errbuf` has a message.
enum error block_lists_load(const struct config *config, struct block_lists **lists, char *errbuf);
void block_lists_destroy(struct block_lists *lists); // NULL is allowed

// Returns true if loading `config` would give the same result. NULL stands for no lists.
bool block_lists_are_current(const struct block_lists *lists, const struct config *config);

static inline bool block_lists_contain(const struct block_lists *lists,
                                       const struct ip_address *address)
{
    return prefix_set_contains(&lists->listed, address) &&
           !prefix_set_contains(&lists->exempt, address);
}
