"""Each incident raises its alert, and the command in that alert's text names the party and the
cause. Healthy oddities raise nothing."""

import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import signal
import socket
import ssl
import struct
import threading
import time

import broker
import harness
from certificates import backdate
from clocks import UNSET, Clock
from cluster import Cluster, in_namespace
from incidents import BAD, GOOD, NOBODY, Scene
from lab import run, wait_until
from members import take_vip
from name_server import NameServer, with_resolv_conf
from networks import OneArm, Routed, address, vip
from plane import TAP, Plane, best_driver
from servers import start_echo, wait_for_listener
from streams import HOST, backend, request_once

QUICK = {"slow-threshold": "50ms"}
PATIENT = {"slow-threshold": "3s"}  # a busy machine does not take that long by itself
TOO_LONG_S = 3.2
RESET = struct.pack("ii", 1, 0)
ED25519_KEY = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"  # RFC 8037 appendix A.2


def incident(alert, output):
    """`output` is a pattern for a line of what the alert's command prints."""
    def decorate(stage):
        def test(self):
            scene = Scene(self)
            stage(scene)
            wait_until(lambda: alert in scene.alerts(), 60, alert)
            printed = scene.follow(alert)
            self.assertTrue(re.search(output, printed), printed)
        return test
    return decorate


def oddity(stage):
    """The stage returns False if the oddity happens only once."""
    def test(self):
        scene = Scene(self)
        lasts = stage(scene) is not False
        wait_until(lambda: not scene.plane.ask("show", "connections")["connections"], 30,
                   "the end of all requests")
        self.assertEqual(set(), scene.alerts(lasts))
    return test


def failure(party, phase, cause, rest=""):
    return rf"\n *\d+ .*\b{party} +{phase} +{cause} .*{rest}"


def at(*addresses, **more):
    return {"servers": [{"name": f"s{i}", "address": address}
                        for i, address in enumerate(addresses, 1)], **more}


def fails(path, app, alert, *output):
    def stage(scene):
        scene.start(app)
        scene.get(path)
    return incident(alert, failure(*output))(stage)


def expired(scene, name):
    pair = scene.authority.issue(name)
    backdate(pair, 60, ends_days_earlier=40, signer=scene.authority.key)
    return pair


def start_with_tls(scene, certificate=None, **tls):
    scene.start(listener={"tls": {"certificates": ["site"], **tls}},
                certificates=[{"name": "site", **(certificate or scene.authority.issue("site"))}])


def keep_alive(scene, count):
    for _ in range(count):
        client = scene.test.enterContext(scene.connect())
        client.sendall(b"GET / HTTP/1.1\r\nHost: site\r\n\r\n")
        client.recv(1)


def discover_by_dns(scene, answers):
    names = NameServer(scene.test, scene.here, itertools.cycle(answers))
    scene.start({"discover": {"dns": "app.test", "port": GOOD, "removal-delay": "1s"}},
                under=with_resolv_conf(scene.lab))
    wait_until(lambda: scene.discovered() == set().union(*answers), 30, "all servers")
    return names


def start_packet_plane(scene, driver):
    network = Routed(scene.lab, members=1)
    config = network.configuration(driver)
    network.serve(config, "web", 80)
    scene.watch(scene.test.plane(network, config, driver))
    return network


def connect_to_vip(scene, network):
    with network.client.entered():
        for _ in range(10):
            client = scene.test.enterContext(socket.socket())
            client.setblocking(False)
            client.connect_ex((network.vip[4], 80))


def flood_a_paused_worker(scene, driver):
    network = start_packet_plane(scene, driver)

    def counted():
        port = scene.plane.ask("show", "ports")["ports"][0]
        return port["rx_packets"] + port["rx_missed"]
    before = counted()
    mac = scene.plane.ask("show", "ports")["ports"][0]["mac"].replace(":", "")
    with network.client.entered(), socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
        wire.bind((network.client.interfaces()[-1], 0))
        scene.plane.process.signal(signal.SIGSTOP)
        for number in range(10000):
            wire.send(bytes.fromhex(mac + "02000000000188b5") + bytes(46))
            if number % 50 == 0:  # a full veth would drop packets on the sender's side
                time.sleep(0.001)
        scene.plane.process.signal(signal.SIGCONT)
    wait_until(lambda: 9000 <= counted() - before <= 10100, 30, "each packet to be counted once")


def start_redis(scene, *options):
    redis = scene.here.start("redis", "redis-server", "--bind", HOST, "--port", str(NOBODY),
                             "--save", "", "--dir", scene.lab.folder, *options)
    wait_for_listener(scene.here, redis, NOBODY)


def relay_to_redis(scene, **more):
    check = {"check": "tcp", "send": "PING\r\n", "expect": "+PONG", "interval": "200ms"}
    scene.start(backend("app", NOBODY, health=check, **more),
                listener={"protocol": "tcp", "backend": "app"}, routes=[])


