"""OpenTelemetry tracing. The collector decodes with Google's protobuf library and OpenTelemetry's
own message definitions, so it shares no code with Weir."""

import http.client
import json
import socket
import threading
import time

from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as service
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status

import harness
from http_server import Handler, Server
from lab import wait_until
from streams import HOST, PLAIN, StreamTest, backend, configuration

ORIGIN, CLOSED = 9001, 9002
TRACE, PARENT = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
SAMPLED = f"00-{TRACE}-{PARENT}-01"


class Origin(Handler):
    """Responds with the trace headers that it received."""

    def do_GET(self):
        seen = {name: self.headers.get_all(name) for name in ("traceparent", "tracestate")}
        self.server.seen.append(seen)
        if self.path == "/slow":
            time.sleep(0.1)
        status = int(self.path[-3:]) if self.path.startswith("/status/") else 200
        self.respond(status, {"Cache-Control": "max-age=600"}, json.dumps(seen).encode())

    do_BREW = do_GET


class Collector(Handler):
    """Gives the server's `responses` first, and then accepts everything."""

    def do_POST(self):
        server = self.server
        request = service.ExportTraceServiceRequest.FromString(
            self.rfile.read(int(self.headers["Content-Length"])))
        server.requests.append((time.monotonic(), self.path, self.headers, request))
        server.ready.wait()
        status, headers, body = server.responses.pop(0) if server.responses else (200, {}, b"")
        if status == 200:
            server.spans += request.resource_spans[0].scope_spans[0].spans
        self.respond(status, headers, body)


def attributes(message):
    return {each.key: getattr(each.value, each.value.WhichOneof("value"))
            for each in message.attributes}


