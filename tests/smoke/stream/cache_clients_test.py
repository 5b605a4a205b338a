"""apt, npm, aria2 and Chromium's video player fetch large files from nginx through the
cache with two workers. Each test checks the content, and the bytes that nginx has sent."""

import base64
import hashlib
import io
import json
import os
import pathlib
import random
import tarfile

import harness
import video
from browser import Browser
from lab import wait_until
from servers import Nginx
from streams import HOST, PLAIN, StreamTest, backend, configuration

MIB = 1 << 20
ORIGIN_PORT = 9001
URL = f"http://{HOST}:{PLAIN}"
CONTENT = random.Random(1).randbytes(3 * MIB + 12345)
PLAYER = b"""<video preload=metadata src=film.mp4></video><script>
const player = document.querySelector('video')
const event = (name) => new Promise((resolve, reject) => {
  player.addEventListener(name, resolve)
  player.addEventListener('error', () => reject(new Error(player.error.message)))
})
const ready = event('loadedmetadata')
async function seek(second) {
  await ready
  player.currentTime = second + 0.5
  await event('seeked')
}
function shownFrame() {
  const canvas = new OffscreenCanvas(256, 16).getContext('2d')
  canvas.drawImage(player, 0, 0)
  let number = 0
  for (let bit = 0; bit < 16; bit++)
    number |= (canvas.getImageData(16 * bit + 8, 8, 1, 1).data[0] > 128) << bit
  return number
}
</script>"""


