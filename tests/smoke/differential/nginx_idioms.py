"""Combinations of directives that real sites have. Each function adds one to a server below the
directory `at`, and returns the paths to request there."""

SCRIPTS = "include /etc/nginx/fastcgi.conf; fastcgi_pass 127.0.0.1:9001;"


def front_controller(site, server, at):
    name, pattern = site.draw.choice((("psgi", "psgi"), ("rb", "(?:rb|lua)"), ("php8", "php[78]?")))
    ending = site.draw.choice(("(/|$)", "(?:$|/)", ""))
    site.case.files[f"www{at}app.{name}"] = "own script"
    server.add(f"location {at} {{ rewrite ^{at}(.*)$ {at}app.{name}/$1 last; }}",
               rf"location ~ ^{at}.*\.{pattern}{ending} {{ {SCRIPTS} "
               rf"fastcgi_split_path_info ^(.+\.{pattern})(/.*)$; "
               "fastcgi_param PATH_INFO $fastcgi_path_info; "
               "fastcgi_param PATH_TRANSLATED $document_root$fastcgi_path_info; }")
    return ["", "login", f"app.{name}", f"app.{name}/a%20b"]


def mounted_application(site, server, at):
    program = site.draw.choice(("", "fastcgi_index index.cgi;",
                                "fastcgi_param SCRIPT_FILENAME /usr/lib/app.cgi;"))
    info = site.draw.choice(("", "fastcgi_param PATH_INFO $uri;",
                             f"fastcgi_split_path_info ^({at[:-1]})(.*)$; "
                             "fastcgi_param PATH_INFO $fastcgi_path_info;"))
    server.add(f"location ^~ {at} {{ {SCRIPTS.replace('.conf', '_params')} {program} {info} }}")
    return ["", "list", "x.git/a%20b"]


def aliases(site, server, at):
    www, tries = f"{site.folder}/www", site.draw.choice(("", "try_files $uri $uri/ =404;"))
    site.case.files |= {f"www/kept/{name}": f"own /kept/{name}"
                        for name in ("x.txt", "index.html", "d/index.html", "e/x.txt")}
    server.add(f"location {site.draw.choice(('^~', '='))} {at}x.txt {{ alias {www}/kept/x.txt; }}",
               f"location ^~ {at}d {{ alias {www}/kept; {tries} }}",
               f"location ~ ^{at}r/?(.*)$ {{ alias {www}/kept/$1; {tries} }}")
    return ["x.txt", *(start + end for start in "dr"
                       for end in ("", "/", "/index.html", "/d?a=1", "/d/", "/e/"))]


def redirects(site, server, at):
    styles = site.draw.sample((
        "location = OLD { return 301 /newN; }", "location = OLD { return 302 /newN?$args; }",
        "location OLD { return 301 https://b.test/N$request_uri; }",
        "rewrite ^OLD$ /newN permanent", "rewrite ^OLD/?(.*)$ http://b.test/N/$1 redirect",
        "if ($request_uri = OLD) { return 301 /newN; }"), 2)
    numbers = site.draw.sample(range(24), 24)
    server.add(*(site.draw.choice(styles).replace("OLD", f"{at}N").replace("N", str(number))
                 for number in numbers))
    return [f"{number}{site.draw.choice(('', '', '?a=1', '/', '/a%20b'))}"
            for number in numbers[::2]]


def headers_by_type(site, server, at):
    site.case.files |= {f"www{at}{name}": f"own {at}{name}" for name in ("x.css", "d/x.txt")}
    server.add(f"location ^~ {at} {{ expires $typed; add_header X-Typed $typed always; "
               f"charset {site.draw.choice(('off', 'utf-8'))}; location {at}r {{ "
               f"return {site.draw.choice(('302 /x', '307 /x', '204', '410'))}; }} }}")
    return ["x.css", "d/x.txt", "d", "none", "r"]


def defaulted_variable(site, server, at):
    name = f"$d{site.count}"
    test = site.draw.choice(("= ''", "!= ''", "!~ .", "~ ^$", ""))
    server.add(*[f"if ($arg_a) {{ set {name} given; }}"] * site.draw.chance(0.3),
               f"if ({name} {test}) {{ set {name} preset; }}",
               f"location {at} {{ add_header X-Default <{name}>; return 204; }}")
    return ["", "?a=1"]


ALL = (front_controller, mounted_application, aliases, redirects, headers_by_type,
       defaulted_variable)
