#include "controlplane/cli/client/kafka.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/wire/record_placeholder.h"
#include "controlplane/cli/client/request.h"

#define CLOSE_TIMEOUT_S 5

struct kafka {
    rd_kafka_t *client;
    const char *socket; // of the data plane; borrowed
    _Atomic int first;  // a connection that is there already; -1: it was taken
    _Atomic bool lost;  // writer: librdkafka's threads
    void (*delivered)(rd_kafka_t *client, const rd_kafka_message_t *message, void *context);
    void *context;
};

// A connection to the broker, or -1. Silent: librdkafka's thread asks.
static int connect_again(const char *socket)
{
    struct ipc_client *client;
    char why[256];
    int fd = -1;
    if (ipc_client_open(socket, &client, why, sizeof(why)) != ERROR_NONE)
        return -1;
    json_t *reply;
    if (request_call_or_repeat(socket, client, "log.connect", NULL, &reply, &fd) == ERROR_NONE)
        json_decref(reply);
    return fd;
}

static int open_socket(int domain, int type, int protocol, void *context)
{
    struct kafka *kafka = context;
    int fd = atomic_exchange(&kafka->first, -1);
    if (fd < 0)
        fd = connect_again(kafka->socket);
    if (fd < 0) {
        atomic_store(&kafka->lost, true);
        errno = ECONNREFUSED;
    }
    return fd;
}

static int is_connected(int fd, const struct sockaddr *address, int size, const char *broker,
                        void *context)
{
    return 0;
}

// Whatever address the broker tells its clients: it is not used.
static int resolve(const char *node, const char *service, const struct addrinfo *hints,
                   struct addrinfo **found, void *context)
{
    static struct sockaddr_in address = {.sin_family = AF_INET};
    static struct addrinfo here = {.ai_family = AF_INET,
                                   .ai_socktype = SOCK_STREAM,
                                   .ai_addr = (struct sockaddr *)&address,
                                   .ai_addrlen = sizeof(address)};
    if (node)
        *found = &here;
    return 0;
}

static void tell_delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *context)
{
    struct kafka *kafka = context;
    kafka->delivered(client, message, kafka->context);
}

// That connections fail is seen by open_socket().
static void ignore_error(rd_kafka_t *client, int error, const char *reason, void *context)
{
}

static enum cli_exit failed(const char *why)
{
    fprintf(stderr, "weirctl: librdkafka: %s\n", why);
    return CLI_LOCAL;
}

static enum cli_exit make_client(struct kafka *kafka, rd_kafka_type_t type,
                                 const struct kafka_setting *settings)
{
    static const struct kafka_setting usual[] = {
        {"bootstrap.servers", "weir"},
        {"client.id", "weirctl"},
        {"log_level", "0"},
        {"socket.nagle.disable", "false"}, // Unix sockets know none
        {"reconnect.backoff.ms", "0"},
        {NULL, NULL},
    };
    char why[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    const struct kafka_setting *const all[] = {usual, settings};
    for (size_t i = 0; i < 2; i++)
        for (const struct kafka_setting *setting = all[i]; setting && setting->name; setting++)
            if (rd_kafka_conf_set(conf, setting->name, setting->value, why, sizeof(why))) {
                rd_kafka_conf_destroy(conf);
                return failed(why);
            }
    rd_kafka_conf_set_opaque(conf, kafka);
    rd_kafka_conf_set_socket_cb(conf, open_socket);
    rd_kafka_conf_set_connect_cb(conf, is_connected);
    rd_kafka_conf_set_resolve_cb(conf, resolve);
    rd_kafka_conf_set_error_cb(conf, ignore_error);
    if (kafka->delivered)
        rd_kafka_conf_set_dr_msg_cb(conf, tell_delivered);
    kafka->client = rd_kafka_new(type, conf, why, sizeof(why));
    if (kafka->client)
        return CLI_OK;
    rd_kafka_conf_destroy(conf);
    return failed(why);
}

// By the first connection it shows whether there is a data plane, and whether it has a log.
static enum cli_exit connect_first(const struct options *options, int *fd)
{
    json_t *answer;
    enum cli_exit result = request_query(options, "log.connect", NULL, &answer, fd);
    if (result == CLI_OK)
        json_decref(answer);
    if (result == CLI_OK && *fd < 0)
        result = request_not_understood("log.connect");
    return result;
}

enum cli_exit kafka_open(const struct options *options, rd_kafka_type_t type,
                         const struct kafka_setting *settings,
                         void (*delivered)(rd_kafka_t *client, const rd_kafka_message_t *message,
                                           void *context),
                         void *context, struct kafka **kafka)
{
    int fd = -1;
    enum cli_exit result = connect_first(options, &fd);
    if (result != CLI_OK)
        return result;
    struct kafka *made = calloc(1, sizeof(*made));
    if (!made) {
        close(fd);
        return request_no_memory();
    }
    made->socket = request_socket(options);
    made->first = fd;
    made->delivered = delivered;
    made->context = context;
    result = make_client(made, type, settings);
    if (result == CLI_OK)
        *kafka = made;
    else
        kafka_close(made);
    return result;
}

static void *destroy_client(void *context)
{
    struct kafka *kafka = context;
    // A member cannot leave its group without a connection.
    rd_kafka_destroy_flags(kafka->client,
                           kafka_is_lost(kafka) ? RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE : 0);
    return NULL;
}

// librdkafka 2.0 can hang here after a consumed topic was deleted. Returns false if it does.
static bool destroy_client_in_time(struct kafka *kafka)
{
    pthread_t thread;
    struct timespec until;
    if (pthread_create(&thread, NULL, destroy_client, kafka))
        return false;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += CLOSE_TIMEOUT_S;
    if (pthread_clockjoin_np(thread, NULL, CLOCK_MONOTONIC, &until) == 0)
        return true;
    pthread_detach(thread);
    return false;
}

void kafka_close(struct kafka *kafka)
{
    if (kafka->client && !destroy_client_in_time(kafka))
        return; // its threads still use `kafka`, until the process exits
    if (kafka->first >= 0)
        close(kafka->first);
    free(kafka);
}

rd_kafka_t *kafka_client(struct kafka *kafka)
{
    return kafka->client;
}

bool kafka_is_lost(struct kafka *kafka)
{
    return atomic_load(&kafka->lost);
}

rd_kafka_event_t *kafka_await(struct kafka *kafka, rd_kafka_queue_t *queue)
{
    rd_kafka_event_t *event;
    while (!(event = rd_kafka_queue_poll(queue, KAFKA_LOOK_MS)) && !kafka_is_lost(kafka))
        ;
    return event;
}

void kafka_store_report(rd_kafka_t *client, const rd_kafka_message_t *message, void *context)
{
    *(struct kafka_report *)context = (struct kafka_report){true, message->err};
}

bool kafka_await_report(struct kafka *kafka, struct kafka_report *report)
{
    for (report->is_received = false; !report->is_received;
         rd_kafka_poll(kafka->client, KAFKA_LOOK_MS))
        if (kafka_is_lost(kafka))
            return false;
    return true;
}

rd_kafka_resp_err_t kafka_commit(struct kafka *kafka,
                                 const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka->client);
    rd_kafka_resp_err_t error = rd_kafka_commit_queue(kafka->client, offsets, queue, NULL, NULL);
    if (!error) {
        rd_kafka_event_t *event = kafka_await(kafka, queue);
        const rd_kafka_topic_partition_list_t *results =
            event ? rd_kafka_event_topic_partition_list(event) : NULL;
        error = event ? rd_kafka_event_error(event) : RD_KAFKA_RESP_ERR__TRANSPORT;
        for (int i = 0; results && i < results->cnt && !error; i++)
            error = results->elems[i].err;
        rd_kafka_event_destroy(event);
    }
    rd_kafka_queue_destroy(queue);
    return error;
}