class Clients(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        # A cancelled response costs what the socket buffers hold. New kernels allow 32 MiB each.
        cls.here.sysctl("net.ipv4.tcp_rmem=4096 131072 262144",
                        "net.ipv4.tcp_wmem=4096 16384 262144")
        cls.nginx = Nginx(cls.here, "origin", port=ORIGIN_PORT, counts_bytes=True)

    def setUp(self):
        super().setUp()
        self.home = pathlib.Path(self.lab.path(self.id()))
        self.home.mkdir()
        self.weir = self.stream_plane(configuration(
            stream={"cores": sorted(os.sched_getaffinity(0))[:2]}, cache={},
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            backends=[backend("app", ORIGIN_PORT)],
            routes=[{"name": "all", "backend": "app",
                     "cache": {"max-heuristic-lifetime": "1h", "wait-timeout": "5s"}}]))

    def publish(self, name, content):
        """As on most mirrors, only the file's age gives it a lifetime."""
        path = pathlib.Path(self.nginx.folder, "files", name)
        path.write_bytes(content)
        os.utime(path, (1e9, 1e9))

    def assert_fetched_once(self, name, size, spare=0):
        wait_until(lambda: self.nginx.bytes_sent(f"/{name}") >= size, 30, "nginx's access log")
        print(f"{name}: {size} bytes, {self.nginx.bytes_sent(f'/{name}')} from the origin")
        self.assertLessEqual(self.nginx.bytes_sent(f"/{name}"), size + spare)

    def test_apt(self):
        name = "sample_1_all.deb"
        self.publish(name, CONTENT)
        self.publish("Packages", (
            f"Package: sample\nVersion: 1\nArchitecture: all\nFilename: {name}\n"
            f"Size: {len(CONTENT)}\nSHA256: {hashlib.sha256(CONTENT).hexdigest()}\n").encode())
        for part in "etc/apt", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial":
            (self.home / part).mkdir(parents=True)
        (self.home / "etc/apt/sources.list").write_text(f"deb [trusted=yes] {URL}/ /\n")
        (self.home / "apt.conf").write_text(
            f'Dir "{self.home}"; Dir::State::status "/dev/null"; Debug::NoLocking "true";\n'
            'Acquire::http::Proxy "DIRECT"; Acquire::Retries "0";\n')
        apt = "env", f"APT_CONFIG={self.home}/apt.conf", "apt-get", "--yes"
        self.here.run(*apt, "update")
        archives = self.home / "var/cache/apt/archives"
        (archives / "partial" / name).write_bytes(CONTENT[:MIB + 99])  # the first run resumes
        os.utime(archives / "partial" / name, (1e9, 1e9))
        for _ in range(3):
            self.here.run(*apt, "install", "--download-only", "sample")
            self.assertTrue((archives / name).read_bytes() == CONTENT)
            (archives / name).unlink()
        self.assert_fetched_once(name, len(CONTENT), MIB // 4)  # one slice was cut by the range

    def test_npm(self):
        manifest, archive = {"name": "sample", "version": "1.0.0"}, io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w:gz", compresslevel=0) as tar:
            for name, content in ("package.json", json.dumps(manifest).encode()), ("data", CONTENT):
                member = tarfile.TarInfo(f"package/{name}")
                member.size = len(content)
                tar.addfile(member, io.BytesIO(content))
        digest = base64.b64encode(hashlib.sha512(archive.getvalue()).digest()).decode()
        manifest["dist"] = {"tarball": f"{URL}/sample.tgz", "integrity": f"sha512-{digest}"}
        self.publish("sample.tgz", archive.getvalue())
        self.publish("sample", json.dumps({"name": "sample", "dist-tags": {"latest": "1.0.0"},
                                           "versions": {"1.0.0": manifest}}).encode())
        for home in self.home / "one", self.home / "two":
            self.here.run("env", "-i", f"PATH={os.environ['PATH']}", f"HOME={home}", "npm",
                          "install", "sample", f"--prefix={home}", f"--registry={URL}",
                          "--no-audit", "--no-update-notifier", "--fetch-retries=0", timeout=120)
            self.assertTrue((home / "node_modules/sample/data").read_bytes() == CONTENT)
        self.assert_fetched_once("sample.tgz", len(archive.getvalue()))

    def test_aria2_in_segments(self):
        content = CONTENT * 16
        self.publish("image.iso", content)
        for names in ("a", "b"), ("c",):
            clients = [self.here.start(
                "aria2", "aria2c", "--no-conf", f"--no-proxy={HOST}", "--split=6", "--max-tries=1",
                "--max-connection-per-server=6", "--min-split-size=1M", "--file-allocation=none",
                f"--dir={self.home}", f"--out={name}", f"{URL}/image.iso") for name in names]
            for name, client in zip(names, clients):
                self.assertEqual(0, client.wait(120), client.said())
                self.assertTrue((self.home / name).read_bytes() == content)
                (self.home / name).unlink()
        self.assertGreater(self.weir.ask("cache", "show")["routes"][0]["requests"], 3, "segments")
        # Weir cancels the responses that aria2 leaves, of which the socket buffers have taken more.
        self.assert_fetched_once("image.iso", len(content), 24 * MIB)

    def test_chromium_seeks_in_a_video(self):
        film = video.mp4(1000)
        self.publish("film.mp4", film)
        self.publish("player.html", PLAYER)
        with self.here.entered():
            browser = Browser(self.here)
            try:
                browser.open(f"{URL}/player.html")
                for second in 700, 301:
                    browser.evaluate("seek(arguments[0])", second)
                    wait_until(lambda wanted=second: browser.evaluate("shownFrame()") == wanted,
                               30, f"frame {second}")
            finally:
                browser.close()
        print(f"film.mp4: {self.nginx.bytes_sent('/film.mp4')} from the origin for two seeks")
        self.assertLess(self.nginx.bytes_sent("/film.mp4"), 0.9 * len(film))
        for _ in range(2):  # the first fills the gaps with one request
            self.fetch(f"{URL}/film.mp4", "-o", str(self.home / "film"))
            self.assertTrue((self.home / "film").read_bytes() == film)
        self.assert_fetched_once("film.mp4", len(film), int(0.9 * len(film)))


if __name__ == "__main__":
    harness.main()
