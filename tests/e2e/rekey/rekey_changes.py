"""A key conversion in production: its runbook, its ways back, its watch and its notices."""
# ctest: busy slow pg18

import datetime
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import unittest

from lab import wait_until
from lab.change_case import WORD
from lab.long_run import only_long
from lab.programs import ROOT, TapSim, clean_environment, program, run_command
from lab.rekey_case import CARDS, EXAMPLE, TRIGGERS_OFF, RekeyCase

RECOVER = "change", "recover", "--confirm", WORD
TWO_PHASES = "--phases", "current-and-previous"
UNPAIR = TRIGGERS_OFF + "UPDATE guests SET invited_by_uuid = gen_random_uuid()"


class Changes(RekeyCase):
    def ready(self, target, *paging, start=None, matrix="", plan=(), early=True):
        heard = self.heard = []
        kill_at = self.kill_at = {}  # the process that sends this notice is killed while it waits for the answer

        class Hook(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                heard.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["event"])
                if heard[-1] in kill_at:
                    kill_at.pop(heard[-1]).kill()
                    return
                self.send_response_only(204)
                self.end_headers()

        server = http.server.HTTPServer(("127.0.0.1", 0), Hook)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.settings(f'webhooks = ["http://127.0.0.1:{server.server_port}"]\n[change.rekey]\nevery_s = 1\n{matrix}')
        self.create()
        self.write_phases("guests", *paging, *(["--early-promotion"] if early else []))
        self.commit()
        if start:
            self.up(start)
        self.prepared("--to", target, *plan)

    def events(self, *change):
        return [event["event"] for event in self.good("change", "report", *change)["events"]]

    def settle_by_uuid(self):
        tap = self.pouring(self.serve().url)
        wait_until(lambda: self.one("SELECT count(*) FROM tapline.receipt"), 60, "a pour is settled")
        tap.stop()
        self.rows("UPDATE tapline.receipt r SET guest_id = guest_uuid FROM guests g "
                  "WHERE g.guest_id::text = r.guest_id")  # as rules by uuid leave them

    def watching(self):
        run = self.spawn("change", "run", "--confirm", WORD, "--monitor", "10m")
        log = pathlib.Path(self.directory, "spawned.log")
        wait_until(lambda: "monitoring" in log.read_text() or run.poll() is not None, 120, "the watch begins")
        self.assertIsNone(run.poll(), log.read_text())
        return run

    def filling(self, matrix=""):
        self.ready("rekey1_dual", "--batch", "100", matrix=matrix, start="rekey1_expand")
        # A baseline of a bar that works, and a row that keeps the fill from ending.
        self.blocker = self.session("blocker")
        self.blocker.execute("BEGIN; COMMIT;" * 5_000 + "SELECT pg_stat_force_next_flush()")
        self.blocker.execute("BEGIN; SELECT FROM pours WHERE pour_id = 350 FOR UPDATE")
        run = self.spawn("change", "run", "--confirm", WORD)
        wait_until(lambda: self.one("SELECT count(guest_uuid) FROM pours") == 300, 120, "the fill meets the row")
        return run

    def test_the_runbook_converts_the_example_while_a_tap_pours(self):
        shutil.copytree(EXAMPLE, self.directory, dirs_exist_ok=True)
        page = pathlib.Path(ROOT, "docs/reference/rekey.md").read_text()
        blocks = re.findall(r"^```sh\n(.*?)^```$", page, re.S | re.M)
        environment = clean_environment({"DATABASE_URL": self.url, "EMAIL": "x@x", "GIT_AUTHOR_NAME": "x",
                                         "GIT_COMMITTER_NAME": "x"})
        environment["PATH"] = f"{os.path.dirname(program('tapline-central'))}:{os.environ['PATH']}"
        for block in blocks:
            if block is blocks[1]:
                tap = self.pouring(self.serve().url)
            if block is blocks[-1]:
                self.refused("old_key_in_use", "rekey", "write", "--contract", "--dir", self.files)
                status = run_command("tapline-central", ["rekey", "status"], env={"DATABASE_URL": self.url})
                self.assertIn("next, once nothing blocks the contract: tapline-central rekey write", status.stdout)
                self.a_day_passes()
            done = subprocess.run(["sh", "-ec", block], cwd=self.directory, env=environment, timeout=300,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stdout[-3_000:])
            self.assertLess(done.stdout.count("\n"), 400, "a reader can follow the output")
        self.assertEqual(self.head(), "rekey1_contract")
        online = self.events("c0001")
        self.assertEqual((online.count("held"), online.count("baseline")), (0, 1))
        settled = self.one("SELECT count(sent_as) FROM pours")
        wait_until(lambda: self.one("SELECT count(sent_as) FROM pours") > settled, 60, "a pour follows the contract")
        self.assert_each_pour_is_charged_once(tap)

        self.rows("INSERT INTO cards (uid, guest_uuid) SELECT 'new', guest_uuid FROM guests LIMIT 1")
        self.restore()
        self.assertEqual((self.head(), self.one("SELECT count(guest_id) FROM cards WHERE uid = 'new'")), ("by_uuid", 1))
        self.assert_each_pour_is_charged_once(tap, self.one_more_pour())
        self.good("rekey", "verify")

    def one_more_pour(self):
        """It makes the agent talk to central before its next heartbeat."""
        tap = TapSim(self.directory, f"{self.directory}/journal1.db", "late", cards=CARDS, count=1, seed=99)
        tap.run()
        return tap

    def restore(self):
        """Accepts the losses, and runs the SQL that applies them again."""
        code, done, _ = self.verb(*RECOVER, "--restore")
        if code:
            losses = re.findall(r"--lose '?([^ ']+)", done["error"]["hint"])
            done = self.good(*RECOVER, "--restore", *(f"--lose={word}" for word in losses))
        for file in done["lost_rows_files"]:
            subprocess.run(["psql", "-Xq", "-f", file, self.url], check=True)

    @only_long("rekey_changes.the_runbook_converts_the_example_while_a_tap_pours")
    def test_a_restore_beside_tables_of_the_bars_own_design_charges_no_pour_twice(self):
        self.ready("rekey1_promote", start="rekey1_dual")
        self.assertEqual(self.run_it()[0], 0)
        tap = self.pouring(self.serve().url)
        wait_until(lambda: self.one("SELECT count(sent_as) FROM pours") > 3, 60, "pours are settled")
        self.assert_each_pour_is_charged_once(tap)
        self.rows("INSERT INTO guests (name) VALUES ('Cem')")
        self.restore()
        self.assert_each_pour_is_charged_once(tap, self.one_more_pour())

    def test_phases_go_back_across_changes_and_keep_what_was_written_since(self):
        self.ready("rekey1_dual")
        self.assertEqual(self.run_it()[0], 0)
        self.prepared("--to", "rekey1_promote")
        self.assertEqual(self.run_it()[0], 0)
        self.rows("INSERT INTO guests (name, guest_uuid) VALUES ('Cem', gen_random_uuid())")
        two = *RECOVER, *TWO_PHASES
        self.assertEqual(self.verb(*two, env={"TAPLINE_TEST_STOP_AT": "revision.live_statement:3"})[0], -9)
        self.assertEqual(self.state()["next"],
                         "`change recover c0002 --phases current-and-previous` finishes the rollback")
        self.good(*two)
        self.settle_by_uuid()
        self.refused("receipts_untranslated", *RECOVER, "c0001", "--phases", "current")
        refused = self.verb("change", "status", "c0001")[1]
        self.assertEqual((refused["rollback_unfinished"], "receipts" in refused["rollback_refused"]), (False, True))
        erased = "00000000-0000-0000-0000-000000000000"
        self.rows("INSERT INTO tapline.correction (journal_id, epoch, seq, number, pour_id, kind, old_guest_id,"
                  " old_keg_id, old_volume_ml, old_amount, new_guest_id, new_keg_id, new_volume_ml, new_amount,"
                  " price_per_liter, who, reason)"
                  " SELECT journal_id, epoch, seq, n, pour_id, 'amend', guest_id, keg_id, 1, 1,"
                  f" (ARRAY['{erased}', guest_id])[n],"
                  " keg_id, 1, 1, 1, 'anna', 'test' FROM tapline.receipt, generate_series(1, 2) n WHERE seq = 1")
        # The example converts only the guests, so a guest's key stands in for a pour's.
        self.rows("INSERT INTO tapline.pour_value SELECT guest_id, '{}', now() FROM tapline.receipt WHERE seq = 1")
        self.good("rekey", "repair", "--rows", "--confirm", WORD)
        self.assertEqual(self.one("SELECT pour_id FROM tapline.pour_value"),
                         self.one("SELECT guest_id FROM tapline.receipt WHERE seq = 1"))
        guest = self.one("SELECT guest_id::int::text FROM tapline.receipt WHERE seq = 1")
        self.assertEqual(self.rows("SELECT old_guest_id, new_guest_id FROM tapline.correction ORDER BY number"),
                         [(guest, erased), (guest, guest)])
        states = [self.verb("change", "status", change)[1]["state"] for change in ("c0001", "c0002")]
        self.assertEqual((self.head(), states), ("rekey1_indexes", ["failed", "recovered"]))
        self.good(*RECOVER, "c0001", "--phases", "current")
        self.assertEqual(self.good("rekey", "status")["next"], "tapline-central change status c0001")
        self.assertIn("`change recover c0001` rolls back the rest", self.state()["next"])
        self.assertIn("--phases current", self.refused("would_be_lost", *RECOVER, "c0001")["hint"])
        self.assertEqual(self.head(), "rekey1_fill")
        self.good(*RECOVER, "c0001", *TWO_PHASES)
        self.assertNotIn("--phases", self.refused("would_be_lost", *RECOVER, "c0001")["hint"])
        self.good(*RECOVER, "c0001", "--lose", "tapline_rekey1")
        self.assertEqual((self.head(), self.one("SELECT count(*) FROM guests WHERE name = 'Cem'")), ("start", 1))
        self.good("audit", "verify")

    def test_finishing_one_phase_of_the_watchs_rollback_leaves_the_earlier_change_alone(self):
        self.ready("rekey1_dual")
        self.assertEqual(self.run_it()[0], 0)
        self.prepared("--to", "rekey1_promote")
        run = self.watching()
        self.rows(TRIGGERS_OFF + "UPDATE guests SET invited_by = 9999, invited_by_uuid = gen_random_uuid()")
        self.assertNotEqual(run.wait(120), 0)  # the orphans stop the rollback at its validation
        self.assertEqual(self.good("rekey", "status")["half_done"]["direction"], "downgrade")
        self.rows(TRIGGERS_OFF + "UPDATE guests SET invited_by = NULL, invited_by_uuid = NULL")
        self.assertEqual([gate["how"] for gate in self.run_it()[1]["gates"] if gate["gate"] == "plan"],
                         ["finish that phase with `change recover --phases current` first"])
        self.assertEqual(self.state()["next"],
                         "`change recover c0002 --phases current` finishes the rollback of this phase")
        self.good(*RECOVER, "--phases", "current")
        self.assertEqual((self.head(), self.good("change", "status", "c0001")["state"]), ("rekey1_dual", "closed"))
        self.assertIn("`change recover c0001 --phases current`",
                      self.refused("wrong_state", *RECOVER, "--phases", "current")["hint"])

    @only_long("rekey_changes.a_repeated_rollback_keeps_its_target_in_the_earlier_change")
    def test_a_repeated_rollback_keeps_its_target_after_it_has_undone_a_half_done_phase(self):
        self.ready("rekey1_promote")
        self.assertEqual(self.run_it()[0], 0)
        self.good(*RECOVER, "--phases", "current")
        report = self.session("report")
        report.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")  # the index build waits for it
        run = self.spawn("change", "run", "--confirm", WORD)
        wait_until(lambda: self.good("rekey", "status")["half_done"], 60, "the promotion begins")
        run.kill()
        report.execute("COMMIT")
        wait_until(lambda: not self.good("rekey", "status")["running"], 30, "its sessions end")
        self.rows("""CREATE FUNCTION tapline.fail() RETURNS event_trigger LANGUAGE plpgsql AS
                $$ BEGIN ASSERT current_query() !~ 'DROP NOT NULL'; END $$;
            CREATE EVENT TRIGGER fail ON ddl_command_start EXECUTE FUNCTION tapline.fail()""")
        self.assertNotEqual(self.verb(*RECOVER, *TWO_PHASES)[0], 0)
        self.assertEqual((self.head(), self.good("rekey", "status")["half_done"]), ("rekey1_dual", None))
        self.rows("DROP FUNCTION tapline.fail CASCADE")
        self.good(*RECOVER, *TWO_PHASES)
        self.assertEqual(self.head(), "rekey1_indexes")

    def test_a_repeated_rollback_keeps_its_target_in_the_earlier_change(self):
        self.ready("rekey1_indexes")
        self.assertEqual(self.run_it()[0], 0)
        self.prepared("--to", "rekey1_dual")
        self.assertEqual(self.run_it()[0], 0)
        self.settle_by_uuid()
        self.refused("receipts_untranslated", *RECOVER, *TWO_PHASES)
        self.assertEqual(self.head(), "rekey1_indexes")
        self.good("rekey", "repair", "--rows", "--confirm", WORD)
        self.good(*RECOVER, *TWO_PHASES)
        self.assertEqual(self.head(), "rekey1_fill")

    @only_long("rekey_changes.a_repeated_rollback_keeps_its_target_in_the_earlier_change")
    def test_a_rollback_that_is_killed_between_two_changes_keeps_its_target(self):
        self.ready("rekey1_fill")
        self.assertEqual(self.run_it()[0], 0)
        self.prepared("--to", "rekey1_indexes")
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual(self.verb(*RECOVER, *TWO_PHASES, env={"TAPLINE_TEST_STOP_AT": "change.recovering:2"})[0], -9)
        rollback = self.kill_at["recovered"] = self.spawn(*RECOVER, *TWO_PHASES)
        self.assertEqual((rollback.wait(120), self.head()), (-9, "rekey1_fill"))
        self.good(*RECOVER, "c0001", *TWO_PHASES)
        self.assertEqual(self.head(), "rekey1_expand")

    def test_a_half_done_rollback_is_reported_as_such_while_a_later_change_is_planned(self):
        self.ready("rekey1_promote", start="rekey1_dual")
        self.assertEqual(self.run_it()[0], 0)
        sql = pathlib.Path(self.directory, "later.sql")
        sql.write_text("-- tapline: upgrade\nCREATE TABLE later (n int PRIMARY KEY);\n"
                       "-- tapline: downgrade\nDROP TABLE later;\n")
        self.good("revision", "-m", "later", "--lineage", "app", "--dir", self.files, "--upgrade-sql", str(sql))
        self.commit()
        self.prepared()
        one = *RECOVER, "c0001", "--phases", "current"
        self.assertEqual(self.verb(*one, env={"TAPLINE_TEST_STOP_AT": "revision.live_statement:3"})[0], -9)
        gates = self.verb("change", "run", "c0002", "--gates")[1]["gates"]
        self.assertIn("`change status` with its id", next(gate["how"] for gate in gates if gate["gate"] == "plan"))
        self.assertIn("`change recover c0001 --phases current`", self.verb("change", "status", "c0001")[1]["next"])
        self.rows(TRIGGERS_OFF + "UPDATE guests SET invited_by = 9999, invited_by_uuid = gen_random_uuid()")
        self.assertNotEqual(self.verb(*one)[0], 0)  # it gets as far as the validation
        self.assertNotIn("rollback_refused", self.verb("change", "status", "c0001")[1])

    def test_a_rollback_builds_its_index_without_parallel_workers(self):
        self.ready("rekey1_promote", start="rekey1_dual")
        self.assertEqual(self.run_it()[0], 0)
        self.rows("""CREATE FUNCTION tapline.tell() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            IF current_query() ~ 'CONCURRENTLY' THEN
                RAISE LOG 'workers: %', current_setting('max_parallel_maintenance_workers');
            END IF; END $$;
            CREATE EVENT TRIGGER tell ON ddl_command_start WHEN TAG IN ('CREATE INDEX')
            EXECUTE FUNCTION tapline.tell()""")
        self.verb(*RECOVER, "--phases", "current")  # it reports the event trigger as drift
        self.assertEqual(set(re.findall(r"workers: (\d)", pathlib.Path(self.cluster.log).read_text())), {"0"})

    def test_broken_integrity_takes_back_every_phase_of_the_change(self):
        self.ready("rekey1_promote", early=False)
        run = self.watching()
        chosen = self.one("SELECT gen_random_uuid()::text")
        self.rows(UNPAIR + "; INSERT INTO guests (guest_id, guest_uuid, name) VALUES (777, %s, 'loaded')", (chosen,))
        self.assertEqual((run.wait(120), self.head(), self.findings()), (5, "rekey1_map", set()))
        self.assertEqual(self.heard, ["planned", "started", "watch", "failed", "failed"])
        self.assertEqual(self.rows("SELECT new_key::text FROM tapline_rekey1.map1_guests WHERE old_id = 777"),
                         [(chosen,)])
        self.assertIn("won't notice if settling", pathlib.Path(self.directory, "spawned.log").read_text())

    @only_long("rekey_changes.broken_integrity_takes_back_every_phase_of_the_change")
    def test_failing_transactions_take_back_the_phase_that_is_under_way(self):
        run = self.filling()
        till = self.session("till")
        fail = "BEGIN; SELECT FROM taps; ROLLBACK;" * 50  # a session that reads no table reports no statistics
        wait_until(lambda: till.execute(fail) or "failed" in self.heard, 60, "the watch objects")
        self.blocker.execute("COMMIT")
        self.assertEqual((run.wait(120), self.head(), self.findings()), (5, "rekey1_expand", set()))
        self.assertEqual(self.heard[-1], "recovered")

    @only_long("rekey_changes.broken_integrity_takes_back_every_phase_of_the_change")
    def test_refused_connections_take_the_promotion_back_as_soon_as_that_is_possible(self):
        self.ready("rekey1_promote", start="rekey1_dual", early=False)
        run = self.watching()
        self.rows("ALTER DATABASE bar ALLOW_CONNECTIONS false", database="postgres")
        wait_until(lambda: "failed" in self.heard, 60, "the watch objects")
        self.rows("ALTER DATABASE bar ALLOW_CONNECTIONS true", database="postgres")
        self.assertEqual((run.wait(120), self.head(), self.state()["state"]), (5, "rekey1_dual", "recovered"))

    @only_long("rekey_changes.broken_integrity_takes_back_every_phase_of_the_change")
    def test_a_run_that_the_matrix_stops_to_ask_can_be_resumed(self):
        run = self.filling('broken = "ask"\n')
        self.rows(UNPAIR)
        self.assertEqual(run.wait(120), 5)
        self.blocker.execute("COMMIT; UPDATE guests SET invited_by_uuid = NULL")
        self.assertEqual(self.verb("rekey", "repair")[1]["complete"], "tapline-central change run")
        self.refused("production", "rekey", "repair", "--back", "--dir", self.files)
        self.assertEqual((self.run_it()[0], self.head()), (0, "rekey1_dual"))

    @only_long("rekey_changes.broken_integrity_takes_back_every_phase_of_the_change")
    def test_a_killed_fill_goes_back_by_downgrade(self):
        self.filling().kill()
        self.blocker.execute("COMMIT")
        wait_until(lambda: not self.good("rekey", "status")["running"], 30, "its sessions end")
        self.assertEqual((self.good(*RECOVER)["way"], self.findings()), ("downgrade", set()))

    def test_a_conversion_is_announced_a_week_ahead_and_an_edited_one_is_an_ordinary_change(self):
        window = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=6)
        self.ready("rekey1_map", plan=("--from", window.isoformat()))
        for _ in range(2):
            self.good("change", "remind")
        self.assertEqual(self.heard, ["planned", "ahead"])
        self.good("change", "abandon", "--reason", "edited")
        fill, = pathlib.Path(self.files).glob("app/rekey1_fill*")
        fill.write_text(fill.read_text().replace("guests t SET", "guests t SET balance = 0,"))
        plan = self.good("change", "plan", "--title", "x", "--dir", self.files)
        self.assertEqual((plan["conversion"], bool(plan["kept_in_hold"])), ("", True))
        self.settings('[change.rekey]\nbroken = "shrug"\n')
        self.assertEqual(self.verb("change", "list")[1]["error"]["kind"], "config")


if __name__ == "__main__":
    unittest.main(verbosity=2)
