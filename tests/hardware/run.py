"""Runs the installed packages on emulated hardware. docs/internals/testing.md describes the tests.

    run.py [--short] [-k PATTERN]...

It needs root and the image of make-image.
"""

import argparse
import os
import signal
import sys
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "../smoke"))

SHORT = ["failures_test.Failures", "nics_test.Igb", "nics_test.Virtio", "units_test"]
# The last modules boot other machines.
LONG = ["failures_test", "nics_test", "units_test", "handover_test", "jumbo_test", "tunnels_test",
        "pktgen_test", "nvme_test", "zero_copy_test", "service_test", "machines_test",
        "sockets_test", "steering_test", "qualify_test"]


def main():
    from lab import sweep, unavailable
    from testbed import IMAGE, HardwareTest, Machine, nic_pairs

    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--short", action="store_true", help="only igb and virtio, until a failure")
    parser.add_argument("-k", action="append", metavar="PATTERN",
                        help="only tests whose name contains PATTERN")
    options = parser.parse_args()
    obstacle = unavailable(("nginx", "kcat", "ping", "qemu-system-x86_64"))
    if obstacle or not os.path.exists(os.path.join(IMAGE, "disk.img")):
        sys.exit(obstacle or "there is no image: run make hardware-test")

    nics = nic_pairs("igb", "virtio-net-pci")
    if options.short:
        HardwareTest.machine = Machine(nics)
    else:
        nics |= nic_pairs("e1000e", "vmxnet3") | {"kernel": "virtio-net-pci"}
        HardwareTest.machine = Machine(nics, disks=(512, 4096))
    loader = unittest.TestLoader()
    loader.testNamePatterns = options.k and [f"*{pattern}*" for pattern in options.k]
    suite = loader.loadTestsFromNames(SHORT if options.short else LONG)

    sweep()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # A test fails only after a long wait.
    result = unittest.TextTestRunner(verbosity=2, failfast=options.short).run(suite)
    HardwareTest.power_off()
    return 0 if result.wasSuccessful() and result.testsRun > 0 else 1


if __name__ == "__main__":
    sys.exit(main())
