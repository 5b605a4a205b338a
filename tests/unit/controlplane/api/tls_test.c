// TLS at the address: an authority, its certificates and clients that show them, all made here.
#include "tests/unit/controlplane/api/rig.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <sys/mman.h>
#include <time.h>

#include "base/log.h"
#include "base/os/file.h"

struct pair {
    gnutls_x509_crt_t certificate;
    gnutls_x509_privkey_t key;
};

static struct pair authority, stranger;
static char certificate_path[96], key_path[96], clients_path[96];

static const struct api_route routes[] = {
    {"GET", "/open", describe_caller, "Tells.", "Who asks.", "application/json", RIGHTS_NOBODY},
    {"GET", "/see", describe_caller, "Tells.", "Who asks.", "application/json", RIGHTS_VIEWER},
    {.method = NULL},
};

// Signed by `signer`, or NULL: by itself, as an authority.
static struct pair make_pair(const char *name, const char *unit, const struct pair *signer,
                             int64_t ends_s)
{
    struct pair pair;
    uint8_t serial[8] = {1};
    time_t now = time(NULL);
    gnutls_rnd(GNUTLS_RND_NONCE, serial + 1, sizeof(serial) - 1);
    gnutls_x509_crt_init(&pair.certificate);
    gnutls_x509_privkey_init(&pair.key);
    assert_int_equal(gnutls_x509_privkey_generate(pair.key, GNUTLS_PK_ECDSA,
                                                  GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1),
                                                  0),
                     0);
    gnutls_x509_crt_set_version(pair.certificate, 3);
    gnutls_x509_crt_set_serial(pair.certificate, serial, sizeof(serial));
    gnutls_x509_crt_set_activation_time(pair.certificate, now - 7200);
    gnutls_x509_crt_set_expiration_time(pair.certificate, now + ends_s);
    gnutls_x509_crt_set_key(pair.certificate, pair.key);
    gnutls_x509_crt_set_dn_by_oid(pair.certificate, GNUTLS_OID_X520_COMMON_NAME, 0, name,
                                  (unsigned)strlen(name));
    if (unit)
        gnutls_x509_crt_set_dn_by_oid(pair.certificate, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, 0,
                                      unit, (unsigned)strlen(unit));
    gnutls_x509_crt_set_basic_constraints(pair.certificate, !signer, -1);
    const struct pair *by = signer ? signer : &pair;
    assert_int_equal(
        gnutls_x509_crt_sign2(pair.certificate, by->certificate, by->key, GNUTLS_DIG_SHA256, 0), 0);
    return pair;
}

static void free_pair(const struct pair *pair)
{
    gnutls_x509_crt_deinit(pair->certificate);
    gnutls_x509_privkey_deinit(pair->key);
}

static void write_file(const char *file, gnutls_datum_t text)
{
    assert_true(file_replace(file, span_of(text.data, text.size), 0600));
    gnutls_free(text.data);
}

static void write_certificate(const char *file, const struct pair *pair)
{
    gnutls_datum_t text;
    assert_int_equal(gnutls_x509_crt_export2(pair->certificate, GNUTLS_X509_FMT_PEM, &text), 0);
    write_file(file, text);
}

static void write_key(const char *file, const struct pair *pair)
{
    gnutls_datum_t text;
    assert_int_equal(gnutls_x509_privkey_export2(pair->key, GNUTLS_X509_FMT_PEM, &text), 0);
    write_file(file, text);
}

