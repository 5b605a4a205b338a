"""`node.user`: both daemons give up root, and everything that needs root keeps working."""

import json
import os
import pathlib
import shutil
import signal
import socket
import sys

import harness
from lab import adopt_orphans, wait_until
from operations import Node
from privileges import assert_unprivileged
from streams import HOST, PLAIN, StreamTest, configuration, upgraded

USER, CONTROL_USER = "nobody", "daemon"
# Runs a command for which landlock_create_ruleset(2) fails with ENOSYS.
WITHOUT_LANDLOCK = [sys.executable, "-c", """import ctypes, os, sys
seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(seccomp.seccomp_init(0x7fff0000))
assert seccomp.seccomp_rule_add(rules, 0x50026, 444, 0) == seccomp.seccomp_load(rules) == 0
os.execv(sys.argv[1], sys.argv[1:])"""]


def children_of(process):
    children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children")
    return [int(pid) for pid in children.read_text(encoding="ascii").split()]


class DataPlane(StreamTest):
    def setUp(self):
        super().setUp()
        adopt_orphans()
        self.folder = pathlib.Path(self.lab.path(self._testMethodName[5:35]))
        for name in ("site", "data", "private"):
            (self.folder / name).mkdir(parents=True)
        shutil.chown(self.folder / "data", USER)
        (self.folder / "private").chmod(0o700)
        (self.folder / "site/index.html").write_text("home")
        (self.folder / "site/dump.sql").write_text("the dump")
        (self.folder / "site/dump.sql").chmod(0o600)
        self.addCleanup(shutil.rmtree, self.lab.path("here.sock.state"), ignore_errors=True)

    def certificate(self, name):
        """In a directory that only root can enter."""
        files = self.authority.issue(name, f"{name}.example.test")
        return {"name": name,
                **{key: shutil.move(path, self.folder / "private") for key, path in files.items()}}

    def site(self, user=USER, **more):
        config = configuration(
            listeners=[{"name": "http", "address": ":80"}],
            routes=[{"name": "files", "files": {"root": str(self.folder / "site")}}],
            log={"path": str(self.folder / "data/log"), "size": "256MiB", "memory": "16MiB",
                 "address": f"{HOST}:992"}, **more)
        config["stream"]["cores"] = sorted(os.sched_getaffinity(0))[:2]
        if user:
            config["node"]["user"] = user
        return config

    def status(self, url):
        return self.fetch(url, "--output", "/dev/null", "--write-out", "%{http_code}")

    def test_a_unix_listener_gets_its_mode_and_a_group_of_the_user(self):
        path, groups = self.folder / "data/s", self.file("group", b"web:x:4242:nobody\n")

        def config(**keys):
            return {**self.site(), "listeners": [{"name": "web", "address": str(path), **keys}]}

        def access():
            return path.stat().st_mode & 0o777, path.stat().st_gid
        plane = self.new_plane(config(group="web"))
        plane.under = ["sh", "-c", f'umask 22; mount --bind {groups} /etc/group; exec "$@"', "sh"]
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        self.assertEqual((0o660, 4242), access())
        for keys, words in (({"group": "0"}, "not in this group"), ({"group": "no"}, "not exist"),
                            ({"mode": "4755"}, "octal"), ({"mode": "668"}, "octal"),
                            ({"mode": "666", "address": ":80"}, "only a Unix socket")):
            plane.write(config(**keys))
            self.assertIn(words, plane.ctl("reload", check=False).stderr)
        for keys, wanted in ({"mode": "0666", "group": "web"}, (0o666, 4242)), ({}, (0o755, 65534)):
            plane.reload(config(**keys))
            self.assertEqual(wanted, access())
        plane.write(config(mode="600"))
        with upgraded(plane):
            self.assertEqual((0o600, 65534), access())
        self.assertNotIn("cannot reach the old", plane.process.said())

    def test_no_thread_has_a_privilege_after_a_start_a_reload_and_an_upgrade(self):
        config = self.site()
        config["stream"]["access-log"] = {"path": str(self.folder / "data/access.log")}
        plane = self.new_plane(config)
        os.chmod(plane.file, 0o600)
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        self.here.start("load", "sh", "-c", f"while :; do curl -s 'http://{HOST}/?[1-200]'; done")
        self.assertEqual("home", self.fetch(f"http://{HOST}/"))
        self.assertEqual("403", self.status(f"http://{HOST}/dump.sql"))
        assert_unprivileged(self, plane.process.pid, USER)

        config["certificates"] = [self.certificate("a")]
        config["listeners"].append({"name": "https", "address": ":443", "http3": "on",
                                    "tls": {"certificates": ["a"]}})
        plane.reload(config)
        self.assertEqual("home", self.fetch("https://a.example.test/"))
        assert_unprivileged(self, plane.process.pid, USER)

        plane.ctl("topic", "create", "orders")
        with upgraded(plane):
            self.assertEqual("home", self.fetch("https://a.example.test/"))
            self.assertIn("orders", plane.ctl("topic", "list").stdout)
            assert_unprivileged(self, plane.ask("show", "status")["pid"], USER)
        self.assertFalse(os.path.exists(plane.socket))

    def test_the_log_opens_again_after_a_failed_upgrade(self):
        config = self.site()
        plane = self.stream_plane(config)
        plane.ctl("topic", "create", "orders")
        config["listeners"].append({"name": "late", "address": "192.0.2.99:81"})
        plane.write(config)
        self.assertIn("keeps serving", plane.ctl("upgrade", check=False).stderr)
        self.assertIn("orders", plane.ctl("topic", "list").stdout)

    def test_an_upgrade_cannot_change_the_user(self):
        plane = self.stream_plane(self.site())
        for user in (None, CONTROL_USER):
            config = self.site(user)
            del config["log"]
            plane.write(config)
            self.assertIn("`node.user` or `node.group` needs a restart",
                          plane.ctl("upgrade", check=False).stderr)
        assert_unprivileged(self, plane.ask("show", "status")["pid"], USER)

    def test_the_state_follows_a_switch_to_the_user_and_back(self):
        plane = self.new_plane(self.site(None))
        logs, state = self.folder / "site", pathlib.Path(plane.socket + ".state")
        plane.under = ["env", f"LOGS_DIRECTORY={logs}"]
        self.assertRegex(self.here.run(plane.binary, "--config", plane.file, "--check").stderr,
                         "(?s)`node.user` is not set.*restart both daemons")
        plane.start(resolved=False)
        plane.ctl("topic", "create", "orders")
        for number, user in enumerate((USER, None)):
            plane.ctl("ban", f"203.0.113.{number}")
            self.assertEqual(0, plane.stop())
            plane.write(self.site(user))
            self.assertEqual(0, plane.check().returncode)
            plane.start(resolved=False)
            self.assertIn("orders", plane.ctl("topic", "list").stdout)
            self.assertEqual(number + 1, plane.ctl("show", "bans").stdout.count("203.0.113."))
            (state / "other").touch()
            self.assertEqual([user or "root", user or "root", USER],
                             [path.owner() for path in (state, logs, logs / "dump.sql")])
        self.assertEqual(0, plane.stop())
        os.unlink(plane.socket + ".bans")

    def test_a_missing_right_names_the_user_the_path_and_the_remedy(self):
        plane = self.stream_plane(self.site())
        secret = str(self.folder / "site/dump.sql")
        log = self.site()
        log["stream"]["access-log"] = {"path": str(self.folder / "private/access.log")}
        page = self.site()
        page["listeners"][0]["error-pages"] = [{"status": [404], "file": secret}]
        for config, path in ((log, "private/access.log"), (page, "site/dump.sql")):
            plane.write(config)
            for done in (plane.check(), plane.ctl("reload", check=False)):
                self.assertEqual(1, done.returncode, done)
                self.assertRegex(done.stderr, f"(?s){path}.*give (the user )?{USER} access")

    def test_check_finds_what_a_start_would_refuse_or_the_control_plane_lacks(self):
        config = self.site(certificates=[self.certificate("a")], backends=[
            {"name": "b", "health": {"check": "tcp"},
             "servers": [{"name": "s", "address": str(self.folder / "private/server.sock")}]}])
        config["listeners"].append({"name": "https", "address": ":443",
                                    "tls": {"certificates": ["a"]}})
        link = self.folder / "data/key"
        link.symlink_to(config["certificates"][0]["key"])
        os.lchown(link, 4711, 4711)
        config["certificates"][0]["key"] = str(link)
        config["node"]["socket"] = str(self.folder / "data/socket")
        plane = self.new_plane(config)
        self.assertRegex(plane.check().stderr, "may not read .*data/key.*\n.*links on its path")
        os.lchown(link, 0, 0)
        self.assertRegex(plane.check().stderr, "may not use .*server.sock.*\n.*usermod")
        self.assertIn("can replace `node.socket`", plane.check().stderr)
        shutil.chown(plane.file, USER)
        self.assertEqual(1, plane.check().returncode)

    def test_check_loads_as_the_user_and_changes_nothing(self):
        rules, included = self.folder / "site/rules.conf", self.folder / "site/dump.sql"
        rules.write_text(f"Include {included}\n")
        included.write_text('SecRule ARGS "@contains x" "id:1,phase:1,deny"\n')
        config = self.site(waf={"rule-set": [str(rules)]})
        config["routes"][0]["waf"] = "on"
        types = self.folder / "private/types"
        types.write_text("text/html html\n")
        config["routes"][0]["files"]["types-file"] = str(types)
        plane = self.new_plane(config)
        done = plane.check()
        self.assertEqual(1, done.returncode, done)
        self.assertIn("dump.sql", done.stderr)
        included.chmod(0o644)
        self.assertEqual(0, plane.check().returncode)
        self.assertEqual([], os.listdir(self.folder / "data"))
        done = self.here.run(plane.weirctl, "config", "check", plane.file)
        self.assertNotIn("can replace", done.stdout + done.stderr)

    def test_check_loads_without_a_way_back_to_root(self):
        config, pipe = self.site(), self.folder / "site/types"
        os.mkfifo(pipe)
        config["routes"][0]["files"]["types-file"] = str(pipe)
        plane = self.new_plane(config)
        check = self.here.start("check", plane.binary, "--config", plane.file, "--check")
        with pipe.open("w"):
            child = children_of(check)[-1]
            self.assertNotRegex(pathlib.Path(f"/proc/{child}/status").read_text("ascii"),
                                r"[UG]id:.*\b0\b|CapPrm:.*[1-9a-f]")
            os.kill(child, signal.SIGKILL)
        self.assertEqual(1, check.wait(20))

    def test_check_reports_what_an_editor_has_added_to_a_file(self):
        path = self.folder / "private/pasted"
        ca = pathlib.Path(self.authority.file).read_text("ascii")
        for user, key, text, words in (
                (USER, "password-file", "a\r\n", ""), (None, "password-file", '"a"', "in quotes"),
                (USER, "password-file", "\ufeffa", "pasted:1: a byte order mark"),
                (USER, "password-file", "\udcff\udcfea\0", "a byte order mark"),
                (USER, "ca-file", f"\ufeff{ca}".replace("\n", "\r\n") * 2, ""),
                (USER, "ca-file", f"\n\ufeff{ca}{ca}", "pasted:2: a stray"),
                (USER, "ca-file", ca + ca.replace("\n", '"\n'), "may hide"),
                (USER, "ca-file", ca + ca.replace("\n", "\r"), "may hide"),
                (USER, "types-file", "text/html\0html", "has a NUL byte")):
            path.write_bytes(text.encode(errors="surrogateescape"))
            store = {"address": f"{HOST}:6379", "tls": "on"}
            config = self.site(user, **{"rate-limit-store": store})
            (config["routes"][0]["files"] if key == "types-file" else store)[key] = str(path)
            done = self.new_plane(config).check()
            self.assertEqual(key == "types-file", done.returncode, done)
            self.assertTrue(words in done.stderr if words else "pasted" not in done.stderr, done)
        self.assertIn("in quotes", self.here.run("sh", "-c", """echo '"a"' | "$0" log password""",
                                                 self.new_plane(config).weirctl).stderr)

    def test_check_accepts_only_what_a_start_hands_over(self):
        for name, prepare, status in (("data/log", lambda path: None, 0),
                                      ("private/log", lambda path: None, 1),
                                      ("data/linked", lambda path: os.link(path, f"{path}2"), 1),
                                      ("data/read-only", lambda path: path.chmod(0o400), 1)):
            config = self.site()
            config["log"]["path"] = str(self.folder / name)
            (self.folder / name).touch()
            prepare(self.folder / name)
            self.assertEqual(status, self.new_plane(config).check().returncode, name)
            self.assertEqual(0, (self.folder / name).stat().st_uid)

    def test_check_fails_if_it_cannot_become_the_user_or_write_to_run(self):
        config = self.site()
        plane = self.new_plane(config)
        self.assertIn("cannot become this user", self.here.run(
            "setpriv", "--bounding-set=-setuid", plane.binary, "--config", plane.file, "--check",
            check=False).stderr)
        config["log"]["path"] = "/run/weir/log"
        plane.write(config)
        self.assertEqual(1, plane.check().returncode)

    def test_check_takes_only_a_file_outside_etc_weir_for_a_draft(self):
        script = ('mount -t tmpfs none /mnt && mkdir -p /mnt/upper/weir /mnt/work && '
                  'cp "$1" /mnt/upper/weir/a.yaml && mount -t overlay none /etc '
                  '-o lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/work && '
                  'exec "$0" --config /etc/weir/a.yaml --check')
        for node, status in (({}, 0), ({"user": "no-such-user"}, 1),
                             ({"socket": "/no/such/directory/socket"}, 1)):
            config = self.site()
            config["node"].update(node)
            plane = self.new_plane(config)
            self.assertEqual(0, plane.check().returncode, node)
            done = self.here.run("unshare", "--mount", "sh", "-c", script, plane.binary, plane.file,
                                 check=False)
            self.assertEqual(status, done.returncode, done)

    def test_check_refuses_an_acme_storage_that_hides_certificates(self):
        config = self.site(certificates=[{"name": "a", "acme": {"domains": ["a.example.com"]}}],
                           acme={"email": "a@example.com",
                                 "storage": str(self.folder / "private/acme")})
        config["listeners"].append({"name": "https", "address": ":443",
                                    "tls": {"certificates": ["a"]}})
        done = self.new_plane(config).check()
        self.assertEqual(1, done.returncode, done)
        self.assertIn("may not create or write", done.stderr)

    def test_a_log_that_cannot_be_reopened_blocks_no_reload(self):
        config, log = self.site(), self.folder / "data/access.log"
        config["stream"]["access-log"] = {"path": str(log)}
        plane = self.stream_plane(config)
        old = log.rename(f"{log}.1")
        log.touch(0o640)
        config["stream"]["access-log"]["format"] = "new {status}"
        plane.reload(config)
        plane.process.wait_for_words("still writing to the old file")
        self.fetch(f"http://{HOST}/")
        wait_until(lambda: "new 200" in old.read_text(), 10, "the line in the old file")
        config["stream"]["access-log"]["path"] = str(self.folder / "private/other.log")
        plane.write(config)
        self.assertEqual(1, plane.ctl("reload", check=False).returncode)

    def test_the_start_and_doctor_report_what_is_missing(self):
        config = self.site()
        config["routes"][0]["files"]["root"] = str(self.folder / "private")
        plane = self.new_plane(config)
        plane.under = WITHOUT_LANDLOCK
        plane.start(resolved=False)
        self.assertRegex(plane.process.said(), "(?s)Landlock is not available.*may not use")
        self.assertRegex(self.here.run(
            *WITHOUT_LANDLOCK, plane.weirctl, "--socket", plane.socket, "doctor", plane.file,
            check=False).stdout, "(?s)(?=.*user is nobody).*Landlock is not available")

    def test_standard_output_and_a_socket_of_root_are_usable(self):
        config = self.site()
        path = str(self.folder / "data/l.sock")
        config["stream"]["access-log"] = {"path": "/dev/stdout"}
        config["listeners"].append({"name": "local", "address": path})
        with socket.socket(socket.AF_UNIX) as stale:
            stale.bind(path)
            stale.listen()
            self.assertEqual(1, self.new_plane(config).launch().wait(20))
        os.link(path, f"{path}2")
        self.assertEqual(1, self.new_plane(config).launch().wait(20))
        os.unlink(f"{path}2")
        self.assertEqual(0, os.stat(path).st_uid)
        (self.folder / "data").chmod(0o500)  # only root could remove the socket now
        self.assertEqual(1, self.new_plane(config).launch().wait(20))
        self.assertTrue(os.path.exists(path))
        (self.folder / "data").chmod(0o700)
        plane = self.stream_plane(config)
        self.assertEqual("home", self.curl(self.here, "http://x/?marked", "--unix-socket", path))
        plane.reload()
        plane.process.wait_for_words("?marked")

    def test_it_keeps_serving_and_warns_without_its_monitor(self):
        plane = self.stream_plane(self.site())
        os.kill(children_of(plane.process)[0], signal.SIGKILL)
        wait_until(lambda: "weir-monitor has exited" in str(plane.ask("show", "status")), 10,
                   "the warning")
        self.assertEqual("home", self.fetch(f"http://{HOST}/"))
        os.unlink(plane.socket)

    def test_a_file_that_the_user_can_change_is_refused(self):
        plane = self.stream_plane(self.site())
        shutil.chown(plane.file, USER)
        self.assertIn("must not be able to change it", plane.ctl("reload", check=False).stderr)
        self.assertEqual(0, plane.stop())
        self.assertEqual(1, plane.launch().wait(20))
        self.assertIn("must not be able to change it", plane.process.said())
        plane.process = None


