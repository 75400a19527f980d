"""Revisions that need the bar's own rows and objects, and acceptances that cover later objects."""
# ctest: busy pg18

import os
import re
import shutil
import signal
import subprocess
import unittest
from contextlib import closing

from lab.cluster import server_programs
from lab.existing_bar import BASELINE, CONFIRM
from lab.programs import clean_environment, program
from lab.tenant_bar import TenantBar

HAPPY_HOURS = ("CREATE TABLE happy_hours (tap_id integer PRIMARY KEY REFERENCES taps);\n"
               "INSERT INTO happy_hours VALUES (1);", "DROP TABLE happy_hours;")
ROW_IN_A_BLOCK = ("CREATE TABLE happy_hours (tap_id integer PRIMARY KEY REFERENCES taps);\n"
                  "DO $$ BEGIN INSERT INTO happy_hours VALUES (1); END $$;")
TABLE_OF_TAP = "DO $$ BEGIN EXECUTE format('CREATE TABLE tap_%s ()', (SELECT max(tap_id) FROM taps)); END $$;"
FORGET_RECORDS = "DELETE FROM tapline.revision_log WHERE lineage = 'expected_schema'"
MUG_NOTE = "ALTER TABLE mugs ADD note text;", "ALTER TABLE mugs DROP note;"
EVENTS = "CREATE TABLE events (day date) PARTITION BY RANGE (day);", "DROP TABLE events;"
PARTITION = ("CREATE TABLE events_{0} PARTITION OF events FOR VALUES FROM ('{0}-01-01') TO ('{0}-12-31');"
             " ALTER TABLE events_{0} OWNER TO job")


