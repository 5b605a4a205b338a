"""One worker gets twice the requests that it can serve, in an open loop. Its rate of useful
responses must stay near its peak, and every request that it admits must finish.

The requests are expensive for the worker and cheap for the generator. A response is useful if it is
correct and complete within USEFUL_SECONDS.

A shared CPU changes its speed by half within seconds, so the peak is measured at the same time: a
second data plane, the reference, serves a closed loop on the same CPU. The scheduler gives each
worker half of that CPU, and a change of speed affects both alike."""

import collections
import dataclasses
import os
import pathlib
import statistics
import time

import harness
import loopback
from capacity import cpu_seconds
from lab import run as run_command
from rig import Row
from web import content

SMALL, TEXT = content.SMALL[0], f"1-{128 << 10}.txt"
# An overloaded worker skips compression, so the first population can exceed its peak.
# The handshakes come last, because those of clients that have left keep the worker busy.
POPULATIONS = {
    "overload-gzip": {"protocol": None, "paths": [f"/{TEXT}"],
                      "headers": {"accept_encoding": "gzip"}},
    "overload-tls": {"protocol": "http/1.1", "paths": [f"/{SMALL}"]},
}
USEFUL_SECONDS, HANG_SECONDS = 2, 30
# At twice the peak, a plain queue makes every response useless after twice USEFUL_SECONDS.
SETTLE_SECONDS, MEASURE_SECONDS, PROBE_SECONDS = 2 * USEFUL_SECONDS, 10, 3
ROUNDS, ATTEMPTS = 3, 6  # the rounds to judge, and the most that are run to get them
AIM = 0.9
LAG_MAX = 0.25  # seconds, for 99 % of the requests
LOAD, LOAD_MIN = 2, 1.5  # times the peak; a round reaches less if the CPU has become faster


@dataclasses.dataclass
class Round:
    """The rates are per second, and count the requests that were due during the measurement."""
    peak: float
    offered: float
    useful: float
    lag: float
    visits: list  # of the whole round, without the reference's

    def __str__(self):
        return (f"the peak is {self.peak:.0f} responses per second; of {self.offered:.0f} requests "
                f"per second, {self.useful:.0f} are useful ({self.useful / self.peak:.0%} of the "
                f"peak); the generator's p99 lag is {1000 * self.lag:.0f} ms")

    def flaw(self):
        """Returns why the round says nothing about overload, or None."""
        if self.lag > LAG_MAX:
            return "the generator was late"
        return "the load was too low" if self.offered < LOAD_MIN * self.peak else None


def count_useful(visits):
    return sum(visit.outcome == "done" and visit.ended - visit.due <= USEFUL_SECONDS
               for visit in visits)


class Site:
    def __init__(self, soak):
        lab = soak.lab
        for name in SMALL, TEXT:
            pathlib.Path(lab.path(name)).write_bytes(b"".join(content.chunks(*content.parse(name))))
        pair = {"chain": lab.path("web.pem"), "key": lab.path("web.key")}
        run_command(["openssl", "req", "-x509", "-newkey", "rsa:4096", "-noenc", "-subj", "/CN=web",
                     "-keyout", pair["key"], "-out", pair["chain"]])
        # At the default level, the worker is so fast that the generator cannot send twice its peak.
        route = {"name": "all", "files": {"root": lab.folder}, "compression": {"gzip-level": 9}}
        self.planes = self.tested, self.reference = [
            loopback.start_plane(lab.namespace(name), soak.build, soak.cores[:1], pair,
                                 routes=[route])
            for name in ("overload", "reference")]
        # The generators inherit this.
        os.sched_setaffinity(0, os.sched_getaffinity(0) - {soak.cores[0]} or soak.cores)

    def sample(self, after_seconds):
        """Returns the time, and the CPU time of each data plane."""
        time.sleep(after_seconds)
        return time.monotonic(), *(cpu_seconds(plane.process.pid) for plane in self.planes)

    def measure(self, settings, rate, settle_seconds, seconds):
        """Without a rate, both data planes serve a closed loop."""
        # The load outlasts the measurement, so that its last requests do not find an idle worker.
        loads = [loopback.start_load(
            plane.namespace, **settings, rate=each, connect_seconds=USEFUL_SECONDS,
            hang_seconds=HANG_SECONDS, seconds=settle_seconds + seconds + USEFUL_SECONDS)
            for plane, each in zip(self.planes, (rate, None))]
        first, last = self.sample(settle_seconds), self.sample(seconds)
        elapsed, tested_cpu, reference_cpu = (end - start for start, end in zip(first, last))
        visits = [loopback.finish_load(load)[1] for load in loads]
        tested, reference = ([visit for visit in each if first[0] <= visit.due < last[0]]
                             for each in visits)
        # A worker that stalls leaves its half to the reference, which must not lower the peak.
        share = max(tested_cpu, (tested_cpu + reference_cpu) / 2) / elapsed
        lags = sorted(visit.began - visit.due for visit in tested) or [0]
        return Round(count_useful(reference) / reference_cpu * share, len(tested) / elapsed,
                     count_useful(tested) / elapsed, lags[len(lags) * 99 // 100], visits[0])


def row_of(name, rounds):
    visits = [visit for each in rounds for visit in each.visits]
    outcomes = collections.Counter(visit.outcome for visit in visits)
    done, refused = outcomes.pop("done", 0), outcomes.pop("not admitted", 0)
    return Row(name, round(rounds[-1].offered), done, outcomes, refused=refused,
               latencies=[visit.ended - visit.due for visit in visits if visit.outcome == "done"])


def judge(soak, site, name):
    """Returns all rounds. Each takes its rate from the peak of the previous one."""
    rounds, ratios = [site.measure(POPULATIONS[name], None, 1, PROBE_SECONDS)], []
    while rounds[-1].peak and len(ratios) < ROUNDS and len(rounds) <= ATTEMPTS:
        latest = site.measure(POPULATIONS[name], LOAD * rounds[-1].peak, SETTLE_SECONDS,
                              MEASURE_SECONDS)
        rounds.append(latest)
        if latest.peak and latest.flaw():
            soak.say(f"{name}: not judged, because {latest.flaw()}: {latest}")
        elif latest.peak:
            soak.say(f"{name}: {latest}")
            ratios.append(latest.useful / latest.peak)
    if not rounds[-1].peak:
        soak.fail(f"{name}: no useful response even without overload")
    elif len(ratios) < ROUNDS:
        soak.fail(f"{name}: only {len(ratios)} of {ATTEMPTS} rounds could be judged; run the test "
                  "on an idle machine")
    elif (median := statistics.median(ratios)) < AIM:
        soak.fail(f"{name}: the useful responses fell to {median:.0%} of the peak")
    return rounds


def run(soak):
    site = Site(soak)
    watch = soak.watch(lambda: [site.tested.process.pid])
    soak.begin()
    for name in POPULATIONS:
        soak.report(row_of(name, judge(soak, site, name)), watch)
    for plane in site.planes:
        harness.assert_clean_end(plane)