// What a client that shows `pair`, or nothing, gets for a path; `server` gets the name in the
// certificate that it was shown.
static const char *ask(struct api *api, const struct pair *pair, const char *what, char server[64])
{
    static char said[4096];
    char request[128];
    gnutls_certificate_credentials_t credentials;
    gnutls_session_t session;
    int fd = connect_to(false);
    gnutls_certificate_allocate_credentials(&credentials);
    if (pair)
        gnutls_certificate_set_x509_key(credentials, (gnutls_x509_crt_t *)&pair->certificate, 1,
                                        pair->key);
    gnutls_init(&session, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_FORCE_CLIENT_CERT);
    gnutls_set_default_priority(session);
    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, credentials);
    gnutls_transport_set_int(session, fd);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    int code;
    for (int i = 0; (code = gnutls_handshake(session)) == GNUTLS_E_AGAIN && i < TURNS; i++)
        turn(api);
    assert_int_equal(code, 0);
    snprintf(request, sizeof(request), "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", what);
    assert_int_equal(gnutls_record_send(session, request, strlen(request)), strlen(request));
    size_t size = 0;
    said[0] = '\0';
    for (int i = 0; !strchr(said, '}') && i < TURNS; i++) {
        turn(api);
        ssize_t n = gnutls_record_recv(session, said + size, sizeof(said) - 1 - size);
        size += n > 0 ? (size_t)n : 0;
        said[size] = '\0';
    }
    unsigned count;
    gnutls_x509_crt_t shown;
    size_t room = 64;
    gnutls_x509_crt_init(&shown);
    gnutls_x509_crt_import(shown, gnutls_certificate_get_peers(session, &count),
                           GNUTLS_X509_FMT_DER);
    gnutls_x509_crt_get_dn_by_oid(shown, GNUTLS_OID_X520_COMMON_NAME, 0, 0, server, &room);
    gnutls_x509_crt_deinit(shown);
    gnutls_bye(session, GNUTLS_SHUT_WR);
    gnutls_deinit(session);
    gnutls_certificate_free_credentials(credentials);
    close(fd);
    return said;
}

static struct api *new_api(void)
{
    struct api_options options = options_of(routes, NULL);
    options.certificate = certificate_path;
    options.private_key = key_path;
    options.clients = clients_path;
    return open_api(&options);
}

static void a_certificate_names_who_asks_and_as_what(void **state)
{
    static const struct {
        const char *unit;
        bool foreign;
        int ends_s;
        const char *expected;
    } cases[] = {
        {"weir-operator", false, 60, "{\"who\":\"CN=ann\",\"role\":\"operator\"}"},
        {"admin", false, 60, "has no role"},
        {NULL, false, 60, "has no role"},
        {"weir-root", false, 60, "has no role"},
        {"weir-admin", true, 60, "not signed by"},
        {"weir-admin", false, -3600, "has expired"},
    };
    struct api *api = new_api();
    char server[64];
    assert_non_null(strstr(ask(api, NULL, "/see", server), "HTTP/1.1 401 "));
    assert_non_null(strstr(ask(api, NULL, "/open", server), "\"who\":\"nobody\""));
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct pair pair = make_pair("ann", cases[i].unit,
                                     cases[i].foreign ? &stranger : &authority, cases[i].ends_s);
        const char *said = ask(api, &pair, "/see", server);
        if (!strstr(said, cases[i].expected))
            fail_msg("%zu: %s", i, said);
        free_pair(&pair);
    }
    struct pair pair = make_pair("ann", "weir-admin", &authority, 60);
    assert_non_null(strstr(ask(api, &pair, "/see HTTP/1.1\r\nOrigin: https://a\r\nX: y", server),
                           "Origin header"));
    assert_non_null(strstr(ask(api, &pair, "/see HTTP/1.1\r\nOrigin: http://h\r\nX: y", server),
                           "Origin header"));
    assert_non_null(strstr(ask(api, &pair, "/see HTTP/1.1\r\nOrigin: https://h\r\nX: y", server),
                           "\"role\":\"admin\""));
    free_pair(&pair);
    api_destroy(api);
}

