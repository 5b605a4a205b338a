"""A client of the control plane's API for the cases' applications."""

import http.client
import json
import signal
from contextlib import closing
from pathlib import Path
from typing import Any


class Unavailable(Exception):
    """A server that the application needs did not respond."""


class ControlPlane:
    def __init__(self, address: str, token_file: str, pause_value: str = "") -> None:
        """The process stops itself with SIGSTOP just before its first put of `pause_value`. That
        stands for a long pause, as in a garbage collection."""
        self.pause_value = pause_value
        token = Path(token_file).read_text(encoding="ascii").strip()
        self.address, self.headers = address, {"Authorization": f"Bearer {token}"}

    def call(self, method: str, expected: str | tuple[str, ...], **arguments: object) -> Any:
        """Returns the result of a method, or None for an error with an expected code."""
        if self.pause_value and (method, arguments.get("value")) == ("key.put", self.pause_value):
            self.pause_value = ""
            signal.raise_signal(signal.SIGSTOP)
        try:
            with closing(http.client.HTTPConnection(self.address, timeout=30)) as connection:
                connection.request("POST", f"/v1/{method}", json.dumps(arguments), self.headers)
                result = json.load(response := connection.getresponse())
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Unavailable(f"control plane: {error}") from error
        codes = (expected,) if isinstance(expected, str) else expected
        if response.status != 200 and result["code"] not in codes:
            raise Unavailable(f"control plane: {result['detail']}")
        return result if response.status == 200 else None
