"""Finds a client's error in Weir's access log, and tells a configured timeout from a fault."""

import collections
import datetime
import itertools
import time

FORMAT = "{refusal} {status} {client} {user_agent} {time} {whole_us}"
# {reason in the log: (key, default in seconds)}
TIMEOUTS = {"tls": ("header-timeout", 10), "head-late": ("header-timeout", 10),
            "body-late": ("body-timeout", 60), "idle": ("idle-timeout", 60),
            "connect-late": ("connect-timeout", 3), "server-late": ("timeout", 60)}
COMPLETE = "-"  # the reason of a line without a failure
SLACK = 0.5  # seconds, for the link

Line = collections.namedtuple("Line", "reason tag began ended")
# web/agent.py describes the last four fields in Operation.trace().
Error = collections.namedtuple("Error", "text server began ended address tag opened moves",
                               defaults=(None, None, None, ()))


def read_log(path, tags=()):
    """Returns {client address: lines}, in monotonic time. These are the lines of all failures, and
    of the complete responses that have one of the tags."""
    lines, offset = collections.defaultdict(list), time.time() - time.monotonic()
    with open(path, encoding="utf-8") as log:
        for text in log:
            if not text.endswith("\n"):  # Weir is still writing it
                break
            reason, status, address, tag, date, whole_us = text.split()
            if reason != COMPLETE or (tag in tags and status != "101"):
                began = datetime.datetime.fromisoformat(date).timestamp() - offset
                lines[address].append(Line(reason, tag, began, began + int(whole_us) / 1e6))
    return lines


def find_line(log, error):
    """A request has its tag. A handshake or a tunnel has only the client's address and its time."""
    lines = log.get(error.address, ())
    tagged = [line for line in lines if line.tag == error.tag]
    opened = error.opened or error.began
    others = [line for line in lines if not line.tag.isdigit() and
              opened - SLACK <= line.began and line.ended <= error.ended + SLACK]
    return min(tagged or others, key=lambda line: line.began, default=None)


def find_stalled_tail(line, error):
    """Weir logs a response once its last byte is queued, so no line tells of a timeout after that.
    Returns the line that it would have, if the connection then was silent for long enough."""
    seconds = TIMEOUTS["body-late"][1]
    return next((line._replace(reason="body-late", ended=before + seconds)
                 for before, after in itertools.pairwise(sorted([*error.moves, error.ended]))
                 if after - before >= seconds and after > line.ended), None)


def was_due(line, error):
    """Whether the timeout had passed, as far as the client can tell."""
    start = line.ended - TIMEOUTS[line.reason][1] + SLACK
    if line.began > start:
        return False
    if line.reason in ("body-late", "idle"):  # any data restarts these
        return not any(start < moved < line.ended - SLACK for moved in error.moves)
    return True


def late_seconds(delays, start, end):
    """Returns how much of an interval the generator's delays cover."""
    return sum(max(0, min(end, last) - max(start, first)) for first, last in delays)


def judge(log, error, delays):
    """Returns whether the generator caused the error, and what the log says of it."""
    line = find_line(log, error)
    if not line:
        return False, "no reason in the access log"
    if line.reason == COMPLETE and not (line := find_stalled_tail(line, error)):
        return False, "the access log has a complete response"
    if line.reason not in TIMEOUTS:
        return False, f"{line.reason}: not a timeout"
    key, seconds = TIMEOUTS[line.reason]
    if not was_due(line, error):
        return False, f"{line.reason}: a fault, because {key} was not due"
    if line.reason in ("connect-late", "server-late"):
        return False, f"{line.reason}: the server's {key} was due"
    if late_seconds(delays, line.ended - seconds, line.ended) >= seconds / 2:
        return True, f"{line.reason}: {key} was due, because the generator was late"
    return False, f"{line.reason}: {key} was due, although the generator kept up"
