"""No pour is charged from prices that a change has left half migrated."""
# ctest: busy pg18

import getpass
import concurrent.futures
import http.server
import json
import pathlib
import threading
import unittest
import urllib.request
import uuid
from decimal import Decimal

import psycopg2

from lab import run_command, sql as journal_sql, wait_until
from lab.change_case import WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import LONG, only_long
from lab.old_release import OLD_HEAD, needs_old_release, use_old
from lab.page_case import PageCase
from lab.programs import ROOT
from lab.shifted_clock import shifted_clock
from lab.visits import AUTHORISE, DOWN, OPEN, UP

UNDO = ("change", "recover", "--confirm", WORD, "--spread", "0")
SHORT = "change_pause.a_failure_pauses_settling_until_the_rollback"
FAULT = """SELECT 1 / (length(key) - length(key)) FROM system_states WHERE key = 'fail {0}';
SELECT pg_sleep(600) FROM system_states WHERE key = 'hang {0}';
"""
REPRICE = """-- tapline: allow whole_table_write: a few rows
UPDATE beverages SET sell_price_per_liter = sell_price_per_liter {};
"""
FROZEN = """SELECT count(*) > 0 FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase
WHERE d.datname = current_database() AND s.setconfig::text LIKE '%read_only=on%'"""
AN_HOUR_PASSES = """
UPDATE tapline.hold SET opened_at = opened_at - interval '1 hour',
    ends_at = ends_at - CASE WHEN ends_at < '9999-01-01Z' THEN interval '1 hour' ELSE '0' END;
UPDATE tapline.revision_log SET finished_at = finished_at - interval '1 hour';
UPDATE tapline.price_history SET changed_at = changed_at - interval '1 hour',
    visible_at = visible_at - interval '1 hour'
"""


