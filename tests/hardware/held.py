"""Connections through the guest that must outlive a change of its process or its role."""

import contextlib
import json
import socket

from lab import PATIENCE, wait_until
from pauses import measured
from testbed import ECHO_PORT, SERVICES

EACH = 4  # per VIP, so that both workers get some
PROBE_SECONDS = 0.02
SHOW_FLOWS = "show flows --limit 1000"


class HeldConnections:
    """Idle TCP connections through NAT and FullNAT, in both IP versions."""

    def __init__(self, test):
        self.test, self.sockets = test, []
        for host in (SERVICES[name].vip(version) for name in ("nat", "fullnat")
                     for version in (4, 6)):
            test.wait_for_service(host)
            with test.bed.client.entered():
                for _ in range(EACH):
                    self.sockets.append(socket.create_connection((host, ECHO_PORT), 60 * PATIENCE))
                    test.addCleanup(self.sockets[-1].close)
        self.exchange()

    def exchange(self):
        for each in self.sockets:
            each.send(b"x\n")
        for each in self.sockets:
            self.test.assertIn(b"x\n", each.recv(100), each)

    def missing_from(self, reply):
        """Returns the connections that a reply to `show flows` lacks."""
        return ({(each.getpeername()[0], each.getsockname()[1]) for each in self.sockets} -
                {(flow["vip"], flow["client_port"]) for flow in reply["flows"]})

    def missing_from_guest(self):
        return self.missing_from(self.test.bed.ask(SHOW_FLOWS))

    @contextlib.contextmanager
    def surviving(self, what):
        """Prints the pause. The table is checked first, because NAT would pick a lost connection
        up again."""
        with measured(self.test.bed.client, (SERVICES["fullnat"].vip(4), ECHO_PORT),
                      f"{what} on {self.test.model}", PROBE_SECONDS, 60):
            yield
        self.test.assertEqual(set(), self.missing_from_guest())
        self.exchange()


def upgrade(bed):
    """Returns when systemd follows the new process and the old one has freed its huge pages."""
    output = bed.guest.run("weirctl --json upgrade").output
    reply = json.loads(output[output.index("{"):])  # after a warning about an unreachable peer
    wait_until(lambda: bed.guest.run(f"test -e /proc/{reply['old_pid']}", check=False).code, 60,
               "the old process to exit")
    wait_until(lambda: bed.unit()["MainPID"] == str(reply["pid"]), 30, "the new main process")
