"""Image tokens, unattended enrolment, and the recipe of docs/guides/images.md."""

import json
import os
import re
import shutil
import signal
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import Stage, free_port, run_command, sql, wait_until
from lab.doctor_case import IS_ROOT, may_mount
from lab.long_run import LONG
from lab.programs import ROOT, clean_environment, program
from lab.sd_card import JOURNAL, SdCard
from lab.waiting import work_directory


class ImageCase(unittest.TestCase):
    def start_stage(self, **options):
        # An unattended enrolment refuses a state directory in RAM.
        self.disk = Path(work_directory(on_disk=True))
        self.addCleanup(shutil.rmtree, self.disk)
        self.stage = self.enterContext(Stage(tls=True, central_url=Stage.as_gateway_role, **options))
        return self.stage

    def statuses(self):
        return {one["controller"]: one["status"] for one in self.stage.verb("devices", "list")["fleet"]}


class Tokens(ImageCase):
    def setUp(self):
        self.start_stage(taps=1)

    def controllers(self, *arguments, code=0):
        done = run_command("tapline-central", ["devices", *arguments, "--json"],
                           env={"DATABASE_URL": self.stage.database_url})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout or "{}")

    def create(self, devices, *options):
        return self.controllers("token", "create", self.stage.central.url, "--devices", str(devices),
                                "--tls", self.stage.tls, *options)

    def enroll(self, device, token, more='name = "pi"', encoding="utf-8", stop_at=""):
        """Returns the device's name, the error's code, or "killed"."""
        file = self.disk / f"{device}.toml"
        text = f'# Küche\r\ncentral = "{token["central"]}"\r\ntoken = "{token["token"]}"\r\n{more}'
        file.write_bytes(text.encode(encoding))
        arguments = ["enroll", "--unattended", "--file", str(file), "--state-dir", str(self.disk / device),
                     "--json", "--timeout", "1"]
        done = run_command("tapline-agent", arguments, env={"TAPLINE_TEST_STOP_AT": stop_at} if stop_at else None)
        self.assertNotIn(token["token"][-24:], done.stdout + done.stderr)
        if done.returncode == -signal.SIGKILL:
            return "killed"
        result = json.loads(done.stdout)
        return result["error"]["kind"] if done.returncode else result["name"]

    def test_a_token_admits_its_number_of_devices_and_replaces_none(self):
        self.stage.enroll("pi")
        token = self.create(3)
        for phase in ("enroll.key", "enroll.answer"):
            self.assertEqual(self.enroll("killed", token, stop_at=phase), "killed")
        with ThreadPoolExecutor(5) as pool:
            results = sorted(pool.map(lambda number: self.enroll(f"racer{number}", token), range(5)))
        self.assertEqual(results[:3], ["code_used_up"] * 3)
        self.assertEqual(self.controllers("token", "list")["tokens"][0]["state"], "used_up")

        self.stage.cluster.rows("UPDATE tapline.image_token SET expires_at = now()")
        self.assertEqual(self.enroll("late", token), "code_expired")
        self.assertEqual(self.enroll("killed", token, stop_at="enroll.saved"), "killed")
        names = [*results[3:], self.enroll("killed", token)]
        self.assertFalse((self.disk / "killed/enrolling.key").exists())
        self.assertEqual(self.statuses(), {"pi": "enrolled", **dict.fromkeys(names, "pending")})

        self.controllers("approve", *names, "unknown", code=2)
        self.assertEqual(self.controllers("approve", *names)["controllers"], sorted(names))

    def test_tokens_and_approvals_name_the_bar(self):
        token = self.create(2, "--bar", "Nord")
        self.stage.verb("bars", "rename", "Nord", "North")
        for name in ("a", "b"):
            self.enroll(name, token, f'name = "{name}"')
        self.controllers("approve", "a")
        self.controllers("approve", "b", "--bar", "South")
        self.controllers("enroll", "c", "--bar", "South", "--tls", self.stage.tls)
        self.controllers("enroll", "c", "--tls", self.stage.tls)
        self.controllers("enroll", "d", "--bar", " ", "--tls", self.stage.tls, code=2)
        self.assertNotIn("d", self.statuses())
        self.assertEqual({bar["name"]: bar["devices"] for bar in self.stage.verb("bars", "list")["bars"]},
                         {"North": ["a"], "South": ["b", "c"]})

    def test_approving_all_leaves_out_shared_taps_and_revoked_tokens(self):
        token, leaked = self.create(3), self.create(3)
        self.assertEqual(self.enroll("a", token, "tpa = 1"), "config")
        self.assertEqual(self.enroll("a", {**token, "token": token["token"][:-24] + "0" * 24}), "code_wrong")
        self.assertEqual(self.enroll("a", token, 'name = "a"\r\ntap = 1', "utf-8-sig"), "a")
        self.assertEqual(self.enroll("b", token, 'name = "b"\r\ntap = 1', "utf-16"), "b")
        self.assertEqual(self.enroll("c", token, 'name = "-Old Town"\r\ntap = 3'), "Old-Town")
        self.assertEqual(self.enroll("d", leaked), "pi")
        self.controllers("token", "revoke", leaked["id"])
        self.assertEqual(self.enroll("e", leaked), "code_expired")

        self.assertEqual(self.controllers("approve", "--all", code=1),
                         {"controllers": ["Old-Town"], "skipped": ["a", "b"]})
        self.controllers("taps", "b", "--tap", "2")
        self.assertEqual(self.controllers("approve", "--all")["controllers"], ["a", "b"])
        self.assertEqual(self.controllers("approve", "pi")["approved"], "pi")
        self.assertEqual(self.enroll("f", {**token, "central": f"https://127.0.0.1:{free_port()}"}),
                         "central_unreachable")


