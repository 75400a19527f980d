"""What `status` and `doctor` find on a device reaches the page."""

import contextlib
import json
import pathlib
import sqlite3
import unittest

from lab import wait_until
from lab.chain import Sender
from lab.page_case import NASTY, PageCase
from lab.programs import run_command


class Findings(PageCase):
    def post(self, findings, name="pi"):
        status, text = self.stage.central.request("POST", "/v1/findings", json.dumps({"findings": findings}),
                                                  headers={"Tapline-Controller": name})
        return json.loads(text)["stored"] if status == 200 else status

    def shown(self, site, target="/device?name=pi"):
        return [line for kind, line in site.get(target).needs() if kind == "finding"]

    def test_a_locked_journal_a_hot_case_and_a_stopped_agent_are_shown_in_the_words_of_the_device(self):
        stage, site = self.stage, self.serve()
        journal = stage.new_journal()
        agent = stage.add_agent(journal, "pi").start()
        wait_until(lambda: self.sql("SELECT 1 FROM tapline.journal"), 30, "the agent says hello")
        sensor = pathlib.Path(stage.path("root/sys/class/thermal/thermal_zone0/temp"))
        sensor.parent.mkdir(parents=True)
        sensor.write_text("85000\n")
        where = "--journal", journal, "--status-file", agent.status_file, "--json"

        def report():
            return run_command("tapline-agent", ["report", *where, "--central", stage.central.url, "--name", "pi",
                                                 "--root", stage.path("root")]).returncode

        def status():
            return json.loads(run_command("tapline-agent", ["status", *where]).stdout)["journals"][0]

        with contextlib.closing(sqlite3.connect(journal, isolation_level=None)) as shell:
            shell.execute("BEGIN IMMEDIATE")
            wait_until(lambda: status()["trouble"], 60, "status names the lock")
            said = status()
            self.assertEqual(report(), 0)
        gravest, *others = self.shown(site, "/")
        self.assertIn("temperature", " ".join(others))
        self.assertIn(said["trouble"], gravest)
        self.assertIn(said["what_to_do"], gravest)
        self.assertRegex(" ".join(self.shown(site)), "temperature: 85 °C.*Ventilate")

        agent.stop()
        sensor.write_text("45000\n")
        self.assertEqual(report(), 0)
        self.assertIn("isn't running", self.shown(site, "/")[0])
        self.assertNotIn("temperature", " ".join(self.shown(site)))
        stage.central.stop()
        self.assertEqual(report(), 4)

    def test_a_finding_keeps_its_start_stays_text_and_lasts_until_the_next_report(self):
        Sender(self.stage.central, "pi")
        site = self.serve()
        one = {"check": "a", "text": NASTY + "\0", "advice": NASTY}
        self.assertEqual([self.post([one] * count) for count in (20, 21, 1)], [True, 400, True])
        self.sql("UPDATE tapline.controller"
                 " SET findings = jsonb_set(findings, '{0,since}', to_jsonb(now() - interval '5 hours'))")
        self.post([one, {**one, "check": "b"}])
        self.assertEqual([("5 h ago" in line, line.count("<script>")) for line in self.shown(site)],
                         [(True, 2), (False, 2)])
        self.sql("UPDATE tapline.controller SET examined_at = now() - interval '2 hours'")
        self.assertEqual(len(self.shown(site)), 2)
        self.post([{**one, "check": "clock_synchronized"}])
        self.assertEqual((len(self.shown(site)), self.shown(site, "/")), (1, []))
        self.post([])
        self.assertEqual(self.shown(site), [])

    def test_nothing_is_stored_for_an_unknown_device(self):
        Sender(self.stage.central, "pi")
        self.assertEqual((self.post([{"check": "a", "text": "b"}]), self.post([], "stranger")), (True, False))


if __name__ == "__main__":
    unittest.main(verbosity=2)
