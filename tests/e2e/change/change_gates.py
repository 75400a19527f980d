"""Each gate of `change run` refuses by itself, says what it measured and how to open it, and then opens."""
# ctest: busy pg18

import contextlib
import os
import shutil
import unittest

import psycopg2

from lab import wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import ROOT

HAZARD = revision("aaaa", "0001_m1_baseline", "ALTER TABLE pours ALTER COLUMN volume_ml TYPE bigint;",
                  "ALTER TABLE pours ALTER COLUMN volume_ml TYPE int;")
CONTRACT = revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;",
                    more="-- Requires Journal: j0002\n").replace("Phase: expand", "Phase: contract")


class Gates(ChangeCase):
    def closed(self, *arguments, env=None):
        """Of a run that has the word: which gates stopped it."""
        code, said, errors = self.run_it(*arguments, env=env)
        self.assertEqual(code, 3, f"{said}\n{errors}")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        shut = [gate for gate in said["gates"] if not gate["open"]]
        for gate in shut:
            self.assertTrue(gate["measured"] and gate["how"], gate)
        return [gate["gate"] for gate in shut]

    def only(self, gate, *arguments, env=None):
        with self.subTest(gate):
            self.assertEqual(self.closed(*arguments, env=env), [gate])

    def all_open(self):
        said = self.good("change", "run", "--gates")
        self.assertTrue(said["open"], said)

    @begins_with(ChangeCase.is_backed_up)
    def test_each_gate_refuses_alone_and_opens_when_its_cause_is_gone(self):
        self.commit(aaaa=MORE)
        sql = self.stage.cluster.rows
        self.approved()
        self.all_open()
        self.good("environment", "staging", "--confirm", WORD)
        self.only("environment")
        self.good("environment", "production")

        self.only("database", "--database-url", self.stage.database_url, env={"DATABASE_URL": ""})
        with open(self.stage.path("database_url"), "w", encoding="utf-8") as file:
            file.write(self.stage.database_url)
        self.assertTrue(self.good("change", "run", "--gates", env={"DATABASE_URL": ""})["open"], "as under sudo")

        readme = os.path.join(self.files, "README")
        with open(readme, "w", encoding="utf-8") as file:
            file.write("x")
        self.only("files")
        os.remove(readme)

        self.commit(aaaa=MORE.replace("int PRIMARY", "bigint PRIMARY"))
        self.only("plan")
        self.commit(aaaa=MORE)

        sql("INSERT INTO audit_logs (log_id, action) SELECT gen_random_uuid(), 'x' FROM generate_series(1, 20000)")
        # A session reports its rows as it ends. After an ANALYZE they would be counted twice.
        live = "SELECT n_live_tup FROM pg_stat_user_tables WHERE relname = 'audit_logs'"
        wait_until(lambda: sql(live) == [(20000,)], 30, "statistics")
        self.only("growth")
        sql("TRUNCATE audit_logs")
        wait_until(lambda: sql(live) == [(0,)], 30, "statistics of the empty table")

        backups = self.stage.path("backups")
        os.rename(backups, backups + ".away")
        self.only("backup")
        os.rmdir(backups)
        os.rename(backups + ".away", backups)

        sql("ALTER TABLE guests ADD COLUMN by_hand int")
        self.only("drift")
        sql("ALTER TABLE guests DROP COLUMN by_hand")

        journal = self.stage.new_journal()
        agent = self.stage.add_agent(journal, "bar-1").start()
        wait_until(lambda: sql("SELECT 1 FROM tapline.journal WHERE free_bytes IS NOT NULL"), 60, "hello")
        agent.stop()
        sql("UPDATE tapline.journal SET free_bytes = 70000000")
        self.only("room", "--hold", "1440")
        self.good("hold", "open", "--reason", "somebody's own")
        self.only("room")
        self.good("hold", "close")
        self.all_open()

        with contextlib.closing(psycopg2.connect(self.stage.database_url, application_name="pg_dump")):
            self.only("backup")
        wait_until(lambda: not sql("SELECT 1 FROM pg_stat_activity WHERE application_name = 'pg_dump'"), 30, "it ends")

        self.settings("one_person = true\n")
        self.only("contacts")
        self.settings(self.SETTINGS + "people = 2\n")
        self.only("roles")
        self.settings(self.SETTINGS)

        for words in ((), ("--confirm", "bar"), ("--confirm", "bar-PROD-OK!")):
            self.refused("not_confirmed", "change", "run", *words, env={"TAPLINE_CONFIRM": WORD, "CONFIRM": WORD})
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    @begins_with(ChangeCase.is_backed_up)
    def test_rehearsal_roles_and_window_are_wanted_one_by_one(self):
        self.commit(aaaa=MORE)
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        self.assertEqual(self.closed(), ["roles", "rehearsal", "growth"])
        self.refused("not_rehearsed", "change", "approve", "--as", "reviewer")
        for role in ("operator", "incident-owner"):
            self.good("change", "approve", "--as", role)
        self.assertEqual(self.closed(), ["roles", "rehearsal", "growth"])
        self.refused("change_open", "change", "plan", "--title", "y", "--dir", self.files)
        self.good("change", "abandon", "--reason", "another window")
        self.settings(self.SETTINGS.replace("one_person = true", ""))
        self.good("change", "plan", "--title", "x", "--dir", self.files, "--from", "tomorrow 02:00+01")
        self.refused("own_review", "change", "approve", "--as", "reviewer")
        self.settings(self.SETTINGS)
        self.good("change", "rehearse")
        self.assertEqual(self.closed(), ["window", "roles"])
        for role in ("reviewer", "operator"):
            self.good("change", "approve", "--as", role)
        self.assertEqual(self.state()["missing_roles"], ["incident-owner"])
        self.good("change", "approve", "--as", "incident-owner")
        self.only("window")
        self.assertEqual(self.good("audit", "verify")["findings"], [])

    def test_a_plan_that_could_only_fail_in_the_night_is_refused(self):
        self.commit(aaaa=MORE)
        for kind, words in (
            ("window", ("--from", "2099-12-24 02:00", "--until", "2099-12-20 04:00")),
            ("window", ("--until", "2020-01-01")),
            ("time", ("--from", "2099-12-24 02:00 UTC+1")),
            ("time", ("--from", "2099-12-24 02:00 CET+1")),
            ("time", ("--from", "22.12.22 23:00")),
            ("time", ("--from", "infinity")),
            ("time", ("--from", "soon")),
        ):
            code, said, _ = self.verb("change", "plan", "--title", "x", "--dir", self.files, *words)
            self.assertEqual((code, said.get("error", {}).get("kind")), (2, kind), words)
        planned = self.good("change", "plan", "--title", "x", "--dir", self.files, "--from", "24-Dec-2099 02:00 +01")
        self.assertEqual(planned["window"]["from"], "2099-12-24T01:00:00Z")
        self.good("change", "abandon", "--reason", "x")
        for role in ("app_role", "gateway_role", "freeze_role"):
            self.settings(self.SETTINGS + f'{role} = "bar_ap"\n')
            said = self.verb("change", "plan", "--title", "x", "--dir", self.files)[1]
            self.assertIn("there is no role bar_ap", said["error"]["message"], role)

    @begins_with(ChangeCase.is_backed_up)
    def test_lint_stops_what_would_stop_the_bar(self):
        self.settings(self.SETTINGS + "lock_limit_ms = 1\n")
        self.commit(aaaa=HAZARD)
        self.approved()
        self.only("lint")

    @only_long("change_gates.lint_stops_what_would_stop_the_bar")
    def test_lint_also_stops_a_change_that_begins_with_a_stamp(self):
        self.settings(self.SETTINGS + "lock_limit_ms = 0\n")
        self.commit(aaaa=HAZARD)
        self.stage.cluster.rows("DELETE FROM alembic_version")
        self.prepared("--stamp", "0001_m1_baseline")
        code, said, _ = self.run_it()
        self.assertEqual((code, self.heads()), (3, []), said)
        gates = self.verb("change", "run", "--gates")[1]["gates"]
        self.assertEqual([gate["gate"] for gate in gates if not gate["open"]], ["lint"])

    def test_a_file_that_is_newer_than_the_plan_stops_a_change_before_its_stamp(self):
        self.commit(aaaa=MORE)
        self.stage.cluster.rows("DELETE FROM alembic_version")
        self.prepared("--stamp", "0001_m1_baseline")
        self.commit(bbbb=revision("bbbb", "aaaa", "CREATE TABLE later (id int);", "DROP TABLE later;"))
        code, said, _ = self.run_it()
        self.assertEqual((code, self.heads()), (3, []), said)

    def test_a_change_runs_as_planned_by_a_release_that_has_more_revisions_of_its_own(self):
        older = os.path.join(self.files, "tapline")
        shutil.copytree(os.path.join(ROOT, "migrations/postgres/tapline"), older,
                        ignore=lambda _, names: [name for name in names if name >= "t0025"])
        self.good("downgrade", "t0022_bookings", "--lineage", "tapline")
        self.commit()
        self.prepared()
        shutil.rmtree(older)  # the built-in revisions take over
        self.commit()
        self.good("change", "rehearse")
        code, said, errors = self.run_it()
        self.assertEqual(code, 0, (said, errors))
        self.assertEqual(self.stage.cluster.one("SELECT version_num FROM tapline.alembic_version"), "t0024_values")

    def test_an_allow_that_no_approver_has_seen_opens_no_gate(self):
        self.settings(self.SETTINGS + "lock_limit_ms = 0\n")
        update = "UPDATE beverages SET name = name;"
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", update, "SELECT 1;"))
        self.prepared()
        allowed = "-- tapline: allow whole_table_write: two rows\n" + update
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", allowed, "SELECT 1;"))
        self.only("lint")
        self.good("change", "abandon", "--reason", "x")
        self.approved()
        self.all_open()

    def test_a_rehearsal_settles_real_pours_of_the_fleet_and_fails_where_it_cannot(self):
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, 1, count=60, rate=20).run()
        wait_until(lambda: self.stage.settled() == 60, 60, "pours are there to be sampled")
        self.commit(aaaa=MORE)
        self.prepared()
        (shape,) = next(event for event in self.good("change", "report")["events"] if event["event"] == "rehearsed")["data"]["replayed"]
        self.assertEqual((shape["revision"], shape["broken"], shape["quarantined"]), ("j0001", False, {}))
        self.assertGreater(shape["settled"], 0)
        self.good("change", "abandon", "--reason", "x")
        # Lint lets it pass, because nobody has such rows yet; every tap would pour into quarantine.
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline",
                                  "ALTER TABLE pours ADD CONSTRAINT small CHECK (volume_ml < 1) NOT VALID;",
                                  "ALTER TABLE pours DROP CONSTRAINT small;"))
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        code, said, errors = self.verb("change", "rehearse")
        self.assertEqual((code, said["passed"]), (1, False), errors)
        self.assertIn("settle_error/23514", said["replayed"][0]["quarantined"])
        self.assertEqual(self.closed(), ["roles", "rehearsal", "growth"])

    def test_a_contract_waits_for_the_fleet(self):
        self.stage.cluster.rows("INSERT INTO tapline.journal_revision (revision, place, since, agent_version)"
                                " VALUES ('j0002', 2, 't0006_compat', '0.2.0')")
        self.commit(aaaa=CONTRACT)
        self.prepared()
        self.stage.add_agent(self.stage.new_journal(), "bar-1").start()
        self.stage.add_tap(self.stage.journals[-1], 1, count=3).run()
        wait_until(lambda: self.stage.settled() == 3, 30, "it is served")
        self.only("fleet")


if __name__ == "__main__":
    unittest.main(verbosity=2)
