"""Runs the commands of the containers guide with Podman, in a store of its own.

    unshare --net image_test.py IMAGE.tar [UNITTEST OPTION]...
"""

import json
import os
import pathlib
import resource
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../smoke"))

import pages  # noqa: E402
from lab import wait_until  # noqa: E402

IMAGE = os.path.abspath(sys.argv.pop(1))
LOAD, PROXY, PACKETS = ([command for command, _ in pages.commands(block)]
                        for block in pages.blocks("docs/guides/containers.md"))
SITE = """node: {user: weir}
stream: {connections: 1000}
cache: {eviction: lru}
listeners: [{address: 80}, {address: 81}]
routes:
  - {name: origin, listeners: 81, files: {root: /etc/weir}}
  - {name: hello, paths: /hello, respond: {status: 200, body: %s}}
  - {name: cached, backend: app, cache: {force-lifetime: 1h}}
backends: [{name: app, health: {check: tcp}, servers: [{address: "127.0.0.1:81"}]}]
"""
PORT = """node: {user: weir, cores: [0], poll: adaptive, huge-pages: off}
ports: [{name: up, device: "%s,iface=port", addresses: [10.1.0.1/24], punt: {interface: punt0}}]
listeners: [{address: 80}]
routes: [{name: hello, respond: {status: 200, body: punted}}]
"""


def sh(command, check=True):
    done = subprocess.run(command, shell=True, text=True, timeout=300, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    assert not check or done.returncode == 0, f"{command}: {done.stdout}"
    return done.stdout


def setUpModule():
    work = tempfile.mkdtemp(prefix="weir-image-")
    unittest.addModuleCleanup(shutil.rmtree, work)
    os.chdir(work)
    # Podman's default limits may be above this machine's.
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    pathlib.Path("containers.conf").write_text(
        f'[containers]\ndefault_ulimits = ["nofile={files}:{files}", "nproc=4096:4096"]\n'
        f'[engine]\nruntime = "runc"\ntmp_dir = "{work}/tmp"\n')
    pathlib.Path("storage.conf").write_text(
        f'[storage]\ndriver = "overlay"\ngraphroot = "{work}/store"\nrunroot = "{work}/run"\n'
        '[storage.options.overlay]\nskip_mount_home = "true"\n')
    os.environ.update(CONTAINERS_CONF=f"{work}/containers.conf",
                      CONTAINERS_STORAGE_CONF=f"{work}/storage.conf")
    sh(f"ip link set lo up && mkdir -m 755 site build-deb && ln -s {pages.ROOT}/configs . && "
       f"ln -s {IMAGE} build-deb/weir-image.tar")
    sh(LOAD[1])


class Image(unittest.TestCase):
    def tearDown(self):
        print(sh("podman logs --tail 30 weir; podman rm -f weir", check=False))

    def start(self, command, config):
        pathlib.Path("site/dataplane.yaml").write_text(config)
        sh(f"podman rm -if weir && {command}")
        wait_until(lambda: any(words in sh("podman logs weir") for words in ("member=", "exited")),
                   30, "the start")

    def test_the_proxy_within_its_limits(self):
        pathlib.Path("site/large").write_bytes(bytes(512 << 10))
        self.start(PROXY[0].replace("512m", "128m"), SITE % "one")
        sh("podman healthcheck run weir && podman exec weir weirctl kv put key kept")
        self.assertIn("memory: 128 MiB, CPUs: 1, workers: 1", sh(PROXY[1]))
        sh("curl -fsS --fail-early '127.0.0.1/large?[1-600]' >/dev/null")
        self.assertIn("age:", sh("curl -sSI '127.0.0.1/large?600'").lower())
        sh("podman exec weir weirctl upgrade")
        pathlib.Path("site/dataplane.yaml").write_text(SITE % "two")
        sh(PROXY[2])
        self.assertEqual("two", sh("curl -sS 127.0.0.1/hello"))
        sh(PROXY[-1])
        self.assertEqual("0\n", sh("podman wait weir"))

        self.start(PROXY[0].replace(" -d ", " -d --read-only "), SITE % "three")
        self.assertIn("kept", sh("podman exec weir weirctl kv get key"))
        pid = json.loads(sh("podman exec weir weirctl show status --json"))["pid"]
        sh(f"podman exec weir kill -STOP {pid} && ! podman healthcheck run weir")
        sh(f"podman exec weir kill -KILL {pid}", check=False)
        self.assertEqual("4\n", sh("podman wait weir"))

    def test_the_packet_plane(self):
        client = f"weir-image-{os.getpid()}"
        self.addCleanup(sh, f"ip netns del {client}")
        sh(f"ip netns add {client} && ip link add port up type veth peer eth0 netns {client} && "
           f"ip -n {client} addr add 10.1.0.2/24 dev eth0 && ip -n {client} link set eth0 up && "
           f"ip netns exec {client} ethtool -K eth0 tx off")
        for driver, options in ("net_af_packet0", ""), ("net_af_xdp0", "--cap-add SYS_ADMIN"):
            self.start(PACKETS[0].replace(" -d ", f" -d {options} "), PORT % driver)
            self.assertEqual("punted", sh(f"ip netns exec {client} curl -sSm 10 10.1.0.1"))
            sh("podman stop weir")
            self.assertEqual("0\n", sh("podman wait weir"))

    def test_the_oci_layout(self):
        self.assertIn(sh("podman images -q").strip(), sh(f"podman pull -q oci-archive:{IMAGE}"))
        sh(f"podman rmi localhost/weir && {LOAD[1]}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
