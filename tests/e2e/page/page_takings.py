"""The takings of any period on the page: tables, chart and CSV."""

import csv
import datetime
import io
import unittest

from lab import must, wait_until
from lab.chain import Sender, furnish
from lab.long_run import only_long
from lab.page_case import NASTY, ZONE, PageCase, local_time

HOSTILE_BAR = NASTY.partition("\r")[0]


def days_ago(count):
    return local_time("yesterday", 12) - datetime.timedelta(days=count - 1)


class Takings(PageCase):
    def test_tables_chart_and_csv_agree_and_names_stay_text(self):
        furnish(self.stage.cluster, 1)
        north, odd, spare = (Sender(self.stage.central, name) for name in ("north", "odd", "spare"))
        self.good("devices", "bar", "North", "north")
        self.good("devices", "bar", HOSTILE_BAR, "odd")
        for tap, back, ml in ((north, 21, 100), (north, 20, 1000), (north, 3, 2000), (north, 2, 100), (odd, 3, 4000),
                              (spare, 9, 500)):
            tap.pour(volume_ml=ml, at=days_ago(back))
        odd.pour(card_uid="nobody", at=days_ago(3))
        first, last = f"{days_ago(20):%F}", f"{days_ago(3):%F}"
        site, period = self.serve(), f"?from={first}&until={last}"

        page = site.get("/takings" + period)
        self.assertEqual({row["Bar"]: row["Takings"] for row in page.rows("by_bar")},
                         {"North": "27.00", HOSTILE_BAR: "36.00", "No bar set": "4.50", "All bars": "67.50"})
        self.assertEqual([row["Takings"] for row in page.rows("by_day")], ["54.00", "4.50", "9.00"])
        self.assertIn("1 pour waits in quarantine", page.text("total"))
        heights = [sum(int(part.get("height")) for part in column.iter("rect")) for column in page.tree.iter("g")]
        self.assertEqual((len(heights), round(heights[-1] / heights[0]), heights[1]), (18, 6, 0))
        for name, amount in ((HOSTILE_BAR, "36.00"), ("No bar set", "4.50")):
            alone = site.get(page.link(name))
            self.assertEqual([row["Takings"] for row in alone.rows()], [amount] * 2)
            self.assertIsNone(alone.tree.find(".//script"))
        self.assertEqual(len(site.get(site.get(page.link("North")).link(last)).rows()), 1)
        self.assertEqual(site.get(page.link("12 months")).rows("by_bar")[-1]["Takings"], "69.30")

        sheet = site.get(page.link("Download")).body
        self.assertEqual(sorted((row["bar"], row["charged_cents"]) for row in csv.DictReader(io.StringIO(sheet))),
                         [("", "450"), ("'" + HOSTILE_BAR, "3600"), ("North", "1800"), ("North", "900")])
        self.assertEqual(site.get("/yesterday.csv" + period).body, sheet)
        self.assertEqual(site.get(f"/takings.csv?from={first}&to={last}").body, sheet)
        self.settings(self.SETTINGS + f'[page]\nzone = "{ZONE}"\n')
        printed = must("tapline-central", ["takings", "--csv", "--from", first, "--through", last,
                                           "--config", self.config],
                       env={"DATABASE_URL": self.stage.database_url})
        self.assertEqual(printed.stdout.splitlines(), sheet.splitlines())

        for query, code in ((f"from={last}&until={first}", "bad_period"), ("by=%27><script>", "bad_period"),
                            ("from=%27><script>", "bad_day"), ("bar=%27><script>", "unknown_bar"),
                            ("from=2000-01-01", "period_too_long")):
            wrong = site.get("/takings?" + query)
            self.assertEqual([wrong.refusal, site.get("/takings.csv?" + query).refusal], [(400, code)] * 2)
            self.assertIsNotNone(wrong.form("/takings"))
            self.assertIsNone(wrong.tree.find(".//script"))

    @only_long("page_takings.tables_chart_and_csv_agree_and_names_stay_text")
    def test_a_slow_report_delays_neither_other_pages_nor_a_stop(self):
        furnish(self.stage.cluster, 1, 30)
        site = self.serve()
        self.sql("ALTER TABLE tapline.receipt ENABLE ROW LEVEL SECURITY; CREATE POLICY slow ON tapline.receipt"
                 " USING (current_setting('statement_timeout') <> '1min' OR pg_sleep(600) IS NOT NULL)")
        sleeping = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        report = site.send("GET", "/takings")
        wait_until(lambda: self.sql(sleeping), 30, "the report runs")
        self.assertEqual(site.get("/").status, 200)
        self.assertTrue(self.sql(sleeping))
        self.assertEqual(self.central.stop(), 0)
        self.assertEqual(site.receive(report).refusal, (400, "takings_timeout"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
