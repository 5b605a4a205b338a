"""The words with which HAProxy's dialect fills and surrounds the forms."""

FORMLESS = {
    # Every configuration has these. Their options, fetches and patterns have forms.
    *"global defaults frontend backend listen bind server default-server acl use_backend "
     "default_backend userlist stick-table http-errors cache ssl-default-bind-options "
     "ssl-default-server-options".split(),
    # These need a name server or an installed program, or leave no trace.
    *"server-template disabled enabled setenv presetenv".split(),
    "option external-check", "external-check command",
    # The importer leaves these sections out as a whole.
    "resolvers", "mailers", "ring"}

# The values of each placeholder, and below those for the directives that match an expression.
VALUES = {
    "WORD": ["x"], "NAME": ["x"], "FILE": ["body.txt"], "HOST": ["origin.test"],
    "TEXT": ["own text"], "TYPE": ["text/plain"], "NUMBER": ["7"], "TIME": ["20s", "30000"],
    "ALL_VERSIONS": ["2:3.4", "3:", ":4", "3.0:3.3"], "OLD_VERSION": ["0", "2", "2.0"],
    "RANGE": [], "STATUS": ["200", "403", "404", "429"], "ERROR": ["403", "503"],
    "REDIRECTION": ["301", "302", "303", "307", "308"], "STATUSES": ["200", "200-299,404"],
    "DIGITS": ["^2", "(2|3)[0-9][0-9]"], "HEX": ["50494e470d0a"], "NETWORK": ["127.0.1.0/24"],
    "HEADER": ["X-Tag", "X-Internal-Role", "X-Forwarded-For"], "LINE": ["X-Old: 1"],
    "COOKIE": ["seen=1"], "ATTRIBUTE": ["SameSite=None", "Max-Age=60"],
    "ATTRIBUTES": [r"\1; Secure", r"\1; Secure; HttpOnly; SameSite=Lax"], "LOGIN": ["ann:one"],
    "URI": ["/health"], "PATH": ["/a", "/b/x"], "VERSION": ["HTTP/1.1"], "LITERAL": ["own"],
    "CONSTANT": ["1"], "PATTERN": [], "REGEX": ["^r(.*)", "(u)e"], "ANYTHING": ["(.*)", "^(.*)$"],
    "NAMES": ["^x-internal-", "-(tag|by)$", "^x-p.*"], "NO_NAME": ["^Server:.*$"],
    "OLD_START": ["^http://127.0.0.1:9001/(.*)"], "NEW_START": [r"/new/\1"], "ANCHORED": ["^/a"],
    "PLAIN": ["/c"], "DELIMITER": ["/"], "POSITION": ["2", "3"], "VARIABLE": ["txn.tag"],
    "FORWARDED": ["hdr(X-Real-IP)", "req.hdr_ip(x-forwarded-for,-1)", "hdr_ip(X-Forwarded-For)",
                  "req.hdr_ip(X-Forwarded-For,1)"],
    "FACILITY": ["local0", "daemon"], "LEVEL": ["notice", "err"], "CPUS": ["1"], "SIZE": ["4096"],
    "SAMPLE": ["str(red)", "src", "req.fhdr(X-Real-IP)"],
    "FORMAT": ["red", "own %ci", "own %[method]%[hdr(X-Tag)]"], "REPLACEMENT": [r"bl\1"]}
