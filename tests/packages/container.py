"""The Debian packages on a Debian that boots (systemd-nspawn): installed, served, watched, upgraded, removed. TAPLINE_DEBIAN is
its release: bookworm (12) or trixie (13).

`./package amd64` makes the packages. Needs root, systemd-container and mmdebstrap. The pristine tree is kept in
~/.cache/tapline-trees; each machine is a copy of it, without a network, that ends with the test."""

import contextlib
import fcntl
import glob
import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import psycopg2

import lab.machine
from lab import Bar, Oracle, report, wait_until
from lab.column_manual import ColumnManual
from lab.pi import OLD_TAP, TAP_UNIT, CardReader
from lab.programs import ROOT, Finished

TREES = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "tapline-trees")
PATIENCE_S = 60
RELEASE = os.environ.get("TAPLINE_DEBIAN", "bookworm")
BASE = ["systemd", "systemd-sysv", "dbus", "adduser", "sqlite3", "postgresql", "python3", "python3-psycopg2",
        "sudo", "rclone", "openssh-server", "git", "python3-gpiozero", "locales", "tzdata", "curl"]
NAMES = ("tapline-agent", "tapline-central", "tapline-tools")
PASSWORD = "Kanarienvogel7"
DATABASE_URL = f"postgresql://beer_user:{PASSWORD}@127.0.0.1/bar"
HOME = "/home/tapster"
JOURNAL = f"{HOME}/controller/local_journal.db"
AGENT, CENTRAL = "tapline-agent.service", "tapline-central.service"
BACKUP, BACKUPS = "tapline-backup.service", "tapline-backup.timer"
ENDPOINT, SOCKET = "tapline-endpoint.service", "tapline-endpoint.socket"
REPORT = "tapline-report.service"
# The unit reports at the latest in its second run after a boot, which the removal imitates.
# systemd allows five starts in ten seconds, and reset-failed begins that count anew.
WHOLE_REPORT = ("sh", "-c", f"rm -f /run/tapline-report/last-check && systemctl reset-failed {REPORT} && "
                            f"systemctl start {REPORT} && systemctl start {REPORT}")
ENDPOINT_URL = "http://127.0.0.1:8471"
SETTINGS = """# by hand
first_retry_spread_s = 0
retry_cap_ms = 4000
"""
SETTLED = "SELECT (SELECT count(*) FROM pours) + (SELECT count(*) FROM tapline.quarantine)"
# The previous release has today's newest revision too, but it also serves on the one before.
LEAVE_A_REVISION_PENDING = ("environment dev --confirm bar-PROD-OK", "downgrade t0024_values --lineage tapline",
                            "environment production")
UNMARKED = "SELECT count(*) FROM pours WHERE status IN ('new', 'held')"


