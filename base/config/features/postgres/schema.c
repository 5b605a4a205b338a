// `postgres` of routes.
#include "base/config/schema/schema_table_priv.h"

#define NAMES_MAX 4096

const char *const schema_words_postgres_role[] = {"primary", "replica", "any", NULL};
static const char *const words_read_only[] = {"any", "on", "off", NULL};
static const char *const words_shard_by[] = {"none",        "database", "user",
                                             "application", "option",   NULL};

static const struct schema_field postgres_fields[] = {
    {.key = "databases",
     .type = SCHEMA_TEXT,
     LIST_AT(config_route_postgres, databases, database_count),
     .condition = true,
     .items_max = NAMES_MAX,
     .most = CONFIG_POSTGRES_NAME_MAX,
     .absent = "any",
     .help = "Database names, of which one must match."},
    {.key = "users",
     .type = SCHEMA_TEXT,
     LIST_AT(config_route_postgres, users, user_count),
     .condition = true,
     .items_max = NAMES_MAX,
     .most = CONFIG_POSTGRES_NAME_MAX,
     .absent = "any",
     .help = "User names, of which one must match."},
    {.key = "applications",
     .type = SCHEMA_TEXT,
     LIST_AT(config_route_postgres, applications, application_count),
     .condition = true,
     .items_max = NAMES_MAX,
     .most = CONFIG_POSTGRES_NAME_MAX,
     .absent = "any",
     .help = "Values of `application_name`, of which one must match."},
    {.key = "read-only",
     WORD_AT(config_route_postgres, read_only, words_read_only),
     .initial = "any",
     .help = "`on`: only sessions that start with `default_transaction_read_only` turned on. "
             "`off`: only the others."},
    {.key = "shard-by",
     WORD_AT(config_route_postgres, shard_by, words_shard_by),
     .initial = "none",
     .help = "The value whose consistent hash selects a backend of `split`. A session without "
             "this value does not match the route."},
    {.key = "shard-option",
     .type = SCHEMA_TEXT,
     AT(config_route_postgres, shard_option),
     .most = CONFIG_POSTGRES_NAME_MAX,
     .absent = "none",
     .help = "The name of the setting for `shard-by: option`, such as `app.tenant`."},
};

const struct schema_record schema_route_postgres = {
    .name = "route-postgres",
    .path = "routes[].postgres",
    RECORD(config_route_postgres, postgres_fields),
    .help = "Conditions on the start-up message of a PostgreSQL session "
            "(docs/topics/postgres.md)."};
