"""The log and its end: what was acknowledged is there, unchanged and where it was said to be,
however the broker ended, and whatever file system it is on."""

import fcntl
import os
import signal
import struct

import harness
from broker import BROKER, BrokerTest
from lab import run

# Whatever is not on the disk yet never gets there, as if power were cut: ioctl_xfs_goingdown(2),
# which ext4 has, too.
FS_IOC_SHUTDOWN = 0x8004587D
WITHOUT_THE_JOURNAL = struct.pack("I", 2)

# Seen by the broker alone, which has mounts of its own by `ip netns exec`: the kernel unmounts it
# soon after the broker ended.
MOUNTED = ["sh", "-c", """\
while losetup --associated "$0" | grep -q .; do sleep 0.01; done
mount -o loop "$0" "$1" && shift && exec "$@\""""]
IMAGE_SIZE = 320 << 20  # XFS wants 300 MiB
LARGE = 100000  # bytes of a record that is written from where it was received


class Crash(BrokerTest):
    def acknowledged_until(self, crash):
        """Three producers' records, {(partition, offset): record}."""
        producers = [self.here.python(f"producer-{number}", "kafka_producer.py", BROKER, "survives")
                     for number in range(2)]
        for producer in producers:
            producer.wait_for_words("acknowledged 500", 30)
        large = self.here.python("large", "kafka_producer.py", BROKER, "survives", "0", str(LARGE))
        large.wait_for_words("-2.", 30)  # its third record
        producers.append(large)
        crash()
        acknowledged = {}
        for producer in producers:
            producer.wait_for_words("failed")
            producer.stop()
            for line in producer.said().splitlines():
                if line.startswith("record "):
                    _, partition, offset, record = line.split(" ")
                    acknowledged[int(partition), int(offset)] = record
        return acknowledged

    def assert_outlives(self, broker, *crashes):
        acknowledged = {}
        for crash in crashes:
            acknowledged.update(self.acknowledged_until(crash))
            broker.process.kill()
            broker.start(resolved=False)
            found = self.records("survives")
            for (partition, offset), record in acknowledged.items():
                self.assertEqual([record], found[partition][offset:offset + 1])
            everything = sum(found.values(), [])
            self.assertEqual(len(everything), len(set(everything)), "some are there twice")

    def assert_outlives_on(self, kind):
        """Killed, and with all that the file system had not written by then."""
        image, folder = self.lab.path(f"{kind}.image"), self.lab.path(kind)
        os.mkdir(folder)
        with open(image, "wb") as file:
            file.truncate(IMAGE_SIZE)
        run([f"mkfs.{kind}", "-q", image])
        mounted = [*MOUNTED, image, folder]
        tried = run(["unshare", "--mount", *mounted, "true"], check=False)
        if tried.returncode != 0:
            self.skipTest(f"no {kind} in a file here: {tried.stderr.strip()}")
        broker = self.start_broker(os.path.join(folder, "log"), mounted, size="128MiB",
                                   **{"create-topics": 3})

        def kill():
            broker.process.signal(signal.SIGKILL)

        def cut():
            path = f"/proc/{broker.process.pid}/root{folder}"
            there = os.open(path, os.O_RDONLY)
            fcntl.ioctl(there, FS_IOC_SHUTDOWN, WITHOUT_THE_JOURNAL)
            os.close(there)
        self.assert_outlives(broker, cut, kill, cut)

    def test_on_ext4(self):
        self.assert_outlives_on("ext4")

    def test_on_xfs(self):
        self.assert_outlives_on("xfs")


if __name__ == "__main__":
    harness.main()
