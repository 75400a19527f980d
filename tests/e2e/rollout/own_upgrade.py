"""`deploy` brings tapline's own schema to head without a checkout, and a central that is too early waits for it."""
# ctest: quick

import os
import re
import unittest

from lab import Stage, Systemd, wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision

OWN_REVISION = "SELECT version_num FROM tapline.alembic_version"


class OwnUpgrade(ChangeCase):
    STAGE = {"central_url": Stage.as_gateway_role}
    SETTINGS = ""  # A team, which has named no contacts.

    def setUp(self):
        super().setUp()
        self.central, self.cluster = self.stage.central, self.stage.cluster
        self.head = self.cluster.one(OWN_REVISION)

    def fall_behind(self):
        self.good("downgrade", "t0022_bookings", "--lineage", "tapline")
        self.good("environment", "production")

    def wait_until_it_waits(self):
        wait_until(lambda: "no pour is settled" in self.central.log_text(), 30, self.central.log_tail)
        self.assertTrue(self.central.running)
        self.assertFalse(self.central.ready())

    def test_an_early_central_waits_and_one_persons_word_ends_that(self):
        self.commit(aaaa=MORE)
        self.good("upgrade", "--dir", self.files)
        self.central.stop()
        self.fall_behind()
        systemd = Systemd(self.stage.directory)
        self.central.start(**systemd.environment())
        self.wait_until_it_waits()
        wait_until(lambda: systemd.all("READY=1") and len(systemd.all("WATCHDOG=1")) > 1, 30, "systemd is told")
        agent = self.stage.add_agent(self.stage.new_journal()).start()
        self.stage.add_tap(agent.journals[0], 1, count=20, rate=200).start()
        self.stage.finish_taps()
        code, status, _ = self.verb("status")
        self.assertNotEqual(code, 0)
        self.assertIn("tapline-central deploy", str(status["problems"]))
        self.assertIn("tapline-central deploy", self.refused("behind_head", "pours", "list")["hint"])
        self.commit(bbbb=revision("bbbb", "aaaa", "CREATE TABLE mugs (id int);", "DROP TABLE mugs;"))
        self.refused("behind_head", "change", "apply", "--dir", self.files, "--confirm", WORD)
        self.assertEqual(self.good("deploy", "--dry-run")["not_rehearsed"], [self.head])
        self.refused("not_confirmed", "deploy")
        self.assertEqual(self.cluster.one(OWN_REVISION), "t0022_bookings")

        pid = self.central.pid
        self.assertIn(self.head, self.good("deploy", "--confirm", WORD, "--spread", "0")["changed"][0])
        self.assertEqual((self.cluster.one(OWN_REVISION), self.heads()), (self.head, ["aaaa"]))
        events = [event["event"] for event in self.good("change", "report")["events"]]
        self.assertLessEqual({"rehearsed", "backup", "closed"}, set(events))
        self.central.wait_ready()
        self.stage.wait_quiet()
        self.assertTrue(self.stage.compare()["ok"])
        self.assertEqual(self.central.pid, pid)
        self.assertNotIn("permission denied", self.central.log_text())
        self.assertEqual(self.good("deploy")["changed"], [])
        self.assertEqual(os.listdir(self.stage.path("changes")).count("c0002"), 0)
        self.assertEqual(self.good("check", "--dir", self.files, "--lineage", "tapline")["findings"], [])

    def test_drift_is_accepted_without_a_checkout_and_the_utc_mode_ends_only_at_the_word(self):
        self.commit(aaaa=MORE)
        self.good("upgrade", "--dir", self.files)
        self.central.stop()
        self.fall_behind()
        self.cluster.rows("CREATE INDEX by_hand ON tapline.receipt (amount);"
                          "ALTER DATABASE bar SET timezone = 'Europe/Berlin';"
                          "DELETE FROM tapline.revision_log WHERE lineage = 'sql_settings'")
        deploy = ("deploy", "--end-utc-mode", "--spread", "0")
        code, _, errors = self.verb(*deploy, "--confirm", WORD)
        self.assertEqual(code, 3, errors)
        accept = ("--accept", re.search(r"\bindex \S*by_hand", errors)[0] + "=for a report")
        self.refused("not_confirmed", *deploy, *accept)
        self.assertEqual(self.cluster.rows("SELECT FROM tapline.revision_log WHERE lineage = 'sql_settings'"), [])
        self.good(*deploy, *accept, "--confirm", WORD)
        self.good("pours", "list")
        self.cluster.rows("DELETE FROM tapline.revision_log WHERE lineage = 'sql_settings'")
        self.refused("not_confirmed", *deploy)
        self.refused("behind_head", "pours", "list")
        self.assertIn("then settles nothing", self.verb("change", "undo", "--dry-run")[2])

    def test_a_running_central_stops_listening_on_an_older_schema_and_ends_at_a_signal(self):
        self.fall_behind()
        self.wait_until_it_waits()
        self.central.process.terminate()
        self.assertEqual(self.central.wait(30), 0)

    def test_stale_grants_are_renewed_without_a_change(self):
        self.central.stop()
        self.good("environment", "production")
        self.cluster.rows(f"REVOKE ALL ON tapline.gap FROM {Stage.GATEWAY_ROLE}")
        self.central.start()
        self.wait_until_it_waits()
        self.assertIn("tapline-central deploy", str(self.verb("status")[1]["problems"]))
        self.assertIn(f"renews the grants of {Stage.GATEWAY_ROLE}", self.verb("deploy", "--dry-run")[2])
        self.assertEqual(self.good("deploy")["changed"], [f"It has renewed the grants of {Stage.GATEWAY_ROLE}."])
        self.central.wait_ready()

    def test_an_empty_database_gets_both_lineages(self):
        self.commit(aaaa=MORE)
        empty = {"DATABASE_URL": self.cluster.create_database("empty")}
        self.refused("behind_head", "pours", "list", env=empty)
        self.assertEqual(self.good("deploy", "--dir", self.files, env=empty)["outcome"], "done")
        self.assertEqual(self.cluster.one(OWN_REVISION, database="empty"), self.head)

    def test_central_starts_on_the_next_releases_schema(self):
        self.central.stop()
        self.cluster.rows("ALTER TABLE tapline.receipt ADD later int")
        self.cluster.rows("UPDATE tapline.alembic_version SET version_num = 't0999_next'")
        self.central.start().wait_ready()
        agent = self.stage.add_agent(self.stage.new_journal()).start()
        self.stage.add_tap(agent.journals[0], 1, count=5, rate=200).start()
        self.stage.finish_taps()
        self.stage.wait_quiet()
        self.assertTrue(self.stage.compare()["ok"])
        self.assertEqual(len(self.good("pours", "list")["pours"]), 5)


if __name__ == "__main__":
    unittest.main()
