"""Each pour counts for one bar and one business day, and all reports agree on which."""

import csv
import datetime
import signal
import unittest

from lab.carry_case import BACK
from lab.chain import Sender, furnish
from lab.change_case import ChangeCase
from lab.long_run import only_long
from lab.programs import must, run_command

EVER = ("--from", "2025-01-01", "--through", "2099-12-31", "--by", "month")
SHORT = "takings.pours_stay_with_their_bar"


class Takings(ChangeCase):
    STAGE = {"taps": 0, "guests": 0}

    def setUp(self):
        super().setUp()
        self.sql = self.stage.cluster.rows
        furnish(self.stage.cluster, 1)
        self.a, self.b = (Sender(self.stage.central, name) for name in "ab")

    def pour(self, device, ml, utc, **columns):
        device.pour(volume_ml=ml, at=datetime.datetime.fromisoformat(f"2025-{utc}+00:00"), **columns)

    def rows(self, *options):
        return {(row["day"][5:], row["bar"]): row["charged_ml"] for row in self.good("takings", *options)["rows"]}

    def bars(self):
        return {row["bar"]: row["charged_ml"] for row in self.good("takings", *EVER)["bars"]}

    def listed(self, *options):
        return sum(pour["volume_ml"] for pour in self.good("pours", "list", *options)["pours"])

    def reconciled(self, *options):
        return sum(tap["receipts"]["volume_ml"] for tap in self.good("reconcile", *options)["taps"])

    def assert_day(self, day, ml, *options):
        day = f"2025-{day}"
        self.assertEqual((sum(self.rows("--from", day, "--through", day, *options).values()),
                          self.listed("--day", day, *options), self.reconciled("--day", day, *options)), (ml,) * 3, day)

    def close_period(self, end=None):
        self.good("reconcile", "--accept-repair", "--reason", "furnished by SQL")
        end = end or self.sql("SELECT now()")[0][0]
        self.good("period", "close", "--before", end.isoformat(), "--reason", "old")

    def test_cet_has_summer_time_in_every_command(self):
        self.settings('[page]\nzone = "CET"\n')
        self.pour(self.a, 400, "06-10 22:30")
        day = ("--day", "2025-06-11", "--zone", "cet")
        self.assertEqual(self.rows("--from", "2025-06-10", "--through", "2025-06-11"), {("06-11", ""): 400})
        self.assertEqual((self.listed(*day), self.reconciled(*day)), (400, 400))

    def test_days_follow_each_bars_zone_and_closing_time_across_summer_time(self):
        self.good("bars", "set", "Club", "--time-zone", "Europe/Berlin", "--hours", "fri 17:00-01:00; sun 20:00-02:30",
                  "--device", "a")
        self.settings('[page]\nzone = "Asia/Tokyo"\n')
        # 02:30 is skipped on 30 March and repeated on 26 October. Both days start at 01:30 UTC.
        for ml, utc in ((10, "03-30 01:20"), (20, "03-30 01:40"), (40, "10-26 00:45"), (80, "10-26 01:20"),
                        (160, "10-26 01:40")):
            self.pour(self.a, ml, utc)
        self.pour(self.b, 320, "10-25 15:10")
        self.pour(self.b, 5, "10-25 15:20", card_uid="DEADBEEF")
        self.a.pour(volume_ml=640)
        self.sql("UPDATE pours SET poured_at = '2025-10-26 00:10Z' WHERE volume_ml = 640")
        self.assertEqual(self.rows("--from", "2025-03-01", "--through", "2025-12-31"), {
            ("03-29", "Club"): 10, ("03-30", "Club"): 20, ("10-25", "Club"): 760, ("10-26", "Club"): 160,
            ("10-26", ""): 320})
        self.assert_day("03-29", 10)
        self.assert_day("10-25", 760)
        self.assert_day("10-26", 160, "--bar", "Club")
        self.assertEqual(self.listed("--from", "2025-03-30", "--until", "2025-10-26"), 780)
        self.assertEqual(self.listed("--day", "today"), 0)
        for report in (self.listed, self.reconciled):
            self.assertEqual(report("--day", "2025-10-26", "--zone", "UTC"), 920)
        self.assertEqual([self.good("takings", "--through", f"2025-10-{day}")["quarantined_pours"] for day in (25, 26)],
                         [0, 1])
        self.assertEqual(self.rows("--from", "2025-03-30", "--through", "2025-10-25", "--by", "week"),
                         {("03-30", "Club"): 20, ("10-20", "Club"): 760})
        self.good("bars", "set", "Club", "--day-starts", "6:00")
        self.assertEqual(self.rows("--through", "2025-10-25"), {("10-25", "Club"): 920})
        for kind, *words in (("bad_day", "takings", "--through", "2025-02-30"),
                             ("unknown_bar", "takings", "--bar", "Pub"),
                             ("bad_period", "takings", "--from", "today", "--through", "2025-01-01"),
                             ("period_too_long", "takings", "--from", "2000-01-01", "--through", "2010-12-14"),
                             ("bad_day_start", "bars", "set", "Club", "--day-starts", "25:00"),
                             ("future_move", "devices", "bar", "Pub", "a", "--since", "2999-01-01")):
            self.assertEqual(self.verb(*words)[1]["error"]["kind"], kind, words)
        self.good("takings", "--from", "2000-01-01", "--through", "2010-12-13")

    def test_pours_stay_with_their_bar(self):
        self.pour(self.a, 100, "06-01 20:00")
        for is_new in (True, False):
            self.assertEqual("Created the bar 'Wrong'" in self.verb("devices", "bar", "Wrong", "a")[2], is_new)
        self.assertEqual(self.bars(), {"Wrong": 100})
        self.good("devices", "bar", "North", "a", "--since", "always")
        self.good("devices", "bar", "South", "a")
        self.pour(self.a, 200, "06-03 20:00")
        self.a.pour(volume_ml=400)
        self.assertEqual(self.bars(), {"North": 300, "South": 400})
        moved = must("tapline-central", ["devices", "bar", "South", "a", "--since", "2025-06-03"],
                     env={"DATABASE_URL": self.stage.database_url})
        self.assertIn("pours since 2025-06-03T00:00", moved.stdout)
        self.good("pours", "amend", "a-1", "--volume", "50", "--reason", "foam")
        self.good("bars", "rename", "South", "=Süd")
        self.good("bars", "remove", "North")
        self.assertNotIn("North", str(self.good("bars", "list")))
        self.sql("UPDATE tapline.journal SET controller = 'b' WHERE controller = 'a'")
        self.assertEqual(self.bars(), {"North": 50, "=Süd": 600})
        self.assert_day("06-01", 50, "--bar", "North")
        self.assertEqual(self.verb("downgrade", "t0020_indexes")[1]["error"]["kind"], "refused_by_revision")
        self.good("upgrade")  # The later revisions are already undone.

        self.sql("UPDATE pours SET volume_ml = 150, amount_charged = 1.35 WHERE volume_ml = 200")
        self.close_period()
        before = self.good("takings", *EVER)
        killed = self.start("archive", "--batch", "1", env={"TAPLINE_TEST_STOP_AT": "archive.commit:2"})
        self.assertEqual((killed.returncode, self.good("takings", *EVER)), (-signal.SIGKILL, before))
        self.good("archive")
        self.assertEqual((self.listed(), self.good("takings", *EVER)), (0, before))
        self.assertEqual(self.csv("--through", "2025-06-30"), [
            ["2025-06-01", "North", "1", "50", "45", "true"], ["2025-06-03", "'=Süd", "1", "150", "135", "true"]])

    def test_a_night_is_split_neither_by_a_move_nor_silently_by_new_hours(self):
        def notes(hours):
            code, _, errors = self.verb("bars", "set", "Club", "--time-zone", "UTC", "--hours", hours, "--device", "a")
            self.assertEqual(code, 0, errors)
            return [words for words in ("recounted", "is open") if words in errors]

        self.assertEqual(notes("sun 18:00-24:00; mon 00:00-04:00"), ["is open"])
        self.assertEqual(notes("mon-fri 10:00-23:00; sat 22:00-14:00"), ["recounted", "is open"])
        self.assertEqual(notes("daily 18:00-04:00"), ["recounted"])
        self.assertEqual(notes("closed"), [])
        self.pour(self.a, 100, "06-02 03:00")
        self.pour(self.a, 200, "06-02 12:00")
        self.pour(self.b, 400, "06-02 03:00")
        for _ in range(2):
            self.good("devices", "bar", "Pub", "a", "b", "--since", "2025-06-02")
            self.assertEqual(self.rows("--through", "2025-06-30"), {("06-01", "Club"): 100, ("06-02", "Pub"): 600})

    def test_days_are_incomplete_while_a_silent_device_may_hold_their_pours(self):
        self.pour(self.a, 100, "06-01 20:00")
        self.pour(self.a, 200, "06-02 20:00")
        self.sql("UPDATE tapline.controller SET last_seen = '2025-06-02 12:00Z' WHERE name = 'b';"
                 "UPDATE tapline.cursor SET updated_at = '2025-06-02 12:00Z' WHERE journal_id = %s", (self.b.journal,))
        days = ("--from", "2025-06-01", "--through", "2025-06-02")
        code, report, errors = self.verb("takings", *days)
        self.assertEqual((code, report["complete"], [row["complete"] for row in report["rows"]]),
                         (1, False, [True, False]))
        self.assertEqual([(one["device"], one["from"]) for one in report["unsent"]], [("b", "2025-06-02")])
        self.assertIn("Incomplete: b may still hold pours of 2025-06-02", errors)
        self.assertEqual(self.csv(*days)[1:], [["2025-06-02", "", "1", "200", "180", "false"],
                                               ["2025-06-02", "(pours may still be on b)", "0", "0", "0", "false"]])
        self.assertTrue(self.good("takings", "--day", "2025-06-01")["complete"])
        Sender(self.stage.central, "b")
        self.assertTrue(self.good("takings", *days)["complete"])

    def csv(self, *options):
        done = run_command("tapline-central", ["takings", "--csv", *options],
                           env={"DATABASE_URL": self.stage.database_url})
        return [row[:6] for row in csv.reader(done.stdout.splitlines())][1:]

    @only_long(SHORT)
    def test_an_archive_from_before_takings_were_kept_is_reported_as_missing(self):
        self.pour(self.a, 100, "06-01 20:00")
        self.good("devices", "bar", "North", "a")
        self.close_period()
        self.good("archive")
        self.sql("UPDATE tapline.archive_file SET has_takings = false; DELETE FROM tapline.archived_takings")
        self.assertEqual(self.verb("takings", *EVER)[0], 1)
        self.assertEqual(self.csv("--from", "2025-06-01", "--through", "2025-06-01"),
                         [["2025-06-01", "", "", "", "", "false"]])

    @only_long(SHORT)
    def test_a_restore_keeps_moves_and_follows_a_rename_into_the_archive(self):
        self.pour(self.a, 100, "06-01 20:00")
        self.good("devices", "bar", "North", "a")
        end = self.sql("SELECT now()")[0][0]
        self.pour(self.a, 200, "06-02 20:00")
        self.pour(self.a, 400, "06-04 03:00")
        self.close_period(end)
        self.assertEqual(self.good("archive")["rows"]["receipt"], 1)
        self.more_is_approved()
        code, _, errors = self.run_it()
        self.assertEqual(code, 0, errors)
        self.good("bars", "set", "South", "--day-starts", "05:00")
        self.good("devices", "bar", "South", "a", "--since", "2025-06-03 12:00")
        self.good("bars", "rename", "North", "Nord")
        self.good("bars", "remove", "Nord")
        bars = self.good("bars", "list")
        self.good(*BACK)
        self.assertEqual(self.good("bars", "list"), bars)
        self.assertEqual(self.rows("--through", "2025-06-30"),
                         {("06-01", "Nord"): 100, ("06-02", "Nord"): 200, ("06-03", "South"): 400})

    @only_long(SHORT)
    def test_many_bars_shorten_the_longest_period(self):
        # With "Old Town" and the devices without a bar, these are 500.
        self.sql("INSERT INTO tapline.bar (name) SELECT generate_series(1, 498)")
        self.good("takings", "--from", "2020-01-01", "--through", "2022-09-26")
        self.assertEqual(self.verb("takings", "--from", "2020-01-01", "--through", "2022-09-27")[1]["error"]["kind"],
                         "period_too_long")


if __name__ == "__main__":
    unittest.main(verbosity=2)
