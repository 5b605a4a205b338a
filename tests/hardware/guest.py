"""A virtual machine that boots the image of make-image. Commands go to QEMU's guest agent, and
changes of the hardware to QEMU's monitor (QMP)."""

import base64
import collections
import json
import os
import socket
import time

from lab import PATIENCE, LabError, wait_until

BOOT_SECONDS = 200
COMMAND_SECONDS = 120

# no_timer_check and nowatchdog: on a busy host, the kernel would take late timers for a fault.
KERNEL_ARGUMENTS = ("root=PARTUUID=77656972-01 rootwait rw init=/lib/systemd/systemd console=ttyS0 "
                    "quiet panic=-1 no_timer_check nowatchdog tsc=reliable mitigations=off "
                    "cryptomgr.notests init_on_alloc=0 audit=0")

# These features are slow to emulate: five-level paging, string instructions and virtualization.
CPU = "max,la57=off,erms=off,fsrm=off,svm=off"

# QEMU 10.0 with an IOMMU has aborted and stalled when it emulated each CPU in its own thread.
ACCELERATORS = {"tcg": ["-accel", "tcg,thread=single"],
                "kvm": ["-accel", "kvm,kernel-irqchip=split"]}

Result = collections.namedtuple("Result", "code output")


class Channel:
    """A socket of QEMU that carries one JSON object per line."""

    def __init__(self, path, qemu):
        self.socket = socket.socket(socket.AF_UNIX)

        def connected():
            if not qemu.running():
                raise LabError(f"QEMU has exited: {qemu.said()}")
            return self.socket.connect_ex(path) == 0
        wait_until(connected, 30, f"QEMU to listen on {path}")
        self.lines = self.socket.makefile("rb")

    def call(self, command, arguments=None, seconds=COMMAND_SECONDS):
        self.socket.settimeout(PATIENCE * seconds)
        request = {"execute": command, "arguments": arguments or {}}
        self.socket.sendall(json.dumps(request).encode() + b"\n")
        for line in self.lines:
            reply = json.loads(line)
            if "error" in reply:
                raise LabError(f"{command}: {reply['error']['desc']}")
            if "return" in reply:
                return reply["return"]
        raise LabError(f"QEMU has exited during {command}")

    def close(self):
        self.lines.close()
        self.socket.close()


class Guest:
    """`hardware` holds QEMU's arguments for CPUs, memory and devices. QEMU runs in `namespace` and
    never writes to the image."""

    def __init__(self, namespace, image, hardware, kernel_arguments):
        lab = namespace.lab
        self.qemu = namespace.start(
            "qemu", "qemu-system-x86_64", "-nodefaults", "-display", "none", "-no-reboot",
            "-machine", "q35", "-cpu", CPU, *ACCELERATORS[os.environ.get("WEIR_ACCEL", "tcg")],
            *hardware, "-kernel", os.path.join(image, "vmlinuz"),
            "-append", f"{KERNEL_ARGUMENTS} {kernel_arguments}", "-serial", "file:/dev/stdout",
            "-drive", f"id=root,if=none,format=raw,snapshot=on,file={image}/disk.img",
            "-device", "nvme,bus=pcie.0,drive=root,serial=root",
            "-qmp", f"unix:{lab.path('monitor')},server=on,wait=off",
            "-chardev", f"socket,id=agent,path={lab.path('agent')},server=on,wait=off",
            "-device", "virtio-serial-pci,bus=pcie.0",
            "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")
        self.monitor = Channel(lab.path("monitor"), self.qemu)
        self.monitor.call("qmp_capabilities")
        self.agent = Channel(lab.path("agent"), self.qemu)

    def wait_for_boot(self):
        self.agent.call("guest-ping", seconds=BOOT_SECONDS)
        self.run("systemctl start multi-user.target && udevadm settle --timeout=600")

    def run(self, script, check=True):
        """Runs a shell script as root, and stops at its first failed command. The result's output
        includes standard error."""
        pid = self.agent.call("guest-exec", {
            "path": "/bin/sh", "arg": ["-ec", f"exec 2>&1\n{script}"],
            "capture-output": True})["pid"]
        started = time.monotonic()
        while not (status := self.agent.call("guest-exec-status", {"pid": pid}))["exited"]:
            elapsed = time.monotonic() - started
            if elapsed > PATIENCE * COMMAND_SECONDS:
                raise LabError(f"still running in the guest after {elapsed:.0f} s: {script}")
            time.sleep(min(0.05 + elapsed / 10, 1))  # each poll takes CPU time from the command
        output = base64.b64decode(status.get("out-data", "")).decode(errors="replace")
        code = status.get("exitcode", 128 + status.get("signal", 0))
        if check and code != 0:
            raise LabError(f"exit {code} in the guest: {script}\n{output}")
        return Result(code, output)

    def write(self, path, text):
        handle = self.agent.call("guest-file-open", {"path": path, "mode": "w"})
        self.agent.call("guest-file-write", {"handle": handle,
                                             "buf-b64": base64.b64encode(text.encode()).decode()})
        self.agent.call("guest-file-close", {"handle": handle})

    def set_link(self, name, up):
        self.monitor.call("set_link", {"name": name, "up": up})

    def close(self):
        self.agent.close()
        self.monitor.close()
