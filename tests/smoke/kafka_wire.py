"""A Kafka client that decides the size of each batch, and when each byte is sent and read."""

import functools
import random
import socket
import struct

from lab import PATIENCE

CRC_TABLE = [functools.reduce(lambda crc, _: crc >> 1 ^ 0x82f63b78 * (crc & 1), range(8), byte)
             for byte in range(256)]


def sized(data, layout=">i"):
    return struct.pack(layout, len(data)) + data


def varint_sized(data):
    value, head = 2 * len(data), b""
    while value > 127:
        value, head = value >> 7, head + bytes([value & 127 | 128])
    return head + bytes([value]) + data


@functools.cache
def batch(size, seed=0):
    """Has one record of `size` random bytes."""
    body = struct.pack(">hiqqqhii", 0, 0, 2 ** 42, 2 ** 42, -1, -1, -1, 1) + varint_sized(
        b"\0\0\0\1" + varint_sized(random.Random(seed).randbytes(size)) + b"\0")
    crc = 0xffffffff
    for byte in body:
        crc = CRC_TABLE[(crc ^ byte) & 255] ^ crc >> 8
    return bytes(8) + sized(struct.pack(">ibI", 0, 2, crc ^ 0xffffffff) + body)


def stored(batches):
    """Returns what a partition holds after these batches."""
    return b"".join(struct.pack(">q", offset) + each[8:] for offset, each in enumerate(batches))


def request(api, version, fields, topic, partitions):
    return sized(struct.pack(">hhi", api, version, 7) + sized(b"producer-1", ">h") + fields +
                 struct.pack(">i", 1) + sized(topic.encode(), ">h") +
                 struct.pack(">i", len(partitions)) +
                 b"".join(struct.pack(">i", index) + each for index, each in enumerate(partitions)))


def produce_request(topic, batches):
    """One batch for each partition."""
    return request(0, 3, struct.pack(">hhi", -1, -1, 30000), topic, list(map(sized, batches)))


def fetch_request(topic):
    """For all of partition 0."""
    return request(1, 4, struct.pack(">iiiib", -1, 0, 1, 1 << 26, 0), topic,
                   [struct.pack(">qi", 0, 1 << 26)])


class Client:
    def __init__(self, test, namespace, address, tls=None, window=None):
        with namespace.entered():
            self.socket = socket.socket()
        if window:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.settimeout(60 * PATIENCE)
        self.socket.connect(address)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=address[0])
        self.test, self.send = test, self.socket.sendall
        test.addCleanup(self.socket.close)

    def response(self):
        data = b""
        while (left := 4 + (len(data) >= 4 and int.from_bytes(data[:4], "big")) - len(data)) > 0:
            data += (more := self.socket.recv(left))
            self.test.assertTrue(more, "the broker has closed the connection")
        return data[8:]

    def errors(self, topic):
        """Reads a Produce response."""
        partitions = self.response()[10 + len(topic):-4]
        return {error for _, error, _, _ in struct.iter_unpack(">ihqq", partitions)}

    def produce(self, topic, batches, times=1):
        for _ in range(times):
            self.send(produce_request(topic, batches))
            self.test.assertEqual({0}, self.errors(topic))

    def expect_records(self, topic, batches):
        """Reads a Fetch response."""
        self.test.assertTrue(self.response()[44 + len(topic):] == stored(batches), "other records")

    def fetch(self, topic, batches):
        self.send(fetch_request(topic))
        self.expect_records(topic, batches)


def assert_unread_response_is_kept(test, namespace, address):
    """A response waits in the broker's socket while other records pass through all of the log's
    16 MiB. The send has long completed then, provided that tcp_wmem takes all of it."""
    producer = Client(test, namespace, address)
    consumer = Client(test, namespace, address, window=8192)
    producer.produce("kept", [batch(200_000, 1)])
    consumer.send(fetch_request("kept"))
    consumer.socket.recv(1, socket.MSG_PEEK)
    producer.produce("other", [batch(250_000)], times=80)
    consumer.expect_records("kept", [batch(200_000, 1)])
