"""A cluster of control planes on loopback."""
# mypy: allow-untyped-calls

import random
from typing import Any

from cluster import Cluster  # type: ignore[import]
from kit.rig import Rig


def start_cluster(rig: Rig, nodes: int, *options: str) -> Any:
    """The nodes use the default ports, so each cluster gets addresses of its own."""
    generator = random.SystemRandom()
    network = f"127.{generator.randrange(1, 255)}.{generator.randrange(1, 255)}"
    return Cluster(rig.build, lambda name, command: rig.lab.start(name, [*command, *options]),
                   rig.lab.folder, nodes, network)
