"""Clients that verify the certificate, while ACME certificates last for only half a minute."""

import collections
import functools
import http.client
import threading
import time

import acme_ca
from cluster import Cluster, in_namespace
from lab import wait_until
from rig import Row

NAME = "example.com"
LIFETIME_S = 30
CLIENTS, PAUSE_S = 5, 0.2


def repeat(soak, step, row):
    while (began := time.monotonic()) < soak.began + soak.seconds:
        try:
            step()
            row.latencies.append(time.monotonic() - began)
        except (OSError, http.client.HTTPException, AssertionError) as error:
            row.errors[repr(error)] += 1
        time.sleep(PAUSE_S)


def run(soak):
    here = soak.lab.namespace("acme")
    with here.entered():
        ca = acme_ca.Ca(here, lifetime_s=LIFETIME_S)
        config = acme_ca.site({**ca.settings, "storage": soak.lab.path("storage")},
                              site={"domains": [NAME]})
        config["stream"]["cores"] = soak.cores
        (member,) = Cluster(soak.build, in_namespace(here), soak.lab.folder, 1).members
        member.write(config)
        member.start_plane("--name", member.name)
        serials = {wait_until(lambda: ca.trusted(NAME), 30, "the first certificate")}
        watch = soak.watch(lambda: [member.plane.pid, member.control.pid])
        new, kept = (Row(name, CLIENTS, 0, collections.Counter())
                     for name in ("acme-handshakes", "acme-keep-alive"))
        connections = [ca.connect(NAME) for _ in range(CLIENTS)]
        steps = [(lambda: serials.add(ca.visit(NAME)), new)] * CLIENTS
        steps += [(functools.partial(acme_ca.get_page, each), kept) for each in connections]
        threads = [threading.Thread(target=repeat, args=(soak, *each)) for each in steps]
        soak.begin()
        for thread in threads:
            thread.start()
    soak.at(1)
    watch.judge()
    for thread in threads:
        thread.join()
    for each in (*connections, ca):
        each.close()
    soak.say(f"clients have seen {len(serials)} certificates")
    for row in (new, kept):
        row.done = len(row.latencies)
        soak.report(row, watch)
    member.end_control()
    member.plane.assert_clean_end()
