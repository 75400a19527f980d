"""Reports read the rows that they report on, and not the bar's whole past. PostgreSQL counts the rows."""

import json
import unittest

from lab import Cluster, run_command
from lab.past_trade import TIME_INDEXES, days_ago, fill
from lab.waiting import wait_until

OTHER_CLIENTS = "SELECT count(*) FROM pg_stat_activity WHERE datname = 'bar' AND pid <> pg_backend_pid()"
SHARES_READ = """
SELECT t.relname, (t.seq_tup_read + t.idx_tup_fetch) / c.reltuples
FROM pg_stat_user_tables t JOIN pg_class c ON c.oid = t.relid WHERE c.reltuples > 0
"""
# From the bar's revision 0009 on, poured_at may be days after the receipt's time.
SHIFT_ROWS = "UPDATE pours SET poured_at = poured_at + interval '24 hours' WHERE tap_id = 1 AND poured_at > %s"
DAY_BY_TAP = """
SELECT p.tap_id, count(*), sum(p.volume_ml), sum(r.volume_ml) FROM pours p LEFT JOIN tapline.receipt r USING (pour_id)
WHERE (coalesce(r.corrected_at, p.poured_at) AT TIME ZONE 'UTC')::date = %s GROUP BY 1 ORDER BY 1
"""


class ReportCost(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.cluster.create_database()
        cls.central("upgrade")
        fill(cls.cluster, days=250, daily_pours=200, guests=21)
        cls.cluster.rows(SHIFT_ROWS, (days_ago(5),))
        for statement in TIME_INDEXES:
            cls.cluster.rows(statement)

    @classmethod
    def central(cls, *arguments):
        done = run_command("tapline-central", [*arguments, "--json"], env={"DATABASE_URL": cls.cluster.url()})
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def shares_read(self):
        # A backend reports its counts before it leaves pg_stat_activity.
        wait_until(lambda: self.cluster.one(OTHER_CLIENTS) == 0, 30, "all other sessions end")
        return dict(self.cluster.rows(SHARES_READ))

    def assert_reads_little(self, tables, *arguments):
        """All statements together read less of each table than a single scan would."""
        before = self.shares_read()
        report = self.central(*arguments)
        after = self.shares_read()
        for table in tables:
            self.assertTrue(0 < after[table] - before[table] < 0.95, f"{table}: {after[table] - before[table]:.0%}")
        return report

    def test_a_day_has_its_late_untimed_and_own_pours_and_reads_no_other_days(self):
        for day in (days_ago(3), days_ago(100)):
            taps = self.assert_reads_little(["pours", "receipt", "quarantine"], "reconcile", "--day", day)["taps"]
            found = [(tap["tap_id"], tap["rows"], tap["volume_ml"], tap["receipts"]["volume_ml"]) for tap in taps]
            self.assertEqual(found, self.cluster.rows(DAY_BY_TAP, (day,)))

    def test_reconcile_reads_no_closed_period(self):
        self.central("period", "close", "--before", days_ago(2), "--reason", "test")
        self.assert_reads_little(["pours", "receipt", "transactions", "balance_change"], "reconcile")

    def test_fleet_and_quarantine_read_neither_old_receipts_nor_dismissed_pours(self):
        self.assert_reads_little(["receipt", "quarantine"], "devices")
        self.assert_reads_little(["quarantine"], "quarantine", "list")
        self.assert_reads_little(["quarantine_decision"], "quarantine", "show", "1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
