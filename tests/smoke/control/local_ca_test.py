"""Certificates from the local CA: the manual's example, strict clients, state and a cluster."""

import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl

import harness
from acme_ca import Ca
from clocks import DAY, Clock
from cluster import Cluster, in_namespace
from installed import BINARIES, machine
from lab import run, wait_until
from pages import blocks
from streams import configuration

PORT = 8443


def site(storage, host="127.0.0.1", account=None, **certificates):
    return configuration(
        node={}, acme={**(account or {}), "storage": str(storage)},
        certificates=[{"name": name, **source} for name, source in certificates.items()],
        listeners=[{"address": f"{host}:{PORT}", "tls": "on"}],
        routes=[{"name": "hello", "respond": {"status": 200, "body": "hello"}}])


def local(*domains, **more):
    return {"local-ca": {"domains": domains, **more}}


def ctl(*words):
    return run([os.path.join(harness.BUILD, "controlplane/cli/weirctl"), *words], timeout=120)


def ca_of(member):
    """Waits until the node's data plane names the CA, and returns its PEM."""
    def shown():
        ca = json.loads(ctl("--socket", member.plane_socket, "show", "certificates", "--json")
                        .stdout).get("local_ca")
        return ca and pathlib.Path(ca["file"]).read_text("ascii") == ca["pem"] and ca["pem"]
    return wait_until(shown, 60, "the CA's certificate, in the reply and in its file")


def verified(ca, name, host="127.0.0.1"):
    """Returns the certificate's serial number, or None if a strict client refuses it."""
    context = ssl.create_default_context(cadata=ca)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    try:
        with socket.create_connection((host, PORT), 30) as plain, \
                context.wrap_socket(plain, server_hostname=name) as tls:
            return tls.getpeercert()["serialNumber"]
    except ssl.SSLCertVerificationError:
        return None


