"""Compares HAProxy with its imported configuration where import_generated_test.py cannot: with a
control plane, and with rules that build on each other."""

import contextlib
import json
import socket
import ssl
import threading

import harness
from differential import PEER, WEIR, DifferentialTest, haproxy, login
from differential.forms import Draw, Table
from lab import LabError, wait_until
from servers import wait_for_listener
from streams import HOST

HEAD = """
global
    nbthread 1
    maxconn 200
defaults
    mode http
    timeout connect 30s
    timeout client 30s
    timeout server 30s
backend a
    server a 127.0.0.1:9001
backend b
    server b 127.0.0.1:9002
backend c
    server c 127.0.0.1:9003
"""
BAD = b"HTTP/1.0 500 No\r\nContent-Length: 0\r\n\r\n"
# The greeting and the reply of a healthy server, by a word in the option of its check.
DIALOGUES = {
    "mysql": (b"\x14\0\0\0\x0a5.7\0" + bytes(15), b"\7\0\0\2\0\0\0\2\0\0\0"),
    "smtp": (b"220 mail\r\n", b"250 ok\r\n"), "pgsql": (b"", b"R\0\0\0\x08\0\0\0\0"),
    "ldap": (b"", bytes.fromhex("300c02010161070a010004000400")), "redis": (b"", b"+PONG\r\n"),
    "tcp-check": (b"own text PING\r\n", b""),
    "": (b"", b"HTTP/1.0 200 OK\r\nContent-Length: 8\r\n\r\nown text")}