class Tracing(StreamTest):
    def serve(self, handler, port=0, certificate=None):
        server = self.enterContext(Server(self.here, (HOST, port), handler, certificate))
        server.seen, server.requests, server.responses, server.spans = [], [], [], []
        server.ready = threading.Event()
        server.ready.set()
        self.addCleanup(server.ready.set)
        return server

    def setUp(self):
        super().setUp()
        self.app = self.serve(Origin, ORIGIN)
        self.collector = self.serve(Collector)
        self.log = self.lab.path(f"{self._testMethodName}.log")

    def config(self, **tracing):
        config = configuration(
            cache={"memory": "16MiB"},
            backends=[backend("app", ORIGIN), backend("dead", CLOSED, fallback="app")],
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app"}],
            routes=[{"name": "cached", "paths": ["/cached/*"], "backend": "app", "cache": "on"},
                    {"name": "retried", "paths": ["/retried"], "backend": "dead"},
                    {"name": "mirrored", "paths": ["/mirrored"], "backend": "app",
                     "mirror": {"backend": "app"}},
                    {"name": "local", "paths": ["/local/*"], "respond": {"status": 204},
                     "response-headers": [{"name": "X-Trace", "value": "{trace_id}"}]}])
        config["stream"]["access-log"] = {"path": self.log}
        config["stream"]["tracing"] = {
            "endpoint": f"http://{HOST}:{self.collector.port}", "sample-one-in": 1,
            "slow-threshold": "1h", **{key.replace("_", "-"): tracing[key] for key in tracing}}
        return config

    def send(self, target, *headers, method="GET", count=1):
        """Returns the last of `count` responses on one connection."""
        head = "\r\n".join([f"{method} {target} HTTP/1.1", "Host: shop.test:81", *headers, "", ""])
        with self.here.entered():
            client = socket.create_connection((HOST, PLAIN), 60)
        with client:
            for _ in range(count):
                client.sendall(head.encode("latin-1"))
                response = http.client.HTTPResponse(client)
                response.begin()
                response.body = response.read()
        return response

    def forwarded(self, *headers):
        return json.loads(self.send("/", *headers).body)

    def flushed(self, plane):
        """Returns all spans, as the data plane exports what is queued when it stops."""
        self.assertEqual(0, plane.stop())
        return self.collector.spans

    def requests(self, plane):
        return [attributes(span) for span in self.flushed(plane)
                if span.kind == Span.SPAN_KIND_SERVER]

    @staticmethod
    def counter(plane, name):
        return sum(each["value"] for each in plane.ask("show", "counters")["counters"]
                   if each["name"] == f"weir_tracing_{name}_total")

    def wait_for(self, plane, name, value):
        wait_until(lambda: self.counter(plane, name) == value, 30, f"{name} to be {value}")

    def test_spans_of_a_request_and_its_attempts(self):
        plane = self.stream_plane(self.config(service_name="edge"))
        before = time.time_ns()
        seen = json.loads(self.send("/retried?token=s3cret", f"traceparent: {SAMPLED}",
                                    "Authorization: s3cret", "Cookie: a=s3cret",
                                    "User-Agent: agent", "X-Request-Id: r1").body)
        request, *failed, last = self.flushed(plane)
        _, path, headers, export = self.collector.requests[0]
        self.assertEqual(("/v1/traces", "application/x-protobuf"), (path, headers["Content-Type"]))
        self.assertNotIn("s3cret", str(export))
        resource = attributes(export.resource_spans[0].resource)
        self.assertEqual(("edge", "smoke"),
                         (resource["service.name"], resource["service.instance.id"]))
        self.assertEqual(("GET /retried", Span.SPAN_KIND_SERVER, PARENT, Status.STATUS_CODE_UNSET),
                         (request.name, request.kind, request.parent_span_id.hex(),
                          request.status.code))
        self.assertLessEqual({
            "http.request.method": "GET", "url.path": "/retried", "url.scheme": "http",
            "http.route": "/retried", "http.response.status_code": 200, "client.address": HOST,
            "server.address": "shop.test", "server.port": 81, "user_agent.original": "agent",
            "network.protocol.version": "1.1", "weir.route": "retried", "weir.request_id": "r1",
        }.items(), attributes(request).items())
        self.assertAlmostEqual(before, request.start_time_unix_nano, delta=120e9)
        for span in (*failed, last):
            self.assertEqual((TRACE, request.span_id, Span.SPAN_KIND_CLIENT),
                             (span.trace_id.hex(), span.parent_span_id, span.kind))
            times = [request.start_time_unix_nano, span.start_time_unix_nano,
                     span.end_time_unix_nano, request.end_time_unix_nano]
            self.assertEqual(sorted(times), times)
        self.assertEqual((Status.STATUS_CODE_ERROR, "connection_refused"),
                         (failed[0].status.code, attributes(failed[0])["error.type"]))
        self.assertEqual({
            "http.request.method": "GET", "http.response.status_code": 200,
            "url.full": f"http://{HOST}:{ORIGIN}/retried", "server.address": HOST,
            "server.port": ORIGIN, "weir.backend": "app", "weir.server": "s1",
            "http.request.resend_count": len(failed)}, attributes(last))
        self.assertEqual([f"00-{TRACE}-{last.span_id.hex()}-01"], seen["traceparent"])
        self.assertEqual(len(failed) + 2, len({span.span_id for span in self.collector.spans}))

    def test_the_cache_has_a_span_and_a_mirror_has_none(self):
        plane = self.stream_plane(self.config())
        self.send("/cached/a", count=2)
        self.send("/mirrored")
        wait_until(lambda: len(self.app.seen) == 3, 20, "the mirrored request")
        miss, missed, fetch, hit, found, request, attempt = self.flushed(plane)
        self.assertEqual(["miss", "hit"],
                         [attributes(span)["weir.cache.result"] for span in (missed, found)])
        self.assertEqual([b"", miss.span_id, missed.span_id, hit.span_id],
                         [span.parent_span_id for span in (miss, missed, fetch, found)])
        self.assertEqual({span.span_id.hex() for span in (fetch, request, attempt)},
                         {seen["traceparent"][0][36:52] for seen in self.app.seen})

    def test_trace_context_is_continued_or_restarted(self):
        self.stream_plane(self.config(sample_one_in=0))
        state = ["a=1,b=2", "c=3"]
        lines = [f"tracestate: {each}" for each in state]
        for received, flags in ((SAMPLED, "01"), (f"00-{TRACE}-{PARENT}-00", "00"),
                                (f"cc-{TRACE}-{PARENT}-ff-more", "03")):
            seen = self.forwarded(f"TraceParent: {received}", *lines)
            self.assertRegex(" ".join(seen["traceparent"]),
                             f"^00-{TRACE}-(?!{PARENT})[0-9a-f]{{16}}-{flags}$")
            self.assertEqual(state, seen["tracestate"])
        for values in ([], [SAMPLED, SAMPLED], [SAMPLED.upper()], [SAMPLED + "-more"]):
            seen = self.forwarded(*(f"traceparent: {each}" for each in values), *lines)
            self.assertRegex(" ".join(seen["traceparent"]),
                             f"^00-(?!{TRACE})[0-9a-f]{{32}}-[0-9a-f]{{16}}-00$")
            self.assertIsNone(seen["tracestate"])

    def test_errors_and_slow_requests_are_always_exported(self):
        plane = self.stream_plane(self.config(sample_one_in=0))
        for target in ("/", "/status/404", "/status/500", "/retried"):
            self.send(target)
        plane.reload(self.config(sample_one_in=0, slow_threshold="50ms"))
        self.send("/slow")
        self.assertEqual([("/status/500", "error", "500"), ("/retried", "error", None),
                          ("/slow", "slow", None)],
                         [(each["url.path"], each["weir.sampled_by"], each.get("error.type"))
                          for each in self.requests(plane)])

    def test_a_failed_grpc_call_is_an_error_despite_its_http_status(self):
        config = self.config(sample_one_in=1000000)
        config["routes"].append({"name": "down", "paths": ["/down"], "respond": {"status": 503}})
        plane = self.stream_plane(config)
        self.assertEqual(200, self.send("/down", "Content-Type: application/grpc",
                                        method="POST").status)
        span, = self.requests(plane)
        self.assertEqual((14, "14"), (span["rpc.grpc.status_code"], span["error.type"]))

    def test_the_rate_is_kept(self):
        plane = self.stream_plane(self.config(sample_one_in=10))
        self.send("/local", count=2000)
        self.assertAlmostEqual(200, len(self.requests(plane)), delta=100)  # 7 deviations

    def test_an_untrusted_client_cannot_force_more_than_the_limit(self):
        plane = self.stream_plane(self.config(sample_one_in=0, max_client_sampled=2))
        began = time.monotonic()
        self.send("/local", f"traceparent: {SAMPLED}", count=500)
        allowed = 2 + 2 * (time.monotonic() - began)
        followed = 500 - self.counter(plane, "client_limited")
        self.assertTrue(2 <= followed <= allowed, followed)
        config = self.config(sample_one_in=0, max_client_sampled=0)
        plane.reload(config)
        self.assertRegex(self.forwarded(f"traceparent: {SAMPLED}")["traceparent"][0],
                         f"^00-{TRACE}-.*-00$")
        config["listeners"][0]["trusted-proxies"] = [f"{HOST}/32"]
        plane.reload(config)
        self.send("/local", f"traceparent: {SAMPLED}", count=20)
        self.assertEqual(followed + 20, len(self.requests(plane)))

    def test_any_bytes_from_a_client_can_be_decoded(self):
        plane = self.stream_plane(self.config())
        self.send("/a;jsessionid=s3cret", "User-Agent: \xff\xc3\xa9\xed\xa0\x80", method="BREW")
        self.send("/" + "a" * 5000, "User-Agent: a" + "\xc3\xa9" * 3000)
        self.assertEqual(400, self.send("/?s3cret \xff").status)
        odd, long, invalid = self.requests(plane)
        self.assertEqual(("\ufffd\xe9\ufffd\ufffd\ufffd", "/a", "_OTHER", "BREW"),
                         (odd["user_agent.original"], odd["url.path"], odd["http.request.method"],
                          odd["http.request.method_original"]))
        self.assertEqual("a" + "\xe9" * 255, long["user_agent.original"])
        self.assertEqual(400, invalid["http.response.status_code"])
        self.assertNotIn("s3cret", str(self.collector.spans))

    def test_reloads_turn_it_on_and_off_and_the_id_is_logged(self):
        off = self.config()
        del off["stream"]["tracing"]
        plane = self.stream_plane(off)
        self.assertIn("`{trace_id}` is empty without tracing", plane.check().stderr)
        self.assertEqual({"traceparent": [SAMPLED], "tracestate": None},
                         self.forwarded(f"traceparent: {SAMPLED}"))
        plane.reload(self.config())
        trace_id = self.send("/local").headers["X-Trace"]
        plane.reload(off)
        self.assertEqual({"traceparent": ["invalid"], "tracestate": ["a=1"]},
                         self.forwarded("traceparent: invalid", "tracestate: a=1"))
        self.assertEqual([trace_id], [span.trace_id.hex() for span in self.flushed(plane)])
        with open(self.log, encoding="utf-8") as log:
            self.assertEqual([None, trace_id, None],
                             [json.loads(line).get("trace_id") for line in log])

    def test_responses_of_the_collector(self):
        partial = service.ExportTraceServiceResponse(
            partial_success={"rejected_spans": 1, "error_message": "too old"})
        self.collector.responses = [(429, {"Retry-After": 1}, b""), (503, {}, b""),
                                    (200, {}, partial.SerializeToString()), (400, {}, b"")]
        plane = self.stream_plane(self.config())
        self.send("/")
        self.wait_for(plane, "exported_spans", 1)
        first, second, third = self.collector.requests
        self.assertGreaterEqual(second[0] - first[0], 1)
        self.assertEqual(first[3], third[3])
        plane.process.wait_for_words("too old")
        self.send("/")
        self.wait_for(plane, "failed_spans", 3)
        self.assertEqual(3, self.counter(plane, "export_errors"))

    def test_a_collector_that_hangs_costs_only_counted_spans(self):
        self.collector.ready.clear()
        plane = self.stream_plane(self.config(timeout="60s"))
        large = [f"{name}: {'a' * 512}" for name in ("User-Agent", "X-Request-Id")]
        self.send("/local/" + "a" * 512, *large, count=2600)
        dropped = self.counter(plane, "dropped_spans")
        self.assertGreater(dropped, 0)
        self.collector.ready.set()
        self.wait_for(plane, "exported_spans", 2600 - dropped)
        self.assertEqual(2600 - dropped, len(self.collector.spans))
        self.collector.ready.clear()
        self.send("/")
        self.assertEqual(0, plane.stop())
        self.assertIn("spans not exported at shutdown", plane.process.said())

    def test_spans_wait_for_a_collector_with_tls_a_name_and_a_token(self):
        plane = self.stream_plane(self.config(endpoint=f"http://{HOST}:{CLOSED}"))
        self.send("/local")
        plane.process.wait_for_words("trace export failed")
        secure = self.serve(Collector, certificate=self.authority.issue("otel", "localhost"))
        endpoint = f"https://localhost:{secure.port}/custom"
        errors = self.counter(plane, "export_errors")
        plane.reload(self.config(endpoint=endpoint))  # the certificate is not trusted
        wait_until(lambda: self.counter(plane, "export_errors") > errors + 1, 30, "more errors")
        self.assertEqual([], secure.requests)
        plane.reload(self.config(endpoint=endpoint, ca_file=self.authority.file,
                                 headers_file=self.file("headers", b"Authorization: Bearer t\r\n")))
        self.wait_for(plane, "exported_spans", 1)
        _, path, headers, _ = secure.requests[0]
        self.assertEqual(("/custom", "Bearer t"), (path, headers["Authorization"]))

    def test_mistakes_are_reported_with_their_place(self):
        for tracing, message in (
                ({"endpoint": "collector:4318"}, "neither `http://` nor `https://`"),
                ({"endpoint": "http://user:s3cret@collector"}, "it contains credentials"),
                ({"endpoint": "http://collector:4317"}, "OTLP/gRPC"),
                ({"ca_file": self.authority.file}, "`ca-file` has no effect"),
                ({"headers_file": self.file("pasted", "\ufeffA: b\rC: d\u00a0e".encode())},
                 "line 2: the entry has a no-break space"),
                ({"headers_file": self.file("token", b"s3cret\n")}, "line 1 is not `Name: value`")):
            self.assertRegex(self.new_plane(self.config(**tracing)).check().stderr,
                             rf":\d+:\d+.*{message}")


if __name__ == "__main__":
    harness.main()
