"""The shipped packages on an emulated Raspberry Pi 3, by the manual's own commands and through power cuts.

`./package --agent-only arm64 armhf` makes the packages. Each class keeps one core busy."""

import re
import unittest

from lab import wait_until
from lab.shown_output import assert_shows
from pi_case import COMMIT, JOURNAL, PiCase, manual


class PouringCase(PiCase):
    def cut_while_pouring(self, cuts):
        """In every other boot central is away, so that the card alone holds the pours."""
        self.pi.wait_for_log(COMMIT, self.open_bar())
        self.cut_power(within_s=2)
        for boot in range(1, cuts):
            if boot % 2:
                self.stage.central.stop()
            start = self.boot_and_pour()
            self.pi.wait_for_log("tap INSERT", start, self.stage.dice.randint(2, 5))
            self.cut_power(within_s=self.stage.dice.choice((0.1, 2)))
            if boot % 2:
                self.stage.central.start().wait_ready()
        self.boot_and_pour()
        self.assert_every_pour_settled_once()
        kinds = [event["kind"] for event in self.agent_json("history")["events"]]
        self.assertEqual((kinds.count("start_after_power_loss"), kinds.count("start_after_crash")), (cuts, 0))
        self.assert_no_false_alarm()
        self.report_memory()


class Pouring(PouringCase):
    def test_an_owners_checks_pass_and_power_cuts_lose_nothing(self):
        self.follow_tutorial()
        doctor, bench, test_pour, after_the_cut = manual("first-pi.md")
        self.assertRegex(self.pi.run(doctor, codes=range(1, 7)), "warn.* clock_year")
        assert_shows(manual("first-pi.md", "text")[0], self.pi.run(bench))
        self.pi.run(test_pour)
        self.stage.oracle.expect_quarantine("test_pour")
        self.cut_while_pouring(10)
        self.assertRegex(self.pi.run(after_the_cut), "(?s)warning: .*started after a power cut or a reset")


class Armhf(PouringCase):
    ARCHITECTURE = "armhf"

    def test_the_tutorial_picks_the_static_agent_and_a_power_cut_loses_nothing(self):
        self.follow_tutorial()
        self.cut_while_pouring(1)


class Changes(PiCase):
    COLUMNS = ("glass", "foam", "size", "note")
    UPGRADE_STEPS = ("Preparing to unpack", "Unpacking tapline-agent", "Setting up tapline-agent",
                     "Stopping tapline-agent")

    def cut_during_revisions(self):
        self.configure('[deploy]\nstages = ["100%"]')
        self.commit("init migrations")
        self.open_bar()
        for column in self.COLUMNS:
            self.commit(f"revision --add-column {column}:text")
        start = len(self.pi.log())
        self.deploy("--timeout 1s", code=6)
        for number in range(len(self.COLUMNS)):
            self.pi.wait_for_log("revision order: running", start)
            self.cut_power(within_s=number)
            self.assertNotIn("revision order: applied", self.pi.log(), "the cut came too late")
            start = len(self.pi.log())
            self.pi.power_on()
            self.open_bar()
        self.pi.wait_for_log("revision order: applied", start)
        self.assertEqual(self.deploy(), "done")
        schema = self.pi.run(f"tapline-agent journal schema {JOURNAL}")
        self.assertEqual([column for column in self.COLUMNS if column not in schema], [])

    def cut_during_upgrades(self):
        for number, step in enumerate(self.UPGRADE_STEPS):
            install = f"apt-get install -y /boot/firmware/later{number}.deb"
            start = len(self.pi.log())
            self.pi.start(f"{install} >/dev/ttyAMA0 2>&1")
            self.pi.wait_for_log(step, start)
            self.cut_power(within_s=2)
            self.boot_and_pour()
            self.pi.run("dpkg --configure -a", codes=(0, 1))
        self.pi.run(install)
        installed = self.pi.run("dpkg-query -W -f='${Status} ${Version}' tapline-agent")
        self.assertRegex(installed, r"ok installed .*later3$")

    def test_power_cuts_during_journal_revisions_and_package_upgrades_lose_nothing(self):
        for number in range(len(self.UPGRADE_STEPS)):
            self.pi.write_boot_file(f"later{number}.deb", self.later_package(number).read_bytes())
        self.follow_tutorial()
        self.cut_during_revisions()
        self.cut_during_upgrades()
        self.assert_every_pour_settled_once()
        self.assert_no_false_alarm()


class Image(PiCase):
    def test_a_copy_with_a_read_only_root_enrols_at_its_first_boot(self):
        prepare, make_read_only, on_the_server, approve = manual("images.md")
        self.follow_tutorial("master")
        self.pi.run(prepare)
        self.pi.run("echo '/dev/mmcblk0p3 /data ext4 defaults 0 0' >>/etc/fstab; mount /data")
        self.pi.run(make_read_only)
        self.pi.shut_down()
        self.shell(on_the_server.replace("--devices", f"--tls {self.stage.tls} --devices"))
        self.pi.write_boot_file("tapline.toml", (self.project / "tapline.toml").read_bytes())
        settings = self.pi.read_boot_file("device.env")
        self.pi.write_boot_file("device.env", re.sub("TAP_ID=1", "TAP_ID=2\n", settings).encode())

        self.boot_and_pour()
        self.assertEqual(self.pi.run("findmnt --noheadings --output FSTYPE /"), "overlay")
        wait_until(lambda: self.stage.cluster.one("SELECT count(*) FROM tapline.controller") == 2, 120, "it enrols")
        self.cut_power(within_s=2)
        self.boot_and_pour()
        self.shell(approve)
        self.pi.run("overlayroot-chroot sh -c \"echo '# kept' >>/etc/tapline/agent.toml\"")
        self.cut_power(within_s=2)
        self.boot_and_pour()
        self.pi.run("grep kept /etc/tapline/agent.toml")
        self.assert_every_pour_settled_once()
        self.assert_no_false_alarm()
        self.assertIn("until_reboot", self.pi.run("tapline-agent journal handover --undo --json", codes=(1,)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
