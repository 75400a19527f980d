"""A packaged server is rebuilt from the off-site copy that its sandboxed nightly backup made. Needs what container.py
needs."""

import json
import re
import unittest
from pathlib import Path

import psycopg2

import container
from container import BACKUP, BACKUPS, CENTRAL, DATABASE_URL
from lab.change_case import MORE
from lab.programs import ROOT

PAGE = Path(ROOT, "docs/runbooks/lost-server.md").read_text(encoding="utf-8")
ADMINISTER, REBUILD = re.findall(r"^```sh\nsudo (.*)$", PAGE, re.M)[:2]
STATE = "/var/lib/tapline-central"
EVENTS = f"{STATE}/changes/c0001/events"
setUpModule = container.setUpModule


class LostServer(container.ServedCase):
    def shell(self, command):
        return self.machine.run("sh", "-ec", f"cd /srv; {command}")

    def central(self, *words):
        return json.loads(self.machine.run("tapline-central", *words, "--json", env={"DATABASE_URL": DATABASE_URL}))

    def record_change(self):
        self.central("init", "/srv/migrations")
        self.machine.write("/srv/migrations/app/aaaa.sql", MORE)
        self.central("change", "plan", "--title", "more", "--dir", "/srv/migrations")
        return self.machine.read(EVENTS)

    def lose_server(self):
        version = self.shell("ls /etc/postgresql")
        self.shell(f"mv {STATE}/copy .; dpkg --purge tapline-central; rm -r {STATE};"
                   "cd /etc/tapline; rm -rf tls database_url recovery.pub;"
                   f"pg_dropcluster --stop {version} main; pg_createcluster --start --port 5432 {version} main")
        self.machine.install(container.PACKAGES["tapline-central"])

    def test_the_runbook_brings_the_service_and_its_backups_back(self):
        machine = self.machine
        events = self.record_change()
        self.central("backup", "key", "/srv/recovery.key")
        # The machine has no network, and the sandbox can write nowhere else.
        settings = f'backup.copy_command = "install -D -t {STATE}/copy {{file}}"\n'
        machine.write("/etc/tapline/central.toml", machine.read("/etc/tapline/central.toml") + settings)
        machine.run("systemctl", "start", BACKUP)
        with self.pouring():
            self.lose_server()
            self.shell("runuser " + ADMINISTER.replace("createuser", "-- createuser"))
            self.assertIn("Devices back: 1 of 1", self.shell(REBUILD))
            self.connection = psycopg2.connect(dbname="bar", user="root", host=machine.path("/run/postgresql"))
            self.addCleanup(self.connection.close)
            self.connection.autocommit = True
        self.is_confined(CENTRAL, "tapline-central")
        self.assertEqual(machine.read("/etc/tapline/database_url").strip(), DATABASE_URL)
        self.assertEqual(self.shell("stat -c %U:%G:%a /etc/tapline/central.toml"), "root:tapline-central:640")
        self.assertEqual(self.shell(f"find {STATE} ! -user tapline-central"), "")
        machine.run("systemctl", "is-active", BACKUPS)
        machine.run("systemctl", "start", BACKUP)
        self.assertIn(self.central("backup", "list")["backups"][0]["backup"], self.shell(f"ls {STATE}/copy"))
        self.assertIn(events, machine.read(EVENTS))
        self.central("audit", "verify")
        self.nothing_failed()


if __name__ == "__main__":
    unittest.main(verbosity=2)
