"""`change apply`: approvals, outdated plans, kills and the lock limit."""
# ctest: busy pg18

import getpass
import os
import pathlib
import pty
import subprocess
import unittest

from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import clean_environment, program

BASE = "0001_m1_baseline"
SHORT = "change_operator.a_harmless_change_is_one_command_and_one_screen"
INDEX = "CREATE INDEX by_status ON kegs (status);\n"
DROP_INDEX = "DROP INDEX by_status;"
SLEEP_IF_ASKED = "SELECT pg_sleep(1.8) FROM system_states WHERE key = 'slow' AND current_database() = 'bar';\n"


class Apply(ChangeCase):
    def apply(self, *options, env=None):
        return self.verb("change", "apply", "--confirm", WORD, "--spread", "0", *options, env=env)

    def expect(self, code, outcome, *options):
        found, said, errors = self.apply(*options)
        self.assertEqual((found, said.get("outcome")), (code, outcome), f"{said}\n{errors}")
        return said

    def failed_gates(self, *options):
        return {gate["gate"]: gate["measured"] for gate in self.expect(3, "gate_failed", *options)["gates"]}

    def events(self):
        return [event["event"] for event in self.good("change", "report")["events"]]

    def test_taplines_own_revisions_need_no_directory_after_one_of_the_bar(self):
        self.commit_with_snapshot(aaaa=revision("aaaa", BASE, INDEX, DROP_INDEX))
        self.good("environment", "production")
        self.expect(0, "closed", "--dir", self.files)
        self.good("environment", "dev", "--confirm", WORD)
        self.good("downgrade", "-1", "--lineage", "tapline")
        self.good("environment", "production")
        self.commit(bbbb=revision("bbbb", "aaaa", DROP_INDEX, INDEX))
        self.expect(0, "closed")
        self.assertEqual([each["at_head"] for each in self.good("current", "--dir", self.files)["lineages"]],
                         [False, True])

    @begins_with(ChangeCase.is_backed_up)
    def test_statements_share_the_lock_limit_in_the_run(self):
        self.commit_with_snapshot(aaaa=revision("aaaa", BASE, INDEX + SLEEP_IF_ASKED * 2, DROP_INDEX))
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('slow', '')")
        self.assertIn("lock limit of 2000 ms", self.expect(5, "run_failed", "--dir", self.files)["failure"])
        self.assertIsNone(self.stage.cluster.one("SELECT to_regclass('by_status')"))
        self.assertIn("statement timeout", self.stage.cluster.log_tail())
        backup = next(each["backup"] for each in self.good("backup", "list")["backups"] if each["change"])
        self.assertIn("open change", str(self.refused("backup_needed", "backup", "remove", backup, "--lose-rollback")))
        self.stage.cluster.rows("DELETE FROM system_states")
        self.assertEqual(self.expect(0, "closed")["change"], "c0001")

    @begins_with(ChangeCase.is_backed_up)
    def test_a_rehearsal_stops_at_a_drop_that_lint_cannot_see(self):
        hidden = "DO $$ BEGIN EXECUTE 'ALTER TABLE beverages DROP ' || reverse('elyts'); END $$;"
        others = ("ALTER TABLE beverages ALTER style DROP DEFAULT;\n"
                  "ALTER TABLE kegs ADD style int;\nALTER TABLE kegs DROP style;\n")
        self.commit(aaaa=revision("aaaa", BASE, others + hidden, "ALTER TABLE beverages ADD style varchar(50);"))
        self.assertIn("name: table beverages column style", str(self.apply("--dir", self.files)))
        self.assertEqual(self.heads(), [BASE])

    @only_long("change_gates.lint_stops_what_would_stop_the_bar")
    @begins_with(ChangeCase.is_backed_up)
    def test_neither_a_slow_rehearsal_nor_a_loss_of_data_passes_lint(self):
        for up, down, reason in [
            ("ALTER TABLE beverages DROP COLUMN style;", "ALTER TABLE beverages ADD style varchar(50);", "data_loss"),
            ("UPDATE guests SET first_name = '' WHERE last_name = 'comes later';", "SELECT 1;", "whole_table_write"),
            (INDEX + "SELECT pg_sleep(2) FROM kegs LIMIT 1;", DROP_INDEX, "lock_limit_ms is 2000"),
        ]:
            self.commit(aaaa=revision("aaaa", BASE, up, down))
            self.assertIn(reason, self.failed_gates("--dir", self.files)["lint"])
        self.assertEqual(self.heads(), [BASE])
        self.settings(self.SETTINGS + "lock_limit_ms = 60000\n")
        self.assertEqual(self.expect(0, "closed")["change"], "c0004")

    @only_long(SHORT)
    @begins_with(ChangeCase.is_backed_up)
    def test_locks_that_were_measured_on_an_old_backup_are_measured_again(self):
        for file in list(pathlib.Path(self.stage.path("backups")).glob("2*")):
            backup = file.name.split(".")[0]
            aged = "20200101" + backup[8:]
            if file.name == backup + ".json":
                file.write_text(file.read_text().replace(backup, aged))
            file.rename(file.with_name(file.name.replace(backup, aged)))
        self.commit_with_snapshot(aaaa=revision("aaaa", BASE, INDEX, DROP_INDEX))
        self.approved()
        self.good("backup", "take")
        self.assertEqual([gate["gate"] for gate in self.run_it()[1]["gates"] if not gate["open"]], ["rehearsal"])
        self.expect(0, "closed")
        self.assertEqual(self.events().count("rehearsed"), 2)

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_a_terminal_shows_the_sql_before_it_asks_for_the_word(self):
        for word, code, heads in (("yes", 3, [BASE]), (WORD, 0, ["aaaa"])):
            terminal, its_end = pty.openpty()
            self.addCleanup(os.close, terminal)
            self.addCleanup(os.close, its_end)
            os.write(terminal, f"{word}\n".encode())
            done = subprocess.run([program("tapline-central"), "change", "apply", "--config", self.config],
                                  env=clean_environment({"DATABASE_URL": self.stage.database_url}), check=False,
                                  stdin=its_end, stdout=subprocess.DEVNULL, stderr=its_end, timeout=self.LIMIT_S)
            self.assertRegex(os.read(terminal, 4096).decode(), f"(?s)CREATE TABLE more.*Type {WORD} to continue")
            self.assertEqual((done.returncode, self.heads()), (code, heads))

    @only_long("central_setup.a_team_approves_between_two_runs")
    @begins_with(ChangeCase.is_backed_up)
    def test_approvals_hold_in_another_checkout_but_not_for_other_sql(self):
        self.settings(f'contacts = ["on call"]\nci_users = ["{getpass.getuser()}"]\n')
        self.commit_with_snapshot(aaaa=MORE)
        for role in self.expect(3, "needs_approval", "--dir", self.files)["missing_roles"]:
            self.good("change", "approve", "--as", role, env={"TAPLINE_ACTOR": "colleague"})
        self.commit(aaaa=MORE.replace("id int", "id bigint"))
        self.assertIn("plan", self.failed_gates())
        self.commit(aaaa=MORE)
        for other in (("--to", BASE), ("--title", "other"), ("--from", "tomorrow")):
            self.refused("change_open", "change", "apply", "--confirm", WORD, *other)
        os.rename(self.files, self.files + "2")
        self.assertEqual(self.expect(0, "closed", "--dir", self.files + "2")["change"], "c0001")
        self.assertEqual(self.events().count("rehearsed"), 1)

    @only_long(SHORT)
    @begins_with(ChangeCase.is_backed_up)
    def test_nothing_runs_before_the_window_or_without_the_word(self):
        self.commit(aaaa=revision("aaaa", BASE, "SELECT 1 / (count(*) - 2) FROM kegs;", "SELECT 1;"))
        self.assertIn("division by zero", self.expect(1, "rehearsal_failed", "--dir", self.files)["failure"])
        self.commit_with_snapshot(aaaa=MORE)
        self.refused("not_confirmed", "change", "apply")
        self.assertEqual(self.events(), ["planned", "rehearsed"])
        self.assertEqual(list(self.failed_gates("--from", "2099-01-01")), ["window"])
        self.assertEqual(list(self.failed_gates()), ["window"])
        self.assertEqual(self.heads(), [BASE])

    @only_long(SHORT)
    @begins_with(ChangeCase.is_backed_up)
    def test_it_continues_after_a_kill_at_each_stage_but_not_during_a_rollback(self):
        self.commit_with_snapshot(aaaa=MORE)
        for phase in ("change.planned", "backup.restore", "change.rehearsed", "change.approved", "change.held",
                      "change.migrated", "change.closed"):
            self.assertEqual(self.apply("--dir", self.files, env={"TAPLINE_TEST_STOP_AT": phase})[0], -9, phase)
        self.expect(0, "nothing_to_do", "--dir", self.files)
        self.assertEqual((self.heads(), self.state()["change"]), (["aaaa"], "c0001"))
        self.verb("change", "recover", "--confirm", WORD, env={"TAPLINE_TEST_STOP_AT": "change.recovering"})
        self.refused("wrong_state", "change", "apply", "--confirm", WORD)

    @only_long(SHORT)
    def test_a_stamp_accepts_a_file_that_was_edited_after_it_was_applied(self):
        self.commit(aaaa=MORE.replace("DROP TABLE more", "DROP TABLE mroe"))
        self.good("upgrade", "--dir", self.files)
        self.good("environment", "production")
        self.commit_with_snapshot(aaaa=MORE, bbbb=revision("bbbb", "aaaa", INDEX, DROP_INDEX))
        self.assertIn("--stamp", self.expect(1, "rehearsal_failed", "--dir", self.files)["failure"])
        self.expect(0, "closed", "--stamp", "aaaa")
        self.assertEqual(self.heads(), ["bbbb"])

    @begins_with(ChangeCase.is_backed_up)
    def test_a_long_step_is_summarised_but_hides_no_statement(self):
        up = "CREATE TABLE wide (" + ",\n".join(f"c{number} int" for number in range(50)) + ");\n"
        up += "".join(f"CREATE INDEX i{number} ON kegs (status);\n" for number in range(5))
        up += "UPDATE beverages SET sell_price_per_liter = 110 WHERE name = 'Beer 0';\n"
        up += "-- tapline: allow data_loss: unused\nTRUNCATE system_states;"
        self.commit(aaaa=revision("aaaa", BASE, up, "SELECT 1;"))
        self.good("change", "plan", "--title", "indexes", "--dir", self.files)
        review = self.verb("change", "approve", "--as", "operator")[2]
        self.assertLess(len(review.splitlines()), 30, review)
        for words in ("CREATE TABLE wide", "= 110", "nobody can use system_states", "4 more", "data_loss: unused"):
            self.assertIn(words, review)


if __name__ == "__main__":
    unittest.main(verbosity=2)
