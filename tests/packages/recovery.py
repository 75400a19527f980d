"""The recoveries, word for word on the booted reference bar. Needs what container.py needs.

With TAPLINE_RECOVERY_POURS, one more case takes the figures of bench/README.md on a bar with that many pours.
"""

import os
import re
import unittest

import container
from lab import wait_until
from lab.manual_page import read_page, steps_of
from lab.recoveries import Recoveries
from lab.reference_bar import HOME, OPERATOR

setUpModule = container.setUpModule
EARLIER_POURS = int(os.environ.get("TAPLINE_RECOVERY_POURS", "0"))


class BootedBar(Recoveries):
    def start_machine(self):
        return self.enterContext(container.Machine(container.TREE))

    def assert_server_is_as_packaged(self):
        server = self.server
        status = server.process(container.CENTRAL)
        self.assertEqual(status["Uid"].split()[0], server.run("id", "-u", "tapline-central"))
        self.assertEqual(status["Seccomp"], "2")
        self.assertEqual(server.run("stat", "-c", "%U:%G:%a", "/etc/tapline/central.toml"), "root:tapline-central:640")
        self.assertEqual(server.run("find", "/var/lib/tapline-central", "!", "-user", "tapline-central"), "")
        server.run("systemctl", "is-active", container.BACKUPS)
        self.type("sudo tapline-central audit verify")
        self.assertEqual(server.run("systemctl", "--failed", "--plain", "--no-legend"), "")


class LostServer(BootedBar):
    def test_after_the_nightly_backup(self):
        self.open_bar(charges=True)
        self.decide_after_the_nightly_backup()
        self.rebuild_lost_server()
        self.go_on_with_a_new_column()
        self.assert_server_is_as_packaged()

    def test_a_recording_bar_with_a_deployment_after_the_backup(self):
        self.open_bar(charges=False)
        self.rebuild_lost_server()
        self.assertIn("pulses", self.transcript)
        self.go_on_with_a_new_column()


class LostDatabase(BootedBar):
    def test_restore(self):
        self.open_bar(charges=True)
        self.decide_after_the_nightly_backup()
        self.restore_database(is_dropped=True)
        self.go_on_with_a_new_column()

    def test_a_plain_pg_restore(self):
        self.open_bar(charges=True)
        self.decide_after_the_nightly_backup()
        self.restore_by_another_tool()
        self.go_on_with_a_new_column()


class DeadDisk(BootedBar):
    def keep_password(self, step):
        self.copy_password = re.search(r"machine: (\w+)", self.take_step(step))[1]

    def paste_password(self, step):
        self.take_step(step, self.pis[0][1], [("password", self.copy_password)])

    def follow_guide(self):
        allow, restart, install, setup, status = steps_of(read_page("guides/continuous-copy.md"))[:5]
        self.keep_password(allow)
        self.take_step(restart)
        self.take_step(install, self.pis[0][1])
        self.paste_password(setup)
        self.wait_for_copy()
        self.take_step(status)

    def wait_for_copy(self):
        wait_until(lambda: self.status()["disk_loss"]["extent"] == "seconds", 180, lambda: str(self.status()), 1)

    def admit_operator(self):
        """The operator's own key opens the second machine, but its sudo asks for the password."""
        keys = "ssh-keygen -qN '' -f ~/.ssh/id_rsa; ssh-keyscan spare.example >~/.ssh/known_hosts"
        self.server.run("su", "--login", OPERATOR, "-c", keys)
        self.pis[0][0].write(f"{HOME}/.ssh/authorized_keys", self.server.read(f"{HOME}/.ssh/id_rsa.pub"))

    def lose_disk_and_recover(self):
        self.lose_server()
        self.admit_operator()
        self.recover("From the continuous copy", is_new_server=True)
        self.assertLess(self.lost_top_ups, 20, "the till takes ten top-ups a second")
        self.assertEqual(self.status()["disk_loss"]["extent"], "seconds")

    def test_a_dropped_table(self):
        self.open_bar(charges=True)
        self.follow_guide()
        self.decide_after_the_nightly_backup()
        self.admit_operator()
        self.till.stop()
        self.till.enter_again()  # the guide's restart of PostgreSQL may have cost one
        before = self.stop_trade()
        self.server.run("psql", "bar", "-c", "DROP TABLE transactions", user="postgres")
        self.recover("From the moment before a mistake", until=before)
        self.assertEqual(self.lost_top_ups, 0)
        self.go_on_with_a_new_column()

    def lose_slot(self):
        spare = self.pis[0][0]
        spare.run("systemctl", "stop", "tapline-copy")
        wait_until(lambda: "continuous_copy" in str(self.status()["problems"]), 60, "status notices")
        # Each of these segments counts as 16 MiB, so together they pass the limit of 2 GB.
        switch = "SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal();\n"
        self.server.run("psql", user="postgres", stdin=135 * switch + "CHECKPOINT;")
        self.assertEqual(self.rows("SELECT wal_status FROM pg_replication_slots"), [("lost",)])
        spare.run("systemctl", "start", "tapline-copy")
        self.wait_for_copy()

    def unmount_and_mount(self):
        spare = self.pis[0][0]
        spare.run("systemctl", "stop", "/var/lib/tapline-copy")
        wait_until(lambda: "continuous_copy" in str(self.status()["problems"]), 60, "status notices")
        spare.run("mount", "/var/lib/tapline-copy")
        self.wait_for_copy()

    @unittest.skipUnless(EARLIER_POURS, "needs TAPLINE_RECOVERY_POURS")
    def test_figures_of_all_three_recoveries(self):
        self.open_bar(charges=True)
        self.taps[0].pour_many(EARLIER_POURS)
        self.wait_for_trade()
        self.nightly_backup()
        self.restore_database(is_dropped=False)
        self.rebuild_lost_server()
        self.follow_guide()
        self.lose_disk_and_recover()
        self.go_on_with_a_new_column()

    def test_two_dead_disks(self):
        self.open_bar(charges=True)
        spare = self.pis[0][0]
        spare.write("/etc/fstab", "/srv /var/lib/tapline-copy none bind,X-mount.mkdir 0 0\n")
        spare.run("sh", "-ec", "systemctl daemon-reload; mount /var/lib/tapline-copy")
        self.follow_guide()
        self.unmount_and_mount()
        self.assertEqual(spare.process("tapline-copy.service")["Seccomp"], "2")
        spare.run("systemctl", "start", "tapline-copy-renew")
        self.decide_after_the_nightly_backup()
        self.lose_disk_and_recover()
        self.lose_slot()
        self.lose_disk_and_recover()
        self.go_on_with_a_new_column()
        self.assert_server_is_as_packaged()


if __name__ == "__main__":
    unittest.main(verbosity=2)
