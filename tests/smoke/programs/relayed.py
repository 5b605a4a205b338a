"""relayed.py SOCKET PROGRAM ARGUMENT...: runs a new data plane whose channel to the old one leads
through the test that listens at SOCKET."""

import json
import os
import signal
import socket
import sys

state = int(os.environ["WEIR_UPGRADE"])
channel = json.loads(os.pread(state, os.fstat(state).st_size, 0))["channel"]
with socket.socket(socket.AF_UNIX) as test:
    test.connect(sys.argv[1])
    socket.send_fds(test, [b"."], [channel])
    _, (relayed,), _, _ = socket.recv_fds(test, 1, 1)
os.dup2(relayed, channel)
os.close(relayed)
for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these
    signal.signal(number, signal.SIG_DFL)
os.execv(sys.argv[2], sys.argv[2:])
