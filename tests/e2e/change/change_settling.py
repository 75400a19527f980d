"""A change of the bar's schema runs only where pours can be settled after it, into all that the bar counts on."""
# ctest: busy pg18

import re
import unittest

from lab import wait_until
from lab.change_case import ChangeCase, revision
from lab.programs import ROOT

VISITS = """
CREATE TABLE visits (
    visit_id uuid PRIMARY KEY, guest_id uuid NOT NULL REFERENCES guests, card_uid varchar(50) REFERENCES cards,
    status varchar(20) NOT NULL, opened_at timestamptz NOT NULL, closed_at timestamptz, active_tap_id integer);
ALTER TABLE pours ADD visit_id uuid;
INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at)
SELECT gen_random_uuid(), guest_id, card_uid, 'active', now() - interval '1 day' FROM cards WHERE guest_id IS NOT NULL;
"""
NO_VISITS = "ALTER TABLE pours DROP visit_id; DROP TABLE visits;"
TILL = """ALTER TABLE pours ADD till text NOT NULL DEFAULT 'x';
-- tapline: allow breaks_clients: nobody but settling writes pours here
ALTER TABLE pours ALTER till DROP DEFAULT;
"""


def rules(name, more):
    return f"INSERT INTO tapline.settling_rules (name, body) VALUES ('{name}', $rules$\n{more}\n$rules$);"


def book():
    """The statement of the first rules."""
    with open(f"{ROOT}/migrations/postgres/rules/bar_0001.sql", encoding="utf-8") as file:
        return re.search(r"-- tapline: book\n(.*?)-- tapline", file.read(), re.DOTALL)[1]


class Settling(ChangeCase):
    def pour(self):
        """Taps that go on, so that there are samples before and pours after."""
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, 1, count=100_000, rate=20).start()
        self.wait("SELECT count(*) FROM tapline.receipt")

    def wait(self, number):
        wait_until(lambda: self.stage.cluster.one(number) > 0, 30, number)

    def planned(self):
        self.good("environment", "production")
        self.good("backup", "take")
        self.good("change", "plan", "--title", "test", "--dir", self.files)

    def test_a_column_that_no_rules_fill_is_refused_at_the_plan_and_runs_with_its_rules(self):
        self.commit(**{"0002_till": revision("0002_till", "0001_m1_baseline", TILL, "ALTER TABLE pours DROP till;")})
        self.pour()
        self.good("environment", "production")
        error = self.refused("no_rules", "change", "plan", "--title", "test", "--dir", self.files)
        self.assertIn("pours.till", error["message"])
        filled = book().replace("price_per_ml_at_pour, poured_at)", "price_per_ml_at_pour, poured_at, till)", 1)
        filled = filled.replace("i.price_per_ml, i.poured_at\n", "i.price_per_ml, i.poured_at, 'tap'\n", 1)
        head = "-- Rules: till\n-- Based On: bar_0001\n-- Needs: pours.till\n-- tapline: book\n"
        brought = rules("till", head + filled)
        self.commit(**{"0002_till": revision(
            "0002_till", "0001_m1_baseline", TILL + brought,
            "DELETE FROM tapline.settling_rules WHERE name = 'till'; ALTER TABLE pours DROP till;")})
        self.prepared()
        code, said, errors = self.run_it()
        self.assertEqual(code, 0, f"{said}\n{errors}")
        self.wait("SELECT count(*) FROM pours WHERE till = 'tap'")
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.quarantine"), 0)
        settling = self.verb("recognise", "--dir", self.files)[1]["settling"]
        self.assertEqual(settling, {"rules": "till", "obstacle": None})
        self.stage.cluster.rows("DELETE FROM tapline.settling_rules")
        self.assertIn("pours.till", self.verb("recognise", "--dir", self.files)[1]["settling"]["obstacle"])

    def test_rules_that_leave_out_the_visit_fail_the_rehearsal(self):
        self.pour()
        head = "-- Rules: old\n-- Based On: bar_0001\n-- Needs: visits.visit_id\n-- tapline: book\n"
        kept = rules("old", head + book())
        for brought, passes in ((kept, False), ("", True)):
            self.commit(**{"0002_visits": revision("0002_visits", "0001_m1_baseline", VISITS + brought, NO_VISITS)})
            self.planned()
            code, said, _ = self.verb("change", "rehearse")
            self.assertEqual(said["passed"], passes, said)
            self.assertEqual(code, 0 if passes else 1)
            if not passes:
                self.assertIn("without their visit", said["replayed"][0]["refused"])
                self.good("change", "abandon", "--reason", "its rules")

    def test_dropping_a_column_that_the_rules_need_or_write_is_refused_at_the_plan(self):
        self.good("environment", "production")
        for column in ("price_per_ml_at_pour", "volume_ml"):
            self.commit(drop=revision("drop", "0001_m1_baseline", f"ALTER TABLE pours DROP {column};", "SELECT 1;"))
            error = self.refused("no_rules", "change", "plan", "--title", "test", "--dir", self.files)
            self.assertEqual(error["message"].count(f"pours.{column}"), 1, error)

    def test_such_rules_fail_also_without_ddl_and_when_all_visits_are_closed(self):
        tables, rows = VISITS.split("INSERT")
        self.commit(**{"0002_visits": revision("0002_visits", "0001_m1_baseline", tables, NO_VISITS)})
        self.good("upgrade", "--dir", self.files, "--lineage", "app")
        self.stage.cluster.rows("INSERT" + rows)
        self.pour()
        self.stage.cluster.rows("UPDATE visits SET status = 'closed', closed_at = now()")
        brought = rules("old", "-- Rules: old\n-- Based On: bar_0002\n-- tapline: book\n" + book())
        gone = "DELETE FROM tapline.settling_rules WHERE name = 'old';"
        self.commit(rules=revision("rules", "0002_visits", brought, gone))
        self.planned()
        code, said, _ = self.verb("change", "rehearse")
        self.assertEqual(code, 1, said)
        self.assertIn("without their visit", said["replayed"][0]["refused"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
