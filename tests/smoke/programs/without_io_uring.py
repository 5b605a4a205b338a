"""without_io_uring.py COMMAND...: runs a command for which io_uring_setup(2) is forbidden, as the
seccomp profiles of containers do it."""

import ctypes
import errno
import os
import struct
import sys

IO_URING_SETUP = 425  # the same on all architectures
PR_SET_NO_NEW_PRIVS, PR_SET_SECCOMP, SECCOMP_MODE_FILTER = 38, 22, 2
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7fff0000, 0x00050000


class Program(ctypes.Structure):
    _fields_ = [("count", ctypes.c_ushort), ("instructions", ctypes.c_char_p)]


def run_filtered(*rules):
    instructions = b"".join(struct.pack("HBBI", *each) for each in rules)
    program = Program(len(instructions) // 8, instructions)
    libc = ctypes.CDLL(None, use_errno=True)
    if (libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or
            libc.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ctypes.byref(program))):
        sys.exit(f"no seccomp here: {os.strerror(ctypes.get_errno())}")
    os.execv(sys.argv[1], sys.argv[1:])


if __name__ == "__main__":
    run_filtered((LOAD, 0, 0, 0),  # the system call's number
                 (JUMP_IF_EQUAL, 0, 1, IO_URING_SETUP),
                 (RETURN, 0, 0, FAIL | errno.EPERM),
                 (RETURN, 0, 0, ALLOW))
