"""Three nodes serve a stored error page, while an operator replaces it through each node in turn
and restarts a control plane. A client must never get an older page than the last committed one."""

import http.client
import json
import pathlib
import time

from cluster import Repeater
from operations import Node, site_of, start_cluster
from rig import Row
from streams import PLAIN

ROUND_SECONDS = 3
BULK_BYTES = 1 << 20  # of a second file, which takes several chunks


def put(node, version):
    bulk = pathlib.Path(node.folder, "bulk")
    bulk.write_text(str(version).ljust(BULK_BYTES), encoding="ascii")
    node.ctl("file", "put", "page.html=-", str(bulk), text=str(version))


def start(nodes):
    first = nodes[0]
    config = site_of(nodes, {"name": "all", "files": {"root": first.folder}})
    start_cluster(nodes, config)
    put(first, 0)
    config["routes"][0]["error-pages"] = [{"status": [404], "file": "store://page.html"}]
    config["routes"][0]["response-headers"] = [{"name": "Key", "value": "SECRET"}]
    pathlib.Path(first.folder, "key").write_text("secret\n", encoding="ascii")
    site = pathlib.Path(first.folder, "site.yaml")
    site.write_text(json.dumps(config).replace('"SECRET"', "!file key"), encoding="ascii")
    first.ctl("config", "commit", "-", text=f"include: {site}")


def request_pages(connections, committed):
    began = time.monotonic()
    for connection in connections:
        connection.request("GET", "/none")
        response = connection.getresponse()
        version = int(response.read())
        assert response.getheader("Key") == "secret"
        assert version >= committed, f"{connection.host} serves {version} after {committed}"
    return time.monotonic() - began


def run(soak):
    machine = soak.lab.namespace("machine")
    nodes = [Node(machine, name, number) for number, name in enumerate("abc", 1)]
    start(nodes)
    watch = soak.watch(lambda: [nodes[0].control.pid, nodes[0].plane.pid])
    connections = [http.client.HTTPConnection(node.host, PLAIN, 30) for node in nodes]
    committed = 0
    with machine.entered():
        load = Repeater(lambda: request_pages(connections, committed), 0.05, connections)
    rounds = max(1, round(soak.seconds / ROUND_SECONDS))
    soak.begin()
    try:
        for version in range(1, rounds + 1):
            soak.at(version / rounds)
            if version % 10 == 0:
                soak.say("kill and restart a control plane")
                nodes[-1].control.kill()
                nodes[-1].start_control()
            put(nodes[version % len(nodes)], version)
            committed = version
            assert nodes[0].ask("config", "commit", nodes[0].file)["outcome"] == "unchanged"
        watch.judge()
    finally:
        load.end()
    soak.report(Row("stored-pages", len(nodes), len(load.done), latencies=load.done), watch)
    for process in (each for node in nodes for each in (node.control, node.plane)):
        assert process.stop() == 0, process.said()
