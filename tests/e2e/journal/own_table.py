"""Programs that keep their pours in a table of their own (docs/reference/own-table.md)."""

import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import time
import unittest

import sqlalchemy
from alembic.autogenerate import produce_migrations, render_python_code
from alembic.migration import MigrationContext
from alembic.operations import Operations

from lab import Stage, must, run_command, sql
from lab.journals import can_insert
from lab.long_run import LONG
from lab.programs import ROOT, clean_environment, program
from lab.waiting import wait_until

# Retyped from the facts of two public projects: one keeps litres and naive UTC, the other pulses and Unix time.
POUR_EVENTS = "CREATE TABLE pour_events (id INTEGER PRIMARY KEY, keg_id INTEGER, volume_dispensed FLOAT," \
              " timestamp DATETIME)"
FLOWMETER = "CREATE TABLE flowmeter (tap_id INTEGER, flow_time INTEGER, num_pulses INTEGER)"


def answer_at_terminal(file, answer):
    ours, theirs = pty.openpty()
    with open(ours, "wb", buffering=0) as keyboard, open(theirs, "rb") as terminal:
        keyboard.write(answer.encode())
        options = "--table pour_events --value tap_id=1 --value volume_ml=volume_dispensed --unpaid all"
        return subprocess.run([program("tapline-agent"), "journal", "connect", file, *options.split()],
                              stdin=terminal, stdout=terminal, env=clean_environment({}), timeout=60).returncode


