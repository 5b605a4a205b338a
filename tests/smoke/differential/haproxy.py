"""HAProxy's dialect. Each wanted form gets a frontend of its own, with random rules around it."""

import base64
import datetime
import functools
import re

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from differential import traffic
from differential.haproxy_acls import CLIENTS, FILES, HEADERS, HOSTS, PATHS, QUERIES, Acls
from differential.haproxy_differences import DIFFERENCES  # noqa: F401
from differential.haproxy_values import FORMLESS  # noqa: F401
from differential.haproxy_values import (COMPANIONS, FILLERS, SPECIAL, SPOILERS, SUBSTITUTES,
                                         THEMES, VALUES)
from differential.nginx import dh_parameters
from differential.runner import Case

NAME, SEEDS = "haproxy", 12
CONTEXTS = ("global frontend backend listen check bind server sample connection session tcp "
            "request response text address number boolean range presence version counter").split()
UNKNOWN = (r"unknown (?:keyword|option) '([^']+)'",
           r"'([\w.-]+)[^']*' (?:on 'bind' lines )?is not supported any ?more")
HEAD = """defaults
mode http
timeout connect 20s
timeout client 20s
timeout server 20s
timeout tarpit 1
default-server ca-file ca.pem
userlist users
group admins users ann
user ann insecure-password one
user bob insecure-password two
http-errors pages
errorfile 403 403.http
cache store
total-max-size 1
resolvers dns
nameserver none 127.0.0.1:53
mailers mail
mailer none 127.0.0.1:25
backend table
stick-table type ip size 99 store http_req_rate(1h),conn_rate(1h),conn_cur
"""


def command(path):
    return ["haproxy", "-db", "-C", path.parent, "-f", path]


def quote(word):
    if "\n" in word:
        return word.replace("\r", r"\r").replace("\n", r"\n").replace(" ", r"\ ")
    return f"'{word}'" if re.search(r"[ \\#$]", word) else word


def spell(draw, form):
    """Returns the directive of a form, with its arguments."""
    def fill(placeholder):
        return draw.choice(next((values for (names, each), values in SPECIAL.items()
                                 if each == placeholder and re.search(names, form.name)),
                                VALUES[placeholder]))

    text = " ".join([form.name, *map(quote, draw.words(form, fill))]).replace(" (txn", "(txn")
    text = re.sub("(process|thread) root", r"\1 1", text)
    return text.replace("errorfile body.txt", "errorfile 403.http").replace(
        "status 503 errorfile", "status 403 errorfile")


def check_lines(draw, form):
    option = "option tcp-check" if form.name.startswith("tcp-") else "option httpchk"
    return [option] * (not form.name.startswith("option")) + [spell(draw, form)]


def companions(name):
    return [lines for names, lines in COMPANIONS.items() if re.match(names, name)]


@functools.cache
def revocation_list():
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=other")
    now = datetime.datetime.now()
    return x509.CertificateRevocationListBuilder(name, now.replace(2020, 1, 1), now.replace(
        2049, 1, 1)).sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