class ExpectedSchema(TenantBar):
    def draft(self):
        [drafted] = self.central("revision", "-m", "draft", "--autogenerate", *self.dir)["revisions"]
        [file] = self.files.glob(f"app/{drafted['id']}*.sql")
        text = file.read_text()
        file.unlink()
        return text

    def test_what_ran_on_the_copy_is_expected_from_then_on(self):
        self.open_bar()
        self.write(1, *HAPPY_HOURS)
        self.assertIn("r001.sql line 9: it can't be replayed on an empty database", self.apply())
        self.assertIn("can't be replayed on an empty database", self.say("verify-migrations", *self.dir, code=5))
        self.sql("CREATE TABLE mugs (id integer PRIMARY KEY); CREATE TABLE coasters (id integer)")
        self.write(2, *MUG_NOTE)
        self.apply("--accept", "table mugs=ours", "--accept", "table coasters=ours")
        self.assertEqual(self.drift(), [])
        self.central("recognise", *self.dir)

        self.sql("ALTER TABLE mugs ADD size integer")
        self.assertEqual(self.drift(), ["table mugs column size"])
        self.assertEqual(re.findall(r"(?:ALTER|CREATE) TABLE \S+ \w+", self.draft()),
                         ["ALTER TABLE public.mugs ADD", "ALTER TABLE public.mugs DROP"])
        self.sql("ALTER TABLE mugs DROP size")
        self.central("accepted", "withdraw", "table coasters", "--reason", "unused")
        self.assertEqual(self.drift(), ["table coasters"])
        self.sql("DROP TABLE coasters")

        self.write(3, TABLE_OF_TAP)
        self.apply()
        self.sql("DROP TABLE tap_1")
        self.assertEqual(self.drift(), ["table tap_1"])
        self.sql("CREATE TABLE tap_1 ()")
        self.undo()
        self.assertEqual((self.drift(), self.sql("TABLE alembic_version")), ([], [("r002",)]))

    def test_a_change_that_is_killed_between_revisions_goes_on(self):
        self.open_bar()
        self.write(1, TABLE_OF_TAP)
        self.write(2, "ALTER TABLE tap_1 ADD note text;")
        self.say("backup", "take")
        self.say("change", "plan", "--title", "tap", *self.dir)
        self.say("change", "rehearse")
        self.apply(code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT="revision.live_statement:4")
        self.assertEqual((self.sql("TABLE alembic_version"), self.drift()), ([("r001",)], []))
        self.sql("ALTER TABLE tap_1 ADD stray text")
        self.assertIn("table tap_1 column stray", self.apply(code=3))
        self.sql("ALTER TABLE tap_1 DROP stray")
        self.apply()
        self.assertEqual((self.sql("TABLE alembic_version"), self.drift()), ([("r002",)], []))

    def test_both_ways_out_of_a_missing_record_work(self):
        self.open_bar("dev")
        self.write(1, ROW_IN_A_BLOCK, HAPPY_HOURS[1])
        self.central("upgrade", *self.dir)
        self.sql(FORGET_RECORDS)
        self.assertRegex(self.say("check", *self.dir, code=5), "downgrade to the last(.|\n)*conditional")
        self.central("downgrade", "0001_m1_baseline", "--lineage", "app", "--discard-rows", *self.dir)
        self.central("upgrade", *self.dir)
        self.assertEqual(self.drift(), [])

        self.sql(FORGET_RECORDS)
        self.central("environment", "production")
        self.write(1, ROW_IN_A_BLOCK.replace("VALUES (1)", "SELECT tap_id FROM taps WHERE tap_id = 1"), HAPPY_HOURS[1])
        self.assertEqual(self.drift(), [])
        self.write(2, "CREATE TABLE mugs (id integer);")
        self.assertIn("--stamp and the current revision", self.apply(code=1))
        self.apply("--stamp", "r001")
        self.assertEqual((self.sql("TABLE alembic_version"), self.drift()), ([("r002",)], []))

    def test_states_between_steps_are_recorded_up_to_a_limit(self):
        self.open_bar("dev")
        # Every state holds this text, so the third one passes 8 MiB.
        self.write(1, "DO $$ BEGIN EXECUTE format('COMMENT ON TABLE taps IS %L', repeat('x', 3000000)); END $$;")
        for number in range(2, 7):
            self.write(number, f"CREATE TABLE mugs_{number} ();")
        self.central("upgrade", *self.dir)
        recorded = self.sql("SELECT downgrade_sql::json #>> '{heads,0}' FROM tapline.revision_log"
                            " WHERE lineage = 'expected_schema' AND downgrade_sql::json ->> 'lineage' = 'app'"
                            " ORDER BY log_id")
        self.assertEqual((recorded, self.drift()), ([("r001",), ("r002",), ("r003",), ("r006",)], []))

    def test_a_hand_edit_in_the_backup_or_during_the_run_is_found(self):
        self.open_bar()
        self.sql("ALTER TABLE beverages ALTER style SET DEFAULT 'lager'")
        self.central("backup", "take")
        self.sql("ALTER TABLE beverages ALTER style DROP DEFAULT")
        self.write(1, "-- tapline: allow breaks_clients: unused\nALTER TABLE beverages RENAME style TO kind;")
        self.central("change", "plan", "--title", "rename", *self.dir)
        self.assertIn("column style changed", self.say("change", "rehearse", code=1))
        self.write(1, "DO $$ BEGIN IF current_database() = 'bar' THEN CREATE TABLE stray (); END IF; END $$;")
        self.assertIn("afterwards: table stray added", self.apply(code=5))

    def test_one_decision_covers_a_role_and_one_the_partitions_of_a_job(self):
        self.open_bar()
        self.write(1, *EVENTS)
        self.apply()
        self.sql("GRANT SELECT ON ALL TABLES IN SCHEMA public, tapline TO reports;"
                 " GRANT CREATE ON SCHEMA public TO job;"
                 f" ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reports; {PARTITION.format(2030)}")
        rules = re.findall(r"--accept '([^=]+)=WHY'", self.say("check", *self.dir, code=1))
        self.assertEqual(rules, ["partitions of events", "role job", "role reports"])
        self.assertIn("isn't among", self.apply("--accept", "role nobody=typo", code=2))
        self.write(2, "CREATE TABLE mugs (id integer);\nCREATE TABLE events_rest PARTITION OF events DEFAULT;",
                   "DROP TABLE mugs, events_rest;")
        self.apply(*(f"--accept={rule}=intended" for rule in rules))
        self.sql(f"{PARTITION.format(2031)}; DROP TABLE events_2030")
        self.assertEqual(self.drift(), [])

        self.sql("CREATE TABLE coasters (id integer)")
        self.assertNotRegex(self.draft(), "reports|events_|job")
        self.sql("DROP TABLE coasters; GRANT UPDATE ON guests TO reports")
        self.assertEqual(self.drift(), ["table guests"])
        self.central("accepted", "withdraw", "partitions of events", "--reason", "the job is gone")
        self.assertEqual(self.drift(), ["table events_2031", "table guests"])

    def test_setup_beside_alembic_can_accept_default_privileges(self):
        self.cluster.rows("ALTER ROLE tenant SUPERUSER")
        self.create_tables()
        self.sql("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reports")
        setup = ("setup", "--name", "127.0.0.1", "--listen", f"127.0.0.1:{self.port}", *CONFIRM)
        self.assertIn("--accept 'role reports=WHY'", self.say(*setup, code=3))
        self.say(*setup, "--accept", "role reports=for the accountant")
        self.central("check")

    def test_setup_offers_a_baseline(self):
        self.sql(f"{BASELINE}; CREATE TABLE mugs (id integer)")
        with closing(self.cluster.connect()) as connection:
            self.bar.seed(connection)
        (project := self.home / "project").mkdir()
        environment = clean_environment({
            "DATABASE_URL": self.url, "TAPLINE_CENTRAL_CONFIG": str(self.config), "GIT_CONFIG_GLOBAL": os.devnull,
            "PATH": f"{os.path.dirname(program('tapline-central'))}:{server_programs()}:/usr/bin:/bin",
            "EMAIL": "lab@example.org", "GIT_AUTHOR_NAME": "lab", "GIT_COMMITTER_NAME": "lab"})

        def shell(script):
            return subprocess.run(["sh", "-ec", script], cwd=project, env=environment, capture_output=True, text=True,
                                  stdin=subprocess.DEVNULL, timeout=240, check=False)

        setup = f"tapline-central setup --name 127.0.0.1 --listen 127.0.0.1:{self.port} {' '.join(CONFIRM)}"
        advice = shell(setup).stderr
        self.assertNotIn("--accept", advice)
        done = shell("\n".join([*re.findall(r"^    ((?:tapline-central|git) .*)", advice, re.M), setup,
                                "tapline-central check"]))
        self.assertEqual(done.returncode, 0, advice + done.stderr)

    def test_a_database_without_the_bars_tables_is_deployed_and_undone(self):
        self.sql("CREATE TABLE mugs (id integer PRIMARY KEY); INSERT INTO mugs VALUES (1)")
        shutil.rmtree(self.files)
        (self.files / "app").mkdir(parents=True)
        self.central("baseline", *self.dir)
        self.write(1, "ALTER INDEX mugs_pkey RENAME TO by_id;", "ALTER INDEX by_id RENAME TO mugs_pkey;",
                   "0001_baseline")
        self.apply("--to", "0001_baseline", "--stamp", "0001_baseline")
        self.cluster.rows("ALTER ROLE tenant NOCREATEDB")
        self.assertIn("rollback: a downgrade", self.apply())
        self.write(2, *MUG_NOTE)
        self.say("deploy", *self.dir, *CONFIRM)
        self.undo()
        self.assertEqual((self.drift(), self.sql("TABLE alembic_version")), ([], [("r001",)]))

    def test_development_runs_what_production_would(self):
        self.open_bar("dev")
        self.sql("CREATE TABLE mugs (id integer)")
        self.central("stamp", "0001_m1_baseline", *self.dir, "--accept", "table mugs=ours")
        self.write(1, f"{HAPPY_HOURS[0]}\n{MUG_NOTE[0]}\nCREATE INDEX by_volume ON pours (volume_ml);", "DROP TABEL x;")
        self.write(2, "SELECT mistyped;")
        self.assertIn("below lock_limit_ms", self.say("upgrade", *self.dir, code=5))
        (self.files / "app/r002.sql").unlink()
        self.assertEqual(self.drift(), [])

        self.write(1, f"{HAPPY_HOURS[0]}\n{MUG_NOTE[0]}", "DROP INDEX by_volume;")
        self.assertIn("DROP TABEL x", self.say("downgrade", "0001_m1_baseline", "--lineage", "app", *self.dir, code=5))
        self.write(1, f"{HAPPY_HOURS[0]}\n{MUG_NOTE[0]}\nCREATE INDEX by_volume ON pours (volume_ml);",
                   f"DROP INDEX by_volume; {MUG_NOTE[1]} {HAPPY_HOURS[1]}")
        self.central("downgrade", "0001_m1_baseline", "--lineage", "app", "--discard-rows", *self.dir)

        self.sql("INSERT INTO mugs SELECT generate_series(1, 300000)")
        self.write(1, "CREATE INDEX ON mugs (id);")
        self.assertEqual(self.refusal("upgrade", *self.dir), "lint")


if __name__ == "__main__":
    unittest.main(verbosity=2)
