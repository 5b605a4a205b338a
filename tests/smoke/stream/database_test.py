"""A PostgreSQL primary and its replica behind two workers, with the manual's keys for Patroni."""

import contextlib
import os
import shutil
import signal
import socket
import struct
import tempfile

import harness
from http_server import Handler, Server
from lab import wait_until
from postgres import as_postgres
from streams import HOST, StreamTest, configuration

FRONT, PORTS, API_OFFSET = 5000, {"pg1": 5431, "pg2": 5432}, 3000


class Promotion(StreamTest):
    def start_api(self, name):
        """Stands in for Patroni's /primary."""
        primaries = self.primaries

        class Api(Handler):
            protocol_version = "HTTP/1.0"

            def do_GET(self):
                self.send_response_only(200 if name in primaries else 503)
                self.end_headers()

        self.enterContext(Server(self.here, (HOST, PORTS[name] + API_OFFSET), Api))

    def start_postgres(self, name, directory):
        process = self.here.start(name, *as_postgres(
            "postgres", "-D", directory, "-F", "-h", HOST, "-k", "", "-p", str(PORTS[name])))
        self.addCleanup(process.wait, 30)
        self.addCleanup(process.signal, signal.SIGQUIT)
        process.wait_for_words("ready to accept", 60)
        self.start_api(name)

    def start_databases(self):
        root = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, root)
        shutil.chown(root, "postgres")
        self.here.run(*as_postgres("initdb", "-N", "--no-locale", f"{root}/1"), timeout=120)
        self.start_postgres("pg1", f"{root}/1")
        self.sql("create table orders (port int)", PORTS["pg1"])
        self.here.run(*as_postgres("pg_basebackup", "-RN", "-c", "fast", "-h", HOST, "-p",
                                   str(PORTS["pg1"]), "-D", f"{root}/2"), timeout=120)
        self.start_postgres("pg2", f"{root}/2")

    def sql(self, query, port=FRONT):
        return self.here.run(*as_postgres("psql", "-qAtX", "-h", HOST, "-p", str(port), "-c",
                                          query), check=False).stdout.strip()

    def write(self):
        return self.sql("insert into orders values (inet_server_port()) returning port")

    def open_sessions(self, server):
        """Logs in often enough to reach both workers."""
        sessions = []
        for _ in range(12):
            with self.here.entered():
                session = socket.create_connection((HOST, FRONT), 30)
            self.addCleanup(session.close)
            session.sendall(struct.pack("!II", 23, 3 << 16) + b"user\0postgres\0\0")
            self.assertEqual(b"R", session.recv(1))
            sessions.append(session)
        listed = self.front.ask("show", "connections")["connections"]
        self.assertEqual({server}, {each["server"] for each in listed})
        return sessions

    def assert_ended(self, sessions):
        for session in sessions:
            with contextlib.suppress(ConnectionResetError):  # an open session times out
                while session.recv(4096):
                    pass

    def wait_for_states(self, *states):
        wait_until(lambda: states == tuple(each["state"] for each in
                                           self.front.ask("show", "servers")["servers"]),
                   30, f"the states {states}")

    def test_sessions_follow_a_promotion(self):
        self.primaries = {"pg1"}
        self.start_databases()
        config = configuration(
            stream={"cores": sorted(os.sched_getaffinity(0))[:2]},
            listeners=[{"name": "write", "address": f"{HOST}:{FRONT}", "protocol": "tcp",
                        "backend": "db"}],
            backends=[{"name": "db", "balancer": "failover", "failback": "off",
                       "require-health": "on", "reset-connections": "down-removed-or-replaced",
                       "health": {"check": "http", "path": "/primary", "interval": "1s"},
                       "servers": [{"name": name, "address": f"{HOST}:{port}",
                                    "health-port": port + API_OFFSET}
                                   for name, port in PORTS.items()]}])
        self.front = self.stream_plane(config)
        self.assertEqual("", self.sql("select 1"))
        self.control_plane(self.here, self.front)
        self.wait_for_states("active", "down")
        self.assertEqual("5431", self.write())

        # The demoted primary keeps running, so only Weir can end its sessions.
        sessions = self.open_sessions("pg1")
        self.primaries.clear()
        self.assert_ended(sessions)
        self.assertEqual("", self.sql("select 1"))
        self.assertEqual("t", self.sql("select pg_promote()", PORTS["pg2"]))
        self.primaries.add("pg2")
        self.wait_for_states("down", "active")
        self.assertEqual("5432", self.write())

        self.primaries.add("pg1")
        self.wait_for_states("standby", "active")
        self.front.stop()
        self.front.start(resolved=False)
        self.wait_for_states("standby", "active")
        sessions = self.open_sessions("pg2")
        ended = self.front.ask("connections", "end", "--backend", "db", "--server", "pg2")
        self.assertEqual(len(sessions), ended["ended"])
        self.assert_ended(sessions)


if __name__ == "__main__":
    harness.main()
