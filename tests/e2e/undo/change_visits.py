"""A restore of a bar with visits and authorisations, while taps pour: each pour is charged once, nothing stays open."""
# ctest: busy pg18

import unittest

from lab import sql as journal_sql, wait_until
from lab.carry_case import BACK, CarryCase
from lab.change_case import revision
from lab.long_run import only_long
from lab.visits import AUTHORISE, DOWN, OPEN, UP

DAILY_TABLES = """
CREATE TABLE shifts (
    id uuid PRIMARY KEY, status text NOT NULL, opened_at timestamptz DEFAULT now(), closed_at timestamptz);
CREATE UNIQUE INDEX uq_shifts_one_open ON shifts (status) WHERE status = 'open';
CREATE TABLE shift_reports (report_id uuid PRIMARY KEY, shift_id uuid NOT NULL REFERENCES shifts, payload json);
CREATE TABLE lost_cards (id uuid PRIMARY KEY, card_uid text UNIQUE, visit_id uuid REFERENCES visits);
CREATE TABLE non_sale_flows (non_sale_flow_id uuid PRIMARY KEY, keg_id uuid REFERENCES kegs,
    accounted_volume_ml integer NOT NULL, created_at timestamptz NOT NULL DEFAULT now());
"""
# A shift ends and the next begins. Each keg's flows grow by 5 ml, and it gets another one.
DAILY_WORK = """
INSERT INTO shift_reports SELECT gen_random_uuid(), id, '{}' FROM shifts WHERE status = 'open';
UPDATE shifts SET status = 'closed', closed_at = now() WHERE status = 'open';
INSERT INTO shifts VALUES (gen_random_uuid(), 'open');
INSERT INTO lost_cards SELECT gen_random_uuid(), random(), visit_id FROM visits LIMIT 1;
INSERT INTO non_sale_flows SELECT gen_random_uuid(), keg_id, 0 FROM kegs;
UPDATE non_sale_flows SET accounted_volume_ml = accounted_volume_ml + 5;
UPDATE kegs k SET current_volume_ml = current_volume_ml
    - 5 * (SELECT count(*) FROM non_sale_flows f WHERE f.keg_id = k.keg_id);
"""
LEFT_OPEN = """SELECT (SELECT count(*) FROM pours WHERE sync_status = 'pending_sync'),
    (SELECT count(*) FROM visits WHERE active_tap_id IS NOT NULL),
    (SELECT count(*) FROM taps WHERE status = 'processing_sync')"""


