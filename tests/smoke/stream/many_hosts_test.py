"""Thousands of virtual hosts, each with three routes and its own backend, load and reload.
WEIR_HOSTS sets their number. The test prints what they cost."""

import json
import os
import pathlib
import re

import harness
from streams import HOST, PLAIN, StreamTest, backend, configuration

HOSTS = int(os.environ.get("WEIR_HOSTS", "1500"))
ORIGIN = 9001


def sites(revision):
    routes = []
    for name in (f"site{number}" for number in range(HOSTS)):
        hosts = {"hosts": [f"{name}.test", f"www.{name}.test"]}
        routes += [
            {"name": f"{name}-dots", **hosts, "path-regex": r"/\.", "respond": {"status": 403}},
            {"name": f"{name}-old", **hosts, "path-prefixes": "/old/",
             "respond": {"status": 301, "location": "/{1}"}},
            {"name": name, **hosts, "backend": name,
             "request-headers": [{"name": "X-Site", "value": f"{{backend}} {revision}"}]}]
    return configuration(listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}], routes=routes,
                         backends=[backend(f"site{number}", ORIGIN) for number in range(HOSTS)])


class ManyHosts(StreamTest):
    def expect_revision(self, plane, revision):
        for name in ("site0", f"site{HOSTS - 1}"):
            asked = json.loads(self.fetch(f"http://{HOST}:{PLAIN}/old/page", "--location",
                                          "--header", f"Host: www.{name}.test"))
            self.assertEqual(("/page", f"{name} {revision}"),
                             (asked["target"], asked["fields"]["x-site"]))
        process = pathlib.Path(f"/proc/{plane.process.pid}")
        ticks = sum(map(int, (process / "stat").read_text().split()[13:15]))
        peak, now = re.findall(r"Vm(?:HWM|RSS):\s*(\d+)", (process / "status").read_text())
        print(f"revision {revision}: {ticks / os.sysconf('SC_CLK_TCK')} CPU seconds so far, "
              f"{int(now) >> 10} MiB, at most {int(peak) >> 10} MiB")

    def test_load_and_reload(self):
        self.origin("origin", ORIGIN)
        plane = self.stream_plane(sites(1))
        self.expect_revision(plane, 1)
        plane.reload(sites(2))
        self.expect_revision(plane, 2)


if __name__ == "__main__":
    harness.main()
