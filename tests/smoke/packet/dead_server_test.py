"""Real clients leave a server that has died, and an operator ends their flows. Two workers."""

import json

import harness
from lab import wait_until
from members import take_vip
from networks import Far, OneArm, Routed, address
from plane import TAP
from servers import start_echo

ECHO = 7


class DeadServers(harness.LabTest):
    def start(self, network, forward, **vip_keys):
        self.network = network
        self.config = network.configuration(TAP, cores=[0, 1])
        self.config["node"]["flows"]["tcp-opening"] = "2m"  # handshakes wait for the test
        for port in self.config["ports"]:
            port["queues"] = 2
        pool = {"forward": forward, "balancer": "failover", "reset-connections": "down",
                "health": {"check": "tcp"}}
        for protocol in "tcp", "udp":
            network.serve(self.config, protocol, ECHO, protocol, **pool)
        for vip in self.config["vips"][:2]:
            vip.update(vip_keys)
        for name, member in network.members.items():
            start_echo(member, name, "tcp", ECHO)
            if forward == "direct":
                take_vip(member, *network.vip.values())
            for version, vip in network.vip.items():
                own = vip if forward == "direct" else network.member_address(name, version)
                start_echo(member, name, "udp", ECHO, own)
        self.node = self.plane(network, self.config, TAP)

    def follow(self, protocol):
        return [self.network.client.python("follower", "follower.py", protocol, vip, str(ECHO))
                for vip in self.network.vip.values()]

    @staticmethod
    def expect(followers, words):
        for follower in followers:
            wait_until(lambda each=follower: words in each.said(), 20, words)

    def established(self):
        return [flow for flow in self.node.ask("show", "flows")["flows"]
                if flow["direction"] == "forward" and flow["state"] in ("udp", "established")]

    def check_failure_and_ending(self):
        senders, idle = self.follow("udp"), self.follow("tcp")
        self.expect(senders + idle, "served by s1")
        wait_until(lambda: len(self.established()) == 4, 10, "the flows to be confirmed")
        self.network.members["s1"].ip("link", "set", "eth0", "down")
        connecting = self.follow("tcp")
        wait_until(lambda: all(self.node.members(pool)["s1"]["flows"] == 2
                               for pool in ("tcp4", "tcp6")), 10, "the SYNs")
        self.node.hear_health(down=[{"pool": pool["name"], "member": "s1", "why": "test"}
                                    for pool in self.config["pools"]])
        self.expect(idle, "reset")
        self.expect(senders + connecting, "served by s2")

        said = self.node.ctl("flows", "end", "--vip", "tcp4", "--member", "s2").stdout
        self.assertEqual("ended 1 flow on node smoke\n", said)
        self.expect(connecting[:1], "reset")
        server = self.network.members["s2"]
        wait_until(lambda: server.run("ss", "-Htn", "state", "established").stdout.count("\n") == 1,
                   10, "the server's end to be reset")
        self.assertTrue(connecting[1].running())
        return connecting[1]

    def test_nat_and_the_api(self):
        self.start(Routed(self.lab, queues=2), "nat")
        survivor = self.check_failure_and_ending()
        for arguments, code, words in ((), 2, "select the flows"), (("--vip", "x"), 1, "vip x"):
            refused = self.node.ctl("flows", "end", *arguments, check=False)
            self.assertEqual(code, refused.returncode)
            self.assertIn(words, refused.stderr)
        for pool in self.config["pools"]:
            del pool["health"]
        self.assertIn("has no effect", json.dumps(self.node.reload(self.config)["warnings"]))
        control = self.control_plane(self.network.plane, self.node)
        said = self.network.plane.run(self.node.weirctl, "flows", "end", "--pool", "tcp6",
                                      "--client", address(1, 10, 6), "--json", "--controlplane",
                                      control.socket).stdout
        result = json.loads(said)
        self.assertEqual([1], [node["ended"] for node in result.pop("nodes")])
        self.assertEqual({"node": "smoke", "ended": 1}, result)
        self.expect([survivor], "reset")

    def test_fullnat_with_the_syn_proxy(self):
        self.start(Far(self.lab, queues=2), "fullnat", **{"syn-proxy": "always"})
        self.check_failure_and_ending()

    def test_direct_server_return(self):
        self.start(OneArm(self.lab), "direct")
        self.check_failure_and_ending()


if __name__ == "__main__":
    harness.main()
