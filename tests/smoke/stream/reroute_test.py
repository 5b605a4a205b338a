"""Rerouting in a PHP site, beside nginx with the same rules."""

import email
import os
import pathlib
import subprocess

import harness
from applications import start_php
from lab import find_program, wait_until
from servers import wait_for_listener
from streams import HOST, PLAIN, StreamTest, configuration

PEER, COLLECTOR = 8090, 8091
SCRIPT = """<?php
header("X-Trace: " . ($_SERVER['HTTP_TRACEPARENT'] ?? ''));
foreach ($_GET['h'] ?? [] as $line) header($line, false);
echo "$_SERVER[REQUEST_METHOD] $_SERVER[SCRIPT_NAME] $_SERVER[REQUEST_URI] $_SERVER[QUERY_STRING] ",
    file_get_contents('php://input'), $_SERVER['HTTP_REMOTE_USER'] ?? '';
"""
FILES = {"index.php": SCRIPT, "admin/index.php": SCRIPT, "help/index.html": "help",
         "about.html": "about", "empty.php/a.txt": "a", "private/a b.txt": "0123456789",
         "private/error.html": "sorry", "staff/index.html": "staff", "users/a.txt": "a"}
NGINX = """
daemon off; user root; pid FOLDER/nginx.pid; error_log stderr; events {}
http { server {
    listen 127.0.0.1:8090; root FOLDER/www; access_log off; include /etc/nginx/mime.types;
    index index.php index.html; error_page 410 /private/error.html;
    location /private/ { internal; }
    location = /staff/index.html { deny all; }
    location = /gone { return 410; }
    location = /as-200 { error_page 404 =200 /private/error.html; }
    location = /as-php { error_page 404 = /index.php; }
    location = /named { error_page 418 = @front; return 418; }
    location /cloud/ { try_files $uri /index.php$request_uri; }
    location / { try_files $uri $uri.html $uri/ /index.php?$args; }
    location @front { rewrite ^ /admin/index.php last; }
    location ~ [.]php(/|$) {
        fastcgi_split_path_info ^(.+[.]php)(.*); try_files $fastcgi_script_name =404;
        include /etc/nginx/fastcgi.conf; fastcgi_pass unix:FOLDER/php.sock;
        fastcgi_intercept_errors on;
    }
} }
"""
ACCEL = "/index.php?h[]=X-Accel-Redirect:"
DOWNLOAD = (f"{ACCEL}/private/a%2520b.txt&h[]=Content-Type:x/y&h[]=Set-Cookie:a=1&h[]=X-Other:1"
            "&h[]=Set-Cookie:b=2&h[]=Content-Disposition:attachment&h[]=Cache-Control:public"
            "&h[]=Expires:0")
COMPARED = ("Set-Cookie", "Content-Disposition", "Cache-Control", "Expires", "X-Other",
            "X-Accel-Redirect", "Content-Range")
# nginx applies a range to an error page, and keeps the body of a POST that becomes a GET.
DIFFERENT = (("/as-200", "--range"), ("/as-php?a", "--data"), (f"{ACCEL}/post", "--data"))
SHARED = "?h[]=Cache-Control:public,max-age=600"
LOGIN = ("--user", "ann:secret")


