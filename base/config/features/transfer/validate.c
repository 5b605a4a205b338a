// Checks `log.forward` and `log.delay-topics`.
#include <string.h>

#include "base/config/files.h"
#include "base/config/model/log_rights.h"
#include "base/config/validate/validate_priv.h"

static bool is_internal(const char *topic)
{
    return strcmp(topic, "__consumer_offsets") == 0 || strcmp(topic, "__weir_delayed") == 0;
}

static void check_topic(struct reader *reader, char *const *field, const void *record, bool pattern)
{
    const char *name = *field;
    if (!name)
        return;
    const char *rest = name + strspn(name, PLAIN_CHARACTERS);
    if ((*rest && !(pattern && strcmp(rest, "*") == 0)) || strcmp(name, ".") == 0 ||
        strcmp(name, "..") == 0)
        complain(reader, validate_node_of(reader, field, record),
                 "not a topic name\nuse ASCII letters, digits, `.`, `_` and `-`%s",
                 pattern ? ", and `*` only at the end" : "");
    else if (is_internal(name))
        complain(reader, validate_node_of(reader, field, record),
                 "this topic is internal\nname another topic");
}

static void check_brokers(struct reader *reader, const struct config_forwarder *forwarder)
{
    const struct config_endpoint *own = &reader->config->log.address;
    for (uint32_t i = 0; i < forwarder->broker_count; i++) {
        const struct config_endpoint *broker = &forwarder->brokers[i];
        if (broker->path)
            complain(reader, validate_node_of(reader, broker, forwarder),
                     "a broker cannot be a Unix socket\nwrite HOST:PORT");
        else if (!broker->host && broker->port > 0 && broker->port == own->port &&
                 memcmp(&broker->address, &own->address, sizeof(own->address)) == 0)
            complain(reader, validate_node_of(reader, broker, forwarder),
                     "this is the log's own address\nname a broker of another cluster");
    }
}

static void check_forwarder(struct reader *reader, const struct config_forwarder *forwarder)
{
    check_brokers(reader, forwarder);
    check_topic(reader, &forwarder->topic_prefix, forwarder, false);
    for (uint32_t i = 0; i < forwarder->topic_count; i++)
        check_topic(reader, &forwarder->topics[i], forwarder, true);
    if (forwarder->tls == CONFIG_ON || validate_is_bad(reader, &forwarder->tls))
        return;
    if (forwarder->sasl.user && forwarder->sasl.mechanism == CONFIG_FORWARDER_PLAIN &&
        !validate_is_bad(reader, &forwarder->sasl.mechanism))
        complain(reader, validate_node_of(reader, &forwarder->sasl.mechanism, forwarder),
                 "`plain` would send the password unencrypted\nadd `tls: on`, or use SCRAM");
    if (forwarder->ca_file)
        warn(reader, validate_node_of(reader, &forwarder->ca_file, forwarder),
             "`ca-file` has no effect without TLS\nadd `tls: on`");
    if (forwarder->certificate_file)
        warn(reader, validate_node_of(reader, &forwarder->certificate_file, forwarder),
             "`certificate-file` has no effect without TLS\nadd `tls: on`");
}

static bool may_write(const struct config_log_user *user, const char *topic)
{
    return config_log_user_may(user, CONFIG_RIGHT_WRITE, CONFIG_TOPIC, span_of_string(topic));
}

// A record in a delay topic is a write to its target.
static void check_delay_rights(struct reader *reader, const struct config_delay_topic *delay)
{
    const struct config_log *log = &reader->config->log;
    for (uint32_t i = 0; delay->topic && delay->target && i < log->user_count; i++) {
        const struct config_log_user *user = &log->users[i];
        if (may_write(user, delay->topic) && !may_write(user, delay->target))
            complain(reader, validate_node_of(reader, &delay->target, delay),
                     "user %s may write to the delay topic but not to its target\n"
                     "give the user both rights, or neither",
                     user->name);
    }
}

static void check_delay_topic(struct reader *reader, const struct config_delay_topic *delay)
{
    const struct config_log *log = &reader->config->log;
    check_topic(reader, &delay->topic, delay, false);
    check_topic(reader, &delay->target, delay, false);
    for (uint32_t i = 0; i < log->delay_topic_count; i++) {
        const struct config_delay_topic *other = &log->delay_topics[i];
        if (!other->topic)
            continue;
        if (delay->target && strcmp(delay->target, other->topic) == 0)
            return complain(reader, validate_node_of(reader, &delay->target, delay),
                            "the target is a delay topic\nname an ordinary topic");
        if (other < delay && delay->topic && strcmp(delay->topic, other->topic) == 0)
            return complain(reader, validate_node_of(reader, &delay->topic, delay),
                            "duplicate delay topic\na delay topic has one target; remove one");
    }
}

static void validate_transfer(struct reader *reader)
{
    const struct config_log *log = &reader->config->log;
    struct named names[CONFIG_FORWARDERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < log->forwarder_count && i < CONFIG_FORWARDERS_MAX; i++) {
        const struct config_forwarder *forwarder = &log->forwarders[i];
        check_forwarder(reader, forwarder);
        if (forwarder->name[0])
            names[count++] = (struct named){forwarder->name, strlen(forwarder->name),
                                            validate_node_of(reader, forwarder->name, forwarder)};
    }
    validate_refuse_twice(reader, names, count, "duplicate forwarder", "rename one of the two");
    for (uint32_t i = 0; i < log->delay_topic_count; i++)
        check_delay_topic(reader, &log->delay_topics[i]);
    // A pattern that was refused is missing from its list.
    bool is_whole = reader->problems->count == 0;
    for (uint32_t i = 0; is_whole && i < log->delay_topic_count; i++)
        check_delay_rights(reader, &log->delay_topics[i]);
}

static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    const struct config_log *log = &config->log;
    for (uint32_t i = 0; i < log->forwarder_count; i++) {
        const struct config_forwarder *forwarder = &log->forwarders[i];
        config_offer_input(walk, &forwarder->sasl.password_file, forwarder, "sasl.password-file");
        if (forwarder->tls != CONFIG_ON)
            continue;
        config_offer_dated(walk, &forwarder->ca_file, forwarder, "ca-file", CONFIG_DATES_CA);
        config_offer_dated(walk, &forwarder->certificate_file, forwarder, "certificate-file",
                           CONFIG_DATES_CHAIN);
    }
}

const struct config_feature config_feature_transfer = {
    .validate = validate_transfer,
    .visit_files = visit_files,
};
