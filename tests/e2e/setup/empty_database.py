"""`setup` on an empty database, and a bar that only records. tests/packages/new_bar.py follows the guide."""

import json
import os
import re
import signal
import subprocess
import unittest
import uuid

from lab import must, run_command, sql, wait_until
from lab.chain import Sender
from lab.existing_bar import CONFIRM, ExistingBar
from lab.manual_page import read_page
from lab.page_case import NASTY, PASSWORD, Visitor
from lab.programs import Agent, Central, adopt, clean_environment, program
from lab.waiting import free_port

INSERT = "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml, duration_ms) VALUES (?, ?, ?, ?, 0)"
MONEY_WORDS = r"guest|charg|refund|amount|money|price|\bpa(?:y|id)|takings|\bbalance\b|\b0\.00\b(?!\s[Ll])"


class EmptyDatabase(ExistingBar):
    maxDiff = None

    def command(self, *options):
        return ("setup", "--name", "127.0.0.1", "--listen", f"127.0.0.1:{self.port}", "--contact", "on call",
                "--one-person", *options)

    def problems(self, *options):
        return [problem["kind"] for problem in self.central(*self.command(*options), code=3)["error"]["problems"]]

    def shell(self, script, stdin=""):
        path = os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin"
        script = f'central() {{ tapline-central "$@" --config {self.config}; }}; {script}'
        done = subprocess.run(["sh", "-ec", script], cwd=self.home, input=stdin, capture_output=True, text=True,
                              env=clean_environment({"PATH": path, "DATABASE_URL": self.url}), timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def serve_with_a_tap(self, result):
        central = Central(self.home, self.url, port=self.port, tls=str(self.config.parent / "tls"),
                          config=str(self.config))
        self.addCleanup(central.stop)
        central.start().wait_ready()
        state = f"{self.home}/state"
        must("tapline-agent", ["enroll", result["url"], "--state-dir", state], stdin=result["token"] + "\n")
        self.journal = self.home / "journal.db"
        self.journal.touch()
        adopt(str(self.journal))
        agent = Agent(self.home, str(self.journal), result["url"], "bar-1", state_dir=state)
        self.addCleanup(agent.stop)
        agent.start()

    def pour(self, card, tap, volume_ml):
        sql(self.journal, INSERT, (str(uuid.uuid4()), card, tap, volume_ml))
        wait_until(lambda: not sql(self.journal, "SELECT 1 FROM pours WHERE status IN ('new', 'held')"), 60,
                   "it is sent")

    def assert_no_money(self, visitor):
        pages = dict(visitor.crawl())
        self.assertEqual([code for page in pages.values() for code in page.bare_codes()], [])
        texts = {target: page.text() for target, page in pages.items()}
        self.assertTrue(any(target.startswith("/charge?") for target in texts), list(texts))
        pour = self.cluster.one("SELECT client_tx_id FROM pour_log WHERE volume_ml = 500 LIMIT 1")
        for action, target in (("/charge/void", f"/charge?id={pour}"), ("/quarantine/write-off", "/pour?id=2")):
            texts[action] = visitor.submit(target, action, reason="foam").text()
        texts["resolve"] = visitor.submit("/pour?id=2", "/quarantine/resolve", volume="5", reason="foam").text()
        for command in ("status", "devices", "devices show bar-1", "kegs", "takings", "pours list",
                        f"pours show {pour}", f"pours void {pour} --dry-run", "quarantine list", "quarantine show 1",
                        f"pours amend {pour} --volume 5 --dry-run", "quarantine show 2",
                        "quarantine resolve 2 --volume 5 --dry-run", "quarantine write-off 2 --dry-run",
                        "pours list --unseen", "reconcile --journal all", "reconcile", "people log"):
            at_terminal = f"stty cols 100; tapline-central {command} --config {self.config}"
            texts[command] = self.shell(f"script -qec '{at_terminal}' /dev/null || true")
        found = {name: re.findall(rf".{{0,30}}(?:{MONEY_WORDS}).{{0,30}}", text, re.I) for name, text in texts.items()}
        self.assertEqual({name: lines for name, lines in found.items() if lines}, {})

    def test_it_needs_the_mode_and_a_word_on_the_copy_and_never_changes_the_mode(self):
        self.assertEqual(self.problems("--nightly-backup"), ["no_mode", "no_copy"])
        result = self.central(*self.command("--charge"))
        self.assertEqual((result["charges"], self.central("environment")["environment"]), (True, "production"))
        self.assertEqual(self.problems("--record-only"), ["mode_differs"])
        self.serve_with_a_tap(result)
        self.pour(None, 1, 300)
        self.assertEqual(self.cluster.rows("SELECT code FROM tapline.quarantine"), [("card_missing",)])

    def test_the_manuals_rows_are_enough_to_charge_and_leave_the_books_clean(self):
        self.serve_with_a_tap(self.central(*self.command("--charge")))
        *rows, new_keg = re.findall(r"```sql\n(.*?)```", read_page("reference/charging.md"), re.S)
        for block in (*rows, new_keg):
            self.cluster.rows(block)
        self.pour("8c5efc0c", 1, 500)
        self.pour("8c5efc0c", 1, 300)
        self.cluster.rows(new_keg)
        self.assertEqual(self.cluster.rows("SELECT code, detail FROM tapline.quarantine"), [])
        self.assertEqual(self.cluster.rows("SELECT (balance * 100)::int FROM guests"), [(5000 - 450 - 270,)])
        self.assertEqual([pour["flags"] for pour in self.central("pours", "list")["pours"]], [[], []])
        self.assertEqual([keg["left_ml"] for keg in self.central("kegs")["kegs"]], [50_000])
        self.assertEqual(self.refusal("kegs", "remove", "1"), "kegs_elsewhere")
        self.assertTrue(self.central("reconcile", "--journal", "all")["balanced"])

    def test_a_keg_refuses_odd_values_and_never_holds_a_pour(self):
        self.serve_with_a_tap(self.central(*self.command("--record-only")))
        self.pour(None, 1, 300)
        for options in ("--volume 19l", "--beer Ale", "--beer Ale --volume 999", "--beer Ale --volume 10001l",
                        "--beer Ale --volume 5l --left 6l", "--beer Ale --volume 19l --left 12",
                        f"--beer {'x' * 101} --volume 19l"):
            refused = self.central("kegs", "tap", "1", *options.split(), code=2)
            self.assertEqual(refused["error"]["kind"], "bad_keg", options)
        self.assertEqual(self.central("kegs", "correct", "1", "--left", "1l", code=2)["error"]["kind"], "no_keg")

        def left_ml(*command):
            return [keg["left_ml"] for keg in self.central("kegs", *command)["kegs"]]

        self.assertEqual(left_ml("tap", "1", "--beer", "x" * 100, "--volume", "1l"), [1000])
        earlier = self.cluster.one("SELECT client_tx_id FROM pour_log")
        self.central("pours", "void", earlier, "--reason", "ghost", "--yes")
        self.assertEqual(left_ml(), [1000])
        self.pour(None, 1, 1200)
        self.assertEqual(left_ml(), [0])
        self.assertEqual([pour["flags"] for pour in self.central("pours", "list")["pours"]], [[], []])
        self.assertEqual(left_ml("correct", "1", "--volume", "5l"), [3800])
        self.central("period", "close", "--before", self.cluster.one("SELECT now()::text"), "--reason", "a year")
        self.central("backup", "take")
        self.central("archive", "--before", self.cluster.one("SELECT now()::text"), "--reason", "old",
                     "--output", f"{self.home}/archive")
        self.cluster.rows("DELETE FROM pour_log")
        self.assertEqual(left_ml(), [3800])
        self.assertIn("have been archived", self.shell("central pours list --csv 2>&1"))
        self.assertEqual(left_ml("correct", "1", "--left", "2l"), [2000])
        self.assertEqual(left_ml("tap", "1"), [5000])
        self.assertEqual(left_ml("remove", "1"), [])

    def test_it_continues_after_a_kill_while_it_creates_the_tables(self):
        for mode, phase in (("--record-only", "setup.own_schema"), ("--record-only", "revision.statement"),
                            ("--charge", "revision.statement")):
            with self.subTest(mode=mode, phase=phase):
                self.setUp()
                self.central(*self.command(mode), code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT=phase)
                self.assertEqual(self.central(*self.command(mode, *CONFIRM))["charges"], mode == "--charge")
                self.assertEqual(self.central("environment")["environment"], "production")
                self.central("check")

    def test_taps_without_kegs_do_not_share_one(self):
        self.central(*self.command("--record-only"))
        central = Central(self.home, self.url).start().wait_ready()
        self.addCleanup(central.stop)
        for tap, name in enumerate(("north", "south")):
            Sender(central, name).pour(tap_id=tap)
        self.cluster.rows("UPDATE tapline.journal SET reported_at = now()")
        self.assertNotIn("shared_tap", [problem["kind"] for problem in self.central("status", code=1)["problems"]])

    def test_a_bar_that_only_records_has_status_page_corrections_backups_and_deployments(self):
        page_port = free_port()
        self.config.write_text(self.config.read_text() + f'[page]\nlisten = "127.0.0.1:{page_port}"\ncache_s = 0\n')
        options = ("--record-only", "--account", "anna", "--nightly-backup", "--no-copy", "--config", str(self.config),
                   "--recovery-key", f"{self.home}/recovery.key", "--json")
        result = json.loads(must("tapline-central", self.command(*options), env={"DATABASE_URL": self.url},
                                 stdin=PASSWORD + "\n", timeout_s=120).stdout)
        self.assertEqual((result["charges"], result["page"]), (False, f"http://127.0.0.1:{page_port}"))
        self.serve_with_a_tap(result)
        for card, tap, volume_ml in ((None, 0, 499.5), ("8c5efc0c", 0, 500), (None, 2, 250), (None, 2, 900),
                                     (None, 2, -1)):
            self.pour(card, tap, volume_ml)
        spilled = self.cluster.one("SELECT client_tx_id FROM pour_log WHERE volume_ml = 900")
        self.central("pours", "void", spilled, "--reason", "line cleaning", "--yes")
        self.assertEqual(self.refusal("pours", "amend", spilled, "--amount", "1", "--reason", "a tip"), "not_charging")
        self.assertIn("kegs correct", self.shell(f"central pours amend {spilled} --keg 1 --reason x -y 2>&1 || :"))
        self.assertNotRegex(self.shell(f"central pours show {spilled}"), "guest|keg")
        self.central("quarantine", "resolve", "1", "--volume", "250", "--reason", "by the jug")

        self.central("backup", "take")
        (self.home / "recovery.key").unlink()
        status = self.central("status")
        self.assertEqual((status["problems"], status["charges"]), ([], False))
        self.assertEqual([(row["tap"], row["pours"], row["volume_ml"]) for row in status["taps"]],
                         [(0, 2, 1000), (2, 2, 500)])
        self.assertIn("1500", self.shell("central takings --csv").replace(".", ""))
        visitor = Visitor(page_port)
        visitor.log_in("anna")
        self.assertEqual(len(visitor.get("/kegs").rows("taps")), 2)
        keg = {"as": "tap", "tap": "2", "beer": NASTY.split()[0], "size": "19 l"}
        self.assertEqual(visitor.submit("/kegs", "/keg", **keg).status, 303)
        self.assertEqual(visitor.get("/kegs").rows("kegs")[0]["Beer"], keg["beer"])
        self.pour(None, 2, -5)
        self.assert_no_money(visitor)
        self.central("quarantine", "write-off", "2", "--reason", "a ghost", "--yes")

        self.shell("""git init -q .; central init migrations; central revision --add-column glass:text
            git add migrations; git -c user.name=owner -c user.email=owner@example.org commit -qm glass
            central deploy --confirm bar-PROD-OK""")
        self.assertEqual([one["beer"] for one in self.central("kegs")["kegs"]], [keg["beer"]])
        sql(self.journal, "INSERT INTO pours (client_tx_id, tap_id, volume_ml, glass) VALUES ('a', 0, 568, 'pint')")
        wait_until(lambda: self.cluster.rows("SELECT 1 FROM pour_log WHERE glass = 'pint'"), 60, "the value arrives")
        self.assertEqual(run_command("tapline-agent", ["journal", "check", str(self.journal)]).returncode, 0)
        self.central("reconcile", "--journal", "all")


if __name__ == "__main__":
    unittest.main(verbosity=2)
