"""A start that cannot succeed: the unit fails, and one message names the cause and the remedy."""

import json
import re

from testbed import SERVICES, HardwareTest, Nic, configuration

DROP_IN = "/run/systemd/system/weir-dataplane.service.d"


class FailureTest(HardwareTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # The journal and the unit's state then belong to one attempt.
        cls.guest.run(f"mkdir -p {DROP_IN}; printf '[Service]\\nRestart=no\\n' >{DROP_IN}/once.conf"
                      "; systemctl daemon-reload")
        cls.addClassCleanup(cls.guest.run, f"rm -r {DROP_IN}; systemctl daemon-reload")

    def refusal(self, config):
        """Returns the only message above the level info."""
        self.bed.configure(config)
        self.addCleanup(self.guest.run, "systemctl stop weir-dataplane; systemctl reset-failed")
        self.assertEqual(1, self.guest.run("systemctl start weir-dataplane", check=False).code)
        unit = self.bed.unit()
        self.assertEqual(("failed", "exit-code"), (unit["ActiveState"], unit["Result"]))
        lines = [line for line in self.bed.journal().splitlines() if '"level":"info"' not in line]
        self.assertEqual(1, len(lines), lines)
        return " ".join(map(str, json.loads(lines[0]).values()))

    def run_remedy(self, message, pattern):
        command = re.search(pattern, message)
        self.assertTrue(command, message)
        self.guest.run(command.group())

    def bind_as_advised(self, config, driver):
        """Runs the command of the message for one NIC, and that of the doctor for the other."""
        message = self.refusal(config)
        self.assertIn(config["ports"][0]["device"], message)
        self.assertIn(f"needs {driver}", message)
        self.run_remedy(message, r"(modprobe|cd /sys).*drivers_probe")
        errors = [each for each in self.doctor() if each["severity"] == "error"]
        self.assertEqual(["driver"], [each["check"] for each in errors], errors)
        self.assertIn(config["ports"][1]["device"], errors[0]["message"])
        self.guest.run(errors[0]["command"])

    def assert_starts(self, config):
        self.start(config)
        self.assertEqual("nat\n", self.wait_for_service(SERVICES["nat"].vip(4)))
        self.stop()


class Failures(FailureTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.front, cls.back = cls.use_nics("virtio")

    def test_a_wrong_address(self):
        message = self.refusal(configuration(Nic("wrong", "0000:7f:00.0"), self.back))
        self.assertIn("0000:7f:00.0 not found", message)
        self.assertIn(self.front.pci, message)

    def test_nics_that_the_kernel_drives(self):
        self.bed.bind("virtio-pci", self.front, self.back)
        config = configuration(self.front, self.back)
        self.bind_as_advised(config, "vfio-pci")
        self.assert_starts(config)


class RareFailures(FailureTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.front, cls.back = cls.use_nics("igb")

    def test_a_device_in_use(self):
        config = configuration(self.front, self.back)
        config["node"]["socket"] = "/run/other.sock"
        self.guest.write("/run/other.yaml", json.dumps(config))
        self.guest.run("chmod 644 /run/other.yaml")  # the guest agent creates it with 0666
        self.addCleanup(self.guest.run, "systemctl stop other")
        self.guest.run("systemd-run --unit=other --service-type=notify "
                       "weir-dataplane --name other --config /run/other.yaml")
        message = self.refusal(configuration(self.front, self.back))
        self.assertIn(self.front.pci, message)
        self.assertRegex(message, r"in use by process \d+|stop the process that uses /dev/vfio/\d")

    def test_a_missing_dpdk_driver(self):
        drivers = self.guest.run("echo /usr/lib/*/dpdk/pmds-*").output.strip()
        self.addCleanup(self.guest.run, f"mv /opt/librte_net_e1000.* {drivers}")
        self.guest.run(f"mv {drivers}/librte_net_e1000.* /opt")
        self.assertIn("apt-get install librte-meta-net",
                      self.refusal(configuration(self.front, self.back)))

    def test_too_little_memory(self):
        config = configuration(self.front, self.back)
        # With huge pages, DPDK would take more of them as needed.
        config["node"] |= {"memory": "64MiB", "huge-pages": "off"}
        for port in config["ports"]:
            port["descriptors"] = 4096
        message = self.refusal(config)
        self.assertRegex(message, r"node\.memory.*set it to \d+MiB")
        config["node"]["memory"] = re.search(r"set it to (\d+MiB)", message).group(1)
        # With DPDK 24.11, that many small pages exceed the default limit too.
        limit = "/sys/module/vfio_iommu_type1/parameters/dma_entry_limit"
        self.addCleanup(self.guest.run, f"echo 65535 >{limit}")
        self.guest.run(f"echo 0 >{limit}")
        self.run_remedy(self.refusal(config), rf"echo \d+ >{limit}")
        self.assert_starts(config)

    def test_too_few_huge_pages(self):
        config = configuration(self.front, self.back)
        config["node"]["memory"] = "600MiB"
        self.addCleanup(self.guest.run, "sysctl vm.nr_hugepages=256")
        # Without cached files, the kernel finds enough contiguous memory.
        self.guest.run("sync; sysctl vm.drop_caches=3")
        self.run_remedy(self.refusal(config), r"echo \d+ > ?/sys/\S+/nr_hugepages")
        self.assert_starts(config)