class Recipe(ImageCase):
    DEVICES = 20 if LONG else 2

    def setUp(self):
        stage = self.start_stage(taps=self.DEVICES, central_toml="[fleet]\nheartbeat_s = 5\n")
        if not IS_ROOT or not may_mount(stage.directory):
            self.skipTest("needs root and overlay mounts")
        manual = Path(ROOT, "docs/guides/images.md").read_text(encoding="utf-8")
        manual = re.sub(r"^(systemctl|apt) .*\n", "", manual, flags=re.M)
        steps = re.findall(r"```sh\n(.*?)```", manual, re.S)
        self.prepare, self.make_read_only, self.create_token, self.approve = steps

    def card(self, name, image=None):
        card = SdCard(self.disk / name, image)
        self.addCleanup(card.power_off)
        return card

    def on_server(self, script):
        script = script.replace("https://central.example:8443", f"{self.stage.central.url} --tls {self.stage.tls}")
        path = f"{os.path.dirname(program('tapline-central'))}:{os.environ['PATH']}"
        subprocess.run(["sh", "-ec", script], cwd=self.disk, check=True, stdout=subprocess.DEVNULL, timeout=60,
                       env=clean_environment({"PATH": path, "DATABASE_URL": self.stage.database_url}))

    def pour(self):
        """Returns when every tap may pour again."""
        journals = self.stage.journals
        for tap, journal in enumerate(journals, 1):
            self.stage.add_tap(journal, tap, count=2).start()
        self.stage.finish_taps()
        wait_until(lambda: not any(sql(journal, "SELECT 1 FROM pours WHERE status = 'new'") for journal in journals),
                   60, "the agents take the pours")

    def make_image(self):
        stage, master = self.stage, self.card("master")
        master.shell(f"echo {stage.token('master', 1)} | tapline-agent enroll {stage.central.url}\n"
                     f"tapline-agent journal adopt {JOURNAL}")
        stage.journals = [f"{master.path}/root{JOURNAL}"]
        master.power_on()
        self.pour()
        stage.wait_quiet()
        master.agent.stop()
        master.shell(self.prepare + self.make_read_only)
        self.on_server(self.create_token)
        shutil.copy(self.disk / "tapline.toml", master.path / "boot")
        return master

    def test_copies_enrol_and_settle_without_a_command_on_any_of_them(self):
        stage, image = self.stage, self.make_image()
        self.assertIn("state_in_memory",
                      image.shell("umount /var/lib/tapline; tapline-agent enroll --unattended --json", 3))
        enroll = f"echo {stage.token('master')} | tapline-agent enroll {stage.central.url} --json"
        self.assertIn("state_in_memory", image.shell(f"{enroll} --state-dir /var/lib/new", 3))
        self.assertRegex(image.shell(f"{enroll} --state-dir /run/new; tapline-agent doctor --state-dir /run/new || :"),
                         "/run/new is in RAM")
        stage.verb("devices", "revoke", "master", "--reason", "it is an image")
        self.assertIn("until_reboot", image.shell("tapline-agent journal handover --undo --keep-agent --json", 1))

        stage.central.stop()
        cards = [self.card(f"card{tap}", image) for tap in range(1, self.DEVICES + 1)]
        stage.journals = [f"{card.path}/data/tap/local_journal.db" for card in cards]
        for tap, card in enumerate(cards, 1):
            (card.path / "boot/device.env").write_bytes(b"TAP_ID=%d\r\n" % tap)
            card.power_on()
        self.pour()
        wait_until(lambda: all("Trying again" in card.enroller.log_text() for card in cards), 30,
                   "the first attempts fail")
        stage.central.start().wait_ready()
        for card in cards:
            self.assertEqual(card.enroller.wait(330), 0, card.enroller.log_tail())
        wait_until(lambda: all(": held" in card.agent.log_text() for card in cards), 60,
                   cards[0].agent.log_tail)
        self.assertEqual(stage.settled(), 2, "only the master's pours")

        self.on_server(self.approve)
        stage.wait_quiet()
        for card in cards:
            card.power_off()
            card.power_on()
        self.pour()
        stage.wait_quiet()
        verdict = stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))
        self.assertEqual([card.enroller.wait(30) for card in cards], [0] * self.DEVICES)
        self.assertEqual(sorted(self.statuses().values()), ["enrolled"] * self.DEVICES + ["revoked"])
        self.assertEqual(stage.cluster.one("SELECT count(*) FROM tapline.journal"), self.DEVICES + 1)
        self.assertRegex(cards[1].shell("tapline-agent doctor || :"), "ok +central_accepts")


if __name__ == "__main__":
    unittest.main(verbosity=2)