class Site:
    """A frontend with two backends. The first one has the wanted settings."""

    def __init__(self, draw, number):
        self.draw, self.acls, self.name = draw, Acls(draw, VALUES), f"s{number}"
        self.port, self.mode = 8000 + number, "http"
        self.tls, self.proxy = draw.chance(0.1), draw.chance(0.2)
        self.front, self.back, self.other = [], [], []
        self.bind, self.server = [], []
        self.choices = {"count": 8}

    def rule(self, form):
        """Returns the line of a form, with a condition if it can have one."""
        line = spell(self.draw, form)
        if not re.match(r"http-(req|res|aft)|tcp-request [cs]|redirect|block|stats (http|admin)",
                        line) or \
                re.search("cache-|response replace-|set-src", line):
            return line
        if "connection" in line:
            self.proxy = False
        condition = self.acls.condition(self.acls.phase_of(line, self.mode))
        if "allow" in line and "status" in condition:  # no later edit can test the opposite
            condition = "if METH_POST"
        return f"{line} {condition}"

    def fill(self, front, back):
        if self.draw.minimal:
            return
        for lines, side, count in ((self.front, "frontend", front), (self.back, "backend", back)):
            for _ in range(count):
                lines.insert(self.draw.randint(0, len(lines)),
                             self.rule(self.draw.form(side, self.draw.choice(FILLERS))))
        if front:
            phase = self.acls.phase_of("use_backend", self.mode)
            self.front.append(f"use_backend {self.name}b {self.acls.condition(phase)}")

    def add_sample(self, form):
        """Tests a fetch, a converter or patterns, and shows the value to the server."""
        phase, acl, value = self.acls.using(form)
        self.tls |= bool(re.match("ssl_", acl or value)) and self.draw.chance(0.8)
        self.mode = "tcp" if phase == "tcp" else "http"
        if phase == "tcp":
            self.tls = False
            self.front += ["tcp-request inspect-delay 20s", self.draw.choice([
                "tcp-request content accept if { req.ssl_hello_type 1 }",
                "tcp-request content reject if { req.ssl_sni -i b.test }"]),
                f"use_backend {self.name}b if {{ {acl} }}"]
            return
        if "http_auth" in form.name:
            self.front.append(f"http-request auth unless {{ {acl or 'http_auth(users)'} }}")
        elif acl and phase == "response":
            self.front.append(f"http-response set-header X-New 1 if {{ {acl} }}")
        elif acl:
            action = self.draw.choice([f"use_backend {self.name}b", "http-request deny",
                                       "http-request set-header X-Matches 1"])
            self.front.append(f"{action} {self.draw.choice(['if', 'unless'])} {{ {acl} }}")
        if value:
            self.front.append(f"http-{phase} set-header {'X-Id' if 'id' in value else 'X-Seen'} "
                              f"x%[{value}]")
        self.front.append("unique-id-format %rt")
        if "http_auth" not in form.name:
            self.fill(0, 1)

    def add_counter(self, form):
        draw = self.draw
        tracks = form.name if "track" in form.name else None
        counter = self.acls.call(form) if form.name.startswith("fetch") else None
        number = (re.findall(r"\d", tracks or counter or "") or ["0"])[0]
        counter = counter or f"sc_http_req_rate({number})"
        # An HTTP listener of Weir counts only requests.
        if not tracks and "conn" in counter and draw.chance(0.5):
            self.mode, self.tls, tracks = "tcp", False, f"tcp-request session track-sc{number}"
        tracks = tracks or f"http-request track-sc{number}"
        keys = ["src"] + 2 * ["req.hdr_ip(X-Forwarded-For)", "hdr_ip(x-forwarded-for,-1)"] * (
            "src" not in counter and bool(re.search("http-|content", tracks)))
        shares = "table" in (form.words if "track" in form.name else counter)
        limit = self.acls.patterns(form if form.name == "patterns" else draw.form("counter"), ["2"])
        draw.words(form, lambda _: "")
        self.proxy &= "connection" not in tracks
        table = f"{self.name}a" if shares else self.name
        action = "http-request deny deny_status 429" if self.mode == "http" else \
            "tcp-request content reject"
        self.front += [f"{tracks} {draw.choice(keys)}{f' table {table}' * shares}",
                       f"{action} if {{ {counter.replace('table', table)} {limit} }}"]
        (self.back if shares else self.front).append(
            "stick-table type ip size 99 store http_req_rate(1h),conn_rate(1h),conn_cur")
        self.choices = {"count": 10, "awkward": 0, "clients": CLIENTS[:2], "headers": [
            ("X-Forwarded-For", f"192.0.2.{each}, 10.1.2.3") for each in range(9)]}
        if "conn_cur" in counter:  # HAProxy may not yet have seen the end of the last one
            self.front[1] = self.front[1].replace(" 2 }", " 9 }")

    def add(self, form):
        name, draw = form.name, self.draw
        if re.search("track-sc|_rate|conn_cur", name) or "counter" in form.contexts:
            self.add_counter(form)
        elif re.match("fetch|converter|patterns", name):
            self.add_sample(form)
        elif "bind" in form.contexts:
            self.tls, self.proxy = True, "proxy" in name
            self.bind = [*companions(name), spell(draw, form).removeprefix("bind ")]
            self.choices = {"count": 2}
        elif "server" in form.contexts:
            self.server = [*companions(name), spell(draw, form).removeprefix("server ")]
            self.choices = {"count": 2, "awkward": 0}
        elif "check" in form.contexts:  # import_haproxy_test.py runs the checks
            self.other += check_lines(draw, form)
            self.choices = {"count": 0}
        elif name == "mode" or (name.startswith("tcp-request") and "set-var" not in name and
                                draw.chance(0.5)):
            self.mode, self.tls = draw.words(form, str)[0] if name == "mode" else "tcp", False
            self.front.append(self.rule(form if name != "mode" else
                                        draw.form("frontend", "tcp-request session reject")))
            self.front += ["tcp-request inspect-delay 20s"] * ("delay" not in name)
        else:
            self.add_directive(form)

    def add_directive(self, form):
        name, draw = form.name, self.draw
        sides = [each for each in ("frontend", "backend") if each in form.contexts]
        lines = self.front if draw.choice(sides) == "frontend" else self.back
        lines += [self.rule(form), *companions(name)]
        if name.endswith((" allow", " accept")):
            skipped = "set-header X-New 1" if "response" in name else "deny"
            lines.append(name.replace("accept", "reject").replace("allow", skipped))
        if "stats" in name or "service" in name:
            self.port -= 1000  # into STATS_PORTS
            self.choices = {"count": 10, "awkward": 0, "methods": ["GET"],
                            "paths": ["/", "/a", "/a/x", "/b?k", "/haproxy?stats"]}
        elif "cache" in name:
            self.choices = {"count": 1, "awkward": 0, "headers": [], "methods": ["GET"]}
        elif re.match("http-|redirect|tcp-request [cs]|monitor|option forward", name):
            self.fill(draw.randint(1, 2), draw.randint(0, 1))
        else:
            self.choices = {"count": 3}

    def ports(self):
        shared = self.mode == "tcp" and bool(re.search("req.ssl", str(self.front)))
        return [traffic.Port(self.port, tls, self.proxy) for tls in {self.tls, self.tls or shared}]

    def text(self):
        self.proxy &= "dst_port" not in str(self.front)  # a PROXY header may name any port
        bind = ["ssl crt site.pem"] * self.tls + ["accept-proxy"] * self.proxy + self.bind
        prelude = ["capture request header X-Real-IP len 64",
                   "http-request set-var(txn.tag) req.fhdr(X-Tag)"] * (self.mode == "http")
        # The origins with one port count as the same, so the balancer does not matter.
        servers = [f"server a{each} 127.0.0.{each}:9001 cookie a{each} " +
                   " ".join(self.server).replace("id 7", f"id {each}")
                   for each in ((1, 2) if self.choices["count"] <= 3 else (1,))]
        return "\n".join([
            f"frontend {self.name}", f"mode {self.mode}", f"bind :{self.port} {' '.join(bind)}",
            *prelude, *self.front, f"default_backend {self.name}a",
            f"backend {self.name}a", f"mode {self.mode}", *self.back, *servers,
            f"backend {self.name}b", f"mode {self.mode}", *self.other,
            f"server b 127.0.0.1:9002{' check inter 1h' * bool(self.other)}", ""])

    def requests(self):
        choices = {"paths": PATHS, "hosts": HOSTS, "clients": CLIENTS, "headers": HEADERS,
                   "queries": QUERIES, **self.choices}
        return traffic.make_requests(self.draw, Case("", self.ports(), **choices))


