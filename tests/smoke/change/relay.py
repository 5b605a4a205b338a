"""Relays the messages of an upgrade (dataplane/daemon/upgrade/upgrade.h), and kills one of the two
processes while it holds a given message. Each message is a step of the hand-over."""

import contextlib
import os
import pathlib
import select
import shlex
import socket

from change.load import SECONDS, TIMEOUT_SECONDS
from lab import python_command, wait_until

OLD, NEW = "old", "new"


class Relay:
    """From its creation, the node's path leads to programs/relayed.py for one upgrade."""

    def __init__(self, node, loads):
        self.node, self.loads, self.program = node, loads, os.readlink(node.plane.binary)
        self.steps = []  # the sender and the first word of each message
        self.pids = {OLD: node.pid}
        path, script = node.lab.path("relay.sock"), pathlib.Path(node.lab.path("relayed"))
        pathlib.Path(path).unlink(missing_ok=True)
        self.listener = socket.create_server(path, family=socket.AF_UNIX)
        command = shlex.join([*python_command("relayed.py"), path, node.plane.binary])
        script.write_text(f'#!/bin/sh\nexec {command} "$@"\n', encoding="utf-8")
        script.chmod(0o755)
        node.install(str(script))
        for load in loads:
            load.before("begin")

    def connect(self, command):
        """Returns the channel to each process."""
        wait_until(lambda: select.select([self.listener], [], [], 0)[0] or command.done(), SECONDS,
                   "the new process")
        assert not command.done(), f"no process has started: {command.result().stderr}"
        near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with self.listener, self.listener.accept()[0] as wrapper, far:
            _, (channel,), _, _ = socket.recv_fds(wrapper, 1, 1)
            self.node.install(self.program)
            socket.send_fds(wrapper, [b"."], [far.fileno()])
        return {OLD: socket.socket(fileno=channel), NEW: near}

    def run(self, command, victim=None, step=None):
        """Returns when a process has closed its channel, or when `victim` is dead. A message that
        the victim has sent still arrives, as it would without a relay. `command` is the future of
        `weirctl upgrade`."""
        channels = self.connect(command)
        with channels[OLD], channels[NEW], contextlib.suppress(ConnectionError):
            while True:
                ready, _, _ = select.select(channels.values(), [], [], TIMEOUT_SECONDS)
                assert ready, f"the hand-over hangs after {self.steps}"
                sender, receiver = (OLD, NEW) if ready[0] is channels[OLD] else (NEW, OLD)
                if not (message := channels[sender].recv(4096)):
                    return
                word, _, rest = message.decode().partition(" ")
                if word == "pid":
                    self.pids[NEW] = int(rest.split()[0])
                    self.node.started.append(self.pids[NEW])
                self.steps.append(f"{sender}:{word}")
                for load in self.loads:
                    load.before(self.steps[-1])
                if len(self.steps) - 1 == step:
                    self.node.kill(self.pids[victim])
                    channels[NEW if victim == OLD else OLD].shutdown(socket.SHUT_RD)
                    channels[receiver].send(message)
                    return
                channels[receiver].send(message)
