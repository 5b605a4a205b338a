"""Certificate chains as renewals and people leave them. A broken one gets a warning."""

import datetime
import pathlib

from cryptography import x509
from cryptography.hazmat.primitives import serialization

import harness
from lab import run
from streams import HOST, SECURE, StreamTest, configuration

EVENT = "clients may refuse the certificate chain"


class Chains(StreamTest):
    @classmethod
    def issue(cls, name, issuer=None, *options, subject=None, key=None):
        path = cls.lab.path
        signer = ["-CA", path(f"{issuer}.pem"), "-CAkey", path(f"{issuer}.key")] if issuer else []
        keys = ["-key", path(f"{key}.key")] if key else [
            "-newkey", "ed25519", "-noenc", "-keyout", path(f"{name}.key")]
        run(["openssl", "req", "-x509", "-subj", f"/CN={subject or name}", *keys, *signer,
             "-out", path(f"{name}.pem"), *options])

    @classmethod
    def build(cls):
        super().build()
        path = cls.lab.path
        cls.issue("root")
        cls.issue("other")
        cls.issue("upper", "root")
        cls.issue("lower", "upper")
        cls.issue("crossed", "other", subject="upper", key="upper")
        cls.issue("rekeyed", "upper", subject="lower")
        cls.issue("unmarked", "upper", "-addext", "subjectKeyIdentifier=none", subject="lower")
        cls.issue("no-ca", "upper", "-addext", "basicConstraints=CA:FALSE", subject="lower",
                  key="lower")
        cls.issue("leaf", "lower", "-addext", "authorityInfoAccess=caIssuers;URI:ca")
        cls.issue("private", "root", key="leaf")
        old = x509.load_pem_x509_certificate(pathlib.Path(path("lower.pem")).read_bytes())
        key = serialization.load_pem_private_key(pathlib.Path(path("upper.key")).read_bytes(), None)
        expired = x509.CertificateBuilder(
            old.issuer, old.subject, old.public_key(), 1, datetime.datetime(2020, 1, 1),
            datetime.datetime(2021, 1, 1), list(old.extensions)).sign(key, None)
        pathlib.Path(path("expired.pem")).write_bytes(
            expired.public_bytes(serialization.Encoding.PEM))

    def write(self, parts):
        """Each part is the name of a certificate or of a key's file, or else text."""
        files = [pathlib.Path(self.lab.path(part if "." in part else f"{part}.pem"))
                 for part in parts]
        pathlib.Path(self.lab.path("chain.pem")).write_bytes(b"".join(
            file.read_bytes() if file.exists() else part.encode()
            for part, file in zip(parts, files)))

    def site(self, **more):
        self.write(["leaf", "lower", "upper"])
        return configuration(
            certificates=[{"name": "site", "chain": self.lab.path("chain.pem"),
                           "key": self.lab.path("leaf.key")}],
            listeners=[{"name": "web", "address": f"{HOST}:{SECURE}", "tls": "on"}],
            routes=[{"name": "all", "respond": {"status": 200}}], **more)

    def test_ordinary_chains_get_no_warning(self):
        plane = self.stream_plane(self.site())
        for parts in (["leaf", "lower", "upper", "root", "other"], ["leaf", "upper", "lower"],
                      ["leaf", "leaf", "lower", "lower", "upper", "crossed", "other"],
                      ["leaf.key", "leaf", "\r\n# BEGIN CERTIFICATE\nissuer=lower\n", "lower",
                       "upper"],
                      ["private"]):  # a private CA may issue from its root
            self.write(parts)
            self.assertNotIn("warnings", plane.reload(), parts)
            self.assertEqual("", plane.ctl("show", "certificates").stderr, parts)
        self.assertNotIn(EVENT, plane.process.said())

    def test_a_broken_chain_is_reported_at_a_reload(self):
        plane = self.stream_plane(self.site())
        for parts, words in (
                (["leaf", "lower"], "lacks an intermediate that the previous one had"),
                (["leaf"], "no intermediate certificate"),
                (["leaf", "upper"], "CN=upper: it has issued no other"),
                (["leaf", "lower", "root"], "CN=root: it has issued no other"),
                (["leaf", "rekeyed", "upper"], "CN=lower: it has issued no other"),
                (["leaf", "unmarked", "upper"], "CN=leaf: certificate signature failure"),
                (["leaf", "no-ca", "upper"], "CN=lower: invalid CA certificate"),
                (["leaf", "lower", " ", "upper"], "is skipped"),
                (["leaf", "lower", "# upper", "upper"], "is skipped"),
                (["leaf", "expired", "upper"], "CN=lower: this intermediate has expired")):
            self.write(parts)
            self.assertIn(words, plane.ctl("reload").stderr, parts)
            plane.process.wait_for_words(words, 5)
            if "previous" not in words:
                self.assertIn(words, plane.ctl("show", "certificates").stderr, parts)

    def test_a_broken_chain_is_reported_at_a_check_and_a_start(self):
        identity = pathlib.Path(self.lab.path("identity.pem"))
        store = {"address": f"{HOST}:6399", "tls": "on", "certificate-file": str(identity)}
        config = self.site(**{"rate-limit-store": store})
        self.write(["leaf.key", "leaf", "other"])
        pathlib.Path(self.lab.path("chain.pem")).rename(identity)
        self.write(["leaf", "upper"])
        plane = self.stream_plane(config)
        for words in ("broken at CN=upper", "broken at CN=other"):
            self.assertIn(words, plane.check().stderr)
            plane.process.wait_for_words(words, 5)

    def test_a_broken_chain_from_acme_is_reported(self):
        config = self.site(acme={"email": "a@example.com", "storage": self.lab.path("acme"),
                                 "directory": f"https://{HOST}:1/"})
        config["certificates"] = [{"name": "site", "acme": {"domains": ["www.example.com"]}}]
        plane = self.stream_plane(config)
        self.write(["leaf.key", "leaf", "upper"])
        plane.call("acme.follow",
                   files={"site": pathlib.Path(self.lab.path("chain.pem")).read_text("ascii")})
        plane.process.wait_for_words(EVENT, 5)
        for said in (plane.check(), plane.ctl("reload")):
            self.assertIn("broken at CN=upper", said.stderr)


if __name__ == "__main__":
    harness.main()
