"""An SD card is a directory with three partitions: root, boot and data. It boots in mount and UTS namespaces of its
own, with this machine's /usr. Needs root."""

import re
import shutil
import subprocess
from pathlib import Path

from planting.trees import write

from .programs import ROOT, Program, clean_environment, program
from .waiting import wait_until

JOURNAL = "/home/tap/controller/local_journal.db"
TAP_UID = 4321
# $1 is the card and $2 the agent. This does the work of the initramfs and systemd.
BOOT = f"""
cd "$1"
hostname raspberrypi
mount -t tmpfs none ram
if grep -q overlayroot=tmpfs:recurse=0 boot/cmdline.txt; then
    mkdir ram/upper ram/work
    mount -t overlay -o "lowerdir=$1/root,upperdir=$1/ram/upper,workdir=$1/ram/work" none live
    mkdir -p "live$1/ram"
    mount --bind ram "live$1/ram"
else
    mount --bind root live
fi
mount --bind -o ro /usr live/usr
mount --bind -o ro "$2" live/opt/tapline-agent
mount --bind /dev/null live/dev/null
mount --bind boot live/boot/firmware
mount --bind data live/data
mount -t proc none live/proc
mount -t tmpfs none live/run
install -d -o {TAP_UID} live/run/tapline
chroot live mount -a
shift 2
exec chroot live "$@"
"""
ENVIRONMENT = {"PATH": "/opt:/usr/sbin:/usr/bin", "RUNTIME_DIRECTORY": "/run/tapline"}


def exec_start(unit):
    text = Path(ROOT, "systemd", unit).read_text(encoding="utf-8")
    return re.findall(r"^ExecStart=/usr/bin/(.*)$", text, re.M)[0].split()


class SdCard:
    def __init__(self, directory, image=None):
        self.path = Path(directory)
        self.env = {**ENVIRONMENT, "TAPLINE_TEST_FINGERPRINT": self.path.name}
        self.booted = ["unshare", "--mount", "--uts", "sh", "-ec", BOOT, "boot", str(self.path),
                       program("tapline-agent")]
        as_tap = ["setpriv", "--reuid=tap", "--regid=tap", "--clear-groups"]
        self.agent = Program(self.path.name, self.path.parent,
                             self.booted + as_tap + exec_start("tapline-agent.service"), self.env)
        self.enroller = Program(f"{self.path.name}-enroll", self.path.parent, [], self.env)
        if image:
            subprocess.run(["cp", "-a", image.path, self.path], check=True)
        else:
            self.install()

    def install(self):
        root = self.path / "root"
        for name in ("ram", "live", "data", "root/usr", "root/proc", "root/run", "root/data", "root/boot/firmware"):
            (self.path / name).mkdir(parents=True)
        for name in ("bin", "sbin", "lib", "lib64"):
            (root / name).symlink_to(f"usr/{name}")
        for name in ("opt/tapline-agent", "dev/null", "etc/fstab", JOURNAL[1:]):
            write(root, name, "")
        write(root, "etc/passwd", f"root:x:0:0::/:/bin/sh\ntap:x:{TAP_UID}:{TAP_UID}::/home/tap:/bin/sh\n")
        write(root, "etc/group", f"root:x:0:\ntap:x:{TAP_UID}:\n")
        write(root, "etc/beer-tap/device.env", "TAP_ID=1\n")
        write(root, "etc/tapline/agent.toml", f'journal = "{JOURNAL}"\nfirst_retry_spread_s = 0\nretry_cap_ms = 1000\n')
        write(self.path, "boot/cmdline.txt", "rootwait\n")
        (root / "var/lib/tapline").mkdir(0o700, parents=True)
        for path in (root / "var/lib/tapline", root / JOURNAL[1:], (root / JOURNAL[1:]).parent):
            shutil.chown(path, TAP_UID, TAP_UID)

    def inside(self):
        if self.agent.running:
            return ["nsenter", "--target", str(self.agent.pid), "--mount", "--uts", "--root", "--wd"]
        return self.booted

    def shell(self, script, code=0):
        """Runs as root and returns the output. A card that is off boots for it, without services."""
        done = subprocess.run([*self.inside(), "sh", "-ec", script], env=clean_environment(self.env), text=True,
                              capture_output=True, timeout=60, check=False)
        assert done.returncode == code, f"{script}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def power_on(self):
        self.agent.start()
        # Until the agent runs, the process may still have this machine's root.
        name = Path(f"/proc/{self.agent.pid}/comm")
        wait_until(lambda: name.read_text(encoding="utf-8") == "tapline-agent\n", 30, self.agent.log_tail)
        if (self.path / "boot/tapline.toml").exists():
            self.enroller.command = self.inside() + exec_start("tapline-enroll.service")
            self.enroller.start()

    def power_off(self):
        self.enroller.sigkill()
        self.agent.sigkill()
