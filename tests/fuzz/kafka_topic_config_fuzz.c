// Any bytes as lines of "<operation byte>name=value", and as stored settings. What is accepted
// survives storing and loading, and its formatted value is accepted again.
#include "base/check.h"
#include "storage/kafka/topics/topic_config.h"
#include "tests/fuzz/fuzz.h"

static const struct store_limits limits = {.batch_size_max = INT32_MAX, .segment_size = 1 << 21};

static void apply_line(struct topic_settings *settings, struct span line)
{
    char errbuf[ERRBUF_SIZE] = "";
    enum topic_key key;
    const uint8_t *equals = line.size > 1 ? memchr(line.data + 1, '=', line.size - 1) : NULL;
    if (!equals)
        return;
    size_t at = (size_t)(equals - line.data);
    bool accepted = topic_key_find(span_of(line.data + 1, at - 1), &key, errbuf) &&
                    topic_settings_change(settings, key, (enum topic_operation)(line.data[0] % 4),
                                          span_of(equals + 1, line.size - at - 1), errbuf);
    CHECK(accepted == (errbuf[0] == '\0'));
}

static void check_round_trip(const struct topic_settings *settings)
{
    struct store_topic topic = {.partitions = 1};
    struct topic_settings loaded;
    uint8_t memory[STORE_SETTINGS_MAX];
    topic_settings_store(settings, &topic, memory);
    topic_settings_load(&loaded, &topic);
    CHECK(loaded.given == settings->given);
    for (enum topic_key key = 0; key < TOPIC_KEYS; key++) {
        char text[TOPIC_VALUE_SIZE], errbuf[ERRBUF_SIZE];
        topic_settings_format(&loaded, key, &limits, text);
        CHECK(topic_settings_change(&loaded, key, TOPIC_SET, span_of(text, strlen(text)), errbuf));
        // Every negative retention.bytes is stored as -1.
        CHECK(!topic_settings_has(settings, key) || loaded.values[key] == settings->values[key] ||
              (key == TOPIC_RETENTION_BYTES && settings->values[key] < 0));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct topic_settings settings;
    topic_settings_init(&settings);
    for (size_t at = 0; at < size;) {
        const uint8_t *end = memchr(data + at, '\n', size - at);
        size_t length = end ? (size_t)(end - data) - at : size - at;
        apply_line(&settings, span_of(data + at, length));
        at += length + 1;
    }
    char errbuf[ERRBUF_SIZE];
    if (topic_settings_check(&settings, &limits, errbuf))
        check_round_trip(&settings);

    const struct store_topic stored = {.settings = span_of(data, size)};
    topic_settings_load(&settings, &stored);
    for (enum topic_key key = 0; key < TOPIC_KEYS; key++) {
        char text[TOPIC_VALUE_SIZE];
        topic_settings_format(&settings, key, &limits, text);
    }
    return 0;
}