def start_full_redis(scene):
    """Another client has the only place."""
    start_redis(scene, "--maxclients", "1")
    with scene.here.entered():
        holder = scene.test.enterContext(socket.create_connection((HOST, NOBODY)))
    holder.sendall(b"PING\r\n")
    scene.test.assertEqual(b"+PONG\r\n", holder.recv(99))


def start_patroni(scene):
    """Returns the primary and the replica. A third backend stands for Redis's Sentinels."""
    def checks(path, **more):
        return {"health": {"check": "http", "path": path, "interval": "200ms", "timeout": "5s"},
                **more}
    nodes = scene.serve(NOBODY), scene.serve(NOBODY + 1)
    nodes[0].statuses = {"/replica": 503, "/vote": 404}
    nodes[1].statuses = {"/primary": 503, "/vote": 404}
    primary = backend("primary", NOBODY, NOBODY + 1, **checks("/primary", balancer="failover"))
    primary["require-health"] = "on"
    primary["servers"][1]["elected-by"] = "votes"
    scene.start(backends=[backend("large", GOOD), backend("app", BAD), primary,
                          backend("replicas", NOBODY, NOBODY + 1, **checks("/replica")),
                          backend("votes", NOBODY, NOBODY + 1, **checks("/vote"))])
    scene.wait_for_metric('weir_server_state.*"down"', 4)
    scene.wait_for_metric("weir_health_server_other_role", 4)
    return nodes


