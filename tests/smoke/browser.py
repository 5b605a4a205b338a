"""Headless Chromium, driven through chromedriver (https://www.w3.org/TR/webdriver2/). The caller
must have entered the namespace."""

import base64
import http.client
import json
import os

from lab import PATIENCE, LabError, find_program, wait_until

PORT = 9515
TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--no-proxy-server",
         "--disable-dev-shm-usage", "--hide-scrollbars", "--lang=en-US"]


class Browser:
    def __init__(self, namespace, quic_flags=None):
        home = namespace.lab.path("browser")
        os.makedirs(home, exist_ok=True)
        namespace.start("chromedriver", "env", f"HOME={home}", f"TMPDIR={home}", "chromedriver",
                        f"--port={PORT}").wait_for_words("started successfully")
        # Chromium refuses to start as root with its sandbox.
        flags = FLAGS + (["--no-sandbox"] if os.geteuid() == 0 else [])
        if quic_flags:
            flags = [flag for flag in flags if flag != "--disable-quic"] + quic_flags
        self.session = ""
        self.session = "/" + self.command("", capabilities={"alwaysMatch": {
            "goog:chromeOptions": {"binary": find_program("chromium"), "args": flags},
            "goog:loggingPrefs": {"browser": "ALL"}}})["sessionId"]

    def command(self, path, method="POST", **arguments):
        connection = http.client.HTTPConnection("127.0.0.1", PORT, timeout=PATIENCE * 30)
        try:
            connection.request(method, f"/session{self.session}{path}", json.dumps(arguments))
            response = connection.getresponse()
            value = json.load(response)["value"]
        finally:
            connection.close()
        if response.status != 200:
            raise LabError(f"WebDriver {path}: {value['message']}")
        return value

    def close(self):
        self.command("", "DELETE")

    def devtools(self, name, **parameters):
        return self.command("/goog/cdp/execute", cmd=name, params=parameters)

    def open(self, url):
        self.command("/url", url=url)

    def evaluate(self, expression, *arguments):
        return self.command("/execute/sync", script=f"return {expression}", args=arguments)

    def texts(self, selector):
        """The rendered text of each visible match, with single spaces."""
        found = self.evaluate("[...document.querySelectorAll(arguments[0])]"
                              ".filter((e) => e.checkVisibility()).map((e) => e.innerText)",
                              selector)
        return [" ".join(text.split()) for text in found]

    def wait_for(self, selector, words=""):
        """Returns the text of the first visible match that contains `words`."""
        def found():
            return [text for text in self.texts(selector) if words in text]
        try:
            return wait_until(found, 20, f"{words!r} in {selector}")[0]
        except LabError as error:
            raise LabError(f"{error}; the page has: {self.texts('body')}") from None

    def click(self, selector):
        self.wait_for(selector)
        element, = self.command("/element", using="css selector", value=selector).values()
        self.command(f"/element/{element}/click")

    def click_with_count(self, selector, count):
        """A `count` of 2 is the second click of a double click, however late it comes."""
        box = self.evaluate("document.querySelector(arguments[0]).getBoundingClientRect()",
                            selector)
        for kind in "mousePressed", "mouseReleased":
            self.devtools("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count,
                          x=box["x"] + box["width"] / 2, y=box["y"] + box["height"] / 2)

    def press(self, keys):
        actions = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.command("/actions", actions=[{"type": "key", "id": "keyboard", "actions": actions}])

    def focused(self):
        """The label or else the text of the element that has the focus."""
        return self.evaluate("document.activeElement.ariaLabel ?? document.activeElement.innerText")

    def emulate(self, width, height, scheme):
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height,
                      deviceScaleFactor=1, mobile=False)
        self.devtools("Emulation.setEmulatedMedia",
                      features=[{"name": "prefers-color-scheme", "value": scheme}])

    def errors(self):
        """Exceptions and policy violations since the previous call."""
        return [entry["message"] for entry in self.command("/se/log", type="browser")
                if entry["level"] == "SEVERE" and entry["source"] != "network"]

    def screenshot(self):
        """Returns a PNG file."""
        return base64.b64decode(self.command("/screenshot", "GET"))
