"""Layers: a module includes only modules of lower layers.

Add a new module here first.
"""

import re

from tree import Problem

GROUND = "ground"
DATA = "dataplane"
CONTROL = "controlplane"
MEMBER = "member"

# room: (tower, floor). The towers stand on the ground and never include each other.
ROOMS = {
    "base": (GROUND, 0),
    "base/balance": (GROUND, 1),
    "base/config": (GROUND, 1.5),
    "base/eviction": (GROUND, 1),
    "base/ipc": (GROUND, 1),
    "base/keys": (GROUND, 1),
    "base/regex": (GROUND, 1),
    "base/resolver": (GROUND, 1),
    "base/ring": (GROUND, 1),
    "base/monitor": (GROUND, 2),
    "base/placement": (GROUND, 2),
    "base/transport": (GROUND, 2),

    "storage/device": (DATA, 1),
    "storage/record": (DATA, 1),
    "storage/log/format": (DATA, 2.0),
    "storage/log/journal": (DATA, 2.1),
    "storage/log/partitions": (DATA, 2.2),
    "storage/log/maintenance": (DATA, 2.3),
    "storage/log": (DATA, 2.4),
    "storage/kafka": (DATA, 3),
    "storage/kafka/admin": (DATA, 2.9),
    "storage/kafka/data": (DATA, 2.9),
    "storage/kafka/transactions": (DATA, 2.8),
    "storage/kafka/groups": (DATA, 2.7),
    "storage/kafka/request": (DATA, 2.6),
    "storage/kafka/topics": (DATA, 2.5),
    "storage/kafka/protocol": (DATA, 2.5),
    "storage/transfer": (DATA, 4),
    "dataplane/listen": (DATA, 3),
    "dataplane/log": (DATA, 5),
    "dataplane/balance": (DATA, 3),
    "dataplane/resilience": (DATA, 3),
    "dataplane/limit": (DATA, 3),
    "dataplane/stream/filter/waf/engine/decode": (DATA, 3),
    "dataplane/regex": (DATA, 3),
    "dataplane/cache/disk": (DATA, 3),
    "dataplane/cache": (DATA, 4),
    "dataplane/stream/filter/waf/engine": (DATA, 4),
    "dataplane/ban": (DATA, 4),
    "dataplane/packet/wire": (DATA, 5),
    "dataplane/packet/port": (DATA, 5),
    "dataplane/packet/flow": (DATA, 5),
    "dataplane/packet/access": (DATA, 5),
    "dataplane/packet/local": (DATA, 5),
    "dataplane/packet/route": (DATA, 5),
    "dataplane/packet/steer": (DATA, 5),
    "dataplane/packet/trace": (DATA, 5),
    "dataplane/packet/tables": (DATA, 6),
    "dataplane/packet/context": (DATA, 7),
    "dataplane/packet/parts/lifetime": (DATA, 8),
    "dataplane/packet/parts/ban": (DATA, 8),
    "dataplane/packet/parts/observe": (DATA, 8),
    "dataplane/packet/parts/select": (DATA, 9),
    "dataplane/packet/parts/nat": (DATA, 9),
    "dataplane/packet/parts/limit": (DATA, 10),
    "dataplane/packet/parts/forward": (DATA, 11),
    "dataplane/packet/parts/track": (DATA, 11),
    "dataplane/packet/parts/admission": (DATA, 12),
    "dataplane/packet/parts/host": (DATA, 12),
    "dataplane/packet/parts/sync": (DATA, 13),
    "dataplane/packet/parts/quic": (DATA, 13),
    "dataplane/packet/parts/fragment": (DATA, 13),
    "dataplane/packet/parts/icmp": (DATA, 14),
    "dataplane/packet/parts/syn_proxy": (DATA, 14),
    "dataplane/packet/parts/ending": (DATA, 15),
    "dataplane/packet/stage": (DATA, 16),
    "dataplane/discovery": (DATA, 6),
    "dataplane/bgp": (DATA, 6),
    "dataplane/sync": (DATA, 14),
    "dataplane/vrrp": (DATA, 6),
    "dataplane/stream/features": (DATA, 6),
    "dataplane/stream/http": (DATA, 6),
    "dataplane/stream/http1": (DATA, 7),
    "dataplane/stream/http2": (DATA, 7),
    "dataplane/stream/http3": (DATA, 10),
    "dataplane/stream/proxy/postgres/messages": (DATA, 6),
    "dataplane/stream/route": (DATA, 7),
    "dataplane/stream/cache/rules": (DATA, 7),
    "dataplane/stream/filter/auth/credentials": (DATA, 7),
    "dataplane/stream/body/esi/parser": (DATA, 7),
    "dataplane/stream/body/replace/matcher": (DATA, 7),
    "dataplane/stream/observe": (DATA, 7),
    "dataplane/stream/filter/rate_limit/limiter": (DATA, 8),
    "dataplane/stream/compress": (DATA, 8),
    "dataplane/stream/filter/tracing/export": (DATA, 8),
    "dataplane/stream/upstream": (DATA, 8),
    "dataplane/stream/filter": (DATA, 9),
    "dataplane/stream/exchange": (DATA, 10),
    "dataplane/stream/body": (DATA, 10.3),
    "dataplane/stream/forward": (DATA, 10.6),
    "dataplane/stream/files": (DATA, 11),
    "dataplane/stream/cache": (DATA, 11),
    "dataplane/stream/proxy": (DATA, 12),
    "dataplane/stream/worker": (DATA, 13),
    "dataplane/packet/worker": (DATA, 17),
    "dataplane/daemon": (DATA, 18),

    "controlplane/cluster": (CONTROL, 2),
    "controlplane/metrics": (CONTROL, 2),
    "controlplane/simulator": (CONTROL, 2),
    "controlplane/import": (CONTROL, 2),
    "controlplane/doctor": (CONTROL, 2),
    "controlplane/health": (CONTROL, 3),
    "controlplane/rights": (CONTROL, 3),
    "controlplane/commit": (CONTROL, 3),
    "controlplane/drain": (CONTROL, 3),
    "controlplane/acme": (CONTROL, 3),
    "controlplane/ban": (CONTROL, 3),
    "controlplane/purge": (CONTROL, 3),
    "controlplane/coordination": (CONTROL, 3),
    "controlplane/api": (CONTROL, 4),
    "controlplane/store": (CONTROL, 4),
    "controlplane/cli": (CONTROL, 5),
    "controlplane/web": (CONTROL, 5),
    "controlplane/daemon": (CONTROL, 6),

    "member": (MEMBER, 2),
}

