"""What a Kafka client can observe of the log's TLS, users and rights."""

import base64
import hashlib
import hmac
import socket
import struct

import kafka_wire
from kafka_wire import sized
from reload.client import CLOSED, SECONDS, describe_tls

ADDRESS = "127.0.0.1", 9092
ONE = struct.pack(">i", 1)


def string(text):
    return sized(text.encode(), ">h")


def request(api, version, fields):
    return sized(struct.pack(">hhih", api, version, 1, 0) + fields)


def call(connection, data):
    """Returns the response without its header."""
    connection.sendall(data)
    with connection.makefile("rb") as stream:
        response = stream.read(int.from_bytes(stream.read(4)))
    if not response:
        raise ConnectionError
    return response[4:]


def metadata(topic, create=False):
    return request(3, 4, ONE + string(topic) + bytes([create]))


def delete_topic(topic):
    return request(20, 1, ONE + string(topic) + struct.pack(">i", 30_000))


def produce(connection, topic):
    call(connection, metadata(topic, create=True))
    return call(connection, kafka_wire.produce_request(topic, [kafka_wire.batch(20_000)]))


def log_in(connection, user):
    """SCRAM-SHA-256 (RFC 5802) with the password "alpha"."""
    call(connection, request(17, 1, string("SCRAM-SHA-256")))
    first = f"n={user},r=nonce"
    challenge = call(connection, request(36, 0, sized(f"n,,{first}".encode())))[8:].decode()
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", b"alpha", base64.b64decode(fields["s"]),
                                 int(fields["i"]))
    key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(),
                            "sha256")
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()
    call(connection, request(36, 0, sized(f"{final},p={proof}".encode())))


def rights(client, connection):
    """The topic and the group do not exist, so a request that is allowed gets another error."""
    name = f"{client.case.name}-alpha"
    return [call(connection, each).hex(" ") for each in (
        metadata(name), kafka_wire.fetch_request(name),
        kafka_wire.produce_request(name, [kafka_wire.batch(1)]),
        delete_topic(name),
        request(15, 0, ONE + string(name)),  # DescribeGroups
        request(12, 0, string(name) + ONE + string("member")),  # Heartbeat
        request(42, 0, ONE + string(name)))]  # DeleteGroups


def quotas(client, connection):
    """Each round has its own topic, with several seconds' worth of the lower quota."""
    topic = f"{client.case.name}-{client.round}"
    produced = produce(connection, topic)
    if "produce" in client.case.path:
        return [f"throttled: {any(produced[-4:])}"]
    return [f"throttled: {any(call(connection, kafka_wire.fetch_request(topic))[:4])}"]


def session(client, **tls_options):
    """With TLS, the certificate identifies the user."""
    try:
        connection = socket.create_connection(ADDRESS, SECONDS)
        if has_tls := "tls" in client.config["log"]:
            connection = client.secure(connection, **tls_options)
        with connection:
            if not has_tls:
                log_in(connection, client.case.name)
            requests = quotas if "-rate" in client.case.path else rights
            return [describe_tls(connection), *requests(client, connection)]
    except CLOSED:
        return ["closed"]
