"""weir-qualify on two igb ports that are cabled to each other."""

import re
import time

from lab import wait_until
from testbed import HardwareTest, Machine, nic_pairs

STATE = """grep -r . /sys/bus/pci/devices/*/driver_override /proc/sys/vm/nr_hugepages
           ls -d /sys/bus/pci/drivers/*/0000:*; ls -d /tmp/weir* || true
           grep -oE '^(vfio|uio)\\w*' /proc/modules || true
           ip -brief link | sort; pgrep weir- || true"""


class QualifyTest(HardwareTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        names = list(cls.bed.nics)
        for name in names:
            cls.bed.switch.silence(name)
            cls.bed.switch.ip("link", "set", name, "mtu", "9000", "up")
        for pair in zip(names[::2], names[1::2]):
            cls.bed.switch.join(*pair)
        cls.pair = " ".join(cls.bed.nics[name].pci for name in names[:2])

    def launch(self, arguments):
        self.before = self.guest.run(STATE).output
        self.guest.run(f"""cd /run; : >qualify.log
            (set +e; weir-qualify --rate 200 --seconds 1 {arguments} & echo $! >qualify.pid
             wait $!; echo "exit $?") >qualify.log 2>&1 &""")

    def wait_for(self, words):
        def printed():
            time.sleep(1)  # each poll takes CPU time from the guest
            log = self.guest.run("cat /run/qualify.log").output
            return log if words in log or re.search("^exit ", log, re.MULTILINE) else None
        return wait_until(printed, 900, f"{words!r} from weir-qualify")

    def finish(self, status):
        self.assertIn(f"\nexit {status}\n", self.wait_for("\nexit "))
        self.assertEqual(self.before, self.guest.run(STATE).output)
        return self.guest.run("cat /run/weir-qualify.md").output


class SeparateGroups(QualifyTest):
    machine = Machine(nic_pairs("igb", "virtio-net-pci"), cpus=4, kernel_arguments="isolcpus=1-3")

    def test_every_check_passes(self):
        self.launch(self.pair)
        # QEMU does not pass the state of one NIC's link to the other.
        self.wait_for("flap: ")
        ports = "weirctl --json --socket /tmp/weir-qualify-*/socket show ports"
        wait_until(lambda: self.guest.run("pgrep weir-pktgen", check=False).code == 0, 60, "pktgen")
        self.guest.set_link("igb-f", False)
        wait_until(lambda: '"down"' in self.guest.run(ports).output, 60, "the loss of the link")
        self.guest.set_link("igb-f", True)
        report = self.finish(0)
        self.assertIn("18 passed, 0 failed, 0 skipped", report)
        self.assertIn("| Tested with | vfio-pci | vfio-pci |", report)
        self.assertNotIn("| Firmware | unknown", report)

    def test_ctrl_c_returns_the_ports_to_the_kernel(self):
        """The guest's kernel has a driver for virtio, but none for igb."""
        for name, nic in (("one", "virtio-f"), ("two", "virtio-b")):
            self.guest.run(f"ip link set $(ls /sys/bus/pci/devices/{self.bed.nics[nic].pci}/"
                           f"virtio*/net) name {name}")
        self.guest.run("ip link set one address 02:00:00:00:00:07 up; ip link set two mtu 1400")
        self.launch("two one")
        self.assertIn("cable: passed", self.wait_for("nat: "))
        self.guest.run("kill -INT $(cat /run/qualify.pid)")
        self.assertIn("| Kernel driver | virtio_net | virtio_net |", self.finish(130))
        self.assertIn("mtu 1400", self.guest.run("ip link show two").output)


class SharedGroup(QualifyTest):
    # Linux knows that the functions of an igb are isolated, and gives each its own group.
    machine = Machine(nic_pairs("e1000e"), dual_port=True, kernel_arguments="")

    def test_both_ports_use_uio(self):
        self.bed.bind("vfio-pci", *self.bed.nics.values())
        self.launch(f"--only fullnat {self.pair}")
        self.assertIn("| Tested with | uio_pci_generic | uio_pci_generic |", self.finish(0))
