"""Wrong wall clocks for single processes."""

import os
import struct
import time

import harness

DAY = 86400
BEHIND, AHEAD = -400 * DAY, 40 * 365 * DAY
UNSET = 1 - int(time.time())  # 1970, below the machine's uptime


class Clock:
    """The clock of the processes that run `under` it."""

    def __init__(self, path, seconds=0):
        self.path = path
        library = os.path.join(harness.BUILD, "tests/smoke/libshift_clock.so")
        self.under = ["env", f"LD_PRELOAD={library}", f"WEIR_CLOCK_SHIFT={path}"]
        self.shift(seconds)

    def shift(self, seconds):
        """Sets its distance from the true time."""
        with open(os.open(self.path, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as file:
            file.write(struct.pack("q", seconds))