class Pause(ChangeCase):
    def add_visits(self):
        self.stage.cluster.rows("UPDATE beverages SET sell_price_per_liter = 9")
        self.commit(visits=revision("visits", "0001_m1_baseline", UP, DOWN))
        self.good("upgrade", "--dir", self.files, "--lineage", "app")
        self.stage.cluster.rows(OPEN)

    def repricing_is_approved(self, settings="", where=""):
        """The first step multiplies prices by 100, the second divides them, and the third runs outside the hold."""
        self.stage.cluster.rows("CREATE ROLE till LOGIN")
        self.settings(self.SETTINGS + 'freeze_role = "till"\n' + settings)
        self.add_visits()
        up, down = REPRICE.format("* 100" + where), REPRICE.format("/ 100" + where)
        index = revision("cccc", "bbbb", "CREATE INDEX CONCURRENTLY by_ml ON pours (volume_ml);", "DROP INDEX by_ml;")
        self.commit_with_snapshot(aaaa=revision("aaaa", "visits", up + FAULT.format("aaaa"), down),
                                  bbbb=revision("bbbb", "aaaa", FAULT.format("bbbb") + down, up),
                                  cccc=index.replace("tapline: upgrade", "tapline: upgrade transaction=off"))
        self.prepared()

    def failed_run(self, fault):
        self.stage.cluster.rows("DELETE FROM system_states")
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES (%s, '')", (fault,))
        done = run_command("tapline-central",
                           ["change", "run", "--confirm", WORD, "--spread", "0", "--config", self.config],
                           env={"DATABASE_URL": self.stage.database_url}, timeout_s=self.LIMIT_S)
        self.assertEqual(done.returncode, 5, done.stdout + done.stderr)
        return done.stdout

    def hold(self):
        return self.stage.cluster.one("SELECT tapline.hold_reason()")

    def pour_during_the_pause(self, price_per_ml=0.9):
        """Half a litre without an authorisation, and another that the backend authorises at this price."""
        sql = self.stage.cluster.rows
        journal = self.stage.new_journal()
        self.agent = self.stage.add_agent(journal)
        self.agent.start()
        wait_until(lambda: sql("SELECT 1 FROM tapline.journal"), 30, "the agent has said hello")
        ((card,),) = sql(AUTHORISE)
        sql("UPDATE pours SET price_per_ml_at_pour = %s, authorized_at = poured_at", (price_per_ml,))
        wait_until(lambda: sql("SELECT 1 FROM pours WHERE poured_at < now() - interval '0.3 s'"), 30, "the guest pours")
        for tap in (1, 2):
            journal_sql(journal,
                        "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml, duration_ms, price_cents,"
                        " price_per_ml_at_pour, status)"
                        f" VALUES ('{uuid.uuid4()}', '{card}', {tap}, 500, 100, 45000, 90, 'new')")
        wait_until(lambda: journal_sql(journal, "SELECT DISTINCT status FROM pours") == [("held",)], 30,
                   "the tap may pour on")
        self.agent.stop()

    def charges(self):
        self.agent.start()
        amounts = "SELECT amount_charged FROM pours WHERE volume_ml > 0"
        wait_until(lambda: len(self.stage.cluster.rows(amounts)) == 2, 30, "both pours are charged")
        return {amount for (amount,) in self.stage.cluster.rows(amounts)}

    def listen_for_notices(self):
        events = []

        class Hook(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                events.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["event"])
                self.send_response(200)
                self.end_headers()

            def log_message(self, *_):
                pass

        server = http.server.HTTPServer(("127.0.0.1", 0), Hook)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.settings(self.SETTINGS + f'webhooks = ["http://127.0.0.1:{server.server_port}/"]\n')
        return events

    @begins_with(repricing_is_approved)
    def test_a_failure_pauses_settling_until_the_rollback(self):
        self.assertIn("taps are served again", self.failed_run("fail aaaa"))
        self.assertIsNone(self.hold())
        notices = self.listen_for_notices()
        self.assertNotIn("taps are served again", self.failed_run("fail bbbb"))
        self.good("change", "remind")
        self.assertEqual(notices, ["started", "failed", "paused"], "the timer fires more often than it reminds")
        if LONG:
            self.good("change", "remind", env=shifted_clock("+14m"))
        with open(self.config, "a", encoding="utf-8") as config:
            config.write(f'ci_users = ["{getpass.getuser()}"]\n')
        # The timer of another central, which has another name in the record, stays quiet.
        errors = self.verb("change", "remind", "--changes", self.stage.path("there"),
                           env={"TAPLINE_ACTOR": "timer", **(shifted_clock("+28m") if LONG else {})})[2]
        self.assertIn("keeps settling paused", errors)
        self.assertEqual(notices, ["started", "failed", "paused"] + ["paused"] * LONG)
        self.refused("settling_paused", "hold", "close")
        with urllib.request.urlopen(self.stage.central.url + "/v1/status", timeout=10) as status:
            self.assertIsNone(json.load(status)["maintenance"]["until"])
        self.assertTrue(self.stage.cluster.one(FROZEN))
        self.stage.cluster.rows(AN_HOUR_PASSES)
        self.good("change", "remind")
        self.assertFalse(self.stage.cluster.one(FROZEN))
        state = self.state()
        self.assertTrue(state["settling_paused"])
        self.assertEqual(state["next"].split("`")[1::2], ["change recover c0001", "change run c0001"])
        self.pour_during_the_pause()
        self.assertEqual(self.good(*UNDO)["way"], "downgrade")
        self.assertEqual(self.charges(), {Decimal("4.50")})

    @only_long(SHORT)
    @begins_with(repricing_is_approved)
    def test_after_a_kill_central_releases_the_role_and_the_next_run_leaves_no_gap(self):
        cluster = self.stage.cluster
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.step:2"})[0], -9)
        till = psycopg2.connect(cluster.url(), user="till")
        self.addCleanup(till.close)
        cluster.rows(AN_HOUR_PASSES)
        wait_until(lambda: not cluster.rows("SELECT 1 FROM pg_stat_activity WHERE usename = 'till'"), 60,
                   "the till's read-only session is ended")
        self.assertEqual((self.hold(), cluster.one(FROZEN)), ("change c0001", False))
        self.pour_during_the_pause()
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.held"})[0], -9)
        self.assertTrue(cluster.one(FROZEN))
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual((cluster.one("SELECT count(*) FROM tapline.hold"), cluster.one(FROZEN)), (1, False))
        self.assertEqual(self.charges(), {Decimal("4.50")})

    @only_long(SHORT)
    @begins_with(repricing_is_approved)
    def test_a_refused_restore_keeps_the_pause_and_an_accepted_one_charges_the_old_price(self):
        self.failed_run("fail bbbb")
        self.pour_during_the_pause()
        self.stage.cluster.rows("UPDATE system_states SET value = 'edited'")
        self.refused("would_be_lost", *UNDO, "--restore")
        self.assertTrue(self.state()["settling_paused"])
        self.good(*UNDO, "--restore", "--lose", "public.system_states")
        self.assertEqual((self.charges(), self.stage.cluster.one(FROZEN)), ({Decimal("4.50")}, False))

    @only_long(SHORT)
    @begins_with(repricing_is_approved)
    def test_a_downgrade_that_is_killed_midway_pauses_too(self):
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual(self.verb(*UNDO, env={"TAPLINE_TEST_STOP_AT": "change.lowering:2"})[0], -9)
        self.stage.cluster.rows(AN_HOUR_PASSES)
        self.assertEqual(self.hold(), "change c0001")
        self.good(*UNDO)
        self.assertIsNone(self.hold())

    @only_long(SHORT)
    def test_the_gateway_role_releases_a_frozen_role_only_after_the_deadline(self):
        restricted = {"DATABASE_URL": self.stage.as_gateway_role()}
        self.repricing_is_approved()
        self.stage.central.stop()
        self.failed_run("fail bbbb")
        cluster = self.stage.cluster
        self.addCleanup(psycopg2.connect(cluster.url(), user="till").close)
        self.assertEqual((cluster.one("SELECT tapline.thaw_overdue_roles()"), cluster.one(FROZEN)), (0, True))
        cluster.rows(AN_HOUR_PASSES)
        cluster.rows("ALTER FUNCTION tapline.thaw_overdue_roles RENAME TO not_installed")
        self.assertIn("till is still read-only", self.verb("change", "remind", env=restricted)[2])
        cluster.rows("ALTER FUNCTION tapline.not_installed RENAME TO thaw_overdue_roles")
        self.assertNotIn("read-only", self.verb("change", "remind", env=restricted)[2])
        self.assertEqual((self.hold(), cluster.one(FROZEN)), ("change c0001", False))
        wait_until(lambda: not cluster.rows("SELECT 1 FROM pg_stat_activity WHERE usename = 'till'"), 60,
                   "the till's read-only session is ended")

    @only_long(SHORT)
    def test_keep_frozen_outlasts_the_deadline_and_an_override_is_recorded_and_keeps_a_happy_hour(self):
        sql = self.stage.cluster.rows
        sql("INSERT INTO beverages (beverage_id, name, sell_price_per_liter) VALUES (gen_random_uuid(), 'Cider', 9)")
        self.repricing_is_approved("keep_frozen = true\n", " WHERE name <> 'Cider'")
        self.failed_run("fail bbbb")
        sql(AN_HOUR_PASSES)
        self.assertEqual(self.verb("hold", "status")[1]["hold"]["frozen_role"], "till")
        for price in (5, 9):
            sql("UPDATE beverages SET sell_price_per_liter = %s WHERE name = 'Cider'", (price,))
        self.refused("settling_paused", "hold", "close", "--despite-change")
        self.good("hold", "close", "--despite-change", "--reason", "prices are checked")
        self.assertEqual((self.hold(), sql(FROZEN)), (None, [(False,)]))
        self.assertIn("prices are checked", self.stage.cluster.one("SELECT closed_by FROM tapline.hold"))
        last = self.good("change", "report")["events"][-1]
        self.assertEqual((last["event"], last["data"]), ("overridden", {"reason": "prices are checked"}))
        self.assertEqual(sql("SELECT old_price_per_liter FROM tapline.price_history ORDER BY change_id DESC LIMIT 1"),
                         [(5,)])

    @only_long(SHORT)
    @begins_with(repricing_is_approved)
    def test_a_run_waits_for_a_restart_but_promises_nothing_after_a_long_outage(self):
        cluster = self.stage.cluster
        for is_short in (True, False):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                run = pool.submit(self.failed_run, "hang aaaa")
                wait_until(lambda: cluster.rows("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 60,
                           "the step runs")
                cluster.halt()
                if not is_short:
                    run.result()
                cluster.start()
                self.assertIn("taps are served again" if is_short else "taps may still be on hold", run.result())
            self.assertEqual(self.hold() is None, is_short)

    @only_long(SHORT)
    @needs_old_release
    def test_an_old_central_obeys_a_pause(self):
        self.stage.central.stop()
        self.good("downgrade", OLD_HEAD)
        use_old(self.stage.central).start()
        self.add_visits()
        self.commit(aaaa=revision("aaaa", "visits", REPRICE.format("* 100"), REPRICE.format("/ 100")),
                    bbbb=revision("bbbb", "aaaa", FAULT.format("bbbb"), "SELECT 1;"))
        self.prepared("--to", "bbbb")
        self.failed_run("fail bbbb")
        self.pour_during_the_pause(0.009)
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.receipt"), 0)
        self.good(*UNDO)
        self.assertEqual(self.charges(), {Decimal("4.50")})

    def write_cents(self, prices):
        balances = "-- tapline: allow whole_table_write: a few rows\nUPDATE guests SET balance = balance * 100;"
        self.commit(aaaa=revision("aaaa", "visits", balances, balances.replace("* 100", "/ 100")),
                    bbbb=revision("bbbb", "aaaa", FAULT.format("bbbb") + prices, prices.replace("* 100", "/ 100")))

    def test_apply_refuses_cents_without_the_history_unless_the_revision_allows_it(self):
        self.add_visits()
        self.write_cents(REPRICE.format("* 100"))
        self.refused("price_history", "change", "apply", "--dir", self.files, "--confirm", WORD)
        self.assertEqual(self.heads(), ["visits"])
        if LONG:
            self.stage.cluster.rows("UPDATE guests SET balance = 200")
            self.write_cents("-- tapline: allow price_history: the unit stays\n" + REPRICE.format("* 100"))
            self.good("change", "apply", "--dir", self.files, "--confirm", WORD)

    def test_a_plan_that_updates_prices_warns_unless_it_freezes_the_backend(self):
        self.add_visits()
        self.stage.cluster.rows("CREATE ROLE till LOGIN")
        self.commit(aaaa=revision("aaaa", "visits", REPRICE.format("* 2"), REPRICE.format("/ 2")))
        for settings, warns in (("", True), ('freeze_role = "till"\n', False)):
            self.settings(self.SETTINGS + settings)
            plan = self.good("change", "plan", "--title", "dearer", "--dir", self.files)
            self.assertEqual("unfrozen_backend" in [finding["hazard"] for finding in plan["findings"]], warns)
            self.good("change", "abandon", "--reason", "only the plan was wanted")

    def cents_are_approved(self):
        self.add_visits()
        self.stage.cluster.rows("UPDATE guests SET balance = 200")
        self.is_backed_up()
        manual = pathlib.Path(ROOT, "docs/reference/hold.md").read_text(encoding="utf-8")
        for prices, warns in ((REPRICE.format("* 100"), True), (manual.split("```sql")[1].split("```")[0], False)):
            self.write_cents(prices)
            plan = self.good("change", "plan", "--title", "cents", "--dir", self.files)
            self.assertEqual("price_history" in [finding["hazard"] for finding in plan["findings"]], warns)
            self.good("change", "abandon", "--reason", "only the plan was wanted")
        self.approved()

    @only_long(SHORT)
    @begins_with(cents_are_approved)
    def test_the_manuals_conversion_charges_held_pours_in_cents(self):
        self.failed_run("fail bbbb")
        self.pour_during_the_pause(0.009)
        self.stage.cluster.rows("DELETE FROM system_states")
        self.good("change", "run", "--confirm", WORD)
        self.assertEqual(self.charges(), {Decimal("450")})

    @only_long(SHORT)
    @begins_with(cents_are_approved)
    def test_the_manuals_downgrade_charges_held_pours_in_euros(self):
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.left"})[0], -9)
        self.pour_during_the_pause()
        self.assertEqual(self.good(*UNDO)["way"], "downgrade")
        self.assertEqual(self.charges(), {Decimal("4.50")})

    @only_long(SHORT)
    @begins_with(cents_are_approved)
    def test_a_restore_of_the_manuals_conversion_charges_held_pours_in_euros(self):
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.left"})[0], -9)
        self.pour_during_the_pause()
        self.good(*UNDO, "--restore")
        self.assertEqual(self.charges(), {Decimal("4.50")})


class Page(PageCase):
    @only_long(SHORT)
    def test_the_page_shows_no_end_of_a_pause_and_points_to_its_change(self):
        self.sql("INSERT INTO tapline.hold (reason, opened_by, ends_at) VALUES ('change c0001', 'x', '9999-12-31Z')")
        page = self.serve().get("/")
        self.assertIn("change status", dict(page.needs())["hold"])
        self.assertNotIn("9999", page.text())


if __name__ == "__main__":
    unittest.main()
