// `esi` of routes.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field esi_fields[] = {
    {.key = "enabled",
     SWITCH_AT(config_esi, enabled),
     .initial = "on",
     .help = "Whether responses with `Surrogate-Control: content=\"ESI/1.0\"` are processed."},
    {.key = "types",
     .type = SCHEMA_TEXT,
     LIST_AT(config_esi, types, type_count),
     .items_max = 64,
     .most = 255,
     .absent = "none",
     .help = "The media types that are processed even without `Surrogate-Control`. Magento needs "
             "`text/html`. One `*` stands for any text."},
    {.key = "max-depth",
     COUNT_AT(config_esi, max_depth, 1, 32),
     .initial = "5",
     .help = "The maximum nesting of includes. Deeper ones are left out."},
    {.key = "max-includes",
     COUNT_AT(config_esi, max_includes, 1, 4096),
     .initial = "256",
     .help = "The most includes in a page and its fragments. The rest are left out."},
    {.key = "max-size",
     SIZE_AT(config_esi, max_bytes, 1, 1024 * MEBI),
     .initial = "16MiB",
     .help = "The maximum uncompressed size of all fragments of a page together."},
};

const struct schema_record schema_esi = {.name = "esi",
                                         .path = "routes[].esi",
                                         RECORD(config_esi, esi_fields),
                                         .scalar = true,
                                         .help = "Edge Side Includes."};
