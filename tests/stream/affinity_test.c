// A client's state stays with that client: hashing, and connections that carry a login.
#include "tests/stream/call.h"

#define RING  "balancer: ring, connections: {max-idle: 0}, "
#define LOGIN REQUEST("GET", "/", "Authorization: NTLM TlRMTVNTUAAB\r\n")

// Returns how many of eight concurrent requests of one client reach the server of the first.
static uint32_t count_at_home(const char *backend)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, backend);
    struct call calls[8];
    uint32_t count = 0;
    for (size_t i = 0; i < 8; i++) {
        calls[i] = call_begin(&rig, GET);
        count += calls[i].which == calls[0].which;
    }
    for (size_t i = 0; i < 8; i++) {
        call_respond(calls[i], OK_EMPTY);
        call_close(calls[i]);
    }
    rig_close(&rig);
    return count;
}

static void only_bounded_loads_move_a_client(void **state)
{
    assert_int_equal(count_at_home("balancer: ring,"), 8);
    assert_int_equal(count_at_home("balancer: maglev,"), 8);
    assert_int_equal(count_at_home("balancer: ring, hash-balance-factor: 125,"), 5);
    assert_int_equal(count_at_home("balancer: maglev, hash-balance-factor: 125,"), 5);
}

static void a_client_waits_for_its_full_server(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, "balancer: ring, max-requests: 1, queue-timeout: 1h,");
    struct call first = call_begin(&rig, GET);
    int second = rig_request(&rig, GET);
    call_expect_no_other(&rig);
    call_respond(first, OK_EMPTY);
    call_receive(first.server);
    close(second);
    call_close(first);
    rig_close(&rig);
}

static uint32_t serve(const struct stream_rig *rig, const char *request, const char *response)
{
    struct call call = call_begin(rig, request);
    call_respond(call, response);
    call_close(call);
    return call.which;
}

static void a_failing_url_moves_no_client(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, RING);
    uint32_t home = serve(&rig, GET, OK_EMPTY);
    for (int i = 0; i < 30; i++)
        assert_int_equal(serve(&rig, REQUEST("GET", "/export", ""), RESPONSE("503 No", "")), home);
    for (int i = 0; i < 30; i++)
        assert_int_equal(serve(&rig, REQUEST("GET", "/?q=bad", ""), RESPONSE("500 No", "")), home);
    // A URL that has worked does show that the server is broken.
    for (int i = 0; i < 10; i++) {
        if (serve(&rig, GET, RESPONSE("500 No", "")) != home)
            break;
    }
    assert_int_not_equal(serve(&rig, GET, OK_EMPTY), home);
    rig_close(&rig);
}

static void a_connection_with_a_login_serves_only_its_client(void **state)
{
    static const struct {
        const char *request, *response;
    } handshakes[] = {
        {LOGIN, OK_EMPTY},
        {REQUEST("GET", "/", "authorization: negotiate YIIG\r\n"), OK_EMPTY},
        {GET, RESPONSE("401 No", "WWW-Authenticate: Basic realm=\"a, b\", NTLM\r\n")},
        {GET, RESPONSE("407 No", "Proxy-Authenticate: Negotiate\r\n")},
    };
    for (size_t i = 0; i < COUNT_OF(handshakes); i++) {
        struct stream_rig rig;
        rig_open_alone(&rig, NULL, NULL);
        struct call owner = call_begin(&rig, handshakes[i].request);
        call_respond(owner, handshakes[i].response);
        call_again(owner, GET); // the login needs no header from now on
        call_respond(owner, OK_EMPTY);
        struct call other = call_begin(&rig, GET);
        call_respond(other, OK_EMPTY);
        call_again(owner, GET);
        call_respond(owner, OK_EMPTY);
        close(owner.client);
        rig_hear_end(owner.server);
        call_close(other);
        rig_close(&rig);
    }
}

static void other_schemes_leave_the_connection_shared(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    struct call call = call_begin(&rig, REQUEST("GET", "/", "Authorization: Bearer NTLM\r\n"));
    call_respond(call, RESPONSE("401 No", "WWW-Authenticate: Basic realm=\"a, NTLM\"\r\n"));
    close(call.client);
    call.client = rig_connect(&rig);
    call_again(call, GET);
    call_close(call);
    rig_close(&rig);
}

static void a_login_survives_balancing_and_reloads(void **state)
{
    static const char backend[] = "balancer: round-robin, connections: {max-idle: 0},";
    struct stream_rig rig;
    rig_open(&rig, NULL, backend);
    struct call call = call_begin(&rig, LOGIN);
    for (int i = 0; i < 4; i++) {
        call_respond(call, OK_EMPTY);
        if (i >= 2)
            rig_change(&rig, NULL, backend);
        call_again(call, GET);
    }
    call_respond(call, OK_EMPTY);
    // When the server closes the connection, the client gets a new one.
    shutdown(call.server, SHUT_WR);
    rig_hear_end(call.server);
    rig_say(call.client, GET);
    call.server = rig_accept(&rig, NULL);
    call_close(call);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_bounded_loads_move_a_client),
        cmocka_unit_test(a_client_waits_for_its_full_server),
        cmocka_unit_test(a_failing_url_moves_no_client),
        cmocka_unit_test(a_connection_with_a_login_serves_only_its_client),
        cmocka_unit_test(other_schemes_leave_the_connection_shared),
        cmocka_unit_test(a_login_survives_balancing_and_reloads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
