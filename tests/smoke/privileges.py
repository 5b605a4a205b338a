"""What /proc shows of a daemon that has given up root."""

import contextlib
import os
import pathlib
import pwd


def own_user():
    """Returns a user ID for the daemons of this process.

    Since Linux 6.14, all io_urings of a user count against one limit of locked memory. Where root
    cannot raise that limit, a few tests that run at once as `nobody` exhaust it.
    """
    return 30000 + os.getpid() % 30000


def statuses(pid):
    """Yields the status of each thread, the kernel's io_uring workers included."""
    for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            lines = path.read_text(encoding="ascii").splitlines()
            yield {key: value.split() for key, value in (line.split(":", 1) for line in lines)}


def assert_unprivileged(test, pid, user):
    try:
        entry = pwd.getpwuid(user) if isinstance(user, int) else pwd.getpwnam(user)
        uid, gid = entry.pw_uid, entry.pw_gid
    except KeyError:
        uid = gid = user
    wanted = {"Uid": [str(uid)] * 4, "Gid": [str(gid)] * 4, "NoNewPrivs": ["1"], "Seccomp": ["2"],
              **{f"Cap{kind}": ["0" * 16] for kind in ("Inh", "Prm", "Eff", "Bnd", "Amb")}}
    threads = list(statuses(pid))
    test.assertTrue(threads)
    for status in threads:
        test.assertEqual(wanted, {key: status[key] for key in wanted}, status["Name"])
        test.assertNotIn("0", status["Groups"], status["Name"])
