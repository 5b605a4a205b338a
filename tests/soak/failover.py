"""An active/standby pair whose nodes come and go under downloads, idle connections and UDP flows.

Each cycle splits the sync link, and gives the standby other rules and other health results. It then
drains, upgrades, kills and restarts the active node. No flow may break.
The network and the clients are those of the smoke tests.
"""

import collections
import os
import signal
import time

import harness
from cluster import Repeater
from lab import LabError, adopt_orphans, wait_until
from pair import SERVICES, Pair, drained, has_keepalived, settle, vip_of, wait_for_role
from rig import Row
from servers import Nginx
from survivors import ECHO, SAMPLE, WEB, Clients, wait_for_copies, wait_for_sync, write_secret

CYCLE_SECONDS, PAUSE = 40, 0.25
PEERS = ["10.9.0.1:7470", "10.9.0.2:7470"]
VIPS = [vip_of(service, version) for service in SERVICES for version in (4, 6)]


class Site:
    """The flows in `lasting` live for the whole run, and those in `recent` for one cycle."""

    def __init__(self, soak):
        self.soak, self.pair = soak, Pair(soak.lab)
        self.sync = {"peers": PEERS, "secret-file": write_secret(soak.lab)}
        for name, server in self.pair.servers.items():
            Nginx(server, name, {"sample": SAMPLE})
        self.planes = self.pair.planes(soak.build, self.configuration)
        for plane in self.planes:
            plane.start()
        self.active, self.standby = self.settle()
        self.lasting = Clients(self.pair.client, VIPS, downloads=0)
        self.recent = self.successor = None
        self.upgrades = 0
        self.generations, self.loads = [self.lasting], [self.start_load(self.lasting)]

    def configuration(self, host, driver):
        # An upgrade needs free huge pages, and the module `packets` may have taken them.
        config = Pair.configuration(host, driver, (ECHO, WEB), cores=self.soak.cores,
                                    **{"huge-pages": "off"})
        for pool in config["pools"]:
            pool["reset-connections"] = "down"
        config["vrrp"].update({"peers": ["10.1.0.1", "10.1.0.2"],
                               "track": [{"interface": "sync", "weight": 10}]})
        return {**config, "flow-sync": self.sync}

    @staticmethod
    def start_load(clients):
        def step():
            began = time.monotonic()
            clients.step()
            return time.monotonic() - began
        return Repeater(step, PAUSE)

    def settle(self):
        for plane in self.planes:
            wait_for_sync(plane)
        return settle(self.planes)

    def end_recent(self):
        self.loads[-1].end()
        self.recent.close()

    def split(self):
        """The standby gets this cycle's flows only when the link returns."""
        with self.pair.sync_link_split():
            wait_for_sync(self.active, "unreachable")
            self.recent = Clients(self.pair.client, VIPS)
            self.generations.append(self.recent)
            self.loads.append(self.start_load(self.recent))
            self.loads[-1].goes_on(8, "traffic during the split")
        self.active, self.standby = self.settle()
        wait_for_copies(self.recent, self.standby)
        self.recent.opens_more = True

    def skew(self):
        """The standby loses all flows to a rule, and then finds a server of each pool down."""
        config = self.configuration(self.planes.index(self.standby) + 1, self.standby.driver)
        self.standby.reload({**config, "access": [{"name": "all", "action": "deny"}]})
        wait_for_sync(self.active, "repairing")
        self.standby.reload(config)
        self.settle()
        servers = [{"pool": pool["name"], "member": pool["members"][0]["name"], "why": "soak"}
                   for pool in config["pools"]]
        self.standby.hear_health(down=servers)
        self.loads[-1].goes_on(8, "traffic while the standby finds servers down")
        self.standby.hear_health(up=servers)
        wait_for_copies(self.lasting, self.standby)

    def drain(self):
        with drained(self.active):
            wait_for_role(self.standby, "active")
            wait_for_role(self.active, "standby")
        self.active, self.standby = self.standby, self.active

    def upgrade(self):
        self.successor = self.active.ask("upgrade")["pid"]
        self.upgrades += 1
        if self.active.process.wait(30) != 0:
            self.soak.fail(f"the upgraded process failed:\n{self.active.process.said()}")
        if self.settle() != (self.active, self.standby):
            self.soak.fail("the upgrade changed the roles")

    def kill(self):
        """The new connections end first, because a crash may break them or lose their ends."""
        self.recent.opens_more = False
        self.loads[-1].goes_on(2, "the end of the new connections")
        self.expect_connections(self.lasting, self.recent)
        os.kill(self.successor, signal.SIGKILL)
        if self.upgrades % 2:
            self.active.launch()  # while the kernel still removes the killed process
        os.waitpid(self.successor, 0)
        wait_for_role(self.standby, "active")

    def come_back(self):
        if self.active.process.running():
            self.active.wait_for_start()
        else:
            self.active.start()
        self.active, self.standby = self.settle()
        wait_for_copies(self.lasting, self.standby)

    def cycle(self, number, cycles):
        events = (("split the sync link", self.split), ("skew", self.skew), ("drain", self.drain),
                  ("upgrade", self.upgrade), ("kill", self.kill), ("return", self.come_back))
        for index, (name, event) in enumerate(events):
            self.soak.at((number + index / len(events)) / cycles, name)
            event()
            self.loads[-1].goes_on(2, f"traffic after the event: {name}")
        self.soak.at((number + 1) / cycles)
        for clients in (self.lasting, self.recent):
            clients.exchange(clients.idle)
        self.end_recent()

    def report(self, watch):
        rounds = [seconds for load in self.loads for seconds in load.done]
        broken = sum((clients.broken for clients in self.generations), collections.Counter())
        for kind in ("download", "idle", "udp", "new"):
            self.soak.report(Row(
                f"pair-{kind}", sum(clients.opened[kind] for clients in self.generations),
                sum(clients.replies[kind] for clients in self.generations),
                {text: count for text, count in broken.items() if text.startswith(kind)},
                latencies=[] if kind == "idle" else rounds), watch)

    def expect_connections(self, *generations):
        """Both nodes must count the TCP connections that are open. An upgrade may lose the ends
        of its last moments, which are those of one round."""
        def counts():
            return [sum(each["flows"] for each in plane.ask("show", "vips")["vips"]
                        if each["protocol"] == "tcp") for plane in self.planes]
        expected = sum(not flow.is_udp and flow.fileno() >= 0 for clients in generations
                       for flow in clients.idle + clients.busy)
        allowed = [[expected + lost] * 2 for lost in range(len(VIPS) * self.upgrades + 1)]
        try:
            wait_until(lambda: counts() in allowed, 10, "the counts")
        except LabError:
            self.soak.fail(f"{expected} connections are open, but the nodes count {counts()}")


def run(soak):
    if not has_keepalived():
        soak.say("skipped: keepalived is not installed")
        return
    adopt_orphans()
    site = Site(soak)
    survivor = site.active.process.pid  # each cycle drains this node, and kills the other
    watch = soak.watch(lambda: [survivor])
    cycles = max(1, round(soak.seconds / CYCLE_SECONDS))
    soak.begin()
    try:
        for number in range(cycles):
            site.cycle(number, cycles)
        watch.judge()
    finally:
        for load in site.loads:
            load.stops.set()
        site.report(watch)
    site.loads[0].end()
    site.lasting.close()
    site.expect_connections()
    for plane in site.planes:
        harness.assert_clean_end(plane)
