"""One production migration from its plan to closed, and back, while taps pour."""
# ctest: busy pg18

import contextlib
import http.server
import json
import os
import signal
import subprocess
import threading
import unittest
import urllib.request
from datetime import datetime, timedelta, timezone

import psycopg2

from lab import freeze, program, wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import clean_environment

POPULATED = 200_000  # pours before a change at full length
COLUMN = revision("bbbb", "aaaa", "ALTER TABLE kegs ADD COLUMN note text;", "ALTER TABLE kegs DROP COLUMN note;")
TRAP = revision("cccc", "bbbb", """DO $$ BEGIN
    IF EXISTS (SELECT FROM system_states WHERE key = 'trap') THEN RAISE EXCEPTION 'the trap is shut'; END IF;
END $$;""", "SELECT 1;")


class Change(ChangeCase):
    def pour(self, count=300, rate=200, **options):
        """Without a count until the end."""
        journals = [self.stage.new_journal(), self.stage.new_journal()]
        for number, journal in enumerate(journals, 1):
            self.stage.add_agent(journal).start()
            self.stage.add_tap(journal, number, count=count, rate=rate, **options).start()

    def settle_all(self):
        self.stage.finish_taps()
        self.stage.wait_quiet()
        found = self.stage.compare()
        self.assertTrue(found["ok"], found)
        print(f"{found['written']} pours, all once, money and beer balanced")

    def test_from_plan_to_closed_while_taps_pour(self):
        self.commit(aaaa=MORE, bbbb=COLUMN)
        if os.environ.get("TAPLINE_LONG"):
            self.pour(POPULATED // 2, 20_000, connection="persistent")
            wait_until(lambda: self.stage.settled() == POPULATED, 600, lambda: f"{self.stage.settled()} settled")
            self.stage.finish_taps()
            for number, journal in enumerate(self.stage.journals, 1):
                self.stage.add_tap(journal, number, count=1_500, rate=100).start()
        else:
            self.pour(None, 30)
        id = self.prepared()
        self.assertEqual(self.state()["state"], "approved")
        code, said, errors = self.run_it()
        self.assertEqual((code, said.get("state")), (0, "closed"), f"{said}\n{errors}")
        self.assertEqual(self.heads(), ["bbbb"])
        self.settle_all()
        self.assertEqual(self.good("change", "list")["changes"][0]["state"], "closed")
        events = [event["event"] for event in self.good("change", "report", id)["events"]]
        self.assertEqual(events, ["planned", "rehearsed", "approved", "approved", "approved", "started", "backup", "held",
                                  "step", "step", "migrated", "checked", "left", "released", "closed"])
        self.assertEqual(self.good("audit", "verify"), {"changes": 1, "findings": []})
        self.refused("wrong_state", "change", "run", "--confirm", WORD)

    def three_steps_are_approved(self):
        self.commit_with_snapshot(aaaa=MORE, bbbb=COLUMN, cccc=TRAP)
        self.pour()
        self.prepared()

    def fails_in_the_middle(self):
        """The last step does, on the live database only."""
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'shut')")
        code, said, errors = self.run_it()
        self.assertEqual((code, said.get("state")), (5, "failed"), f"{said}\n{errors}")
        self.assertIn("the trap is shut", said["failure"])

    @begins_with(three_steps_are_approved)
    def test_a_failed_step_is_taken_back_by_the_downgrade_that_was_proven(self):
        self.fails_in_the_middle()
        self.assertEqual(self.heads(), ["bbbb"])
        standing = self.state()
        self.assertEqual(standing["state"], "failed")
        self.assertIn("1 of 3 are left", standing["database_is"])
        self.stage.finish_taps()
        self.refused("not_confirmed", "change", "recover", "--confirm", "yes")
        said = self.good("change", "recover", "--confirm", WORD, "--spread", "0")
        self.assertEqual((said["change"], said["way"]), ("c0001", "downgrade"))
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.settle_all()
        self.assertEqual(self.state()["state"], "recovered")

    @only_long("change_kills.killed_at_every_step_the_next_run_goes_on_from_there")
    @begins_with(three_steps_are_approved)
    def test_a_mended_cause_lets_the_change_go_on_where_it_stopped(self):
        self.fails_in_the_middle()
        self.stage.cluster.rows("DELETE FROM system_states WHERE key = 'trap'")
        code, said, errors = self.run_it()
        self.assertEqual((code, said["state"]), (0, "closed"), errors)
        self.assertEqual(self.heads(), ["cccc"])
        self.settle_all()

    @begins_with(three_steps_are_approved)
    def test_a_restore_takes_the_place_of_the_failed_database_while_taps_pour(self):
        self.fails_in_the_middle()
        # Written by the bar's own program after the hold's end: what it added comes along, what it removed would be there again.
        self.stage.cluster.rows("INSERT INTO audit_logs (log_id, action) VALUES (gen_random_uuid(), 'x');"
                                "DELETE FROM system_states WHERE key = 'trap'")
        error = self.refused("would_be_lost", "change", "recover", "--restore", "--confirm", WORD, "--spread", "0")
        self.assertTrue(error["message"].endswith(": public.system_states"), error)
        self.assertEqual(self.heads(), ["bbbb"])
        for number, journal in enumerate(self.stage.journals, 1):
            self.stage.add_tap(journal, number, count=200, rate=100).start()
        said = self.good("change", "recover", "--restore", "--confirm", WORD, "--spread", "0", "--lose", "public.system_states")
        self.assertEqual(said["way"], "restore")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.settle_all()
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM audit_logs"), 1)
        swapped = [event["data"] for event in self.good("change", "report")["events"] if event["event"] == "swapped"]
        print(f"swapped in {swapped[0]['ms']} ms")
        self.assertEqual(self.good("environment")["environment"], "production")


