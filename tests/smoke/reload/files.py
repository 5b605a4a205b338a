"""The files that the configurations name. Each exists in the folders "alpha" and "beta"."""

import datetime
import json
import pathlib

import jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from certificates import Authority
from lab import run
from reload import cases


def revocation_list(authority, key, *revoked):
    now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(1)
    builder = x509.CertificateRevocationListBuilder(authority.subject, now - day, now + day)
    for certificate in revoked:
        builder = builder.add_revoked_certificate(
            x509.RevokedCertificateBuilder(certificate.serial_number, now - day).build())
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


def write(folder):
    """Both certificates have the same key, so that a reload can change either file alone."""
    for word in ("alpha", "beta"):
        home, issuer = pathlib.Path(folder, word), Authority(f"{folder}/{word}")
        pair = issuer.issue("web", "alpha", "127.0.0.1")
        issuer.issue_chain("chain", 2, "alpha")
        if word == "beta":
            (home / "web.key").write_bytes((home / "../alpha/web.key").read_bytes())
            run(["openssl", "req", "-x509", "-key", pair["key"], "-subj", "/CN=beta", "-out",
                 pair["chain"]])
        authority, web, intermediate = (x509.load_pem_x509_certificate((home / name).read_bytes())
                                        for name in ("authority.pem", "web.pem", "chain-0.pem"))
        key = serialization.load_pem_private_key((home / "authority.key").read_bytes(), None)
        point = key.public_key().public_bytes(serialization.Encoding.X962,
                                              serialization.PublicFormat.UncompressedPoint)
        x, y = (jwt.utils.base64url_encode(half).decode() for half in (point[1:33], point[33:]))
        files = {name: text.replace("alpha", word) for name, text in cases.TABLE["files"].items()}
        files |= {"jwks": json.dumps({"keys": [{"kty": "EC", "crv": "P-256", "x": x, "y": y}]}),
                  "crl.pem": revocation_list(authority, key),
                  "crl-of-web.pem": revocation_list(authority, key, web),
                  "crl-of-chain.pem": revocation_list(authority, key, intermediate),
                  "both.pem": (home / "web.pem").read_text() + (home / "web.key").read_text(),
                  "deep.pem": (home / "chain.pem").read_text() + (home / "chain.key").read_text(),
                  "blocked": "127.1.0.0/16\n127.2.0.0/15\n" if word == "alpha" else "192.0.2.1\n"}
        for name, text in files.items():
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_text(text)
            (home / name).chmod(0o600)
        (home / "www/alpha/link").symlink_to(home / "text")
        with open(f"{folder}/authorities.pem", "ab") as both:
            both.write((home / "authority.pem").read_bytes())
