"""The commands of the continuous copy's guide and of the dead disk's runbook, on booted machines with a cable between
them. The spare Pi is also a tap. Needs what container.py needs."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import threading
import time
import unittest
from pathlib import Path

import psycopg2

import container
from container import DATABASE_URL, JOURNAL, PASSWORD, PATIENCE_S, Machine, output
from lab import Bar, Oracle, report, wait_until
from lab.programs import ROOT


def commands_of(page):
    return re.findall(r"^```sh\n(.*?)\n```$", Path(ROOT, "docs", page).read_text(encoding="utf-8"), re.S | re.M)


ALLOW, RESTART, INSTALL, SETUP, STATUS = commands_of("guides/continuous-copy.md")[:5]
FETCH_BACKUPS, FETCH_COPY, RESTORE, REBUILD, FINISH, DRILL = commands_of("runbooks/dead-disk.md")[:6]
ADDRESSES = {"central.example": "192.0.2.10", "spare.example": "192.0.2.50"}
OFFSITE = "/var/lib/tapline-central/offsite"
TOP_UP = """WITH t AS (UPDATE guests SET balance = balance + 1 WHERE guest_id = %s RETURNING guest_id)
INSERT INTO transactions (transaction_id, guest_id, amount, type) SELECT gen_random_uuid(), guest_id, 1, 'top-up' FROM t
RETURNING transaction_id::text"""
setUpModule = container.setUpModule


def ip(machine, words):
    output("nsenter", f"--target={machine.pid}", "--net", "ip", *words.split())


def shell(machine, command, **options):
    return machine.run("bash", "-eo", "pipefail", "-c", f"cd /srv; {command}", **options)


class DeadDisk(container.ServedCase):
    @classmethod
    def setUpClass(cls):
        cls.machine = cls.enterClassContext(Machine(container.TREE))  # the spare
        cls.machine.install(container.PACKAGES["tapline-agent"], container.PACKAGES["tapline-tools"])
        cls.machine.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{a} {n}\n" for n, a in ADDRESSES.items()))
        shutil.copy(max(glob.glob(f"{ROOT}/dist/tapline-copy_*_all.deb"), key=os.path.getmtime),
                    cls.machine.path("/srv"))
        cls.bar = Bar(7, taps=1)
        cls.oracle = Oracle(cls.bar)
        cls.taps = 0

    def boot_server(self):
        server = self.server = self.enterContext(Machine(container.TREE))
        server.install(container.PACKAGES["tapline-central"])
        server.write("/etc/hosts", self.machine.read("/etc/hosts"))
        self.cable = f"lan{server.pid}"
        ip(server, f"link add lan type veth peer name {self.cable} netns {self.machine.pid}")
        for machine, link, address in zip((server, self.machine), ("lan", self.cable), ADDRESSES.values()):
            ip(machine, f"address add {address}/24 dev {link}")
            ip(machine, f"link set {link} up")
        shell(server, "ssh-keygen -qN '' -f /root/.ssh/id_rsa; ssh-keyscan spare.example >/root/.ssh/known_hosts")
        self.machine.write("/root/.ssh/authorized_keys", server.read("/root/.ssh/id_rsa.pub"))

    def connect_to_server(self):
        connection = psycopg2.connect(dbname="bar", user="root", host=self.server.path("/run/postgresql"))
        self.addCleanup(connection.close)
        connection.autocommit = True
        return connection

    def open_bar(self):
        server, spare = self.server, self.machine
        statements = ("CREATE ROLE root SUPERUSER LOGIN", f"CREATE ROLE beer_user LOGIN CREATEDB PASSWORD '{PASSWORD}'",
                      "CREATE DATABASE bar OWNER beer_user")
        server.run("psql", *(f"--command={one}" for one in statements), user="postgres")
        server.write("/etc/tapline/database_url", DATABASE_URL + "\n", 0o600)
        server.write("/etc/tapline/central.toml",
                     f'listen = "0.0.0.0:8443"\nbackup.copy_command = "install -D -t {OFFSITE}/tapline {{file}}"\n')
        shell(server, "tapline-central upgrade; tapline-central tls init --name central.example;"
                      " tapline-central backup key recovery.key; systemctl enable --now tapline-central")
        self.bar.seed(self.connect_to_server())
        token = json.loads(shell(server, "tapline-central devices enroll bar-1 --tap 1 --json"))["token"]
        spare.run("adduser", "--disabled-password", "--gecos", "", "tapster")
        spare.run("mkdir", os.path.dirname(JOURNAL), user="tapster")
        made = spare.run(*self.tap_program("tap0"), "--create", "--count", "20", user="tapster")
        self.oracle.add_lines(map(json.loads, made.splitlines()))
        spare.run("tapline-agent", "journal", "adopt", JOURNAL)
        spare.write("/etc/tapline/agent.toml", container.SETTINGS)
        spare.run("tapline-agent", "enroll", "https://central.example:8443", stdin=token + "\n")
        spare.run("tapline-agent", "journal", "handover", JOURNAL, "--wait", "1", "--unproven")
        self.oracle.expect_quarantine("test_pour")

    def status(self):
        return self.server.run("bash", "-c", STATUS + " || true")

    def follow_guide(self):
        password = re.search(r"machine: (\w+)", shell(self.server, ALLOW))[1]
        shell(self.server, RESTART)
        shell(self.machine, INSTALL, stdin="y\n")
        self.assertIn("The continuous copy runs", shell(self.machine, SETUP, stdin=password + "\n"))
        wait_until(lambda: "about a second" in self.status(), PATIENCE_S, self.status)
        self.connection = self.connect_to_server()

    def top_up(self, committed):
        with contextlib.suppress(psycopg2.Error), self.connection.cursor() as cursor:
            for _ in range(5000):
                cursor.execute(TOP_UP, (next(iter(self.bar.balances)),))
                committed[cursor.fetchone()[0]] = time.monotonic()
                time.sleep(0.02)

    def lose_server(self):
        """Returns each top-up with its age at the loss."""
        self.server.run("systemctl", "start", container.BACKUP)
        key = self.server.read("/srv/recovery.key")
        shutil.copytree(self.server.path(OFFSITE), self.machine.path("/srv/offsite"), dirs_exist_ok=True)
        committed = {}
        till = threading.Thread(target=self.top_up, args=(committed,))
        till.start()
        wait_until(lambda: len(committed) > 300, PATIENCE_S, "guests top up")
        os.kill(self.server.pid, signal.SIGKILL)  # its disk ends with it
        killed = time.monotonic()
        till.join()
        self.server.nspawn.wait(PATIENCE_S)
        self.boot_server()
        self.server.write("/srv/recovery.key", key)
        shutil.copytree(self.machine.path("/srv/offsite"), self.server.path("/srv/offsite"))
        self.server.write("/root/.config/rclone/rclone.conf", "[offsite]\ntype = alias\nremote = /srv/offsite\n")
        return {top_up: killed - at for top_up, at in committed.items()}

    def lose_and_recover(self):
        before = self.one("SELECT count(*) FROM transactions")
        with self.pouring():
            ages_s = self.lose_server()
            shell(self.server, f"{FETCH_BACKUPS}; {FETCH_COPY}")
            self.assertIn("The drill has passed", shell(self.server, DRILL))
            gap = re.search(r"its gap (\d+)", shell(self.server, RESTORE))[1]
            self.assertRegex(shell(self.server, REBUILD), rf"(?s)This is gap {gap}.*Devices back: 1 of 1")
            shell(self.server, FINISH.replace("--gap 1", f"--gap {gap}"))
            self.connection = self.connect_to_server()
            kept = self.one("SELECT array_agg(transaction_id::text) FROM transactions")
            self.bar.balances[next(iter(self.bar.balances))] += 100 * (len(kept) - before)
        lost = [age_s for top_up, age_s in ages_s.items() if top_up not in kept]
        report(f"{self.oracle.written} pours, each once; {len(lost)} of {len(ages_s)} top-ups lost")
        self.assertLess(max(lost, default=0), 2)

    def lose_slot(self):
        ip(self.machine, f"link set {self.cable} down")
        wait_until(lambda: "copy of the database has stopped" in self.status(), PATIENCE_S, self.status)
        # Each of these segments counts as 16 MiB, so together they pass the limit of 2 GB.
        for _ in range(135):
            self.one("SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()")
        self.server.run("psql", "-c", "CHECKPOINT", user="postgres")
        self.assertEqual(self.one("SELECT wal_status FROM pg_replication_slots"), "lost")
        ip(self.machine, f"link set {self.cable} up")
        wait_until(lambda: "about a second" in self.status(), 3 * PATIENCE_S, self.status)

    def test_two_dead_disks_lose_no_pour_and_no_top_up(self):
        self.boot_server()
        self.open_bar()
        self.follow_guide()
        self.is_confined("tapline-copy.service", "tapline-copy")
        self.machine.run("systemctl", "start", "tapline-copy-renew")
        self.lose_and_recover()
        self.follow_guide()
        self.lose_slot()
        self.lose_and_recover()


if __name__ == "__main__":
    unittest.main(verbosity=2)
