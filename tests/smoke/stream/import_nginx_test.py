"""The same requests go through nginx, and through Weir with the imported configuration. Status,
headers, body and what the server received must match. These are the sites that
import_generated_test.py does not produce: those with real PHP, changing files or deep nesting."""

import os
import pathlib
import random
import re
import socket
import ssl
import urllib.parse

import harness
from applications import start_php
from differential import PEER, WEIR, DifferentialTest
from lab import run
from servers import wait_for_listener

MAIN = """daemon off; user root; pid FOLDER/nginx.pid; error_log stderr; events {}
http {
    access_log off; include /etc/nginx/mime.types; root FOLDER/www;
    upstream a { server 127.0.0.1:9001; }
    %s
}
"""
SCRIPT = """<?php if (isset($_GET['send'])) header("X-Accel-Redirect: $_GET[send]"); echo 'own';
foreach (['SCRIPT_FILENAME', 'SCRIPT_NAME', 'PATH_INFO', 'QUERY_STRING', 'REQUEST_URI', 'MODE',
    'SERVER_NAME'] as $name) echo '|', $_SERVER[$name] ?? '';
"""
FILES = ("a.css", "about.html", "help/index.html", "help/a b.txt", "private/a.txt", "error.html",
         "uploads/a.jpg", ".env", "index.php", "admin/index.php")


