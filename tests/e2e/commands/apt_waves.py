"""`./package repository` as the real apt sees it, in private roots that have joined with a wave's package."""

import fcntl
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lab.long_run import only_long

ROOT = Path(__file__).resolve().parents[3]
KEY, OTHER_KEY, CANNOT_SIGN = "taps@example.org", "other@example.org", "certifier@example.org"

# Its command line insists on root and on files in /var/run.
UNATTENDED = """
import importlib.machinery, sys, types
program, root = sys.argv[1:]
module = types.ModuleType("unattended")
importlib.machinery.SourceFileLoader("unattended", program).exec_module(module)
for name in ("LOCK_FILE", "PID_FILE", "PROGRESS_LOG", "REBOOT_REQUIRED_FILE"):
    setattr(module, name, f"{root}/var/run/{name}")
options = module.Options()
options.verbose = True
sys.exit(module.main(options, root))
"""


def run(*command, code=0, cwd=None, **env):
    done = subprocess.run(command, env={**os.environ, "LC_ALL": "C.UTF-8", **env}, cwd=cwd, text=True, timeout=300,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != code:
        raise AssertionError(f"{command}: exit {done.returncode}, not {code}\n{done.stdout}")
    return done.stdout


def write(file, text):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, encoding="utf-8")


class Pi:
    """apt and dpkg with settings, lists and packages of their own."""

    def __init__(self, repository, wave, architecture="armhf"):
        self.root = root = Path(tempfile.mkdtemp(dir=repository.parent))
        for folder in ("etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/lib/dpkg/updates",
                       "var/cache/apt/archives/partial", "var/log/apt", "var/run",
                       "etc/apt/apt.conf.d", "var/lib/unattended-upgrades"):
            (root / folder).mkdir(parents=True)
        write(root / "var/lib/dpkg/status", "")
        (root / "usr/bin").mkdir(parents=True)
        (root / "usr/bin/dpkg").symlink_to("/usr/bin/dpkg")  # python3-apt looks for it there
        write(root / "etc/apt/apt.conf", f"""
            Dir "{root}"; Dir::State::status "{root}/var/lib/dpkg/status";
            APT::Architecture "{architecture}"; APT::Architectures "{architecture}"; APT::Sandbox::User "root";
            DPkg::Options {{ "--root={root}"; "--log={root}/dpkg.log";
                             "--force-not-root,architecture,unsafe-io,script-chrootless"; }};
            DPkg::Inhibit-Shutdown "false";
            Unattended-Upgrade {{ OnlyOnACPower "false"; Skip-Updates-On-Metered-Connections "false"; }};
            """)
        self.join(repository / f"tapline-wave-{wave}.deb")

    def join(self, package):
        # The test stands in for unattended-upgrades, which the package depends on.
        status = self.root / "var/lib/dpkg/status"
        if not status.read_text():
            write(status, "Package: unattended-upgrades\nStatus: install ok installed\nMaintainer: nobody\n"
                          "Architecture: all\nVersion: 2\nDescription: none\n")
            write(self.root / "var/lib/dpkg/info/unattended-upgrades.list", "")
        self.run("apt-get", "install", "-y", package)
        sources = self.root / "etc/apt/sources.list.d/tapline.sources"
        write(sources, sources.read_text().replace("Signed-By: ", f"Signed-By: {self.root}"))

    def run(self, *command, **options):
        return run(*command, APT_CONFIG=self.root / "etc/apt/apt.conf", **options)

    def update(self, code=0):
        return self.run("apt-get", "update", "--error-on=any", code=code)

    def offered(self):
        self.update()
        return re.findall(r"\| +(\S+) \|", self.run("apt-cache", "madison", "tapline-agent"))

    def install(self, *words, code=0):
        self.update()
        return self.run("apt-get", "install", "-y", *words, code=code)

    def installed(self, name="tapline-agent"):
        return (self.root / name).read_text(encoding="utf-8")