SPECIAL = {
    ("^log$", "NAME"): ["127.0.0.1:514"], ("^log$", "NUMBER"): ["200"], ("chroot", "FILE"): ["."],
    ("pidfile|state-file", "FILE"): ["state"], ("stats socket", "FILE"): ["unix@stats.sock"],
    ("dh-param", "FILE"): ["dh.pem"], ("response capture", "SAMPLE"): ["status"],
    # Only root may enter the lab's folder.
    ("^(user|group)", "NAME"): ["root"], ("^[ug]id|response capture", "NUMBER"): ["0"],
    ("stats socket", "NAME"): ["root"], ("thread", "NUMBER"): ["1"], ("cpu-map", "NAME"): ["1/1"],
    ("cpu-map", "CPUS"): ["0-1"], ("ulimit", "NUMBER"): ["1024"], ("maxlevel", "SIZE"): ["5"],
    ("^max(ssl)?conn|cpuusage", "NUMBER"): ["100"], ("^id", "NUMBER"): ["999"],
    ("spread", "TIME"): ["1h"],  # an earlier check would reach a server during some request
    ("^http-request capture", "NUMBER"): ["1"], ("email", "NAME"): ["mail"],
    ("redirect", "FORMAT"): ["/to", "https://b.test/x"],
    ("set-(path|uri)", "FORMAT"): ["/a%[path]", "/b/x"],
    ("set-query", "FORMAT"): ["k=1", "n=2&%[query]"],
    ("replace-(path|uri)", "REGEX"): ["^/a/(.*)", "^/b(/.*)"],
    ("replace-(path|uri)", "REPLACEMENT"): [r"/b/x\1"],
    ("replace-value", "REGEX"): [r"^(a)\.test"], ("replace-value", "REPLACEMENT"): [r"\1.b.test"],
    ("response|rsp|return|deny", "HEADER"): ["Server", "X-Powered-By", "X-New"],
    ("response", "FORMAT"): ["red", "%[var(txn.tag)]x"], ("id-header", "HEADER"): ["X-Id"],
    ("deny|tarpit", "STATUS"): ["403", "404", "429"], ("tarpit", "TIME"): ["1"],
    ("errorfile", "FILE"): ["403.http"], ("errorfile", "ERROR"): ["403"],
    ("retry", "ERROR"): ["503"],
    ("errorfiles", "NAME"): ["pages"], ("compression", "TYPE"): ["text/html"],
    ("stats uri", "PATH"): ["/a", "/", "/b?k"], ("cache", "NAME"): ["store"],
    ("^stick", "NAME"): ["table"], ("resolvers", "NAME"): ["dns"], ("-base", "FILE"): ["."],
    ("crt-list", "FILE"): ["site.list"], ("crt$", "FILE"): ["site.pem"],
    ("ca-file", "FILE"): ["ca.pem"],
    ("crl-file", "FILE"): ["crl.pem"], ("ticket-keys", "FILE"): ["tickets"],
    ("ciphers$", "NAME"): ["HIGH:!aNULL"], ("suites", "NAME"): ["TLS_AES_128_GCM_SHA256"],
    ("curves|ecdhe", "NAME"): ["prime256v1"], ("alpn|npn", "NAME"): ["http/1.1"],
    ("bufsize", "NUMBER"): ["32768"], ("factor", "NUMBER"): ["150"], ("mss", "NUMBER"): ["1400"],
    ("port|connect", "NUMBER"): ["9002"], ("process|thread|shards", "NAME"): ["1"],
    ("init-addr", "NAME"): ["libc"], ("prefer", "NAME"): ["ipv4"],
    ("resolve-opts", "NAME"): ["allow-dup-ip"], ("tcp-check send$", "TEXT"): ["PING\r\n"]}
# What an option or a setting needs to have an effect.
COMPANIONS = {
    "bind (verify|ca-file|crl-file)": "ca-file ca.pem verify optional",
    "server (no-ssl|verify|ca-|crl|crt|sni|alpn|ciphers|.*tls|no-sslv3|ssl)":
        "ssl ca-file ca.pem verifyhost origin.test",
    "compression algo": "compression type text/html", "compression type": "compression algo gzip",
    "http-request cache-use": "http-response cache-store store",
    "http-response cache-store": "http-request cache-use store",
    "unique-id-header": "unique-id-format %rt", "hash-balance-factor": "balance source",
    "errorfile": "http-request deny if { path_beg /a }",
    "cookie": "dynamic-cookie-key k\nhttp-response set-header Cache-Control max-age=60",
    "stick ": "stick-table type ip size 9", "http-request unset-var|.*set-var":
        "http-request set-header X-Seen x%[var(txn.tag)]",
    "http-request set-src": "http-request deny if { src 10.0.0.0/8 }\noption forwardfor",
    "stats (?!http-request)": "stats enable", "stats http-request": "stats uri /a",
    "stats realm": "stats auth ann:one", "filter compression": "compression algo gzip",
    "filter cache": "http-request cache-use store\nhttp-response cache-store store",
    "http-(request|response) capture": "declare capture request len 9\n"
                                       "declare capture response len 9",
    "email-alert": "email-alert mailers mail\nemail-alert from a\nemail-alert to b"}
# What the installed HAProxy gets in the place of that which it lacks, or would make a client wait.
SUBSTITUTES = {
    r" (quic-\w+-algo|quic-socket|guid|init-state) \S+| quic-force-retry| no-alpn": "",
    r"(?m)^(nbproc|debug|cpu-policy|guid|\S*quic|option http-use-htx)\b.*": "",
    "zero-warning": "",  # the order of random rules causes warnings
    "silent-drop": "reject", "option forceclose": "option httpclose",
    r"(?m)^block\b": "http-request deny",
    r"reqadd '(\S+): (.*?)'": r"http-request add-header \1 \2",
    r"rspadd '(\S+): (.*?)'": r"http-response add-header \1 \2"}
FILLERS = ["http-request " + each for each in (
    "allow deny deny deny return redirect set-header add-header del-header replace-header "
    "replace-path set-query").split()] + [
    "redirect", "http-response set-header", "http-response del-header",
    "http-after-response set-header", "option forwardfor"]
# Few forms have these, and they have many ways to go wrong.
THEMES = [("tcp", "fetch req.ssl_sni"), ("frontend", "http-request track-sc0"),
          ("backend", "cookie"), ("frontend", "http-request set-src")]
SPOILERS = ["http-request deny if { path_len gt 4 }", "http-request del-header ^x-t.g -m reg",
            "http-request deny if { hdr_ip(X-Forwarded-For) 10.0.0.0/8 }",
            "http-request deny unless { hdr(X-Tag),upper RED }",
            "http-request set-path %[path,url_dec]",
            "http-request allow if { req.body_size 4 }\nhttp-request deny if { path_beg /a }"]