class Differential(DifferentialTest):
    @classmethod
    def build(cls):
        super().build()
        for name in FILES:
            path = pathlib.Path(cls.lab.path("www"), name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(SCRIPT if name.endswith(".php") else f"own {name}", "ascii")

    def start(self, text):
        text = (MAIN % text).replace("FOLDER", str(self.lab.folder))
        paths = [self.file(f"{at}.conf", text.replace("AT:", f"{at}:").encode())
                 for at in (PEER, WEIR)]
        peer = self.here.start("nginx", "nginx", "-e", "stderr", "-c", paths[0])
        self.addCleanup(peer.stop)
        wait_for_listener(self.here, peer, 80)
        self.stream_plane(
            run([f"{harness.BUILD}/controlplane/cli/weirctl", "import", "nginx", paths[1]]).stdout)

    def send(self, address, target="/", host="a.test", **request):
        """Leaves out the differences that the manual lists."""
        seen = super().send(address, target, host, **request)
        if "location" in seen:
            seen["location"] = urllib.parse.urljoin(f"http://{host}{target}", seen["location"])
        for name in ("server", "etag", "expires", "allow", "transfer-encoding"):
            seen.pop(name, None)
        return seen

    def test_the_choice_of_a_server(self):
        names = ("a.test", r"~^(?<user>\w+)\.a\.", "*.a.test", "x.*", "*.b.a.test", ".c.test")
        self.start("".join(f"server {{ listen AT:80; server_name {name}; return 200 'own {i}'; }}"
                           for i, name in enumerate(names)) + """
            server { listen AT:80 default_server; listen AT:443 ssl;
                ssl_certificate site.pem; ssl_certificate_key site.pem;
                if ($scheme = http) { return 308 https://$host$request_uri; }
                location / { proxy_pass http://a; include /etc/nginx/proxy_params; } }""")
        self.assertEqual({200, 308}, self.compare(
            host=["a.test", "x.a.test", "y.a.org", "x.a.org", "y.b.a.test", "c.test",
                  "d.c.test", "other.test"], target=["/p?q=%20"], port=[80, 443]))
        self.assertEqual({200}, self.compare(host=["A.Test", "a.test.", "a.test:80"]))

    def test_rules_that_apply_to_some_requests_of_a_location(self):
        self.start(r"""server { listen AT:80;
            location /app/ { rewrite ^/app/old/(.*) /new/$1 break; proxy_pass http://a/v1/; }
            location /form { limit_except GET { deny all; } return 200 own; }
            location /shop { alias FOLDER/www/help; index none.html index.html; }
            location /flag { if (-f $document_root/a.css) { return 503; } proxy_pass http://a; }
            location /staff { set $m 0; if (-f $document_root/a.css) { set $m 1; }
                if ($arg_a) { set $m 0; } if ($m) { return 503; } proxy_pass http://a; }
            location /two { set $n 0; if ($arg_a) { set $n 1; } if ($arg_b) { set $n "${n}1"; }
                if ($n = 11) { return 410; } proxy_pass http://a; } }""")
        self.assertEqual({200, 301, 403, 405, 410, 503}, self.compare(
            target=["/app/x?y", "/app/old/x?y", "/form", "/shop", "/shop/", "/flag", "/two?a=1",
                    "/two?b=1", "/two?a=1&b=1", "/staff", "/staff?a=1"], method=["GET", "POST"]))

    def test_an_error_page_replaces_the_refusal_of_an_authentication_server(self):
        self.start("""server { listen AT:81; if ($http_x_pass) { return 204; } return 401; }
            server { listen AT:80;
                location = /auth { internal; proxy_pass http://AT:81; }
                location /a { auth_request /auth; error_page 401 = @in; proxy_pass http://a; }
                location /b { auth_request /auth; error_page 401 /error.html; proxy_pass http://a; }
                location /c { auth_request /auth; error_page 401 = /closed; proxy_pass http://a; }
                location /closed { deny all; }
                location @in { return 302 /login; } }""")
        self.assertEqual({302, 401, 403}, self.compare(target=["/a", "/b", "/c"]))

    def test_malformed_escapes_and_a_request_without_a_host(self):
        self.start("""server { listen AT:80;
            location / { proxy_set_header Host $host; proxy_pass http://a; } }""")
        self.assertEqual({200, 400}, self.compare(target=["/a%", "/a%zz", "/a%00", "/a%25"]))
        with self.here.entered(), socket.create_connection((WEIR, 80), 30) as client:
            client.sendall(b"GET / HTTP/1.0\r\n\r\n")
            self.assertEqual(b"200", client.makefile("rb").readline().split()[1])

    def test_only_the_upgrades_that_the_file_passes_on_reach_the_server(self):
        header = "proxy_set_header Upgrade %s; proxy_set_header Connection %s;"
        locations = {"none": "", "all": header % ("$http_upgrade", "upgrade"),
                     "map": header % ("$known", "$http_connection"), "off": header % ("''", "''")}
        self.start("map $http_upgrade $known { websocket websocket; } server { listen AT:80;" +
                   "".join(f"location /{name} {{ proxy_pass http://a; {lines} }}"
                           for name, lines in locations.items()) + "}")
        self.assertEqual({200}, self.compare(
            target=[f"/{name}" for name in locations],
            headers=[{"Connection": "upgrade", "Upgrade": each} for each in ("websocket", "ssh")]))

    def test_an_index_file_passes_try_files_again(self):
        self.start("""server { listen AT:80; try_files $uri.html $uri/ =404; }
            server { listen AT:80; server_name b.test; location / { try_files $uri/ @a; }
                location @a { proxy_pass http://a; } }""")
        self.assertEqual({200, 301, 404}, self.compare(
            host=["a.test", "b.test"], target=["/about", "/help", "/help/", "/help/index.html"]))

    def test_certificate_chains_are_as_short_as_in_nginx(self):
        chains = [self.authority.issue_chain(f"deep{depth}", depth, "b.test") for depth in (1, 2)]
        text = "".join(f"""server {{ listen AT:{444 + i} ssl; return 204;
            ssl_certificate {each["chain"]}; ssl_certificate_key {each["key"]}; }}"""
                       for i, each in enumerate(chains))
        self.start(text + f"""server {{ listen AT:80; listen AT:443 ssl;
            ssl_certificate site.pem; ssl_certificate_key site.pem; ssl_verify_client on;
            ssl_client_certificate {self.authority.file}; proxy_ssl_verify on;
            proxy_ssl_trusted_certificate {self.authority.file}; proxy_ssl_name b.test;
            proxy_ssl_session_reuse off;
            location /one {{ proxy_pass https://{PEER}:444; }}
            location /two {{ proxy_pass https://{PEER}:445; }}
            location /more {{ proxy_pass https://{PEER}:445; proxy_ssl_verify_depth 2; }} }}""")
        for chain, statuses in zip(chains, ([204, 204], [400, "closed"])):
            self.tls = ssl.create_default_context(cafile=self.authority.file)
            self.tls.load_cert_chain(*chain.values())
            self.assertEqual(statuses,
                             [self.send(at, "/one", port=443)["status"] for at in (PEER, WEIR)])
            if chain is chains[0]:
                self.assertEqual({204, 502}, self.compare(target=["/two", "/more"], port=[443]))

    def test_paths_from_captures(self):
        self.start(r"""server { listen AT:80;
            location /api/ { rewrite ^/api(.*)$ $1 break; proxy_pass http://a; }
            location ~ ^/files(/.*)$ { proxy_pass http://a$1; }
            location ~ ^/u/(?<id>\d+) { rewrite ^/u/(?<id>\d+)$ /user/$id break;
                proxy_pass http://a; } }""")
        self.assertEqual({200}, self.compare(target=["/api/a/b?c", "/files/a?c", "/u/7", "/u/7/x"]))

    def test_a_script_gets_its_path_info_and_the_configured_name(self):
        self.addCleanup(start_php(self.here, self.lab.path("php.sock")).stop)
        self.start(r"""server { listen AT:80; server_name a.test;
            location ~ \.php(/|$) { fastcgi_split_path_info ^(.+?\.php)(/.*)$;
                if (!-f $document_root$fastcgi_script_name) { return 404; }
                include /etc/nginx/fastcgi.conf; fastcgi_param PATH_INFO $fastcgi_path_info;
                fastcgi_pass unix:FOLDER/php.sock; } }""")
        self.assertEqual({200, 404}, self.compare(
            target=["/index.php", "/index.php/cart/7", "/none.php/cart"],
            host=["a.test", "b.test"]))

    def test_files_and_php(self):
        self.addCleanup(start_php(self.here, self.lab.path("php.sock")).stop)
        self.start(r"""server { listen AT:80; index index.php index.html;
            location / { try_files $uri $uri.html $uri/ /index.php$is_args$args; }
            location /manual/ { alias FOLDER/www/help/; expires 1h; }
            location /blog { alias FOLDER/www/admin; location ~ \.php$ {
                include /etc/nginx/fastcgi_params; fastcgi_pass unix:FOLDER/php.sock;
                fastcgi_param SCRIPT_FILENAME $request_filename; } }
            location /private/ { internal; }
            location /uploads/ { try_files $uri @a; }
            location @a { proxy_pass http://a; }
            location ~ /\. { deny all; }
            location ~ \.php(/|$) { fastcgi_split_path_info ^(.+?\.php)(/.*)$;
                set $info $fastcgi_path_info; try_files $fastcgi_script_name =404;
                include /etc/nginx/fastcgi.conf; fastcgi_param PATH_INFO $info;
                fastcgi_param MODE live; fastcgi_pass unix:FOLDER/php.sock; } }""")
        self.assertEqual({200, 301, 403, 404, 405}, self.compare(
            target=["/", "/a.css", "/about", "/help/", "/admin", "/admin/", "/post/1?p=2", "/.env",
                    "/manual/a%20b.txt", "/manual/", "/manual/none", "/private/a.txt", "/none.php",
                    "/index.php/a/b?c", "/?send=/private/a.txt", "/uploads/a.jpg", "/uploads/b.jpg",
                    "/uploads/a.jpg/x.php", "//private/a.txt", "/%70rivate/a.txt", "/%2eenv",
                    "/manual/../private/a.txt", "/blog/index.php"], method=["GET", "POST"]))

    def test_php_runs_a_new_release_at_once(self):
        self.addCleanup(start_php(self.here, self.lab.path("php.sock")).stop)
        self.start(r"""server { listen AT:80; root FOLDER/current;
            location / { include /etc/nginx/fastcgi_params; fastcgi_pass unix:FOLDER/php.sock;
                fastcgi_param SCRIPT_FILENAME $realpath_root/index.php; } }""")
        for release in ("www", "www/admin"):
            os.symlink(release, self.lab.path("next"))
            os.replace(self.lab.path("next"), self.lab.path("current"))
            for address in (PEER, WEIR):
                self.assertIn(f"|{self.lab.path(release)}/index.php|".encode(),
                              self.send(address)["body"])

    def test_a_listing_has_the_same_links(self):
        folder = pathlib.Path(self.lab.path("www/list"))
        (folder / "sub").mkdir(parents=True)
        for name in ("a b:c?#%.txt", '"><i>', ".hidden", *(f"{i:0100}" for i in range(1000))):
            (folder / name).touch()
        self.start("server { listen AT:80; location /list/ { autoindex on; } }")
        pages = [self.curl(self.here, f"http://{address}/list/") for address in (PEER, WEIR)]
        theirs, ours = ({urllib.parse.unquote(link) for link in re.findall('href="(.*?)"', page)}
                        for page in pages)
        self.assertEqual((1004, theirs), (len(ours), ours))
        self.assertNotIn("<i>", pages[1])
        self.assertEqual({403, 404}, self.compare(target=["/list/none/", "/uploads/"]))

    def test_random_locations(self):
        generator = random.Random(int(os.environ.get("SEED", "5")))

        def path(start, most):
            for _ in range(generator.randint(0, most)):
                start += generator.choice(("a", "b", "A") + (() if start[-1] == "/" else ("/",)))
            return start

        def locations(start, depth):
            blocks = {}
            for _ in range(generator.randint(1, 6 - 2 * depth)):
                kind, text = generator.choice(("", "", "^~", "=", "~", "~*")), path(start, 3)
                is_prefix = kind in ("", "^~")
                if kind.startswith("~"):
                    text = generator.choice(("^" + text, text[-2:] + "$", text[-2:]))
                inner = locations(text, depth + 1) if is_prefix and depth < 2 else ""
                blocks[is_prefix or kind, text] = (
                    f"location {kind} {text} {{ {inner} return 200 'own {generator.random()}'; }}")
            return "\n".join(blocks.values())

        hosts = [f"h{i}.test" for i in range(25)]
        self.start("".join(f"server {{ listen AT:80; server_name {host}; {locations('/', 0)} }}"
                           for host in hosts))
        self.assertIn(200, self.compare(host=hosts,
                                        target=sorted({path("/", 5) for _ in range(50)})))


if __name__ == "__main__":
    harness.main()
