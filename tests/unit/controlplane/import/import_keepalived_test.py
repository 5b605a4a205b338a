"""`weirctl import keepalived` as a user runs it."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

import yaml

WEIRCTL = sys.argv.pop(1)
BAD_INPUT, NOT_SUPPORTED = 4, 7
PAIR = """vrrp_instance front {
    interface lan0
    virtual_router_id 9
    advert_int 0.5
    virtual_ipaddress {
        192.0.2.80/25
        192.0.2.81
    }
}
"""


def run(text, **included):
    with tempfile.TemporaryDirectory() as directory:
        for name, content in {"main": text, **included}.items():
            pathlib.Path(directory, f"{name}.conf").write_text(content)
        done = subprocess.run([WEIRCTL, "import", "keepalived", f"{directory}/main.conf"],
                              capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, yaml.safe_load(done.stdout), done.stderr


def instance(settings):
    return PAIR.replace("advert_int 0.5", settings)


def service(settings="", server="", second=None):
    """Returns a service with two servers. `%` stands for a server's address."""
    blocks = (f"real_server % 8080 {{\n{text}\n}}\n".replace("%", f"198.51.100.{host}")
              for host, text in ((1, server), (2, second or server)))
    return f"virtual_server 192.0.2.80 80\n{{\n{settings}\n{''.join(blocks)}}}\n"