class Notices(ChangeCase):
    """Whoever is named hears of it, and who doesn't answer stops nothing."""

    def setUp(self):
        super().setUp()
        self.heard = heard = []

        class Hook(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                heard.append((self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
                self.send_response(200 if self.path != "/broken" else 500)
                self.end_headers()

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        url = f"http://127.0.0.1:{server.server_port}"
        self.settings(self.SETTINGS + f'webhooks = ["{url}/all?token=se\\"cret", "{url}/broken", "http://127.0.0.1:1/gone"]\n'
                      f'slack_webhooks = ["{url}/slack"]\n[change.texts]\nfinished = "{{title}}: done, {{nobody}}"\n')

    @begins_with(ChangeCase.is_backed_up)
    def test_from_planned_to_finished(self):
        self.commit(aaaa=MORE)
        self.approved("--from", "yesterday")
        code, said, errors = self.run_it()
        self.assertEqual((code, said.get("state")), (0, "closed"), errors)
        self.assertIn("notice to 127.0.0.1:1 failed", errors)
        self.assertNotIn("cret", errors + json.dumps(self.good("change", "report")))
        whole = [body for path, body in self.heard if path.startswith("/all")]
        self.assertEqual([body["event"] for body in whole], ["planned", "started", "finished"])
        slack = [body for path, body in self.heard if path == "/slack"]
        self.assertEqual(slack[-1], {"text": "test: done, {nobody}"})

    def test_a_reminder_goes_out_once_on_the_day_before(self):
        self.commit(aaaa=MORE)
        self.good("environment", "production")
        self.good("change", "remind")
        begins = (datetime.now(timezone.utc) + timedelta(hours=12)).strftime("%Y-%m-%d %H:%M+00")
        planned = self.good("change", "plan", "--title", "x", "--dir", self.files, "--from", begins)
        for _ in range(2):
            self.good("change", "remind")
        self.assertEqual([body["event"] for path, body in self.heard if path.startswith("/all")], ["planned", "soon"])
        status = f"http://127.0.0.1:{self.stage.central.port}/v1/status"
        read = lambda: json.loads(urllib.request.urlopen(status, timeout=10).read())
        self.assertEqual(read(), {"status": "open", "maintenance": None, "planned": {
            "title": "x", "from": planned["window"]["from"], "until": ""}})
        self.good("change", "abandon", "--reason", "rain")
        self.good("hold", "open", "--reason", "new kegs", "--for", "10m")
        self.assertEqual((read()["status"], read()["maintenance"]["reason"], read()["planned"]), ("maintenance", "new kegs", None))


class Watched(ChangeCase):
    @begins_with(ChangeCase.more_is_approved)
    def test_a_bar_that_fails_after_its_change_is_told_to_go_back(self):
        stop = threading.Event()

        def fail():
            """What an application does whose statements the new schema breaks."""
            wait_until(lambda: stop.is_set() or self.stage.cluster.one("SELECT to_regclass('more')"), 120, "it is there")
            with contextlib.closing(self.stage.cluster.connect()) as connection:
                while not stop.wait(0.005):
                    with contextlib.suppress(psycopg2.Error):
                        # PostgreSQL publishes a session's rollbacks only along with statistics of a table.
                        connection.cursor().execute("SELECT FROM more; INSERT INTO more VALUES (NULL)")

        failing = threading.Thread(target=fail)
        failing.start()
        try:
            self.assertEqual(self.run_it("--monitor", "60s")[0], 5)
            code, said, errors = self.run_it()  # Nothing is mended, so the repeat monitors too.
        finally:
            stop.set()
            failing.join()
        self.assertEqual((code, said.get("state")), (5, "failed"), errors)
        self.assertRegex(said["failure"], r"roll it back now: transactions fail at a rate of \d+ %")
        self.assertEqual(self.good("change", "recover", "--confirm", WORD, "--spread", "0")["way"], "downgrade")

    @begins_with(ChangeCase.more_is_approved)
    def test_a_watch_that_cannot_connect_at_its_end_does_not_close_the_change(self):
        with contextlib.closing(self.stage.cluster.connect("postgres")) as other:
            run = self.enterContext(subprocess.Popen(
                [program("tapline-central"), "change", "run", "--confirm", WORD, "--spread", "0", "--monitor", "5s",
                 "--config", self.config], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                env=clean_environment({"DATABASE_URL": self.stage.database_url})))
            self.addCleanup(run.kill)
            self.assertTrue(any("monitoring the bar" in line for line in run.stderr))
            freeze(run.pid)
            other.cursor().execute("ALTER DATABASE bar ALLOW_CONNECTIONS false")
            run.send_signal(signal.SIGCONT)
            run.communicate(timeout=120)
            other.cursor().execute("ALTER DATABASE bar ALLOW_CONNECTIONS true")
        self.assertRegex(str(self.state()["failure"]), "decide: the database can't be queried")

    @begins_with(ChangeCase.more_is_approved)
    def test_a_quiet_bar_is_closed_at_the_end_of_its_watch(self):
        code, said, errors = self.run_it("--monitor", "6s")
        self.assertEqual((code, said.get("state")), (0, "closed"), errors)


if __name__ == "__main__":
    unittest.main(verbosity=2)
