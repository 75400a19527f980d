"""apt upgrades the previous release's packages while a tap pours. Needs what container.py needs."""

import functools
import os
import tempfile
import unittest

import container
from container import AGENT, CENTRAL, LEAVE_A_REVISION_PENDING, PATIENCE_S, SETTLED, UNMARKED
from lab import report, wait_until
from lab.existing_bar import HEAD

KEPT = ("/etc/tapline/central.toml", "/etc/tapline/agent.toml", "/etc/tapline/tls/ca.key")
OWN_REVISION = "SELECT version_num FROM tapline.alembic_version"
OUTDATED = "/run/tapline-central.outdated"
setUpModule = container.setUpModule


@functools.cache
def old_packages():
    return container.old_packages(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


class OldUpgrade(container.ServedCase):
    @classmethod
    def packages(cls):
        return [*old_packages(), container.PACKAGES["tapline-tools"]]

    def central(self, *words, **options):
        return self.machine.run("tapline-central", *words, **options)

    def running_program(self, unit):
        """The digest tells two builds apart even if they have one version."""
        return self.machine.run("sha256sum", f"/proc/{self.machine.show(unit, 'MainPID')}/exe").split()[0]

    def outdated_units(self):
        return {unit for unit, digest in self.old_programs.items() if self.running_program(unit) == digest}

    def assert_settling(self, outdated):
        before = self.one(SETTLED)
        wait_until(lambda: self.one(SETTLED) > before + 20, 3 * PATIENCE_S, "more pours settle")
        self.assertEqual(self.outdated_units(), outdated)

    def migrate(self):
        self.assertNotEqual(self.one(OWN_REVISION), HEAD)
        self.central("deploy", "--confirm", "bar-PROD-OK")
        self.assertEqual(self.one(OWN_REVISION), HEAD)

    def test_every_pour_settles_once_through_the_upgrade(self):
        machine, packages = self.machine, container.PACKAGES
        # A rollback must be able to end the oracle's session, which is a superuser's.
        machine.run("psql", "--command=ALTER ROLE beer_user SUPERUSER", user="postgres")
        for command in LEAVE_A_REVISION_PENDING:
            self.central(*command.split())
        machine.run("systemctl", "restart", CENTRAL)
        self.old_programs = {unit: self.running_program(unit) for unit in (CENTRAL, AGENT)}
        kept, pid = list(map(machine.read, KEPT)), machine.show(CENTRAL, "MainPID")
        with self.pouring():
            self.assert_settling(outdated={CENTRAL, AGENT})
            self.assertIn("sudo tapline-central deploy", machine.install(packages["tapline-central"]))
            self.assert_settling(outdated={CENTRAL, AGENT})
            self.assertEqual(machine.show(CENTRAL, "MainPID"), pid)
            self.migrate()
            self.assert_settling(outdated={AGENT})
            machine.install(packages["tapline-agent"])
            self.assert_settling(outdated=set())
        self.assertFalse(os.path.exists(machine.path(OUTDATED)))
        self.assertEqual(list(map(machine.read, KEPT)), kept)
        self.central("check")
        self.nothing_failed()
        report(f"{self.oracle.written} pours through the upgrade")


class RebootBeforeTheMigration(OldUpgrade):
    def is_listening(self):
        return f" 00000000:{8443:04X} 00000000:0000 0A " in self.machine.run("cat", "/proc/net/tcp")

    def reboot_server(self):
        """The machine is also the Pi, whose tap must go on. So only the server's services and its file in /run end."""
        self.machine.run("systemctl", "stop", CENTRAL)
        os.remove(self.machine.path(OUTDATED))
        self.machine.run("systemctl", "restart", "postgresql")
        self.connect()
        self.machine.run("systemctl", "is-enabled", CENTRAL)
        self.machine.run("systemctl", "start", CENTRAL)

    def migrate(self):
        self.assertTrue(self.is_listening())
        self.reboot_server()
        pid, settled = self.machine.show(CENTRAL, "MainPID"), self.one(SETTLED)
        wait_until(lambda: int(self.journal(UNMARKED)) > 100, PATIENCE_S, "pours wait on the Pi")
        self.assertEqual((self.machine.show(CENTRAL, "ActiveState"), self.outdated_units()), ("active", {AGENT}))
        self.assertEqual((self.is_listening(), self.one(SETTLED)), (False, settled))
        self.assertIn("tapline-central deploy", self.machine.show(CENTRAL, "StatusText"))
        self.assertIn("tapline-central deploy", self.central("status", "--json", code=None))
        super().migrate()
        self.assert_settling(outdated={AGENT})
        self.assertEqual(self.machine.show(CENTRAL, "MainPID"), pid)


if __name__ == "__main__":
    unittest.main(verbosity=2)
