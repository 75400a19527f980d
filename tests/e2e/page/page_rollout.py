"""What `devices`, the page and the metrics show of the user's journal revisions."""

import re
import unittest

from lab import free_port
from lab.chain import Sender, furnish
from lab.page_case import NASTY, PAGE_ROLE, ZONE, PageCase, Visitor
from lab.programs import must
from lab.stopped_rollout import plant_stopped_rollout, send_report


class RolloutOverview(PageCase):
    def serve_and_scrape(self):
        collector = Visitor(free_port())
        site = self.serve(top=f'metrics = "127.0.0.1:{collector.port}"')
        return site, re.findall(r"^tapline_(?:rollout|revision).*", collector.get("/metrics").body, re.M)

    def fleet_text(self):
        return must("tapline-central", ["devices"], env={"DATABASE_URL": self.stage.database_url}).stdout

    def test_a_fleet_without_user_revisions_sees_nothing_new(self):
        send_report(Sender(self.stage.central, "tap-1"))
        site, series = self.serve_and_scrape()
        self.assertEqual(series, [])
        self.assertNotIn("rollout", self.good("devices"))
        self.assertNotIn("rollout", self.fleet_text())
        for target in ("/", "/device?name=tap-1"):
            self.assertNotIn("rollout", site.get(target).body.partition("<main>")[2])

    def test_a_stopped_rollout_names_the_device_and_a_next_step_that_works(self):
        furnish(self.stage.cluster, 60)
        plant_stopped_rollout(self.stage, NASTY)
        site, series = self.serve_and_scrape()
        for line in ('tapline_revision_devices{revision="glass"} 1', 'tapline_rollout_journals{reason="never_seen"} 61',
                     "tapline_rollout_paused 1", 'tapline_rollout_failed{device="tap-failed"} 1'):
            self.assertIn(line, series)
        self.assertIn({"revision": "glass", "devices": 1}, self.good("devices")["rollout"]["revisions"])
        self.assertIn("--skip tap-failed", self.fleet_text())

        for language, word in (("de", "gestoppt"), ("ru", "остановлено"), ("en", "stopped")):
            for target in ("/device?name=tap-failed", "/"):
                page = site.get(target, {"Accept-Language": language})
                self.assertRegex(dict(page.needs())["rollout_failed"], f"{word}.*tap-failed.*<script>.*rollout resume")
                self.assertNotIn("<script>", page.body)
        [(paused_at,)] = self.sql("SELECT paused_at AT TIME ZONE %s FROM tapline.rollout", (ZONE,))
        self.assertIn(f"since {paused_at:%Y-%m-%d %H:%M}", page.text("needs"))
        self.assertEqual([tuple(row.values()) for row in page.rows("rollout")], [
            ("j0001", "63"), ("glass", "1"),
            ("the migration failed", "1", "tap-failed"),
            ("has not reported its revision yet", "61", "pi-1, pi-2, pi-3, …"),
            ("waits until the rollout is resumed", "1", "tap-next")])
        self.assertEqual([row["Device"] for row in site.get(page.link("glass")).rows("devices")], ["tap-done"])
        self.assertIn("<script>", site.get(page.link("the migration failed")).text("devices"))
        self.assertEqual(len(site.get(site.get(page.link("has not reported")).link("Next")).rows("devices")), 11)
        self.assertEqual(site.get("/devices?find=tap-done").rows()[0]["Revision"], "glass")
        done = site.get("/device?name=tap-done")
        self.assertEqual(done.facts()["Revision"], "glass at the target")
        self.assertNotIn("rollout_failed", dict(done.needs()))

        [skip] = [code.text for code in page.tree.iter("code") if "--skip" in code.text]
        self.good(*skip.split()[1:])
        self.assertNotIn("rollout_failed", dict(site.get("/").needs()))
        self.good("rollout", "pause", "--reason", "match day")
        self.assertRegex(dict(site.get("/").needs())["rollout_paused"], "match day.*rollout resume$")

        self.assertIn("rollout rollback", page.text("needs"))
        self.good("rollout", "rollback", "--taps-updated")
        device = Sender(self.stage.central, "tap-done")
        at_glass = {"head": "glass", "chain_digest": self.sql("SELECT chain_digest FROM tapline.user_revision")[0][0]}
        attempt = send_report(device, **at_glass)["order"]["attempt"]
        send_report(device, **at_glass, outcome={"attempt": attempt, "state": "failed"})
        self.assertRegex(dict(site.get("/").needs())["rollout_failed"], "--skip tap-done$", "no second rollback")

        self.sql(f"REVOKE ALL ON tapline.user_revision, tapline.user_journal_minimum FROM {PAGE_ROLE}")
        self.assertIn("Rollout", dict(site.get("/").needs())["unread"])

    def test_the_metrics_label_a_limited_number_of_revisions(self):
        furnish(self.stage.cluster, 251)
        self.sql("INSERT INTO tapline.journal_report (journal_id, epoch, head, reported_at)"
                 " SELECT journal_id, 1, controller, reported_at FROM tapline.journal")
        site, series = self.serve_and_scrape()
        self.assertEqual(sum(line.startswith("tapline_revision_devices") for line in series), 250)
        self.assertEqual(sum("Revision" in row for row in site.get("/").rows("rollout")), 50)


if __name__ == "__main__":
    unittest.main(verbosity=2)
