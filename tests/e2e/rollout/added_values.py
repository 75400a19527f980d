"""Central keeps the values of added columns through imports, backfills, archives, erasures and restores."""

import base64
import pathlib
import re
import struct
import unittest

from lab import must, sql, wait_until
from lab.books_case import BooksCase, archived_rows
from lab.migrations import Migrations
from lab.carry_case import BACK, CarryCase
from lab.kept import begins_with
from lab.long_run import LONG, only_long
from lab.programs import ROOT

WHY = ("--reason", "test")
STORED = "SELECT p.client_tx_id, v.added FROM tapline.pour_value v LEFT JOIN pours p ON p.pour_id::text = v.pour_id"


def typed(kind, data):
    return {"type": kind, "b64": base64.b64encode(data).decode()}


class Values(BooksCase):
    def stored(self):
        return dict(self.rows(STORED))

    def pour_glass(self, pour_id, literal, guest=0):
        sql(self.journal, "INSERT INTO pours (client_tx_id, card_uid, tap_id, duration_ms, volume_ml, glass)"
            f" VALUES (?, ?, 1, 0, 10, {literal})", (pour_id, self.cards[guest]))

    def test_upgrade_warns_if_new_rules_stop_filling_a_column(self):
        files = self.stage.path("migrations")
        self.central("init", files)

        def add(column, base, more=""):
            self.stage.verb("revision", "--dir", files, "--lineage", "app", "-m", column, "--upgrade-sql", "-", stdin=(
                f"-- tapline: upgrade\nALTER TABLE pours ADD COLUMN {column} text;\n"
                f"INSERT INTO tapline.settling_rules (name, body) VALUES ('{column}', $$\n"
                f"-- Rules: {column}\n-- Based On: {base}\n-- Added Column: {column}\n$$);\n{more}"
                "-- tapline: downgrade\nSELECT 1;\n"))
            done = self.run_central("upgrade", "--dir", files)
            self.assertEqual(done.returncode, 0, done.stderr)
            return re.findall(r"no longer fill (\S+); `-- Based On: (\w+)`", done.stderr)

        self.assertEqual(add("glass", "bar_0001"), [])
        self.assertEqual(add("foam", "glass"), [])
        drop = ("-- tapline: allow data_loss: unused\n-- tapline: allow breaks_clients: unused\n"
                "ALTER TABLE pours DROP COLUMN foam;\n")
        self.assertEqual(add("colour", "bar_0001", drop), [("pours.glass", "foam")])
        self.assertIn("no longer fill pours.glass", self.run_central("lint", files).stdout)

    def test_lint_blocks_and_rules_list_warns_if_a_column_rule_loses_its_column(self):
        files = Migrations(self.stage.path("migrations"))
        self.central("revision", "--dir", files.path, "--add-column", "glass:text")
        self.assertNotIn("settling_rules_broken", str(self.central("lint", files.path)))
        self.central("upgrade", "--dir", files.path)
        files.add("app", "rename",
                  "-- tapline: allow breaks_clients: unused\nALTER TABLE pours RENAME glass TO cup;", "")
        linted = self.run_central("lint", files.path)
        self.assertEqual((linted.returncode, "a column rule fills pours.glass" in linted.stdout), (1, True))
        self.stage.cluster.rows("ALTER TABLE pours RENAME glass TO cup")
        self.assertRegex(self.run_central("rules", "list").stdout,
                         r"(?s)\* bar_0001.*warning: a column rule fills glass")

    def check_every_kind_of_value(self):
        expected = {
            "'a \"b\" \\ é' || char(10)": 'a "b" \\ é\n',
            "''": "",
            "9223372036854775807": 2**63 - 1,
            "-9223372036854775808": -2**63,
            "0.1 + 0.2": 0.1 + 0.2,
            "1e300": 10**300,
            "9e999": typed("real", struct.pack("<d", float("inf"))),
            "x'00ff'": typed("blob", b"\0\xff"),
            "CAST(x'610062' AS TEXT)": typed("text", b"a\0b"),
            "CAST(x'eda080' AS TEXT)": typed("text", b"\xed\xa0\x80"),
        }
        for number, literal in enumerate([*expected, "NULL"]):
            self.pour_glass(f"odd-{number}", literal, guest=1)
        self.drain()
        self.assertEqual(self.stored(), {f"odd-{n}": {"glass": value} for n, value in enumerate(expected.values())})
        self.assertEqual(self.central("pours", "show", "odd-2")["added_values"], {"glass": 2**63 - 1})
        self.assertEqual(self.central("pours", "show", "odd-5")["added_values"], {"glass": 1e300})
        self.assertIn('Added column glass: ""', self.run_central("pours", "show", "odd-1").stdout)

    def check_import_completes_all_but_the_erased(self):
        self.central("erase", "--guest", self.bar.cards[self.cards[1]], *WHY)
        self.assertEqual(self.stored(), {})
        self.pour_glass("old", "NULL")
        self.drain()
        self.rows("INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,"
                  " amount_charged, price_per_ml_at_pour, poured_at) SELECT gen_random_uuid(), 'by-bar', guest_id,"
                  " card_uid, tap_id, keg_id, volume_ml, 0, 0, poured_at FROM pours WHERE client_tx_id = 'old';"
                  "UPDATE kegs SET current_volume_ml = current_volume_ml - 10 WHERE keg_id = %s", (self.bar.taps[1],))
        self.pour_glass("by-bar", "NULL")
        self.drain()
        sql(self.journal, "UPDATE pours SET glass = 'pint' WHERE glass IS NULL")
        path, accounts = self.stage.path("all.jsonl"), self.accounts()
        must("tapline-agent", ["journal", "export", self.journal, "--all", "-o", path])
        completed = [self.central("import", path, *flags)["values_completed"] for flags in (["--dry-run"], [], [])]
        self.assertEqual(completed, [2, 2, 0])
        self.assertEqual(self.stored(), {"old": {"glass": "pint"}, "by-bar": {"glass": "pint"}})
        self.assertEqual(self.accounts(), accounts)

    def check_the_backfill_of_the_manual(self):
        manual = pathlib.Path(ROOT, "docs/reference/added-values.md").read_text(encoding="utf-8")
        files = self.stage.path("migrations")
        self.central("init", files)
        self.stage.verb("revision", "--dir", files, "--lineage", "app", "-m", "glass", "--upgrade-sql", "-",
                        stdin=re.search(r"```sql\n(.*?)```", manual, re.S)[1])
        self.central("deploy", "--dir", files)
        self.pour_glass("new", "'tulip'")
        self.drain()
        self.assertEqual(dict(self.rows("SELECT client_tx_id, glass FROM pours WHERE glass IS NOT NULL")),
                         {"old": "pint", "by-bar": "pint", "new": "tulip"})
        self.central("check", "--dir", files)
        if LONG:
            self.central("verify-migrations", "--dir", files)

    def check_archive(self):
        self.central("pours", "seen", "--all")
        end, path = self.now(), self.stage.path("archive.jsonl")
        self.central("pours", "void", "new", *WHY, "--yes")  # this keeps its receipt
        self.central("archive", "--before", end, *WHY, "--output", path)
        self.assertEqual([row["added"] for row in archived_rows(path, "pour_value")], [{"glass": "pint"}] * 2)
        self.assertEqual(self.stored(), {"new": {"glass": "tulip"}})

    def test_values_from_their_arrival_to_the_archive(self):
        sql(self.journal, "ALTER TABLE pours ADD COLUMN glass")
        self.check_every_kind_of_value()
        self.assertEqual(self.refusal("downgrade", "t0016_rollouts"), "refused_by_revision")
        self.central("deploy")  # The later revisions are already undone.
        self.check_import_completes_all_but_the_erased()
        self.check_the_backfill_of_the_manual()
        self.check_archive()


