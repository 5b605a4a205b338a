"""gRPC between a client and servers of the gRPC library."""

import collections
import json
import re
import signal

import harness
from control.health_test import health_of
from lab import wait_until
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration, wait_for_records

API = 9600
A, B, ENCRYPTED, DOOMED, NOBODY = 9001, 9002, 9003, 9004, 9009
HTTP2 = {"protocol": "http2"}


class GrpcTest(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.pair = cls.authority.issue("site", "grpc.test", HOST)
        cls.servers = {A: cls.server(A), B: cls.server(B),
                       ENCRYPTED: cls.server(ENCRYPTED, cls.pair["chain"], cls.pair["key"])}
        for process in cls.servers.values():
            process.wait_for_words("ready")
        cls.verified = {"tls": "on", "ca-file": cls.authority.file, "sni": "grpc.test", **HTTP2}

    @classmethod
    def server(cls, port, *tls):
        return cls.here.python(f"grpc-{port}", "grpc_server.py", f"{HOST}:{port}", str(port), *tls)

    def calls(self, port, *calls):
        trust = [self.authority.file] if port == SECURE else []
        done = self.here.run_python("grpc_client.py", f"{HOST}:{port}", json.dumps(calls), *trust)
        return json.loads(done.stdout.splitlines()[-1])

    def outcomes(self, port, *calls):
        return [(each["code"], each["received"]) for each in self.calls(port, *calls)]

    def proxy(self, *ports, listener=None, routes=(), more=None, **settings):
        """The plain listener leads to these servers, and the TLS listener to ENCRYPTED."""
        self.log = self.lab.path(f"{self.id()}.log")
        config = configuration(
            certificates=[{"name": "site", **self.pair}], routes=list(routes),
            listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}", "backend": "app",
                        **(listener or {})},
                       {"name": "secure", "address": f"{HOST}:{SECURE}", "backend": "secure",
                        "tls": {"certificates": ["site"]}}],
            backends=[backend("app", *ports, connections=HTTP2, **settings),
                      backend("secure", ENCRYPTED, connections=self.verified)], **(more or {}))
        config["stream"]["access-log"] = {"format": "json", "path": self.log}
        return self.stream_plane(config)

    def logged(self, count):
        """Returns (grpc_status, refusal) of each call, once there are `count`."""
        return [(each["grpc_status"], each.get("refusal"))
                for each in wait_for_records(self.log, count)]