class OwnTable(unittest.TestCase):
    def setUp(self):
        self.stage = self.enterContext(Stage(central_url=Stage.as_gateway_role))
        self.card = f"card_uid='{next(iter(self.stage.bar.cards))}'"
        self.file = self.stage.path("tap.db")
        self.volumes = []

    def connect(self, table, values, *options, code=0, **env):
        values = [word for value in values for word in ("--value", value)]
        done = run_command("tapline-agent", ["journal", "connect", self.file, "--table", table, *values, *options,
                                             "--json"], env=env)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def rebuild(self, table, column):
        engine = sqlalchemy.create_engine(f"sqlite:///{self.file}")
        with engine.begin() as connection:
            operations = Operations(MigrationContext.configure(connection))
            with operations.batch_alter_table(table, recreate="always") as batch:
                batch.add_column(column)
        engine.dispose()

    def expect_each_pour_once(self):
        def settled():
            return [ml for ml, in self.stage.cluster.rows("SELECT volume_ml FROM pours ORDER BY 1")]

        wait_until(lambda: len(settled()) >= len(self.volumes) and self.stage.unmarked() == 0, 30, "the pours settle")
        self.assertEqual(settled(), sorted(self.volumes))
        self.assertEqual(self.stage.cluster.rows("SELECT code FROM tapline.quarantine"), [])

    def problem_codes(self, agent):
        done = run_command("tapline-agent",
                           ["status", "--journal", self.file, "--status-file", agent.status_file, "--json"])
        return [problem["code"] for problem in json.loads(done.stdout)["problems"]]

    def pour_through_rebuilds(self, table, pour):
        self.stage.journals.append(self.file)
        agent = self.stage.add_agent(self.file).start()
        pour()
        self.expect_each_pour_once()
        agent.stop()
        self.rebuild(table, sqlalchemy.Column("note", sqlalchemy.Text))
        pour()
        self.assertIn("source_table", self.problem_codes(agent))
        agent.start()
        self.expect_each_pour_once()
        for number in range(3):
            self.rebuild(table, sqlalchemy.Column(f"note_{number}", sqlalchemy.Text))
            pour()
            pour()
            self.expect_each_pour_once()
        self.assertNotIn("source_table", self.problem_codes(agent))
        must("tapline-agent", ["journal", "check", self.file])

    def test_litres_and_naive_times_arrive_once_through_rebuilds_and_a_kill(self):
        def pour(age="0 days"):
            self.volumes.append(300 + len(self.volumes))
            sql(self.file,
                "INSERT INTO pour_events (keg_id, volume_dispensed, timestamp) VALUES (1, ?, datetime('now', ?))",
                (self.volumes[-1] / 1000 + 0.0002, age))

        sql(self.file, POUR_EVENTS)
        pour("-3 days")
        values = [self.card, "tap_id=keg_id", "volume_ml=volume_dispensed * 1000", "end_ts=timestamp"]
        self.assertIn("unpaid_unknown", self.connect("pour_events", values, code=2))
        self.connect("pour_events", values, "--unpaid", "all", code=-signal.SIGKILL,
                     TAPLINE_TEST_STOP_AT="source.caught_up:2")
        self.assertEqual(json.loads(self.connect("pour_events", values, "--unpaid", "all"))["copied"], 1)
        self.pour_through_rebuilds("pour_events", pour)
        old = "SELECT volume_ml FROM pours WHERE poured_at < now() - interval '71 hours'"
        self.assertEqual(self.stage.cluster.rows(old), [(300,)])

    def test_pulses_and_unix_times_arrive_once_when_the_table_has_got_a_key(self):
        def pour():
            self.volumes.append(200 + len(self.volumes))
            sql(self.file, "INSERT INTO flowmeter (tap_id, flow_time, num_pulses) VALUES (0, ?, ?)",
                (int(time.time()), round(self.volumes[-1] * 5.6)))

        sql(self.file, FLOWMETER)
        sql(self.file, "INSERT INTO flowmeter VALUES (0, 1, 1000)")
        values = [self.card, "tap_id=tap_id + 1", "volume_ml=num_pulses / 5.6", "end_ts=flow_time"]
        self.assertIn("unstable_key", self.connect("flowmeter", values, code=2))
        self.rebuild("flowmeter", sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True))
        self.connect("flowmeter", values, "--unpaid", "none")
        self.pour_through_rebuilds("flowmeter", pour)

    def test_the_program_writes_on_after_each_autogenerated_migration(self):
        def autogenerate(columns):
            models = sqlalchemy.MetaData()
            sqlalchemy.Table("dispenses", models, sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True),
                             *(sqlalchemy.Column(name, sqlalchemy.Integer) for name in columns))
            engine = sqlalchemy.create_engine(f"sqlite:///{self.file}")
            with engine.begin() as connection:
                context = MigrationContext.configure(connection)
                code = render_python_code(produce_migrations(context, models).upgrade_ops)
                self.assertIn("drop_table('pours')", code)
                if len(columns) % 2:
                    connection.exec_driver_sql("BEGIN IMMEDIATE")
                exec("if True:\n    " + code, {"op": Operations(context), "sa": sqlalchemy})
            engine.dispose()

        def pour():
            self.volumes.append(300 + len(self.volumes))
            sql(self.file, "INSERT INTO dispenses (ml, at) VALUES (?, ?)", (self.volumes[-1], int(time.time())))

        sql(self.file, "CREATE TABLE dispenses (id INTEGER NOT NULL PRIMARY KEY, ml INTEGER, at INTEGER)")
        self.connect("dispenses", [self.card, "tap_id=1", "volume_ml=ml", "end_ts=at"])
        self.stage.journals.append(self.file)
        agent = self.stage.add_agent(self.file).start()
        columns = ["ml", "at"]
        for is_stopped in [False] * (10 if LONG else 2) + [True]:
            pour()
            columns.append(f"note_{len(columns)}")
            if is_stopped:
                agent.stop()
            autogenerate(columns)
            if is_stopped:
                self.assertIn("journal_adopted", self.problem_codes(agent))
                agent.start()
            wait_until(lambda: can_insert(self.file, "dispenses"), 30, "the program can write")
            pour()
            wait_until(lambda: not {"journal_adopted", "source_table"} & set(self.problem_codes(agent)), 30,
                       "the journal is rebuilt")
            self.expect_each_pour_once()

    def connect_events(self, *options):
        sql(self.file, POUR_EVENTS.replace("TABLE", "TABLE IF NOT EXISTS"))
        values = [self.card, "tap_id=keg_id", "volume_ml=volume_dispensed", "end_ts=timestamp"]
        self.connect("pour_events", values, *options)
        self.stage.journals.append(self.file)
        return self.stage.add_agent(self.file).start()

    def insert_event(self, key, volume_ml):
        sql(self.file, "INSERT INTO pour_events VALUES (?, 1, ?, strftime('%Y-%m-%dT%H:%M:%fZ'))", (key, volume_ml))

    def drop_journal(self, agent):
        agent.stop()
        for name, in sql(self.file, "SELECT name FROM sqlite_schema WHERE type = 'table' AND name <> 'pour_events'"
                                    " AND name NOT LIKE 'sqlite%'"):
            sql(self.file, f"DROP TABLE {name}")
        agent.start()
        wait_until(lambda: not {"journal_adopted", "source_table"} & set(self.problem_codes(agent)), 30, "repaired")

    def restore_central(self, backups):
        self.stage.central.stop()
        self.stage.cluster.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.stage.verb("backup", "restore", "newest", "--into", "bar", *backups)
        self.stage.central.start().wait_ready()

    def test_rows_that_no_backup_has_outlast_their_journal_and_a_restore(self):
        backups, empty_backups = (["--backups", self.stage.path(name)] for name in ("backups", "empty"))
        self.stage.verb("backup", "take", *empty_backups)
        agent = self.connect_events()
        self.volumes = [100]
        self.insert_event(1, 100)
        self.expect_each_pour_once()
        self.stage.verb("backup", "take", *backups)
        self.volumes.append(200)
        self.insert_event(2, 200)
        self.expect_each_pour_once()
        for _ in range(2):
            self.drop_journal(agent)
            self.assertEqual(sql(self.file, "SELECT volume_ml FROM pours"), [(200,)])
            wait_until(lambda: not self.stage.unmarked(), 30, "central has acknowledged it again")
            self.expect_each_pour_once()
        self.restore_central(backups)
        self.volumes.append(300)
        self.insert_event(3, 300)
        self.expect_each_pour_once()

        self.restore_central(empty_backups)
        sql(self.file, "UPDATE pour_events SET volume_dispensed = 110 WHERE id = 1")
        self.volumes[0] = 110
        self.connect("pour_events", [], "--resend", "id = 2 AND missing", code=2)
        for which, copied in (("id > 1", 0), ("all", 1), ("all", 0)):
            self.assertEqual(json.loads(self.connect("pour_events", [], "--resend", which))["copied"], copied)
        self.expect_each_pour_once()

    def test_resending_doubles_nothing_and_leaves_out_rows_that_were_never_sent(self):
        sql(self.file, POUR_EVENTS)
        for key in range(1, 7):
            self.insert_event(key, 50)
        agent = self.connect_events("--unpaid", "none")
        self.volumes = [100, 100]
        self.insert_event(7, 100)
        self.insert_event(8, 100)
        self.expect_each_pour_once()
        self.drop_journal(agent)
        self.assertEqual(sql(self.file, "SELECT volume_ml FROM pours"), [])
        report = json.loads(self.connect("pour_events", [], "--resend", "all"))
        self.assertEqual((report["copied"], report["not_resent"], report["not_resent_keys"]), (2, 6, list("23456")))
        self.assertIn("6 rows can't be resent", " ".join(report["warnings"]))
        self.expect_each_pour_once()
        for which, warning in (("all", "6 rows can't be resent (id ..., 2, 3, 4, 5, 6)"),
                               ("id > 1", "5 rows can't be resent (id 2, 3, 4, 5, 6)")):
            done = run_command("tapline-agent", ["journal", "connect", self.file, "--resend", which])
            self.assertIn(warning, done.stdout)

        # The manual's way to enter a row that can't be resent keeps the row's time.
        manual = pathlib.Path(ROOT, "docs/reference/own-table.md").read_text()
        insert = re.search(r'INSERT INTO pours [^"]*', manual)[0].replace("'A1B2C3D4'", self.card.partition("=")[2])
        sql(self.file, re.sub(r"'20[^']*Z'", "strftime('%Y-%m-%dT%H:%M:%SZ', 'now', '-3 days')", insert))
        self.volumes.append(300)
        self.expect_each_pour_once()
        old = "SELECT volume_ml FROM pours WHERE poured_at < now() - interval '71 hours'"
        self.assertEqual(self.stage.cluster.rows(old), [(300,)])

        # A row that this very command copies isn't in the ledger yet.
        agent.sigkill()
        self.rebuild("pour_events", sqlalchemy.Column("note", sqlalchemy.Text))
        sql(self.file, "INSERT INTO pour_events VALUES (9, 1, 300, strftime('%Y-%m-%dT%H:%M:%fZ'), '')")
        report = json.loads(self.connect("pour_events", [], "--resend", "id > 6"))
        self.assertEqual((report["copied"], report["not_resent"]), (1, 0))

    def test_answering_a_doubt_neither_doubles_a_quarantined_pour_nor_hides_a_correction(self):
        agent = self.connect_events()
        self.insert_event(1, 100)
        self.insert_event(2, None)
        wait_until(lambda: self.stage.cluster.rows("SELECT code FROM tapline.quarantine"), 30, "one pour waits")
        sql(self.file, "UPDATE pour_events SET volume_dispensed = 333")
        self.assertIn("source_table", self.problem_codes(agent))
        self.assertEqual(json.loads(self.connect("pour_events", [], "--unpaid", "all"))["copied"], 0)
        self.assertIn("source_changed", self.problem_codes(agent))
        self.connect("pour_events", [])
        self.assertNotIn("source_changed", self.problem_codes(agent))

    def test_without_a_time_a_volume_that_is_filled_in_is_not_a_second_pour(self):
        sql(self.file, POUR_EVENTS)
        self.connect("pour_events", [self.card, "tap_id=keg_id", "volume_ml=volume_dispensed"])
        self.insert_event(1, None)
        sql(self.file, "UPDATE pour_events SET volume_dispensed = 333")
        self.assertEqual(json.loads(self.connect("pour_events", [], "--unpaid", "all"))["copied"], 0)
        self.assertEqual(sql(self.file, "SELECT volume_ml FROM pours"), [(None,)])

    def test_connect_shows_the_pours_first_and_refuses_before_it_touches_the_file(self):
        sql(self.file, POUR_EVENTS)
        sql(self.file, POUR_EVENTS.replace("pour_events", "other"))
        sql(self.file, "INSERT INTO pour_events VALUES (1, 1, 0.5, '2026-01-01 20:00:00'), (2, 1, 0, NULL)")
        untouched = pathlib.Path(self.file).read_bytes()
        values = ["tap_id=keg_id", "volume_ml=volume_dispensed", "end_ts=timestamp"]
        preview = json.loads(self.connect("pour_events", values, "--unpaid", "all", "--dry-run"))
        self.assertEqual((preview["copied"], preview["samples"][0]["volume_ml"]), (2, "0.5"))
        self.assertRegex(" ".join(preview["warnings"]), "Check the unit.*add --when.*no time.*without a zone")
        deep = "volume_ml=" + "(" * 86 + "1" + ")" * 86
        self.connect("pour_events", [*values, deep], "--unpaid", "none", code=2)
        self.assertEqual(answer_at_terminal(self.file, "n\n"), 3)
        self.assertEqual(pathlib.Path(self.file).read_bytes(), untouched)
        self.assertEqual([name for name in os.listdir(self.stage.directory) if "tap.db" in name], ["tap.db"])

        self.assertEqual(answer_at_terminal(self.file, "y\n"), 0)
        self.assertIn("already_connected", self.connect("other", [], code=3))
        self.connect("other", [], "--replace")
        self.assertEqual(json.loads(self.connect("pour_events", [], "--replace", "--unpaid", "all"))["copied"], 0)

    def test_connect_warns_of_a_decimal_comma_until_it_is_converted(self):
        sql(self.file, POUR_EVENTS)
        sql(self.file, "INSERT INTO pour_events VALUES (1, 1, '1,5', NULL), (2, 1, 0.5, NULL)")
        for litres, is_warned in (("volume_dispensed", True), ("replace(volume_dispensed, ',', '.')", False)):
            values = ["tap_id=keg_id", f"volume_ml={litres} * 1000"]
            preview = json.loads(self.connect("pour_events", values, "--unpaid", "all", "--dry-run"))
            self.assertEqual("volume_dispensed has numbers with a decimal comma" in str(preview["warnings"]), is_warned)
        self.assertEqual(float(preview["samples"][0]["volume_ml"]), 1500)

    def test_copied_history_is_listed_with_its_own_time(self):
        sql(self.file, FLOWMETER.replace("(", "(id INTEGER PRIMARY KEY, "))
        sql(self.file, "INSERT INTO flowmeter VALUES (1, 1, strftime('%s', '2026-03-01 12:00:00'), 300)")
        self.connect("flowmeter", [self.card, "tap_id=tap_id", "volume_ml=num_pulses", "end_ts=flow_time"],
                     "--unpaid", "all")
        self.stage.cluster.rows("DELETE FROM tapline.card_guest_history; DELETE FROM tapline.tap_keg_history")
        self.stage.add_agent(self.file).start()
        [pour] = wait_until(lambda: self.stage.verb("pours", "list")["pours"], 30, "it settles")
        self.assertEqual((pour["poured_at"][:16], pour["is_device_time"]), ("2026-03-01T12:00", True))

    def test_the_manuals_example_and_a_foreign_table_named_pours(self):
        page = pathlib.Path(ROOT, "docs/reference/own-table.md").read_text()
        table, command, resend, _insert = re.findall(r"```(?:sql|sh)\n(?:sudo )?(.*?)```", page, re.S)
        sql(self.file, table.replace("dispenses", "pours"))
        sql(self.file,
            "INSERT INTO pours VALUES (1, 1, 0.1, '2026-01-01', 1), (2, 1, 0.2, '2026-01-01', 0), (3, 1, 0, NULL, 0)")
        self.assertIn("Rename that table", self.connect("pours", ["tap_id=faucet", "volume_ml=litres"], code=5))
        sql(self.file, "ALTER TABLE pours RENAME TO dispenses")
        self.assertIn("journal connect", run_command("tapline-agent", ["journal", "adopt", self.file]).stderr)
        subprocess.run(["sh", "-ec", command + resend], check=True, cwd=self.stage.directory,
                       env=clean_environment({"PATH": os.path.dirname(program("tapline-agent")) + ":/bin"}))
        sql(self.file, "UPDATE dispenses SET litres = 0.3, finished = '2026-01-02' WHERE id = 3")
        must("tapline-agent", ["journal", "connect", self.file, "--undo"])
        sql(self.file, "INSERT INTO dispenses VALUES (4, 1, 0.4, '2026-01-03', 0)")
        self.assertEqual(sql(self.file, "SELECT volume_ml FROM pours ORDER BY seq"), [(200,), (300,)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
