"""The credentials of the user "alpha", for each method of authentication."""

import base64
import hashlib
import hmac
import pathlib

import jwt

from reload import cases

SECRET = cases.TABLE["files"]["text"].strip()
KEY_ID, _, SIGNING_KEY = cases.TABLE["files"]["keys"].strip().partition(":")
LIFETIME_S = 900  # between the two values of `max-lifetime`


def token(client, settings):
    claims = {"sub": "alpha", "alpha": "alpha", "iss": "alpha", "aud": "alpha", "scope": "alpha",
              "roles": ["alpha"], "exp": client.began + (-600 if "leeway" in settings else 3600)}
    if "secret-file" in settings:
        return jwt.encode(claims, SECRET)
    key = pathlib.Path(client.rig.folder, "alpha/authority.key").read_text()
    return jwt.encode(claims, key, "ES256")


def sign(*lines):
    return hmac.new(SIGNING_KEY.encode(), "\n".join(lines).encode(), "sha256").hexdigest()


def add(client, method, target, body):
    """Returns the target and the headers. Equal requests of a round have equal signatures."""
    entry, host = client.config.get("authentication", [None])[0], client.headers["Host"]
    expires = f"expires={client.began + LIFETIME_S}"
    if not entry:
        return target, {}
    if "signed-url" in entry:
        target += f"&{expires}&key-id={KEY_ID}"
        return f"{target}&signature={sign(method, host, target)}", {}
    if "signed-request" in entry:
        fields = (f"key-id={KEY_ID}, {expires}, nonce=0123456789abcdef, "
                  f"body-sha256={hashlib.sha256(body.encode()).hexdigest()}")
        value = f"Weir-HMAC {fields}, signature={sign(method, host, target, fields)}"
    elif "basic" in entry:
        value = "Basic " + base64.b64encode(b"alpha:alpha").decode()
    else:
        value = "Bearer " + (token(client, entry["jwt"]) if "jwt" in entry else "alpha")
    return target, {"Authorization": value}