class LocalCa(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.here = self.lab.namespace("here")
        self.enterContext(self.here.entered())
        self.storage = pathlib.Path(self.lab.path("storage"))

    def start(self, *configs, **options):
        members = Cluster(harness.BUILD, in_namespace(self.here), self.lab.folder,
                          len(configs), **options).members
        for member, config in zip(members, configs):
            self.addCleanup(member.end_control)
            member.write(config)
            member.start_plane("--name", member.name)
            self.addCleanup(member.plane.assert_clean_end)
        return members

    def test_the_manual_as_an_ordinary_user(self):
        terminal = machine(self, "laptop", self.here)
        programs = " ".join(os.path.join(harness.BUILD, path) for path in BINARIES)
        terminal.expect(f"install -d -o nobody /run/home && install -Dt /run/bin {programs} && "
                        "cd /run/home && weirctl() { setpriv --reuid=nobody --regid=nogroup "
                        '--clear-groups env HOME=/run/home /run/bin/weirctl "$@"; }')
        page = blocks("docs/topics/acme.md")
        first = next(at for at, block in enumerate(page) if block.text.startswith("# dev.yaml"))
        for block in page[first:first + 3]:
            terminal.run_block(block)
        terminal.expect(f"grep 'trust the local CA.*local-ca.crt' {terminal.folder}/background")

        # Weir has not installed the CA, and the command that it prints does.
        self.assertEqual(60, terminal.type("unset CURL_CA_BUNDLE SSL_CERT_FILE; "
                                           f"curl -sS https://localhost:{PORT}")[0])
        advice = terminal.expect("weirctl show certificates")
        terminal.expect(f"{re.search('(curl .*) URL', advice)[1]} -s https://localhost:{PORT}",
                        ["hello"])
        terminal.expect(re.search("sudo (.*)", advice)[1].replace("sudo ", ""), seconds=120)
        for host in "localhost", "127.0.0.1":
            terminal.expect(f"curl -sS https://{host}:{PORT}", ["hello"])

    def test_a_removed_certificate_leaves_the_metrics_without_a_quorum(self):
        def names():
            metrics = run(["curl", "-sSf", "--unix-socket", member.socket, "http://weir/metrics"])
            return set(re.findall(r'certificate="(\w+)"', metrics.stdout))
        member, other = self.start(site(self.storage, kept=local("a.test"), extra=local("b.test")),
                                   site(self.storage / "other", "127.0.0.2", kept=local("a.test")))
        ca_of(member)
        self.assertEqual({"kept", "extra"}, names())
        other.control.stop()
        member.write(site(self.storage, kept=local("a.test")))
        ctl("--socket", member.plane_socket, "reload")
        self.assertEqual({"kept"}, names())

    def test_names_renewal_and_state(self):
        (member,) = self.start(site(
            self.storage, first=local("LocalHost", "127.0.0.1", "::1"),
            second=local("*.app.test", "a" * 63 + ".internal", **{"key-type": "rsa"})))
        ca = ca_of(member)
        for name in "localhost", "127.0.0.1", "::1", "a.app.test", "a" * 63 + ".internal":
            self.assertTrue(verified(ca, name), name)
        for name in "other", "127.0.0.2", "app.test":
            self.assertIsNone(verified(ca, name), name)
        run(["openssl", "rsa", "-noout", "-in", str(self.storage / "second.pem")])
        for row in member.ask("acme.list")["certificates"]:
            self.assertEqual(91, round((row["not_after_ms"] - row["not_before_ms"]) / 86400e3))
            self.assertLess(row["next_order_ms"], row["not_after_ms"] - 30 * 86400e3)

        old = verified(ca, "localhost")
        ctl("--controlplane", member.socket, "acme", "renew", "first")
        serial = verified(ca, "localhost")
        self.assertNotIn(serial, (old, None))

        backup = pathlib.Path(self.lab.path("backup"))
        ctl("--controlplane", member.socket, "cluster", "backup", str(backup))
        key = re.search(rb'"local-ca": ?{"key": ?"[^\\]*\\n([^\\]*)', backup.read_bytes())[1]
        exposed = [path.read_text() for path in self.storage.iterdir()]
        exposed += [json.dumps(member.ask("acme.list")), member.control.said(), member.plane.said()]
        self.assertNotIn(key.decode(), "".join(exposed))

        # After a restart, the first client needs no control plane.
        member.kill()
        member.plane.stop()
        member.start_plane()
        self.addCleanup(member.plane.assert_clean_end)
        self.assertEqual(serial, verified(ca, "localhost"))

        # An empty state has a new CA, and the backup brings the first one back.
        shutil.rmtree(member.state)
        member.start()
        wait_until(lambda: ca_of(member) != ca, 60, "a new CA")
        wait_until(lambda: verified(ca_of(member), "localhost"), 60, "a certificate of that CA")
        self.assertIsNone(verified(ca, "localhost"))
        member.forget()
        self.here.run(*member.command("--restore", str(backup)))
        member.start()
        wait_until(lambda: ca_of(member) == ca, 60, "the first CA")
        wait_until(lambda: verified(ca, "localhost") == serial, 60, "the first certificate")

    def test_time_renews_the_certificate_and_keeps_the_ca(self):
        clock = Clock(self.lab.path("clock"), -200 * DAY)
        (member,) = self.start(site(self.storage, dev=local("localhost")), under=clock.under)
        ca = ca_of(member)
        self.assertIsNone(verified(ca, "localhost"))
        clock.shift(-70 * DAY)  # the first certificate has expired
        second = wait_until(lambda: verified(ca, "localhost"), 60, "a new certificate")
        clock.shift(0)  # the second has 20 days left
        wait_until(lambda: verified(ca, "localhost") not in (second, None), 60, "the renewal")

        clock.shift(400 * DAY)
        wait_until(lambda: not verified(ca, "localhost"), 60, "a certificate from the future")
        clock.shift(0)
        ctl("--controlplane", member.socket, "acme", "renew", "dev")
        self.assertTrue(verified(ca, "localhost"))

    def test_a_name_moves_between_the_local_ca_and_acme(self):
        public = Ca(self.here)
        self.addCleanup(public.close)
        name = "example.com"

        def with_source(source):
            config = site(self.storage, account=public.settings, site=source)
            config["listeners"].append({"address": 80})
            return config

        def move(source):
            member.write(with_source(source))
            member.plane.signal(signal.SIGHUP)

        (member,) = self.start(with_source(local(name)))
        ca = ca_of(member)
        serial = verified(ca, name)
        self.assertTrue(serial)
        self.assertEqual([], public.requests)

        public.rules = {"/": lambda *_: None}
        move({"acme": {"domains": name}})
        wait_until(lambda: public.requests, 60, "a failed order")
        self.assertEqual(serial, verified(ca, name))
        public.rules = {}
        wait_until(lambda: public.trusted(name, None, PORT), 90, "the certificate from ACME")
        move(local(name))
        wait_until(lambda: verified(ca, name) == serial, 60, "the local certificate")

    def test_a_cluster_has_one_ca(self):
        hosts = [f"127.0.0.{number}" for number in (11, 12, 13)]
        members = self.start(*(site(f"{self.storage}-{host}", host, own=local(host, "app.internal"))
                               for host in hosts))
        (ca,) = {ca_of(member) for member in members}
        for host in hosts:
            self.assertTrue(verified(ca, host, host) and verified(ca, "app.internal", host))


if __name__ == "__main__":
    harness.main()
