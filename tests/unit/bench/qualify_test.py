"""The verdicts of weir-qualify for hardware that a veth pair cannot imitate."""

import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "bench/qualify"))

import ports  # noqa: E402
from checks import NAMES, Checks, Fault  # noqa: E402
from report import Result, summarize  # noqa: E402
from rig import Rig  # noqa: E402
from system import Failure  # noqa: E402


class Verdicts(unittest.TestCase):
    def test_a_flawless_run_has_no_limits(self):
        self.assertEqual("Passed: 16 passed, 0 failed, 0 skipped.",
                         summarize([Result(name, "passed", "") for name in NAMES], NAMES, False))

    def test_a_nic_that_hashes_differently_fails_steering(self):
        checks = Checks(mock.Mock(cpus=[0, 1], port=lambda: {"steering": "rss"}), None, 1)
        checks.count = lambda *_: [[500, 500], [5, 5]]
        self.assertIn("10 of 1000", checks.steering())
        checks.count = lambda *_: [[500, 500], [5, 6]]
        self.assertRaisesRegex(Fault, "11 of 1000", checks.steering)

    def choose_in_one_group(self, device):
        with tempfile.TemporaryDirectory() as root, mock.patch.object(ports, "PCI", Path(root)):
            addresses = "ffff:01:00.0", "ffff:01:00.1"
            for address in addresses:
                nic = Path(root, "devices", address)
                (nic / "iommu_group").mkdir(parents=True)
                for name, text in (("vendor", "0x8086"), ("device", device),
                                   ("iommu_group/type", "identity")):
                    (nic / name).write_text(text)
            rig = Rig([ports.Port(each) for each in addresses], [0, 1], Path(root), None)
            rig.doctor = lambda _: []
            return rig.choose_drivers()

    def test_the_x710_and_x550_never_get_uio(self):
        self.assertEqual(["uio_pci_generic"] * 2, self.choose_in_one_group("0x10fb"))
        for device in "0x1572", "0x1563":
            self.assertRaisesRegex(Failure, "needs vfio-pci", self.choose_in_one_group, device)


if __name__ == "__main__":
    unittest.main()
