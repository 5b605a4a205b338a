"""API keys, signed URLs and signed requests, made by weirctl and by the manual's examples."""

import concurrent.futures
import hashlib
import json
import os
import pathlib
import re

import harness
import lab
from streams import CHUNKED, HOST, PLAIN, SECURE, StreamTest, backend, configuration, upgraded

ORIGIN = 9001
AUTHORITY = f"example.test:{SECURE}"
SITE = f"https://{AUTHORITY}"
SECRET = "5f" * 32
VERSIONS = ("--http1.1", "--http2")
MANUAL = pathlib.Path(__file__).parents[3] / "docs/topics/authentication.md"


def example(words):
    """Returns the manual's code block that contains the words."""
    blocks = re.findall(r"```\w+\n(.*?)```", MANUAL.read_text(encoding="utf-8"), re.DOTALL)
    return next(block for block in blocks if words in block)


def weirctl(*arguments, check=True):
    return lab.run([f"{harness.BUILD}/controlplane/cli/weirctl", *arguments], check=check)


class Keys(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.origin("first", ORIGIN)
        cls.api_keys, cls.secrets = cls.lab.path("api-keys"), cls.lab.path("signing-keys")
        pathlib.Path(cls.api_keys).write_text("# none yet", encoding="ascii")
        pathlib.Path(cls.secrets).write_text(f"old:{SECRET}\nnew:{'a1' * 32}\n", encoding="ascii")
        cls.plane = cls.shared_stream_plane(configuration(
            certificates=[{"name": "site", **cls.authority.issue("site", "example.test")}],
            listeners=[{"name": "secure", "address": f"{HOST}:{SECURE}",
                        "tls": {"certificates": ["site"]}}],
            authentication=[{"name": "keys", "api-key": {"file": cls.api_keys}},
                            {"name": "links", "signed-url": {"file": cls.secrets}},
                            {"name": "partners", "signed-request": {"file": cls.secrets}}],
            routes=[{"name": "files", "paths": ["/files/*"], "backend": "origin",
                     "authentication": ["links"]},
                    {"name": "orders", "paths": ["/orders"], "backend": "origin",
                     "authentication": ["partners"]},
                    {"name": "api", "backend": "origin", "authentication": ["keys"]}],
            backends=[backend("origin", ORIGIN)]))

    def user(self, url, *options):
        return json.loads(self.fetch(url, *options))["fields"]["remote-user"]

    def status(self, url, *options):
        return int(self.fetch(url, "--output", "/dev/null", "--write-out", "%{http_code}", *options,
                              check=False))

    def shell(self, script, **variables):
        return lab.run(["sh", "-ec", script], cwd=os.path.dirname(self.api_keys),
                       env={**os.environ, **variables}).stdout.strip()

    def test_api_keys_work_after_a_reload(self):
        made = weirctl("api-key", "create", self.api_keys, "ann", "--ttl", "1d", "--scopes", "a,b")
        key = made.stdout.strip()
        self.assertRegex(key, "^weir_key_[0-9a-f]{64}$")
        self.assertIn("weirctl reload", made.stderr)
        self.assertNotIn(key, pathlib.Path(self.api_keys).read_text(encoding="ascii"))
        self.shell(example("sha256sum | cut"), KEY="existing-key")
        self.assertEqual(401, self.status(SITE, "--oauth2-bearer", key))
        self.plane.reload()
        self.assertEqual("ann", self.user(SITE, "--http2", "--oauth2-bearer", key))
        self.assertEqual("billing", self.user(SITE, "--http1.1", "-H", "X-API-Key: existing-key"))

    def test_create_keeps_the_file_and_loses_no_key(self):
        path, link = self.lab.path("more-keys"), self.lab.path("link")
        weirctl("api-key", "create", path, "ann")
        self.assertEqual(0o600, os.stat(path).st_mode & 0o777)
        os.chmod(path, 0o604)
        os.symlink(path, link)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            keys = list(pool.map(lambda name: weirctl("api-key", "create", link, name, "--json"),
                                 "abcd"))
        text = pathlib.Path(path).read_text(encoding="ascii")
        for made in keys:
            self.assertIn(hashlib.sha256(json.loads(made.stdout)["key"].encode()).hexdigest(), text)
        self.assertEqual(0o604, os.stat(path).st_mode & 0o777)
        refused = weirctl("api-key", "create", self.file("other", b"\nx:y\n"), "ann", check=False)
        self.assertEqual((4, ""), (refused.returncode, refused.stdout))
        self.assertIn("other:2: expected NAME:HASH", refused.stderr)

    def test_links(self):
        link = weirctl("sign", "url", self.secrets, f"{SITE}/files/%7Eü b?q='#top").stdout.strip()
        self.assertRegex(link, r"/%7E%C3%BC%20b\?q=%27&expires=\d+&key-id=new&signature=\w+#top$")
        for version in VERSIONS:
            self.assertEqual("new", self.user(link, version))
            self.assertEqual(403, self.status(link.replace("q=", "r="), version))
        names = {"host": AUTHORITY, "path": "/files/a", "key_id": "old", "secret": SECRET}
        exec(example("hmac.new"), names)
        self.assertEqual("old", self.user(names["url"]))

    def test_requests(self):
        content = b"0123456789" * 30_000
        body, other = self.file("order.json", content), self.file("changed", content[:-1] + b"x")
        url = f"{SITE}/orders"

        def signed(version):
            made = weirctl("sign", "request", self.secrets, url, "--key-id", "old", "--body", body)
            return url, version, "-H", made.stdout.strip()

        for version in VERSIONS:
            request = (*signed(version), "--data-binary", f"@{body}")
            self.assertEqual(hashlib.sha256(content).hexdigest(),
                             json.loads(self.fetch(*request))["sha256"])
            self.assertEqual(401, self.status(*request))
            self.assertEqual(401, self.status(*signed(version), "--data-binary", f"@{other}"))
            self.assertEqual(411, self.status(*signed(version), "--data-binary", f"@{body}",
                                              *CHUNKED))
        header = self.shell(example("openssl dgst"), ID="old", SECRET=SECRET, HOST=AUTHORITY)
        self.assertEqual("old", self.user(url, "-H", header, "--data-binary", f"@{body}"))

    def test_sign_refuses_what_could_not_work(self):
        for words, *arguments in (("segment", "url", f"{SITE}/a/../b"),
                                  ("already has", "url", f"{SITE}/?expires=1"),
                                  ("--ttl", "url", SITE, "--ttl", "forever"),
                                  ("no key", "url", SITE, "--key-id", "other"),
                                  ("percent-encode", "request", f"{SITE}/a b")):
            done = weirctl("sign", arguments[0], self.secrets, *arguments[1:], check=False)
            self.assertEqual((2, ""), (done.returncode, done.stdout))
            self.assertIn(words, done.stderr)


class UsedSignatures(StreamTest):
    def test_they_outlast_a_crash_and_an_upgrade(self):
        secrets = self.file("keys", f"k:{SECRET}".encode())
        url, used = f"http://{HOST}:{PLAIN}/", []
        plane = self.stream_plane(configuration(
            listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}"}],
            authentication=[{"name": "partners", "signed-request": {"file": secrets}}],
            routes=[{"name": "all", "authentication": ["partners"], "respond": {"status": 204}}]))

        def use_one_more():
            used.append(weirctl("sign", "request", secrets, url).stdout.strip())
            self.assertEqual(["401"] * (len(used) - 1) + ["204"], [
                self.fetch(url, "-H", header, "-o", "/dev/null", "-w", "%{http_code}")
                for header in used])

        use_one_more()
        plane.process.kill()
        plane.start(resolved=False)
        use_one_more()
        with upgraded(plane):
            use_one_more()
        plane.start(resolved=False)
        use_one_more()

        with open(plane.socket + ".signatures", "r+b") as table:  # fills every slot
            table.seek(64)
            table.write(b"\xff" * 2**24)
        header = weirctl("sign", "request", secrets, url).stdout.strip()
        self.assertIn(" 503 ", self.fetch(url, "-H", header, "-i"))


if __name__ == "__main__":
    harness.main()
