"""A host that runs out of descriptors or threads slows the daemons down, and they say so."""

import contextlib
import os
import pathlib
import re
import resource
import select
import shutil
import socket
import struct

import harness
from incidents import BAD, Scene
from lab import PATIENCE, wait_until
from plane import Plane, own_processor
from streams import HOST, PLAIN, backend, configuration, request_once

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
WAITING = "too few file descriptors are left; new clients wait"
BROKER, RELAY = 9092, 8081


def send(client, path):
    client.sendall(f"GET {path} HTTP/1.1\r\nHost: site\r\n\r\n".encode())


def send_next(client, path):
    """Completes the request that a client of crowd() has begun."""
    client.sendall(f"{path} HTTP/1.1\r\nHost: site\r\n\r\n".encode())


def status_of(client):
    with client.makefile("rb") as reader:
        head = b"".join(iter(lambda: reader.readline() or b"\r\n", b"\r\n"))
        reader.read(int(re.search(rb"(?i)content-length: (\d+)", head)[1]))
    return int(head.split()[1])


class Descriptors(harness.LabTest):
    def start(self, workers=1, files=256, **sections):
        self.scene = scene = Scene(self)
        scene.start(under=["prlimit", f"--nofile={files}"],
                    listener={"limits": {"header-timeout": "1h"}},
                    stream={"cores": [own_processor()] * workers}, **sections)
        self.plane = scene.plane

    def status(self):
        return self.plane.ask("show", "status")

    def crowd(self, count):
        """Returns the clients that have been served once, and those that wait. Each has its own
        address and has begun its next request, so none is greedy or idle."""
        waiting = {}
        poll = select.poll()
        for number in range(count):
            client = self.enterContext(self.scene.connect(number))
            client.sendall(b"GET / HTTP/1.1\r\nHost: site\r\n\r\nGET ")
            waiting[client.fileno()] = client
            poll.register(client, select.POLLIN)
        wait_until(lambda: WAITING in self.status().get("warnings", []) and
                   len(poll.poll(0)) > count // 3, 60, "the limit")
        served = [waiting.pop(fd) for fd, _ in poll.poll(0)]
        self.assertEqual({200}, set(map(status_of, served)))
        return served, list(waiting.values())

    def serve_a_crowd(self, workers, files):
        self.start(workers, files)
        served, waiting = self.crowd(files * 3 // 4)
        for client in served:
            send_next(client, "/slow/0.2")
        self.assertEqual({200}, set(map(status_of, served)))
        self.scene.config["listeners"].append({"name": "new", "address": f"{HOST}:{RELAY}"})
        self.plane.reload(self.scene.config)
        for client in served:
            client.close()
        self.assertEqual({200}, set(map(status_of, waiting)))
        self.assertEqual(1, self.plane.process.said().count(WAITING))

    def test_admitted_clients_are_served_and_the_others_wait(self):
        self.serve_a_crowd(1, 256)

    def test_64_workers_share_the_budget(self):
        self.serve_a_crowd(64, 1024)

    def test_waiting_clients_survive_an_upgrade_of_64_workers(self):
        self.start(64, 1024)
        _, waiting = self.crowd(768)
        self.scene.config["stream"]["drain-timeout"] = "1s"
        self.plane.reload(self.scene.config)
        harness.upgrade(self, self.plane)
        self.assertEqual({200}, set(map(status_of, waiting)))

    def test_one_of_64_workers_may_take_most_of_the_budget(self):
        self.start(64, 1024)
        self.scene.here.start("h2load", "h2load", "-n100", "-m100", f"http://{HOST}:{PLAIN}/hang")
        for _ in range(100):
            self.assertTrue(self.scene.bad.hanging.acquire(timeout=30 * PATIENCE))
        self.assertNotIn("descriptors", self.plane.process.said())
        self.lab.processes[-1].kill()

    def test_the_operator_keeps_a_reserve_while_requests_take_the_rest(self):
        self.start(log={"path": self.lab.path("log"), "size": "64MiB", "memory": "32MiB",
                        "address": f"{HOST}:{BROKER}"})
        served, waiting = self.crowd(200)
        for client in served:
            send_next(client, "/hang")
        self.plane.process.wait_for_words("requests wait for file descriptors")
        self.plane.ctl("topic", "create", "orders")
        self.assertIn("orders", self.scene.here.run("kcat", "-L", f"-b{HOST}:{BROKER}").stdout)
        self.assertIn(WAITING, self.scene.ctl("show", "failures"))
        self.plane.ctl("drain", "large", "s1", "--local")
        self.plane.reload()
        wait_until(lambda: "no-descriptors" in self.scene.ctl("show", "failures"), 60, "a refusal")
        self.assertNotRegex(self.scene.ctl("show", "failures"), r" (server|network) ")
        descriptors = self.status()["budgets"][0]
        self.assertLess(descriptors["budget"], descriptors["used"])
        self.assertLess(descriptors["used"], descriptors["limit"] - 32)
        self.scene.config["stream"]["drain-timeout"] = "1s"
        self.plane.reload(self.scene.config)
        harness.upgrade(self, self.plane)
        self.assertEqual({200}, set(map(status_of, waiting[-20:])))

    def test_tunnels_need_no_room_to_grow(self):
        self.start()
        descriptors = self.status()["budgets"][0]
        for number in range((descriptors["budget"] - descriptors["used"]) * 57 // 100):
            client = self.enterContext(self.scene.connect(number))
            client.sendall(b"GET /socket HTTP/1.1\r\nHost: site\r\nConnection: upgrade\r\n"
                           b"Upgrade: x\r\n\r\n")
            self.assertIn(b" 101 ", client.recv(999))

    def test_an_upgrade_duplicates_no_listening_socket(self):
        self.start(16, 384, listeners=[{"name": f"l{i}", "address": f"{HOST}:{PLAIN + i}"}
                                       for i in range(14)])
        self.scene.config["listeners"].insert(0, {"name": "new", "address": f"{HOST}:{PLAIN - 1}"})
        self.plane.reload(self.scene.config)
        harness.upgrade(self, self.plane)
        with self.scene.here.entered():
            self.assertEqual({200}, {request_once("/", port=PLAIN + i).status
                                     for i in range(-1, 14)})

    def test_a_wait_for_a_descriptor_is_the_fault_of_the_host(self):
        self.start(route={"slow-threshold": "1ms"})
        served = self.crowd(200)[0]
        for client in served:
            send_next(client, "/hang")
        wait_until(lambda: self.scene.ctl("show", "connections").count("/hang") > 64, 30, "a queue")
        for client in reversed(served):
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()
        wait_until(lambda: re.search("host +request +no-descriptors",
                                     self.scene.ctl("show", "failures")), 30, "the cause")

    def test_downloads_wait_for_their_files(self):
        pathlib.Path(self.lab.path("large")).write_bytes(bytes(5 << 20))  # too large for a copy
        self.start(routes=[{"name": "files", "files": {"root": self.lab.folder}}])
        done = self.scene.here.run("h2load", "-n300", "-c3", "-m100", "-w12",
                                   "-Hrange: bytes=0-99999", f"http://{HOST}:{PLAIN}/large",
                                   timeout=120)
        self.assertIn("300 2xx", done.stdout)
        self.assertIn("requests wait for file descriptors", self.plane.process.said())

    def test_the_broker_follows_the_same_budget(self):
        self.start(log={"path": self.lab.path("log"), "size": "64MiB", "memory": "32MiB",
                        "address": f"{HOST}:{BROKER}"})
        with self.scene.connect() as client:
            send(client, "/shop")
            self.assertEqual(200, status_of(client))
            with self.scene.here.entered():
                for _ in range(300):
                    self.enterContext(socket.create_connection((HOST, BROKER)))
            self.plane.process.wait_for_words(WAITING)
            send(client, "/")
            self.assertEqual(200, status_of(client))

    def test_remote_clients_leave_the_control_plane_room_for_a_commit(self):
        self.start()
        control = self.scene.control.process
        resource.prlimit(control.pid, resource.RLIMIT_NOFILE, (100, 100))
        series = 'weir_budget_size{daemon="controlplane",resource="descriptors"}'
        wait_until(lambda: self.scene.scrape()[series] < 100, 30, "the new budget")
        with self.scene.here.entered():
            clients = [self.enterContext(socket.create_connection((HOST, 9600), 30 * PATIENCE))
                       for _ in range(100)]
        control.wait_for_words(WAITING)
        self.assertRegex(self.scene.ctl("config", "commit", self.plane.file), "revision 1")
        send(clients[-1], "/missing")
        for client in clients[:-1]:
            client.close()
        self.assertEqual(404, status_of(clients[-1]))


class Threads(harness.LabTest):
    def test_files_and_half_closes_need_no_new_thread(self):
        scene, folder = Scene(self), pathlib.Path(self.lab.path("data"))
        folder.mkdir()
        shutil.chown(folder, "nobody")
        os.chmod(self.lab.folder, 0o755)
        (folder / "large").write_bytes(content := os.urandom(5 << 20))
        plane = Plane(scene.here, harness.BUILD, configuration(
            node={"name": "smoke", "user": "nobody"},
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"},
                       {"name": "relay", "address": f"{HOST}:{RELAY}", "protocol": "tcp",
                        "backend": "app"}],
            routes=[{"name": "files", "files": {"root": str(folder)}}],
            backends=[backend("app", BAD)]))
        self.addCleanup(harness.assert_clean_end, plane)
        pid = plane.start(resolved=False).ask("show", "status")["pid"]
        scene.here.run("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "prlimit",
                       f"--pid={pid}", "--nproc=1:")
        with scene.here.entered(), contextlib.ExitStack() as stack:
            listener = stack.enter_context(socket.create_server((HOST, BAD)))
            client = stack.enter_context(socket.create_connection((HOST, RELAY), 30 * PATIENCE))
            server = stack.enter_context(listener.accept()[0])
            server.settimeout(30 * PATIENCE)
            for sender, receiver in (client, server), (server, client):
                sender.shutdown(socket.SHUT_WR)
                self.assertEqual(b"", receiver.recv(1))
            self.assertEqual(content, request_once("/large").body)
        status = plane.ask("show", "status")
        self.assertGreater(status["thread_shortages"], 0)
        self.assertEqual(1, status["budgets"][2]["budget"])
        self.assertIn("io_uring cannot start a thread", plane.process.said())
        plane.reload()


if __name__ == "__main__":
    harness.main()
