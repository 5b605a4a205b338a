"""A trial fails one site in one scene, and reports each property that is broken:

crash    a daemon has crashed, or a sanitizer has reported something
exit     a daemon has given up after its start
spin     a loop repeats a call without a pause
hang     an operation does not end, although the fault is lifted
leak     each repetition leaves more descriptors open
wrong    a client gets a wrong result, or something acknowledged is lost
silent   an operation fails, and no message, reply or counted cause names the error
quiet    the same, but the operation succeeds
blame    a healthy server is charged with the failure
stuck    service does not return after the fault
"""

import collections
import concurrent.futures
import contextlib
import errno
import functools
import multiprocessing
import os
import random
import re
import subprocess
import sys
import threading
import time
import unittest

import yaml

from faults.node import TIMEOUT, Crashed, Node, program_path
from faults.scenes import FAILURES
from faults.sites import CALLS, ERRORS, HERE, LASTING, VIABLE, find_sites
from lab import LabError, die_with_parent

EXEMPTIONS = yaml.safe_load((HERE / "exemptions.yaml").read_text(encoding="utf-8"))
LANES = 4  # nodes at a time; a trial mostly waits
SITES_PER_NODE = 16
SPIN_CALLS_PER_SECOND = 2000
TIMEOUTS = TimeoutError, subprocess.TimeoutExpired, LabError
UNNAMED = {"silent", "quiet"}
ROUTINE = "configuration warning|rights of root|huge pages|a link|no link"
MEMORY = "no.memory|out of memory"
SYNONYMS = {"EMFILE": "no.descriptors", "ENFILE": "no.descriptors", "ENOMEM": MEMORY,
            "ENOBUFS": MEMORY, "EADDRNOTAVAIL": "no.ports", "ENOSPC": "disk.full|is full"}
# A busy machine makes a server slow.
BLAME = "(server is down(?!.*timed out)|failure (server|network) (?!slow|no-response)).*"

# `passes` calls succeed first. `failures` is 1 or LASTING.
Trial = collections.namedtuple("Trial", "site error passes failures")


@functools.cache
def sites_of(build):
    return {program: find_sites(program_path(build, program))
            for program in ("dataplane", "controlplane")}


def is_exempt(scene, trial, broken):
    text = f"{trial.site.label} {trial.error} {scene.__name__}"
    return any(re.search(pattern, text) for patterns in EXEMPTIONS.get(broken, {}).values()
               for pattern in patterns)


class Stage(contextlib.ExitStack):
    """A scene on a node that works."""

    def __init__(self, build, kind):
        super().__init__()
        try:
            self.node = Node(self, build, sites_of(build))
            self.scene = kind(self.node)
            self.injector = self.scene.daemon.injector
            self.node.write()
            self.scene.start()
            self.persist(self.scene.recover)
        except BaseException as error:
            error.add_note(f"The scene {kind.__name__} fails without a fault.")
            self.close()
            raise

    def persist(self, action):
        def succeeds():
            try:
                action()
                return True
            except FAILURES as error:
                errors.append(error)
                return False
        errors = []
        try:
            self.node.until(succeeds, "success")
        except TimeoutError:
            raise TimeoutError(repr(errors[-1])) from None

    def counts(self):
        counts = collections.Counter()
        for each in self.node.call("show.failures")["failures"]:
            counts[f"failure {each['party']} {each['cause']} {each.get('detail')}"] += each["count"]
        return counts

    def spinning_site(self):
        """A busy machine can only lower the rate, and a burst of work ends by itself."""
        for seconds in (0.03, 0.2, 0.5):
            began, before = time.monotonic(), self.injector.counts(CALLS)
            time.sleep(seconds)
            busiest = (self.injector.counts(CALLS) - before).most_common(1)
            if not busiest or busiest[0][1] < SPIN_CALLS_PER_SECOND * (time.monotonic() - began):
                return None
        return busiest[0][0]

    def run_with_fault(self, trial, broken):
        """Returns the client's error as text."""
        def watch():
            while not self.injector.fired and not has_ended.wait(0.02):
                pass
            has_ended.wait(self.scene.fault_seconds)
            if site := self.spinning_site():
                broken["spin"] = str(site)
            self.injector.lift()
        has_ended, watcher = threading.Event(), threading.Thread(target=watch)
        self.injector.arm(*trial)
        watcher.start()
        try:
            self.scene.run()
        except TIMEOUTS as error:
            broken["hang"] = repr(error)
        except FAILURES as error:
            return f"error of the client: {str(error)[-200:]!r}\n"
        finally:
            has_ended.set()
            watcher.join()
        return ""

    def wait_for_words(self, pattern, counts):
        """Returns the messages and the new causes, which workers publish after a delay."""
        deadline = time.monotonic() + TIMEOUT / 5
        while True:
            self.evidence += self.node.news()
            text = "\n".join([self.evidence, *(self.counts() - counts)])
            if re.search(pattern, text) or time.monotonic() > deadline:
                return text
            time.sleep(0.05)

    def attempt(self, trial, needs_name):
        """Returns {broken property: details}."""
        broken, self.evidence, kind = {}, "", type(self.scene)
        with self.noting(broken):
            counts = self.counts()
            self.scene.prepare()
            self.node.news()
            self.evidence = self.run_with_fault(trial, broken)
            unnamed = "silent" if self.evidence else "quiet"
            self.persist(self.scene.recover)
            self.persist(self.scene.verify)
            needs_name &= self.injector.fired > 0 and not is_exempt(kind, trial, unnamed)
            name = "|".join([trial.error, os.strerror(getattr(errno, trial.error)),
                             SYNONYMS.get(trial.error, trial.error)]) if needs_name else ""
            text = self.wait_for_words(name, counts)
            if not re.search(name, text):
                broken[unnamed] = ""
            if blame := re.search(BLAME, text):
                broken["blame"] = blame[0]
        return broken

    @contextlib.contextmanager
    def noting(self, broken):
        try:
            try:
                yield
            finally:
                self.evidence += self.node.news()
                self.node.check_alive()
        except Crashed as error:
            broken["exit" if str(error).startswith("exit status 1:") else "crash"] = str(error)
        except AssertionError as error:
            broken["wrong"] = str(error)
        except (*TIMEOUTS, *FAILURES) as error:
            broken["stuck"] = repr(error)

    def check(self, trial):
        """Pools and caches keep descriptors too, but they stop growing."""
        for repetition in range(5):
            before = self.scene.daemon.descriptors()
            broken = self.attempt(trial, needs_name=repetition == 0)
            if broken or not self.injector.fired or self.scene.daemon.descriptors() <= before:
                return broken
        return {"leak": f"{before} descriptors, and then more"}

    def finish(self):
        """A clean exit proves that no memory has leaked. What was acknowledged must outlive it."""
        broken, self.evidence = {}, ""
        with self, self.noting(broken):
            self.node.controlplane.stop()
            self.node.dataplane.stop()
            if any(getattr(each, "acknowledged", None) for each in (self.scene, *self.scene.parts)):
                self.scene.start()
                self.persist(self.scene.verify)
        return broken