class AptWaves(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.keys = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="tapline-gpg-"))
        cls.addClassCleanup(run, "gpgconf", "--kill", "gpg-agent", GNUPGHOME=cls.keys)
        for key, usage in ((KEY, "sign"), (OTHER_KEY, "sign"), (CANNOT_SIGN, "cert")):
            run("gpg", "--batch", "--passphrase=", "--quick-generate-key", key, "ed25519", usage, "never",
                GNUPGHOME=cls.keys)

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline-apt-")))
        self.repository = self.work / "repository"
        (self.work / "dist").mkdir()
        self.build("0.1.0")
        self.publish("canary")

    def build(self, version, architecture="armhf", name="tapline-agent", content=None):
        tree = Path(tempfile.mkdtemp(dir=self.work))
        write(tree / "DEBIAN/control", f"Package: {name}\nVersion: {version}\nArchitecture: {architecture}\n"
                                       "Maintainer: nobody <nobody@example.org>\nDescription: tiny\n Second line.\n")
        (tree / "DEBIAN").chmod(0o755)
        write(tree / name, content or version)
        file = self.work / f"dist/{name}_{version}_{architecture}.deb"
        run("dpkg-deb", "--root-owner-group", "-Zgzip", "--build", tree, file)
        return file

    def package(self, *words, code=0):
        return run(ROOT / "package", "repository", "--packages", "dist", "--repository", "repository", *words,
                   code=code, cwd=self.work, GNUPGHOME=self.keys)

    def publish(self, wave, *words, key=KEY, code=0):
        return self.package("--wave", wave, "--key", key, "--url", f"file:{self.repository}", *words, code=code)

    def files(self):
        return {file: file.read_bytes() for file in self.repository.rglob("*") if file.is_file()}

    def refused(self, message, wave, *words, key=KEY, code=3):
        before = self.files()
        self.assertIn(message, self.publish(wave, *words, key=key, code=code))
        self.assertEqual(self.files(), before)

    def change(self, pattern, old, new):
        (file,) = self.repository.glob(pattern)
        file.write_bytes(file.read_bytes().replace(old, new))

    def test_a_wave_sees_only_its_version(self):
        self.publish("rest", "--from", "canary")
        canary, rest = Pi(self.repository, "canary"), Pi(self.repository, "rest")
        self.build("0.2.0")
        self.publish("canary", "--version", "0.2.0")
        self.assertEqual((canary.offered(), rest.offered()), (["0.2.0"], ["0.1.0"]))
        self.assertNotRegex(canary.update(), "(?m)^[WE]:")
        self.assertRegex(self.package(), r"(?s)canary +tapline-agent +0.2.0 +armhf.*rest +tapline-agent +0.1.0")
        self.build("0.2.0", content="rebuilt since the canaries got it")
        self.publish("rest", "--from", "canary")
        rest.install("tapline-agent")
        self.assertEqual(rest.installed(), "0.2.0")
        self.publish("rest", "--version", "0.1.0")
        rest.install("--allow-downgrades", "tapline-agent=0.1.0")
        self.assertEqual(rest.installed(), "0.1.0")

    def test_a_copied_wave_lists_a_package_for_all_architectures_once(self):
        self.build("0.1.0", "all", name="tapline-copy")
        self.publish("canary")
        self.publish("rest", "--from", "canary")
        (index,) = self.repository.glob("dists/rest/main/binary-armhf/by-hash/SHA256/*")
        self.assertEqual(index.read_text().count("Package: tapline-copy"), 1)

    def test_a_pi_changes_its_wave_and_its_time_and_leaves_by_its_package(self):
        pi = Pi(self.repository, "canary")
        timer = pi.root / "etc/systemd/system/apt-daily-upgrade.timer.d/tapline.conf"
        self.build("0.2.0")
        self.assertIn("--url URL", self.package("--wave", "rest", "--key", KEY, "--version", "0.2.0"))
        for time_of_day in ("04:30", "05:15"):
            self.publish("rest", "--version", "0.2.0", "--at", time_of_day)
            pi.join(self.repository / "tapline-wave-rest.deb")
            self.assertEqual(pi.offered(), ["0.2.0"])
            self.assertIn(f"OnCalendar={time_of_day}\n", timer.read_text())
        pi.run("apt-get", "remove", "-y", "tapline-wave-rest")
        self.assertEqual((pi.offered(), timer.exists()), ([], False))

    def test_a_missing_architecture_is_named_and_can_be_added(self):
        self.assertIn("no agent for Pis with arm64", self.publish("canary"))
        pi = Pi(self.repository, "canary", "arm64")
        self.assertEqual(pi.offered(), [])
        self.build("0.1.0", "arm64", content="64 bits")
        self.assertNotIn("warning", self.publish("canary"))
        pi.install("tapline-agent")
        self.assertEqual(pi.installed(), "64 bits")

    def test_a_changed_index_is_refused(self):
        self.change("dists/canary/main/binary-armhf/by-hash/SHA256/*", b"tiny", b"tidy")
        self.assertIn("Hash Sum mismatch", Pi(self.repository, "canary").update(code=100))
        self.refused("was changed", "rest", "--from", "canary")

    def test_a_changed_release_is_refused(self):
        self.change("dists/canary/InRelease", b"Label: tapline", b"Label: another")
        self.assertIn("is not signed", Pi(self.repository, "canary").update(code=100))
        self.refused("isn't valid", "rest", "--from", "canary")

    def test_a_changed_package_is_refused(self):
        shutil.copy(self.build("0.1.0", content="other"), self.repository / "pool")
        self.assertIn("Failed to fetch", Pi(self.repository, "canary").install("tapline-agent", code=100))
        self.refused("was changed", "rest", "--from", "canary")

    def test_another_key_is_refused(self):
        pi = Pi(self.repository, "canary")
        self.refused("the Pis trust", "canary", key=OTHER_KEY)
        shutil.rmtree(self.repository)
        self.publish("canary", key=OTHER_KEY)
        self.assertIn("is not signed", pi.update(code=100))

    def test_a_run_that_fails_at_any_file_leaves_the_wave_as_it_was(self):
        self.build("0.2.0")
        for folder in ("pool", "dists/canary/main/binary-armhf/by-hash/SHA256", "dists/canary"):
            obstacle = self.repository / folder / ".partial"
            obstacle.mkdir()
            self.publish("canary", "--version", "0.2.0", code=3)
            self.assertEqual(Pi(self.repository, "canary").offered(), ["0.1.0"], folder)
            obstacle.rmdir()
            write(obstacle, "what a killed run left")
        self.publish("canary", "--version", "0.2.0")
        self.assertEqual(Pi(self.repository, "canary").offered(), ["0.2.0"])

    def test_mistakes_are_explained_and_change_nothing(self):
        self.refused("lower-case", "First wave", code=2)
        self.refused("both --wave and --key", "rest", key="", code=2)
        self.refused("such as 06:00", "rest", "--at", "25:00", code=2)
        self.refused("without spaces", "rest", "--url", "http://a\nTrusted: yes", code=2)
        self.refused("no secret key", "rest", key="nobody@example.org")
        self.refused("matches 3 keys", "rest", key="example.org")
        self.refused("nothing was published", "rest", "--repository", "new", key=CANNOT_SIGN)
        self.refused("it has: canary", "rest", "--from", "canry")
        self.refused("no packages", "rest", "--packages", "nowhere")
        self.refused("has 0.1.0; choose", "rest", "--version", "9")
        with open(self.repository / ".lock", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.refused("another run", "rest")
        rebuilt = self.build("0.1.0", content="rebuilt")
        self.refused("other contents", "rest")
        shutil.copy(self.repository / "pool" / rebuilt.name, rebuilt.with_name("copy.deb"))
        self.refused("two builds", "rest")
        newer = self.build("0.2.0")
        self.refused("has 0.1.0, 0.2.0; choose", "rest")
        newer.write_bytes(newer.read_bytes()[:-40])
        self.refused("isn't a whole Debian package", "rest", "--version", "0.2.0")

    @only_long("apt_waves.a_wave_sees_only_its_version")
    def test_unattended_upgrades_takes_one_wave_after_the_other_and_leaves_central(self):
        # Unpacked only: once installed, it would upgrade this machine every night.
        tools = self.work / "tools"
        run("apt-get", "download", "unattended-upgrades", "python3-distro-info", cwd=self.work)
        for file in self.work.glob("*.deb"):
            run("dpkg-deb", "--extract", file, tools)

        def night(pi):
            pi.update()
            pi.run(sys.executable, "-c", UNATTENDED, tools / "usr/bin/unattended-upgrade", pi.root,
                   PYTHONPATH=tools / "usr/lib/python3/dist-packages")
            return pi.installed()

        self.build("0.1.0", name="tapline-central")
        pis = []
        for wave in ("canary", "rest"):
            self.publish(wave)
            pis.append(Pi(self.repository, wave))
            pis[-1].install("tapline-agent", "tapline-central")
        self.build("0.2.0")
        self.build("0.2.0", name="tapline-central")
        self.publish("canary", "--version", "0.2.0")
        self.assertEqual([night(pi) for pi in pis], ["0.2.0", "0.1.0"])
        self.publish("rest", "--from", "canary")
        self.publish("canary", "--version", "0.1.0")
        self.assertEqual([night(pi) for pi in pis], ["0.2.0", "0.2.0"], "and it never downgrades")
        self.assertEqual([pi.installed("tapline-central") for pi in pis], ["0.1.0", "0.1.0"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
