"""Sends the same seeded requests to Apache Kafka and to Weir, and compares the responses.

The program in franz/ prints each difference as `STEP: API.FIELD: Kafka VALUE, Weir VALUE # SCENE`.
WEIR_SEED=N,... selects other seeds.
"""

import os
import re
import subprocess
import unittest

import apache
import harness
from broker import BROKER, BrokerTest
from streams import HOST

SOURCE = apache.HERE / "franz"
PROGRAM = apache.BUILD / "franz"
DOCS = apache.HERE.parent.parent / "docs"
SEEDS = os.environ.get("WEIR_SEED", "1,2,3").split(",")
KAFKA_SETTINGS = {"controller.quorum.append.linger.ms": 0, "group.coordinator.append.linger.ms": 0,
                  # Kafka must not compact while Weir waits for a full segment.
                  "log.cleaner.enable": "false"}

# The accepted differences: for each page of the manual, its words and the lines that they explain.
ACCEPTED = {
}
PATTERNS = [pattern for page in ACCEPTED.values() for each in page.values() for pattern in each]


def go(*args):
    return subprocess.run(args, cwd=SOURCE, check=True, stdout=subprocess.PIPE, text=True).stdout


class Sources(unittest.TestCase):
    def test_the_go_program_is_formatted_and_vetted(self):
        self.assertEqual("", go("gofmt", "-l", "."))
        go("go", "vet", ".")

    def test_the_manual_names_each_accepted_difference(self):
        for page, differences in ACCEPTED.items():
            text = " ".join((DOCS / page).read_text("utf-8").split())
            self.assertEqual([], [words for words in differences if words not in text], page)


class Franz(BrokerTest):
    @classmethod
    def build(cls):
        super().build()
        go("go", "build", "-buildvcs=false", "-o", PROGRAM, ".")

    def franz(self, *args):
        return self.here.run(str(PROGRAM), *args, timeout=600).stdout.splitlines()

    def test_the_ordinary_client_produces_consumes_and_commits_transactions(self):
        self.start_broker()
        self.assertEqual(["300 invoices"], self.franz("client", BROKER))

    def test_only_the_accepted_differences_occur(self):
        kafka = self.enterContext(apache.Cluster(
            self.lab.folder, [apache.Node(HOST, 19092, 19093)], settings=KAFKA_SETTINGS,
            prefix=self.here.command()))
        differences = []
        for seed in SEEDS:
            with self.subTest(seed=seed):
                weir = self.start_broker(self.lab.path(f"{seed}.log"), size="1GiB",
                                         **{"create-topics": 1})
                try:
                    *lines, summary = self.franz("compare", kafka.bootstrap, BROKER, seed)
                finally:
                    harness.assert_clean_end(weir)
                print(summary)
                differences += lines
        unknown = [line for line in differences
                   if not any(re.match(pattern, line) for pattern in PATTERNS)]
        self.assertFalse(unknown, "\n" + "\n".join(unknown[:100]))
        # Some differences need a certain version of a request, which other seeds may not choose.
        if "WEIR_SEED" not in os.environ:
            gone = [pattern for pattern in PATTERNS
                    if not any(re.match(pattern, line) for line in differences)]
            self.assertEqual([], gone, "remove these from the table and from the manual")


if __name__ == "__main__":
    harness.main()
