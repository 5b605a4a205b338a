"""A flood of spoofed SYNs, with and without SYN cookies."""

from kit.model import Bars, Exercise, Result
from kit.packets import CYCLES, Forwarder
from kit.rig import Rig

FORWARDED = "packets to the server"


def measure(rig: Rig, value: str) -> Result:
    forwarder = Forwarder(rig, "nat", vip={"protocol": "tcp", "syn-proxy": value})
    figures = forwarder.saturate(32, "--profile", "syn-flood")
    worker = forwarder.worker()
    proxies = forwarder.plane.ask("show", "syn-proxy")["vips"]
    # The port's counter would include Weir's own ARP packets.
    servers = forwarder.plane.ask("show", "pools")["pools"][0]["members"]
    return Result({FORWARDED: sum(server["packets"] for server in servers),
                   "cookies": sum(vip["cookies_sent"] for vip in proxies),
                   "table entries": worker["flows"], CYCLES: figures[CYCLES]})


EXERCISE = Exercise(
    question="Where does a SYN flood hurt, and what do cookies change?",
    setting="syn-proxy",
    values=("off", "under-attack", "always"),
    measure=measure,
    claims={
        "with `always`, no SYN reaches the server or the table": lambda table:
            table.at("always", FORWARDED) == table.at("always", "table entries") == 0,
        "`under-attack` passes less than 1 % of the flood": lambda table:
            0 < table.at("under-attack", FORWARDED) < table.at("off", FORWARDED) / 100},
    panels=(Bars((FORWARDED,)), Bars((CYCLES,))))
