// `log.forward` and `log.delay-topics`.
#include "base/config/schema/schema_table_priv.h"

static const char *const mechanisms[] = {"plain", "scram-sha-256", "scram-sha-512", NULL};
static const char *const refusals[] = {"retry", "skip", NULL};
static const char *const compressions[] = {"none", "gzip", "snappy", "lz4", "zstd", NULL};

static const struct schema_field sasl_fields[] = {
    {.key = "user",
     .type = SCHEMA_TEXT,
     AT(config_forwarder_sasl, user),
     .required = true,
     .least = 1,
     .most = 255,
     .help = "The user name."},
    {.key = "password-file",
     PATH_AT(config_forwarder_sasl, password_file),
     .required = true,
     .help = "A file whose first line is the password. Every reload reads it."},
    {.key = "mechanism",
     WORD_AT(config_forwarder_sasl, mechanism, mechanisms),
     .initial = "scram-sha-256",
     .help = "The SASL mechanism. `plain` sends the password itself, and needs `tls: on`."},
};

static const struct schema_record sasl = {.name = "forward-sasl",
                                          .path = "log.forward[].sasl",
                                          RECORD(config_forwarder_sasl, sasl_fields),
                                          .help = "How a forwarder authenticates to its target."};

static const struct schema_field forwarder_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_forwarder, name),
     .required = true,
     .help = "The name of the stored positions. A new name starts at the oldest records."},
    {.key = "brokers",
     .type = SCHEMA_ENDPOINT,
     LIST_AT(config_forwarder, brokers, broker_count),
     .required = true,
     .items_max = 32,
     .help = "The bootstrap brokers of the target cluster, each as `HOST:PORT`."},
    {.key = "topics",
     .type = SCHEMA_TEXT,
     LIST_AT(config_forwarder, topics, topic_count),
     .required = true,
     .items_max = 1024,
     .least = 1,
     .most = CONFIG_TOPIC_NAME_MAX,
     .help = "The topics to forward. A `*` at the end of a name matches any suffix. Internal "
             "topics are never forwarded."},
    {.key = "topic-prefix",
     .type = SCHEMA_TEXT,
     AT(config_forwarder, topic_prefix),
     .least = 1,
     .most = 128,
     .absent = "topics keep their names",
     .help = "A prefix for each topic's name in the target."},
    {.key = "hold-retention",
     SWITCH_AT(config_forwarder, hold_retention),
     .initial = "on",
     .help = "Keep records from retention and compaction until they are forwarded. A long outage "
             "of the target can then fill the log. With `off`, such records are lost and counted."},
    {.key = "on-refused",
     WORD_AT(config_forwarder, on_refused, refusals),
     .initial = "retry",
     .help = "What happens to a record that the target refuses as too large or invalid. With "
             "`retry`, its partition waits until the target accepts it. With `skip`, the record is "
             "logged, counted and left out."},
    {.key = "compression",
     WORD_AT(config_forwarder, compression, compressions),
     .initial = "lz4",
     .help = "The compression of the forwarded batches."},
    {.key = "tls",
     SWITCH_AT(config_forwarder, tls),
     .initial = "off",
     .help = "Use TLS to the brokers, and verify their certificates and names."},
    {.key = "ca-file",
     PATH_AT(config_forwarder, ca_file),
     .absent = "the system's CAs",
     .help = "A PEM file of the CAs that verify the brokers."},
    {.key = "certificate-file",
     PATH_AT(config_forwarder, certificate_file),
     .absent = "no client certificate",
     .help = "A PEM file with a client certificate and its key."},
    {.key = "sasl",
     RECORD_AT(config_forwarder, sasl, &sasl),
     .absent = "no authentication",
     .help = "The SASL credentials for the target."},
};

const struct schema_record schema_forwarder = {
    .name = "forwarder",
    .path = "log.forward[]",
    RECORD(config_forwarder, forwarder_fields),
    .help = "Sends topics to a Kafka cluster, at least once and in partition order; see "
            "[forwarding.md](../topics/forwarding.md)."};

static const struct schema_field delay_fields[] = {
    {.key = "topic",
     .type = SCHEMA_TEXT,
     AT(config_delay_topic, topic),
     .required = true,
     .least = 1,
     .most = CONFIG_TOPIC_NAME_MAX,
     .help = "The topic to which clients produce records with a `deliver-at` header."},
    {.key = "target",
     .type = SCHEMA_TEXT,
     AT(config_delay_topic, target),
     .required = true,
     .least = 1,
     .most = CONFIG_TOPIC_NAME_MAX,
     .help = "The topic in which each record appears when it is due."},
};

const struct schema_record schema_delay_topic = {
    .name = "delay-topic",
    .path = "log.delay-topics[]",
    RECORD(config_delay_topic, delay_fields),
    .help = "A topic that holds each record until it is due."};