// Who stops in the middle of a handshake costs next to nothing.
static void nothing_spins_while_a_client_is_slow(void **state)
{
    struct api *api = new_api();
    int fd = connect_to(false);
    assert_int_equal(send(fd, "\x16\x03\x01\x01\x00\x01", 6, 0), 6);
    uint32_t hasty = 0;
    uint64_t due_ns = 0;
    for (int i = 0; i < 100; i++) {
        uint64_t now_ns = (uint64_t)i * 10 * NANOSECONDS_PER_MILLISECOND;
        due_ns = api_turn(api, now_ns);
        hasty += due_ns <= now_ns;
    }
    assert_true(hasty < 20);
    close(fd);
    api_destroy(api);
}

static void renewed_files_are_taken_when_they_fit_together(void **state)
{
    struct api *api = new_api();
    struct pair renewed = make_pair("second", NULL, &authority, 3600);
    char server[64];
    ask(api, NULL, "/open", server);
    assert_string_equal(server, "first");
    write_certificate(certificate_path, &renewed);
    ask(api, NULL, "/open", server);
    assert_string_equal(server, "first"); // its key is not there yet
    write_key(key_path, &renewed);
    ask(api, NULL, "/open", server);
    assert_string_equal(server, "second");
    free_pair(&renewed);
    api_destroy(api);
}

static void a_broken_chain_is_logged(void **state)
{
    char logged[1024] = "";
    FILE *chain = fopen(certificate_path, "ae");
    fputs("--BEGIN CERTIFICATE--\n", chain);
    fclose(chain);
    int log = memfd_create("log", MFD_CLOEXEC);
    log_configure(LOG_WARNING, false, log);
    api_destroy(new_api());
    log_configure(LOG_WARNING, false, STDERR_FILENO);
    assert_true(pread(log, logged, sizeof(logged) - 1, 0) > 0);
    assert_non_null(strstr(logged, "a certificate in the file is skipped"));
    close(log);
}

static void files_that_are_none_are_named(void **state)
{
    struct api_options options = options_of(routes, NULL);
    struct api *api;
    char why[ERRBUF_SIZE];
    options.certificate = "/nowhere";
    options.private_key = key_path;
    assert_int_not_equal(api_create(&options, &api, why), ERROR_NONE);
    assert_string_equal(why, "cannot read /nowhere: No such file or directory");
    options.certificate = clients_path; // another one's
    assert_int_not_equal(api_create(&options, &api, why), ERROR_NONE);
    assert_non_null(strstr(why, "not a matching PEM certificate"));
    options.certificate = certificate_path;
    options.clients = key_path;
    assert_int_not_equal(api_create(&options, &api, why), ERROR_NONE);
    assert_non_null(strstr(why, "contains no PEM certificate"));
}

static int set_up_files(void **state)
{
    if (set_up(state) != 0)
        return -1;
    snprintf(certificate_path, sizeof(certificate_path), "%s/certificate.pem", directory);
    snprintf(key_path, sizeof(key_path), "%s/key.pem", directory);
    snprintf(clients_path, sizeof(clients_path), "%s/clients.pem", directory);
    authority = make_pair("authority", NULL, NULL, 3600);
    stranger = make_pair("authority", NULL, NULL, 3600);
    struct pair first = make_pair("first", NULL, &authority, 3600);
    write_certificate(certificate_path, &first);
    write_key(key_path, &first);
    write_certificate(clients_path, &authority);
    free_pair(&first);
    return 0;
}

static int tear_down_files(void **state)
{
    unlink(certificate_path);
    unlink(key_path);
    unlink(clients_path);
    free_pair(&authority);
    free_pair(&stranger);
    return tear_down(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_that_are_none_are_named),
        cmocka_unit_test(a_certificate_names_who_asks_and_as_what),
        cmocka_unit_test(nothing_spins_while_a_client_is_slow),
        cmocka_unit_test(renewed_files_are_taken_when_they_fit_together),
        cmocka_unit_test(a_broken_chain_is_logged),
    };
    return cmocka_run_group_tests(tests, set_up_files, tear_down_files);
}
