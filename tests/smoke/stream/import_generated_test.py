"""Generated configurations run in nginx or HAProxy, and after the import in Weir.

WEIR_SEEDS=17 or 100-199 selects other seeds. WEIR_TESTED names a build whose programs run in place
of this one's. WEIR_KEEP names a directory for the files of failing seeds, and also prints why a
configuration is refused or not imported whole."""

import importlib
import os
from unittest import mock

import harness
from differential import nginx
from differential.runner import DIALECTS, Failure, Runner
from differential.traffic import Port, Request


class Generated(harness.LabTest):
    def compare(self, name):
        dialect = importlib.import_module(f"differential.{name}")
        runner = Runner(self.lab, harness.BUILD, dialect, os.environ.get("WEIR_TESTED"))
        self.addCleanup(runner.close)
        self.maxDiff, failed = None, []
        chosen = [int(each) for each in os.environ.get("WEIR_SEEDS", "").split("-") if each]
        for seed in range(chosen[0], chosen[-1] + 1) if chosen else range(dialect.SEEDS):
            try:
                runner.run_seed(seed)
            except Failure as failure:
                failed.append(seed)
                print(failure, flush=True)
        print(runner)
        self.assertEqual([], failed, "these seeds have failed")
        if not chosen:
            self.assertEqual([], runner.gaps())
            self.assertEqual([], runner.uncovered(), "these forms were not compared, even alone")

    def test_documented_differences_also_apply_behind_auth_request(self):
        def generate(draw, folder):
            site = nginx.Site(draw, folder)
            site.visit("/a/")
            server = site.server("a.test").add("auth_request /auth")
            server.open("location /a/", "location").add("index none", "autoindex on")
            server.open("location /b/", "location").add("index index.php")
            site.case.count = 0
            site.case.requests = [
                Request(Port(80), method, target, "a.test", [("X-Pass", "1")], "127.0.0.1", "")
                for method in ("GET", "POST", "OPTIONS") for target in ("/a/none", "/a/", "/b/")]
            return site.finish()

        runner = Runner(self.lab, harness.BUILD, nginx, os.environ.get("WEIR_TESTED"))
        self.addCleanup(runner.close)
        with mock.patch.object(nginx, "generate", generate):
            runner.run_case(0, runner.minimal([]))
        self.assertEqual(1, runner.counts[0], "it was not imported whole")


for program in DIALECTS:
    setattr(Generated, f"test_{program}", lambda self, name=program: self.compare(name))

if __name__ == "__main__":
    harness.main()