def output(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout.strip()


def find_packages():
    """name -> newest file of this machine's architecture."""
    architecture, found = output("dpkg", "--print-architecture"), {}
    for file in sorted(glob.glob(f"{ROOT}/dist/*_{architecture}.deb"), key=os.path.getmtime):
        found[output("dpkg-deb", "-f", file, "Package")] = file
    if missing := set(NAMES) - found.keys():
        raise RuntimeError(f"dist has no {', '.join(sorted(missing))}: ./package {architecture} makes them")
    return found


def old_packages(directory):
    """Returns the previous release's packages, with the libraries that a machine lacks, because it has no network."""
    output(f"{ROOT}/tests/packages/old_packages", directory)
    output("apt-get", "install", "-y", "--download-only", "--no-install-recommends",
           f"-oDir::State::status={TREE}/var/lib/dpkg/status", f"-oDir::Cache={directory}",
           f"-oDir::State::extended_states={directory}/states", f"-oDir::Cache::archives={directory}",
           *glob.glob(f"{directory}/*.deb"))
    return glob.glob(f"{directory}/*.deb")


def bootstrap(target, *options):
    """Writes a minimal Debian from this machine's mirrors into a directory or a tar file."""
    mirrors = output("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT)", "Created-By: Packages")
    signed = "[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]"
    sources = {f"deb {signed} {line.replace('bookworm', RELEASE)}\n"
               for line in mirrors.splitlines() if re.search(r" bookworm\S* main$", line)}
    done = subprocess.run(["mmdebstrap", "--mode=root", "--variant=minbase", *options, RELEASE, target, "-"],
                          input="".join(sorted(sources)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"mmdebstrap:\n{done.stdout[-3000:]}")


def pristine_tree(packages):
    """A Debian with what the packages depend on; another Depends makes another tree, and the old one goes."""
    depends = [output("dpkg-deb", "-f", file, "Depends") for _, file in sorted(packages.items())]
    tree = os.path.join(TREES, f"{RELEASE}-" + hashlib.sha256(repr([BASE, depends]).encode()).hexdigest()[:12])
    for name in os.listdir(TREES):  # also what a killed run left
        if name.startswith((f"{RELEASE}-", "making-")) and name != os.path.basename(tree):
            left = os.path.join(TREES, name)
            shutil.rmtree(left) if os.path.isdir(left) else os.remove(left)
    if os.path.isdir(tree):
        return tree
    include = BASE + re.findall(r"(?:^|, )([a-z0-9][a-z0-9.+-]+)", ", ".join(depends))
    with tempfile.TemporaryDirectory(prefix="making-", dir=TREES) as making:
        bootstrap(f"{making}/tree", f"--include={','.join(include)}")
        os.rename(f"{making}/tree", tree)
    return tree


class Machine(lab.machine.Machine):
    """`with Machine(tree) as machine:` boots a copy of the tree. It goes down with this process, whatever ends that."""

    def __init__(self, tree):
        self.tree = tree
        self.console = tempfile.TemporaryFile(mode="w+")
        self.nspawn = None
        self.pid = 0  # of its systemd, as seen from here

    def __enter__(self):
        command = ["setpriv", "--pdeathsig", "TERM", "systemd-nspawn", "--ephemeral", "--boot", "--directory", self.tree,
                   "--private-network", "--register=no", "--console=pipe"]
        # Where no systemd runs, nobody could give it a scope of its own.
        command += [] if os.path.isdir("/run/systemd/system") else ["--keep-unit"]
        self.nspawn = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=self.console, stderr=subprocess.STDOUT)
        try:
            wait_until(self.is_up, PATIENCE_S, "the machine boots")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.nspawn.poll() is None:
            self.nspawn.terminate()  # an orderly shutdown; the copy is removed after it
            try:
                self.nspawn.wait(PATIENCE_S)
            except subprocess.TimeoutExpired:
                self.nspawn.terminate()  # the second one is meant
                self.nspawn.wait(PATIENCE_S)
        self.console.close()

    def is_up(self):
        if self.nspawn.poll() is not None:
            self.console.seek(0)
            raise Finished(f"systemd-nspawn ended with {self.nspawn.returncode}:\n{self.console.read()[-3000:]}")
        with open(f"/proc/{self.nspawn.pid}/task/{self.nspawn.pid}/children", encoding="utf-8") as children:
            self.pid = int((children.read().split() or ["0"])[0])
        # Before it is systemd it may still be in our namespaces, and a command would change this very machine.
        with contextlib.suppress(FileNotFoundError), open(f"/proc/{self.pid}/comm", encoding="utf-8") as name:
            if name.read() == "systemd\n":
                return self.run("systemctl", "is-system-running", code=None) in ("running", "degraded")
        return False

    def bring_packages(self, directory):
        copy = max(glob.glob(f"{ROOT}/dist/tapline-copy_*_all.deb"), key=os.path.getmtime)
        for file in (PACKAGES["tapline-agent"], PACKAGES["tapline-central"], copy):
            shutil.copy(file, self.path(directory))

    def report(self):
        """Does now what the Pi's timer does every ten minutes."""
        self.run(*WHOLE_REPORT)

    def install(self, *files, env=None):
        """Returns what apt and the packages' scripts have printed."""
        for file in files:
            shutil.copy(file, self.path("/root"))
        apt = 'apt-get install -y --no-install-recommends --reinstall --allow-downgrades "$@" 2>&1'
        return self.run("sh", "-c", apt, "sh", *(f"/root/{os.path.basename(file)}" for file in files), env=env)

    def install_variant(self, name, suffix, edit=lambda tree: None, env=None):
        """Installs the package with a suffix on its version, after `edit` has changed its files."""
        with tempfile.TemporaryDirectory() as directory:
            output("dpkg-deb", "--raw-extract", PACKAGES[name], f"{directory}/tree")
            output("sed", "-i", f"/^Version: /s/$/{suffix}/", f"{directory}/tree/DEBIAN/control")
            edit(f"{directory}/tree")
            variant = f"{directory}/{name}-variant.deb"
            output("dpkg-deb", "--build", "--root-owner-group", "-Znone", f"{directory}/tree", variant)
            self.install(variant, env=env)

    def show(self, unit, name):
        return self.run("systemctl", "show", "--value", "-p", name, unit)

    def process(self, unit):
        """/proc/PID/status of the unit's program."""
        return dict(re.findall(r"^(\w+):\s*(.*)$", self.read(f"/proc/{self.show(unit, 'MainPID')}/status"), re.M))

    def start_to_ready_ms(self, unit):
        started, ready = (int(self.show(unit, f"{name}TimestampMonotonic")) for name in ("ExecMainStart", "ActiveEnter"))
        return (ready - started) / 1000


class Case(unittest.TestCase):
    """A machine per class, with the packages on it."""

    @classmethod
    def packages(cls):
        return PACKAGES.values()

    @classmethod
    def setUpClass(cls):
        begin = time.monotonic()
        cls.machine = cls.enterClassContext(Machine(TREE))
        booted = time.monotonic()
        cls.machine.install(*cls.packages())
        report(f"boot {booted - begin:.1f} s, installation {time.monotonic() - booted:.1f} s")

    def nothing_failed(self):
        self.assertEqual(self.machine.run("systemctl", "--failed", "--plain", "--no-legend"), "")


class Installed(Case):
    def test_a_new_package_starts_nothing_and_nothing_fails(self):
        for unit in (AGENT, SOCKET, CENTRAL, BACKUPS, "tapline-remind.timer"):
            self.assertEqual(self.machine.show(unit, "LoadState"), "loaded")
            self.assertEqual(self.machine.run("systemctl", "is-enabled", unit, code=None), "disabled")
            self.assertEqual(self.machine.run("systemctl", "is-active", unit, code=None), "inactive")
            self.machine.run("systemd-analyze", "verify", "--man=no", unit)
        self.nothing_failed()

    def test_each_program_has_its_completion_and_man_page(self):
        for name in ("tapline-agent", "tapline-central", "tapline-tap-sim", "tapline-bench"):
            self.machine.run("bash", "-ec", f". /usr/share/bash-completion/completions/{name}; complete -p {name}")
            self.machine.run("gzip", "--test", f"/usr/share/man/man1/{name}.1.gz")

    def packaged_programs(self):
        """Yields each program with its unpacked package, also those of other architectures that have this version."""
        version = output("dpkg-deb", "-f", PACKAGES["tapline-agent"], "Version")
        files = {file for file in glob.glob(f"{ROOT}/dist/*.deb") if output("dpkg-deb", "-f", file, "Version") == version}
        for file in sorted(files | set(PACKAGES.values())):
            with tempfile.TemporaryDirectory(suffix=os.path.basename(file)) as tree:
                output("dpkg-deb", "--extract", file, tree)
                programs = glob.glob(f"{tree}/usr/bin/*")
                self.assertTrue(programs, file)
                for path in programs:
                    yield path, tree

    def test_no_packaged_program_contains_test_hooks(self):
        for path, _ in self.packaged_programs():
            with open(path, "rb") as program:
                self.assertEqual(re.findall(rb"TAPLINE_TEST_\w*", program.read()), [], path)

    def test_gcc_16_built_each_program_and_none_loads_a_second_cxx_library(self):
        for path, tree in self.packaged_programs():
            if not path.endswith("/tapline-copy"):
                self.assertNotRegex(output("readelf", "--dynamic", path), r"libstdc\+\+|R(UN)?PATH", path)
                self.assertRegex(output("head", "-1", *glob.glob(f"{tree}/usr/share/doc/*/built-with")), r" 16\.\d")
        # A library that a program loads could need libstdc++ in turn.
        for name in ("tapline-agent", "tapline-central", "tapline-tap-sim", "tapline-bench"):
            self.assertNotRegex(self.machine.run("ldd", f"/usr/bin/{name}"), r"libstdc\+\+|not found")

    def test_each_document_that_a_program_names_came_with_it(self):
        for name in ("tapline-agent", "tapline-central"):
            with open(self.machine.path(f"/usr/bin/{name}"), "rb") as program:
                named = {document.decode() for document in re.findall(rb"docs/[a-z/-]+\.md", program.read())}
            self.assertTrue(named)
            missing = [one for one in sorted(named) if not os.path.isfile(self.machine.path(f"/usr/share/doc/{name}/{one}"))]
            self.assertEqual(missing, [], name)
            documents = self.machine.path(f"/usr/share/doc/{name}/docs")
            for place, _, files in os.walk(documents):
                for file in (one for one in files if one.endswith(".md") and not os.path.islink(f"{place}/{one}")):
                    with open(os.path.join(place, file), encoding="utf-8") as document:
                        links = re.findall(r"\]\(([^):#]+)[)#]", document.read())
                    self.assertEqual([link for link in links if not os.path.exists(os.path.join(place, link))], [], file)


class ServedCase(Case):
    """A bar with one tap, brought into service by the commands of the documentation."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.bar = Bar(7, taps=1)
        cls.oracle = Oracle(cls.bar)
        cls.taps = 0
        cls.serve_central()
        cls.serve_agent()

    @classmethod
    def serve_central(cls):
        # root, for the oracle, comes by the socket; central by TCP with its password.
        statements = ("CREATE ROLE root SUPERUSER LOGIN", f"CREATE ROLE beer_user LOGIN CREATEDB PASSWORD '{PASSWORD}'",
                      "CREATE DATABASE bar OWNER beer_user")
        cls.machine.run("psql", "-v", "ON_ERROR_STOP=1", *(f"--command={one}" for one in statements), user="postgres")
        cls.machine.write("/etc/tapline/database_url", DATABASE_URL + "\n", 0o600)
        cls.machine.run("tapline-central", "upgrade", env={"DATABASE_URL": DATABASE_URL})
        cls.connect()
        cls.bar.seed(cls.connection)
        cls.machine.run("tapline-central", "tls", "init", "--name", "localhost")
        cls.machine.write("/etc/tapline/central.toml", 'listen = "0.0.0.0:8443"\n')
        cls.machine.run("systemctl", "enable", "--now", CENTRAL)

    @classmethod
    def connect(cls):
        cls.connection = psycopg2.connect(dbname="bar", user="root", host=cls.machine.path("/run/postgresql"))
        cls.addClassCleanup(cls.connection.close)
        cls.connection.autocommit = True

    @classmethod
    def invite(cls):
        return json.loads(cls.machine.run("tapline-central", "devices", "enroll", "bar-1", "--tap", "1", "--json", "--tls",
                                          "/etc/tapline/tls", env={"DATABASE_URL": DATABASE_URL}))["token"]

    @classmethod
    def serve_agent(cls):
        machine = cls.machine
        for user in ("tapster", "other"):
            machine.run("adduser", "--disabled-password", "--gecos", "", user)
        machine.run("mkdir", os.path.dirname(JOURNAL), user="tapster")
        made = machine.run(*cls.tap_program("tap0"), "--create", "--count", "20", user="tapster")
        cls.oracle.add_lines(map(json.loads, made.splitlines()))
        machine.run("tapline-agent", "journal", "adopt", JOURNAL)
        machine.write("/etc/tapline/agent.toml", SETTINGS)
        machine.run("tapline-agent", "enroll", "https://localhost:8443", stdin=cls.invite() + "\n")
        # No old server and no old loop are here that it could prove to be off: tests/e2e/handover/handover.py.
        machine.run("tapline-agent", "journal", "handover", JOURNAL, "--timeout", "1", "--unproven")
        cls.oracle.expect_quarantine("test_pour")

    @classmethod
    def tap_program(cls, name):
        return ["tapline-tap-sim", "--journal", JOURNAL, "--release", "gen8", "--cards", ",".join(cls.bar.cards),
                "--seed", str(1000 + cls.taps), "--latency-json", f"{HOME}/{name}.json"]

    @contextlib.contextmanager
    def pouring(self):
        """The tap pours while the block runs. In the end it has met no lock, and every pour has settled once."""
        type(self).taps += 1
        name = f"tap{self.taps}"
        self.machine.run(
            "systemd-run", f"--unit={name}", "--uid=tapster", "--gid=tapster", f"--property=StandardOutput=file:/run/{name}",
            "--property=StandardError=journal", *self.tap_program(name), "--seconds", "900", "--rate", "40")
        try:
            said = self.machine.path(f"/run/{name}")  # systemd makes it after its answer
            wait_until(lambda: os.path.exists(said) and os.path.getsize(said), PATIENCE_S, "the tap pours")
            yield
        finally:
            self.machine.run("systemctl", "stop", name)
            self.oracle.add_lines(map(json.loads, self.machine.read(f"/run/{name}").splitlines()))
        self.assertEqual(json.loads(self.machine.read(f"{HOME}/{name}.json"))["busy"], 0)
        self.settled_once()

    def settled_once(self):
        wait_until(lambda: self.one(SETTLED) == self.oracle.written and self.journal(UNMARKED) == "0", PATIENCE_S,
                   lambda: f"{self.one(SETTLED)} of {self.oracle.written} settled, {self.journal(UNMARKED)} rows unmarked")
        verdict = self.oracle.compare(self.connection)
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))

    def journal(self, statement):
        return self.machine.run("sqlite3", "-cmd", ".timeout 5000", JOURNAL, statement, user="tapster")

    def one(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchone()[0]

    def is_confined(self, unit, user):
        status = self.machine.process(unit)
        self.assertEqual(status["Uid"].split(), [self.machine.run("id", "-u", user)] * 4)
        self.assertEqual((status["Seccomp"], status["NoNewPrivs"], int(status["CapBnd"], 16)), ("2", "1", 0))
        exposure = self.machine.run("systemd-analyze", "security", "--no-pager", unit).splitlines()[-1]
        report(f"{unit}: {self.machine.start_to_ready_ms(unit):.0f} ms to READY, {status['VmRSS']} resident; {exposure}")


class Served(ServedCase):
    def test_the_services_run_as_their_own_users_with_nothing_to_spare(self):
        self.is_confined(CENTRAL, "tapline-central")
        self.is_confined(AGENT, "tapster")
        self.nothing_failed()

    def test_the_nightly_backup_is_taken_and_verified_in_its_sandbox(self):
        self.machine.run("systemd-analyze", "verify", "--man=no", BACKUP)
        self.machine.run("systemctl", "start", BACKUP)
        (made,) = json.loads(self.machine.run("sh", "-c", "DATABASE_URL=$(cat /etc/tapline/database_url) "
                                              "tapline-central backup list --json"))["backups"]
        self.assertTrue(made["verified_at"])
        exposure = self.machine.run("systemd-analyze", "security", "--no-pager", BACKUP).splitlines()[-1]
        report(f"{BACKUP}: {exposure}")

    def test_pours_of_a_busy_tap_settle_once_and_systemctl_tells_how_it_stands(self):
        with self.pouring():
            wait_until(lambda: self.one(SETTLED) > self.oracle.written + 100, PATIENCE_S, "pours arrive while the tap pours")
        self.assertRegex(self.machine.run("systemctl", "status", AGENT), r"Status: \"\S+")

    def test_a_doctor_beside_the_service_finds_nothing_and_is_not_taken_for_a_second_device(self):
        found = json.loads(self.machine.run("tapline-agent", "doctor", "--json", code=None))["checks"]
        # There is no network, so no time server either.
        named = [check for check in found if check["verdict"] in ("warn", "fail") and check["id"] != "clock_synchronized"]
        self.assertEqual(named, [])
        with self.pouring():
            pass
        self.assertNotIn("two_alive", self.machine.run("journalctl", "--unit", AGENT))

    def test_the_timer_reports_a_stopped_agent_and_then_that_all_is_well(self):
        def reported():
            self.machine.run(*WHOLE_REPORT)
            found = self.one("SELECT findings FROM tapline.controller WHERE name = 'bar-1'") or []
            return {one["check"]: one["text"] for one in found if one["check"] != "clock_synchronized"}

        self.machine.run("systemctl", "stop", AGENT)
        try:
            self.assertEqual(self.machine.show("tapline-report.timer", "ActiveState"), "active")
            self.assertEqual(set(reported()), {"status", "service_state"})
        finally:
            self.machine.run("systemctl", "start", AGENT)
        with self.pouring():
            pass
        self.assertEqual(reported(), {})

    def test_the_report_sees_in_its_sandbox_what_root_sees_outside(self):
        machine, directory = self.machine, os.path.dirname(JOURNAL)

        def reported(*command):
            machine.run(*command)
            found = self.one("SELECT findings FROM tapline.controller WHERE name = 'bar-1'") or []
            return sorted((one["check"], one["advice"], re.findall(r"process \d+", one["text"])) for one in found)

        def confined():
            found = reported(*WHOLE_REPORT)
            self.assertEqual(found, reported("tapline-agent", "report"))
            return str(found)

        healthy = confined()
        machine.run("systemctl", "stop", AGENT)
        self.addCleanup(machine.run, "systemctl", "start", AGENT)
        machine.run("systemd-run", "--unit=locker", "--uid=tapster", "sqlite3", JOURNAL, ".timeout 5000", "BEGIN IMMEDIATE",
                    ".shell sleep 120")
        try:
            pid = machine.show("locker", "MainPID")
            wait_until(lambda: pid in str(reported("tapline-agent", "report")), PATIENCE_S, "the lock is reported")
            self.assertIn(pid, confined())
        finally:
            machine.run("systemctl", "stop", "locker")
        for place in (directory, "/tmp", "/var/tmp"):
            machine.run("mount", "-o", "bind,ro", place, place)
            self.addCleanup(machine.run, "umount", place)
        self.assertNotIn("read_only", healthy)
        self.assertIn("read_only", confined())
        report(machine.run("systemd-analyze", "security", "--no-pager", "--threshold=40", REPORT).splitlines()[-1])

    def test_without_certificates_central_serves_the_loopback_and_nobody_else(self):
        machine, settings = self.machine, self.machine.read("/etc/tapline/central.toml")
        machine.run("mv", "/etc/tapline/tls", "/root/tls")
        with self.pouring():
            machine.run("systemctl", "restart", CENTRAL, code=1)
            wait_until(lambda: "without TLS" in machine.show(CENTRAL, "StatusText"), PATIENCE_S, "it tries again")
            machine.write("/etc/tapline/central.toml", "")
            wait_until(lambda: machine.show(CENTRAL, "ActiveState") == "active", 3 * PATIENCE_S, "it returns by itself")
            self.assertEqual(machine.show("tapline-remind.timer", "ActiveState"), "active")
            self.assertIn(" 0100007F:1F90 00000000:0000 0A ", machine.run("cat", "/proc/net/tcp"), "127.0.0.1:8080 listens")
            machine.run("mv", "/root/tls", "/etc/tapline/tls")
            machine.write("/etc/tapline/central.toml", settings)
            machine.run("systemctl", "restart", CENTRAL)

    def test_a_program_that_hangs_is_killed_and_comes_back_and_no_pour_is_lost(self):
        machine, period_s = self.machine, 4
        for unit in (AGENT, CENTRAL):
            machine.write(f"/run/systemd/system/{unit}.d/watchdog.conf", f"[Service]\nWatchdogSec={period_s}\n")
        machine.run("systemctl", "daemon-reload")
        with self.pouring():
            machine.run("systemctl", "restart", AGENT, CENTRAL)
            time.sleep(2 * period_s + 1)
            for unit in (AGENT, CENTRAL):
                self.assertEqual(machine.show(unit, "NRestarts"), "0", f"{unit} is killed although it lives")
                machine.run("systemctl", "kill", "--signal=STOP", unit)
            for unit in (AGENT, CENTRAL):
                wait_until(lambda: (machine.show(unit, "NRestarts"), machine.show(unit, "ActiveState")) == ("1", "active"),
                           PATIENCE_S, f"{unit} comes back")
                self.assertIn("Watchdog timeout", machine.run("journalctl", "--unit", unit))
        self.nothing_failed()

    def test_a_directory_that_is_replaced_or_comes_back_is_served_again(self):
        machine, home = self.machine, os.path.dirname(JOURNAL)
        restarts = int(machine.show(AGENT, "NRestarts"))
        machine.run("cp", "-a", home, f"{home}.new")
        machine.run("mv", home, f"{home}.old")
        machine.run("mv", f"{home}.new", home)
        with self.pouring():
            wait_until(lambda: int(machine.show(AGENT, "NRestarts")) > restarts, PATIENCE_S, "systemd starts it anew")
        machine.run("rm", "-r", f"{home}.old")  # the doctor would name it
        # As a stick that isn't there when the Pi starts.
        machine.run("mv", home, f"{home}.away")
        machine.run("systemctl", "restart", AGENT)
        self.assertEqual(machine.show(AGENT, "ActiveState"), "active")
        machine.run("mv", f"{home}.away", home)
        with self.pouring():
            pass
        self.assertEqual(int(machine.show(AGENT, "NRestarts")), 1)

    def test_the_sandbox_lets_the_agent_write_to_its_journal_and_its_state_alone(self):
        # As root, whom only the sandbox holds back.
        def touch(unit, directory):
            inside = ["nsenter", "--target", self.machine.show(unit, "MainPID"), "--mount"]
            return self.machine.run(*inside, "touch", f"{directory}/probe", code=None)

        for directory in ("/etc", "/etc/tapline", "/usr/bin", "/var/lib", "/home/other", HOME):
            self.assertIn("Read-only file system", touch(AGENT, directory), directory)
        for directory in (os.path.dirname(JOURNAL), "/var/lib/tapline", "/run/tapline"):
            self.assertEqual(touch(AGENT, directory), "", directory)
        for directory in ("/etc/tapline", "/var/lib", "/var/lib/postgresql"):
            self.assertIn("Read-only file system", touch(CENTRAL, directory), directory)
        self.assertIn("No such file", touch(CENTRAL, HOME))


    def test_what_the_handover_writes_opens_a_directory_that_the_sandbox_names_itself(self):
        shut = ("ProtectSystem=strict", "ProtectHome=read-only")
        for directory, lines in (("/root", ("ProtectHome=no", "ReadWritePaths=-/root")), ("/", ("ProtectSystem=full",))):
            for more, code in (((f"ReadWritePaths=-{directory}",), 1), (lines, 0)):
                properties = [f"--property={line}" for line in (*shut, *more)]
                self.machine.run("systemd-run", "--wait", "--quiet", *properties, "touch", f"{directory}/probe", code=code)


class Replaced(ServedCase):
    def later_package(self, name, mark="later"):
        self.machine.install_variant(name, f"+{mark}")

    def kept(self):
        """What no package may touch."""
        files = ["/var/lib/tapline/identity.pem", "/etc/systemd/system/tapline-agent.service.d/journal.conf"]
        files += [f"/etc/tapline/{name}" for name in ("agent.toml", "central.toml", "database_url", "tls/ca.key")]
        return {file: self.machine.read(file) for file in files} | {JOURNAL: os.stat(self.machine.path(JOURNAL)).st_ino}

    def test_an_upgrade_restarts_what_runs_removal_keeps_the_data_and_purge_what_is_not_the_packages(self):
        machine, before = self.machine, self.kept()
        with self.pouring():
            for unit in (AGENT, CENTRAL):
                old = machine.show(unit, "MainPID")
                self.later_package(unit.removesuffix(".service"))
                self.assertEqual(machine.show(unit, "ActiveState"), "active")
                self.assertNotEqual(machine.show(unit, "MainPID"), old, "the old program goes on")
        self.assertEqual(self.kept(), before)

        with self.connection.cursor() as cursor:  # as a version finds it that brings a revision
            cursor.execute("UPDATE tapline.alembic_version SET version_num = 't0006_compat' RETURNING "
                           "(SELECT version_num FROM tapline.alembic_version)")
            head, old = cursor.fetchone()[0], machine.show(CENTRAL, "MainPID")
            self.later_package("tapline-central", "later2")
            self.assertEqual(machine.show(CENTRAL, "MainPID"), old, "it serves until the database is upgraded")
            cursor.execute("UPDATE tapline.alembic_version SET version_num = %s", [head])
        machine.run("tapline-central", "deploy")
        self.assertNotEqual(machine.show(CENTRAL, "MainPID"), old)

        machine.run("systemctl", "stop", AGENT)
        self.later_package("tapline-agent", "later2")
        self.assertEqual(machine.show(AGENT, "ActiveState"), "inactive", "a person has stopped it")
        machine.run("systemctl", "start", AGENT)
        machine.run("systemctl", "enable", "--now", BACKUPS)

        with self.pouring():
            machine.run("apt-get", "remove", "-y", "tapline-agent", "tapline-central")
            self.assertEqual([machine.show(unit, "ActiveState") for unit in (AGENT, CENTRAL)], ["inactive"] * 2)
            self.assertEqual(self.kept(), before)
            machine.install(PACKAGES["tapline-agent"], PACKAGES["tapline-central"])
            self.assertEqual(machine.show(BACKUPS, "ActiveState"), "active", "taps prune by backups")
            machine.run("systemctl", "start", AGENT, CENTRAL)
        self.nothing_failed()

        machine.run("apt-get", "purge", "-y", *NAMES)
        left = machine.run("find", "/etc", "/usr", "/var/lib", "-path", "*tapline*", "-not", "-type", "d").splitlines()
        keys = [f"/etc/tapline/tls/{name}" for name in ("ca.key", "ca.pem", "server.pem")]
        self.assertEqual(sorted(left), ["/etc/tapline/database_url", *keys])
        self.assertEqual(self.journal("PRAGMA integrity_check"), "ok")
        self.settled_once()
        self.nothing_failed()


class FirstBoot(ServedCase):
    def test_the_unit_enrols_a_device_without_a_key_from_the_boot_partition(self):
        machine, env = self.machine, {"DATABASE_URL": DATABASE_URL}
        self.settled_once()
        machine.run("systemctl", "stop", AGENT)
        machine.run("find", "/var/lib/tapline", "-mindepth", "1", "-delete")
        text = machine.run("tapline-central", "devices", "token", "create", "https://localhost:8443", "--devices", "1", env=env)
        machine.write("/boot/firmware/tapline.toml", text + '\nname = "copy"\n', 0o600)
        machine.run("systemctl", "start", AGENT)
        wait_until(lambda: self.one("SELECT count(*) FROM tapline.journal WHERE controller = 'copy'"), PATIENCE_S,
                   lambda: machine.run("journalctl", "--unit", AGENT, "--unit", "tapline-enroll.service"))
        self.nothing_failed()


class AddAColumn(ColumnManual, ServedCase):
    """docs/add-a-column.md, with both services in their sandboxes."""

    journals = [JOURNAL]
    RUN_SQL = ("import json, sqlite3, sys; file, statement, parameters = json.load(sys.stdin); "
               "print(json.dumps(sqlite3.connect(file, isolation_level=None).execute(statement, parameters).fetchall()))")

    def setUp(self):
        self.assertEqual(self.shell("for name in cc c++ gcc g++ clang; do ! command -v $name; done; true", 0), "")
        self.shell("tapline-central environment dev --confirm bar-PROD-OK", 0)
        self.machine.write("/etc/tapline/central.toml", self.machine.read("/etc/tapline/central.toml") + "[fleet]\nheartbeat_s = 5\n")
        self.machine.run("systemctl", "restart", CENTRAL, AGENT)

    def shell(self, command, code):
        return self.machine.run("sh", "-ec", f"cd; {command}", code=code, env={"DATABASE_URL": DATABASE_URL})

    def journal_sql(self, *arguments):
        return json.loads(self.machine.run("python3", "-c", self.RUN_SQL, user="tapster", stdin=json.dumps(arguments)))


def remove_endpoint(tree):
    """Makes the package look like a release from before the endpoint."""
    for unit in (ENDPOINT, SOCKET):
        os.remove(f"{tree}/lib/systemd/system/{unit}")
    for script in ("postinst", "prerm"):
        with open(f"{tree}/DEBIAN/{script}", "w", encoding="utf-8") as file:
            file.write("#!/bin/sh\nsystemctl daemon-reload\n")


class TapUnitCase(ServedCase):
    """The tap's program runs as a unit, and the agent isn't set up yet."""

    # EnvironmentFile= makes it harder than the bar's unit, because it overrides a drop-in's Environment=.
    UNIT = f"""[Service]
User=tapster
WorkingDirectory={os.path.dirname(JOURNAL)}
Environment="NOTE=two words" DISPLAY_RUNTIME_PATH=/run/beer-tap/display-runtime.json
EnvironmentFile=/etc/beer-tap/device.env
RuntimeDirectory=beer-tap
ExecStart=/usr/bin/python3 /opt/old_tap.py local_journal.db
Restart=always
[Unit]
StartLimitIntervalSec=0
"""

    @classmethod
    def serve_agent(cls):
        machine = cls.machine
        machine.run("adduser", "--disabled-password", "--gecos", "", "tapster")
        machine.run("mkdir", os.path.dirname(JOURNAL), user="tapster")
        machine.run(*cls.tap_program("tap0"), "--create", "--count", "0", user="tapster")
        for file in (OLD_TAP, f"{ROOT}/tests/support/lab/old_endpoint.py", f"{ROOT}/tests/packages/tap_calls.py"):
            shutil.copy(file, machine.path("/opt"))
        cls.backend = cls.start_calls("backend", "serve")
        machine.write("/etc/beer-tap/device.env", f"SERVER_URL={cls.backend}\n")
        machine.write(f"/etc/systemd/system/{TAP_UNIT}", cls.UNIT)
        # In a Debian 12 container the agent's sandbox sees another boot id than a shell, so central would take a second
        # handover for a second device. A Pi has only one, and Debian 13's systemd passes the container's on.
        if RELEASE == "bookworm":
            boot_id = "/proc/sys/kernel/random/boot_id"
            machine.write("/run/boot_id", machine.read(boot_id))
            machine.write(f"/run/systemd/system/{AGENT}.d/boot.conf", f"[Service]\nBindReadOnlyPaths=/run/boot_id:{boot_id}\n")
        machine.run("systemctl", "start", TAP_UNIT)
        cls.reader = CardReader(machine.path(os.path.dirname(JOURNAL)), machine.path("/run/beer-tap/display-runtime.json"))
        cls.reader.wait_for("idle")

    @classmethod
    def start_calls(cls, name, *arguments):
        """Runs tap_calls.py with its output in /run/NAME, and returns the first line."""
        cls.machine.write(f"/run/{name}", "")
        cls.machine.run("systemd-run", f"--unit={name}", f"--property=StandardOutput=append:/run/{name}",
                        "--property=StandardError=journal", "python3", "-u", "/opt/tap_calls.py", *arguments)
        wait_until(lambda: cls.lines(name), PATIENCE_S, f"{name} starts")
        return cls.lines(name)[0]

    @classmethod
    def lines(cls, name):
        return cls.machine.read(f"/run/{name}").split("\n")[:-1]


class Redirected(TapUnitCase):
    """Each test starts after `tapline-agent setup`."""

    @classmethod
    def serve_agent(cls):
        super().serve_agent()
        cls.machine.write("/etc/tapline/agent.toml", SETTINGS)
        cls.token = cls.invite()

    def setUp(self):
        self.machine.install(PACKAGES["tapline-agent"])
        self.machine.run("tapline-agent", "setup", "https://localhost:8443", stdin=self.token + "\n")
        self.assertEqual(self.server_url(), ENDPOINT_URL)
        self.card = next(iter(self.bar.cards))

    def server_url(self):
        environment = self.machine.read(f"/proc/{self.machine.show(TAP_UNIT, 'MainPID')}/environ")
        return re.search("SERVER_URL=([^\0]*)", environment)[1]

    def pour(self):
        pour = self.reader.insert(self.card, 100)
        self.reader.remove()
        return pour

    def assert_restored(self):
        self.assertEqual(self.server_url(), self.backend)
        self.assertEqual([self.machine.show(unit, "ActiveState") for unit in (ENDPOINT, SOCKET)], ["inactive"] * 2)
        self.assertEqual(self.machine.run("find", "/etc", "-name", "*endpoint*", "-o", "-name", "zz-tapline.conf"), "")
        self.machine.run("systemctl", "stop", AGENT, code=None)  # It might take the pour before the tap's sender does.
        pour = self.pour()
        wait_until(lambda: pour in self.lines("backend"), PATIENCE_S, "the tap sends its pour itself")
        self.nothing_failed()

    def test_pours_settle_and_none_reaches_the_old_endpoint(self):
        pours = [self.pour() for _ in range(3)]
        wait_until(lambda: self.one(f"SELECT count(*) FROM pours WHERE client_tx_id IN {tuple(pours)}") == 3, PATIENCE_S, "they settle")
        self.assertEqual(set(pours) & set(self.lines("backend")), set())
        self.assertRegex(self.machine.run("tapline-agent", "doctor", "-v", code=None), r"ok +second_sender +off")
        self.machine.run("tapline-agent", "status")
        self.is_confined(ENDPOINT, "tapster")
        self.assertEqual(self.machine.run("sh", "-c", f"systemd-analyze verify --man=no {ENDPOINT} {SOCKET} {TAP_UNIT} 2>&1"), "")

    def test_the_taps_calls_survive_kills_and_upgrades(self):
        machine, tap = self.machine, self.machine.show(TAP_UNIT, "MainPID")
        opened = machine.show(SOCKET, "ActiveEnterTimestampMonotonic")
        self.start_calls("calls", "call", ENDPOINT_URL)
        self.addCleanup(machine.run, "systemctl", "stop", "calls")

        @contextlib.contextmanager
        def calling(what, may_lose=0):
            start = len(self.lines("calls"))
            yield
            wait_for_calls()
            calls = [json.loads(line) for line in self.lines("calls")[start:]]
            errors = [call["error"] for call in calls if call["error"]]
            report(f"{what}: {len(calls)} calls, {len(errors)} lost, the slowest took {max(call['ms'] for call in calls)} ms")
            self.assertLessEqual(len(errors), may_lose, errors)
            self.assertNotIn("ConnectionRefused", str(errors))

        def wait_for_calls():
            count = len(self.lines("calls"))
            wait_until(lambda: len(self.lines("calls")) > count + 4, PATIENCE_S, "more calls end")

        for signal in ("STOP", "KILL"):
            with calling(f"SIG{signal} to the agent"):
                machine.run("systemctl", "kill", f"--signal={signal}", AGENT)
        for suffix in ("", "+later"):
            with calling(f"upgrade to this version{suffix}"):
                old = machine.show(ENDPOINT, "MainPID")
                machine.install_variant("tapline-agent", suffix)
                self.assertNotEqual(machine.show(ENDPOINT, "MainPID"), old)
        # Only the call in progress may be lost. systemd's default limit is 5 starts.
        for signal, times in (("KILL", 25), ("STOP", 1)):
            with calling(f"{times} SIG{signal} to the endpoint", may_lose=times):
                for _ in range(times):
                    machine.run("systemctl", "kill", f"--signal={signal}", ENDPOINT)
                    wait_for_calls()
        self.assertEqual(machine.show(SOCKET, "ActiveEnterTimestampMonotonic"), opened)
        self.assertEqual(machine.show(TAP_UNIT, "MainPID"), tap)

    def test_a_start_of_the_tap_opens_the_socket_and_follows_a_new_backend(self):
        for backend in (self.start_calls("moved", "serve"), self.backend):
            self.machine.write("/etc/beer-tap/device.env", f"SERVER_URL={backend}\n")
            self.machine.run("systemctl", "restart", TAP_UNIT)
            self.pour()
            self.assertIn(f"forwards to {backend}", self.machine.run("tapline-agent", "doctor", "-v", code=None))
            self.machine.run("systemctl", "stop", SOCKET)

    def test_undo_gives_the_pours_back_to_the_tap(self):
        self.machine.run("tapline-agent", "journal", "handover", "--undo")
        self.assertEqual([self.machine.show(AGENT, name) for name in ("ActiveState", "UnitFileState")], ["inactive", "disabled"])
        self.assert_restored()

    def test_a_downgrade_waits_for_the_pour_and_restores_the_address(self):
        pour = self.reader.insert(self.card, 100)
        with ThreadPoolExecutor() as pool:
            downgrade = pool.submit(self.machine.install_variant, "tapline-agent", "~earlier")
            wait_until(lambda: self.machine.run("sh", "-c", "grep -ls 'keep-agen[t]' /proc/[0-9]*/cmdline", code=None), PATIENCE_S,
                       "the package's script waits")
            self.reader.remove()
            downgrade.result()
        self.assertEqual(self.journal(f"SELECT volume_ml FROM pours WHERE client_tx_id = '{pour}'"), "100")
        self.assert_restored()

    def test_an_older_package_with_the_same_version_restores_the_address(self):
        self.machine.install_variant("tapline-agent", "", remove_endpoint)
        self.assert_restored()

    def test_a_tap_that_stays_busy_keeps_working_through_a_downgrade(self):
        self.reader.insert(self.card, 100)
        self.machine.install_variant("tapline-agent", "", remove_endpoint, env={"TAPLINE_UNDO_WAIT_S": "1"})
        self.reader.remove()
        self.pour()
        self.machine.run("systemctl", "restart", TAP_UNIT)
        self.reader.wait_for("idle")
        self.assertEqual(self.server_url(), self.backend)
        self.machine.run("systemctl", "stop", ENDPOINT)

    def test_removal_is_cancelled_during_a_pour_and_else_restores_the_address(self):
        self.reader.insert(self.card, 100)
        self.machine.run("apt-get", "remove", "-y", "tapline-agent", env={"TAPLINE_UNDO_WAIT_S": "1"}, code=100)
        self.reader.remove()
        self.assertEqual((self.server_url(), self.machine.show(AGENT, "ActiveState")), (ENDPOINT_URL, "active"))
        self.machine.run("apt-get", "remove", "-y", "tapline-agent")
        self.assert_restored()


def setUpModule():
    if os.geteuid() != 0:
        raise unittest.SkipTest("needs root to boot a machine")
    os.makedirs(TREES, exist_ok=True)
    # Two machines at once would share a control group where no systemd runs.
    lock = unittest.enterModuleContext(open(os.path.join(TREES, "lock"), "w", encoding="utf-8"))
    fcntl.flock(lock, fcntl.LOCK_EX)
    global PACKAGES, TREE
    PACKAGES = find_packages()
    TREE = pristine_tree(PACKAGES)


if __name__ == "__main__":
    unittest.main(verbosity=2)
