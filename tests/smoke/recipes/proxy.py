"""The tests of docs/recipes/proxy.md, for a RecipeTest."""

import contextlib
import socket

from lab import wait_until
from recipes.rig import FILES, GRPC_PORT, OFFICE, ONE, SECONDS, TWO, VISITOR, WEIR, Origin
from servers import wait_for_listener


class Proxy:
    def test_app_on_a_localhost_port(self):
        headers = self.expect("127.0.0.1", "/").seen.headers
        self.assertEqual(("example.com", VISITOR), (headers["Host"], headers["X-Forwarded-For"]))

    def test_multiple_domains(self):
        self.expect(ONE, "http://www.example.com/")
        self.expect(TWO, "http://a.example.com/")
        self.expect(404, f"http://{WEIR}/")

    def test_each_site_in_its_own_file(self):
        self.expect(TWO, "http://blog.example.com/")
        self.expect(404, "/")

    def test_api_to_one_backend(self):
        self.assertEqual("/api/a", self.expect(TWO, "/api/a").seen.path)
        self.expect(ONE, "/apis")

    def test_strip_a_prefix(self):
        seen = self.expect(ONE, "/app/users?a=1").seen
        self.assertEqual(("/users?a=1", "/app"), (seen.path, seen.headers["X-Forwarded-Prefix"]))
        self.expect_redirect("/app", 308, "/app/")

    def test_keep_the_prefix(self):
        self.servers_respond(302, {"Location": "/login", "Set-Cookie": "a=1; Path=/"})
        headers = self.get("/app/").headers
        self.assertEqual(("/app/login", "a=1; Path=/app/"),
                         (headers["Location"], headers["Set-Cookie"]))

    def test_subdomain_to_a_path(self):
        seen = self.get("http://acme.example.com/cart?a").seen
        self.assertEqual("/tenants/acme/cart?a", seen.path)
        self.expect(404, "http://a.b.example.com/")

    def test_route_by_header(self):
        self.expect(TWO, "/", {"X-Version": "2"})
        self.expect(TWO, "/", {"Cookie": "beta=yes"})
        self.expect(TWO, "/?preview=1")
        self.expect(TWO, "/", method="PUT")
        self.expect(ONE, "/", {"X-Version": "1", "Cookie": "beta=no"})

    def test_docker_compose(self):
        self.wait_for_server(TWO)
        self.addCleanup(self.write, "/etc/hosts", FILES["/etc/hosts"])
        self.write("/etc/hosts", f"{ONE} web\n")
        self.wait_for_server(ONE)

    def test_unix_socket(self):
        self.path("/run/app").mkdir()
        with socket.socket(socket.AF_UNIX) as server:
            server.settimeout(SECONDS)
            server.bind(str(self.path("/run/app/app.sock")))
            self.path("/run/app/app.sock").chmod(0o666)
            server.listen()
            self.send("/page")
            self.assertIn(b"GET /page ", self.accept(server).recv(999))

    def test_external_https_server(self):
        self.wait_for_server(TWO)
        self.assertEqual("app.example.net", self.get("/").seen.headers["Host"])

    def test_self_signed_certificate(self):
        self.expect(ONE, "/")
        self.edit("sni: nas.internal", "sni: other.internal")
        self.expect(502, "/")

    def test_websockets(self):
        def echo(request):
            request.wfile.write(b"HTTP/1.1 101 OK\r\nConnection: upgrade\r\n"
                                b"Upgrade: websocket\r\n\r\n")
            request.wfile.write(request.rfile.read(2))
        Origin.script = echo
        upgrade = {"Connection": "upgrade", "Upgrade": "websocket"}
        client = self.send("/", upgrade).sock
        self.assertIn(b" 101 ", client.recv(999))
        client.sendall(b"hi")
        self.assertEqual(b"hi", client.recv(2))
        self.edit("1h", "50ms")
        client = self.send("/", upgrade).sock
        client.settimeout(50)  # less than the default
        with contextlib.suppress(ConnectionResetError), client.makefile("rb") as stream:
            self.assertTrue(stream.read().endswith(b"\r\n\r\n"))

    def test_server_sent_events(self):
        self.servers_stall()
        self.assertEqual(b"data: 1\n", self.send("/events/a").getresponse().readline())

    def test_grpc(self):
        server = self.outside.start("nghttpd", "nghttpd", "--no-tls", "--echo-upload",
                                    f"--address={ONE}", str(GRPC_PORT))
        wait_for_listener(self.outside, server, GRPC_PORT)
        self.assertEqual("call", self.curl(self.outside, f"http://{WEIR}/shop.Orders/Get",
                                           "--http2-prior-knowledge", "--data", "call"))

    def test_413(self):
        self.expect(413, "/", {"Content-Length": 11 << 20}, "POST")
        seen = self.get("/upload/a", (), "POST", bytes(11 << 20)).seen
        self.assertEqual(11 << 20, len(seen.body))

    def test_504_gateway_timeout(self):
        release = self.servers_wait()
        self.edit("30s", "100ms")
        report = self.send("/reports/a")
        wait_until(lambda: Origin.seen, 30, "the request for the report")
        self.expect(504, "/")
        release.set()
        self.assertEqual(200, report.getresponse().status)

    def test_cookie_too_large(self):
        self.expect(ONE, "/", {"Cookie": "a=" + "x" * 40000})

    def test_real_client_ip_to_the_backend(self):
        headers = self.get("/", {"X-Real-IP": OFFICE, "X-Forwarded-For": OFFICE}).seen.headers
        self.assertEqual([VISITOR, VISITOR, "example.com"], [
            headers[name] for name in ("X-Real-IP", "X-Forwarded-For", "X-Forwarded-Host")])

    def test_fixed_response(self):
        self.expect("User-agent: *\nDisallow: /\n", "/robots.txt")
        self.expect('{"ok": true}', "/healthz")
        self.expect(VISITOR, "/ip")

    def test_mirror(self):
        self.expect(ONE, "/")
        wait_until(lambda: {seen.address for seen in Origin.seen} == {ONE, TWO}, 30, "the copy")

    def test_second_backend(self):
        self.expect(ONE, "/")
        self.servers_respond(404, only=ONE)
        self.assertEqual("/a?b", self.expect(TWO, "/a?b").seen.path)

    def test_listen_on_ipv6(self):
        for url in "http://[::1]/", "http://[::1]:8081/", "http://127.0.0.1:8081/":
            self.assertEqual(ONE, self.curl(self.host, url))
        self.assertRaises(ConnectionRefusedError, self.connect, 8081)

    def test_slowloris(self):
        self.expect(ONE, "/")
        self.edit("header-timeout: 5s", "header-timeout: 50ms")
        client = self.connect(80)
        client.sendall(b"GET / HTTP/1.1\r\n")
        self.assertIn(b" 408 ", client.recv(99))
