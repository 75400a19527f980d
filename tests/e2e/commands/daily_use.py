"""An operator's and a developer's ordinary day, with as few flags as the help promises."""
# ctest: quick

import contextlib
import os
import pathlib
import pty
import re
import shlex
import subprocess
import termios
import unittest

from lab.books_case import BooksCase
from lab.programs import clean_environment, must, program, run_command

NICKNAME = "-- tapline: upgrade\nALTER TABLE guests ADD nickname text;\n" \
           "-- tapline: downgrade\nALTER TABLE guests DROP nickname;\n"


class DailyUse(BooksCase):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.stage.directory))
        pathlib.Path("database_url").write_text(self.stage.database_url + "\n")
        pathlib.Path("daily.toml").write_text(f'[backup]\ndir = "{self.stage.path("backups")}"\n'
                                              f'[change]\ndir = "{self.stage.path("changes")}"\n')
        self.env = {"TAPLINE_CENTRAL_CONFIG": self.stage.path("daily.toml")}

    def type(self, line, code=0, stdin=None):
        done = run_command("tapline-central", shlex.split(line), env=self.env, stdin=stdin)
        self.assertEqual(done.returncode, code, f"{line}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def at_terminal(self, line, answer="", code=0, columns=0):
        keyboard, terminal = (self.enterContext(open(end, "r+b", buffering=0)) for end in pty.openpty())
        termios.tcsetwinsize(terminal, (24, columns))
        keyboard.write(answer.encode() + b"\n")
        done = subprocess.run([program("tapline-central"), *shlex.split(line)], stdin=terminal, stdout=terminal,
                              stderr=terminal, timeout=60, check=False,
                              env=clean_environment({**self.env, "TERM": "xterm", "NO_COLOR": ""}))
        terminal.close()
        screen = b""
        with contextlib.suppress(OSError):
            while chunk := keyboard.read(4096):
                screen += chunk
        self.assertEqual(done.returncode, code, screen)
        return screen.decode()

    def test_alembics_drill_needs_no_flags_in_any_folder_of_the_project(self):
        self.type("init migrations")
        self.type("revision -m nickname --rev-id nick --upgrade-sql -", stdin=NICKNAME)
        with contextlib.chdir("migrations/app"):
            self.assertIn("1 pending: nick", self.type("current"))
            self.assertIn("(1 pending)", self.type("status", code=1))
            for line, version in (("upgrade", "nick"), ("downgrade -1", "0001_m1_baseline"), ("upgrade", "nick")):
                self.type(line)
                self.assertEqual(self.one("SELECT version_num FROM alembic_version"), version)
        os.rename("migrations", "moved")
        self.assertRegex(self.type("status", code=1), r"(?s)1 of 1 online.*nick.*revisions\s+are\s+unknown")
        os.rename("moved", "migrations")
        os.remove("tapline-project.toml")
        forgotten = self.type("upgrade", code=3)
        self.assertNotIn("stamp", forgotten)
        self.type(re.search("`tapline-central (init .*?)`", forgotten)[1])
        self.assertIn("nick (head)", self.type("upgrade"))
        if os.geteuid() == 0:
            os.chmod(".", 0o1777)
            os.chown("tapline-project.toml", 54321, -1)
            self.assertIn("ignores the revisions", self.type("heads"))

    def test_status_leads_to_a_waiting_pour_and_hides_no_unread_part(self):
        device = self.one("SELECT name FROM tapline.controller")
        self.type("bars set Süd")
        self.type("bars set Harbour")
        self.type(f"devices bar SÜD {device} --since always")
        self.assertEqual(self.one("SELECT bar FROM tapline.controller"), "Süd")
        self.pour("0BADCA4D")
        self.drain()
        self.assertRegex(self.at_terminal("status", code=5), r"(?s)^\s*\x1b\[1;31m.*1 of 1 online.*1 pour waits")
        advice = re.search("tapline-central (quarantine resolve .*)", self.type("quarantine show 1"))[1]
        self.type(advice.replace("UID", shlex.quote(self.cards[0])) + " --volume 0500")
        for bar, volume_ml in (("süd", 500), ("harbour", 0)):
            self.assertEqual(self.central("status", "--bar", bar, code=1)["today"]["charged_ml"], volume_ml)
            self.assertEqual(device in self.type(f"devices --bar {bar}"), volume_ml > 0)
        self.assertRegex(self.type(f"devices show {device}"), r" and online.\n  Bar +Süd")
        with contextlib.closing(self.stage.cluster.connect()) as migration:
            migration.cursor().execute("BEGIN; LOCK tapline.backup, alembic_version")
            self.assertRegex(self.type("status", code=1), "Last backup +couldn't be read")
        self.stage.central.stop()
        for line, code in (("status", 5), ("devices", 0)):
            self.assertIn("central service has stopped", self.type(line, code))

    def test_lists_and_errors_fit_a_terminal_and_a_short_id_is_accepted(self):
        self.pour(self.cards[0])
        self.pour("0BADCA4D")
        self.drain()
        pour_id = self.one("SELECT pour_id::text FROM tapline.receipt")
        self.assertIn(pour_id, self.type("pours list"))
        self.assertIn("0BADCA4D", self.type("quarantine list --code 'unknown card'"))
        short_id = self.at_terminal("pours list", columns=80).strip().splitlines()[1].split()[0]
        self.assertEqual(short_id, pour_id[-10:])
        self.type(f"pours amend {short_id} --volume 50 --reason 'half of it was foam, says the guest at the far table'")
        for line, code in (("pours list", 0), ("quarantine list", 0), ("people log", 0), ("devices", 0),
                           (f"pours show {short_id}", 0), ("pours show nothing", 2)):
            screen = re.sub(r"\x1b.*?m", "", self.at_terminal(line, code=code, columns=80)).strip().splitlines()
            self.assertEqual([row for row in screen if len(row) > 80], [], line)
            if line == "pours list":
                self.assertEqual(len(screen), 2, line)

    def test_a_mistyped_bar_or_command_leads_to_the_right_one(self):
        self.type("bars set Harbour")
        self.assertIn("There is a bar 'Harbour'", self.at_terminal("bars set Harbor", "n", code=3))
        self.assertNotIn("Harbor", self.type("bars list"))
        self.assertIn("There is a bar 'Harbour'", self.type("bars set Harbor"))
        self.assertIn("devices bar BAR DEVICE", self.type("devices move town-5 Harbour", code=2))
        self.assertIn("mean `tapline-central devices retire`?", self.type("devices remove town-5", code=2))
        self.type("tls init --name central.example --tls elsewhere")
        with open("daily.toml", "a", encoding="utf-8") as settings:
            settings.write('[tls]\ndir = "elsewhere"\n')
        self.assertIn("central.example", self.type("tls show"))

    def test_history_and_current_show_our_revisions_only_on_request_or_when_pending(self):
        self.type("init migrations")
        for command in ("history", "history -i", "current"):
            self.assertNotIn("t00", self.type(command))
            self.assertIn("t00", self.type(command + " --lineage tapline"))
            self.assertIn("t00", self.type(command + " --json"))
        behind = " --current 0001_m1_baseline,t0023_checks"
        self.assertIn("pending: t0024", self.type("current" + behind))
        self.assertRegex(self.type("history -i" + behind), "t0024_values")
        self.assertNotIn("t0001", self.type("history -i" + behind))

    def test_a_revision_is_known_by_its_title_and_its_exact_inverse_is_no_finding(self):
        self.type("init migrations")
        self.type("revision -m 'add a nickname' --upgrade-sql -", stdin=NICKNAME)
        self.assertIn("add a nickname", self.type("history"))
        self.assertIn("0 findings", self.type("lint"))
        self.type("upgrade 'add a nickname'")
        self.assertIn('"add a nickname"', self.type("status", code=1))

    def test_days_and_names_mean_the_same_everywhere(self):
        self.pour(self.cards[0])
        self.drain()
        for line in ("pours list --day", "pours list --from", "takings --day", "reconcile --day"):
            self.assertEqual(self.type(f"{line} 3.2.2026"), self.type(f"{line} 2026-02-03"))
            self.type(f"{line} yesterday")
            self.assertIn("ambiguous", self.type(f"{line} 03/02/2026", code=2))
        past_price = "reconcile --correct --beverage 'Beer 0' --price 9,50 --until 3.2.2026 --from"
        self.assertIn("ambiguous", self.type(f"{past_price} 30.12.25", code=2))
        self.assertIn("ends before", self.type(f"{past_price} 4.2.2026", code=2))
        correction = past_price.replace("3.2.2026", "1.1.2100") + " 4.2.2026 --reason test"
        self.assertIn("Go ahead?", self.at_terminal(correction, "n", code=3))
        self.assertEqual(self.one("SELECT count(*) FROM tapline.correction"), 0)
        self.assertIn("Guest 0", self.type("pours list --guest 'a, guest 0' --from 'yesterday 21:30'"))
        self.rows("UPDATE guests SET last_name = 'Guest 00' WHERE guest_id = %s", (self.guests[1],))
        self.assertIn(self.guests[0], self.type("reconcile --guest 'A, Guest 0'"))
        self.type(f"{past_price.replace('9,50', '0x10')} 2.2.2026", code=2)
        self.type("bars set 'Łódź Süd'")
        self.type("bars set 'łódź  süd'")
        self.assertEqual(self.rows("SELECT name FROM tapline.bar WHERE name <> ''"), [("Łódź Süd",)])

    def test_what_is_final_is_shown_first_and_needs_a_yes(self):
        device = self.one("SELECT name FROM tapline.controller")
        self.pour("0BADCA4D")
        self.drain()
        resolve = f"quarantine resolve 1 --card {shlex.quote(self.cards[0])} --reason test"
        self.assertIn("would charge", self.at_terminal(resolve, "n", code=3))
        self.type("people add anna --by-proxy")
        self.assertIn("It is the last", self.at_terminal("people remove anna", "n", code=3))
        self.rows("UPDATE guests SET balance = 0 WHERE guest_id = %s", (self.guests[1],))
        self.assertIn("never be reported", self.at_terminal("reconcile --accept-repair --reason test", "y"))
        self.assertIn(self.guests[1], self.at_terminal("erase --guest 'A, Guest 1' --reason test", code=3))
        self.assertNotIn(self.guests[1], self.run_central("erase", "--guest", "Guest 1", "--dry-run").stdout)
        self.rows("INSERT INTO tapline.controller (name, status) VALUES ('spare', 'active')")
        statuses = "SELECT array_agg(status ORDER BY name) FROM tapline.controller"
        for line, state in (("quarantine write-off 1", "SELECT state FROM tapline.quarantine"),
                            ("devices retire spare", statuses), (f"devices revoke {device}", statuses)):
            before = self.one(state)
            self.assertIn("would", self.type(f"{line} --dry-run"))
            self.assertIn("would", self.at_terminal(f"{line} --reason test", "n", code=3))
            self.assertEqual(self.one(state), before)
            self.at_terminal(f"{line} --reason test --yes")
            self.assertNotEqual(self.one(state), before)
        self.assertIn("retired already", self.type("devices retire spare --dry-run", code=3))
        self.assertIn("no image token", self.type("devices token revoke 00000000 --dry-run", code=2))
        journal = self.one("SELECT journal_id::text FROM tapline.journal")
        self.assertIn("no open fork", self.type(f"devices forks grant {journal} --side 1 --dry-run", code=3))
        must("tapline-agent", ["journal", "export", self.journal, "--all", "-o", "pours.jsonl"])
        self.assertIn("is revoked", self.at_terminal("import pours.jsonl", code=3))

    def test_new_rules_may_be_based_on_stored_ones(self):
        self.rows("ALTER TABLE pours ADD glass text, ADD foam integer;"
                  "INSERT INTO tapline.settling_rules (name, body) VALUES ('glass', %s)",
                  ("-- Rules: glass\n-- Based On: bar_0001\n-- Added Column: glass\n",))
        pathlib.Path("foam.sql").write_text("-- Rules: foam\n-- Based On: glass\n-- Added Column: foam\n")
        self.assertIn("the rules foam settled", self.type("rules check foam.sql"))


if __name__ == "__main__":
    unittest.main()
