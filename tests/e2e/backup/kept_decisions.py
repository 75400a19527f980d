"""What people decided in tapline survives a restore by `rebuild` or by another tool, and any restore is noticed."""

import os
import shutil
import unittest
from pathlib import Path

from lab import unmarked, wait_until
from lab.backend import write_pour
from lab.change_case import WORD, ChangeCase

CHARGES = "SELECT volume_ml, amount_charged > 0 FROM pours ORDER BY 1"
STATE = """SELECT (SELECT array_agg(name) FROM tapline.page_account), (SELECT count(*) FROM tapline.write_off),
    (SELECT status FROM tapline.controller WHERE name = 'stolen'), (SELECT count(*) > 0 FROM tapline.erasure)"""


class KeptDecisions(ChangeCase):
    STAGE = {"tls": True, "spellings": ("lower",), "cards_per_guest": 1}

    def setUp(self):
        super().setUp()
        stage = self.stage
        self.rows = stage.cluster.rows
        stage.central.stop()
        with open(stage.path("central.toml"), "a", encoding="utf-8") as file:
            file.write(f'[backup]\ndir = "{stage.path("backups")}"\n')
        stage.central.start().wait_ready()
        Path(stage.path("database_url")).write_text(stage.database_url)
        self.card, self.other_card = list(stage.bar.cards)[:2]
        self.near, self.away = (
            stage.add_agent(stage.new_journal(), name, state_dir=stage.enroll(name), retry_cap_ms=500).start()
            for name in ("near", "away"))

    def pour(self, agent, volume_ml, card=None):
        row = write_pour(agent.journals[0], card or self.card, volume_ml, price_cents=None)
        wait_until(lambda: not unmarked(agent.journals[0]), 30, agent.log_tail)
        return row["client_tx_id"]

    def decide(self, *words):
        self.good(*words, "--reason", "decided", "--yes")

    def enroll_again(self, name):
        shutil.rmtree(self.stage.path(f"{name}.state"))
        self.stage.enroll(name)

    def decide_around_a_backup(self):
        """Returns the guests' balances."""
        self.stage.enroll("stolen")
        self.rows("INSERT INTO tapline.page_account (name, role, form_key)"
                  " VALUES ('ann', 'see', ''), ('bo', 'see', '')")
        old = self.pour(self.near, 100)
        self.pour(self.near, 150, self.other_card)
        self.backup = self.good("backup", "take")["backup"]
        self.decide("pours", "void", old)
        self.decide("pours", "amend", self.pour(self.near, 200), "--volume", "250")
        self.decide("pours", "void", self.pour(self.away, 300))
        self.pour(self.near, 400, "0badcafe")
        self.decide("quarantine", "write-off", str(self.rows("SELECT quarantine_id FROM tapline.quarantine")[0][0]))
        self.decide("devices", "revoke", "stolen")
        self.good("people", "remove", "bo")
        [(guest,)] = self.rows("SELECT guest_id::text FROM cards WHERE card_uid = %s", (self.other_card,))
        self.decide("erase", "--guest", guest)
        self.away.stop()
        return self.rows("SELECT guest_id, balance FROM guests ORDER BY 1")

    def finish_and_compare(self, balances):
        wait_until(lambda: self.good("gap")["gap"], 60, "the gap is noticed")
        wait_until(lambda: self.rows("TABLE tapline.write_off"), 60, "the write-off is repeated")
        self.assertRegex(str(self.good("gap")["lost_decisions"]), "correction of pour 1 of away")
        self.good("gap", "close", "--rest", "entered", "--yes")
        self.assertNotEqual(self.good("backup", "list")["backups"][0]["backup"], self.backup)
        self.away.start()
        wait_until(lambda: self.rows(CHARGES) == [(0, False), (0, False), (150, True), (250, True)], 60,
                   lambda: str(self.rows(CHARGES)))
        self.assertEqual(self.rows(STATE), [(["ann"], 1, "revoked", True)])
        self.assertEqual(self.rows("SELECT guest_id, balance FROM guests ORDER BY 1"), balances)
        self.assertEqual(self.rows("SELECT count(*) FROM tapline.gap"), [(1,)])
        self.good("reconcile")

    def test_rebuild_sets_a_database_without_its_table_aside(self):
        balances = self.decide_around_a_backup()
        self.rows("UPDATE guests SET balance = balance + 50")
        self.rows("DROP TABLE pours CASCADE")
        self.assertIn("tapline-central rebuild", self.start("status").stdout)
        self.refused("not_confirmed", "rebuild")
        self.assertEqual(self.verb("rebuild", "--confirm", WORD, env={"TAPLINE_TEST_STOP_AT": "swap.between"})[0], -9)
        for _ in range(2):
            self.good("rebuild", "--confirm", WORD)
        self.assertEqual(self.rows("SELECT datname FROM pg_database WHERE datname ~ 'damaged'"), [("bar_damaged",)])
        self.assertRegex(str(self.good("gap")["lost_changes"]), "balance of .* rose by 50.00")
        self.finish_and_compare(balances)

    def test_another_tool_restores_a_dropped_database(self):
        balances = self.decide_around_a_backup()
        self.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.assertIn("tapline-central rebuild", self.verb("status")[1]["error"]["hint"])
        self.stage.central.stop()
        self.stage.cluster.create_database("bar")
        dump = self.stage.path(f"backups/{self.backup}.dump")
        self.assertEqual(os.spawnlp(os.P_WAIT, "pg_restore", "pg_restore", "-d", self.stage.database_url, dump), 0)
        self.stage.central.start().wait_ready()
        self.finish_and_compare(balances)

    def test_decisions_made_while_central_is_down_survive_an_erasure_and_a_second_mistake(self):
        moved, voided = self.pour(self.near, 100), self.pour(self.near, 200)
        self.rows("UPDATE guests SET balance = balance + 1")
        self.good("backup", "take")
        self.stage.central.stop()
        [(guest,)] = self.rows("SELECT guest_id::text FROM cards WHERE card_uid = %s", (self.other_card,))
        self.decide("pours", "amend", moved, "--guest", guest)
        self.decide("erase", "--guest", guest)
        self.decide("pours", "void", voided)
        balances = self.rows("SELECT guest_id, balance FROM guests ORDER BY 1")
        for _ in range(2):
            self.rows("DROP TABLE transactions")
            self.good("rebuild", "--confirm", WORD)
            self.assertEqual(self.rows("SELECT guest_id, balance FROM guests ORDER BY 1"), balances)
        self.rows("TABLE transactions")
        self.assertEqual(self.good("gap")["lost_changes"], [])

    def test_a_device_that_enrolled_again_after_its_revocation_is_named(self):
        self.good("backup", "take")
        self.decide("devices", "revoke", "away")
        self.enroll_again("away")
        self.decide("devices", "revoke", "near")
        self.good("rebuild", "--confirm", WORD)
        [advice] = self.good("gap")["lost_decisions"]
        self.assertIn("devices enroll away", advice)
        self.enroll_again("away")
        wait_until(lambda: not self.good("gap")["lost_decisions"], 60, "the new enrolment ends it")

    def test_a_snapshot_that_lost_no_pour_opens_a_gap_and_a_crash_does_not(self):
        cluster = self.stage.cluster

        def wait_for_hellos():
            [(count,)] = self.rows("SELECT max(hellos) FROM tapline.journal")
            wait_until(lambda: self.rows("SELECT min(hellos) > %s FROM tapline.journal", (count,))[0][0], 60, "hellos")

        self.pour(self.near, 100)
        self.pour(self.away, 100)
        wait_for_hellos()
        cluster.sigkill()
        shutil.copytree(cluster.data, self.stage.path("snapshot"))
        cluster.start()
        wait_for_hellos()
        wait_for_hellos()
        self.assertEqual(self.rows("TABLE tapline.gap"), [])
        cluster.halt()
        owner = Path(cluster.data).owner()
        shutil.rmtree(cluster.data)
        shutil.move(self.stage.path("snapshot"), cluster.data)
        for file in (cluster.data, *Path(cluster.data).rglob("*")):
            shutil.chown(file, owner)
        cluster.start()
        wait_until(lambda: self.rows("SELECT cause FROM tapline.gap") == [("device",)], 60, "a Pi reveals the gap")


if __name__ == "__main__":
    unittest.main(verbosity=2)