class Incidents(harness.LabTest):
    test_an_application_fails = fails(
        "/status/500", {}, "WeirHighErrorRate", "server", "response", "error-status", "status 500")
    test_a_server_times_out = fails(
        "/hang", {"timeout": "100ms"}, "WeirHighErrorRate", "server", "response", "timeout", "s1")
    test_a_server_speaks_no_http = fails(
        "/garbage", {}, "WeirHighErrorRate", "server", "response", "invalid-response")
    test_responses_break_off = fails("/cut", {}, "WeirServerFailing", "server", "body", "closed")
    test_a_server_has_no_route = fails(
        "/", at("192.0.2.1:80"), "WeirServerFailing", "network", "connect", "unreachable",
        "ENETUNREACH")

    @incident("WeirHighLatency", failure("server", "response", "no-response", "site +app +s1"))
    def test_a_route_hangs(scene):
        scene.start(route=QUICK)
        clients = scene.hang()
        time.sleep(0.3)  # the clients' patience
        for client in clients:
            client.close()

    @incident("WeirHighLatency", failure("server", "response", "slow", "site +app +s2"))
    def test_a_server_is_slow(scene):
        scene.start(backend("app", GOOD, BAD, balancer="round-robin"), QUICK)
        scene.get("/slow/0.1", 6)

    @incident("WeirHighErrorRate", failure("server", "connect", "refused", "site +app +s1"))
    def test_a_small_site_is_dead_beside_a_large_one(scene):
        scene.start(backend("app", NOBODY))
        scene.get("/shop", 100)
        scene.get("/", 2)

    @incident("WeirServerFailing", failure("server", "response", "closed", "app +s2"))
    def test_retries_hide_a_crash_loop(scene):
        scene.start(backend("app", GOOD, BAD, balancer="round-robin"))
        scene.get("/crash", 6)

    @incident("WeirServerFailing", failure("network", "connect", "connect-timeout"))
    def test_a_firewall_drops_the_syn(scene):
        scene.start({"connections": {"connect-timeout": "100ms"}})
        scene.here.run("nft", "add table inet t; add chain inet t c { type filter hook input "
                       f"priority 0; }}; add rule inet t c tcp dport {BAD} drop")
        scene.get("/", 2)

    @incident("WeirServerFailing", failure("server", "handshake", "handshake-timeout"))
    def test_a_server_accepts_and_stays_silent(scene):
        with scene.here.entered():
            scene.test.enterContext(socket.create_server((HOST, NOBODY)))
        scene.start(backend("app", NOBODY, connections={"tls": "on", "connect-timeout": "300ms"}))
        scene.get("/", 2)

    @incident("WeirServerFailing", failure("network", "connect", "unreachable", "EADDRNOTAVAIL"))
    def test_the_host_has_no_ipv6(scene):
        scene.here.silence("lo")
        scene.start(at(f"[::1]:{GOOD}", f"{HOST}:{GOOD}", balancer="round-robin"))
        scene.get("/")

    @incident("WeirHostShortage", failure("host", "connect", "no-ports"))
    def test_local_ports_run_out(scene):
        scene.start()
        late, _ = scene.connect(), scene.test.enterContext(scene.hang(1)[0])
        taken = scene.here.run("ss", "-Htn", "dport", f":{BAD}").stdout.split()[3].split(":")[1]
        scene.here.sysctl(f"net.ipv4.ip_local_port_range={taken} {taken}")
        with late:
            late.sendall(b"GET / HTTP/1.1\r\nHost: site\r\n\r\n")
            late.recv(1)
        scene.here.sysctl("net.ipv4.ip_local_port_range=32768 60999")

    @incident("WeirBudgetNearlyUsed", r"(?s)accept pauses +0\n.*\ndescriptors +1\d\d +1\d\d +256\n")
    def test_descriptors_are_about_to_run_out(scene):
        scene.start(under=["prlimit", "--nofile=256"])
        descriptors = scene.plane.ask("show", "status")["budgets"][0]
        keep_alive(scene, descriptors["budget"] - descriptors["used"] - 8)

    @incident("WeirConnectionLimitReached", "too few file descriptors are left; new clients wait")
    def test_descriptors_run_out(scene):
        scene.start(listener={"limits": {"header-timeout": "1h"}},
                    under=["prlimit", "--nofile=256"])
        for number in range(256):
            scene.test.enterContext(scene.connect(number)).sendall(b"GET / HTTP/1.1\r\n")

    @incident("WeirBackendOverloaded", failure("server", "request", "waited-long", "site +app"))
    def test_the_queue_is_full(scene):
        scene.start({"total-requests": 1, "queue-timeout": "50ms"})
        with scene.hang(1)[0]:
            scene.get("/")

    @incident("WeirHighErrorRate", failure("server", "handshake", "tls", "has expired"))
    def test_a_servers_certificate_has_expired(scene):
        scene.serve(NOBODY, expired(scene, "app"))
        scene.start(backend("app", NOBODY, connections={"tls": "on", "sni": "app",
                                                        "ca-file": scene.authority.file}))
        scene.get("/")

    @incident("WeirClientCertificatesRefused", failure("client", "handshake", "tls", "has expired"))
    def test_a_clients_certificate_has_expired(scene):
        start_with_tls(scene, **{"client-certificate": "required",
                                 "client-ca-file": scene.authority.file})
        scene.visit_with(expired(scene, "partner"))
        scene.plane.process.wait_for_words('why="certificate has expired"')

    @incident("WeirListenerFailing", failure("client", "request", "proxy-header"))
    def test_a_balancer_in_front_sends_no_proxy_header(scene):
        scene.start(listener={"accept-proxy-protocol": [HOST]})
        scene.get("/", 15)

    @incident("WeirListenerFailing", failure("client", "handshake", "tls", "unknown ca"))
    def test_clients_do_not_trust_the_certificate(scene):
        start_with_tls(scene)
        for _ in range(15):
            with scene.connect() as client, scene.test.assertRaises(ssl.SSLError):
                ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(client, server_hostname="site")

    @incident("WeirCertificateExpires", r"\nsite .*expired")
    def test_the_own_certificate_has_expired(scene):
        start_with_tls(scene, expired(scene, "site"))

    @incident("WeirCertificateExpires", r"\n\S+ +expired .*connections.ca-file")
    def test_the_ca_of_the_servers_has_expired(scene):
        scene.start({"connections": {"tls": "on", "ca-file": expired(scene, "old")["chain"]}})

    @incident("WeirServerDown", r"\bs2 .*down .*refused")
    def test_a_server_fails_its_checks(scene):
        scene.start(backend("app", GOOD, NOBODY, health={"check": "tcp", "interval": "100ms"}))

    @incident("WeirServerDown", r"replicas +s2 .*down .*status 503")
    def test_a_replica_has_neither_role(scene):
        start_patroni(scene)[1].statuses["/replica"] = 503

    @incident("WeirServerDown", r"primary +s2 .*down .*refused")
    def test_a_replica_is_gone(scene):
        start_patroni(scene)[1].close()
        scene.wait_for_metric("weir_health_server_other_role", 2)

    @incident("WeirBackendDown", r"\nprimary .*down")
    def test_no_server_is_the_primary(scene):
        start_patroni(scene)[0].statuses["/primary"] = 503

    @incident("WeirBackendDown", r"\napp .*down .*does not resolve")
    def test_a_name_has_no_address(scene):
        scene.start(at("gone.example:80"))

    @incident("WeirNameUnresolved", "app.example does not resolve")
    def test_a_name_stops_resolving(scene):
        hosts = pathlib.Path(scene.lab.path("hosts"))
        hosts.write_text(f"{HOST} app.example\n", encoding="utf-8")
        scene.start(at(f"app.example:{GOOD}"), under=[
            "sh", "-c", f'mount --bind {hosts} /etc/hosts && exec "$@"', "sh"])
        scene.test.assertEqual(set(), scene.alerts())
        hosts.write_text("", encoding="utf-8")

    # c-ares 1.18 does not tell SERVFAIL from an unreachable name server.
    @incident("WeirNameUnresolved",
              "app.test does not resolve: A query failed: .*(an error|general failure)")
    def test_the_name_server_fails(scene):
        names = NameServer(scene.test, scene.here, itertools.repeat([HOST]))
        scene.start(at(f"app.test:{GOOD}"), under=with_resolv_conf(scene.lab))
        scene.wait_for_metric("weir_unresolved_names", 0)
        names.answers = itertools.repeat(None)
        scene.wait_for_metric("weir_unresolved_names", 1)
        scene.test.assertIn("app.test does not resolve", scene.ctl("show", "failures"))

    @incident("WeirDiscoveryStale", r"stale .*\napp: .*No such file")
    def test_discovery_is_stale(scene):
        servers = pathlib.Path(scene.lab.path("servers.yaml"))
        servers.write_text(f"- {{address: {HOST}, port: {GOOD}}}\n", encoding="utf-8")
        scene.start({"discover": {"file": str(servers)}})
        wait_until(lambda: "found" in scene.ctl("show", "discovery"), 30, "the servers")
        servers.unlink()

    @incident("WeirDiscoveryStale", r"stale .*\napp: A query failed")
    def test_a_discovered_name_stops_resolving(scene):
        discover_by_dns(scene, [[HOST]]).answers = itertools.repeat(None)

    @incident("WeirCertificateExpires", r"\n\S+/crl +expiring .*connections.crl-file")
    def test_a_revocation_list_runs_out(scene):
        path = scene.lab.path
        pathlib.Path(path("index")).touch()
        pathlib.Path(path("cnf")).write_text(
            f"[own]\ndatabase = {path('index')}\ndefault_md = sha256\n", encoding="utf-8")

        def issue(hours):
            run(["openssl", "ca", "-config", path("cnf"), "-name", "own", "-gencrl", "-cert",
                 scene.authority.file, "-keyfile", scene.authority.key, "-out", path("crl"),
                 "-crl_lastupdate", "20200101000000Z", "-crlhours", str(hours)])
        issue(999)
        scene.start({"connections": {"tls": "on", "ca-file": scene.authority.file,
                                     "crl-file": path("crl")}})
        scene.test.assertEqual(set(), scene.alerts())
        issue(1)
        scene.plane.reload()
        scene.test.assertRegex(scene.ctl("doctor"), r"/crl expires on")

    @incident("WeirCertificateExpires",
              r"api\S* +expired .*--certificate\n\S+ +valid .*--client-ca-file")
    def test_the_certificate_of_the_api_has_expired(scene):
        pair = expired(scene, "api")
        scene.control_options = ["--certificate", pair["chain"], "--key", pair["key"],
                                 "--client-ca-file", scene.authority.file]
        scene.start()
        wait_until(lambda: scene.plane.ask("show", "certificates")["files"], 30, "the API's file")

    @incident("WeirKeysUnavailable", failure("weir", "request", "unknown-key", "site"))
    def test_keys_rotate_while_they_cannot_be_fetched(scene):
        def encode(value):
            return base64.urlsafe_b64encode(json.dumps(value).encode()).rstrip(b"=").decode()

        def status():
            with scene.here.entered():
                response = request_once("/", {"Authorization": f"Bearer {token}"})
            return response.status, response.getheader("WWW-Authenticate", "").split(" ")[0]
        claims = {"sub": "ada", "aud": "a", "exp": int(time.time()) + 3600}
        token = f"{encode({'alg': 'EdDSA', 'kid': 'new'})}.{encode(claims)}.{'A' * 86}"
        issuer = scene.serve(NOBODY)
        issuer.body = json.dumps({"keys": [
            {"kty": "OKP", "crv": "Ed25519", "kid": "old", "x": ED25519_KEY}]}).encode()
        scene.start(route={"authentication": ["api"]}, authentication=[{"name": "api", "jwt": {
            "jwks-url": f"http://{HOST}:{NOBODY}/keys", "audience": "a", "refresh": "1s"}}])
        wait_until(lambda: status() == (401, "Bearer"), 30, "the keys")
        scene.test.assertNotIn("unknown-key", scene.ctl("show", "failures"))
        scene.wait_for_metric("weir_authentication_keys_failing", 0)
        issuer.statuses["/keys"] = 403
        scene.wait_for_metric("weir_authentication_keys_failing", 1)
        scene.test.assertEqual((401, "Bearer"), status())

    @incident("WeirHighErrorRate", failure("weir", "response", "local-status", "status 503"))
    def test_a_maintenance_page_was_forgotten(scene):
        scene.start(routes=[{"name": "site", "respond": {"status": 503}}])
        scene.get("/")

    @incident("WeirWorkersLate", failure("host", "request", "late-turn"))
    def test_the_workers_lack_cpu_time(scene):
        """A signal stands in for a CPU quota. Handshakes keep the worker from sleeping."""
        def visit():
            with contextlib.suppress(OSError), scene.connect() as plain:
                context.wrap_socket(plain, server_hostname="site").close()

        def is_late():
            visits = [pool.submit(visit) for _ in range(16)]
            while concurrent.futures.wait(visits, 0.002).not_done:
                scene.plane.process.signal(signal.SIGSTOP)
                time.sleep(0.2)
                scene.plane.process.signal(signal.SIGCONT)
            return scene.scrape()['weir_stream_late_seconds_total{plane="stream"}'] >= 4
        start_with_tls(scene)
        scene.is_starved = True
        context = ssl.create_default_context(cafile=scene.authority.file)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            wait_until(lambda: is_late() and "late-turn" in scene.ctl("show", "failures"), 120,
                       "late turns")

    @incident("WeirReloadFailed", r"last reload failed: .*unknown key in routes\[\].error-pages")
    def test_a_reload_fails(scene):
        scene.start()
        scene.config["routes"][0]["error-pages"] = [{"oops": 1}]
        scene.plane.write(scene.config)
        scene.ctl("reload")

    @incident("WeirStateNotStored", r"cannot write the state file .*\.drains: Is a directory")
    def test_a_state_file_cannot_be_written(scene):
        scene.start()
        os.mkdir(scene.plane.socket + ".drains")
        scene.test.assertIn("not stored", scene.ctl("drain", "app", "s1", "--local"))

    @incident("WeirLogUnavailable", "the log is not running: .*No such file")
    def test_an_upgrade_finds_the_disk_of_the_log_gone(scene):
        os.mkdir(scene.lab.path("disk"))
        scene.start(log=broker.configuration(scene.lab.path("disk/log"))["log"])
        os.rename(scene.lab.path("disk"), scene.lab.path("gone"))
        harness.upgrade(scene.test, scene.plane)

    @incident("WeirForwardedTopicLosesRecords", r"central +copy.t +retention.ms +7200000 +3600000")
    def test_a_target_keeps_a_forwarded_topic_for_less_time(scene):
        target = Plane(scene.here, harness.BUILD, broker.configuration(
            scene.lab.path("target.log"), address=f"{HOST}:9093", size="32MiB"), name="target")
        scene.test.addCleanup(harness.assert_clean_end, target.start(resolved=False))
        target.ctl("topic", "create", "copy.t", "--retention", "1h")
        scene.start(log=broker.configuration(scene.lab.path("source.log"), size="32MiB", forward=[{
            "name": "central", "brokers": [f"{HOST}:9093"], "topics": ["t"],
            "topic-prefix": "copy."}])["log"])
        scene.ctl("topic", "create", "t", "--retention", "2h")

    @incident("WeirDataPlaneDown", "data plane is not running")
    def test_the_data_plane_is_gone(scene):
        scene.start()
        scene.plane.stop()

    @incident("WeirCacheDiskFailed", "out of service.*No such file")
    def test_the_disk_of_the_cache_is_gone(scene):
        scene.start(route={"cache": "on"}, cache={
            "memory": "16MiB", "disk": {"path": scene.lab.path("gone/cache"), "size": "16MiB"}})

    @incident("WeirRateLimitStoreFailing", "connection refused")
    def test_the_store_of_rate_limits_is_gone(scene):
        scene.start(route={"rate-limits": ["api"]}, **{
            "rate-limits": [{"name": "api", "rate": "100/m"}],
            "rate-limit-store": {"address": f"{HOST}:{NOBODY}"}})
        scene.get("/")

    @incident("WeirRateLimitStoreFailing", "the store has too many clients")
    def test_the_store_of_rate_limits_has_too_many_clients(scene):
        start_full_redis(scene)
        scene.start(route={"rate-limits": ["api"]}, **{
            "rate-limits": [{"name": "api", "rate": "100/m"}],
            "rate-limit-store": {"address": f"{HOST}:{NOBODY}"}})
        scene.get("/")

    @incident("WeirServerDown", r"\bs1 .*down .*(reset|without the expected reply)")
    def test_a_relayed_redis_has_too_many_clients(scene):
        start_full_redis(scene)
        relay_to_redis(scene)

    @incident("WeirServerDown", r"\bs1 .*down ")
    def test_a_relayed_redis_expects_no_proxy_header(scene):
        start_redis(scene)
        relay_to_redis(scene, connections={"send-proxy-protocol": "on"})

    @incident("WeirClusterDiskFull", "the state disk of this node")
    def test_another_program_fills_the_state_disk(scene):
        disk = pathlib.Path(scene.lab.path("disk"))
        disk.mkdir()
        run(["mount", "-t", "tmpfs", "-o", "size=8m,mode=755", "weir", str(disk)])
        scene.test.addCleanup(run, ["umount", "--lazy", str(disk)])
        scene.state = str(disk / "state")
        scene.start()
        scene.test.assertEqual(set(), scene.alerts())
        scene.test.assertNotIn("disk", scene.ctl("cluster"))
        with scene.test.assertRaises(OSError):
            (disk / "filler").write_bytes(bytes(8 << 20))

    @incident("WeirClusterNoLeader", r"\nm2 .*unreachable")
    def test_the_quorum_is_lost(scene):
        os.mkdir(scene.lab.path("cluster"))
        with scene.here.entered():
            cluster = Cluster(harness.BUILD, in_namespace(scene.here), scene.lab.path("cluster"), 2)
            cluster.agree()
        scene.plane = Plane(scene.here, harness.BUILD, {})
        scene.control, scene.before = cluster.members[0], {}
        cluster.members[1].kill()

    @incident("WeirNodeClockWrong", r"node \S+: its clock is not set")
    def test_a_node_boots_in_1970(scene):
        scene.start()
        scene.control.process.stop()
        scene.control.command[:0] = Clock(scene.lab.path("clock"), UNSET).under
        scene.control.start(scene.here)

    @incident("WeirServerDown", rf"\bs2 .*down .*only VIP {address(3, 101)} fails.*VIP on lo")
    def test_a_server_lacks_a_vip(scene):
        network, driver = OneArm(scene.lab, members=2), best_driver()
        hosts = address(3, 100), address(3, 101)
        config = network.configuration(driver, {"punt": {"interface": "punt0"}})
        config["pools"] = [{"name": "web", "forward": "direct", "members": network.pool_members(),
                            "health": {"check": "tcp", "via-vip": "on", "interval": "500ms"}}]
        config["vips"] = [vip(f"v{i}", host, 80, "tcp", "web") for i, host in enumerate(hosts)]
        for name, member in network.members.items():
            take_vip(member, *(hosts if name == "s1" else hosts[:1]))
            start_echo(member, name, "tcp", 80)
        scene.watch(scene.test.plane(network, config, driver))

    @incident("WeirServerHandshakesFail", r"\nweb +s1 +[1-9]\d* .*\nweb +s2 +0 ")
    def test_a_server_without_checks_lacks_its_vip(scene):
        network, driver = OneArm(scene.lab, members=2), best_driver()
        config = network.configuration(driver)
        config["pools"] = [{"name": "web", "forward": "direct", "members": network.pool_members()}]
        config["vips"] = [vip("web", network.vip[4], 80, "tcp", "web")]
        take_vip(network.members["s1"], network.vip[4])
        start_echo(network.members["s1"], "s1", "tcp", 80)
        scene.watch(scene.test.plane(network, config, driver))
        for _ in range(4):
            connect_to_vip(scene, network)

        def is_counted():
            now, labels = scene.scrape(), '{pool="web",member="s1"}'
            return (2 * now[f"weir_member_handshakes_total{labels}"]
                    > now[f"weir_member_flows_created_total{labels}"])
        wait_until(lambda: time.sleep(1) or is_counted(), 150, "the update of each minute")

    @incident("WeirLinkDown", r"\nfront .*down")
    def test_a_cable_is_pulled(scene):
        network = start_packet_plane(scene, best_driver())
        wire = network.wires[0] + ("-tap" if best_driver() == TAP else "")
        scene.wait_for_metric("weir_port_link_up", 2)
        scene.wait_for_metric(r'weir_member_state.*"active"', 2)
        network.plane.ip("link", "set", wire, "down")

    @incident("WeirVipFailing", failure("server", "-", "no-member", "dropped packets"))
    def test_a_vip_has_no_server(scene):
        network = start_packet_plane(scene, best_driver())
        for pool in scene.plane.ask("show", "pools")["pools"]:
            scene.plane.ctl("drain", pool["name"], "s1", "--local")
        connect_to_vip(scene, network)

    @incident("WeirVipFailing", failure("network", "-", "no-reply", 'vip="'))
    def test_a_nat_server_never_replies(scene):
        network = start_packet_plane(scene, best_driver())
        connect_to_vip(scene, network)  # nothing listens, and a RST is a reply
        scene.wait_for_metric("weir_vip_nat_replies_total", 10)
        scene.test.assertNotIn("WeirVipFailing", scene.alerts())
        printed = scene.ctl("show", "failures")
        scene.test.assertRegex(printed, failure("server", "-", "refused", 'member="s1"'))
        scene.test.assertNotIn("no-reply", printed)
        network.members["s1"].run("nft", "add table inet t; add chain inet t c { type filter hook "
                                  "input priority 0; }; add rule inet t c tcp dport 80 drop")
        connect_to_vip(scene, network)
        wait_until(lambda: "no-reply" in scene.ctl("show", "failures"), 30, "the row")

    @incident("WeirPacketsMissed", r"\nfront .* [1-9]\d{3} ")
    def test_a_packet_worker_falls_behind(scene):
        flood_a_paused_worker(scene, best_driver())

    @incident("WeirPacketsMissed", r"\nfront .* [1-9]\d{3} ")
    def test_a_packet_worker_falls_behind_a_tap(scene):
        flood_a_paused_worker(scene, TAP)