class Calls(GrpcTest):
    def test_all_four_types_with_and_without_tls(self):
        self.proxy(A)
        large = 3 << 20  # more than any window
        for port in (PLAIN, SECURE):
            results = self.calls(port, {"method": "Unary", "send": "hello"},
                                 {"method": "Unary", "send": large},
                                 {"method": "Script", "send": "one two three"},
                                 {"method": "Count", "send": ["abc", large, large]},
                                 {"method": "Count", "send": []},
                                 {"method": "Echo", "send": ["ping", large, ""] * 2})
            self.assertEqual([["hello"], [large], ["one", "two", "three"], [str(2 * large + 3)],
                              ["0"], ["ping", large, ""] * 2],
                             [each["received"] for each in results])
            self.assertEqual({"OK"}, {each["code"] for each in results})
            self.assertTrue(results[0]["echoed"], "metadata comes back in the trailers")

    def test_statuses_reach_the_client_the_log_and_the_metrics(self):
        self.control_plane(self.here, self.proxy(A))
        early, late, _ = self.calls(PLAIN, {"method": "Fail", "send": "NOT_FOUND"},
                                    {"method": "Script", "send": "one DATA_LOSS"},
                                    {"method": "Unary"})
        self.assertEqual(("NOT_FOUND", "as requested: 100 % ünïcode"),
                         (early["code"], early["details"]))
        self.assertEqual(("DATA_LOSS", ["one"]), (late["code"], late["received"]))
        self.assertEqual([(5, None), (15, None), (0, None)], self.logged(3))
        metrics = self.curl(self.here, f"http://{HOST}:{API}/metrics")
        self.assertEqual(["OK", "NOT_FOUND", "DATA_LOSS"], re.findall(
            r'(?m)^weir_backend_grpc_calls_total\{backend="app",grpc_code="(\w+)"\} 1$', metrics))

    def test_either_side_cancels(self):
        self.proxy(A)
        self.assertEqual([("CANCELLED", ["one"]), ("CANCELLED", ["one"]), ("OK", [""])],
                         self.outcomes(PLAIN, {"method": "Script", "send": "one hang-client",
                                               "cancel": True},
                                       {"method": "Script", "send": "one pause cancel"},
                                       {"method": "Unary"}))
        self.servers[A].wait_for_words("cancelled hang-client")
        self.assertEqual([(1, "client-gone"), 1], [self.logged(3)[0], self.logged(3)[1][0]])

    def test_the_server_gets_the_earlier_deadline(self):
        self.proxy(A, routes=[
            {"name": "a", "paths": ["/test.Echo/Remaining"], "backend": "app", "timeout": "100s"},
            {"name": "b", "paths": ["/test.Echo/Hang"], "backend": "app", "timeout": "500ms"}])
        own, longer, none, hung = self.calls(
            PLAIN, {"method": "Remaining", "timeout": 50}, {"method": "Remaining", "timeout": 500},
            {"method": "Remaining"}, {"method": "Hang", "send": "route"})
        self.assertEqual([50, 100, 100], [round(float(each["received"][0]), -1)
                                          for each in (own, longer, none)])
        self.assertEqual("DEADLINE_EXCEEDED", hung["code"])
        self.servers[A].wait_for_words("cancelled route")

    def test_quiet_streams_outlast_the_timeouts_of_http(self):
        self.proxy(A, timeout="300ms",
                   listener={"limits": {"body-timeout": "300ms", "idle-timeout": "300ms"}})
        self.assertEqual([("OK", ["one"]), ("OK", ["a", "b"])],
                         self.outcomes(PLAIN, {"method": "Script", "send": "pause one"},
                                       {"method": "Echo", "send": [None, "a", None, "b"]}))

    def test_weirs_errors_are_statuses(self):
        self.proxy(NOBODY, more={"rate-limits": [{"name": "one", "key": "address", "rate": "1/h"}]},
                   routes=[{"name": "gone", "paths": ["/test.Gone/Call"],
                            "respond": {"status": 403, "body": "100 % closed"}},
                           {"name": "limited", "paths": ["/test.Echo/Remaining"],
                            "backend": "secure", "rate-limits": ["one"]},
                           {"name": "small", "paths": ["/test.Echo/Echo"], "backend": "secure",
                            "max-body-size": 100}])
        results = self.calls(PLAIN, {"method": "Unary"}, {"method": "/test.Gone/Call"},
                             {"method": "Remaining", "repeat": 2},
                             {"method": "Echo", "send": ["a", 200]})
        self.assertEqual([("UNAVAILABLE", "server refused the connection or is unreachable"),
                          ("PERMISSION_DENIED", "100 % closed"), ("OK", ""),
                          ("RESOURCE_EXHAUSTED", "a rate limit refused the request or connection"),
                          ("RESOURCE_EXHAUSTED", "request body exceeds max-body-size")],
                         [(each["code"], each["details"] or "") for each in results])
        self.assertEqual(["a"], results[-1]["received"])

    def test_a_server_that_dies_during_a_call_is_unavailable(self):
        server = self.server(DOOMED)
        server.wait_for_words("ready")
        self.proxy(DOOMED)
        client = self.here.python("client", "grpc_client.py", f"{HOST}:{PLAIN}",
                                  json.dumps([{"method": "Script", "send": "one hang"}]))
        client.wait_for_words("received")
        server.signal(signal.SIGKILL)
        client.wait_for_words('"code": "UNAVAILABLE", "details": "server closed or stalled')
        self.assertEqual([(14, "server-gone")], self.logged(1))

    def test_calls_of_one_connection_are_balanced_and_avoid_a_failing_server(self):
        plane = self.proxy(A, B, balancer="round-robin")
        results = self.calls(PLAIN, {"method": "Unary", "repeat": 20})
        self.assertEqual({str(A): 10, str(B): 10},
                         collections.Counter(each["server"] for each in results))
        self.assertEqual(1, plane.ask("show", "listeners")["listeners"][0]["accepted"])
        self.calls(B, {"method": "Control", "send": "fail UNAVAILABLE"})
        self.addCleanup(self.calls, B, {"method": "Control", "send": "fail never"})
        codes = [each["code"] for each in self.calls(PLAIN, {"method": "Unary", "repeat": 100})]
        self.assertIn(codes.count("UNAVAILABLE"), range(1, 25))


class Health(GrpcTest):
    def test_checks_ask_the_health_service(self):
        def checked(name, port, connections=HTTP2, **health):
            return backend(name, port, connections=connections,
                           health={"check": "grpc", "interval": "1s", "fall": 1, **health})
        origin = self.origin("http1", DOOMED)
        self.addCleanup(origin.stop)
        long_name = "a" * 200
        self.calls(B, {"method": "Control", "send": "health test.Echo 2"},
                   {"method": "Control", "send": f"health {long_name} 1"})
        backends = [checked("whole", B), checked("serving", A, service="test.Echo"),
                    checked("long", B, service=long_name),
                    checked("tls", ENCRYPTED, self.verified, check="grpcs"),
                    checked("not-serving", B, service="test.Echo"),
                    checked("unknown", A, service="test.Other"), checked("http1", DOOMED)]
        plane = self.stream_plane(configuration(
            backends=backends, listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}"}],
            routes=[{"name": each["name"], "paths": [f"/{each['name']}"], "backend": each["name"]}
                    for each in backends]))
        control = self.control_plane(self.here, plane)

        def reasons():
            return {name: each["state"] if each["state"] != "down" else each["reason"].split(":")[0]
                    for (name, _), each in health_of(self.here, plane, control).items()}
        expected = {"whole": "up", "serving": "up", "long": "up", "tls": "up",
                    "not-serving": "the server reports NOT_SERVING",
                    "unknown": "the server does not know the service (NOT_FOUND)",
                    "http1": "no HTTP/2 response"}
        self.addCleanup(lambda: self.assertEqual(expected, reasons()))
        wait_until(lambda: reasons() == expected, 20, "the results")

    def test_an_http_check_speaks_the_version_of_the_backend(self):
        self.file("ready", b"all is well")
        server = self.here.start("nghttpd", "nghttpd", "--no-tls", "-d", self.lab.path(""),
                                 "-a", HOST, str(NOBODY))
        self.addCleanup(server.stop)
        plane = self.proxy(NOBODY, health={"check": "http", "path": "/ready", "body": "is well",
                                           "interval": "1s", "rise": 1})
        control = self.control_plane(self.here, plane)
        wait_until(lambda: health_of(self.here, plane, control).get(("app", "s1"), {}).get("state")
                   == "up", 20, "a passed check")


if __name__ == "__main__":
    harness.main()
