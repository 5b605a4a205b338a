// Translates a forwarder's configuration into librdkafka's.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash/siphash.h"
#include "base/os/file.h"
#include "base/os/monitor_client.h"
#include "storage/transfer/sender_priv.h"

#define SCRAM_FIXED_VERSION 0x020601ff // 2.6.1

static const char *const fixed[][2] = {
    {"client.id", "weir"},
    {"enable.idempotence", "true"},
    // The producer stops at the first batch that fails, instead of sending later ones past it.
    {"enable.gapless.guarantee", "true"},
    {"message.timeout.ms", "0"},
    {"linger.ms", "1"},
    {"socket.nagle.disable", "true"},
    {"socket.keepalive.enable", "true"},
    // The target decides which record is too large. `batch.size` still limits batches to 1 MB.
    {"message.max.bytes", "1000000000"},
    // The sender applies lower limits of its own, which are fair to the partitions.
    {"queue.buffering.max.kbytes", "1048576"},
    {"queue.buffering.max.messages", "10000000"},
    {"sticky.partitioning.linger.ms", "0"}, // or records without a key bypass the partitioner
    {"topic.metadata.propagation.max.ms", "2000"},
    {"reconnect.backoff.max.ms", "5000"},
    {"log.thread.name", "false"},
};

static void add_to_digest(struct sender_settings *settings, struct span bytes)
{
    const struct siphash_key key = {.k0 = settings->digest};
    settings->digest = siphash24(key, bytes.data, bytes.size);
}

static enum error set(struct sender_settings *settings, const char *name, const char *value,
                      char *errbuf)
{
    add_to_digest(settings, span_of_string(name));
    add_to_digest(settings, span_of_string(value));
    return rd_kafka_conf_set(settings->conf, name, value, errbuf, ERRBUF_SIZE) ? ERROR_UNSUPPORTED
                                                                               : ERROR_NONE;
}

static enum error set_brokers(struct sender_settings *settings,
                              const struct config_forwarder *config, char *errbuf)
{
    char *list = NULL, address[IP_TEXT_SIZE];
    size_t size;
    FILE *out = open_memstream(&list, &size);
    for (uint32_t i = 0; out && i < config->broker_count; i++) {
        const struct config_endpoint *broker = &config->brokers[i];
        const char *host = broker->host ? broker->host : ip_format(&broker->address, address);
        fprintf(out, strchr(host, ':') ? "%s[%s]:%u" : "%s%s:%u", i ? "," : "", host, broker->port);
    }
    enum error error = out && fclose(out) == 0
                           ? set(settings, "bootstrap.servers", list, errbuf)
                           : error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    free(list);
    return error;
}

// Sets `name` to the path, or with `first_line` to the first line of the file.
static enum error set_file(struct sender_settings *settings, const char *name, const char *path,
                           bool first_line, char *errbuf)
{
    size_t size;
    char *text = file_read(path, &size);
    if (!text)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "cannot read %s: %s", path,
                             strerror(errno));
    add_to_digest(settings, span_of(text, size));
    text[strcspn(text, "\r\n")] = '\0';
    enum error error = first_line && !text[0]
                           ? error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                                           "the first line of %s is empty", path)
                           : set(settings, name, first_line ? text : privileged_path(path), errbuf);
    explicit_bzero(text, size);
    free(text);
    return error;
}

// librdkafka parses the certificates when it creates a client. This one has no brokers yet.
static enum error try_client(const struct sender_settings *settings, char *errbuf)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_dup(settings->conf);
    rd_kafka_conf_set_log_cb(conf, NULL);
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, errbuf, ERRBUF_SIZE);
    if (!client) {
        rd_kafka_conf_destroy(conf);
        return ERROR_INVALID;
    }
    rd_kafka_destroy(client);
    return ERROR_NONE;
}

static enum error set_tls(struct sender_settings *settings, const struct config_forwarder *config,
                          const void **field, char *errbuf)
{
    *field = &config->tls;
    enum error error = set(settings, "security.protocol", "ssl", errbuf);
    if (!error)
        error = set(settings, "ssl.endpoint.identification.algorithm", "https", errbuf);
    if (!error && config->ca_file) {
        *field = &config->ca_file;
        error = set_file(settings, "ssl.ca.location", config->ca_file, false, errbuf);
        if (!error)
            error = try_client(settings, errbuf);
    }
    if (error || !config->certificate_file)
        return error;
    *field = &config->certificate_file;
    error = set_file(settings, "ssl.certificate.location", config->certificate_file, false, errbuf);
    if (!error)
        error =
            set(settings, "ssl.key.location", privileged_path(config->certificate_file), errbuf);
    if (!error) // or OpenSSL asks the terminal for the passphrase of an encrypted key
        error = set(settings, "ssl.key.password", "", errbuf);
    return error ? error : try_client(settings, errbuf);
}

static enum error set_sasl(struct sender_settings *settings, const struct config_forwarder *config,
                           char *errbuf)
{
    static const char *const mechanisms[] = {[CONFIG_FORWARDER_PLAIN] = "PLAIN",
                                             [CONFIG_FORWARDER_SCRAM_SHA_256] = "SCRAM-SHA-256",
                                             [CONFIG_FORWARDER_SCRAM_SHA_512] = "SCRAM-SHA-512"};
    const char *protocol = config->tls == CONFIG_ON ? "sasl_ssl" : "sasl_plaintext";
    enum error error = set(settings, "security.protocol", protocol, errbuf);
    if (!error)
        error = set(settings, "sasl.mechanisms", mechanisms[config->sasl.mechanism], errbuf);
    if (!error)
        error = set(settings, "sasl.username", config->sasl.user, errbuf);
    if (!error)
        error = set_file(settings, "sasl.password", config->sasl.password_file, true, errbuf);
    return error;
}

bool sender_repeats_nonce(const struct config_forwarder *config)
{
    return config->sasl.user && config->sasl.mechanism != CONFIG_FORWARDER_PLAIN &&
           rd_kafka_version() < SCRAM_FIXED_VERSION;
}

enum error sender_settings_init(struct sender_settings *settings,
                                const struct config_forwarder *config, const void **field,
                                char *errbuf)
{
    _Static_assert((int)CONFIG_FORWARDER_ZSTD == (int)COMPRESSION_ZSTD, "both use Kafka's order");
    *settings = (struct sender_settings){.conf = rd_kafka_conf_new()};
    *field = &config->compression;
    enum error error = set(settings, "compression.codec",
                           compression_name((enum compression)config->compression), errbuf);
    for (size_t i = 0; !error && i < COUNT_OF(fixed); i++)
        error = set(settings, fixed[i][0], fixed[i][1], errbuf);
    if (!error && config->tls == CONFIG_ON)
        error = set_tls(settings, config, field, errbuf);
    if (!error && config->sasl.user) {
        *field = &config->sasl.password_file;
        error = set_sasl(settings, config, errbuf);
    }
    if (!error)
        error = set_brokers(settings, config, errbuf);
    if (error)
        sender_settings_fini(settings);
    return error;
}

void sender_settings_fini(struct sender_settings *settings)
{
    if (settings->conf)
        rd_kafka_conf_destroy(settings->conf);
    settings->conf = NULL;
}
