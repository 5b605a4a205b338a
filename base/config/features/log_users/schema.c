// `log.users`: who may connect to the log, with which rights and quotas.
#include "base/config/schema/schema_table_priv.h"
#include "base/wire/scram.h"

#define PATTERNS(right)                                                                   \
    .key = #right, .type = SCHEMA_TEXT, LIST_AT(config_log_rights, right, right##_count), \
    .items_max = 256, .least = 1, .most = 255, .absent = "none"

static const struct schema_field topic_fields[] = {
    {PATTERNS(describe),
     .help = "Topics whose partitions, offsets and settings the user may see, but not their "
             "records. Every other right includes this one."},
    {PATTERNS(read), .help = "Topics that the user may consume and commit offsets for."},
    {PATTERNS(write), .help = "Topics that the user may produce to."},
    {PATTERNS(admin),
     .help = "Topics that the user may create, alter, trim and delete, and also read and write."},
};

static const struct schema_record topic_rights = {
    .name = "topic-rights",
    .path = "log.users[].topics",
    RECORD(config_log_rights, topic_fields),
    .help = "A user's rights on topics. Each item is a name, or a prefix followed by `*`."};

static const struct schema_field group_fields[] = {
    {PATTERNS(describe), .help = "Groups whose members and committed offsets the user may see."},
    {PATTERNS(read), .help = "Groups that the user may join, describe and commit offsets in."},
    {PATTERNS(admin),
     .help = "Groups that the user may delete or delete offsets of. Includes `read`."},
};

static const struct schema_record group_rights = {
    .name = "group-rights",
    .path = "log.users[].groups",
    RECORD(config_log_rights, group_fields),
    .help =
        "A user's rights on consumer groups. Each item is a name, or a prefix followed by `*`."};

static const struct schema_field user_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_log_user, name),
     .required = true,
     .help = "The SASL user name. The user `anonymous` has no credentials, and gives its rights to "
             "clients that do not authenticate."},
    {.key = "verifiers",
     .type = SCHEMA_TEXT,
     LIST_AT(config_log_user, verifiers, verifier_count),
     .secret = SCHEMA_SECRET,
     .items_max = SCRAM_HASHES,
     .least = 1,
     .most = SCRAM_TEXT_SIZE - 1,
     .absent = "no password",
     .help = "The password as SCRAM verifiers, one for each mechanism. `weirctl log password` "
             "prints them. PLAIN is checked against the first one."},
    {.key = "certificate-subject",
     .type = SCHEMA_TEXT,
     AT(config_log_user, subject),
     .least = 1,
     .most = CONFIG_LOG_SUBJECT_MAX,
     .absent = "no certificate",
     .help = "A client whose certificate has exactly this subject is this user without SASL. "
             "`openssl x509 -noout -subject -nameopt RFC2253` prints a subject."},
    {.key = "topics",
     RECORD_AT(config_log_user, topics, &topic_rights),
     .absent = "no rights",
     .help = "The user's rights on topics."},
    {.key = "groups",
     RECORD_AT(config_log_user, groups, &group_rights),
     .absent = "no rights",
     .help = "The user's rights on consumer groups."},
    {.key = "produce-rate",
     SIZE_AT(config_log_user, produce_rate_bytes, KIBI, TEBI),
     .absent = "no quota",
     .help = "The bytes of records per second that the user may produce on a node."},
    {.key = "fetch-rate",
     SIZE_AT(config_log_user, fetch_rate_bytes, KIBI, TEBI),
     .absent = "no quota",
     .help =
         "The bytes of records per second that all connections of the user to a node may fetch."},
};

const struct schema_record schema_log_user = {
    .name = "log-user",
    .path = "log.users[]",
    RECORD(config_log_user, user_fields),
    .help = "A user of the log. A reload applies changes to open connections too."};
