"""Automatic certificates from Pebble, on one node and on three behind the packet plane."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import time

import acme_ca
import harness
from acme_ca import Ca, Response, problem, site
from certificates import Authority
from cluster import Cluster, Repeater, in_namespace, in_namespaces
from installed import machine
from lab import run, wait_until
from networks import Routed, vip
from pages import blocks
from plane import best_driver
from streams import configuration

NAME = "example.com"
ORDER = {"domains": [NAME, f"www.{NAME}"]}
MAC_KEY = "a-key_for-this-test_only-0123456789abcdefghijklm"
HOOK = f"""#!/bin/sh
[ -e "$0.broken" ] && echo "zone is locked" >&2 && exit 3
echo "$1 $2" >>"$0.calls"
[ "$1" = present ] && command=set-txt || command=clear-txt
curl -fsS -d '{{"host": "'"$2"'", "value": "'"$3"'"}}' 127.0.0.1:{acme_ca.DNS_MANAGEMENT}/$command
"""


def ctl(member, *words):
    return run([os.path.join(harness.BUILD, "controlplane/cli/weirctl"), "--controlplane",
                member.socket, *words], timeout=120, check=False)


def wait_for_state(member, state, name="site"):
    def find():
        return [row for row in member.ask("acme.list")["certificates"]
                if (row["name"], row["state"]) == (name, state)]
    return wait_until(find, 30, f"{name} to be {state}")[0]


class AcmeTest(harness.LabTest):
    def start_ca(self, namespace, **options):
        self.enterContext(namespace.entered())
        self.ca = Ca(namespace, **options)
        self.addCleanup(self.ca.close)

    def renew(self, member, name="site"):
        done = ctl(member, "acme", "renew", name, "--json")
        self.assertEqual(0, done.returncode, done.stdout + done.stderr)
        return int(json.loads(done.stdout)["certificates"][0]["serial"], 16)

    def assert_renewal_fails(self, member, pattern, code=1, name="site"):
        done = ctl(member, "acme", "renew", name)
        self.assertRegex(done.stderr, pattern)
        self.assertEqual(code, done.returncode)


class OneNode(AcmeTest):
    def prepare(self, **options):
        self.here = self.lab.namespace("here")
        self.start_ca(self.here, **options)
        self.storage = pathlib.Path(self.lab.path("storage"))
        self.acme = {**self.ca.settings, "storage": str(self.storage)}

    def start(self, config):
        """The control plane sees the lab's `etc/weir` as its /etc/weir."""
        etc = self.lab.path("etc")
        os.makedirs(f"{etc}/weir", exist_ok=True)
        script = (f"mount -t overlay -o lowerdir={etc}:/etc overlay /etc && "
                  f'mount --bind {etc}/weir /etc/weir && exec "$@"')
        (self.member,) = Cluster(harness.BUILD, in_namespace(self.here), self.lab.folder, 1,
                                 under=("unshare", "--mount", "sh", "-c", script, "-")).members
        self.addCleanup(self.member.end_control)
        self.member.write(config)
        self.start_plane()

    def start_plane(self):
        self.member.start_plane("--name", self.member.name)
        self.addCleanup(self.member.plane.assert_clean_end)

    def start_control_plane(self):
        self.member.start()
        wait_until(self.member.ask_members, 10, "the control plane")

    def test_the_guide(self):
        self.prepare()
        terminal = machine(self, "web", self.here)
        terminal.expect(f"echo 127.0.0.1 {NAME} >/etc/hosts; export CURL_CA_BUNDLE={self.ca.root}")
        edit, *rest = blocks("docs/guides/automatic-https.md")
        text = edit.text.replace("{email: ops@example.com}", json.dumps(self.ca.settings))
        self.assertNotEqual(text, edit.text)
        for block in (edit._replace(text=text), *rest):
            terminal.run_block(block)
        modes = terminal.expect("stat -c %a /var/lib/weir/acme /var/lib/weir/acme/site.pem")
        self.assertEqual(["700", "600"], modes.split())
        self.assertIn("/var/lib/weir/acme/site.pem", terminal.type("weirctl doctor")[1])
        self.assertRegex(terminal.expect("weirctl show certificates"),
                         r"site +valid +\d{4}-.* acme +- +example\.com,? ?www\.example\.com")

        # Other hosts and other paths stay with the routes.
        path = "/.well-known/acme-challenge/" + "t" * 43
        self.assertRegex(self.curl(self.here, f"127.0.0.1{path}", "-H", f"Host: {NAME}"),
                         r"^t{43}\.[\w-]{43}$")
        for host, target in (("other.test", path), (NAME, path + ".html")):
            self.assertEqual("Permanent Redirect",
                             self.curl(self.here, f"127.0.0.1{target}", "-H", f"Host: {host}"))

    def test_a_reload_changes_the_trusted_ca(self):
        self.prepare()
        wrong = site({**self.acme, "ca-file": Authority(self.lab.path("wrong")).file}, site=ORDER)
        self.start(wrong)
        self.assertIn("certificate", wait_for_state(self.member, "failing")["error"])
        self.member.write(site(self.acme, site=ORDER))
        self.member.plane.signal(signal.SIGHUP)
        wait_until(lambda: ctl(self.member, "acme", "renew", "site").returncode == 0, 30,
                   "a certificate from the trusted CA")

    def test_tls_alpn_a_wildcard_and_an_external_account(self):
        self.prepare(externalAccountBindingRequired=True, externalAccountMACKeys={"us": MAC_KEY})
        key, hook = (pathlib.Path(self.lab.path(name)) for name in ("mac", "etc/weir/hook"))
        hook.parent.mkdir(parents=True, exist_ok=True)
        key.write_text(MAC_KEY + "\n")
        hook.write_text(HOOK)
        hook.chmod(0o700)
        config = site({**self.acme, "dns-hook": "/etc/weir/hook", "dns-delay": "0s",
                       "external-account": {"key-id": "us", "key-file": str(key)}},
                      site={"domains": [NAME]},
                      wild={"domains": ["*.Wild.test", "wild.test"], "key-type": "rsa"})
        config["stream"] = {"cores": configuration()["stream"]["cores"] * 2}
        # Port 80 is closed, and port 443 requires a client certificate.
        http, https = config["listeners"]
        config["listeners"].append({"name": "open", "address": ":9443", "tls": dict(https["tls"])})
        http["address"] = ":8080"
        https["tls"].update({"client-certificate": "required", "client-ca-file": self.ca.root})
        probes = []

        def probe(_request, forward):
            self.ca.rules.clear()
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            context.set_alpn_protocols(["acme-tls/1"])
            with context.wrap_socket(socket.create_connection(("127.0.0.1", 443), 30),
                                     server_hostname=NAME) as tls:
                received = b""
                with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
                    tls.sendall(f"GET / HTTP/1.1\r\nHost: {NAME}\r\n\r\n".encode())
                    received = tls.recv(100)
                probes.append((tls.selected_alpn_protocol(), received, tls.session.has_ticket))
            return forward()
        self.ca.rules["/chalZ"] = probe
        self.start(config)
        for name in (NAME, "a.wild.test", "wild.test"):
            wait_until(lambda: self.ca.trusted(name, None, 9443), 30, name)
        self.assertEqual([("acme-tls/1", b"", False)], probes)
        self.assertEqual([f"{action} _acme-challenge.wild.test."
                          for action in ("present", "present", "cleanup", "cleanup")],
                         hook.with_suffix(".calls").read_text().splitlines())
        run(["openssl", "rsa", "-noout", "-in", str(self.storage / "wild.pem")])
        hook.with_suffix(".broken").touch()
        self.assert_renewal_fails(self.member, "exit status 3: zone is locked", name="wild")

    def test_renewal_information_failures_and_restarts(self):
        self.prepare(lifetime_s=600)
        ca = self.ca
        window_s = int(time.time()) + 500

        def directory(_request, forward):
            urls = {**json.loads(forward().body),
                    "renewalInfo": ca.settings["directory"].replace("/dir", "/info")}
            return Response(200, {}, json.dumps(urls).encode())

        def information(_request, _forward):
            start, end = (time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(window_s + offset))
                          for offset in (0, 1))
            body = {"suggestedWindow": {"start": start, "end": end}}
            return Response(200, {}, json.dumps(body).encode())

        # The listener starts while the CA is down. A certificate from files serves its own names.
        ca.rules = {"/": lambda *_: None}
        config = site(self.acme, site=ORDER)
        old = Authority(self.lab.path("old"))
        config["certificates"].append({"name": "old", **old.issue(NAME)})
        config["listeners"][1]["tls"]["certificates"].append("old")
        self.start(config)
        self.assertIn("cannot read the CA's directory",
                      wait_for_state(self.member, "failing")["error"])
        self.assertIsNone(ca.trusted(f"www.{NAME}"))
        self.assertEqual("hello", self.curl(self.here, f"https://{NAME}", "--cacert", old.file,
                                            "--connect-to", "::127.0.0.1:"))

        ca.rules = {"/dir": directory, "/info": information}
        serial = self.renew(self.member)
        self.assertEqual(serial, ca.visit(NAME))
        wait_until(lambda: wait_for_state(self.member, "valid")["next_order_ms"] // 1000
                   == window_s, 20, "the CA's window")
        identifier = ca.requests[-1].path.removeprefix("/info/")
        self.assertEqual(serial, int.from_bytes(acme_ca.unbase64(identifier.split(".")[1]), "big"))

        # An order that fails with `replaces` is repeated without it, unless the CA is busy.
        other = pathlib.Path(old.issue("other", *ORDER["domains"])["chain"]).read_bytes()
        ca.rules["/certZ"] = lambda *_: Response(200, {}, other)
        for refusal, error in ((problem(503, "serverInternal", "busy"), "busy"),
                               (problem(500, "serverInternal", "no such serial"), "another key"),
                               (problem(409, "alreadyReplaced", "twice"), "another key")):
            ca.rules["/order-plz"] = lambda request, forward, refusal=refusal: (
                refusal if "replaces" in request.payload else forward())
            before = len(ca.requests)
            self.assert_renewal_fails(self.member, error)
            self.assertIn(identifier,
                          [request.payload.get("replaces") for request in ca.requests[before:]])

        # A node that cannot store the new certificate says so, and catches up later.
        ca.rules = {}
        (self.storage / "site.pem.new").mkdir()
        self.assert_renewal_fails(self.member, "site on m1: cannot store", code=6)
        self.assertEqual(serial, ca.visit(NAME))
        (self.storage / "site.pem.new").rmdir()
        wait_until(lambda: ca.visit(NAME) != serial, 20, "the new certificate")
        self.check_restarts_during_a_rate_limit(ca.visit(NAME))

    def test_a_dead_account_is_replaced_and_its_limit_holds_all_orders(self):
        self.prepare()
        ca = self.ca
        self.start(site(self.acme, site=ORDER, other={"domains": ["other.test"]}))
        for name in ("site", "other"):
            wait_for_state(self.member, "valid", name)
        backup = pathlib.Path(self.lab.path("backup"))
        self.assertEqual(0, ctl(self.member, "cluster", "backup", str(backup)).returncode)
        key = re.search(rb"-----BEGIN PRIVATE.*?END PRIVATE KEY-----", backup.read_bytes())[0]
        dead = ca.account
        wait_until(lambda: ca.deactivate(key.replace(b"\\n", b"\n")), 20, "the deactivation")
        self.assertEqual(self.renew(self.member), ca.visit(NAME))
        replacement = ca.account
        self.assertNotEqual(dead, replacement)

        # A CA that refuses every key does not cost the account.
        ca.rules = {"/sign-me-up": lambda *_: problem(403, "unauthorized", "address is blocked")}
        self.assert_renewal_fails(self.member, "address is blocked")
        ca.rules = {}
        self.renew(self.member, "other")
        self.assertEqual(replacement, ca.account)
        wait_for_state(self.member, "valid")

        ca.rules = {"/order-plz": lambda *_: problem(
            429, "rateLimited", "too many new orders from this account", {"Retry-After": "7200"})}
        self.assert_renewal_fails(self.member, "from this account")
        requests = len(ca.requests)
        self.assert_renewal_fails(self.member, "other: .*from this account", name="other")
        self.assertGreater(wait_for_state(self.member, "failing", "other")["next_order_ms"],
                           (time.time() + 7000) * 1000)
        self.assertEqual(requests, len(ca.requests))

    def test_served_names_are_renewed_while_a_new_one_fails(self):
        self.prepare(lifetime_s=15)
        ca = self.ca
        self.start(site(self.acme, site=ORDER))
        first = wait_until(lambda: ca.trusted(NAME), 30, "the first certificate")
        ca.rules = {"/order-plz": lambda request, forward: (
            problem(400, "rejectedIdentifier", "not for new.test") if "new.test" in str(request)
            else forward())}
        self.member.write(site(self.acme, site={"domains": [*ORDER["domains"], "new.test"]}))
        self.member.plane.signal(signal.SIGHUP)
        self.assertIn("new.test", wait_for_state(self.member, "failing")["error"])
        wait_until(lambda: ca.trusted(NAME) not in (first, None), 60, "the renewal")
        self.assertEqual(ORDER["domains"], wait_for_state(self.member, "valid")["domains"])

        # With a long lifetime, the delay after the third attempt is five minutes.
        wait_until(lambda: wait_for_state(self.member, "failing")["attempts"] >= 3, 60, "retries")
        ca.rules = {}
        wait_until(lambda: ca.trusted("new.test"), 60, "the new name")
        self.assertEqual(1, len(self.member.ask("acme.list")["certificates"]))

    def check_restarts_during_a_rate_limit(self, serial):
        ca = self.ca
        ca.rules = {"/order-plz": lambda *_: problem(429, "rateLimited", "too many\x1b[2J orders",
                                                     {"Retry-After": "7200"})}
        self.assert_renewal_fails(self.member, r"too many\?\[2J orders \(rateLimited\)")
        self.assertIn('weir_acme_failing{certificate="site"} 1',
                      self.curl(self.here, f"{self.member.host}:9600/metrics"))
        requests = len(ca.requests)
        backup = self.lab.path("backup")
        self.assertEqual(0, ctl(self.member, "cluster", "backup", backup).returncode)

        self.member.kill()
        self.member.plane.stop()
        self.start_plane()
        self.assertEqual(serial, ca.visit(NAME))
        self.start_control_plane()
        self.assert_renewal_fails(self.member, r"asks to wait for another 7\d{3} s")

        self.member.plane.stop()
        os.truncate(self.storage / "site.pem", 200)
        self.start_plane()
        wait_until(lambda: ca.trusted(NAME), 20, "the damaged file to be replaced")

        # The machine is lost, and the backup brings the certificate back.
        self.member.forget()
        self.member.plane.stop()
        shutil.rmtree(self.storage)
        self.here.run(*self.member.command("--restore", backup))
        self.start_plane()
        self.start_control_plane()
        self.assertEqual(serial, wait_until(lambda: ca.trusted(NAME), 20, "the certificate"))
        self.assertEqual(requests, len(ca.requests))
        shown = json.dumps(wait_for_state(self.member, "failing"))
        self.assertNotIn("PRIVATE KEY", shown + "".join(each.said() for each in self.lab.processes))


