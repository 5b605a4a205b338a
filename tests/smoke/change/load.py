"""A load keeps some features busy from a thread of its own, and proves that they work."""

import contextlib
import http.client
import sys
import threading
import time
import traceback

from lab import PATIENCE, wait_until
from streams import HOST

PLAIN, SECURE = 80, 443
SECONDS = 60
TIMEOUT_SECONDS = SECONDS * PATIENCE
# The outcomes of a step.
WORKS, NO_EFFECT, LOST, WRONG = "works", "no effect", "lost", "wrong"


def exchange(connection, path, headers=None, body=None):
    """Sends a GET, or a POST with `body`. http.client never repeats a request, so a connection
    that closes too early is an error. Returns the response, which has its `body`."""
    connection.request("GET" if body is None else "POST", path, body, headers or {})
    response = connection.getresponse()
    response.body = response.read()
    assert response.status < 500, f"{path}: {response.status} {response.body[:200]}"
    return response


def request(path, headers=None, body=None, source=HOST):
    """Like exchange(), on a new connection."""
    connection = http.client.HTTPConnection(HOST, PLAIN, TIMEOUT_SECONDS, (source, 0))
    with contextlib.closing(connection):
        return exchange(connection, path, headers, body)


def add(config, section, *items):
    config.setdefault(section, []).extend(items)


class Load:
    """A subclass defines `covers`, step(), and the other hooks that it needs. All of them run in
    the node's namespace."""
    covers = ""  # entries of tables.py, with spaces between them
    pause = 0.4  # seconds between two steps
    removal = NO_EFFECT  # what a step sees after a reload has removed the feature
    is_new = False  # the last release lacks the feature
    refetches = False  # a removal deletes what only a peer can give back

    def __init__(self, scene):
        self.scene, self.node, self.peers = scene, scene.node, scene.peers
        self.name = type(self).__name__.lower()
        self.is_enabled, self.excused = True, set()
        self.outcomes, self.faults = [], []
        self.stops, self.lock = threading.Event(), threading.Lock()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def configure(self, config):
        """Adds to the configuration. Without `is_enabled`, it omits what a reload can remove."""

    def prepare(self):
        """Creates the state that every change must keep."""

    def step(self):
        """Does a little work. Returns whether the feature had its effect. OSError and
        HTTPException mean a lost request, and any other exception a wrong result."""
        raise NotImplementedError

    def before(self, step):
        """Runs with "begin" before a relayed upgrade, and then while the relay holds each message.
        A load can thus be busiest at one step."""

    def verify(self):
        """Runs after each change, once the old processes are gone. Checks that the state has
        arrived, and that work in the background makes progress."""

    def close(self):
        """Closes the connections that last longer than a step."""

    def route(self, config, **keys):
        """Adds the route /NAME/ to the origin. It has `keys` while the load is enabled."""
        add(config, "routes", {"name": self.name, "paths": [f"/{self.name}/*"], "backend": "app",
                               **(keys if self.is_enabled else {})})

    def run(self):
        while not self.stops.wait(self.pause):
            with self.lock:
                excused, details, began = set(self.excused), "", time.monotonic()
                try:
                    outcome = WORKS if self.step() else NO_EFFECT
                except (OSError, http.client.HTTPException) as error:
                    outcome, details = LOST, repr(error)
                except Exception:
                    outcome, details = WRONG, traceback.format_exc()
                if outcome not in {WORKS, *excused, *self.excused}:
                    self.faults.append(f"{self.name}, {self.scene.event}: {outcome} {details}")
                self.outcomes.append(outcome)
                if (seconds := time.monotonic() - began) > SECONDS / 2:
                    print(f"{self.name}: {seconds:.0f} s, {outcome} {details}", file=sys.stderr)
        self.close()

    def wait_for(self, outcome, since):
        """Waits for a step with this outcome, which began after `since` steps had ended."""
        wait_until(lambda: outcome in self.outcomes[since + 1:] or self.faults, SECONDS,
                   f"the outcome `{outcome}` of the load {self.name}")
