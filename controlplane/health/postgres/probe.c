// The `postgres` check: logs in with libpq's asynchronous interface, and runs one query. libpq gets
// a numeric address, so it never waits for DNS.
#include <errno.h>
#include <libpq-fe.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "base/os/monitor_client.h"
#include "controlplane/health/postgres/targets.h"
#include "controlplane/health/probe_priv.h"

#define SYSTEM_CA_FILE "/etc/ssl/certs/ca-certificates.crt"
#define SOCKET_PREFIX  "/.s.PGSQL."
#define COLUMNS        6
// libpq has no function for the SQLSTATE of a failed login, but a verbose message includes it.
#define TOO_MANY_CONNECTIONS ":  53300: "

// The columns are the fields of struct postgres_report. Any user may call these functions.
static const char query[] =
    "SELECT CASE WHEN recovers THEN 1"
    " WHEN pg_catalog.current_setting('default_transaction_read_only') = 'on' THEN 2 ELSE 0 END,"
    " CASE WHEN recovers THEN pg_catalog.pg_last_wal_replay_lsn()"
    " ELSE pg_catalog.pg_current_wal_flush_lsn() END - '0/0'::pg_catalog.pg_lsn,"
    " (EXTRACT(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::bigint,"
    " (pg_catalog.pg_control_system()).system_identifier,"
    // The name of a WAL file starts with the timeline.
    " CASE WHEN recovers THEN 0 ELSE ('x' || pg_catalog.left(pg_catalog.pg_walfile_name("
    "pg_catalog.pg_current_wal_flush_lsn()), 8))::bit(32)::bigint END,"
    " CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver)"
    " THEN COALESCE(pg_catalog.pg_last_wal_receive_lsn() - '0/0'::pg_catalog.pg_lsn, 0) ELSE 0 END"
    " FROM pg_catalog.pg_is_in_recovery() AS recovers";
_Static_assert(POSTGRES_PRIMARY == 0 && POSTGRES_REPLICA == 1 && POSTGRES_READ_ONLY == 2,
               "as in the query");

struct login {
    PGconn *connection; // owned
    bool has_queried;
    struct postgres_result result; // so far
};

static struct login *login_of(struct probe *probe)
{
    _Static_assert(sizeof(struct login) <= PROBE_OWN_SIZE, "the state fits");
    return (void *)probe->own;
}

struct place {
    char host[PATH_MAX], address[IP_TEXT_SIZE], port[16];
};

// libpq names a Unix socket by its directory and a port. Returns false for any other path, and
// for one with a comma, which libpq would read as a list of hosts.
static bool find_place(const struct probe_request *request, struct place *place)
{
    const char *path = request->at.path;
    if (!path) {
        ip_format(&request->at.address, place->address);
        snprintf(place->host, sizeof(place->host), "%s", probe_host_name(request, place->address));
        snprintf(place->port, sizeof(place->port), "%u", request->at.port);
        return true;
    }
    const char *name = strrchr(path, '/');
    if (!name || strncmp(name, SOCKET_PREFIX, strlen(SOCKET_PREFIX)) != 0 || strchr(path, ','))
        return false;
    snprintf(place->host, sizeof(place->host), "%.*s/", (int)(name - path), path);
    snprintf(place->port, sizeof(place->port), "%s", name + strlen(SOCKET_PREFIX));
    return true;
}

static PGconn *start_login(const struct probe_request *request, const struct place *place)
{
    const struct config_server_connections *connections = request->connections;
    const struct config_certificate *certificate = request->certificate;
    bool encrypts = connections->tls == CONFIG_ON;
    bool verifies = encrypts && connections->verify == CONFIG_ON;
    const char *ca_file = connections->authorities ? connections->authorities : SYSTEM_CA_FILE;
    const char *ssl_mode = encrypts ? "require" : "disable";
    const char *const settings[][2] = {
        {"host", place->host},
        {"hostaddr", place->address},
        {"port", place->port},
        {"user", request->how->postgres.user},
        {"dbname", request->how->postgres.database},
        {"passfile", privileged_path(request->how->postgres.passfile)},
        {"application_name", "weir health check"},
        {"gssencmode", "disable"},
        {"sslmode", verifies ? "verify-full" : ssl_mode},
        {"sslrootcert", verifies ? privileged_path(ca_file) : NULL},
        {"sslcrl", verifies ? privileged_path(connections->crl_file) : NULL},
        {"sslcert", certificate ? privileged_path(certificate->chain) : NULL},
        {"sslkey", certificate ? privileged_path(certificate->key) : NULL},
        {"sslpassword", "none"}, // or OpenSSL would prompt for that of an encrypted key
    };
    enum {
        COUNT = COUNT_OF(settings)
    };
    const char *keys[COUNT + 1] = {NULL};
    const char *values[COUNT + 1] = {NULL};
    for (size_t i = 0; i < COUNT; i++) {
        keys[i] = settings[i][0];
        values[i] = settings[i][1];
    }
    return PQconnectStartParams(keys, values, 0);
}

static void ignore_notice(void *context, const char *message)
{
}

