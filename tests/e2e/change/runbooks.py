"""docs/runbooks/failed-step.md, grants.md and window.md, word for word on the quick reference bar."""
# ctest: busy slow

import re
import unittest
from contextlib import closing

from lab.checkout_bar import FINDING, KILLED, NEEDS_ATTENTION, REFUSED, WAITS, CheckoutBar
from lab.login import PROMPT_SETTING, Login
from lab.long_run import only_long
from lab.manual_page import Step
from lab.reference_bar import HOME

ENDINGS = ("Resume the deployment", "Or undo the deployment", "Resume the change", "Or undo the change")
BETWEEN_STEPS = "TAPLINE_TEST_STOP_AT=change.step:2"
# It passes on the rehearsal's copy, which has another name.
TRAP = """DO $$ BEGIN
    IF current_database() = 'bar' AND EXISTS (SELECT FROM system_states WHERE key = 'trap') THEN
        RAISE EXCEPTION 'the trap is shut';
    END IF;
END $$;"""
COLLEAGUE, COLLEAGUES_PASSWORD = "cleo", "Wellensittich8"


class Runbooks(CheckoutBar):
    def enter_checkout(self):
        self.type("sudo -i")
        self.type("cd bar")

    def write_revision(self, upgrade, downgrade):
        """Returns its id."""
        file = self.type("tapline-central revision -m step").strip()
        self.fill_in(file, f"-- tapline: upgrade\n{upgrade}\n-- tapline: downgrade\n{downgrade}\n")
        return re.search(r"/(\w+)_step", file)[1]

    def commit_two_steps(self, table):
        self.enter_checkout()
        self.first_head = self.head()
        self.write_revision(f"CREATE TABLE {table} (id int PRIMARY KEY, note text NOT NULL);", f"DROP TABLE {table};")
        self.last_head = self.write_revision(TRAP, "SELECT 1;")
        self.type("git add . && git commit -qm 'Take two steps'")
        self.type("exit")

    def kill(self, verb):
        self.enter_checkout()
        self.type_until_it_stops(f"{BETWEEN_STEPS} tapline-central {verb}", KILLED)
        self.type("exit 0")

    def fail_second_step(self):
        self.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'shut') RETURNING key")
        self.enter_checkout()
        self.assertIn("the trap is shut", self.type_until_it_stops("tapline-central change apply", NEEDS_ATTENTION))
        self.type("exit 0")

    def open_trap(self):
        self.rows("DELETE FROM system_states WHERE key = 'trap' RETURNING key")

    def look(self, step):
        self.looked = self.take_step_until_it_stops(step, FINDING)

    def end_with(self, ending):
        self.assertNotIn(self.head(), (self.first_head, self.last_head))
        others = {title: lambda step: None for title in ENDINGS if title != ending}
        self.follow("runbooks/failed-step.md", instead={"Look": self.look, **others})
        self.assertEqual(self.head(), self.last_head if ending.startswith("Resume") else self.first_head)
        self.wait_for_trade()

    def grant_privileges(self):
        def ask(step):
            self.advised = re.search("`(tapline-central change apply .*?) --dir DIR`",
                                     self.take_step_until_it_stops(step, REFUSED))[1]

        def apply(step):
            self.assertEqual([re.sub("[0-9a-f]{12}", self.head(), line) for line in step.commands], [self.advised])
            self.take_step(Step(step.title, [self.advised], step.shown))

        password = [("Enter password for new role", "secret"), ("Enter it again", "secret")]
        self.follow("runbooks/grants.md", instead={
            "Create": lambda step: self.take_step(step, answers=password), "Ask": ask, "Apply": apply})
        self.type("exit")
        self.assertEqual(self.rows("SELECT has_table_privilege('bar_app', 'pours', 'INSERT')"), [(True,)])

    def log_in_colleague(self):
        self.server.run("useradd", "--create-home", "--shell", "/bin/bash", "--groups", "sudo", COLLEAGUE)
        self.server.run("chpasswd", stdin=f"{COLLEAGUE}:{COLLEAGUES_PASSWORD}")
        self.server.write(f"/home/{COLLEAGUE}/.bashrc", PROMPT_SETTING)
        shell = self.server.command(["setsid", "--ctty", "--wait", "su", "--login", COLLEAGUE], env={"TERM": "dumb"})
        return self.enterContext(closing(Login(shell, COLLEAGUE, COLLEAGUES_PASSWORD)))

    def change_in_a_team(self):
        self.commit_two_steps("by_a_team")
        self.follow("runbooks/window.md", instead={
            "Start": lambda step: self.take_step_until_it_stops(step, WAITS),
            "Approve": lambda step: self.take_step(step, self.log_in_colleague())})
        self.assertEqual(self.head(), self.last_head)
        self.assertIn(COLLEAGUE, self.server.read(f"{HOME}/report.html"))

    def test_each_ending_of_a_broken_change_then_grants_and_a_team(self):
        self.open_bar(charges=True)
        self.commit_two_steps("deployed")
        self.kill("deploy")
        self.end_with("Or undo the deployment")
        self.kill("deploy")
        self.end_with("Resume the deployment")

        self.commit_two_steps("applied")
        self.fail_second_step()
        self.end_with("Or undo the change")
        self.open_trap()
        self.kill("change apply")
        self.end_with("Resume the change")
        self.assertIn("between two steps", self.looked)

        self.grant_privileges()
        self.change_in_a_team()
        self.assertEqual(self.rows("SELECT has_table_privilege('bar_app', 'by_a_team', 'INSERT')"), [(True,)])
        self.close_with_exact_books("pulses")

    @only_long("runbooks.each_ending_of_a_broken_change_then_grants_and_a_team")
    def test_a_killed_change_is_undone_and_a_failed_one_is_resumed(self):
        self.open_bar(charges=True)
        self.commit_two_steps("applied")
        self.kill("change apply")
        self.end_with("Or undo the change")
        self.fail_second_step()
        self.open_trap()
        self.end_with("Resume the change")
        self.close_with_exact_books("pulses")


if __name__ == "__main__":
    unittest.main(verbosity=2)
