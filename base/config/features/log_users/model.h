// The model of the log's users and their rights. Include model.h.
#pragma once

#include "base/config/model/model_common.h"

#define CONFIG_LOG_USERS_MAX   4096
#define CONFIG_LOG_SUBJECT_MAX 511         // bytes
#define CONFIG_LOG_ANONYMOUS   "anonymous" // the user of clients that do not authenticate

// Each pattern is a name, or a prefix followed by `*`.
struct config_log_rights {
    char **read, **write, **admin; // groups have no `write`
    uint32_t read_count, write_count, admin_count;
    char **describe;
    uint32_t describe_count;
};

struct config_log_user {
    char name[CONFIG_NAME_SIZE];
    char **verifiers; // see base/wire/scram.h; at most one for each mechanism
    uint32_t verifier_count;
    char *subject; // of the user's client certificate (RFC 4514), or NULL
    struct config_log_rights topics, groups;
    uint64_t produce_rate_bytes, fetch_rate_bytes; // per second; 0: no quota
};

extern const struct schema_record schema_log_user;
