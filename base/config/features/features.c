#include "base/config/features/features.h"

#include <stddef.h>

#include "base/config/model/model.h"

#define FEATURE_ADDRESS(name) &config_feature_##name,
const struct config_feature *const config_features[] = {CONFIG_FEATURE_LIST(FEATURE_ADDRESS) NULL};

const struct config_feature *config_feature_of_guard(enum config_guard guard)
{
    CONFIG_FOR_EACH_FEATURE (each) {
        if ((*each)->guard == guard)
            return *each;
    }
    return NULL;
}

const struct config_feature *config_feature_of_protocol(uint32_t protocol)
{
    return protocol == CONFIG_STREAM_POSTGRES ? &config_feature_postgres : NULL;
}

const char *config_guard_name(enum config_guard guard)
{
    const struct config_feature *feature = config_feature_of_guard(guard);
    if (feature)
        return feature->guard_key;
    return guard == CONFIG_GUARD_DENY ? "deny" : "internal";
}

bool config_warn_of_change(const struct config *from, const struct config *to,
                           struct config_change_warning *warning)
{
    CONFIG_FOR_EACH_FEATURE (each) {
        if ((*each)->warn_of_change && (*each)->warn_of_change(from, to, warning))
            return true;
    }
    return false;
}