bool kafka_is_placeholder(const rd_kafka_message_t *record)
{
    rd_kafka_headers_t *headers;
    const void *value;
    size_t size;
    return !record->payload && !record->key && !rd_kafka_message_headers(record, &headers) &&
           !rd_kafka_header_get_last(headers, RECORD_PLACEHOLDER_HEADER, &value, &size);
}

enum cli_exit kafka_lost(void)
{
    fputs("weirctl: the connection to the log was lost\n"
          "  the data plane stopped or is at its connection limit: see weirctl show status\n",
          stderr);
    return CLI_UNREACHABLE;
}

enum cli_exit kafka_refused_because(const char *topic, const char *reason)
{
    fprintf(stderr, "weirctl: topic %s: %s\n", topic, reason);
    return CLI_REFUSED;
}

enum cli_exit kafka_group_refused(const char *group, rd_kafka_resp_err_t error)
{
    const char *reason = rd_kafka_err2str(error);
    if (error == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP || error == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID)
        reason = "the group has members, or offsets in an open transaction\n"
                 "  stop them first; a killed member counts until its session times out\n"
                 "  weirctl transaction list shows the transactions";
    if (error == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND)
        reason = "the group does not exist\n  list groups with weirctl group list";
    fprintf(stderr, "weirctl: group %s: %s\n", group, reason);
    return CLI_REFUSED;
}

enum cli_exit kafka_refused(const char *topic, rd_kafka_resp_err_t error)
{
    switch (error) {
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
        return kafka_refused_because(topic, "the topic does not exist\n"
                                            "  list topics with weirctl topic list");
    case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
        return kafka_refused_because(topic, "an internal topic cannot be written or deleted");
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
        return kafka_refused_because(topic, "records of a compacted topic cannot be deleted\n"
                                            "  delete the topic and create it again");
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
        return kafka_refused_because(topic, "a record was refused as invalid\n"
                                            "  a compacted topic needs a key in every record (see "
                                            "--key-separator)");
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
        return kafka_refused_because(topic, "a record batch is too large\n"
                                            "  the limit is 1 MB, or the topic's max.message.bytes "
                                            "if that is lower");
    case RD_KAFKA_RESP_ERR__MSG_TIMED_OUT:
        return kafka_refused_because(topic,
                                     "records were not acknowledged in time\n"
                                     "  see whether weirctl topic list shows a full or failed "
                                     "log; weirctl topic alter lowers a retention");
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
        return kafka_refused_because(topic, "the log is not responding\n"
                                            "  the disk may be slow: check iostat, then try again");
    default:
        return kafka_refused_because(topic, rd_kafka_err2str(error));
    }
}
