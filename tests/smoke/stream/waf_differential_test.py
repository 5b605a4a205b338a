"""Weir and nginx with ModSecurity run the same Core Rule Set. They must give each request the same
status and match the same rules."""

import pathlib
import re
import socket

import harness
import modsecurity
from lab import PATIENCE, wait_until
from servers import wait_for_listener
from streams import HOST, StreamTest, backend, configuration
from waf_requests import ORDINARY, SUSPICIOUS, SUSPICIOUS_TEXTS

REQUESTS = SUSPICIOUS | ORDINARY
LEVELS = (1, 2)
ORIGIN, PEER, WEIR = 9000, 8000, 8100  # the paranoia level is added to a proxy's port
NGINX = """
daemon off; master_process off; pid FOLDER/nginx.pid; error_log stderr crit;
events {}
http {
    access_log off; client_body_temp_path FOLDER/body; proxy_temp_path FOLDER/proxy;
    server { listen 127.0.0.1:9000; return 204; }
    server {
        listen 127.0.0.1:PORT;
        modsecurity on; modsecurity_rules_file RULES;
        modsecurity_transaction_id case-$http_x_case;
        location / { proxy_pass http://127.0.0.1:9000; }
    }
}
"""

# The requests that may differ, with Weir's status. docs/reference/waf-rules.md lists the causes.
DIFFERENCES = {
    # Weir has no REQUEST_BODY for multipart, where ModSecurity also matches the framing.
    "multipart %uff1c": 204,
    "multipart wget example.test": 403,
    # ModSecurity loses the line breaks of a multipart field.
    "multipart x\r\nSet-Cookie: a=b": 403,
    "multipart x\nGET /admin HTTP/1.1\r\n": 403,
    # Weir inspects and forwards the normalized path.
    "target /a/../b": 204,
    # A listener with guards refuses an encoded control character.
    "target /a%0Ab": 400,
    # ModSecurity does not inspect these two places.
    "header Cookie: =<script>": 403,
    "key of an empty JSON array": 403,
    # Weir refuses an internal DTD.
    "XML entity": 400,
    # Debian's modsecurity.conf refuses these valid requests.
    "quoted boundary": 204,
    "1200 JSON values": 204,
}


def core_rules(ids):
    """Leaves out the rules of modsecurity.conf, whose checks are built into Weir."""
    return {int(each) for each in ids if int(each) >= 900000}


class Differential(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.log = pathlib.Path(cls.lab.path("access.log"))
        plane = cls.shared_stream_plane(configuration(
            stream={**configuration()["stream"], "access-log": {
                "path": str(cls.log), "format": "{route} {waf_rules}"}},
            backends=[backend("app", ORIGIN)],
            listeners=[{"name": f"l{level}", "address": f"{HOST}:{WEIR + level}"}
                       for level in LEVELS],
            routes=[{"name": f"l{level}", "listeners": [f"l{level}"], "backend": "app",
                     "waf": "on" if level == 1 else {"paranoia-level": level}}
                    for level in LEVELS]))
        cls.early = {level: cls.weir_results(level) for level in LEVELS}  # while Weir compiles
        wait_until(lambda: not plane.ask("show", "waf")["compiling"], 120, "compiled rules")
        cls.log.write_bytes(b"")

    @classmethod
    def send_all(cls, port, read_log):
        """Returns the status and the matched rules of each request."""
        statuses = []
        with cls.here.entered():
            for number, request in enumerate(REQUESTS.values()):
                with socket.create_connection((HOST, port), 120 * PATIENCE) as client:
                    client.sendall(request.encode(number))
                    with client.makefile("rb") as response:
                        statuses.append(int(response.readline().split()[1]))
        wait_until(lambda: len(read_log()) == len(REQUESTS), 10, "a log entry for each request")
        rules = read_log()
        return {name: (statuses[number], rules[number]) for number, name in enumerate(REQUESTS)}

    def peer_results(self, level):
        def read_log():
            text = pathlib.Path(f"{rules}.audit").read_text(encoding="latin-1")
            return {int(number): core_rules(re.findall(r'\[id "(\d+)"\]', entry))
                    for number, entry in re.findall(r"(?s)\] case-(\d+) (.*?)---Z--", text)}

        rules = modsecurity.write_rules(self.lab.path(f"rules{level}"), level, SecAuditEngine="On",
                                        SecAuditLogParts="AHZ")
        text = NGINX.replace("PORT", str(PEER + level)).replace("RULES", rules)
        text = modsecurity.MODULES + text.replace("FOLDER", str(self.lab.folder))
        nginx = self.here.start("nginx", "nginx", "-e", "stderr", "-c",
                                self.file("nginx.conf", text.encode()))
        wait_for_listener(self.here, nginx, PEER + level)
        return self.send_all(PEER + level, read_log)

    @classmethod
    def weir_results(cls, level):
        def read_log():
            lines = re.findall(rf"(?m)^l{level} (.*)\n", cls.log.read_text(encoding="ascii"))
            return [core_rules(re.findall(r"\d+", ids)) for ids in lines]

        return cls.send_all(WEIR + level, read_log)

    def compare(self, level):
        peer, weir = self.peer_results(level), self.weir_results(level)
        for name, (status, rules) in self.early[level].items():  # the origin did not run yet
            self.assertEqual(weir[name], (204 if status == 502 else status, rules), name)
        different = [name for name in REQUESTS if peer[name] != weir[name]]
        matched = set().union(*(rules for _, rules in weir.values()))
        print(f"level {level}: {len(different)} of {len(REQUESTS)} requests differ, "
              f"{sum(peer[name][0] != weir[name][0] for name in different)} in their status; "
              f"{len(matched)} distinct rules matched")
        unexplained = [
            f"{name!r}: ModSecurity {peer[name][0]} {sorted(peer[name][1] - weir[name][1])}, "
            f"Weir {weir[name][0]} {sorted(weir[name][1] - peer[name][1])}"
            for name in different if name not in DIFFERENCES]
        if unexplained:
            self.fail("statuses, and rules that only one side matched:\n" + "\n".join(unexplained))
        self.assertEqual(DIFFERENCES, {name: weir[name][0] for name in DIFFERENCES})
        self.assertLessEqual(len(different), len(REQUESTS) / 100)
        self.assertLessEqual(set(SUSPICIOUS_TEXTS), {rule // 1000 for rule in matched})

    def test_paranoia_level_1(self):
        self.compare(1)

    def test_paranoia_level_2(self):
        self.compare(2)


if __name__ == "__main__":
    harness.main()
