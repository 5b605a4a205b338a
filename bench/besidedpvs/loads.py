"""The loads of bench/beside-dpvs. Each returns the median of its slices, in nanoseconds."""

from statistics import median

from balancers import CAPACITY, Balancer, Slice
from lab import LabError  # type: ignore[import]

# The server's data ends the segments to which FullNAT adds the client's address.
OPEN = "SsADdA"
CONNECTION = "SsADdFfA"
ESTABLISHED_PACKETS = 1_000_000
NEW_FLOWS = CAPACITY // 2
# Weir keeps embryonic flows in an eighth of its table, and would take more for a flood.
NEW_FLOWS_WEIR_CAPACITY = 16 * NEW_FLOWS
CONNECTION_RATE = 100_000
CONNECTION_SECONDS = 4


def ns_per_packet(slices: list[Slice]) -> float:
    return median(each.ns / each.packets for each in slices)


def create_flows(balancer: Balancer, script: str, count: int, rate: int = 0) -> list[Slice]:
    """A balancer that forwards a connection without a flow would do less than its peer."""
    balancer.warm_up(OPEN)
    before = balancer.flows_created()
    slices = balancer.play(script, count, rate)
    after = balancer.flows_created()
    if before is not None and after is not None and after - before != count:
        raise LabError(f"{balancer.name} created {after - before} flows for {count} connections")
    return slices


def established(balancer: Balancer, flows: int) -> float:
    """Per packet, of flows in random order."""
    create_flows(balancer, OPEN, flows)
    return ns_per_packet(balancer.play("D", ESTABLISHED_PACKETS))


def new_flows(balancer: Balancer) -> float:
    """Per SYN. No flow expires."""
    return ns_per_packet(create_flows(balancer, "S", NEW_FLOWS))


def segments_per_connection(forward: str) -> int:
    """The server's segments pass the balancer only in the NAT modes."""
    return sum(step.isupper() or "nat" in forward for step in CONNECTION)


def connections(balancer: Balancer) -> float:
    """Per connection. Only the last quarter counts. By then there have been more connections than
    the table holds, so each one also pays for the removal of an old one."""
    slices = create_flows(balancer, CONNECTION, CONNECTION_RATE * CONNECTION_SECONDS,
                          CONNECTION_RATE)
    return segments_per_connection(balancer.forward) * ns_per_packet(slices[len(slices) * 3 // 4:])
