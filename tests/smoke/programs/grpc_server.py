"""grpc_server.py ADDRESS NAME [CHAIN KEY]: a server of the gRPC library, with the services
test.Echo and grpc.health.v1.Health. Messages are plain bytes, so it needs no generated code."""

import concurrent.futures
import sys
import threading
import time

import grpc

ADDRESS, NAME, *TLS_FILES = sys.argv[1:]
CODES = {code.name: code for code in grpc.StatusCode}
state = {"fails": None, "health": {b"": 1, b"test.Echo": 1}}


def unary(request, context):
    if state["fails"]:
        context.abort(state["fails"], "broken")
    context.send_initial_metadata([("server", NAME)])
    context.set_trailing_metadata([each for each in context.invocation_metadata()
                                   if each[0].startswith("echo")])
    return request


def fail(request, context):
    context.abort(CODES[request.decode()], "as requested: 100 % ünïcode")


def remaining(request, context):
    return str(context.time_remaining()).encode()


def hang(request, context):
    ended = threading.Event()
    context.add_callback(ended.set)
    print(f"hanging {request.decode()}", flush=True)
    if ended.wait(60):
        print(f"cancelled {request.decode()}", flush=True)
    return b""


def control(request, context):
    """`fail CODE`, or `health SERVICE STATUS`"""
    what, *arguments = request.split(b" ")
    if what == b"fail":
        state["fails"] = CODES.get(arguments[0].decode())
    else:
        state["health"][arguments[0]] = int(arguments[1])
    return b""


def script(request, context):
    """Sends a message for each word, unless the word is an action."""
    for word in request.decode().split():
        if word == "pause":
            time.sleep(1)
        elif word == "cancel":
            context.cancel()
        elif word in CODES:
            context.abort(CODES[word], "late")
        elif word.startswith("hang"):
            hang(word.encode(), context)
        else:
            yield word.encode()


def count(requests, context):
    return str(sum(map(len, requests))).encode()


def echo(requests, context):
    yield from requests


def check_health(request, context):
    service = request[2:] if len(request) < 130 else request[3:]
    if service not in state["health"]:
        context.abort(grpc.StatusCode.NOT_FOUND, "unknown service")
    return bytes((8, state["health"][service]))


def main():
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(32))
    simple = grpc.unary_unary_rpc_method_handler
    server.add_generic_rpc_handlers([
        grpc.method_handlers_generic_handler("test.Echo", {
            "Unary": simple(unary), "Fail": simple(fail), "Remaining": simple(remaining),
            "Hang": simple(hang), "Control": simple(control),
            "Script": grpc.unary_stream_rpc_method_handler(script),
            "Count": grpc.stream_unary_rpc_method_handler(count),
            "Echo": grpc.stream_stream_rpc_method_handler(echo)}),
        grpc.method_handlers_generic_handler("grpc.health.v1.Health",
                                             {"Check": simple(check_health)})])
    if TLS_FILES:
        with open(TLS_FILES[0], "rb") as chain, open(TLS_FILES[1], "rb") as key:
            server.add_secure_port(ADDRESS,
                                   grpc.ssl_server_credentials([(key.read(), chain.read())]))
    else:
        server.add_insecure_port(ADDRESS)
    server.start()
    print("ready", flush=True)
    server.wait_for_termination()


main()