static enum error probe_postgres_begin(struct probe *probe, const struct probe_request *request)
{
    struct place place = {.address = ""};
    *login_of(probe) = (struct login){.result.outcome = POSTGRES_UNREACHABLE};
    probe->result = &login_of(probe)->result;
    if (!find_place(request, &place)) {
        probe->socket_error = EINVAL;
        return ERROR_NONE;
    }
    errno = 0;
    login_of(probe)->connection = start_login(request, &place);
    int error = errno;
    if (!login_of(probe)->connection)
        return ERROR_NO_MEMORY;
    PQsetNoticeProcessor(login_of(probe)->connection, ignore_notice, NULL);
    PQsetErrorVerbosity(login_of(probe)->connection, PQERRORS_VERBOSE);
    if (PQstatus(login_of(probe)->connection) == CONNECTION_BAD) {
        probe->socket_error = error ? error : EINVAL;
        probe->is_shortage = probe_is_shortage(probe, error);
        return ERROR_NONE;
    }
    return probe_watch(probe, PQsocket(login_of(probe)->connection), EPOLLOUT) ? ERROR_NONE
                                                                               : ERROR_SYSTEM;
}

// Ends the check with the first line of a message, without the address that libpq puts before it.
static void fail(struct probe *probe, const char *message, uint64_t now_ns)
{
    static const char preamble_end[] = " failed: ";
    const char *cause = strstr(message, preamble_end);
    if (cause && strncmp(message, "connection to server ", strlen("connection to server ")) == 0)
        message = cause + strlen(preamble_end);
    char why[PROBE_WHY_SIZE];
    snprintf(why, sizeof(why), "%.*s", (int)strcspn(message, "\n"), message);
    if (strstr(why, TOO_MANY_CONNECTIONS))
        login_of(probe)->result.outcome = POSTGRES_FULL;
    probe_end(probe, why[0] ? why : "connection failed", now_ns);
}

static bool read_report(const PGresult *result, struct postgres_report *report)
{
    uint64_t numbers[COLUMNS];
    if (PQresultStatus(result) != PGRES_TUPLES_OK || PQntuples(result) != 1 ||
        PQnfields(result) != COLUMNS)
        return false;
    for (int i = 0; i < COLUMNS; i++) {
        const char *text = PQgetvalue(result, 0, i);
        char *end;
        numbers[i] = strtoull(text, &end, 10);
        if (end == text || *end)
            return false;
    }
    *report = (struct postgres_report){.role = (enum postgres_role)numbers[0],
                                       .position = numbers[1],
                                       .instance = numbers[2],
                                       .system = numbers[3],
                                       .timeline = numbers[4],
                                       .received = numbers[5]};
    return numbers[0] <= POSTGRES_READ_ONLY;
}

static void take_result(struct probe *probe, uint64_t now_ns)
{
    PGresult *result = PQgetResult(login_of(probe)->connection);
    const char *message = PQresultErrorMessage(result);
    if (read_report(result, &login_of(probe)->result.report)) {
        login_of(probe)->result.outcome = POSTGRES_REPORTED;
        login_of(probe)->result.report.took_ns = now_ns - probe->began_ns;
        probe_end(probe, NULL, now_ns);
    } else {
        fail(probe, message[0] ? message : "unexpected result of the query", now_ns);
    }
    PQclear(result);
}

// Returns the events to wait for, or 0 after an error.
static uint32_t advance(struct probe *probe)
{
    PGconn *connection = login_of(probe)->connection;
    if (!login_of(probe)->has_queried) {
        PostgresPollingStatusType status = PQconnectPoll(connection);
        if (status != PGRES_POLLING_FAILED && PQstatus(connection) != CONNECTION_STARTED)
            login_of(probe)->result.outcome = POSTGRES_BUSY;
        if (status == PGRES_POLLING_READING || status == PGRES_POLLING_WRITING)
            return status == PGRES_POLLING_READING ? EPOLLIN : EPOLLOUT;
        if (status != PGRES_POLLING_OK || PQsetnonblocking(connection, 1) != 0 ||
            !PQsendQuery(connection, query))
            return 0;
        login_of(probe)->has_queried = true;
    }
    int unsent = PQconsumeInput(connection) ? PQflush(connection) : -1;
    if (unsent < 0)
        return 0;
    return unsent ? EPOLLIN | EPOLLOUT : EPOLLIN;
}

static void probe_postgres_turn(struct probe *probe, uint64_t now_ns)
{
    if (!login_of(probe)->connection) {
        probe_end(probe, "the socket's name is not .s.PGSQL.PORT, or its path has a comma", now_ns);
        return;
    }
    if (!probe->socket_error &&
        probe_is_late(probe, PQsocket(login_of(probe)->connection), now_ns)) {
        probe_end_timed_out(probe, now_ns);
        return;
    }
    uint32_t events = probe->socket_error ? 0 : advance(probe);
    if (events == 0) {
        fail(probe, PQerrorMessage(login_of(probe)->connection), now_ns);
    } else if (login_of(probe)->has_queried && !PQisBusy(login_of(probe)->connection)) {
        take_result(probe, now_ns);
    } else if (!probe_watch(probe, PQsocket(login_of(probe)->connection), events)) {
        probe->is_shortage = true;
        probe_end(probe, strerror(errno), now_ns);
    }
}

static void probe_postgres_clear(struct probe *probe)
{
    if (PQsocket(login_of(probe)->connection) >= 0)
        epoll_ctl(probe->probes->epoll_fd, EPOLL_CTL_DEL, PQsocket(login_of(probe)->connection),
                  NULL);
    PQfinish(login_of(probe)->connection);
    login_of(probe)->connection = NULL;
}

const struct probe_driver probe_postgres_driver = {probe_postgres_begin, probe_postgres_turn,
                                                   probe_socket_deadline_ns, probe_postgres_clear};
