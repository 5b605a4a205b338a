// Evaluates the rights of a user of the log.
#pragma once

#include "base/bytes/span.h"
#include "base/config/features/log_users/model.h"

enum config_right {
    CONFIG_RIGHT_DESCRIBE, // also follows from any other right
    CONFIG_RIGHT_READ,
    CONFIG_RIGHT_WRITE,
    CONFIG_RIGHT_ADMIN, // includes all others
};

enum config_resource {
    CONFIG_TOPIC,
    CONFIG_GROUP,
};

static inline bool config_patterns_match(char *const *patterns, uint32_t count, struct span name)
{
    for (uint32_t i = 0; i < count; i++) {
        size_t size = strcspn(patterns[i], "*");
        bool is_prefix = patterns[i][size] == '*' && name.size >= size;
        if (span_equal(span_of(patterns[i], size), is_prefix ? span_of(name.data, size) : name))
            return true;
    }
    return false;
}

// Only the pattern `*` matches the empty name, which therefore stands for all topics or groups.
static inline bool config_log_user_may(const struct config_log_user *user, enum config_right right,
                                       enum config_resource resource, struct span name)
{
    const struct config_log_rights *has = resource == CONFIG_TOPIC ? &user->topics : &user->groups;
    bool any = right == CONFIG_RIGHT_DESCRIBE;
    return ((any || right == CONFIG_RIGHT_WRITE) &&
            config_patterns_match(has->write, has->write_count, name)) ||
           ((any || right == CONFIG_RIGHT_READ) &&
            config_patterns_match(has->read, has->read_count, name)) ||
           (any && config_patterns_match(has->describe, has->describe_count, name)) ||
           config_patterns_match(has->admin, has->admin_count, name);
}
