"""grpc_client.py ADDRESS CALLS [CA_FILE]: makes calls with the gRPC library, all on one connection.

CALLS is a JSON list of {"method", "send", "timeout", "cancel", "repeat"}. `send` is a text, or for
a method that takes a stream a list. A number in place of a text is a message of so many bytes, and
null in a list is a pause of one second. `cancel` cancels the call after its first response.
Prints "received" for each response, and last a JSON list with the result of each call.
"""

import json
import queue
import sys
import time

import grpc

KINDS = {"Script": "unary_stream", "Count": "stream_unary", "Echo": "stream_stream"}
METADATA = (("echo", "text"), ("echo-bin", b"\0\xff"))


def message(item):
    return b"x" * item if isinstance(item, int) else item.encode()


def stream(items, responses):
    """With `responses`, it waits for the response to each message before it goes on."""
    for item in items:
        if item is None:
            time.sleep(1)
            continue
        yield message(item)
        if responses:
            responses.get()


def call(channel, method, send="", timeout=None, cancel=False):
    kind, responses, received = KINDS.get(method, "unary_unary"), queue.Queue(), []
    stub = getattr(channel, kind)(method if "/" in method else f"/test.Echo/{method}")
    request = (stream(send, responses if method == "Echo" else None) if kind.startswith("stream")
               else message(send))
    streams = kind.endswith("stream")
    started = (stub if streams else stub.future)(request, timeout=timeout, metadata=METADATA)
    try:
        for response in started if streams else [started.result()]:
            received.append(len(response) if len(response) > 100 else response.decode())
            print("received", flush=True)
            responses.put(None)
            if cancel:
                started.cancel()
    except grpc.RpcError:
        pass
    return {"code": started.code().name, "details": started.details(), "received": received,
            "server": dict(started.initial_metadata() or ()).get("server"),
            "echoed": tuple(map(tuple, started.trailing_metadata() or ())) == METADATA}


def main(address, calls, ca_file=None):
    options = [("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)]
    if ca_file:
        with open(ca_file, "rb") as file:
            channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(file.read()),
                                          options)
    else:
        channel = grpc.insecure_channel(address, options)
    with channel:
        print(json.dumps([call(channel, **each) for each in json.loads(calls)
                          for _ in range(each.pop("repeat", 1))]))


main(*sys.argv[1:])