class ThreeNodes(AcmeTest):
    def setUp(self):
        super().setUp()
        network = Routed(self.lab, 3)
        places = {f"m{number}": network.members[f"s{number}"] for number in (1, 2, 3)}
        management = self.lab.segment("management")
        for host, place in enumerate((network.client, *places.values()), 10):
            self.lab.plug(management, place, "eth1")
            place.address("eth1", f"10.6.0.{host}/24")
        config = network.configuration(best_driver())
        config["pools"] = [{"name": "nodes", "forward": "nat", "balancer": "round-robin",
                            "members": network.pool_members()}]
        config["vips"] = [vip(f"port{port}", network.vip[4], port, "tcp", "nodes")
                          for port in (80, 443)]
        self.plane(network, config, best_driver())
        self.start_ca(network.client, host="10.6.0.10", site=network.vip[4])
        self.cluster = Cluster(harness.BUILD, in_namespaces(places), self.lab.folder,
                               network="10.6.0", follow=True)
        self.members = self.cluster.members
        self.cluster.start_planes(configuration(node={}))
        for member in self.members:
            self.addCleanup(member.end_control)
            self.addCleanup(member.plane.assert_clean_end)

    def commit(self, order):
        acme = {**self.ca.settings, "ca-file": "store://authority.pem"}
        config = site(acme, site=order)
        config["stream"]["access-log"] = {"path": self.lab.path("access.log")}
        config["nodes"] = {member.name: {"acme": {**acme, "storage": f"{member.folder}-acme"}}
                           for member in self.members}
        path = pathlib.Path(self.lab.path("next.yaml"))
        path.write_text(json.dumps(config))
        done = ctl(self.members[0], "config", "commit", str(path), "--force")
        self.assertEqual(0, done.returncode, done.stderr)

    def wait_for_all(self):
        serial = int(wait_for_state(self.cluster.leader(), "valid")["serial"], 16)
        wait_until(lambda: {self.ca.trusted(NAME, each.host) for each in self.members} == {serial},
                   20, "all nodes to serve the certificate")
        return serial

    def test_issue_and_renew_under_load(self):
        ca = self.ca
        done = ctl(self.members[0], "file", "put", ca.settings["ca-file"])
        self.assertEqual(0, done.returncode, done.stderr)
        self.commit(ORDER)
        revision = str(self.members[0].ask("config.show")["active"])
        first = self.wait_for_all()
        held = [self.enterContext(contextlib.closing(ca.connect(NAME))) for _ in self.members]

        def step():
            for connection in held:
                acme_ca.get_page(connection)
            return ca.visit(NAME)
        load = Repeater(step, 0.05)
        self.addCleanup(load.end)
        load.goes_on(3, "the load")

        # The leader dies before the challenges. Its data plane stays behind the balancer.
        leader, orders = self.cluster.leader(), len(ca.orders())
        survivor = next(member for member in self.members if member is not leader)

        def kill_leader(*_):
            ca.rules = {}
            leader.kill()
        ca.rules = {"/authZ": kill_leader}
        survivor.ask("acme.renew", name="site")
        wait_until(lambda: ca.visit(NAME, survivor.host) != first, 40, "another node's renewal")
        self.assertEqual(orders + 1, len(ca.orders()))
        self.assertEqual(first, ca.visit(NAME, leader.host))
        leader.start()
        second = self.wait_for_all()

        ca.change_dns("set-default-ipv4", ip="10.6.0.10")
        self.assert_renewal_fails(survivor, r"http-01 for \S+ failed: .*connection refused")
        ca.rules = {"/": lambda *_: None}
        self.assert_renewal_fails(survivor, "site: cannot ")
        self.assertEqual({second}, {ca.visit(NAME, member.host) for member in self.members})
        ca.change_dns("set-default-ipv4", ip=ca.site)
        ca.rules = {}
        third = self.renew(survivor)  # by TLS-ALPN-01, because HTTP-01 has failed
        self.assertEqual({third}, {ca.visit(NAME, member.host) for member in self.members})
        load.goes_on(3, "the load")

        # The first revision gets its latest certificate back, without an order.
        self.commit({"domains": [NAME, "new.test"]})
        wait_until(lambda: ca.trusted("new.test"), 30, "the new domain")
        orders = len(ca.orders())
        self.assertEqual(0, ctl(survivor, "config", "rollback", revision).returncode)
        wait_until(lambda: {ca.visit(NAME, member.host) for member in self.members} == {third}, 20,
                   "the earlier certificate")
        self.assertEqual(orders, len(ca.orders()))
        load.end()
        self.assertLessEqual({first, third}, set(load.done))
        self.assertIn("/acme-challenge/", pathlib.Path(self.lab.path("access.log")).read_text())


if __name__ == "__main__":
    harness.main()