class Restores(CarryCase):
    def pour_glasses(self):
        sql(self.journal, "ALTER TABLE pours ADD COLUMN glass DEFAULT 'pint'")
        self.pour(3)
        self.good("bars", "set", "Cellar", "--time-zone", "UTC", "--hours", "daily 17:00-01:00", "--device", "bar-1")

    def rows(self):
        return [self.stage.cluster.rows(f"{query} ORDER BY 1")
                for query in (STORED, "SELECT b::text FROM tapline.bar b", "SELECT bar FROM tapline.controller")]

    def check_restore(self, *options):
        self.pour_glasses()
        before = self.rows()
        self.assertEqual([len(rows) for rows in before], [3, 1, 1])
        self.good(*BACK, *options)
        wait_until(lambda: self.stage.settled() == 13, 90, "every pour is back")
        self.assertEqual(self.rows(), before)

    @begins_with(CarryCase.more_is_done)
    def test_a_restore_carries_values_and_bars(self):
        self.check_restore()

    @only_long("added_values.a_restore_carries_values_and_bars")
    @begins_with(CarryCase.more_is_done)
    def test_resent_pours_bring_their_values_under_new_keys(self):
        self.check_restore("--charge-again")


if __name__ == "__main__":
    unittest.main(verbosity=2)