class Import(unittest.TestCase):
    def translate(self, text, **included):
        status, config, report = run(text, **included)
        self.assertEqual(0, status, report)
        return config

    def test_traffic_that_only_the_kernel_passes_is_reported(self):
        for text, ports, outbound in ((PAIR, False, False), (service("lb_kind DR"), True, False),
                                      (PAIR + service("lb_kind NAT"), True, True)):
            report = run(text)[2]
            self.assertEqual((ports, outbound), ("other ports" in report, "outbound" in report))

    def test_a_pair_with_a_service(self):
        config = self.translate("\ufeff$WEIGHT=3\r\ninclude part-*.conf\r\n" + PAIR, **{
            "part-1": service("lb_algo wrr ! a comment\npersistence_timeout\n"
                              "persistence_granularity 255.255.255.0\n"
                              "sorry_server 198.51.100.9 80", "weight $WEIGHT\nuthreshold 50")})
        name = "tcp-192.0.2.80-80"
        self.assertEqual([{"name": name, "address": "192.0.2.80", "port": 80, "protocol": "tcp",
                           "pool": name}], config["vips"])
        self.assertEqual([{
            "name": name, "balancer": "weighted-round-robin", "rate-limits": [name],
            "affinity": {"timeout": "6m", "prefix-ipv4": 24},
            "members": [{"address": "198.51.100.1", "port": 8080, "weight": 3},
                        {"address": "198.51.100.2", "port": 8080, "weight": 3},
                        {"address": "198.51.100.9", "fallback": True}]}], config["pools"])
        self.assertEqual(50, config["rate-limits"][0]["max-concurrent"])
        self.assertEqual({"interface": "weir-punt0", "router-id": 9, "interval": "500ms",
                          "priority": 100, "addresses": ["192.0.2.81"]}, config["vrrp"])
        self.assertEqual(["192.0.2.2/25", "198.51.100.3/24"], config["ports"][0]["addresses"])

    def test_a_pair_without_services_needs_no_port(self):
        config = self.translate(PAIR)
        self.assertNotIn("ports", config)
        self.assertEqual(("lan0", ["192.0.2.80", "192.0.2.81"]),
                         (config["vrrp"]["interface"], config["vrrp"]["addresses"]))

    def test_priority_and_preemption(self):
        for settings, expected in (
                ("priority 90\npreempt_delay 30", {"priority": 90, "preempt-delay": "30s"}),
                ("nopreempt\npreempt_delay 30", {"priority": 100, "preempt": False}),
                ("state MASTER\npriority 150\nnopreempt", {"priority": 150}),
                ("state MASTER", {"priority": 254})):
            vrrp = self.translate(instance(settings))["vrrp"]
            self.assertEqual(expected, {key: vrrp[key] for key in vrrp if key.startswith("pr")})

    def test_the_unicast_source_is_a_peer_and_the_address_of_the_port(self):
        config = self.translate(
            instance("unicast_src_ip 192.0.2.7\nunicast_peer {\n192.0.2.1\n}") + service())
        self.assertEqual(["192.0.2.7", "192.0.2.1"], config["vrrp"]["peers"])
        self.assertEqual("192.0.2.7/25", config["ports"][0]["addresses"][0])
        self.assertEqual(["192.0.2.2"], config["ports"][0]["gateway"])

    def test_tracking_and_notifications(self):
        status, config, report = run(
            'global_defs {\nscript_user nobody\n}\nvrrp_script web {\nscript "pidof nginx"\n'
            "interval 2\ntimeout 1\nweight 7\nrise 3\nfall 4\n}\n" + instance(
                "track_script {\nweb\n}\ntrack_interface {\nlan0\nwan0 weight -20\n}\n"
                'notify_master "/opt/up now"\nnotify /opt/any'))
        self.assertEqual(0, status, report)
        self.assertEqual({"user": "nobody"}, config["node"])
        self.assertEqual((107, "/etc/weir/vrrp/notify"),
                         (config["vrrp"]["priority"], config["vrrp"]["notify"]))
        self.assertEqual([{"interface": "wan0", "weight": 20},
                          {"script": "/etc/weir/vrrp/web", "weight": 7, "interval": "2s",
                           "timeout": "1s", "rise": 3, "fall": 4}], config["vrrp"]["track"])
        for line in ("pidof nginx", 'if [ "$3" = MASTER ]; then /opt/up now; fi',
                     '/opt/any INSTANCE front "$3" "$4"'):
            self.assertIn(line, report)

    def test_checks(self):
        digest = "0123456789abcdef" * 2
        for check, expected in (
                ("TCP_CHECK { connect_port 81 }", {"check": "tcp", "port": 81}),
                (f"SSL_GET {{\nnb_get_retry 3\nurl {{\npath /up\ndigest {digest}\n}}\n}}",
                 {"check": "https", "path": "/up", "body-md5": digest, "fall": 4}),
                ("UDP_CHECK { payload Ab1 2 }", {"check": "udp", "send-hex": "Ab0102"}),
                ("DNS_CHECK { name a.bc. }",
                 {"check": "udp", "fall": 4, "expect-hex": "abcd",
                  "send-hex": "abcd 0100 0001 0000 0000 0000 016102626300 0006 0001"}),
                ('MISC_CHECK { misc_path "/opt/probe -q % 8080" }',
                 {"check": "script", "script": "/etc/weir/health/probe", "fall": 1,
                  "timeout": "6s", "arguments": ["-q", "{address}", "{port}"]})):
            pool = self.translate(service("delay_loop 6", check))["pools"][0]
            retry_delay = {"HTTP": "3s", "SSL_": "3s", "MISC": "6s", "DNS_": "6s"}.get(
                check[:4], "1s")
            self.assertEqual({"interval": "6s", "timeout": "5s", "rise": 1, "fall": 2,
                              "fast-interval": retry_delay,
                              **expected}, pool["health"])
            self.assertEqual(0, pool["panic"])

    def test_a_retry_waits_for_its_own_delay(self):
        pool, = self.translate(service("", "TCP_CHECK {\ndelay_before_retry 7\n}"))["pools"]
        self.assertEqual("7s", pool["health"]["fast-interval"])

    def test_failover_prefers_the_highest_weight_and_dsr_keeps_the_port(self):
        pool = self.translate(service("lvs_sched fo\nlb_kind DR", "", "weight 5"))["pools"][0]
        self.assertEqual("direct", pool["forward"])
        self.assertEqual([{"address": "198.51.100.2"}, {"address": "198.51.100.1"}],
                         pool["members"])

    def test_a_group_shares_its_pool(self):
        config = self.translate("virtual_server_group web { 192.0.2.5-6 80 }\n"
                                + service().replace("192.0.2.80 80", "group web"))
        self.assertEqual([("192.0.2.5", "web"), ("192.0.2.6", "web")],
                         [(vip["address"], vip["pool"]) for vip in config["vips"]])

    def test_findings_have_their_line(self):
        for text, expected, finding in (
                (service("quorum 2"), NOT_SUPPORTED, ":3: not supported: quorum"),
                (service("lvs_sched sed"), NOT_SUPPORTED, ":3: not supported: lvs_sched"),
                (service("", "", "TCP_CHECK"), NOT_SUPPORTED, ":7: not supported: real_server"),
                (PAIR + "virtual_server fwmark 1 { }", NOT_SUPPORTED, ":10: not supported"),
                (instance("priority 5"), NOT_SUPPORTED, ":4: not supported: priority"),
                (instance("track_interface { a weight 2 reverse }"), NOT_SUPPORTED, ":4: not"),
                (instance("unicast_peer { 192.0.2.1 min_ttl 9 }"), NOT_SUPPORTED, ":4: not"),
                (instance("authentication { auth_type AH }"), NOT_SUPPORTED, ":4: not"),
                (instance("notify_master /a nobody\nnotify /b"), NOT_SUPPORTED, ":5: not"),
                (service("omega"), 0, ":3: harmless: omega"),
                (service("", "weight much"), BAD_INPUT, ":5: error: weight"),
                ("global_defs {", BAD_INPUT, ":1: error: global_defs"),
                ("include main.conf", BAD_INPUT, ":1: error: include"),
                ("$A=$A $A\n$A", BAD_INPUT, ":2: error: parameter")):
            status, _, report = run(text)
            self.assertIn(f"main.conf{finding}", report)
            self.assertEqual(expected, status, report)


if __name__ == "__main__":
    unittest.main()
