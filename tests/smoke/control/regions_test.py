"""A cluster whose nodes are 150 ms apart, behind thin links."""

import base64
import os
import subprocess
import sys

import harness
from cluster import Cluster, in_namespaces
from lab import PATIENCE, PROGRAMS
from nodes import MEMBERS, text_of

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(PROGRAMS)), "soak"))
import link  # noqa: E402

ROUND_TRIP_MS = 150


class Regions(harness.LabTest):
    def start_cluster(self, options=(), **shape):
        """Each node has a link to one switch."""
        segment = self.lab.segment("segment")
        segment.address("lan", f"{MEMBERS}.1/24")
        places = {f"m{number}": self.lab.namespace(f"m{number}") for number in (1, 2, 3)}
        for number, (name, place) in enumerate(places.items(), 11):
            link.wire(self.lab, place, "eth0", segment, name, delay_ms=ROUND_TRIP_MS / 4, **shape)
            segment.ip("link", "set", name, "master", "lan")
            place.address("eth0", f"{MEMBERS}.{number}/24")
            place.ip("route", "replace", f"{MEMBERS}.0/24", "dev", "eth0", "congctl", "cubic")
        self.enterContext(segment.entered())

        def start(name, command):
            more = options if name.endswith("control") else ()
            return in_namespaces(places)(name, [*command, *more])
        cluster = Cluster(harness.BUILD, start, self.lab.folder, network=MEMBERS, follow=True)
        cluster.start_planes(text_of("none"))
        return cluster

    def commit(self, member, size):
        """Commits a text that does not compress, and returns the result of weirctl."""
        path = self.lab.path("large.yaml")
        with open(path, "w", encoding="ascii") as file:
            print(text_of("large"), file=file)
            for _ in range(size // 80):
                print("#", base64.b85encode(os.urandom(62)).decode(), file=file)
        return subprocess.run(
            [f"{harness.BUILD}/controlplane/cli/weirctl", "--controlplane", member.socket, "config",
             "commit", path], capture_output=True, text=True, timeout=120 * PATIENCE, check=False)

    def test_a_commit_that_outlasts_every_timeout_keeps_the_leader(self):
        """A follower forwards it. The leader then needs more than 10 s to send it to both."""
        # The longest election timeout bears a busy machine.
        cluster = self.start_cluster(["--election-timeout", "2000"], mbits=1, loss_percent=0)
        leader = cluster.leader()
        term = leader.view()["term"]
        result = self.commit(next(each for each in cluster.members if each is not leader), 700_000)
        self.assertEqual(0, result.returncode, result.stderr)
        self.assertEqual([term] * 3, [member.view()["term"] for member in cluster.members])
        answers = leader.ask("config.show")["revisions"][-1]["answers"]
        self.assertEqual([True] * 3, [answer.get("accepted") for answer in answers])


if __name__ == "__main__":
    harness.main()
