"""A Raspberry Pi 3 in QEMU. Its console carries the log and the tap's reports, and its second serial line a shell."""

import itertools
import re
import socket
import subprocess
import time
from pathlib import Path

from lab import Finished, wait_until

# Guest time counts instructions, so that no watchdog depends on the host's load. Only the host's waits need room.
LIMIT_S = 600
KERNEL_OPTIONS = "cryptomgr.notests net.ifnames=0 systemd.show_status=no"
SERVER_ADDRESS = "10.0.2.100"


def output(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=1800).stdout.strip()


class EmulatedPi:
    """`ports` maps the ports of central.example to loopback ports. The guest can reach nothing else."""

    def __init__(self, architecture, directory, ports):
        self.boot_files = Path(output(str(Path(__file__).with_name("make_card")), architecture))
        self.directory = Path(directory)
        self.card = self.directory / "sd.img"
        self.console = self.directory / "console.log"
        self.console.touch()
        self.ports = ports
        self.qemu = None
        self.shell = None
        self.unread = b""
        self.commands = itertools.count()
        output("cp", "--sparse=always", self.boot_files / "sd.img", self.card)

    def write_boot_file(self, name, content):
        """As with the card in a laptop."""
        subprocess.run(["mcopy", "-o", "-i", f"{self.card}@@4M", "-", f"::{name}"], input=content, check=True)

    def read_boot_file(self, name):
        return output("mtype", "-i", f"{self.card}@@4M", f"::{name}")

    def power_on(self):
        forwards = "".join(
            f",guestfwd=tcp:{SERVER_ADDRESS}:{inside}-cmd:socat -lf/dev/null STDIO TCP4:127.0.0.1:{outside}"
            for inside, outside in self.ports.items())
        self.shell, guest_end = socket.socketpair()
        self.unread = b""
        with guest_end:
            self.qemu = subprocess.Popen([
                "setpriv", "--pdeathsig", "KILL", "qemu-system-aarch64", "-M", "raspi3b", "-display", "none",
                "-monitor", "none", "-accel", "tcg,thread=single", "-icount", "shift=1",
                "-kernel", self.boot_files / "vmlinuz", "-initrd", self.boot_files / "initrd",
                "-dtb", self.boot_files / "dtb",
                "-append", f"{self.read_boot_file('cmdline.txt')} {KERNEL_OPTIONS}",
                "-drive", f"file={self.card},if=sd,format=raw,cache=unsafe",
                "-device", "usb-net,netdev=usb", "-netdev", f"user,id=usb,restrict=on,ipv6=off{forwards}",
                "-chardev", f"file,id=console,path={self.console},append=on", "-serial", "chardev:console",
                "-chardev", f"socket,id=shell,fd={guest_end.fileno()}", "-serial", "chardev:shell",
            ], stdin=subprocess.DEVNULL, pass_fds=[guest_end.fileno()])
        self.expect("shell-ready")

    def cut_power(self):
        """The guest's page cache is lost. Every write that has reached the card stays whole."""
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait(60)
            self.shell.close()
            self.qemu = None

    def shut_down(self):
        start = len(self.log())
        self.start("systemctl poweroff")
        self.wait_for_log("reboot: ", start)
        self.cut_power()

    def expect(self, pattern):
        """Reads the shell's output up to the pattern, and returns the match."""
        deadline = time.monotonic() + LIMIT_S
        while not (found := re.search(pattern.encode(), self.unread)):
            self.shell.settimeout(max(deadline - time.monotonic(), 0.001))
            if not (more := self.shell.recv(65536)):
                raise Finished(f"QEMU has ended before {pattern!r}: {self.unread!r}")
            self.unread += more
        self.unread = self.unread[found.end():]
        return found

    def start(self, commands, stdin=""):
        """Returns the pattern that follows their output. The guest has no sudo, and its shell is root's."""
        end = f"end-{next(self.commands)}"
        subshell = f'(set -e; sudo() {{ "$@"; }}\n{commands}\n)'
        self.shell.sendall(f"{subshell} <<'{end}'\n{stdin}\n{end}\necho \"{end} $?\"\n".encode())
        return rf"{end} (\d+)\n"

    def run(self, commands, codes=(0,), stdin=""):
        found = self.expect(self.start(commands, stdin))
        text = found.string[:found.start()].decode(errors="replace").strip()
        print(f"# {commands}\n{text}", flush=True)
        if int(found[1]) not in codes:
            raise Finished(f"exit {int(found[1])}, expected {codes}: {commands}\n{text}")
        return text

    def log(self, start=0):
        return self.console.read_text(encoding="utf-8", errors="replace")[start:]

    def wait_for_log(self, pattern, start, count=1):
        wait_until(lambda: len(re.findall(pattern, self.log(start))) >= count, LIMIT_S / 5,
                   f"{count} times {pattern!r} on the console", 0.02)
