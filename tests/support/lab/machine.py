"""A machine of a test's own: namespaces with their own processes, network and files. Only root can make one."""

import contextlib
import ctypes
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from .programs import ROOT, Finished, program
from .waiting import PATIENCE, wait_until, work_directory

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}
CLONE_NEWNET = 0x40000000


class Machine:
    pid = 0  # of its first process, as seen from here

    def command(self, words, user=None, env=None):
        inside = ["nsenter", "--target", str(self.pid), "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup"]
        inside += ["env", "-i", *(f"{key}={value}" for key, value in {**ENVIRONMENT, **(env or {})}.items())]
        return inside + (["runuser", "-u", user, "--"] if user else []) + list(words)

    def run(self, *words, code=0, user=None, env=None, stdin=""):
        """What it printed, and its complaints if it failed. code None: any."""
        done = subprocess.run(self.command(words, user, env), input=stdin, capture_output=True, encoding="utf-8",
                              errors="replace", timeout=180 * PATIENCE, check=False)
        if code not in (None, done.returncode):
            raise Finished(f"{' '.join(words)}: exit {done.returncode}, expected {code}\n{done.stdout}{done.stderr}")
        return (done.stdout + (done.stderr if done.returncode else "")).strip()

    def path(self, inside):
        return f"/proc/{self.pid}/root{inside}"

    def read(self, path):
        with open(self.path(path), encoding="utf-8") as file:
            return file.read()

    def write(self, path, text, mode=0o644):
        os.makedirs(os.path.dirname(self.path(path)), exist_ok=True)
        with open(self.path(path), "w", encoding="utf-8") as file:
            os.fchmod(file.fileno(), mode)
            file.write(text)

    def ip(self, words: str) -> None:
        subprocess.run(["nsenter", f"--target={self.pid}", "--net", "ip", *words.split()], check=True)

    @contextlib.contextmanager
    def network(self) -> Iterator[None]:
        """Sockets that this thread makes meanwhile belong to the machine."""
        libc = ctypes.CDLL(None, use_errno=True)
        with open("/proc/thread-self/ns/net", "rb") as own, open(f"/proc/{self.pid}/ns/net", "rb") as other:
            if libc.setns(other.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "setns")
            try:
                yield
            finally:
                libc.setns(own.fileno(), CLONE_NEWNET)

    def cut_power(self) -> None:
        """Its disk is lost with it."""
        os.kill(self.pid, signal.SIGKILL)
        wait_until(lambda: not os.path.exists(self.path("/etc")), 60, "the machine is gone")


# The machine sees this host's programs, but none of its settings for tapline or PostgreSQL, and changes nothing here.
QUICK_BOOT = r"""
mount -t tmpfs tmpfs "$1/memory"
for folder in etc usr var; do
    mkdir -p "$1/memory/$folder/upper" "$1/memory/$folder/work"
    mount -t overlay overlay -o "lowerdir=/$folder,upperdir=$1/memory/$folder/upper,workdir=$1/memory/$folder/work" \
        "$1/new/$folder"
done
for file in tapline-agent tapline-central; do
    touch "$1/new/usr/bin/$file" && mount --bind "$2/$file" "$1/new/usr/bin/$file"
done
# The agent warns of a journal that isn't on a disk.
mkdir -p "$1/new/var/lib/tap" && mount --bind "$1/disk" "$1/new/var/lib/tap"
for folder in etc usr var; do mount --rbind "$1/new/$folder" "/$folder"; done
for folder in /run /home /root /tmp /dev/shm; do mount -t tmpfs -o mode=755 tmpfs $folder; done
chmod 1777 /tmp /dev/shm
rm -rf /etc/tapline /var/lib/tapline* /etc/postgresql/* /var/lib/postgresql/* /etc/systemd/system/tapline-*
mkdir -p /run/systemd/system /run/postgresql && chown postgres: /run/postgresql
touch /run/booted
while :; do sleep 3600 & wait; done
"""
# It does what the packages' scripts do. The other packages that the manual names are on this host already.
QUICK_APT = r"""#!/bin/sh -e
for word; do
    case $word in
    ./tapline-central*) user=tapline-central name=central ;;
    ./tapline-agent*) user=tapline name=agent ;;
    *) continue ;;
    esac
    id $user >/dev/null 2>&1 || useradd --system --home-dir /var/lib/$user $user
    [ $name = central ] || chown $user: /var/lib/tap
    [ -e /etc/tapline/$name.toml ] || install -D -m 644 /usr/share/tapline/$name.toml /etc/tapline/$name.toml
done
"""


class QuickMachine(Machine):
    """It has the built programs and the real units, sudo and PostgreSQL. systemctl and apt are stand-ins."""

    def __enter__(self) -> "QuickMachine":
        self.directory = Path(work_directory(on_disk=True))
        for folder in ("memory", "disk", "new/etc", "new/usr", "new/var"):
            (self.directory / folder).mkdir(parents=True)
        self.log = open(self.directory / "log", "w+", encoding="utf-8")
        programs = os.path.dirname(program("tapline-agent"))
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--uts", "--ipc", "--net", "--pid", "--mount-proc",
             "--kill-child", "bash", "-ec", QUICK_BOOT, "boot", self.directory, programs], stderr=self.log)
        wait_until(self.is_up, 60, "the machine starts")
        self.ip("link set lo up")
        self.write("/usr/bin/systemctl", Path(__file__).with_name("quick_systemctl.py").read_text("utf-8"), 0o755)
        self.write("/usr/bin/apt", QUICK_APT, 0o755)
        for file in Path(ROOT, "systemd").glob("*.*"):
            folder = "/usr/share/tapline" if file.suffix == ".toml" else "/usr/lib/systemd/system"
            self.write(f"{folder}/{file.name}", file.read_text("utf-8"))
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        wait_until(lambda: not os.path.exists(self.path("/etc")), 60, "the machine is gone")
        self.log.close()
        shutil.rmtree(self.directory)

    def is_up(self) -> bool:
        if self.process.poll() is not None:
            raise Finished("the machine has ended: " + (self.directory / "log").read_text("utf-8"))
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text("utf-8").split()
        self.pid = int(children[0]) if children else 0
        return self.pid != 0 and os.path.exists(self.path("/run/booted"))

    def bring_packages(self, directory: str) -> None:
        """The stand-in for apt needs no files."""

    def report(self) -> None:
        """Does what the Pi's timer does."""
        self.run("tapline-agent", "report", code=None)