def explore(build, kind):
    """Returns how often the scene calls each site."""
    with Stage(build, kind) as stage:
        stage.scene.prepare()
        before = stage.injector.counts(VIABLE)
        stage.scene.run()
        stage.spinning_site()  # a trial lasts as long
        calls = stage.injector.counts(VIABLE) - before
    # The compiler gives no line, and perhaps another function, to calls that it has merged.
    return {site: count for site, count in calls.items() if site.line}


def trials_of(kind, site, calls, seed):
    """The site's errors take turns."""
    errors = ERRORS[site.call]
    first = random.Random(f"{seed} {site.label}").randrange(len(errors))
    modes = [(0, LASTING), *((passes, 1) for passes in range(min(calls, kind.depth)))]
    return [Trial(site, errors[(first + index) % len(errors)], *mode)
            for index, mode in enumerate(modes)]


def run_trials(build, kind, trials):
    """Returns the trials whose fault has fired, and the findings."""
    def report(what, broken):
        if broken:
            lines = [line[:240] for line in stage.evidence.splitlines()
                     if re.search("(^|Z )(warning|error) ", line) and not re.search(ROUTINE, line)]
            findings.append(f"{kind.__name__}: {what}: {broken}")
            print(findings[-1], *lines[:3], sep="\n    ", file=sys.stderr, flush=True)

    fired, findings, done, stage = [], [], set(), None
    try:
        for trial in (each for each in trials if each.site not in done):
            is_used, stage = bool(stage), stage or Stage(build, kind)
            broken = stage.check(trial)
            if is_used and broken and set(broken) <= UNNAMED:  # some warnings appear only once
                report("the stop", stage.finish())
                stage = Stage(build, kind)
                broken = stage.check(trial)
            fired += [trial] if stage.injector.fired else []
            mode = "lasting" if trial.failures == LASTING else f"at call {trial.passes + 1}"
            report(f"{trial.site}, {trial.error} {mode}", {
                key: value for key, value in broken.items() if not is_exempt(kind, trial, key)})
            # A lasting fault that has fired once was also a single fault.
            if set(broken) - {"exit"} or (kind.depth == 1 and stage.injector.fired <= 1):
                done.add(trial.site)
            # The cache waits twice as long after each failure of its disk.
            if set(broken) - UNNAMED or "out of service" in stage.evidence:
                report(f"the restart after {trial.site}", stage.finish())
                stage = None
        if stage:
            report("the stop", stage.finish())
    finally:
        if stage:
            stage.close()
    return fired, findings


def sweep(build, scenes, seed, select):
    """`select(scene, sites)` returns those to fail. Returns the sites that have failed, those that
    no scene reaches, and the findings."""
    existing = {site for sites in sites_of(build).values() for _, site in sites
                if ERRORS[site.call]}
    if not existing:
        raise unittest.SkipTest("the sweep needs x86-64 programs with line tables")
    with concurrent.futures.ProcessPoolExecutor(LANES, multiprocessing.get_context("fork"),
                                                die_with_parent) as pool:
        reached, jobs = set(), []
        for kind, calls in zip(scenes, pool.map(functools.partial(explore, build), scenes)):
            sites = select(kind, sorted(site for site in calls if site not in reached
                                        or re.search(kind.shared, site.label)))
            reached |= set(calls)
            for at in range(0, len(sites), SITES_PER_NODE):
                jobs.append(pool.submit(run_trials, build, kind, [
                    trial for site in sites[at:at + SITES_PER_NODE]
                    for trial in trials_of(kind, site, calls[site], seed)]))
        fired = [trial for job in jobs for trial in job.result()[0]]
    failed = {trial.site for trial in fired}
    print(f"\n{len(scenes)} scenes reach {len(reached)} of the {len(existing)} call sites.",
          f"{len(fired)} trials have failed {len(failed)} sites, with seed {seed}.",
          file=sys.stderr)
    return failed, existing - reached, [finding for job in jobs for finding in job.result()[1]]
