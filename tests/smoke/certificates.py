"""Certificates as an operator would make them, by openssl: an authority, and what it signs. For
smoke tests and the demonstration."""

import copy
import datetime
import os
import pathlib

from lab import run

DAYS = "30"


def backdate(pair, days, ends_days_earlier=0, signer=None):
    """Makes a certificate begin that much earlier. `openssl req` cannot. `signer` is the key of its
    issuer, unless it is self-signed."""
    from cryptography import x509  # the demonstration does without it
    from cryptography.hazmat.primitives import hashes, serialization
    chain = pathlib.Path(pair["chain"])
    old = x509.load_pem_x509_certificate(chain.read_bytes())
    key = serialization.load_pem_private_key(
        pathlib.Path(signer or pair["key"]).read_bytes(), None)
    new = x509.CertificateBuilder(
        old.issuer, old.subject, old.public_key(), old.serial_number,
        old.not_valid_before - datetime.timedelta(days),
        old.not_valid_after - datetime.timedelta(ends_days_earlier), list(old.extensions))
    chain.write_bytes(new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))


class Authority:
    """Keeps all in one folder. `file` is its own certificate, which clients must know."""

    def __init__(self, folder):
        self.folder = folder
        os.makedirs(folder, exist_ok=True)
        self.file = self.path("authority.pem")
        self.key = self.path("authority.key")
        self.make(self.file, self.key, "Weir's authority for trying things out",
                  "-addext", "keyUsage=critical,keyCertSign,cRLSign")

    def path(self, name):
        return os.path.join(self.folder, name)

    def make(self, chain, key, subject, *options):
        run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-noenc", "-days", DAYS, "-subj", f"/CN={subject}", "-keyout", key, "-out", chain,
             *options])

    def issue(self, name, *hosts):
        """A certificate for hosts and addresses, in the place of one of that name. Returns where
        its two files are, `chain` and `key`."""
        names = ",".join(f"IP:{host}" if host[-1].isdigit() or ":" in host else f"DNS:{host}"
                         for host in hosts or (name,))
        made = {"chain": self.path(f"{name}.pem"), "key": self.path(f"{name}.key")}
        self.make(made["chain"] + ".new", made["key"] + ".new", name, "-CA", self.file,
                  "-CAkey", self.key, "-addext", f"subjectAltName={names}",
                  "-addext", "basicConstraints=critical,CA:FALSE")
        for path in made.values():
            os.replace(path + ".new", path)
        return made

    def issue_chain(self, name, depth, *hosts):
        """Like issue(), with `depth` intermediate certificates in the file `chain`."""
        signer, intermediates = copy.copy(self), b""
        for level in range(depth):
            files = self.path(f"{name}-{level}.pem"), self.path(f"{name}-{level}.key")
            self.make(*files, f"{name} {level}", "-CA", signer.file, "-CAkey", signer.key,
                      "-addext", "keyUsage=critical,keyCertSign")
            signer.file, signer.key = files
            intermediates = pathlib.Path(signer.file).read_bytes() + intermediates
        made = signer.issue(name, *hosts)
        with open(made["chain"], "ab") as chain:
            chain.write(intermediates)
        return made
