"""`protocol: postgres` on two workers, with a real primary, two replicas, psql and pgbench."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import ssl
import struct

import harness
from lab import PATIENCE, wait_until
from plane import Control
from postgres import Servers, conninfo, program, psql, psql_command, role_backend
from streams import HOST, StreamTest, backend, configuration, wait_for_records

PLAIN, SECURE, ROUTED = 5000, 5001, 5002
READ_ONLY = "-c default_transaction_read_only=on"
WHERE = "select inet_server_port()"
SSL_REQUEST, GSS_REQUEST = struct.pack("!II", 8, 80877103), struct.pack("!II", 8, 80877104)
# A slow machine must not take a server out.
TOLERANT = {"interval": "500ms", "fall": 100}


def message(body, code=3 << 16):
    return struct.pack("!II", 8 + len(body), code) + body


STARTUP = message(b"user\0postgres\0\0")


def listener(name, port, **more):
    return {"name": name, "address": f"{HOST}:{port}", "protocol": "postgres", **more}


class Postgres(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.certificate = cls.authority.issue("db", HOST)
        servers = Servers(cls.here)
        cls.addClassCleanup(servers.close)
        first = servers.primary("pg1", 5431, cls.certificate)
        first.sql("create user app password 'secret'; create user checker password 'check';"
                  "create table orders (port int)")
        cls.servers = [first, servers.replica("pg2", 5432, first),
                       servers.replica("pg3", 5433, first)]

    def start(self, listeners, backends, routes=(), **more):
        self.log = self.lab.path(f"{self._testMethodName}.log")
        self.front = self.stream_plane(configuration(
            stream={"cores": sorted(os.sched_getaffinity(0))[:2], "access-log": {"path": self.log}},
            listeners=listeners, backends=backends, **({"routes": routes} if routes else {}),
            **more))
        self.assertNotIn("warning", self.front.check().stderr)

    def start_checks(self):
        control = Control(self.front.socket, harness.BUILD)
        control.command[:0] = ["env", "PGPASSWORD=wrong"]  # the checks must ignore it
        control.start(self.here)
        self.addCleanup(shutil.rmtree, f"{control.socket}-state")
        self.addCleanup(harness.assert_clean_end, control)
        return control

    def sql(self, query, port=PLAIN, **settings):
        return psql(self.here, port, query, check=False, **settings)

    def wait_for_up(self, **wanted):
        def up():
            servers = self.front.ask("show", "servers")["servers"]
            return {name: " ".join(each["name"] for each in servers
                                   if each["backend"] == name and each["state"] == "active")
                    for name in wanted}
        wait_until(lambda: up() == wanted, 60, f"only these servers up: {wanted}")

    def wait_for_record(self, **wanted):
        wait_for_records(self.log, **wanted)

    def connect(self, port=PLAIN):
        with self.here.entered():
            client = socket.create_connection((HOST, port), 30 * PATIENCE)
        self.addCleanup(client.close)
        return client

    def assert_error(self, client, code):
        reply = client.makefile("rb").read()
        self.assertEqual(struct.pack("!cI", b"E", len(reply) - 1), reply[:5])
        self.assertIn(b"SFATAL\0VFATAL\0C" + code + b"\0Mweir: ", reply)

    def log_in(self, client):
        """Returns the stream of the server's messages, and the cancel key."""
        client.sendall(STARTUP)
        stream = client.makefile("rb")
        self.addCleanup(stream.close)
        return stream, self.read_until_ready(stream)[b"K"]

    def read_until_ready(self, stream):
        messages = {}
        while b"Z" not in messages:
            kind, length = struct.unpack("!cI", stream.read(5))
            messages[kind] = stream.read(length - 4)
        return messages

    def test_0_roles_and_logins_in_the_metrics(self):
        def samples(name):
            text = self.curl(self.here, f"http://{control.address}/metrics")
            found = re.findall(rf'(?m)^weir_{name}{{backend="(\w+)",server="(\w+)".* (\d+)$', text)
            return {(group, server): value for group, server, value in found}
        self.start([listener("db", PLAIN, backend="primary")], [
            role_backend(name, role, self.servers[:2], **TOLERANT)
            for name, role in (("primary", "primary"), ("replicas", "replica"))],
            [{"name": "reads", "postgres": {"read-only": "on"}, "backend": "replicas"}])
        control = self.start_checks()
        self.wait_for_up(primary="pg1", replicas="pg2")
        wait_until(lambda: set(samples("health_server_other_role")) == {
            ("primary", "pg2"), ("replicas", "pg1")}, 30, "the other roles")
        self.assertEqual("5431", self.sql(WHERE))
        self.assertEqual({}, samples("server_accepted_logins_total"))
        self.servers[0].sql("create user nobody_fits connection limit 0 password 'secret'")
        self.assertIn("too many", self.sql(WHERE, user="nobody_fits", password="secret"))
        self.assertIn("password", self.sql(WHERE, user="app", password="wrong"))
        wait_until(lambda: [*samples("server_refused_logins_total").values(),
                            *samples("server_accepted_logins_total").values()] == ["2", "1"], 30,
                   "the logins")
        rows = self.front.ask("show", "failures")["failures"]
        self.assertLessEqual({("server", "too many connections"), ("client", "wrong password")},
                             {(row["party"], row["detail"]) for row in rows})

    def test_1_routes_and_shards(self):
        shards = [{"backend": name, "shard-id": number}
                  for number, name in enumerate(("one", "two", "three"), 1)]
        self.start([listener("db", PLAIN), listener("web", ROUTED, protocol="http")],
                   [backend("one", 5431), backend("two", 5432), backend("three", 5433)], [
            {"name": "denied", "postgres": {"users": ["app"]}, "respond": {"status": 403}},
            {"name": "reports", "postgres": {"applications": ["report"]}, "backend": "three"},
            {"name": "template", "postgres": {"databases": ["template1"]}, "backend": "two"},
            {"name": "tenants", "postgres": {"shard-by": "option", "shard-option": "app.tenant"},
             "split": shards},
            {"name": "web", "respond": {"status": 200, "body": "web"}}])
        self.assertEqual("web", self.fetch(f"http://{HOST}:{ROUTED}/"))
        self.assertEqual("5433", self.sql(WHERE, application_name="report"))
        self.wait_for_record(protocol="postgres", user="postgres", database="postgres", tls=False,
                             application="report", route="reports", backend="three", server="s1")
        self.assertEqual("5432", self.sql(WHERE, dbname="template1"))
        self.assertIn("weir: a route denies", self.sql(WHERE, user="app"))
        self.assertIn("weir: no route matches", self.sql(WHERE))
        self.wait_for_record(refusal="no-route", database="postgres")
        ports = [[self.sql(WHERE, options=f"{form}app.tenant=t{number}") for number in range(12)]
                 for form in ("-c ", "--")]
        self.assertEqual(ports[0], ports[1])
        self.assertEqual({"5431", "5432", "5433"}, set(ports[0]))
        backends = [self.front.ask("show", "shard", f"t{number}")["shards"][0]["backend"]
                    for number in range(12)]
        self.assertEqual([shards[int(port) - 5431]["backend"] for port in ports[0]], backends)
        self.assertRegex(self.front.ctl("show", "shard", "t0").stdout,
                         r"^ROUTE +SHARD-ID +BACKEND\ntenants +3 +three\n$")

    def test_1_shards_keep_their_tenants_or_the_change_warns(self):
        def sharded(*split):
            return configuration(
                listeners=[listener("db", PLAIN)],
                backends=[backend("one", 5431), backend("two", 5432), backend("three", 5433)],
                routes=[{"name": "tenants", "postgres": {"shard-by": "application"},
                         "split": split}])

        def places():
            return [self.sql(WHERE, application_name=f"t{number}") for number in range(8)]

        one = {"backend": "one", "shard-id": 1, "weight": 0}
        two, three = {"backend": "two", "shard-id": 2}, {"backend": "three", "shard-id": 3}
        self.front = self.stream_plane(sharded(one, two, three))
        before = places()
        pinned = sharded(three, two)
        self.assertNotIn("tenants of", str(self.front.reload(pinned)))
        self.assertEqual(before, places())
        self.front.write(sharded(one, {**three, "shard-id": 2}, {**two, "shard-id": 3}))
        self.assertIn("warning: this change moves about 100 % of the tenants of route `tenants`",
                      self.front.ctl("reload").stderr)
        self.assertNotEqual(before, places())
        control = Control(self.front.socket, harness.BUILD, config=self.front.file).start(self.here)
        self.addCleanup(shutil.rmtree, f"{control.socket}-state")
        self.addCleanup(harness.assert_clean_end, control)

        def commit_warns(config):
            return "of the tenants of route `tenants`" in self.here.run(
                self.front.weirctl, "--controlplane", control.socket, "config", "commit",
                self.file("next.yaml", json.dumps(config).encode()), check=False).stderr

        self.assertTrue(commit_warns(pinned))
        self.assertFalse(commit_warns(sharded(one, two, three)))
        self.assertEqual(before, places())
        self.front.stop()
        self.assertTrue(commit_warns(sharded({**two, "shard-id": 1}, {**three, "shard-id": 2})))

    def test_2_malformed_messages(self):
        self.start([listener("db", PLAIN, backend="one"),
                    listener("hasty", ROUTED, backend="one", limits={"header-timeout": "1s"})],
                   [backend("one", 5431)])
        for sent, code in ((b"GET / HTTP/1.1\r\n\r\n", b"08P01"), (message(b"user\0x"), b"08P01"),
                           (message(b"\0"), b"28000"), (message(b"\0", 2 << 16), b"0A000"),
                           (SSL_REQUEST + STARTUP, b"08P01")):
            client = self.connect()
            client.sendall(sent)
            self.assert_error(client, code)
        self.wait_for_record(refusal="postgres-startup")
        self.connect(ROUTED).sendall(STARTUP[:9])
        self.wait_for_record(refusal="head-late")
        client = self.connect()
        for request in (GSS_REQUEST, SSL_REQUEST):
            client.sendall(request)
            self.assertEqual(b"N", client.recv(1))
        client.sendall(SSL_REQUEST)
        self.assert_error(client, b"08P01")

    def test_3_tls_and_scram(self):
        to_servers = {"tls": "on", "ca-file": self.authority.file}
        self.start(
            [listener("plain", PLAIN, backend="db"),
             listener("same", SECURE, backend="db", tls={"certificates": ["same"]}),
             listener("other", ROUTED, backend="db", tls={"certificates": ["other"]})],
            [backend("db", 5431, connections=to_servers),
             backend("untrusted", 5431, connections={"tls": "on"})],
            [{"name": "untrusted", "postgres": {"applications": ["x"]}, "backend": "untrusted"}],
            certificates=[{"name": "same", **self.certificate},
                          {"name": "other", **self.authority.issue("other", HOST)}])
        query = "select ssl from pg_stat_ssl where pid = pg_backend_pid()"
        login = {"user": "app", "password": "secret"}
        verified = {**login, "sslmode": "verify-full", "sslrootcert": self.authority.file}
        self.assertEqual("t", self.sql(query, PLAIN, **login))
        self.assertEqual("t", self.sql(query, SECURE, **verified, channel_binding="require"))
        self.assertIn("channel binding check failed", self.sql(query, ROUTED, **verified))
        self.assertEqual("t", self.sql(query, ROUTED, **verified, channel_binding="disable"))
        self.assertIn("requires TLS", self.sql(query, SECURE, sslmode="disable"))
        self.assertIn("TLS handshake with the server", self.sql(query, application_name="x"))
        context = ssl.create_default_context(cafile=self.authority.file)
        context.set_alpn_protocols(["postgresql2", "h2"])
        with self.assertRaisesRegex(ssl.SSLError, "(?i)application.protocol|alert"):
            context.wrap_socket(self.connect(SECURE), server_hostname=HOST)
        context.set_alpn_protocols(["h2", "postgresql"])
        with context.wrap_socket(self.connect(SECURE), server_hostname=HOST) as direct:
            self.assertEqual("postgresql", direct.selected_alpn_protocol())
            self.log_in(direct)

    def test_4_cancel_requests(self):
        self.start([listener("db", PLAIN, backend="all")],
                   [backend("all", 5431, 5432, 5433, balancer="round-robin",
                            connections={"tls": "on", "ca-file": self.authority.file})])
        sleeping = "select count(*) from pg_stat_activity where wait_event = 'PgSleep'"

        def wait_for_sleepers(count):
            wait_until(lambda: sum(int(each.sql(sleeping)) for each in self.servers) == count, 60,
                       f"{count} running queries")

        sessions = []
        query = b"select pg_sleep(3600)\0"
        for _ in range(12):
            client = self.connect()
            sessions.append(self.log_in(client))
            client.sendall(struct.pack("!cI", b"Q", 4 + len(query)) + query)
        shell = self.here.start("psql", *psql_command(PLAIN, "select pg_sleep(3600)"))
        wait_for_sleepers(len(sessions) + 1)
        self.front.ctl("reload")
        shell.signal(signal.SIGINT)
        shell.wait_for_words("canceling statement due to user request", 60)
        for stream, key in [(None, bytes(8)), *sessions]:
            request = self.connect()
            request.sendall(message(key, 80877102))
            self.assertEqual(b"", request.recv(1))
            if stream:
                self.assertIn(b"C57014\0", self.read_until_ready(stream)[b"E"])
        self.wait_for_record(refusal="postgres-cancel")
        for stream, _ in sessions:
            stream.close()

    def start_roles(self):
        passfile = self.file("pgpass", b"*:*:*:checker:check\n")
        os.chmod(passfile, 0o600)
        replicas = role_backend("replicas", "replica", self.servers, **TOLERANT, user="checker",
                                passfile=passfile, **{"max-lag": "1s"})
        self.start([listener("db", PLAIN, backend="primary")],
                   [role_backend("primary", "primary", self.servers, timeout="2s", fall=10),
                    {**replicas, "fallback": "primary",
                     "connections": {"tls": "on", "ca-file": self.authority.file}}],
                   [{"name": "reads", "postgres": {"read-only": "on"}, "backend": "replicas"}])
        self.assertIn("weir: no server", self.sql(WHERE))
        control = self.start_checks()
        self.wait_for_up(primary="pg1", replicas="pg2 pg3")
        return control

    def test_5_reads_go_to_fresh_replicas(self):
        first, second, third = self.servers
        self.start_roles()
        self.assertEqual("5431", self.sql(WHERE))
        self.assertIn(self.sql(WHERE, options=READ_ONLY), ("5432", "5433"))
        for stale, fresh, port in ((second, "pg3", "5433"), (third, "", "5431")):
            stale.sql("select pg_wal_replay_pause()")
            wait_until(lambda: stale.sql("select pg_get_wal_replay_pause_state()") == "paused", 30,
                       "the pause")
            first.sql("insert into orders values (0); delete from orders")
            self.wait_for_up(replicas=fresh)
            wait_until(lambda: {self.sql(WHERE, options=READ_ONLY) for _ in range(4)} == {port},
                       30, f"reads only at {port}")
        for replica in (second, third):
            replica.sql("select pg_wal_replay_resume()")
        self.wait_for_up(replicas="pg2 pg3")

    def test_6_a_replica_on_an_old_timeline_gets_no_reads(self):
        servers = Servers(self.here)
        self.addCleanup(servers.close)
        old = servers.primary("old", 5441)
        new, stray = servers.replica("new", 5442, old), servers.replica("stray", 5443, old)
        self.start([listener("db", PLAIN, backend="replicas")],
                   [role_backend("replicas", "replica", servers.all, interval="1s")])
        control = self.start_checks()
        self.wait_for_up(replicas="new stray")
        new.promote()
        old.sql("create table lost as select generate_series(1, 50000)")
        stray.catch_up(old)
        old.stop()
        wait_until(lambda: "diverged from the primary" in self.here.run(
            self.front.weirctl, "show", "health", "--controlplane", control.socket).stdout,
            60, "the divergence")
        self.wait_for_up(replicas="")
        stray.stop()
        shutil.rmtree(stray.directory)
        servers.replica("stray", 5443, new)
        self.wait_for_up(replicas="stray")

    def test_6_a_full_or_busy_primary_keeps_its_sessions(self):
        servers = Servers(self.here)
        self.addCleanup(servers.close)
        server = servers.primary("small", 5441)
        server.sql("create user checker password 'check'")
        passfile = self.file("pgpass", b"*:*:*:checker:check\n")
        os.chmod(passfile, 0o600)
        self.start([listener("db", PLAIN, backend="primary")],
                   [role_backend("primary", "primary", [server], interval="1s", timeout="750ms",
                                 user="checker", passfile=passfile)])
        self.start_checks()
        self.wait_for_up(primary="small")
        client = self.connect()
        stream, key = self.log_in(client)

        def query(text):
            client.sendall(struct.pack("!cI", b"Q", 5 + len(text)) + text + b"\0")
            self.assertNotIn(b"E", self.read_until_ready(stream))

        query(b"alter user checker connection limit 0")
        wait_until(lambda: server.process.said().count("too many connections") > 3, 60, "refusals")
        self.assertEqual("5441", self.sql(WHERE))
        query(b"alter user checker connection limit -1")
        # The sessions have processes of their own, so only logins hang.
        server.process.signal(signal.SIGSTOP)
        self.addCleanup(server.process.signal, signal.SIGCONT)
        self.wait_for_up(primary="")
        wait_until(lambda: "weir: no server" in self.sql(WHERE, connect_timeout=2), 60, "a refusal")
        query(b"select 1")
        # Once the port is closed, Weir ends the session, whose frozen process cannot.
        session = int.from_bytes(key[:4], "big")
        os.kill(session, signal.SIGSTOP)
        self.addCleanup(os.kill, session, signal.SIGKILL)
        server.process.signal(signal.SIGKILL)
        with contextlib.suppress(ConnectionResetError):
            self.assertEqual(b"", stream.read())

    def test_7_failover_under_load(self):
        """It comes last, because it changes the servers' roles."""
        first, second, third = self.servers
        control = self.start_roles()
        script = self.file("write.sql", b"insert into orders values (inet_server_port())")
        # pgbench ends when it loses its sessions, so it is restarted like an application.
        load = self.here.start("pgbench", "sh", "-c", 'while :; do "$@"; sleep 0.1; done', "sh",
                               program("pgbench"), "-n", "-c4", "-R100", "-T600", "-f", script,
                               conninfo(PLAIN))
        self.addCleanup(os.killpg, load.pid, signal.SIGTERM)

        def writes(server):
            return int(server.sql(f"select count(*) from orders where port = {server.port}"))

        wait_until(lambda: writes(first) > 20, 60, "writes on pg1")
        # The old primary keeps running and would accept writes, so only Weir can stop them.
        second.promote()
        self.wait_for_up(primary="")
        control.process.wait_for_words("another server also claims to be the primary")
        wait_until(lambda: first.sql("select count(*) from pg_stat_activity "
                                     "where application_name = 'pgbench'") == "0",
                   60, "the end of the sessions on pg1")
        before = writes(first)
        wait_until(lambda: "weir: no server" in load.said(), 60, "pgbench's refusal")
        self.assertIn("weir: no server", self.sql(WHERE))
        self.assertEqual(0, writes(second))

        first.set(default_transaction_read_only="on")
        third.stop()
        self.wait_for_up(primary="pg2")
        wait_until(lambda: writes(second) > 20, 60, "writes on pg2")
        self.assertEqual(before, writes(first))
        self.assertNotIn("read-only transaction", load.said())

        # A crash, and the promotion of the remaining replica.
        third.start()
        second.stop()
        third.promote()
        self.wait_for_up(primary="pg3")
        wait_until(lambda: writes(third) > 20, 60, "writes on pg3")
        self.assertEqual(before, writes(first))


if __name__ == "__main__":
    harness.main()
