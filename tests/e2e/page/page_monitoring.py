"""The Grafana board and the Prometheus rules, against what central really exports."""

import json
import pathlib
import re
import subprocess
import unittest

import yaml

from lab import free_port, wait_until
from lab.chain import Sender, furnish, plant_seven_problems
from lab.long_run import only_long
from lab.page_case import NASTY, PageCase, Visitor
from lab.programs import ROOT, Central
from lab.stopped_rollout import plant_stopped_rollout

RULES = pathlib.Path(ROOT, "monitoring/tapline-rules.yml")
ALERTS = yaml.safe_load(RULES.read_text())["groups"][0]["rules"]
PANELS = json.loads(RULES.with_name("tapline-board.json").read_text())["panels"]
QUERIES = [target["expr"] for panel in PANELS for target in panel["targets"]]
READ_AT = "tapline_page_read_timestamp_seconds"


class Monitoring(PageCase):
    def scrape(self):
        collector = Visitor(free_port())
        self.serve(top=f'metrics = "127.0.0.1:{collector.port}"')
        wait_until(lambda: READ_AT in collector.get("/metrics").body, 60, "the page's figures")
        return dict(re.findall(r"^(tapline_.*) (\S+)$", collector.get("/metrics").body, re.M))

    def test_a_visitor_does_not_get_the_reading_that_was_made_for_the_metrics(self):
        collector = Visitor(free_port())
        furnish(self.stage.cluster, 2)
        site = self.serve("cache_s = 60", top=f'metrics = "127.0.0.1:{collector.port}"')
        wait_until(lambda: READ_AT in collector.get("/metrics").body, 60, "the page's figures")
        self.plant_flags_a_gap_and_a_wrong_clock()
        self.assertIn("flagged", [kind for kind, _ in site.get("/").needs()])

    def plant_flags_a_gap_and_a_wrong_clock(self):
        tap = Sender(self.stage.central, "a")
        tap.pour(2, price_cents=1, duration_ms=3000)
        tap.report_lost_pours(1)
        self.sql("UPDATE tapline.controller SET clock_offset_ms = -7200000 WHERE name = 'a'")

    def test_flags_and_gaps_are_counted_until_they_are_seen_also_without_the_page(self):
        furnish(self.stage.cluster, 1)
        self.plant_flags_a_gap_and_a_wrong_clock()
        url = self.stage.as_gateway_role()
        for flagged, gaps in ((2, 1), (0, 0)):
            collector, config = Visitor(free_port()), pathlib.Path(self.stage.path("metrics.toml"))
            config.write_text(f'metrics = "127.0.0.1:{collector.port}"')
            central = Central(self.stage.directory, url, name=f"metrics{gaps}", config=str(config))
            self.addCleanup(central.stop)
            central.start().wait_ready()
            lines = collector.get("/metrics").body.splitlines()
            for line in (f'tapline_flagged_pours_unseen{{flag="price_differs"}} {flagged}',
                         f"tapline_gaps_unseen {gaps}", "tapline_clock_offset_seconds_max 7200"):
                self.assertIn(line, [found for found in lines if found.startswith(line[:12])])
            self.good("pours", "seen", "--all")
            self.good("gap", "close", "--rest", "entered", "--yes")

    def test_central_exports_every_metric_that_the_board_and_the_rules_use(self):
        furnish(self.stage.cluster, 60, 3000)
        plant_seven_problems(self.stage)
        plant_stopped_rollout(self.stage)
        series = self.scrape()
        used = set(re.findall(r"tapline_\w+", " ".join(QUERIES + [rule["expr"] for rule in ALERTS])))
        self.assertEqual(used - {name.partition("{")[0] for name in series}, set())
        self.assertEqual([float(value) for name, value in series.items() if name.startswith("tapline_needs")], [1] * 8)
        self.assertEqual(float(series['tapline_bar_troubled_devices{bar="Old Town"}']), 2)

    def test_typed_names_stay_labels_and_a_backup_that_cannot_be_read_is_not_reported_as_none(self):
        furnish(self.stage.cluster, 1, 30)
        self.sql("UPDATE tapline.controller SET bar = %(x)s; UPDATE taps SET display_name = %(x)s;"
                 "ALTER TABLE tapline.backup ENABLE ROW LEVEL SECURITY;"
                 "CREATE POLICY broken ON tapline.backup USING (1 / 0 = 1)", {"x": NASTY + "\\"})
        series = self.scrape()
        label = (NASTY + "\\\\").replace('"', '\\"').replace("\n", "\\n")
        self.assertIn(f'tapline_bar_troubled_devices{{bar="{label}"}}', series)
        self.assertIn(f'tapline_keg_lasts_seconds{{tap="{label}"}}', series)
        self.assertIn('tapline_needs{kind="unread"}', series)
        self.assertNotIn("tapline_backup_timestamp_seconds", series)

    @only_long("page_monitoring.central_exports_every_metric_that_the_board_and_the_rules_use")
    def test_every_alert_fires_in_a_troubled_bar_and_none_in_a_healthy_one(self):
        furnish(self.stage.cluster, 60, 3000)
        self.good("backup", "take")
        healthy = self.scrape()
        self.sql("DELETE FROM tapline.backup")
        plant_seven_problems(self.stage)
        self.sql("UPDATE tapline.receipt SET settled_at = now(); UPDATE pours SET volume_ml = 1")
        self.plant_flags_a_gap_and_a_wrong_clock()
        plant_stopped_rollout(self.stage)
        troubled = {**self.scrape(), READ_AT: 0}

        def case(series, firing):
            wanted = {'count(count by (alertname) (ALERTS{alertstate="firing"})) or vector(0)': firing}
            wanted.update({f"count({query}) > bool 0": 1 for query in QUERIES})
            return {"interval": "1m",
                    "input_series": [{"series": name, "values": f"{value}+0x60"} for name, value in series.items()],
                    "promql_expr_test": [{"expr": query, "eval_time": "1h", "exp_samples": [{"value": value}]}
                                         for query, value in wanted.items()]}

        file = pathlib.Path(self.stage.path("rules_test.yml"))
        cases = [case(healthy, 0), case(troubled, len(ALERTS))]
        file.write_text(yaml.dump({"rule_files": [str(RULES)], "tests": cases}))
        promtool = subprocess.check_output([f"{ROOT}/tests/support/page_tools", "promtool"], text=True)
        subprocess.run([promtool.strip(), "test", "rules", file], check=True)


if __name__ == "__main__":
    unittest.main(verbosity=2)
