"""tools/install-packages, with the real apt and dpkg, and a local repository that holds one
server package. The machine's /etc and package database are behind an overlay."""

import hashlib
import os
import shutil

import harness
import pages
from lab import run

# What debhelper adds to the package of a server.
POSTINST = """#!/bin/sh
deb-systemd-helper enable weir-sample.service
update-rc.d weir-sample defaults
RUNLEVEL=2 invoke-rc.d weir-sample start || true
"""
INIT_SCRIPT = """#!/bin/sh
### BEGIN INIT INFO
# Provides: weir-sample
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
"""
UNIT = "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n"
CONTROL = ("Package: weir-sample\nVersion: 1\nArchitecture: all\nMaintainer: Weir\n"
           "Description: a server for a test\n")
ENABLED = "find /etc/systemd/system /etc/rc?.d -name weir-sample.service -o -name 'S*weir-sample'"

# Runs the tool while it holds a lock as apt does, and releases the lock once the tool waits.
HOLDER = """#!/usr/bin/python3
import fcntl, subprocess, sys
lock = open(sys.argv[1], "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
tool = subprocess.Popen(["tools/install-packages", "bench"], stdout=subprocess.PIPE, text=True)
for line in tool.stdout:
    print(line, end="")
    if line.startswith("Waiting"):
        lock.close()
sys.exit(tool.wait())
"""


class Packages(harness.LabTest):
    def write(self, path, text):
        path = self.lab.path(path)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="ascii") as file:
            file.write(text)
        os.chmod(path, 0o755)

    def setUp(self):
        super().setUp()
        self.write("package/DEBIAN/control", CONTROL)
        self.write("package/DEBIAN/postinst", POSTINST)
        self.write("package/etc/init.d/weir-sample", INIT_SCRIPT)
        self.write("package/usr/lib/systemd/system/weir-sample.service", UNIT)
        self.write("weir/packages.txt", "[run test]\ndpkg\n[test bench]\nweir-sample # a server\n")
        os.mkdir(self.lab.path("weir/tools"))
        shutil.copy(os.path.join(pages.ROOT, "tools/install-packages"), self.lab.path("weir/tools"))
        run(["dpkg-deb", "--build", self.lab.path("package"), self.lab.path("sample.deb")])
        with open(self.lab.path("sample.deb"), "rb") as file:
            package = file.read()
        self.write("Packages", f"{CONTROL}Filename: ./sample.deb\nSize: {len(package)}\n"
                               f"SHA256: {hashlib.sha256(package).hexdigest()}\n")
        self.terminal = pages.Terminal(self.lab.namespace("user"), self.lab.path("weir"))
        self.addCleanup(self.terminal.close)
        self.terminal.expect(
            "mount -t tmpfs tmpfs /var/cache && mkdir -p /var/cache/apt/archives/partial && "
            "rm -f /etc/apt/sources.list.d/* /usr/sbin/policy-rc.d && "
            f"echo 'deb [trusted=yes] file:{self.lab.folder} ./' >/etc/apt/sources.list")

    def test_a_goal_gets_its_own_packages_and_no_service_is_enabled(self):
        self.assertEqual((0, ""), self.terminal.type("tools/install-packages run"))
        code, output = self.terminal.type("tools/install-packages bench")
        self.assertEqual(0, code, output)
        self.assertIn("Installing 1 Debian packages", output)
        self.assertIn("Disabled, so that they do not start at boot: weir-sample\n", output)
        self.assertEqual((0, ""), self.terminal.type(ENABLED))
        self.assertIn("policy-rc.d denied execution of start", output)
        self.assertEqual(1, self.terminal.type("test -e /usr/sbin/policy-rc.d")[0])
        self.assertEqual((0, ""), self.terminal.type("tools/install-packages bench"))

    def check_waits_for(self, lock):
        self.write("weir/holder", HOLDER)
        code, output = self.terminal.type("./holder " + lock)
        self.assertEqual(0, code, output)
        self.assertIn(f"for apt's lock. E: Could not get lock {lock}", output)
        self.assertEqual((0, ""), self.terminal.type("tools/install-packages bench"))

    def test_it_waits_for_the_lock_of_the_package_lists(self):
        self.check_waits_for("/var/lib/apt/lists/lock")

    def test_it_waits_for_the_lock_of_dpkg(self):
        self.check_waits_for("/var/lib/dpkg/lock-frontend")

    def test_an_unknown_goal_is_refused(self):
        code, output = self.terminal.type("tools/install-packages tests")
        self.assertEqual(2, code)
        self.assertIn("unknown goal tests", output)


if __name__ == "__main__":
    harness.main()