class Visits(CarryCase):
    def pour(self, count, **options):
        """Authorisations are rows of pours, too, so receipts are counted."""
        receipts = "SELECT count(*) FROM tapline.receipt"
        before = self.stage.cluster.one(receipts)
        self.stage.add_tap(self.journal, 1, count=count, rate=500, **options).run()
        wait_until(lambda: self.stage.cluster.one(receipts) == before + count, 90, "pours are settled")

    def authorise(self):
        ((card,),) = self.stage.cluster.rows(AUTHORISE)
        return card

    def open_the_bar(self, up=UP):
        sql = self.stage.cluster.rows
        self.commit(**{"0012_visits": revision("0012_visits", "0001_m1_baseline", up, DOWN)})
        self.good("upgrade", "--dir", self.files, "--lineage", "app")
        sql(OPEN)
        self.stage.add_agent(self.stage.new_journal(), "bar-1").start()
        # It knows the clock of those pours only that are written after its start.
        wait_until(lambda: sql("SELECT 1 FROM tapline.journal"), 30, "the agent has said hello")

    def change_by(self, up, down):
        self.commit(more=revision("more", "0012_visits", up, down))
        self.prepared()
        code, said, errors = self.run_it()
        self.assertEqual(code, 0, f"{said}\n{errors}")

    def test_a_pour_whose_booking_by_hand_stays_behind_is_charged_after_the_restore(self):
        sql = self.stage.cluster.rows
        self.open_the_bar()
        self.change_by("CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;")
        self.agent.stop()
        self.stage.add_tap(self.journal, 1, count=1, cards=[self.authorise()]).run()
        ((short_id,),) = journal_sql(self.journal, "SELECT short_id FROM pours")
        sql("UPDATE pours SET sync_status = 'reconciled', is_manual_reconcile = true, volume_ml = 1,"
            " amount_charged = 1, short_id = %s", (short_id,))
        self.agent.start()
        wait_until(lambda: sql("SELECT cursor FROM tapline.cursor") == [(1,)], 90, "central has it")
        self.assertEqual(sql("SELECT count(*) FROM tapline.receipt"), [(0,)])
        self.good(*BACK, "--lose", "public.pours")
        self.agent.stop()
        self.agent.start()
        wait_until(lambda: sql("SELECT count(*) FROM tapline.receipt") == [(1,)], 90, "it is charged")
        self.balanced()

    def test_a_restore_loses_no_visit_and_charges_each_pour_once(self):
        sql = self.stage.cluster.rows
        self.open_the_bar()
        self.pour(10, cards=[self.authorise()])
        self.assertEqual(sql(LEFT_OPEN), [(0, 0, 0)])
        self.commit(more=revision("more", "0012_visits", "CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;"))
        card = self.authorise()
        self.prepared()
        code, said, errors = self.run_it()
        self.assertEqual(code, 0, f"{said}\n{errors}")
        # Since the backup: pours, one of them authorised; a visit that ended, and the next one of its card.
        self.pour(10, cards=[card])
        one = "(SELECT min(visit_id::text)::uuid FROM visits)"
        sql(f"UPDATE visits SET status = 'closed', closed_at = now() WHERE visit_id = {one}")
        sql(OPEN)
        card = self.authorise()
        visits = sql("SELECT visit_id::text, status FROM visits ORDER BY 1")
        said = self.good(*BACK)
        self.assertEqual(said["carried"]["pours"], 10, said)
        self.assertEqual(sql("SELECT visit_id::text, status FROM visits ORDER BY 1"), visits)
        self.pour(5, cards=[card])
        wait_until(lambda: sql(LEFT_OPEN) == [(0, 0, 0)], 10, lambda: f"open: {sql(LEFT_OPEN)}")
        whole = "SELECT count(*) FROM pours WHERE sync_status = 'synced' AND visit_id IS NOT NULL"
        self.assertEqual(sql(whole), [(25,)])
        self.balanced()

    @only_long("change_visits.a_restore_loses_no_visit_and_charges_each_pour_once")
    def test_a_restore_keeps_shifts_reports_lost_cards_and_flows(self):
        sql = self.stage.cluster.rows
        self.open_the_bar(UP + DAILY_TABLES)
        sql(DAILY_WORK)
        self.change_by("CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;")
        self.pour(3)
        sql("INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)"
            " SELECT gen_random_uuid(), beverage_id, 900, 900, 1, 'full' FROM beverages")
        sql(DAILY_WORK)
        queries = ["TABLE shifts", "TABLE shift_reports", "TABLE lost_cards", "TABLE non_sale_flows",
                   "SELECT keg_id, current_volume_ml FROM kegs"]
        before = [sql(query + " ORDER BY 1") for query in queries]
        self.good(*BACK)
        self.assertEqual([sql(query + " ORDER BY 1") for query in queries], before)
        self.good("reconcile")

    def test_a_restore_names_no_column_that_settling_filled_and_brings_no_lock_back(self):
        sql = self.stage.cluster.rows
        self.open_the_bar(UP.replace(", ADD duration_ms integer", ""))
        card = self.authorise()
        self.change_by("ALTER TABLE pours ADD duration_ms integer;\n"
                       "UPDATE visits SET closed_at = NULL WHERE visit_id = '00000000-0000-4000-8000-000000000000';",
                       "ALTER TABLE pours DROP duration_ms;")
        self.pour(3, cards=[card])
        self.assertEqual(sql("SELECT count(duration_ms) FROM pours"), [(3,)])
        self.good(*BACK)
        self.assertEqual(sql(LEFT_OPEN), [(0, 0, 0)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
