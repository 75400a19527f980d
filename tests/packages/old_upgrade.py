"""apt upgrades the packages of an earlier release while a tap pours. Needs what container.py needs."""

import tempfile
import unittest

import container
from container import AGENT, CENTRAL, DATABASE_URL, PATIENCE_S, SETTLED, output
from lab import report, wait_until
from lab.existing_bar import HEAD
from lab.old_release import OLD_RELEASE

SETTINGS = "/etc/tapline/central.toml"
KEPT = (SETTINGS, "/etc/tapline/agent.toml", "/etc/tapline/tls/ca.key")
setUpModule = container.setUpModule


class OldUpgrade(container.ServedCase):
    @classmethod
    def packages(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        return [*container.old_packages(OLD_RELEASE, directory), container.PACKAGES["tapline-tools"]]

    def central(self, *words):
        return self.machine.run("tapline-central", *words, env={"DATABASE_URL": DATABASE_URL})

    def assert_settling_with(self, *versions):
        """The versions are those of the running central and agent, whose files may have been replaced."""
        before = self.one(SETTLED)
        wait_until(lambda: self.one(SETTLED) > before + 20, 3 * PATIENCE_S, "more pours settle")
        programs = [f"/proc/{self.machine.show(unit, 'MainPID')}/exe" for unit in (CENTRAL, AGENT)]
        self.assertEqual(tuple(self.machine.run(program, "--version") for program in programs), versions)

    def test_every_pour_settles_once_through_the_upgrade(self):
        machine, packages = self.machine, container.PACKAGES
        old = {"067108c3": "0.1.0", "fd73ca45": "0.2.0", "ec4d1831": "0.3.0", "2e3f6555": "0.4.0",
               "6153e336": "0.5.0"}[OLD_RELEASE]
        new = output("dpkg-deb", "-f", packages["tapline-central"], "Version")
        # A rollback must be able to end the oracle's session, which is a superuser's.
        machine.run("psql", "--command=ALTER ROLE beer_user SUPERUSER", user="postgres")
        machine.write(SETTINGS, machine.read(SETTINGS) + '[change]\none_person = true\ncontacts = ["on call"]\n')
        self.central("environment", "production")
        kept = list(map(machine.read, KEPT))
        with self.pouring():
            self.assert_settling_with(old, old)
            machine.install(packages["tapline-central"])
            self.assert_settling_with(new, old)
            self.central("change", "apply", "--confirm", "bar-PROD-OK")
            self.assertEqual(self.one("SELECT version_num FROM tapline.alembic_version"), HEAD)
            machine.run("systemctl", "restart", CENTRAL)
            self.assert_settling_with(new, old)
            machine.install(packages["tapline-agent"])
            self.assert_settling_with(new, new)
        self.assertEqual(list(map(machine.read, KEPT)), kept)
        self.central("check")
        self.nothing_failed()
        report(f"{self.oracle.written} pours through the upgrade from {old} to {new}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
