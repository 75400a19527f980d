"""A bar with a continuous copy, which reaches its server only by TCP, as one in a container.

TAPLINE_COPY_SCRIPTS names another folder of scripts, to see a test fail on an earlier release.
"""

import io
import os
import pathlib
import re
import shutil
import subprocess
import tarfile

from .change_case import ChangeCase
from .cluster import Cluster, as_postgres, server_programs
from .lan import Loopback
from .programs import ROOT, Program, clean_environment
from .waiting import wait_until

SCRIPTS = pathlib.Path(os.environ.get("TAPLINE_COPY_SCRIPTS") or f"{ROOT}/systemd/copy")
TOP_UP = """SET synchronous_commit = on; INSERT INTO transactions (transaction_id, guest_id, amount, type)
SELECT gen_random_uuid(), guest_id, 0, 'top-up' FROM guests LIMIT 1"""
SLOT = "SELECT {} FROM pg_replication_slots WHERE slot_name = 'tapline_copy'"


class CopyCase(ChangeCase):
    backups = "--without-backups"

    def setUp(self):
        super().setUp()
        self.cluster = self.stage.cluster
        self.sql = self.cluster.rows
        self.address = Loopback(["server"]).addresses["server"]
        self.listen(self.cluster)
        self.copy = pathlib.Path(self.stage.path("copy"))
        self.copy.mkdir()
        self.env = {"TAPLINE_COPY_DIR": str(self.copy), "PGSERVICEFILE": self.stage.path("service"),
                    "TAPLINE_POSTGRES": server_programs(), "TAPLINE_COPY_PAUSE_S": "0"}
        self.connect_copy()
        self.stream = Program("stream", self.stage.directory, [str(SCRIPTS / "tapline-copy"), "stream"], self.env)
        self.addCleanup(self.stream.sigkill)
        self.start_stream()

    def listen(self, cluster):
        cluster.rows(f"ALTER SYSTEM SET listen_addresses = '{self.address}'", database="postgres")
        cluster.halt()
        cluster.start()

    def run_script(self, *command, code=0, **env):
        done = subprocess.run(command, env=clean_environment({**self.env, **env}), text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def allow(self, address, code=0):
        return self.run_script("psql", "-X", f"postgresql://{Cluster.USER}@{self.address}/postgres",
                               "-v", f"copy={address}", "-f", SCRIPTS / "allow.sql", code=code)

    def connect_copy(self):
        self.password = re.search(r"machine: (\w+)", self.allow("127.0.0.0/8"))[1]
        pathlib.Path(self.env["PGSERVICEFILE"]).write_text(
            f"[tapline-copy]\nhost={self.address}\nuser=tapline_copy\npassword={self.password}\n")

    def start_stream(self):
        self.stream.start()
        wait_until(lambda: self.cluster.one(SLOT.format("active")), 120, self.stream.log_tail)

    def wait_for_stream(self):
        written = self.cluster.one("SELECT pg_current_wal_flush_lsn()")
        wait_until(lambda: self.cluster.one(SLOT.format(f"restart_lsn >= '{written}'")), 60, self.stream.log_tail)

    def stop_stream(self):
        self.stream.sigkill()
        wait_until(lambda: not self.cluster.one(SLOT.format("active")), 60, "the server notices")

    def fill_segments(self, count):
        for _ in range(count):
            self.sql(TOP_UP + "; SELECT pg_switch_wal()")

    def status(self):
        said = self.verb("status")[1]
        return said["disk_loss"]["extent"], [one["kind"] for one in said["problems"] if "continuous" in one["kind"]]

    def restore(self, *options, code=0, copy=None, **env):
        """With BusyBox's shell and tools, if it is installed, as in PostgreSQL's Alpine image."""
        tools = pathlib.Path(self.stage.path("busybox"))
        if shutil.which("busybox") and not tools.exists():
            tools.mkdir()
            subprocess.run(["busybox", "--install", "-s", tools], check=True)
        return self.run_script("env", "sh", SCRIPTS / "restore", *options, copy or self.copy, self.backups,
                               code=code, PATH=f"{server_programs()}:{tools}:/usr/bin:/bin", **env)

    def chains(self):
        return sorted(int(chain.name.removeprefix("chain-")) for chain in self.copy.glob("chain-*"))

    def top_up(self, count=1):
        for _ in range(count):
            self.sql(TOP_UP)

    def top_ups(self):
        return self.cluster.one("SELECT count(*) FROM transactions")

    def renew(self, code=0):
        return self.run_script(SCRIPTS / "tapline-copy", "renew", code=code)

    def restored_top_ups(self, *options, copy=None):
        into = pathlib.Path(self.cluster.directory, "restored")
        self.restore("--into", into, *options, copy=copy)
        command = as_postgres([f"{server_programs()}/postgres", "--single", "-D", into, "bar"])
        said = subprocess.check_output(command, input="SELECT count(*) FROM transactions\n", text=True, cwd="/",
                                       stderr=subprocess.STDOUT)
        shutil.rmtree(into)
        return int(re.search(r'count = "(\d+)"', said)[1])

    def written_until(self):
        """The server's WAL file, and the end of its data."""
        return self.sql("SELECT * FROM pg_walfile_name_offset(pg_current_wal_flush_lsn())")[0]

    def wal_file(self, name):
        return max(self.copy.glob(f"*/wal/{name}*"))

    def cut_base_backup_at_its_end(self):
        """As if pg_basebackup had stopped at the earliest moment."""
        base = max(self.copy.glob("*/base-*"))
        end = re.search(r'"End-LSN": "(.*?)"', (base / "backup_manifest").read_text())[1]
        name, offset = self.sql("SELECT * FROM pg_walfile_name_offset(%s)", (end,))[0]
        whole = self.wal_file(name).read_bytes()
        add_to_archive(base / "pg_wal.tar.gz", name, whole[:offset].ljust(len(whole), b"\0"))


def add_to_archive(archive, name, data):
    with tarfile.open(archive) as old:
        members = [(one, old.extractfile(one).read()) for one in old if one.isfile() and one.name != name]
    added = tarfile.TarInfo(name)
    added.size = len(data)
    with tarfile.open(archive, "w:gz", compresslevel=1) as new:
        for member, content in [*members, (added, data)]:
            new.addfile(member, io.BytesIO(content))


def flip(file, offset):
    with open(file, "r+b") as opened:
        byte = os.pread(opened.fileno(), 1, offset)[0]
        os.pwrite(opened.fileno(), bytes([byte ^ 1]), offset)
