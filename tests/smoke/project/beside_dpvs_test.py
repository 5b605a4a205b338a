"""The simulated NIC of bench/beside-dpvs accepts correct forwarding, and nothing else. Weir is the
subject, so these tests need no DPVS."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import harness

BENCH = Path(__file__).resolve().parents[3] / "bench"
sys.path[:0] = [str(BENCH / "besidedpvs"), str(BENCH / "endtoend")]

import loads  # noqa: E402
from balancers import ForwardingError, Weir  # noqa: E402
from lab import LabError  # noqa: E402
from subjects import Rig  # noqa: E402

CONNECTIONS = 4096


class BesideDpvs(unittest.TestCase):
    def setUp(self):
        cores = sorted(os.sched_getaffinity(0))[:2]
        if len(cores) < 2:
            self.skipTest("one CPU")
        self.rig = Rig(harness.BUILD, cores, self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, forward):
        weir = Weir(self.rig, forward, 16 * CONNECTIONS)
        self.addCleanup(weir.close)
        weir.configure()
        return weir

    def reload(self, weir, old, new):
        path = Path(self.rig.path("weir.yaml"))
        text = path.read_text("utf-8")
        self.assertIn(old, text)
        path.write_text(text.replace(old, new), "utf-8")
        weir.call("reload")

    def test_each_mode_passes_and_is_not_taken_for_another(self):
        for forward, segments, other, error in (("direct", 5, "nat", "wrong IP address"),
                                                ("ipip", 5, "direct", "invalid IP header"),
                                                ("nat", 8, "fullnat", "no local address"),
                                                ("fullnat", 8, "nat", "wrong IP address")):
            with self.subTest(forward):
                weir = self.start(forward)
                slices = loads.create_flows(weir, loads.CONNECTION, CONNECTIONS)
                # The connections that are open when the last one begins are not timed in full.
                self.assertIn(sum(each.packets for each in slices),
                              range(segments * (CONNECTIONS - 1024), segments * CONNECTIONS))
                self.assertTrue(all(each.ns > 0 for each in slices if each.packets))
                self.assertEqual(segments, loads.segments_per_connection(forward))
                weir.forward = other
                with self.assertRaisesRegex(ForwardingError, error):
                    weir.play("S", 1)
                weir.close()

    def test_a_lost_segment_fails_the_run(self):
        weir = self.start("direct")
        weir.warm_up(loads.OPEN)
        self.reload(weir, '"port": 80', '"port": 81')
        with self.assertRaisesRegex(ForwardingError, "not forwarded"):
            weir.play("S", 1)

    def test_fullnat_must_pass_the_address_of_the_client(self):
        weir = self.start("fullnat")
        weir.warm_up(loads.OPEN)
        self.reload(weir, ', "client-address": "toa"', "")
        with self.assertRaisesRegex(ForwardingError, "no TOA option"):
            weir.play(loads.OPEN, 1)

    def test_a_balancer_must_create_a_flow_for_each_connection(self):
        weir = self.start("direct")
        self.reload(weir, '"forward":', '"stateless": "on", "forward":')
        with self.assertRaisesRegex(LabError, "created 0 flows for 100 connections"):
            loads.create_flows(weir, "S", 100)

    def test_a_directory_without_dpvs_is_refused(self):
        done = subprocess.run([BENCH / "beside-dpvs", harness.BUILD, self.rig.folder],
                              capture_output=True, text=True, check=False)
        self.assertEqual(2, done.returncode)
        self.assertIn("lacks bin/dpvs", done.stderr)


if __name__ == "__main__":
    harness.main()
