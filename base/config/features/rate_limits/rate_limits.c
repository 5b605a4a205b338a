#include "base/config/features/rate_limits/rate_limits.h"

#include "base/config/model/listeners.h"
#include "base/config/schema/schema_priv.h"

struct config_key_part config_key_part_parse(const char *text)
{
    static const char *const words[CONFIG_KEY_UNKNOWN] = {"address", "prefix", "host",    "path",
                                                          "user",    "claim:", "header:", "last:",
                                                          "cookie:", "query:", "server"};
    for (uint32_t kind = 0; kind < CONFIG_KEY_UNKNOWN; kind++) {
        size_t length = strlen(words[kind]);
        if (strncmp(text, words[kind], length) != 0)
            continue;
        const char *name = text + length;
        bool named = kind >= CONFIG_KEY_CLAIM && kind <= CONFIG_KEY_QUERY;
        if (named == (name[0] != '\0') && !strpbrk(name, " \n;="))
            return (struct config_key_part){(enum config_key_kind)kind,
                                            span_of(name, strlen(name))};
    }
    return (struct config_key_part){.kind = CONFIG_KEY_UNKNOWN};
}

bool config_limit_needs_identity(const struct config_rate_limit *limit)
{
    for (uint32_t i = 0; i < limit->key_count; i++) {
        if (config_key_is_identity(config_key_part_parse(limit->key[i]).kind))
            return true;
    }
    return false;
}

struct ip_prefix config_key_network(const struct config_rate_limit *limit,
                                    enum config_key_kind kind, const struct ip_address *address)
{
    bool v4 = ip_is_v4(address);
    uint32_t length = v4 ? limit->prefix_ipv4 : limit->prefix_ipv6;
    if (length == 0 && kind == CONFIG_KEY_PREFIX)
        length = v4 ? 24 : 48;
    else if (length == 0)
        length = v4 ? 32 : 64;
    struct ip_prefix network = {*address, (uint8_t)(v4 ? 96 + length : length)};
    if (network.length < 128)
        network.address = ip_prefix_edge(&network, false);
    return network;
}

bool config_key_address_parse(const struct config_rate_limit *limit, enum config_key_kind kind,
                              struct span value, struct ip_address *address)
{
    char text[IP_TEXT_SIZE] = "";
    if (value.size == 0 || value.size >= sizeof(text))
        return false;
    memcpy(text, value.data, value.size);
    struct ip_prefix network;
    if (ip_prefix_parse(text, &network) != ERROR_NONE)
        return ip_parse(text, address) == ERROR_NONE;
    *address = network.address;
    return network.length == config_key_network(limit, kind, &network.address).length;
}

bool config_key_values_parse(const struct config_rate_limit *limit, const char *text,
                             struct config_key_value *values)
{
    for (uint32_t i = 0; i < limit->key_count; i++) {
        size_t size = i + 1 < limit->key_count ? strcspn(text, " ") : strlen(text);
        enum config_key_kind kind = config_key_part_parse(limit->key[i]).kind;
        values[i] = (struct config_key_value){.text = span_of(text, size)};
        if (size == 0 ||
            (config_key_is_address(kind) &&
             !config_key_address_parse(limit, kind, values[i].text, &values[i].address)))
            return false;
        text += size + (text[size] == ' ');
    }
    return text[0] == '\0';
}

uint32_t config_quota_burst(const struct config_rate_limit *limit, const struct config_quota *quota)
{
    if (limit->algorithm == CONFIG_LIMIT_CONCURRENT)
        return quota->max_concurrent;
    if (quota->burst > 0)
        return quota->burst;
    return limit->algorithm == CONFIG_LIMIT_LEAKY_BUCKET ? 1 : quota->rate.count;
}

const char *config_limit_algorithm_text(enum config_limit_algorithm algorithm)
{
    return schema_words_limit_algorithm[algorithm];
}

bool config_limit_is_l4(const struct config *config, const struct config_rate_limit *limit)
{
    uint32_t index = (uint32_t)(limit - config->rate_limits);
    for (uint32_t i = 0; i < config->port_count; i++) {
        if (config_has_index(config->ports[i].punt.rate_limits,
                             config->ports[i].punt.rate_limit_count, index))
            return true;
    }
    for (uint32_t i = 0; i < config->vip_count; i++) {
        if (config_has_index(config->vips[i].rate_limits, config->vips[i].rate_limit_count, index))
            return true;
    }
    for (uint32_t i = 0; i < config->pool_count; i++) {
        if (config_has_index(config->pools[i].rate_limits, config->pools[i].rate_limit_count,
                             index))
            return true;
    }
    return false;
}
