"""The next request on a connection that was opened before the reload. Its response must be the
one that a new connection gets from a process that has started with the new value."""

import contextlib
import re
import socket
import ssl
import time

from reload import cases
from reload.client import CLOSED, wait_for_close

HEADERS = {"Connection": None, "Under_Score": "1", "Padding": "x" * 2000}
HOSTS = 10  # plus the round of the next request: the last byte of the source address
CLOSE = "Connection: close\n"
GRACE_SECONDS = 3  # how long the connections of a removed listener may start requests


def is_last(response):
    return response == "closed" or CLOSE in response.partition("\n\n")[0] + "\n"


def open_and_use(client):
    """Returns None if the listener does not keep the connection. A tunnel has no next request."""
    if not client.is_served or client.front.get("protocol", "http") != "http":
        return None
    with contextlib.suppress(*CLOSED):
        connection = client.connect(host=HOSTS + client.round + 1)
        text = client.exchange(connection, "GET /alpha/page.alpha?alpha=alpha&first&",
                               {"Connection": None, "Cookie": "alpha=alpha; round=first-ROUND"})
        if not is_last(text):
            return connection
        connection.close()
    return None


def last_exchange(client, connection):
    """The server's certificate is left out, and so is the quota that the first request has used."""
    line = cases.look_up("next", client.case.path) or "GET /alpha/page.alpha?alpha=alpha&next&"
    with connection:
        cipher = connection.cipher() if isinstance(connection, ssl.SSLSocket) else ""
        text = client.exchange(connection, line, HEADERS)
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_WR)
        wait_for_close(connection)
    return text if text == "closed" else re.sub(r";r=\d+", "", f"{text}\n{cipher}")


def send_next(client, connection):
    """Returns the response, and whether the client had to reconnect, as a pool does."""
    if connection:
        rule = cases.look_up("connections", client.case.path)
        text = last_exchange(client, connection)
        if rule == "moves":
            is_late = time.monotonic() - client.rig.reload_began >= GRACE_SECONDS
            if is_late and text.startswith(("closed", "HTTP/1.1 421")):
                return send_next(client, None)
            return text.replace(CLOSE, "", 1) if is_last(text) else f"stays open: {text}", False
        if not (rule and is_last(text) and text.startswith(("closed", f"HTTP/1.1 {rule}"))):
            return text, False
    try:
        text = last_exchange(client, client.connect(host=HOSTS + client.round))
    except CLOSED:
        text = "closed"
    return text, bool(connection)
