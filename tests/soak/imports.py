"""Compares imported configurations with their originals. The seeds depend only on the length of
the turn, so a verdict can be repeated. WEIR_SEED selects another first one."""

import collections
import importlib
import os

from differential.runner import DIALECTS, Failure, Runner
from rig import Row

FIRST_SEED = 1000  # the gate runs the lowest ones
SECONDS_PER_SEED = 5


def run(soak):
    runners = [Runner(soak.lab, soak.build, importlib.import_module(f"differential.{name}"))
               for name in DIALECTS]
    errors = {runner: collections.Counter() for runner in runners}
    watch = soak.watch(lambda: [each.pid for each in soak.lab.processes[-1:]])
    first = int(os.environ.get("WEIR_SEED", FIRST_SEED))
    seeds = range(first, first + max(1, int(soak.seconds / SECONDS_PER_SEED)))
    soak.begin()
    for seed in seeds:
        for runner in runners:
            try:
                runner.run_seed(seed)
            except Failure as failure:
                errors[runner][str(failure)] += 1
    soak.say(f"ran the seeds {first} to {seeds[-1]}")
    for runner in runners:
        runner.close()
        soak.say(str(runner))
        soak.report(Row(f"import-{runner.dialect.NAME}", 1, runner.counts["requests"],
                        errors[runner]), watch)
