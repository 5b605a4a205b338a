// The log's thread as the main thread has it: what it asks for while the log answers nobody.
#include "dataplane/log/log_worker.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/bytes/byteorder.h"
#include "base/config/config.h"
#include "dataplane/stream/worker/streams.h"
#include "storage/log/store.h"
#include "tests/read_config.h"
#include "tests/test.h"

#define PATIENCE_MS 60000
#define MANY        1000u  // more than the log leaves waiting
#define CLIENTS_MAX 10000u // more than it has

struct subject {
    char path[32];
    struct log_worker *worker;
    pthread_t looker;
    sem_t hangs, goes_on;
};

// The worker holds a reference, so the configuration must come from the reader.
static struct config *config_of(const char *path)
{
    char text[256];
    snprintf(text, sizeof(text),
             "node: {name: test}\n"
             "log: {path: %s, size: 16MiB, memory: 16MiB, address: 127.0.0.1:9092}\n",
             path);
    struct config *config = read_config(text);
    config->log.address.port = 0; // any free port
    return config;
}

static int setup(void **state)
{
    static struct subject subject;
    subject = (struct subject){.path = "/var/tmp/weir-log-XXXXXX"};
    char why[ERRBUF_SIZE];
    int fd = mkstemp(subject.path);
    assert_return_code(fd, errno);
    close(fd);
    struct config *config = config_of(subject.path);
    if (log_worker_create(config, -1, &subject.worker, why))
        fail_msg("%s", why);
    config_destroy(config);
    assert_int_equal(sem_init(&subject.hangs, 0, 0), 0);
    assert_int_equal(sem_init(&subject.goes_on, 0, 0), 0);
    *state = &subject;
    return 0;
}

static int teardown(void **state)
{
    struct subject *subject = *state;
    log_worker_destroy(subject->worker);
    unlink(subject->path);
    return 0;
}

static void hang(void *context, const struct store *store)
{
    struct subject *subject = context;
    sem_post(&subject->hangs);
    sem_wait(&subject->goes_on);
}

static void *look(void *context)
{
    struct subject *subject = context;
    log_worker_look(subject->worker, hang, subject);
    return NULL;
}

// A request for the broker's versions: the answer begins with its size and the request's number.
static void assert_answers(int fd, uint32_t number)
{
    uint8_t request[14] = {[3] = 10, [5] = 18, [12] = 0xff, [13] = 0xff}, answer[8];
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    store_be32(request + 8, number);
    assert_int_equal(write(fd, request, sizeof(request)), sizeof(request));
    assert_int_equal(poll(&ready, 1, PATIENCE_MS), 1);
    assert_int_equal(read(fd, answer, sizeof(answer)), sizeof(answer));
    assert_int_equal(load_be32(answer + 4), number);
}

static void nobody_waits_for_a_log_that_hangs(void **state)
{
    struct subject *subject = *state;
    int fds[MANY];
    uint32_t count = 0;
    enum error error;
    assert_int_equal(pthread_create(&subject->looker, NULL, look, subject), 0);
    sem_wait(&subject->hangs);
    while (!(error = log_worker_connect(subject->worker, &fds[count])) && count < MANY - 1)
        count++;
    sem_post(&subject->goes_on);
    pthread_join(subject->looker, NULL);
    assert_int_equal(error, ERROR_TIMEOUT);
    assert_true(count > 0);
    for (uint32_t i = 0; i < count; i++) {
        assert_answers(fds[i], i);
        close(fds[i]);
    }
}

static void who_finds_no_room_is_told(void **state)
{
    struct subject *subject = *state;
    static int fds[CLIENTS_MAX];
    uint32_t count = 0;
    enum error error = ERROR_NONE;
    while (error != ERROR_FULL && error != ERROR_SYSTEM && count < CLIENTS_MAX) {
        error = log_worker_connect(subject->worker, &fds[count]);
        if (!error)
            count++;
        else
            sched_yield(); // the log has to take in those who wait
    }
    for (uint32_t i = 0; i < count; i++)
        close(fds[i]);
    if (error == ERROR_SYSTEM)
        skip(); // this machine lets nobody have so many descriptors
    assert_int_equal(error, ERROR_FULL);
}

// Connects and sends Metadata v1 for a topic with a name of one letter, which creates the topic.
static int ask_for_new_topic(struct subject *subject, char name)
{
    const uint8_t request[21] = {[3] = 17,    [5] = 3,  [7] = 1,  [12] = 0xff,
                                 [13] = 0xff, [17] = 1, [19] = 1, [20] = (uint8_t)name};
    int fd;
    assert_int_equal(log_worker_connect(subject->worker, &fd), ERROR_NONE);
    assert_int_equal(write(fd, request, sizeof(request)), sizeof(request));
    return fd;
}

static void count_topics(void *context, const struct store *store)
{
    *(uint32_t *)context = partitions_topic_count(store->partitions);
}

// The address sanitizer reports an answer that reads the memory of its client.
static void a_request_outlives_its_client(void **state)
{
    struct subject *subject = *state;
    uint32_t before, after;
    log_worker_look(subject->worker, count_topics, &before);
    assert_int_equal(pthread_create(&subject->looker, NULL, look, subject), 0);
    sem_wait(&subject->hangs);
    close(ask_for_new_topic(subject, 'a'));
    sem_post(&subject->goes_on);
    pthread_join(subject->looker, NULL);

    struct pollfd ready = {.fd = ask_for_new_topic(subject, 'b'), .events = POLLIN};
    assert_int_equal(poll(&ready, 1, PATIENCE_MS), 1);
    close(ready.fd);
    log_worker_look(subject->worker, count_topics, &after);
    assert_int_equal(after, before + 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nobody_waits_for_a_log_that_hangs, setup, teardown),
        cmocka_unit_test_setup_teardown(who_finds_no_room_is_told, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_outlives_its_client, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