class Failures(harness.LabTest):
    def rows(self, scene):
        return [(row["plane"], row["party"], row["cause"], row["count"])
                for row in scene.plane.ask("show", "failures")["failures"]]

    def test_the_log_is_listed_beside_the_stream_plane(self):
        scene = Scene(self)
        scene.start(route=PATIENT, log=broker.configuration(scene.lab.path("log"),
                                                            address=f"{HOST}:9093")["log"])
        self.assertEqual([], [row for row in self.rows(scene) if row[2] != "late-turn"])
        with scene.here.entered(), socket.create_connection((HOST, 9093)) as client:
            client.sendall(b"GET / HTTP/1.1\r\n\r\n")
            wait_until(lambda: ("log", "client", "disconnected", 1) in self.rows(scene), 30,
                       "the row")

    def test_no_server_is_blamed_for_a_login_that_weir_cannot_check(self):
        scene = Scene(self)
        scene.start(route={"authentication": ["gate"], **PATIENT}, authentication=[
            {"name": "gate", "jwt": {"jwks-url": f"http://{HOST}:{NOBODY}/keys", "audience": "a"}}])
        token = ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in (
            b'{"alg":"EdDSA","kid":"k"}', b'{"aud":"a","exp":9999999999}', bytes(64)))
        with scene.connect() as client:
            client.sendall(f"GET / HTTP/1.1\r\nHost: site\r\nAuthorization: Bearer {token}"
                           "\r\n\r\n".encode())
            self.assertIn(b" 503 ", client.recv(999))
        wait_until(lambda: ("stream", "weir", "no-verifier", 1) in self.rows(scene), 30, "the row")


