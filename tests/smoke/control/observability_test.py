"""The dashboard and the alert rules of configs/observability, against a live Prometheus that
scrapes a node with every feature, under traffic."""

import json
import math
import os
import re
import urllib.parse
import urllib.request

import yaml

import harness
from certificates import Authority
from lab import LabError, find_program, own_processor, run, wait_until
from networks import Routed, vip
from plane import best_driver
from servers import Nginx
from streams import HOST, PLAIN, SECURE, backend

HERE = os.path.dirname(os.path.abspath(__file__))
FOLDER = os.path.join(HERE, "..", "..", "..", "configs", "observability")
RULES = os.path.join(FOLDER, "prometheus-alerts.yaml")
RULE_TESTS = os.path.join(HERE, "fixtures", "alert_tests.yaml")
METRICS_PAGE = os.path.join(HERE, "..", "..", "..", "docs", "reference", "metrics.md")
# What the live node lacks. The tests of these features read the metrics.
ABSENT = "weir_(vrrp|flow_sync|authentication|log_group|controlplane_certificate)_|_logins_"
API, PROMETHEUS, ORIGIN, BROKER = f"{HOST}:9600", f"{HOST}:9090", 9001, f"{HOST}:9092"


def load(path):
    with open(path, encoding="utf-8") as file:
        return json.load(file) if path.endswith(".json") else yaml.safe_load(file)


def rules():
    return [rule for group in load(RULES)["groups"] for rule in group["rules"]]


def dashboard_queries():
    """Each query as Grafana sends it."""
    dashboard = load(os.path.join(FOLDER, "grafana-dashboard.json"))
    queries = [target["expr"].replace("$instance", API).replace("$__rate_interval", "5m")
               for panel in dashboard["panels"] if panel["type"] != "row"
               for target in panel["targets"]]
    return queries + [re.sub(r"label_values\((\w+), (\w+)\)", r'\1{\2!=""}', variable["query"])
                      for variable in dashboard["templating"]["list"]
                      if variable["type"] == "query"]


def rule_queries():
    """With `bool` and any state, a comparison has a value even if the alert does not fire."""
    def sides(expr):
        expr = re.sub(r"\s+unless (on|ignoring) .*", "", expr, flags=re.S)
        if re.search(r"unless | offset |:5m]", expr):  # the last two need hours
            return re.findall(r"weir_\w+", expr)
        return re.split(r"\nor ", expr)
    return [re.sub(r"(?<=\s)(==|<|>) ", r"\1 bool ", side).replace('state="down"', 'state!=""')
            for rule in rules() for side in sides(rule["expr"]) if not re.search(ABSENT, side)]


def documented():
    """{name: description} of all metrics."""
    with open(METRICS_PAGE, encoding="utf-8") as file:
        return dict(re.findall(r"(?m)^\| `(weir_\w+)[^|]*\| (.*)", file.read()))


