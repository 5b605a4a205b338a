"""Asks for a topic's records over and over by as many connections as it is told, one after the
other, and reads no answer; before that each may ask for more than there is ("queues"), for which
all other answers wait. Or it waits for records, by all at once, and says so with as long a name as
it is told:
kafka_deaf.py BROKER TOPIC CONNECTIONS [queues | WAIT-MS NAME-BYTES]"""

import random
import select
import signal
import socket
import struct
import sys

FETCH, VERSION = 1, 4
REQUESTS = 16  # that a connection has under way
MUCH = 1 << 26
PATIENCE_MS, TIMES = 200, 10  # of who is not told to wait
EVER_MS = 2 ** 31 - 1
RECORDS = 20000  # of the topic; reads of the same records would share their memory


def text(words):
    return struct.pack(">h", len(words)) + words.encode()


def fetch(topic, wait_ms, name_size=0, least=1, offset=0):
    """From `offset` on, as much as there is. Begins with its size."""
    request = struct.pack(">hhi", FETCH, VERSION, 7) + text(name_size * "x") + \
        struct.pack(">iiiibi", -1, wait_ms, least, MUCH, 0, 1) + text(topic) + \
        struct.pack(">iiqi", 1, 0, offset, MUCH)
    return struct.pack(">i", len(request)) + request


def main(broker, topic, count, how=None, name_size=0):
    host, port = broker.rsplit(":", 1)
    offsets = random.Random(1)
    connections = [socket.create_connection((host, int(port))) for _ in range(int(count))]
    for connection in connections:
        if how in (None, "queues"):
            requests = b"".join(fetch(topic, PATIENCE_MS, offset=offsets.randrange(RECORDS))
                                for _ in range(TIMES * REQUESTS))
        else:
            requests = REQUESTS * fetch(topic, int(how), int(name_size))
        if how == "queues":
            requests = fetch(topic, EVER_MS, least=EVER_MS) + requests
        connection.sendall(requests)
        if not how:
            select.select([connection], [], [])
    print("asked", len(connections), flush=True)
    signal.pause()


main(*sys.argv[1:])
