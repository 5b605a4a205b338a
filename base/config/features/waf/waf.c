#include "base/config/features/waf/waf.h"

#include <stdlib.h>

#include "base/config/model/guards.h"

const struct config_http_route *config_waf_first_route(const struct config *config)
{
    for (uint32_t i = 0; i < config_route_variant_count(config); i++) {
        if (config_route_variant(config, i)->waf.mode != CONFIG_WAF_OFF)
            return config_route_variant(config, i);
    }
    return NULL;
}

// Returns 0 unless the text starts with an ID.
static uint32_t take_id(const char **text)
{
    size_t digits = strspn(*text, "0123456789");
    uint64_t id = digits > 0 ? strtoull(*text, NULL, 10) : 0;
    *text += digits;
    return id <= UINT32_MAX ? (uint32_t)id : 0;
}

bool config_waf_parse_ids(const char *text, uint32_t *first, uint32_t *last)
{
    *first = *last = take_id(&text);
    if (*text == '-') {
        text++;
        *last = take_id(&text);
    }
    return !*text && *first > 0 && *first <= *last;
}
