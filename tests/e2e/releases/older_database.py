"""A database at t0009_page, with pours and quarantine, works as it is and after an upgrade under load."""

import unittest

from lab import Stage, wait_until
from lab.programs import run_command

WHY = ("--reason", "asked the guest")
RECEIPTS = "SELECT pour_id, guest_id, keg_id, amount, flags, settled_at FROM tapline.receipt WHERE seq <= 13 ORDER BY 1"


def gateway_at_t0009(stage):
    stage.verb("downgrade", "t0009_page")
    return stage.as_gateway_role()


class OlderDatabase(unittest.TestCase):
    def pour(self, count, **options):
        self.stage.add_tap(self.stage.journals[0], 1, count=count, rate=500, **options).start()
        self.stage.finish_taps()
        self.stage.wait_quiet()

    def pour_on(self):
        before = self.stage.settled()
        wait_until(lambda: self.stage.settled() > before + 5, 90, "more pours are settled")

    def test_it_settles_and_resolves_before_during_and_after_the_upgrade(self):
        stage = self.stage = self.enterContext(Stage(central_url=gateway_at_t0009))
        sql = stage.cluster.rows
        guest = next(iter(stage.bar.balances))
        sql("INSERT INTO cards (card_uid, status) VALUES ('feedbeef', 'active')")
        stage.add_agent(stage.new_journal(), "bar-1").start()
        self.pour(10)
        self.pour(3, cards=["feedbeef"])
        self.assertIsNotNone(stage.verb("quarantine", "show", "1")["amount"])
        stage.verb("quarantine", "resolve", "1", "--guest", guest, *WHY)
        refused = run_command("tapline-central", ["quarantine", "write-off", "2", *WHY, "--json"],
                              env={"DATABASE_URL": stage.database_url})
        self.assertEqual((refused.returncode, "behind_head" in refused.stdout), (3, True), refused)
        self.assertEqual(stage.verb("fleet")["wrong_clocks"], [])
        stage.verb("reconcile")
        receipts = sql(RECEIPTS)

        stage.add_tap(stage.journals[0], 1, rate=50).start()
        self.pour_on()
        stage.verb("upgrade")
        self.pour_on()
        stage.verb("grants", "--gateway-role", Stage.GATEWAY_ROLE)
        self.pour_on()
        stage.finish_taps()
        stage.wait_quiet()
        self.assertEqual(sql(RECEIPTS), receipts)
        # Central reports its state on a timer, so one report may fall between `upgrade` and `grants`.
        denied = [line for line in stage.central.log_text().splitlines() if "permission denied" in line]
        self.assertEqual([line for line in denied if "can't report its state" not in line], [])

        stage.verb("quarantine", "write-off", "2", *WHY)
        stage.verb("quarantine", "resolve", "3", "--guest", guest, *WHY)
        stage.verb("pours", "void", str(receipts[0][0]), *WHY, "--yes")
        self.assertEqual(sql("SELECT count(*) FROM tapline.correction"), [(1,)])
        self.assertEqual(stage.verb("quarantine", "list")["quarantine"], [])
        self.assertEqual(stage.verb("check")["findings"], [])
        stage.verb("reconcile")


if __name__ == "__main__":
    unittest.main(verbosity=2)