class Observability(harness.LabTest):
    def test_promtool_accepts_the_rules_and_each_one_fires(self):
        run(["promtool", "check", "rules", RULES], timeout=120)
        run(["promtool", "test", "rules", RULE_TESTS], timeout=120)
        fired = {re.search(r'alertname="(\w+)"', sample["labels"])[1]
                 for test in load(RULE_TESTS)["tests"]
                 for sample in test["promql_expr_test"][0]["exp_samples"]}
        self.assertCountEqual([rule["alert"] for rule in rules()], fired)

    def test_every_gauge_has_a_rule_or_a_reason(self):
        read = set(re.findall(r"weir_\w+", " ".join(rule["expr"] for rule in rules())))
        metrics = documented()
        self.assertEqual(set(), read - set(metrics), "the rules read these, but they do not exist")
        unread = {name.removeprefix("weir_") for name, text in metrics.items()
                  if name not in read and not name.endswith("_total") and "A histogram" not in text}
        reasons = load(os.path.join(HERE, "fixtures", "gauges_without_rules.yaml"))
        self.assertCountEqual(unread, " ".join(reasons.values()).split(),
                              "each gauge needs a rule, or a line in gauges_without_rules.yaml")

    def test_the_commands_in_the_alerts_exist(self):
        texts = " ".join(rule["annotations"]["description"] for rule in rules())
        weirctl = os.path.join(harness.BUILD, "controlplane/cli/weirctl")
        for command in set(re.findall("`weirctl (.*?)`", texts)):
            run([weirctl, *command.split(), "--help"])

    def configuration(self, network, driver):
        path = self.lab.path
        config = network.configuration(driver)
        config["pools"] = [{"name": "web", "members": network.pool_members()}]
        config["vips"] = [{**vip("web", network.vip[4], 80, "tcp", "web"), "rate-limits": ["l4"],
                           "syn-proxy": "under-attack"}]
        return config | {
            "bgp": {"stop-delay": "0s"},
            "stream": {"cores": [own_processor()], "access-log": {"path": path("access.log")}},
            "certificates": [{"name": "site", **Authority(path("ca")).issue("site")}],
            "listeners": [{"name": "web", "address": f"{HOST}:{PLAIN}"},
                          {"name": "secure", "address": f"{HOST}:{SECURE}",
                           "tls": {"certificates": ["site"]}}],
            "rate-limit-store": {"address": f"{HOST}:6379"},
            "rate-limits": [{"name": "narrow", "rate": "1/m"}, {"name": "l4", "rate": "10000/s"}],
            "cache": {"memory": "16MiB", "disk": {"path": path("cache"), "size": "16MiB"}},
            "routes": [{"name": "limited", "paths": ["/limited"], "backend": "app",
                        "rate-limits": ["narrow"]},
                       {"name": "cached", "backend": "app", "cache": "on"}],
            "backends": [backend("app", ORIGIN, health={"check": "tcp"})],
            "log": {"path": path("log"), "size": "64MiB", "memory": "32MiB", "address": BROKER,
                    "forward": [{"name": "idle", "brokers": [f"{HOST}:9093"], "topics": ["none"]}]},
        }

    def start_prometheus(self, node):
        config = self.lab.path("prometheus.yaml")
        with open(config, "w", encoding="utf-8") as file:
            json.dump({"global": {"scrape_interval": "1s"}, "rule_files": [RULES],
                       "scrape_configs": [{"job_name": "weir",
                                           "static_configs": [{"targets": [API]}]}]}, file)
        node.start("prometheus", find_program("prometheus"), f"--config.file={config}",
                   f"--storage.tsdb.path={self.lab.path('tsdb')}",
                   f"--web.listen-address={PROMETHEUS}", "--scrape.discovery-reload-interval=1s")

    def send_traffic(self, network):
        self.curl(network.client, harness.url(network.vip[4], "/?[1-100]"))
        self.curl(network.plane, f"http://{HOST}:{PLAIN}/{{a,limited,limited}}")
        network.plane.run("kcat", "-P", "-b", BROKER, "-t", "events", RULE_TESTS)
        # No VIP has this port, so the packet plane drops the SYN.
        self.curl(network.client, f"http://{network.vip[4]}:81", "--max-time", "0.2", check=False)

    @staticmethod
    def has_data(node, query):
        url = f"http://{PROMETHEUS}/api/v1/query?query={urllib.parse.quote(query)}"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with node.entered(), opener.open(url, timeout=60) as response:
                results = json.load(response)["data"]["result"]
        except OSError:  # Prometheus is starting, or the query is invalid
            return False
        return any(math.isfinite(float(result["value"][1])) for result in results)

    def test_every_query_returns_data(self):
        network, driver = Routed(self.lab, members=1), best_driver()
        node = network.plane
        node.address("lo", "192.0.2.1/32")  # without one, kcat resolves no IPv4 address
        self.start_prometheus(node)
        Nginx(network.members["s1"], "s1")
        Nginx(node, "origin", port=ORIGIN)
        plane = self.plane(network, self.configuration(network, driver), driver)
        plane.ctl("topic", "create", "events")
        control = self.control_plane(node, plane, address=API, config=plane.file)
        wait_until(lambda: run([plane.weirctl, "--controlplane", control.socket, "config", "commit",
                                plane.file], check=False).returncode == 0, 30, "a commit")
        missing = dashboard_queries() + rule_queries()
        self.assertGreater(len(missing), 70)

        def all_have_data():
            self.send_traffic(network)
            missing[:] = [query for query in missing if not self.has_data(node, query)]
            return not missing

        try:
            wait_until(all_have_data, 30, "data for every query")
        except LabError as error:
            self.fail("\n".join([str(error), *missing]))


if __name__ == "__main__":
    harness.main()
