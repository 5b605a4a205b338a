#include "dataplane/stream/worker/listen_sockets.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/transport/transport.h"
#include "dataplane/listen/socket.h"
#include "tests/test.h"

#define CLIENTS 64

static char why[ERRBUF_SIZE];

// Accepts everything from the sockets of `workers` workers, each of which must have `share`.
static uint32_t accept_all(struct listen_sockets *sockets, uint32_t workers, uint32_t share)
{
    uint32_t accepted = 0;
    for (uint32_t w = 0; w < workers; w++) {
        const struct proxy_descriptors own = listen_sockets_of_worker(sockets, w)[0].stream;
        assert_int_equal(own.count, share);
        for (uint32_t i = 0; i < own.count; i++) {
            for (int fd; (fd = accept(own.fds[i], NULL, NULL)) >= 0; accepted++)
                close(fd);
        }
    }
    return accepted;
}

static void inherit(uint32_t old_workers, uint32_t new_workers, uint32_t share)
{
    struct config_listener listener = {.name = "web"};
    const struct config config = {.listeners = &listener, .listener_count = 1};
    assert_int_equal(ip_parse("127.0.0.1", &listener.address.address), ERROR_NONE);
    int reserved; // keeps a free port ours
    assert_int_equal(socket_bind(&listener, false, &reserved, why), ERROR_NONE);
    listener.address.port = socket_port(reserved);

    struct listen_sockets *old, *new;
    assert_int_equal(listen_sockets_bind(&config, old_workers, NULL, NULL, &old, why), ERROR_NONE);
    assert_int_equal(listen_sockets_listen(old, why), ERROR_NONE);
    struct streams_handover handover;
    listen_sockets_export(old, &handover);
    for (uint32_t i = 0; i < handover.socket_count; i++) // as the next process inherits them
        handover.sockets[i] = dup(handover.sockets[i]);
    assert_int_equal(listen_sockets_bind(&config, new_workers, NULL, &handover, &new, why),
                     ERROR_NONE);
    const struct transport_address to =
        transport_address_of(&listener.address.address, listener.address.port);
    int clients[CLIENTS];
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(clients[i], &to.socket.any, to.size), 0);
    }
    assert_int_equal(listen_sockets_listen(new, why), ERROR_NONE);
    listen_sockets_cancel(old);
    assert_int_equal(accept_all(new, new_workers, share), CLIENTS);

    for (uint32_t i = 0; i < CLIENTS; i++)
        close(clients[i]);
    close(reserved);
    free(handover.sockets);
    free(handover.udp_sockets);
    listen_sockets_cancel(new);
}

static void workers_share_all_inherited_queues_evenly(void **state)
{
    inherit(4, 4, 1);
    inherit(4, 1, 4);
    inherit(3, 2, 2);
    inherit(2, 5, 1);
    inherit(7, 3, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(workers_share_all_inherited_queues_evenly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
