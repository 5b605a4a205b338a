"""without_ipv6.py COMMAND...: runs a command for which socket(AF_INET6) fails, as it does on a
kernel that was booted with ipv6.disable=1."""

import errno
import os
import socket

from without_io_uring import ALLOW, FAIL, JUMP_IF_EQUAL, LOAD, RETURN, run_filtered

SOCKET = {"x86_64": 41, "aarch64": 198}

if __name__ == "__main__":
    run_filtered((LOAD, 0, 0, 0),  # the system call's number
                 (JUMP_IF_EQUAL, 0, 3, SOCKET[os.uname().machine]),
                 (LOAD, 0, 0, 16),  # its first argument
                 (JUMP_IF_EQUAL, 0, 1, socket.AF_INET6),
                 (RETURN, 0, 0, FAIL | errno.EAFNOSUPPORT),
                 (RETURN, 0, 0, ALLOW))
