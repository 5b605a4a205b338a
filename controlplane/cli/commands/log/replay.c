// `weirctl topic replay`: appends a queue's dead letters to the queue again.
//
// The operator names the queue, and a letter's headers only select it. A client that may write to
// the dead-letter topic therefore cannot reach other topics. The group TOPIC.replay has the
// position. Each letter is acknowledged and then committed, so an interruption repeats at most one.
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/log/dead_letter.h"
#include "controlplane/cli/commands/log/group_lock.h"
#include "controlplane/cli/commands/log/offsets.h"
#include "controlplane/cli/commands/log/reader.h"
#include "controlplane/cli/commands/log/topic.h"

#define NAME_SIZE 288 // a topic's name and a suffix

struct replay {
    struct topic_reader reader; // first
    const char *topic;
    int32_t partitions; // of `topic`
    char group[NAME_SIZE];
    struct kafka *producer, *committer;
    rd_kafka_topic_partition_list_t *positions; // by partition of the dead-letter topic
    struct kafka_report report;                 // of the last delivery
    uint64_t replayed, skipped;
};

static enum cli_exit restore(struct replay *replay, const rd_kafka_message_t *letter,
                             int32_t partition)
{
    rd_kafka_t *client = kafka_client(replay->producer);
    replay->report.error = dead_letter_restore(client, letter, replay->topic, partition);
    if (!replay->report.error && !kafka_await_report(replay->producer, &replay->report))
        return kafka_lost();
    if (!replay->report.error)
        return CLI_OK;
    enum cli_exit result = kafka_refused(replay->topic, replay->report.error);
    fprintf(stderr,
            "  to leave this dead letter out: weirctl group skip %s --partition %" PRId32 "\n",
            replay->group, letter->partition);
    return result;
}

static enum cli_exit take(struct topic_reader *reader, const rd_kafka_message_t *letter)
{
    struct replay *replay = (struct replay *)reader;
    int32_t source = dead_letter_source(letter, replay->topic);
    bool is_lost =
        kafka_is_placeholder(letter) || (source >= 0 && dead_letter_is_reference(letter));
    if (is_lost) {
        fprintf(stderr,
                "weirctl: topic %s partition %" PRId32 " offset %" PRId64
                ": skipped, because this dead letter does not contain its task\n",
                rd_kafka_topic_name(letter->rkt), letter->partition, letter->offset);
    }
    if (is_lost || source < 0) {
        replay->skipped++;
        replay->positions->elems[letter->partition].offset = letter->offset + 1;
        return CLI_OK;
    }
    enum cli_exit result = restore(replay, letter, source % replay->partitions);
    if (result != CLI_OK)
        return result;
    replay->replayed++;
    reader->left--;
    replay->positions->elems[letter->partition].offset = letter->offset + 1;
    return offsets_commit(replay->committer, replay->group, replay->positions);
}

// The first commit shows that the position can be stored, before any letter is replayed.
static enum cli_exit replay_all(struct replay *replay, const json_t *letters)
{
    enum cli_exit result = offsets_commit(replay->committer, replay->group, replay->positions);
    if (result != CLI_OK)
        return result;
    result = topic_read(&replay->reader, letters, replay->positions);
    if (replay->skipped == 0 || result == CLI_UNREACHABLE)
        return result;
    enum cli_exit stored = offsets_commit(replay->committer, replay->group, replay->positions);
    return result == CLI_OK ? stored : result;
}

static enum cli_exit connect_and_replay(struct replay *replay, const json_t *letters)
{
    // A large task may fit only if it is compressed, and every client can read gzip.
    static const struct kafka_setting settings[] = {{"enable.idempotence", "true"},
                                                    {"compression.codec", "gzip"},
                                                    {"message.timeout.ms", "30000"},
                                                    {"message.max.bytes", "1000000000"},
                                                    {"linger.ms", "0"},
                                                    {NULL, NULL}};
    const struct options *options = replay->reader.options;
    enum cli_exit result = kafka_open(options, RD_KAFKA_PRODUCER, settings, kafka_store_report,
                                      &replay->report, &replay->producer);
    if (result != CLI_OK)
        return result;
    result = offsets_open(options, replay->group, &replay->committer);
    if (result == CLI_OK) {
        result = replay_all(replay, letters);
        kafka_close(replay->committer);
    }
    kafka_close(replay->producer);
    return result;
}

static enum cli_exit replay_from(struct replay *replay, const char *name)
{
    const struct options *options = replay->reader.options;
    json_t *letters, *group;
    enum cli_exit result = topic_describe(options, name, &letters);
    if (result != CLI_OK)
        return result;
    result = offsets_describe_group(options, replay->group, &group);
    replay->positions = rd_kafka_topic_partition_list_new(0);
    for (int32_t i = 0; i < (int32_t)json_array_size(json_object_get(letters, "partitions")); i++)
        rd_kafka_topic_partition_list_add(replay->positions, name, i)->offset =
            topic_clamp(letters, i, offsets_committed(group, name, i));
    if (result == CLI_OK)
        result = connect_and_replay(replay, letters);
    rd_kafka_topic_partition_list_destroy(replay->positions);
    json_decref(group);
    json_decref(letters);
    return result;
}

static enum cli_exit topic_replay(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    struct replay replay = {.reader = {.options = options,
                                       .take = take,
                                       .left = options_given(options, &option_count)
                                                   ? options_number(options, &option_count)
                                                   : UINT64_MAX},
                            .topic = invocation->arguments[0]};
    char usual[NAME_SIZE];
    json_t *topic;
    enum cli_exit result = topic_describe(options, replay.topic, &topic);
    if (result != CLI_OK)
        return result;
    replay.partitions = (int32_t)json_array_size(json_object_get(topic, "partitions"));
    json_decref(topic);
    if (replay.partitions == 0)
        return request_not_understood("show.topic");
    snprintf(replay.group, sizeof(replay.group), "%s.replay", replay.topic);
    snprintf(usual, sizeof(usual), "%s" DEAD_LETTER_SUFFIX, replay.topic);
    const char *given = options_text(options, &option_dead_letter);
    int lock;
    result = group_lock(options, replay.group, &lock);
    if (result != CLI_OK)
        return result;
    result = replay_from(&replay, given ? given : usual);
    close(lock);
    if (result != CLI_OK && replay.replayed == 0)
        return result;
    if (options_given(options, &option_json)) {
        request_print_new(json_pack("{s:I, s:I}", "replayed", (json_int_t)replay.replayed,
                                    "skipped", (json_int_t)replay.skipped));
    } else
        printf("%" PRIu64 " dead letters replayed, %" PRIu64 " skipped\n", replay.replayed,
               replay.skipped);
    return result;
}

const struct command replay_commands[] = {
    {
        .words = {"topic", "replay"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "append a topic's dead letters to it again",
        .example = "weirctl topic replay emails",
        .options = {&option_json, &option_count, &option_dead_letter},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_replay,
    },
    {.words = {NULL}},
};
