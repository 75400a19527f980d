"""A rollback carries corrections, write-offs and other decisions over, or lists them as losses."""
# ctest: busy pg18

import unittest

from lab import wait_until
from lab.carry_case import BACK, CarryCase
from lab.kept import begins_with
from lab.long_run import only_long

WHY = ("--reason", "asked the guest")
SHORTER = "change_decisions.decisions_are_carried_over_and_a_closed_period_is_listed"
STATE = [
    "SELECT guest_id, balance FROM guests",
    "SELECT keg_id, current_volume_ml FROM kegs",
    "SELECT * FROM pours",
    *(f"SELECT * FROM tapline.{table}" for table in ("receipt", "correction", "write_off", "flag_seen", "quarantine")),
]
ACCESS = [
    "SELECT * FROM tapline.maintainer ORDER BY 1",
    "SELECT rolname, has_schema_privilege(oid, 'tapline', 'USAGE'),"
    " has_table_privilege(oid, 'alembic_version', 'UPDATE') FROM pg_roles ORDER BY 1",
]
STORE_RULES = ("INSERT INTO tapline.settling_rules (name, body)"
               " VALUES ('{0}', $r$-- Rules: {0}\n-- Based On: bar_0001\n$r$);")


class Decisions(CarryCase):
    def correct(self, command, seq, *values):
        pour = self.stage.cluster.one("SELECT pour_id::text FROM tapline.receipt WHERE seq = %s", (seq,))
        self.good("pours", command, pour, *values, *WHY, "--yes")

    def decide(self):
        """Pours 1 to 10 are in the backup. The decisions involve old and new pours, guests and kegs."""
        self.guest = self.new_guest("feedbeef", balance=0)
        self.keg = self.stage.cluster.one(
            "INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)"
            " SELECT gen_random_uuid(), beverage_id, 9000, 9000, 1, 'full' FROM kegs LIMIT 1 RETURNING keg_id::text")
        self.pour(3, cards=["feedbeef"])
        self.pour(2, cards=["aaaabbbb"])
        self.correct("void", 1)
        self.correct("amend", 2, "--guest", self.guest, "--keg", self.keg)
        self.correct("amend", 2, "--volume", "7")
        self.correct("amend", 11, "--guest", next(iter(self.stage.bar.balances)))
        self.good("quarantine", "write-off", "1", *WHY)
        self.good("quarantine", "write-off", "2", "--keg", self.keg, *WHY)
        self.good("pours", "seen", "--all")

    def rows(self):
        return [self.stage.cluster.rows(f"SELECT t::text FROM ({query}) t ORDER BY 1") for query in STATE]

    def losses(self, *options):
        message = self.refused("would_be_lost", *BACK, *options)["message"]
        return [each.split(" (")[0] for each in message.split(": ", 1)[1].split("; ")]

    def accept(self, losses, *options):
        self.good(*BACK, *options, *(word for name in losses for word in ("--lose", name)))

    def archive(self):
        """A receipt stays if it has an unseen flag, or if its pour is dated after the period."""
        self.good("pours", "seen", "--all")
        wait_until(lambda: self.stage.cluster.one("SELECT max(poured_at) < now() FROM pours"), 60, "the pours are past")
        self.good("archive", "--before", self.now(), *WHY)
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.receipt"), 0)

    def now(self):
        return self.stage.cluster.one("SELECT now()::text")

    def test_withdrawn_access_and_used_numbers_stay_so_and_stored_rules_are_listed(self):
        cluster = self.stage.cluster
        cluster.rows("CREATE ROLE contractor LOGIN; CREATE ROLE successor LOGIN; CREATE ROLE old_gateway LOGIN")
        self.good("maintainers", "add", "contractor")
        self.good("grants", "--gateway-role", "old_gateway")
        self.is_backed_up()
        self.changed(STORE_RULES.format("of_change"), "DELETE FROM tapline.settling_rules WHERE name = 'of_change';")
        self.good("maintainers", "add", "successor")
        self.good("maintainers", "remove", "contractor", *WHY)
        cluster.rows("DELETE FROM tapline.granted_role")  # as `grants --revoke` does outside production
        cluster.rows(STORE_RULES.format("by_hand") + "SELECT setval('taps_tap_id_seq', 700)")
        before = [cluster.rows(query) for query in ACCESS]
        self.assertRegex(self.refused("would_be_lost", *BACK)["message"], r"revocations .*old_gateway.*rules \(1 made")
        self.accept(["revocations", "rules"])
        self.assertEqual([cluster.rows(query) for query in ACCESS], before)
        self.assertEqual(cluster.one("SELECT count(*) FROM tapline.settling_rules"), 0)
        self.assertEqual(cluster.one("SELECT nextval('taps_tap_id_seq')"), 701)

    @begins_with(CarryCase.more_is_done)
    def test_decisions_are_carried_over_and_a_closed_period_is_listed(self):
        self.decide()
        self.good("period", "close", "--before", self.now(), *WHY)
        before = self.rows()
        self.assertTrue(all(before))
        self.assertEqual(self.losses(), ["periods"])
        self.accept(["periods"])
        self.assertEqual(self.rows(), before)
        self.good("reconcile")

    def check_decisions_are_lost(self, *options):
        losses = self.losses(*options)
        self.assertEqual(losses, ["quarantine", "corrections", "write-offs"])
        self.accept(losses, *options)
        wait_until(lambda: self.stage.settled() == 15, 90, "the pours are resent")
        self.assertEqual(len(self.good("quarantine", "list")["quarantine"]), 2)
        self.good("reconcile")

    @only_long(SHORTER)
    @begins_with(CarryCase.more_is_done)
    def test_decisions_about_resent_pours_are_listed(self):
        self.decide()
        self.check_decisions_are_lost("--charge-again")
        self.assertEqual(self.stage.cluster.rows("SELECT seq FROM tapline.correction ORDER BY 1"), [(1,), (2,), (2,)])

    @only_long(SHORTER)
    @begins_with(CarryCase.more_is_done)
    def test_an_archive_is_listed(self):
        self.archive()
        _, said, errors = self.verb(*BACK)
        self.assertIn("--lose periods --lose archives", said["error"]["hint"])
        self.assertRegex(errors, "guests.balance: receipts were archived .* commented out")

    @only_long(SHORTER)
    @begins_with(CarryCase.more_is_done)
    def test_an_archive_of_pours_that_the_backup_lacks_prevents_the_restore(self):
        self.pour(1)
        self.archive()
        self.refused("archived_since_backup", *BACK)


if __name__ == "__main__":
    unittest.main(verbosity=2)
