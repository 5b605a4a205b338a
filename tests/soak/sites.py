"""`weirctl run` serves one file per site, with secrets from a file and from the environment. The
operator adds a site, replaces the secret and sends SIGHUP in each round, and upgrades at the end.
A server must never get an older secret than the last one that took effect."""

import contextlib
import http.client
import pathlib
import random
import signal
import time

import http_server
from cluster import Repeater
from lab import pids_in, wait_until
from operations import program
from rig import Row
from streams import HOST

SITES, CLIENTS, ROUND_SECONDS = 50, 8, 3
SITE = """listeners: [{address: 80}]
backends: [{name: NAME, servers: [{address: "127.0.0.1:9001"}]}]
routes:
  - name: NAME
    hosts: NAME.test
    backend: NAME
    request-headers:
      - {name: Site, value: NAME}
      - {name: Fixed, value: !env WEIR_SECRET_FIXED}
      - {name: Rotated, value: !file ../key}
"""
# Root's node keeps its state in these directories.
ISOLATE = 'mount -t tmpfs none /run && mount -t tmpfs none /var/lib && exec "$@"'


class Origin(http_server.Handler):
    def do_GET(self):
        values = map(self.headers.get, ("Site", "Fixed", "Rotated"))
        self.respond(200, {}, " ".join(values).encode())


def request(site):
    with contextlib.closing(http.client.HTTPConnection(HOST, timeout=60)) as client:
        client.request("GET", "/", headers={"Host": f"{site}.test"})
        response = client.getresponse()
        return response.status, response.read().decode()


def visit(applied):
    began, oldest, site = time.monotonic(), applied[-1], f"s{random.randrange(SITES)}"
    status, body = request(site)
    words, _, version = body.rpartition("-")
    assert (status, words) == (200, f"{site} hidden hidden") and int(version) >= oldest, body
    return time.monotonic() - began


def write_round(folder, number):
    (folder / "key").write_text(f"hidden-{number}\n")
    (folder / f"sites/new{number - 1}.yaml").unlink(missing_ok=True)
    (folder / f"sites/new{number}.yaml").write_text(SITE.replace("NAME", f"new{number}"))


def run(soak):
    here, folder = soak.lab.namespace("sites"), pathlib.Path(soak.lab.path("etc"))
    (folder / "sites").mkdir(parents=True)
    (folder / "main.yaml").write_text(f"stream: {{cores: {soak.cores}}}\ninclude: sites\n")
    for number in range(SITES):
        (folder / f"sites/s{number}.yaml").write_text(SITE.replace("NAME", f"s{number}"))
    write_round(folder, 0)
    weirctl, applied = program("controlplane/cli/weirctl"), [0]
    node = here.start("run", "unshare", "--mount", "sh", "-c", ISOLATE, "sh", "env",
                      "WEIR_SECRET_FIXED=hidden", weirctl, "run", str(folder / "main.yaml"))
    node.wait_for_words("127.0.0.1:9601")
    pids = pids_in(here.name)
    watch = soak.watch(lambda: pids)

    def control(*words):
        return here.run("nsenter", "--mount", f"--target={node.pid}", weirctl, *words).stdout

    with http_server.Server(here, (HOST, 9001), Origin), here.entered(), \
            contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Repeater(lambda: visit(applied), 0.1))
                   for _ in range(CLIENTS)]
        rounds = max(1, round(soak.seconds / ROUND_SECONDS))
        soak.begin()
        for number in range(1, rounds + 1):
            soak.at(number / rounds)
            if number == rounds:
                watch.judge()
                control("upgrade")
            write_round(folder, number)
            node.signal(signal.SIGHUP)
            wait_until(lambda: f"new{number}.test" in control("show", "config"), 30, "the reload")
            assert request(f"new{number}") == (200, f"new{number} hidden hidden-{number}")
            assert request(f"new{number - 1}")[0] == 404, "a removed site still responds"
            applied.append(number)
    times = [seconds for client in clients for seconds in client.done]
    soak.report(Row("included-sites", CLIENTS, len(times), latencies=times), watch)
    assert "hidden" not in control("show", "config") + node.said(), "a secret was printed"
    node.assert_clean_end()