class Reroute(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.root, cls.log = cls.lab.path("www"), pathlib.Path(cls.lab.path("access.log"))
        for name, text in FILES.items():
            path = pathlib.Path(cls.root, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, "ascii")
        subprocess.run(["htpasswd", "-cbB", cls.lab.path("users"), "ann", "secret"], check=True,
                       capture_output=True)
        os.chmod(cls.lab.path("users"), 0o600)
        start_php(cls.here, cls.lab.path("php.sock"))
        cls.origin("collector", COLLECTOR)
        cls.front = cls.shared_stream_plane(cls.configure())

    @classmethod
    def configure(cls):
        def files(*tries):
            return {"root": cls.root, "try": tries or ["{path}"],
                    "index": ["index.php", "index.html"], "types-file": "/etc/nginx/mime.types"}

        def page(status, reroute, **more):
            return {"respond": {"status": status},
                    "error-pages": [{"status": status, "reroute": reroute, **more}]}

        own_status, login = {"keep-status": "off"}, {"authentication": ["users"]}
        routes = {
            "php": {"path-regex": ["[.]php(/|$)"], "backend": "php", "cgi": {"root": cls.root},
                    "accel-redirect": "on", "cache": "on",
                    "response-headers": [{"name": "X-Cache", "value": "{cache_status}"}]},
            "private": {"paths": ["/private/*"], "internal": "on", "files": files()},
            "staff": {"paths": ["/staff/index.html"], "respond": {"status": 403}},
            "gone": {"paths": ["/gone"], "respond": {"status": 410}},
            "as-200": {"paths": ["/as-200"],
                       **page(404, "/private/error.html", **{"new-status": 200})},
            "as-php": {"paths": ["/as-php"], **page(404, "/index.php?", **own_status)},
            "named": {"paths": ["/named"], **page(418, {"route": "front"}, **own_status)},
            "cloud": {"paths": ["/cloud/*"], "files": files(),
                      "reroute": "/index.php{original_target}"},
            "users": {"paths": ["/users/*"], "files": files(), "reroute": "/index.php", **login},
            "twice": {"paths": ["/twice"], "reroute": "/users/x", **login},
            "limited": {"path-regex": ["^/limited(.+)"], "reroute": "{1}", "rate-limits": ["two"]},
            "careless": {"hosts": ["careless"],
                         "files": {**files("{path}.php"), "fallback": "admin/index.php"}},
            "site": {"files": files("{path}", "{path}.html", "{path}/"), "reroute": "/index.php"},
            "front": {"internal": "on", "reroute": "/admin/index.php"},
        }
        config = configuration(
            cache={"memory": "16MiB"},
            authentication=[{"name": "users", "basic": {"file": cls.lab.path("users")}}],
            backends=[{"name": "php", "connections": {"protocol": "fastcgi"},
                       "servers": [{"name": "s", "address": cls.lab.path("php.sock")}]}],
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "error-pages": [
                {"status": [401, 410, 429], "reroute": "/private/error.html", "intercept": "on"}]}],
            routes=[{"name": name, **route} for name, route in routes.items()])
        config["rate-limits"] = [{"name": "two", "key": "address", "rate": "2/h"}]
        config["stream"]["tracing"] = {"endpoint": f"http://{HOST}:{COLLECTOR}"}
        config["stream"]["access-log"] = {
            "path": str(cls.log), "format": "{method} {path} {status} {route} {user}"}
        return config

    def get(self, target, *options, port=PLAIN):
        """Returns the status, the headers and the body."""
        line, _, rest = self.fetch(f"http://{HOST}:{port}{target}", "--globoff", "--include",
                                   *options).partition("\n")
        message = email.message_from_string(rest)
        return int(line.split()[1]), message, message.get_payload()

    def summary(self, *request, port=PLAIN):
        status, headers, body = self.get(*request, port=port)
        if status >= 300 and status != 410:  # each server has its own text
            return status
        return status, body, [headers.get_all(name) for name in ("Content-Type", *COMPARED)]

    def test_nginx_responds_the_same(self):
        conf = self.file("nginx.conf", NGINX.replace("FOLDER", self.lab.folder).encode())
        wait_for_listener(self.here, self.here.start("nginx", find_program("nginx"), "-c", conf),
                          PEER)
        for target in ("/", "/post/1?a=b", "/admin", "/admin/?a", "/help/", "/about", "/about.html",
                       "/about.html/", "/empty.php", "/missing.php", "/cloud/x?a=b", "/staff/",
                       "/private/error.html", "/gone", "/as-php?a", "/named?a", "/as-200",
                       "/?h[]=Status:410", DOWNLOAD, f"{ACCEL}/private/a+b.txt", f"{ACCEL}/post",
                       f"{ACCEL}/private/none", f"{ACCEL}/private/../about.html"):
            for options in ((), ("--data", "body"), ("--range", "1-2")):
                if (target, *options[:1]) in DIFFERENT:
                    continue
                with self.subTest(target=target, options=options):
                    expected = self.summary(target, *options, port=PEER)
                    self.assertEqual(expected, self.summary(target, *options))
                    if "--data" in options:
                        self.assertEqual(expected, self.summary(target, *options,
                                                                "--http2-prior-knowledge"))

    def test_a_script_is_never_sent_as_source(self):
        for target, script in (("/index", "/index.php"), ("/other", "/admin/index.php")):
            self.assertEqual(f"GET {script} {target}  ",
                             self.get(target, "--header", "Host: careless")[2])

    def test_the_authentication_of_each_route_applies(self):
        status, headers, body = self.get(f"{ACCEL}/users/a.txt")
        self.assertEqual((401, "sorry"), (status, body))
        self.assertIn("Basic", headers["WWW-Authenticate"])
        self.assertEqual("a", self.get(f"{ACCEL}/users/a.txt", *LOGIN)[2])
        self.assertEqual("GET /index.php /twice  ann", self.get("/twice", *LOGIN)[2])
        self.assertIn("authenticated", self.get(f"/users/x{SHARED}", *LOGIN)[1]["Cache-Status"])

    def test_a_request_is_limited_traced_and_logged_once(self):
        target = "/limited/limited/users/x"
        replies = [self.get(target, *LOGIN, "--data", "x") for _ in range(3)]
        self.assertEqual([200, 200, 429], [reply[0] for reply in replies])
        self.assertRegex(replies[0][1]["X-Trace"], r"^00-(?!0{32})\w{32}-\w{16}-0.$")
        self.assertIn("Retry-After", replies[2][1])
        wait_until(lambda: " 429 " in self.log.read_text(), 20, "the last record")
        self.assertEqual([f"POST {target} 200 php ann"] * 2 + [f"POST {target} 429 private -"],
                         [line for line in self.log.read_text().splitlines() if "/limited" in line])

    def test_the_cache_knows_a_page_by_the_clients_url(self):
        def is_hit(target):
            _, headers, body = self.get(target + SHARED)
            self.assertIn(target, body)
            return {"HIT": True, "MISS": False}[headers["X-Cache"]]

        self.assertEqual([False, False, True, True], list(map(is_hit, ["/one", "/two"] * 2)))
        self.get(f"/one{SHARED}", "--data", "x")
        self.assertEqual([False, True], list(map(is_hit, ["/one", "/two"])))

    def test_a_redirect_is_not_cached(self):
        for name, body in (("error.html", "sorry"), ("a b.txt", "0123456789")):
            self.file("www/choice", name.encode())
            self.file("www/choose.php", b"<?php header('Cache-Control: max-age=600'); header("
                      b"'X-Accel-Redirect: /private/' . file_get_contents('choice'));")
            self.assertEqual(body, self.get("/choose.php")[2])


if __name__ == "__main__":
    harness.main()