def generate(draw, _folder):
    settings = [spell(draw, form) for form in draw.wanted if "global" in form.contexts]
    forms = [each for each in draw.wanted if "global" not in each.contexts]
    if not draw.minimal:
        forms += [draw.form(*each) for each in draw.sample(THEMES, 2)]
    sites = [Site(draw, number) for number in range(len(forms) + 3)]
    for site, form in zip(sites, forms):
        site.add(form)
    for site in sites[-3:]:
        site.choices = {"count": 2 if draw.minimal else 25}
        site.front += ["http-request deny unless { path_beg /a/ }"] * draw.chance(0.3)
        site.fill(draw.randint(1, 4), draw.randint(0, 2))
        if draw.spoils and draw.chance(0.3):
            site.front.insert(0, draw.choice(SPOILERS))
    if not draw.minimal and draw.chance(0.3):  # a list of moved pages
        sites[-2].front += [
            f"http-request redirect code {draw.choice((301, 301, 302))} location /new{i} "
            f"if {{ {draw.choice(('path', 'path', 'path_beg'))} {path} }}"
            for i, path in enumerate(draw.sample(PATHS[1:] + [f"/{n}" for n in range(14)], 18))]
    if draw.spoils:
        sites[-1].proxy = True
        sites[-1].front = ["tcp-request connection reject unless { src 127.0.0.5 }"]
    text = "\n".join(["global", "nbthread 1", "maxconn 100",
                      "tune.pattern.cache-size 0",  # it confuses the ACLs that share a file
                      *settings, HEAD,
                      *(site.text() for site in sites)])
    peer_text = text
    for old, new in SUBSTITUTES.items():
        peer_text = re.sub(old, new, peer_text)
    files = {**FILES, "body.txt": "own file", "site.list": "site.pem\n",
             "crl.pem": revocation_list(), "dh.pem": dh_parameters(),
             "403.http": "HTTP/1.0 403 Forbidden\r\nContent-Type: text/html\r\n\r\nown page",
             "tickets": (base64.b64encode(bytes(48)).decode() + "\n") * 3}
    return Case(text, [port for site in sites for port in site.ports()], PATHS, HOSTS, files=files,
                peer_text=peer_text, count=0,
                requests=[each for site in sites for each in site.requests()])
