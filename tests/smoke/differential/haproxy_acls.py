"""The ACLs and sample expressions of HAProxy's dialect, and the requests that they tell apart."""

import re

from differential import login

PATHS = ["/", "/a", "/a/x", "/a/x.js", "/b/x", "/b/a/302", "/ab/404"]
HOSTS = ["a.test", "w.a.test", "b.test"]
CLIENTS = ["127.0.0.1", "127.0.0.5", "127.0.1.5"]
QUERIES = ["k=1", "k=2&n=a%20b", "n=1&k=1&k=2"]
HEADERS = [("X-Tag", "red"), ("X-Tag", "blue"), ("X-Tag", "red,\tblue"), ("X-Internal-Role", "red"),
           ("X-Real-IP", "10.1.2.3"), ("X-Forwarded-For", "10.1.2.3, 127.0.0.5"),
           ("X-Forwarded-For", "192.0.2.1, 10.1.2.3"), ("Cookie", "k=1"), ("Cookie", "k=2; k=1"),
           ("Accept-Encoding", "gzip"), *login("ann:one").items(), *login("bob:two").items()]
FILES = {"values.list": "# some\nred\n/a/x\na.test\n1\n",
         "networks.list": "127.0.1.9/255.255.255.0\n",
         "values.map": "/a one\n/a/x two\nx three\n",
         "networks.map": "127.0.0.0/16 one\n127.0.0.5 two\n"}

# The type of a fetch, and values that it may have. Any other is a text.
SUBJECTS = {
    "src$|.*_ip": ("address", ["127.0.0.5", "127.0.1.0/24", "10.0.0.0/8"]),
    "src_port|ssl_c_verify|int": ("number", ["0", "7"]), "dst_port": ("range", ["8002", "8005"]),
    "status": ("range", ["302", "404"]), ".*_cnt": ("count", []), ".*hello": ("hello", []),
    ".*ssl_ver": ("presence", []), "ssl_fc$|ssl_c_used|bool|always|.*_http": ("boolean", []),
    "http_auth$": ("boolean", []), "http_auth_group": ("group", []),
    ".*id$|.*_name|http_auth_user": (None, []),
    ".*sni": ("text", HOSTS), "path|url$|.*uri": ("text", PATHS[1:]),
    ".*method": ("text", ["GET", "POST"]),
    "base": ("text", ["a.test/a", "b.test/b/x"]), "query": ("text", QUERIES),
    ".*cook|url.*p": ("text", ["1", "2", "a%20b"]), ".*ver$": ("text", ["HTTP/1.1"])}
# The fetches of random conditions. The forms of `fetch` decide their arguments.
COMMON = {"connection": ["src"], "session": ["src", "dst_port"],
          "tcp": ["src", "req.ssl_sni", "req.ssl_hello_type"],
          "content": ["src", "path", "hdr"], "response": ["status", "method", "var"],
          "request": ["path"] * 4 +
          "hdr hdr hdr src url base query method cook urlp var hdr_cnt ssl_fc".split()}


