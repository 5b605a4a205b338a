"""`weirctl cluster init` and `weirctl cluster join` on three machines, and the guide to a cluster
of three. tests/packaging runs the two commands under systemd itself."""

import json
import os
import ssl

import harness
from certificates import Authority
from installed import machine
from pages import ROOT, blocks

UNITS = "weir-dataplane weir-controlplane"
STATE = "/var/lib/weir/controlplane"
CONFIG = "/etc/weir/dataplane.yaml"


class ClusterSetup(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.switch = switch = self.lab.namespace("switch")
        switch.ip("link", "add", "bridge0", "up", "type", "bridge")
        self.machines = []
        for number in (1, 2, 3):
            namespace = self.lab.namespace(f"lb{number}")
            self.lab.wire(namespace, "eth0", switch, f"port{number}")
            switch.ip("link", "set", f"port{number}", "master", "bridge0")
            namespace.address("eth0", f"192.0.2.{number}/24")
            self.machines.append(machine(self, f"lb{number}", namespace))

    def once(self, terminal, command, code=0, says=""):
        result, output = terminal.type(command, 90)
        self.assertEqual(code, result, output)
        self.assertIn(says, output)
        return output

    def init(self, terminal, address="", says=""):
        output = self.once(terminal, f"weirctl cluster init {address}", says=says)
        return [line for line in output.splitlines() if line.startswith("weirctl cluster join")]

    def expect_voters(self, terminal, *numbers):
        terminal.expect("weirctl cluster | sed s/leader/voter/ | grep -c 'voter *no' | "
                        f"grep -x {len(numbers)}")
        members = json.loads(terminal.expect("weirctl cluster --json"))["members"]
        self.assertEqual([(f"lb{each}", f"192.0.2.{each}:9601") for each in numbers],
                         sorted((each["name"], each["address"]) for each in members))

    def expect_certificate(self, path):
        """Every node serves the certificate in this file."""
        with open(path, encoding="ascii") as file:
            expected = ssl.PEM_cert_to_DER_cert(file.read())
        for each in self.machines:
            served = each.expect("openssl s_client -connect 127.0.0.1:443 </dev/null 2>/dev/null | "
                                 "openssl x509")
            self.assertEqual(expected, ssl.PEM_cert_to_DER_cert(served))

    def test_the_cluster_guide(self):
        first, _, third = self.machines
        nodes = dict(zip(("lb1", "lb2", "lb3"), self.machines))
        for address in ("192.0.2.11/24", "192.0.2.12/24"):
            self.switch.address("bridge0", address)
        self.switch.start("server", os.path.join(ROOT, "tools/demo-server"), "app", "8080")
        authority = Authority(self.lab.folder)
        os.mkdir(authority.path("renewed"))
        renewed = authority.issue("site", "example.com")
        for path in renewed.values():
            os.rename(path, authority.path("renewed/" + os.path.basename(path)))
        original = authority.issue("site", "example.com")
        first.expect(f"export CURL_CA_BUNDLE={authority.file}")
        installed = next(block for block in blocks("docs/guides/installing.md")
                         if f"cat >{CONFIG}" in block.text)
        for each in self.machines:
            each.run_block(installed)

        for block in blocks("docs/guides/cluster.md"):
            if block.note == "on a new lb3":
                third.expect("rm -r /var/lib/weir /etc/weir /run/weir")
                third.run_block(installed)
            if "file put renewed" in block.text:
                self.expect_certificate(original["chain"])
            for node in [nodes[word] for word in block.note.split() if word in nodes] or [first]:
                if "$TOKEN" in block.text:
                    node.expect("TOKEN=" + first.expect("weirctl cluster token").split()[-1])
                node.run_block(block)
            if "file put renewed" in block.text:
                self.expect_certificate(authority.path("renewed/site.pem"))

        self.expect_voters(third, 1, 2, 3)
        self.expect_certificate(authority.path("renewed/site.pem"))
        third.expect("weirctl cluster | grep 'lb2.*leader'")

    def test_three_commands_make_a_cluster_that_survives_a_restart(self):
        first, second, third = self.machines
        joins = self.init(first)
        (command, one), (_, other) = (join.rsplit(None, 1) for join in joins)
        self.once(second, f"echo {one} | {command} -", says="node lb2 is ready at 192.0.2.2:9601")
        self.once(third, f"echo {other} >/run/token; {command} --token-file /run/token 192.0.2.3",
                  says="in a cluster of 3 nodes")
        self.once(third, f"weirctl config commit {CONFIG}")
        for each in self.machines:
            self.once(each, f"systemctl stop {UNITS}")
        for each in self.machines:
            self.once(each, f"systemctl start {UNITS}")
        for each in self.machines:
            each.expect("curl --fail --silent http://127.0.0.1:9600/v1/ready")
            self.expect_voters(each, 1, 2, 3)
            self.once(each, "weirctl show status")

        self.assertEqual(2, len(self.init(first, "192.0.2.1", says="already set up")))
        self.once(second, joins[0], says="already joined")
        self.once(first, "weirctl cluster init 192.0.2.1:9700", 1, "in a cluster of 3 nodes")
        self.expect_voters(first, 1, 2, 3)

    def test_a_failure_names_its_cause_and_changes_nothing(self):
        first, second, third = self.machines
        for address, cause in (("lb1", "not an IP address"), ("127.0.0.1", "other machines"),
                               ("0.0.0.0", "other machines"), ("192.0.2.9", "of this machine")):
            self.once(first, f"weirctl cluster init {address}", 2, cause)
        self.once(first, "ip address add 198.51.100.1/24 dev eth0; weirctl cluster init", 2,
                  "weirctl cluster init 198.51.100.1")
        self.once(first, f"cp {CONFIG} /run/good; echo nonsense: >{CONFIG}; "
                         "weirctl cluster init 192.0.2.1", 4, "nothing was changed")
        self.once(first, f"cp /run/good {CONFIG}")
        used, unused = self.init(first, "192.0.2.1")
        self.once(second, used)

        self.once(third, f"systemctl start {UNITS}; weirctl kv put colour red")
        token = unused.split()[-1]
        unknown = ("B" if token[0] == "A" else "A") + token[1:]  # as an expired one is
        for arguments, code, cause in (
                (used.split(" ", 3)[3], 1, "has already been used"),
                (f"192.0.2.1 {unknown}", 1, "has expired or is unknown"),
                (f"192.0.2.1 {token[:80]}", 1, "copy the whole line"),
                (f"192.0.2.1:9700 {token}", 1, "connection refused"),
                (f"203.0.113.1 {token}", 3, "cannot reach 203.0.113.1:9601")):
            self.once(third, f"weirctl cluster join {arguments}", code, cause)
            self.once(third, "weirctl kv get colour", says="red")
        self.once(third, unused, says=f"earlier state is kept in {STATE}/previous-")
        self.expect_voters(first, 1, 2, 3)

    def test_nodes_with_a_history(self):
        first, second, third = self.machines
        for each in (first, third):
            self.once(each, f"systemctl start {UNITS}; weirctl config commit {CONFIG}")
        joins = self.init(first)
        self.once(first, f"systemctl restart {UNITS}")
        self.once(first, "weirctl config show", says="listeners")
        self.once(first, "weirctl file put list=/dev/null && weirctl config set bans.block-lists "
                         "'[store://list]' && weirctl config commit")

        # A reload cannot change the number of connections.
        self.once(second, f"echo 'stream: {{cores: [0], connections: 777}}' >{CONFIG}")
        self.once(second, joins[0])
        self.once(second, "weirctl show listeners", says="web")
        self.once(second, f"cat {CONFIG}.local", says="777")

        self.once(third, joins[1], 1, "another cluster, with a committed configuration")
        self.once(third, joins[1] + " --force")
        self.expect_voters(first, 1, 2, 3)

        self.once(first, "weirctl cluster remove lb3")
        third.expect("! systemctl is-active --quiet weir-controlplane")
        again = self.init(first)[0]
        self.once(third, again, 3, "use a new token and --force")
        self.once(third, again + " --force")
        self.expect_voters(third, 1, 2, 3)

    def test_a_failed_start_is_reported(self):
        first = self.machines[0]
        self.once(first, f"sed -i 's/\"address\": \":/\"address\": \"192.0.2.9:/' {CONFIG}")
        output = self.once(first, "weirctl cluster init", 4, "cannot start weir-dataplane")
        self.assertRegex(output, "STATUS=listener web cannot listen")


if __name__ == "__main__":
    harness.main()