class Differential(DifferentialTest):
    def start(self, text):
        path = self.file("haproxy.cfg", (HEAD + text.rstrip() + "\n").encode())
        peer = self.here.start("haproxy", "env", f"AT={PEER}", "haproxy", "-db", "-C",
                               self.lab.folder, "-f", path)
        self.addCleanup(peer.stop)
        wait_for_listener(self.here, peer, 80)
        imported = self.here.run("env", f"AT={WEIR}", f"{harness.BUILD}/controlplane/cli/weirctl",
                                 "import", "haproxy", path)
        self.front = self.stream_plane(imported.stdout)

    def test_maps_choose_backends_and_redirects(self):
        self.file("hosts.map", b"b.test b\nc.test c\nlost.test nowhere\n")
        self.file("moved.map", b"/was /is\n/was/far https://far.test/x\n")
        self.start("""
            frontend web
                bind "$AT":80
                use_backend %[req.hdr(host),lower,map(hosts.map)]
                default_backend a
                http-request redirect location %[path,map_beg(moved.map)] ignore-empty""")
        self.assertEqual({200, 302}, self.compare(
            target=["/", "/was", "/was/far/away"],
            host=["B.test", "b.test:80", "c.test", "lost.test", "x.b.test"]))

    def test_a_limit_counts_what_any_rule_refuses(self):
        self.start("""
            frontend web
                bind "$AT":80
                stick-table type ip size 9 store http_req_rate(1h)
                http-request track-sc0 src
                http-request track-sc1 path table paths
                http-request deny if { method POST }
                http-request deny deny_status 429 if { sc_http_req_rate(1) gt 2 }
                http-request deny deny_status 429 if { sc_http_req_rate(0) gt 4 }
                default_backend a
            backend paths
                stick-table type string size 9 store http_req_rate(1h)""")
        for method, target, status in (("POST", "/a", 403), ("GET", "/a", 200), ("GET", "/a", 429),
                                       ("GET", "/b", 200), ("GET", "/c", 429)):
            self.assertEqual({status}, self.compare(method=[method], target=[target]))

    def test_later_rules_see_the_changes_of_earlier_ones(self):
        self.start(r"""
            frontend web
                bind "$AT":80
                bind "$AT":443 ssl crt site.pem
                option forwardfor except 127.0.1.0/24
                http-request del-header X-Forwarded-Proto
                http-request set-header X-Forwarded-Proto https if { ssl_fc }
                http-request set-header X-Via front
                http-request set-var(txn.from) hdr(Origin) if { hdr_end(Origin) .test }
                http-request replace-path ^/v1/(.*) /api/\1
                http-response set-header X-Allow %[var(txn.from)] if { var(txn.from) -m found }
                http-response set-header X-Order front
                http-response set-header X-Error yes if { status ge 400 }
                http-response del-header Server
                http-after-response set-header X-Always yes
                use_backend api if { path_beg /api/ }
                use_backend search if { path_beg /find /go }
                default_backend a
            backend api
                http-request deny deny_status 410 if { path_end .bak }
                http-request set-path %[path,regsub(^/api/,/)]
                http-request add-header X-Via back-%[hdr(X-Forwarded-Proto)]-%[path,word(1,/)]
                http-request set-header Host internal.test if METH_POST || { ssl_fc }
                http-response set-header X-Order back
                http-response replace-header Set-Cookie (.*) \1;\ Secure
                server b 127.0.0.1:9002
            backend search
                http-request set-query in=all&%[query] if { path /find }
                http-request replace-uri ^/go/(.*) /new/\1
                server c 127.0.0.1:9003""")
        self.assertEqual({200, 404, 410}, self.compare(
            target=["/", "/missing", "/v1/a/b%20c?d=e", "/api/x", "/v1/x.bak", "/find?q=1&r=2",
                    "/go/x/y?z=1&w=2", "/go/x"],
            headers=[{}, {"X-Forwarded-For": "192.0.2.1", "X-Forwarded-Proto": "gopher",
                          "Origin": "https://o.test", "X-Via": "client"}], port=[80, 443]))
        self.compare(target=["/api/"], method=["POST"], client=["127.0.1.5"])

    def test_the_status_page_has_the_guards_of_the_statistics_page(self):
        self.start("""
            listen web
                bind "$AT":80
                http-request deny if { src 127.0.1.5 }
                stats uri /stats
                stats auth ann:one
                server a 127.0.0.1:9001
            listen metrics
                bind "$AT":81
                stats enable
                http-request use-service prometheus-exporter if { path /metrics }""")
        self.control_plane(self.here, self.front)
        ann = login("ann:one")
        for target in ("/stats", "/stats/", "/stats/v1/status"):
            self.assertEqual({401, 403}, self.compare(
                target=[target], client=[HOST, "127.0.1.5"], headers=[{}, login("ann:two")]))
        self.assertEqual({200}, self.compare(target=["/", "/v1/status"]))
        for request, status in (
                ({"target": "/stats/"}, 200), ({"target": "/stats/ui/main.js"}, 200),
                ({"target": "/stats/v1/traffic"}, 200), ({"target": "/stats"}, 302),
                ({"target": "/stats/v1/health"}, 302), ({"target": "/stats/metrics"}, 302),
                ({"target": "/stats/v1/status", "method": "POST"}, 302),
                ({"target": "/metrics", "port": 81}, 200),
                ({"target": "/haproxy/weir-status/", "port": 81}, 200)):
            self.assertEqual(status, self.send(WEIR, headers=ann, **request)["status"], request)
        self.assertEqual("/haproxy/weir-status/",
                         self.send(WEIR, "/haproxy?stats", port=81)["location"])

    def serve_checks(self, port, greeting, reply, requests):
        """Appends the method and the target of each HTTP request to `requests`."""
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.lab.path("site.pem"))

        def talk(connection):
            with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
                stack.enter_context(connection).sendall(greeting)
                if connection.recv(1, socket.MSG_PEEK) == b"\x16" and reply != BAD:
                    connection = stack.enter_context(tls.wrap_socket(connection, server_side=True))
                while data := connection.recv(4096):
                    requests.update([tuple(data.split()[:2])] * (b" HTTP/1." in data))
                    connection.sendall(reply)
                    if reply == BAD:
                        break

        def accept():
            with contextlib.suppress(OSError):
                while True:
                    threading.Thread(target=talk, args=listener.accept()[:1], daemon=True).start()

        with self.here.entered():
            listener = socket.create_server((HOST, port))
        self.addCleanup(listener.close)
        self.addCleanup(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=accept, daemon=True).start()

    def test_each_form_of_a_check_gives_the_same_verdicts(self):
        table = Table(f"{harness.BUILD}/controlplane/cli/weirctl", "haproxy")
        draw, requests = Draw(1, table, [], False), {}
        text = 'global\nstats socket "unix@$AT.stats"\nlisten web\nbind "$AT":80\n'
        for number, form in enumerate(each for each in table.forms if "check" in each.contexts):
            lines = haproxy.check_lines(draw, form)
            good = next(talk for word, talk in DIALOGUES.items() if word in lines[0])
            text += "\n".join([f"backend {number}", *lines, ""])
            for port, talk in ((10000 + number, good), (11000 + number, (good[0] and BAD, BAD))):
                self.serve_checks(port, *talk, requests.setdefault(number, set()))
                text += f"server {port} {HOST}:{port} check inter 500 rise 1 fall 1 verify none\n"
        self.start(text)
        self.control_plane(self.here, self.front)

        def verdicts():
            with socket.socket(socket.AF_UNIX) as stats:
                stats.connect(self.lab.path(f"{PEER}.stats"))
                stats.sendall(b"show stat\n")
                rows = [line.split(",") for line in stats.makefile() if "," in line]
            servers = json.loads(self.here.run("curl", "-s", f"{HOST}:9600/v1/health").stdout)
            theirs = {row[1]: "unknown" if "INI" in row[36] else row[17].lower()
                      for row in rows if row[1].isdigit()}
            return theirs, {each["member"]: each["state"] for each in servers["servers"]}

        def agreed():
            theirs, ours = verdicts()
            return theirs == ours and set(theirs.values()) == {"up", "down"} and (theirs, ours)

        # On a busy machine a check can time out at any moment, so the verdicts are not read again.
        try:
            theirs, ours = wait_until(agreed, 20, "the same verdicts")
        except LabError:
            theirs, ours = verdicts()
        self.assertEqual([], [port for port in theirs if theirs[port] != ours.get(port)], text)
        self.assertEqual({"up", "down"}, set(theirs.values()))
        self.assertEqual({}, {each: seen for each, seen in requests.items() if len(seen) > 1}, text)

    def test_tcp_with_sni_and_backups(self):
        self.start("""
            listen db
                mode tcp
                bind "$AT":80
                tcp-request connection reject unless { src 127.0.0.1 }
                option httpchk GET /not-9001
                default-server check inter 1s on-marked-down shutdown-sessions
                server a 127.0.0.1:9001
                server b 127.0.0.1:9002 backup
                server c 127.0.0.1:9003 backup
            frontend passthrough
                mode tcp
                bind "$AT":443
                tcp-request inspect-delay 30s
                tcp-request content accept if { req.ssl_hello_type 1 }
                use_backend loop if { req.ssl_sni -m end .a.test } || { req.ssl_sni -m beg b. }
            backend loop
                mode tcp
                server self "unix@$AT.sock" send-proxy
            frontend inner
                bind "unix@$AT.sock" accept-proxy ssl crt site.pem
                option forwardfor header X-Client
                default_backend c""")
        self.control_plane(self.here, self.front)
        wait_until(lambda: all(self.send(each).get("x-origin") == "9002" for each in (PEER, WEIR)),
                   30, "the first backup")
        self.assertEqual({200, "closed"}, self.compare(
            port=[80, 443], host=["x.a.test", "b.test", "c.test"], client=[HOST, "127.0.1.5"]))


if __name__ == "__main__":
    harness.main()