class Acls:
    def __init__(self, draw, values):
        self.draw, self.values = draw, values

    @staticmethod
    def phase_of(line, mode):
        found = re.match(r"\S*(response)|tcp-request (\w+)", line)
        phase = found[1] or found[2] if found else "request"
        return "tcp" if mode == "tcp" and phase in ("content", "request") else phase

    def call(self, form):
        name = form.name.split()[1]
        headers = ["X-Tag"] + ["Host"] * name.endswith("hdr")
        special = {**self.values, "HEADER": ["X-Forwarded-For"] if "_ip" in name else headers,
                   "HOST": ["k", "k", "n"], "TEXT": ["red"],
                   "NAME": ["table" if "src" in name else "users"],
                   "NUMBER": ["0"], "FILE": ["networks.map" if "_ip" in name else "values.map"],
                   "REGEX": ["x", "[ab]"]}
        words = self.draw.words(form, lambda each: self.draw.choice(special[each]))
        return name + f"({','.join(words)})" * bool(words or name == "str")

    def pattern(self, method, value):
        draw = self.draw
        cut = draw.randint(1, len(value))
        if method == "reg":
            start, end = re.escape(value[:cut]), re.escape(value[-cut:])
            return "'" + draw.choice([f"^{start}", f"{end}$", f"^{start}.*$", f"^[^z]*{end}"]) + "'"
        return {"beg": value[:cut], "end": value[-cut:], "sub": value[cut // 2:cut],
                "dir": value.split("/")[-1], "dom": value.split(".")[0]}.get(method, value)

    def patterns(self, form, values):
        methods = [after for flag, after in zip(form.words, form.words[1:]) if flag == "-m"]
        special = {"FILE": ["networks.list" if "address" in form.contexts else "values.list"],
                   **{each: self.values[each] for each in ("ALL_VERSIONS", "OLD_VERSION")},
                   "RANGE": [each + end for each in values for end in ("", ":", ":8010")]}

        def fill(placeholder):
            value = self.draw.choice(special.get(placeholder, values))
            has_method = placeholder in ("PATTERN", "WORD") and methods
            return self.pattern(methods[-1], value) if has_method else value

        words = self.draw.words(form, fill)
        # HAProxy takes one method, and an identifier only once.
        text = re.sub(r"-m \w+ (?=.*-m )", "", " ".join(words))
        return re.sub(r"-u \S+", lambda _: f"-u {self.draw.randrange(1000, 1 << 30)}", text)

    def acl(self, expression, patterns=None):
        """Returns None for a sample that only a value can use."""
        name = expression.partition("(")[0]
        kind, values = next((each for names, each in SUBJECTS.items() if re.match(names, name)),
                            ("text", HOSTS if "Host" in expression else ["red", "blue"]))
        fixed = {"count": ["eq 0", "gt 0"], "hello": ["1", "gt 0"], "group": ["admins"],
                 "boolean": [""], "presence": ["gt 0", "-m found"]}
        if not kind or re.fullmatch(r".*_ip\([^,]*", expression):
            return None
        if kind in fixed and not patterns:
            return f"{expression} {self.draw.choice(fixed[kind])}"
        while not patterns:
            patterns = self.draw.form(kind)
            # An ACL needs a pattern, and some methods do not suit every sample.
            words = set(patterns.words)
            if not words & {"PATTERN", "WORD", "NUMBER", "RANGE", "found"} or "-u" in words or \
                    (re.search("cook|ur[il]|pathq|method", name) and
                     words & {"dir", "dom", "-f"}) or \
                    ("found" in words and re.match("dst_port|status|query|ssl_fc_alpn|var", name)):
                patterns = None
        text = self.patterns(patterns, values)
        method = re.match(r"-m (beg|end|sub|dir|dom|reg) ", text)
        if method and name in "path url base hdr cook urlp".split() and self.draw.chance(0.7):
            return expression.replace(name, f"{name}_{method[1]}", 1) + " " + text[method.end():]
        return f"{expression} {'-m str ' * (kind == 'text' and '-m' not in text)}{text}"

    def condition(self, phase):
        draw = self.draw
        if draw.minimal:
            return "if METH_GET" if phase == "response" else "if { src 127.0.0.5 }"

        def test():
            form = draw.form("request" if phase == "content" else phase,
                             f"fetch {draw.choice(COMMON[phase])}")
            return f"{draw.choice(['', '', '!'])}{{ {self.acl(self.call(form))} }}"

        # A status is the only test of its rule.
        first = test()
        if "status" in first or phase == "response":
            return "if " + first.lstrip("!" * ("status" in first))
        return draw.choice(["if", "if", "unless"]) + " " + first + draw.choice(
            ["", "", f" {test()}", f" || {test()}"])

    def using(self, form):
        """Returns the phase, an ACL and a value that have this form. Either may be None."""
        if form.name.startswith("converter"):
            call = self.call(form)
            source = {"map_ip": "src", "lower": "hdr(Host)", "host_only": "hdr(Host)",
                      "iif": "ssl_fc"}.get(call.partition("(")[0], "path")
            wanted = "a.test" if "Host" in source else "one red a /c/x"
            sample = f"{source},{call}"
            return "request", f"{sample} -m str {wanted}", sample * (call != "lower")
        if form.name == "patterns":
            fetch = {"text": "path", "address": "src", "number": "src_port", "boolean": "ssl_fc",
                     "range": "dst_port", "presence": "req.ssl_ver",
                     "version": "req.ssl_ver"}[form.contexts[0]]
            return "tcp" if "ssl_ver" in fetch else "request", self.acl(fetch, form), None
        phase = next(each for each in ("request", "response", "tcp") if each in form.contexts)
        call = self.call(form)
        is_test = re.search("_cnt|always|_http|status|http_auth(_group)?\\(|_port", call)
        return phase, self.acl(call), None if is_test else call
