"""Statistics of paired measurements: two programs, measured in the same rounds. No I/O."""

import math
from statistics import median
from typing import NamedTuple


class Ratio(NamedTuple):
    """The median of the rounds' ratios, and its 95 % confidence interval."""
    median: float
    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.median:.2f} [{self.low:.2f}, {self.high:.2f}]"


def ratio(values: list[float], base: list[float]) -> Ratio:
    """The interval is that of the sign test, which assumes no distribution. Fewer than six rounds
    have no such interval, and give their whole range."""
    ratios = sorted(value / each for value, each in zip(values, base))
    count, dropped = len(ratios), 0
    while 40 * sum(math.comb(count, below) for below in range(dropped + 2)) <= 2 ** count:
        dropped += 1
    return Ratio(median(ratios), ratios[dropped], ratios[-1 - dropped])


def is_level(peer: Ratio, control: Ratio) -> bool:
    """The control is the same program as the base, so either of the two could be the faster one.
    Its spread is therefore the far end of its interval, on both sides of 1."""
    spread = max(control.high, 1 / control.low)
    return 1 / spread <= peer.median <= spread