class Latency(harness.LabTest):
    def test_a_listeners_own_backend_counts_as_a_route(self):
        def counts():
            return re.findall(r'weir_route_duration_seconds_count{route="(.*?)"} (\d+)',
                              scene.metrics())
        scene = Scene(self)
        scene.start(listener={"backend": "app"}, route={"paths": ["/site"]})
        scene.get("/", 3)
        scene.get("/site", 2)
        wait_until(lambda: {("(default)", "3"), ("site", "2")} <= set(counts()), 30, "latencies")
        del scene.config["listeners"][0]["backend"]
        scene.plane.reload(scene.config)
        self.assertNotIn("(default)", dict(counts()))


class Oddities(harness.LabTest):
    @oddity
    def test_slow_uploads_downloads_and_websockets(scene):
        scene.start(route=PATIENT)
        with scene.connect() as upload, scene.connect() as download, scene.connect() as tunnel:
            upload.sendall(b"POST / HTTP/1.1\r\nHost: site\r\nContent-Length: 2\r\n\r\na")
            download.sendall(b"GET /large HTTP/1.0\r\n\r\n")
            tunnel.sendall(b"GET /socket HTTP/1.1\r\nHost: site\r\nConnection: upgrade\r\n"
                           b"Upgrade: x\r\n\r\n")
            scene.test.assertIn(b" 101 ", tunnel.recv(999))
            time.sleep(TOO_LONG_S)
            scene.test.assertRegex(scene.ctl("show", "connections"),
                                   r"reading +site .* \w{32} +/\n")
            upload.sendall(b"b")
            scene.test.assertIn(b" 200 ", upload.recv(999))
            while download.recv(1 << 20):
                pass
        wait_until(lambda: scene.plane.ask("show", "servers")["servers"][1]["requests"] == 3, 30,
                   "the end of the tunnel")
        scene.test.assertLess(scene.plane.ask("show", "servers")["servers"][1]["slowest_us"], 3e6)

    @oddity
    def test_long_polls_on_a_marked_route(scene):
        scene.start(route={"slow-threshold": "1h"})
        clients = scene.hang()
        time.sleep(1.2)  # longer than the default
        for client in clients:
            client.close()
        scene.wait_for_metric("weir_route_requests_total", 5)

    @oddity
    def test_scanners(scene):
        start_with_tls(scene, **{"client-certificate": "required",
                                 "client-ca-file": scene.authority.file})
        for probe in 5 * [b"GET /.env HTTP/1.1\r\n\r\n", b"\x16\x03\x01\0\4junk", b""]:
            with scene.connect() as client:
                client.sendall(probe)
        wait_until(lambda: "plain HTTP on a TLS port" in scene.ctl("show", "failures"), 30,
                   "a probe")

    @oddity
    def test_scanners_for_open_proxies(scene):
        scene.start(route=PATIENT)
        for _ in range(5):
            with scene.connect() as client:
                client.sendall(b"CONNECT mail.example:25 HTTP/1.1\r\nHost: mail.example:25\r\n\r\n")
                scene.test.assertIn(b" 501 ", client.recv(999))
        scene.wait_for_metric('weir_listener_errors_total.*"client"', 5)

    @oddity
    def test_a_flood_of_garbage_beside_a_few_visitors(scene):
        scene.start(route=PATIENT)
        scene.get("/")
        for probe in 50 * [b"\x16\x03\x01\0\4junk\r\n\r\n", b"GET /", b""]:
            with scene.connect() as client:
                client.sendall(probe)
        scene.wait_for_metric("weir_listener_unserved_total", 100)
        scene.wait_for_metric("weir_listener_served_total", 5)

    @oddity
    def test_probes_that_reset_at_once(scene):
        scene.start(listener={"protocol": "tcp", "backend": "large"}, routes=[])
        scene.plane.process.signal(signal.SIGSTOP)  # so that they are gone before the accept
        for _ in range(30):
            with scene.connect() as client:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
        scene.plane.process.signal(signal.SIGCONT)
        scene.get("/")
        scene.test.assertEqual(0, scene.scrape()['weir_stream_refused_total{plane="stream"}'])

    @oddity
    def test_a_relayed_server_resets_what_it_has_served(scene):
        def serve():
            for _ in range(30):
                with server.accept()[0] as peer:
                    peer.sendall(b"+OK")
                    peer.recv(1)
                    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
        with scene.here.entered():
            server = scene.test.enterContext(socket.create_server((HOST, NOBODY)))
        scene.start(backend("app", NOBODY), listener={"protocol": "tcp", "backend": "app"},
                    routes=[])
        threading.Thread(target=serve, daemon=True).start()
        for _ in range(30):
            with scene.connect() as client:
                scene.test.assertEqual(b"+OK", client.recv(9))
                client.shutdown(socket.SHUT_WR)
                scene.test.assertRaises(ConnectionResetError, client.recv, 9)

    @oddity
    def test_an_old_root_beside_a_valid_one(scene):
        bundle = pathlib.Path(expired(scene, "old")["chain"])
        bundle.write_bytes(bundle.read_bytes() + pathlib.Path(scene.authority.file).read_bytes())
        scene.start({"connections": {"tls": "on", "ca-file": str(bundle)}})
        scene.test.assertEqual(["valid"], [
            file["state"] for file in scene.plane.ask("show", "certificates")["files"]])

    @oddity
    def test_servers_in_their_other_role(scene):
        start_patroni(scene)

    @oddity
    def test_missing_pages_and_a_rare_error(scene):
        scene.start(route=PATIENT, app=backend("app", BAD))
        scene.get("/status/404", 30)
        scene.get("/status/500", 1)
        scene.test.assertRegex(scene.ctl("show", "busiest"),
                               rf"(?s)\n +31  {HOST}\n.*\n +30  {HOST}:8080/status/404\n")

    @oddity
    def test_a_drained_server_was_stopped(scene):
        scene.start(backend("app", GOOD, BAD, health={"check": "tcp", "interval": "100ms"}),
                    PATIENT)
        scene.plane.ctl("drain", "app", "s2", "--local")
        scene.bad.close()
        wait_until(lambda: scene.plane.ask("show", "servers")["servers"][2]["why"], 30, "a check")
        scene.wait_for_metric('weir_server_state.*"s2",state="drained"', 1)
        scene.get("/")

    @oddity
    def test_a_rolling_deployment(scene):
        scene.start(backend("app", BAD, NOBODY, balancer="round-robin"), PATIENT)
        scene.get("/", 20)
        scene.serve(NOBODY)
        scene.config["backends"][1]["servers"].pop(0)
        scene.plane.reload(scene.config)
        scene.get("/", 20)
        scene.wait_for_metric('weir_server_state{.*"app"', 1)
        return False

    @oddity
    def test_a_discovered_server_is_replaced(scene):
        names = discover_by_dns(scene, [["127.0.1.1", "127.0.1.2"]])
        now = ["127.0.1.2", "127.0.9.1"]
        names.answers = itertools.repeat(now)
        wait_until(lambda: scene.discovered() == set(now), 30, "a replaced server")

    @oddity
    def test_an_upgrade(scene):
        scene.start(route=PATIENT)
        scene.get("/")
        harness.upgrade(scene.test, scene.plane)
        scene.wait_for_metric("weir_route_requests_total", 0)
        scene.wait_for_metric('weir_cluster_node_state.*"ok"', 1)
        scene.get("/")


if __name__ == "__main__":
    harness.main()