class ControlPlane(StreamTest):
    def setUp(self):
        super().setUp()
        self.node = Node(self.here, self._testMethodName[5:20].strip("_"), 1)
        self.node.write(self.site("first"))
        os.chmod(self.node.file, 0o640)
        self.node.start_plane("--name", self.node.name).start_control("--user", CONTROL_USER)
        self.commit(self.site("first"))

    @staticmethod
    def write(path, config):
        pathlib.Path(path).write_text(json.dumps(config), encoding="ascii")

    @staticmethod
    def site(body, node=None, **more):
        return configuration(node={"user": USER} if node is None else node,
                             listeners=[{"name": "web", "address": f":{PLAIN}"}],
                             routes=[{"name": "all", "respond": {"status": 200, "body": body}}],
                             **more)

    def commit(self, config, check=True):
        self.write(self.lab.path("candidate.yaml"), config)
        return self.node.ctl("config", "commit", self.lab.path("candidate.yaml"), "--force",
                             check=check)

    def test_commits_and_stored_files_reach_the_data_plane(self):
        self.node.ctl("file", "put", f"page={self.file('page.html', b'stored page')}")
        config = self.site("second")
        config["routes"][0]["paths"] = ["/"]
        config["listeners"][0]["error-pages"] = [{"status": [404], "file": "store://page"}]
        self.commit(config)
        self.assertEqual("second", self.fetch(f"http://{HOST}:{PLAIN}/"))
        self.assertEqual("stored page", self.fetch(f"http://{HOST}:{PLAIN}/missing"))
        assert_unprivileged(self, self.node.control.pid, CONTROL_USER)
        status = os.stat(self.node.file)
        self.assertEqual((0, 0o640), (status.st_uid, status.st_mode & 0o777))

    def test_an_admin_cannot_commit_a_way_to_root(self):
        secret = self.file("shadow", b"root:secret\n")
        os.chmod(secret, 0o600)
        pcap = {"ports": [{"name": "p", "device": "net_pcap0,tx_pcap=x",
                           "addresses": ["192.0.2.1/24"]}]}
        for config, words in (
                (self.site("x", {}), "cannot change node.user"),
                (self.site("x", {"user": CONTROL_USER}), "cannot change node.user"),
                (self.site("x", {"user": USER, "group": "root"}), "cannot change node.user"),
                (self.site("x", {"user": USER, "socket": "/etc/x"}), "cannot change node.user"),
                (self.site("x", {"user": USER, "cores": [0]}, **pcap), "opens files as root"),
                (self.site("x", bans={"block-lists": [secret]}), "link it into /etc/weir")):
            done = self.commit(config, check=False)
            self.assertEqual(1, done.returncode, done)
            self.assertIn(words, done.stdout + done.stderr)
            self.assertNotIn("secret", done.stdout + done.stderr)
        self.assertEqual("first", self.fetch(f"http://{HOST}:{PLAIN}/"))

    def test_a_commit_is_refused_if_a_restart_could_not_read_its_file(self):
        blocked = self.file("blocked", b"192.0.2.1\n")
        os.chmod(blocked, 0o600)
        config = self.site("second", bans={"block-lists": [blocked]})
        pathlib.Path(self.node.file).write_text(json.dumps(config), encoding="utf-8")
        self.node.ctl("reload")
        done = self.commit(config, check=False)
        self.assertEqual(1, done.returncode, done)
        self.assertIn("link it into /etc/weir", done.stdout + done.stderr)
        self.node.ctl("reload")

    def test_a_log_that_cannot_be_reopened_blocks_no_commit(self):
        log = pathlib.Path(self.lab.path("logs/access.log"))
        log.parent.mkdir()
        shutil.chown(log.parent, USER)
        for body, then in (("a", lambda: shutil.chown(log, "root")),
                           ("b", lambda: shutil.rmtree(log.parent)), ("c", lambda: None)):
            config = self.site(body)
            config["stream"]["access-log"] = {"path": str(log)}
            self.commit(config)
            self.assertEqual(body, self.fetch(f"http://{HOST}:{PLAIN}/"))
            then()

    def test_root_writes_no_secret_where_another_user_can_interfere(self):
        top = pathlib.Path(self.lab.path("backups"))
        for name, mode in (("", 0o755), ("users", 0o755), ("users/roots", 0o755), ("group", 0o775),
                           ("sticky", 0o1775)):
            (top / name).mkdir()
            (top / name).chmod(mode)
        (top / "sticky/link").symlink_to(top)
        (top / "ours").symlink_to(top / "users/roots")
        for name in ("sticky/planted", "old"):
            (top / name).touch(0o644)
        for name in ("users", "sticky/link", "sticky/planted", "old"):
            os.lchown(top / name, 4711, 4711)
        for name in ("users/new", "ours/new", "group/new", "sticky/link/new", "sticky/planted"):
            for words in (("cluster", "backup", top / name), ("api-key", "create", top / name, "a"),
                          ("capture", "--write", top / name)):
                self.assertIn("another user can change",
                              self.node.ctl(*map(str, words), check=False).stderr, words)
        (top / "open").touch()
        (top / "open").chmod(0o666)
        os.link(top / "open", top / "sticky/second")
        self.assertIn("another user can change", self.node.ctl(
            "api-key", "create", str(top / "sticky/second"), "a", check=False).stderr)
        for path in (top / "old", top / "sticky/new"):
            self.node.ctl("cluster", "backup", str(path))
            self.assertEqual((0, 0o600), (path.stat().st_uid, path.stat().st_mode & 0o777))

    def test_it_exits_without_its_monitor(self):
        os.kill(children_of(self.node.control)[0], signal.SIGKILL)
        self.assertEqual(1, self.node.control.wait(20))

    def test_a_broken_file_does_not_make_it_root_again(self):
        self.node.ctl("kv", "put", "colour", "red")
        self.node.control.signal(signal.SIGTERM)
        self.assertEqual(0, self.node.control.wait(20))
        with open(self.node.file, "a", encoding="ascii") as file:
            file.write("\nnonsense: [\n")
        self.node.start_control()
        assert_unprivileged(self, self.node.control.pid, CONTROL_USER)
        wait_until(lambda: "red" in self.node.ctl("kv", "get", "colour", check=False).stdout, 20,
                   "the stored key")


if __name__ == "__main__":
    harness.main()
