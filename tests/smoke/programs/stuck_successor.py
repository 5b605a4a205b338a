"""Stands for a new data plane that gets the ports in an upgrade and never opens them. It fails once
the file in the first argument exists."""

import json
import os
import socket
import sys
import time

with open(int(os.environ["WEIR_UPGRADE"]), encoding="utf-8") as state:
    channel = socket.socket(fileno=json.load(state)["channel"])
channel.send(b"ports")
channel.recv(8)
channel.recv(8)
deadline = time.monotonic() + 30
while not os.path.exists(sys.argv[1]) and time.monotonic() < deadline:
    time.sleep(0.02)
sys.exit("the ports did not open")
