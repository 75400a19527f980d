"""What a draft leaves to its author, and what it says when its trial fails."""
# ctest: quick pg18

import pathlib
import re
import unittest

from lab.drafts import START, DraftCase, allow_findings
from lab.long_run import only_long


class DraftDecisions(DraftCase):
    def test_a_rename_stays_open_until_it_is_uncommented_and_keeps_the_values(self):
        schema = "CREATE TABLE mugs ({0} int PRIMARY KEY); CREATE VIEW sizes AS SELECT {0} FROM mugs;"
        self.assertTrue(self.draft(schema.format("ml"), schema.format("size"))["proven"])
        self.central("lint", "draft", code=1)
        self.central("upgrade", code=3)
        self.file.write_text(re.sub(r"(?m)^-- \| |^-- DECIDE:.*$", "", self.file.read_text()))
        self.assertIn("its guard", str(self.central("lint", "draft", code=1)))
        self.file.write_text(re.sub(r"(?s)DO \$guard\$.*?\$guard\$;", "", self.file.read_text()))
        self.cluster.rows("INSERT INTO mugs VALUES (500)")
        self.central("upgrade")
        self.assertEqual(self.cluster.one("SELECT size FROM sizes"), 500)
        self.central("downgrade", "start")
        self.assertEqual(self.cluster.one("SELECT ml FROM sizes"), 500)

    def test_no_renames_drops_the_column_and_says_that_data_is_lost(self):
        report = self.draft("CREATE TABLE mugs (ml int, id text);", "CREATE TABLE mugs (id text, size int);",
                            "--no-renames", "--accept-proposals")
        self.assertIn("deletes its data", report["revisions"][0]["accepted"][0]["decide"])
        self.assertIn("after the downgrade, the columns of table mugs", report["notes"][0])
        self.central("revision", "-m", "x", "--no-renames", code=2)

    def test_a_file_neither_creates_roles_nor_silently_removes_all_grants(self):
        table = "CREATE TABLE mugs (ml int);"
        report = self.draft(table + "GRANT SELECT ON mugs TO PUBLIC;", table + "CREATE ROLE waiter;")
        self.assertIn("no privileges", report["revisions"][0]["proposed"][0]["decide"])
        self.assertEqual(self.cluster.rows("SELECT rolname FROM pg_roles WHERE rolname = 'waiter'"), [])

    def test_a_file_is_refused_if_a_table_would_be_undone_together_with_a_role(self):
        (self.revisions / "start.sql").write_text(START.format("CREATE TABLE mugs (ml int);"))
        wanted = ("CREATE PROCEDURE install() LANGUAGE plpgsql AS "
                  "$$ BEGIN CREATE ROLE waiter; CREATE TABLE mugs (ml int); END $$; CALL install();")
        report = self.central("revision", "-m", "x", "--from-schema", "-", stdin=wanted, code=3)
        self.assertEqual(report["error"]["kind"], "cluster_wide")
        self.assertEqual([file.name for file in self.revisions.glob("*.sql")], ["start.sql"])

    def test_a_detached_partition_keeps_its_foreign_key_without_a_decision(self):
        before = ("CREATE TABLE kegs (id int PRIMARY KEY);"
                  "CREATE TABLE mugs (keg int PRIMARY KEY REFERENCES kegs) PARTITION BY LIST (keg);"
                  "CREATE TABLE old_mugs PARTITION OF mugs FOR VALUES IN (1);"
                  "CREATE INDEX ON mugs (keg); CREATE INDEX a_duplicate ON old_mugs (keg);")
        report = self.draft(before, before + "ALTER TABLE mugs DETACH PARTITION old_mugs;")
        self.assertEqual((report["remaining"], report["revisions"][0]["proposed"]), ([], []))

    def test_a_partitioned_index_goes_without_the_key_that_was_attached_to_it(self):
        after = ("CREATE TABLE mugs (id int) PARTITION BY LIST (id);"
                 "CREATE TABLE old_mugs PARTITION OF mugs (PRIMARY KEY (id)) DEFAULT;")
        self.assertEqual(self.draft(after + "CREATE UNIQUE INDEX ON mugs (id);", after)["remaining"], [])

    def test_materialized_views_stay_readable_although_a_dump_says_no_data(self):
        schema = ("CREATE TABLE mugs (ml {0}); CREATE MATERIALIZED VIEW same AS SELECT 1 {1};"
                  "CREATE MATERIALIZED VIEW recreated AS SELECT ml FROM mugs WITH NO DATA;")
        after = schema.format("bigint", "WITH NO DATA") + "CREATE MATERIALIZED VIEW added AS SELECT 1 WITH NO DATA;"
        self.assertTrue(self.draft_and_allow(schema.format("int", ""), after)["proven"])
        for command in ("upgrade", "downgrade start --discard-rows"):
            self.central(*command.split())
            self.assertEqual(self.cluster.rows("SELECT matviewname FROM pg_matviews WHERE NOT ispopulated"), [])

    def test_split_and_merged_partitions_keep_their_rows_and_an_expired_one_is_dropped(self):
        def table(name, key, *bounds):
            return f"CREATE TABLE {name} (k {key}) PARTITION BY RANGE (k);" + "".join(
                f"""CREATE TABLE "{name}_{low}_{high}" PARTITION OF {name} FOR VALUES FROM ('{low}') TO ('{high}');"""
                for low, high in zip(bounds, bounds[1:]))

        self.draft_and_allow(table("mugs", "int", 0, 100) + table("days", "date", "2026-01-01", "2026-02-01")
                             + "INSERT INTO mugs VALUES (1), (70); INSERT INTO days VALUES ('2026-01-05');",
                             table("mugs", "int", 0, 50, 100) + table("days", "date", "2026-12-01", "2027-01-01"))
        for command in ("upgrade", "downgrade start --discard-rows"):
            self.central(*command.split())
            self.assertEqual(self.cluster.one("SELECT sum(k) FROM mugs"), 71)
            self.assertEqual(self.cluster.one("SELECT count(*) FROM days"), 0)

    def test_renames_pair_by_name_and_a_tie_stays_open_despite_the_flag(self):
        report = self.draft("CREATE TABLE mugs (fax text, phone text, a int, b int);",
                            "CREATE TABLE mugs (phone_number text, c int);", "--accept-proposals")
        self.assertRegex(self.file.read_text(), "(?m)^ALTER .* phone TO phone_number")
        self.assertEqual([each["object"] for each in report["revisions"][0]["proposed"]],
                         ["table mugs column a", "table mugs column b"])
        self.central("lint", "draft", code=1)

    def test_reordered_fields_of_stored_values_stay_open_despite_the_flag(self):
        schema = ("CREATE TYPE price AS ({0}); CREATE TYPE unused AS ({0});"
                  "CREATE DOMAIN prices AS price[]; CREATE TABLE mugs (paid prices);")
        report = self.draft(schema.format("net int, tax int"), schema.format("tax int, net int"), "--accept-proposals")
        self.assertEqual({each["object"] for each in report["remaining"]}, {"type price"})
        self.assertEqual({each["object"] for each in report["revisions"][0]["written"]}, {"type unused"})

    def test_a_note_says_that_existing_rows_do_not_get_a_volatile_default(self):
        report = self.draft("CREATE TABLE mugs (ml int);", "CREATE TABLE mugs (ml int, luck float DEFAULT random());")
        self.assertIn("column luck stays NULL", "".join(report["notes"]))

    def test_a_recreated_table_keeps_the_history_triggers(self):
        baseline = (pathlib.Path(__file__).parents[3] / "migrations/postgres/app/0001_m1_baseline.sql").read_text()
        (self.revisions / "app").mkdir()
        (self.revisions / "app/0001_m1_baseline.sql").write_text(baseline)
        self.central("upgrade")
        self.cluster.rows("INSERT INTO beverages VALUES (gen_random_uuid(), 'ale', '', '', 5, 4);"
                          "INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price,"
                          " status) SELECT beverage_id, beverage_id, 9, 9, 1, 'full' FROM beverages;"
                          "ALTER TABLE kegs ENABLE ALWAYS TRIGGER tapline_note_volume")
        history = ("SELECT pg_get_triggerdef(oid), tgenabled, (SELECT count(*) FROM tapline.balance_change)"
                   " FROM pg_trigger WHERE tgrelid = 'kegs'::regclass AND NOT tgisinternal ORDER BY 1")
        before = self.cluster.rows(history)
        wanted = re.sub(r"(?s)(CREATE TABLE kegs .*?);",
                        r"\1 PARTITION BY LIST (keg_id); CREATE TABLE all_kegs PARTITION OF kegs DEFAULT;",
                        baseline.split("-- tapline: downgrade")[0].split("-- tapline: upgrade")[1])
        report = self.central("revision", "-m", "x", "--from-schema", "-", "--accept-proposals", stdin=wanted)
        allow_findings(report, self.revisions)
        for command in ("upgrade", "downgrade 0001_m1_baseline --discard-rows"):
            self.central(*command.split())
            self.assertEqual(self.cluster.rows(history), before)

    def draft_failing_columns(self, count):
        columns = "".join(f", c{number} int NOT NULL" for number in range(count))
        return self.draft("CREATE TABLE mugs (ml int); INSERT INTO mugs VALUES (1);",
                          f"CREATE TABLE mugs (ml int{columns}); CREATE TABLE lids ();", "--accept-proposals")

    def test_a_statement_that_fails_stays_open_despite_the_flag(self):
        report = self.draft_failing_columns(1)
        self.assertFalse(report["proven"])
        self.assertEqual([each["object"] for each in report["remaining"]], ["table mugs column c0"])
        self.assertEqual(report["revisions"][0]["written"], [{"object": "table lids"}])
        self.central("lint", "draft", code=1)

    @only_long("draft_decisions.a_statement_that_fails_stays_open_despite_the_flag")
    def test_the_trial_stops_after_12_runs_and_says_so(self):
        remaining = self.draft_failing_columns(14)["remaining"]
        # The two columns that weren't tried come first, because lint expects them to fail on rows.
        columns = [f"table mugs column c{number}" for number in (12, 13, *range(12))]
        self.assertEqual([each["object"] for each in remaining], [*columns, "the draft"])


if __name__ == "__main__":
    unittest.main()