# Modules whose files are sorted into subdirectories. One meson.build builds each of them.
WITH_SUBDIRECTORIES = ("base/config", "controlplane/cli", "dataplane/packet/stage",
                       "controlplane/import", "dataplane/stream/exchange", "dataplane/stream/body",
                       "dataplane/stream/filter", "dataplane/stream/proxy",
                       "dataplane/packet/worker", "controlplane/health", "dataplane/daemon",
                       "controlplane/daemon", "base/transport")
# The subdirectories that belong to the module "base". Its others are modules of their own.
BASE_LIBRARY = ("base/bytes", "base/containers", "base/hash", "base/os", "base/stats", "base/wire")

# Folders that may look into every room, and into which no room looks.
OUTSIDE = ("tests", "bench")

# This table includes the declarations of features in any layer.
FEATURE_TABLE = "dataplane/stream/features/features.h"
DECLARATIONS = "/declarations.h"

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^">]+)[">]')


def room_of(path):
    """The room of a file: the longest room whose folder holds it, or None."""
    folder = path.rsplit("/", 1)[0]
    if folder in ROOMS:
        return folder
    if folder in BASE_LIBRARY:
        return "base"
    return next((module for module in WITH_SUBDIRECTORIES if path.startswith(module + "/")), None)


def includes(text):
    for line, content in enumerate(text.split("\n"), start=1):
        match = INCLUDE.match(content)
        if match:
            yield line, match.group(1), match.group(2)


def forbidden(source, target):
    """Why room `source` may not include room `target`, or None."""
    if source == target:
        return None
    for one, other in (("dataplane/packet/", "dataplane/stream/"),
                       ("dataplane/stream/", "dataplane/packet/")):
        if source.startswith(one) and target.startswith(other):
            return "packet and stream never include each other"
    (tower, floor), (target_tower, target_floor) = ROOMS[source], ROOMS[target]
    if target_tower == GROUND and tower != GROUND:
        return None
    if tower != target_tower:
        return f"{source} ({tower}) and {target} ({target_tower}) are in different subsystems"
    if target_floor == floor:
        return f"{source} and {target} are in the same layer ({floor})"
    if target_floor > floor:
        return f"{target} (layer {target_floor}) is above {source} (layer {floor})"
    return None


def check(tree):
    """Every #include against the table, and every folder with C against the list of rooms."""
    problems = []
    for path in tree.c_files():
        top = path.split("/", 1)[0]
        room = room_of(path)
        if room is None and top not in OUTSIDE:
            problems.append(Problem(path, 1, "this directory is not a module: add it to "
                                             "tests/tidy/floors.py"))
            continue
        for line, _, included in includes(tree.texts[path]):
            if path.endswith(DECLARATIONS) and tree.has(included):
                problems.append(Problem(path, line, "a feature's declarations include nothing "
                                                    "of Weir"))
            if not tree.has(included) or (path == FEATURE_TABLE and
                                          included.endswith(DECLARATIONS)):
                continue
            message = judge(room, included)
            if message:
                problems.append(Problem(path, line, message))
    return problems


def judge(room, included):
    target = room_of(included)
    if included.endswith("_priv.h") and room != target:
        # Tests may look inside the room they mirror; no other room may.
        return None if room is None else f"{included} is private to {target}"
    if room is None:
        return None
    if included.split("/", 1)[0] in OUTSIDE:
        return f"{room} may not include {included}: modules do not use tests or benchmarks"
    return forbidden(room, target) if target else None
