#include "controlplane/health/check_types.h"

#include "controlplane/health/probe_priv.h"

extern const struct check_type check_postgres;

static const struct check_type by_socket = {.driver = &probe_socket_driver};
static const struct check_type by_curl = {.driver = &probe_curl_driver};

static const struct check_type *const types[CONFIG_HEALTH_CHECKS] = {
    [CONFIG_HEALTH_NONE] = &(const struct check_type){0},
    [CONFIG_HEALTH_TCP] = &by_socket,
    [CONFIG_HEALTH_UDP] = &by_socket,
    [CONFIG_HEALTH_TLS] = &by_curl,
    [CONFIG_HEALTH_HTTP] = &by_curl,
    [CONFIG_HEALTH_HTTPS] = &by_curl,
    [CONFIG_HEALTH_GRPC] = &by_curl,
    [CONFIG_HEALTH_GRPCS] = &by_curl,
    [CONFIG_HEALTH_SCRIPT] = &(const struct check_type){.driver = &probe_script_driver},
    [CONFIG_HEALTH_POSTGRES] = &check_postgres,
};

const struct check_type *check_type_of(enum config_health_check check)
{
    return types[check];
}
