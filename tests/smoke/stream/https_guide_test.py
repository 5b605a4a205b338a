"""Runs the commands of the guide to an HTTPS site as they are written."""

import harness
from installed import machine
from pages import blocks

SERVED_CERTIFICATE = "openssl s_client -connect localhost:443 </dev/null 2>/dev/null | openssl x509"
DAY_SECONDS = 86400
# The access log of the guide's requests, from the field `listener` on.
REQUESTS = [
    "http /news?page=2 308 - -",
    "https /news 200 miss -",
    "https /news 200 hit -",
    "https /news 200 hit -",
    "https /news 200 miss -",
    *["https /login 200 - -"] * 3,
    "https /login 429 - logins",
    "https /login 200 - -",
]


class HttpsGuide(harness.LabTest):
    def test_the_guide(self):
        terminal = machine(self, "web", self.lab.namespace("web"))
        terminal.expect("rm -rf /var/log/weir")
        for block in blocks("docs/guides/https-site.md"):
            terminal.run_block(block)

        # run_block() ignores numbers, so it cannot tell one status or date from another.
        log = terminal.expect("cut -d ' ' -f 3- /var/log/weir/access.log", REQUESTS)
        self.assertEqual(REQUESTS, log.splitlines())
        terminal.expect(f"{SERVED_CERTIFICATE} -checkend {89 * DAY_SECONDS}")
        terminal.expect("test $(stat -c %a /etc/weir/site.key) = 600")

        after_renewal = terminal.expect("curl -sS --include https://localhost/news")
        self.assertIn("cache-status: weir; hit", after_renewal)


if __name__ == "__main__":
    harness.main()
