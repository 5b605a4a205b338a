// The keys of rate limits, as the configuration and weirctl write them.
#pragma once

#include "base/bytes/span.h"
#include "base/config/model/model.h"

enum config_key_kind {
    CONFIG_KEY_ADDRESS,
    CONFIG_KEY_PREFIX,
    CONFIG_KEY_HOST,
    CONFIG_KEY_PATH,
    CONFIG_KEY_USER,
    CONFIG_KEY_CLAIM,
    CONFIG_KEY_HEADER,
    CONFIG_KEY_LAST, // the last value of a header that is a list
    CONFIG_KEY_COOKIE,
    CONFIG_KEY_QUERY,
    CONFIG_KEY_SERVER,
    CONFIG_KEY_UNKNOWN,
};

// One item of `key`.
struct config_key_part {
    enum config_key_kind kind;
    struct span name; // of the claim, header, cookie or query parameter; borrowed
};

// What a client has for one part: an address, or else text.
struct config_key_value {
    struct ip_address address;
    struct span text; // borrowed
};

static inline bool config_key_is_address(enum config_key_kind kind)
{
    return kind == CONFIG_KEY_ADDRESS || kind == CONFIG_KEY_PREFIX;
}

static inline bool config_key_is_identity(enum config_key_kind kind)
{
    return kind == CONFIG_KEY_USER || kind == CONFIG_KEY_CLAIM;
}

// Returns true if the key has `user` or a claim. The limit then applies after authentication.
bool config_limit_needs_identity(const struct config_rate_limit *limit);

// Parses "address" or "header:X-Api-Key".
struct config_key_part config_key_part_parse(const char *text);

// Returns the network that a part of this kind counts an address under.
struct ip_prefix config_key_network(const struct config_rate_limit *limit,
                                    enum config_key_kind kind, const struct ip_address *address);

// Parses an address, or exactly the network that one is counted under.
bool config_key_address_parse(const struct config_rate_limit *limit, enum config_key_kind kind,
                              struct span value, struct ip_address *address);

// Parses `limit->key_count` values, separated by spaces. The last value is the
// rest of the text. Returns false if a value is missing or an address is invalid.
bool config_key_values_parse(const struct config_rate_limit *limit, const char *text,
                             struct config_key_value *values);

// Returns the units that may pass at once.
uint32_t config_quota_burst(const struct config_rate_limit *limit,
                            const struct config_quota *quota);

// Writes "100/m" and returns `out`.
#define CONFIG_RATE_TEXT_SIZE 24
const char *config_rate_format(const struct config_rate *rate, char *out);

const char *config_limit_algorithm_text(enum config_limit_algorithm algorithm);

// Returns true if a VIP or a pool names the limit. The packet plane then applies it.
bool config_limit_is_l4(const struct config *config, const struct config_rate_limit *limit);

static inline bool config_limit_counts_traffic(const struct config_rate_limit *limit)
{
    return limit->unit == CONFIG_LIMIT_UNIT_PACKETS || limit->unit == CONFIG_LIMIT_UNIT_BYTES;
}

static inline bool config_has_limit_store(const struct config *config)
{
    return config->rate_limit_store.interval_ns > 0;
}

// Returns true if nodes share the limit's counts through the store.
static inline bool config_limit_is_shared(const struct config *config,
                                          const struct config_rate_limit *limit)
{
    return config_has_limit_store(config) && limit->scope != CONFIG_LIMIT_SCOPE_NODE &&
           !config_limit_is_l4(config, limit);
}
