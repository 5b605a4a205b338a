"""Popular large responses, which the kernel sends from the cache's own pages."""

import http.client

import harness
from soak_origin import KIB, Origin
from streams import HOST, PLAIN, StreamTest, backend, configuration

ORIGIN_PORT = 9001


class Splice(StreamTest):
    def setUp(self):
        super().setUp()
        self.enterContext(self.here.entered())
        self.server = self.enterContext(Origin(self.here, (HOST, ORIGIN_PORT), 2, 1))
        for resource, size in zip(self.server.resources, (200 * KIB, 3500 * KIB)):
            resource.make_plain(size, size + 9 * KIB)
        self.stream_plane(configuration(
            cache={"memory": "32MiB"},
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            backends=[backend("app", ORIGIN_PORT)],
            routes=[{"name": "all", "backend": "app", "cache": "on"}]))

    def ask(self, resource, method="GET", **headers):
        connection = http.client.HTTPConnection(HOST, PLAIN, timeout=60)
        self.addCleanup(connection.close)
        connection.request(method, resource.path, headers=headers)
        return connection.getresponse()

    def test_a_client_that_reads_late_gets_its_version_after_the_memory_was_reused(self):
        unread = []
        for resource in self.server.resources * 2:
            body = bytes(resource.body(resource.etag("")))
            for first in range(1, 6000, 1000):
                self.assertTrue(self.ask(resource).read() == body)
                self.assertTrue(self.ask(resource, Range=f"bytes={first}-").read() == body[first:])
            unread.append((self.ask(resource), body))
            self.server.change(resource)
            self.ask(resource, "POST").read()
        for response, body in unread:
            self.assertTrue(response.read() == body)


if __name__ == "__main__":
    harness.main()
