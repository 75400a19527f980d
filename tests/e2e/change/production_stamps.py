"""docs/runbooks/onboarding.md and the hints that lead to it, on databases that `setup` didn't make."""
# ctest: busy

import re
import unittest

from lab.manual_page import read_page, steps_of
from lab.runbook_case import AtTerminal
from lab.shown_output import assert_shows


class Onboarding(AtTerminal):
    def test_onboarding_and_grants_right_after_it(self):
        sql = self.stage.cluster.rows
        self.environment["DATABASE_URL"] = self.pilot()
        self.settings("one_person = true\n")
        for step in steps_of(read_page("runbooks/onboarding.md")):
            printed = [self.at_terminal(command, (0, 1) if command.endswith(" recognise") else (0,))
                       for command in step.commands]
            assert_shows(step.shown, "".join(printed))
        self.assertEqual(sql("SELECT version_num FROM alembic_version", database="pilot"), [("0001_m1_baseline",)])

        sql("CREATE ROLE bar_app LOGIN")
        self.at_terminal("tapline-central settings set change.app_role bar_app")
        apply = "tapline-central change apply --title grants --stamp 0001_m1_baseline --to 0001_m1_baseline"
        for refused in ("change plan --title grants", "grants --app-role bar_app"):
            self.assertIn(f"`{apply}`", self.at_terminal(f"tapline-central {refused}", (3,)))
        self.at_terminal(apply)
        self.assertEqual(sql("SELECT has_table_privilege('bar_app', 'pours', 'INSERT')", database="pilot"), [(True,)])


class StampHints(AtTerminal):
    """On production a hint gives the change that stamps, because `stamp` itself is refused."""

    def hinted(self, command):
        shown = self.at_terminal("tapline-central " + command, (1, 2, 3))
        self.assertNotRegex(shown, "tapline-central stamp|stamp --purge")
        found = re.search(r"tapline-central change plan [^`\r\n]*--stamp[^`\r\n]*", shown)
        self.assertTrue(found, f"{command}\n{shown}")
        return found[0]

    def carry_out(self, plan):
        self.at_terminal("tapline-central backup take")
        self.at_terminal(plan)
        approvals = [f"approve --as {role}" for role in ("reviewer", "operator", "incident-owner")]
        for verb in ("rehearse", *approvals, "run"):
            self.at_terminal("tapline-central change " + verb)

    def test_every_verb_gives_the_same_line_for_an_unknown_id_and_it_works(self):
        self.commit()
        self.good("environment", "production")
        self.stage.cluster.rows("UPDATE alembic_version SET version_num = '57c6ac405ef5'")
        plan = self.hinted("recognise --dir migrations")
        for verb in ("current", "check", "upgrade --dry-run", "stamp heads --lineage app", "change plan --title x"):
            with self.subTest(verb):
                self.assertEqual(self.hinted(verb + " --dir migrations"), plan)
        self.carry_out(plan)
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    def test_the_line_for_a_pilot_database_accepts_its_drift(self):
        self.environment["DATABASE_URL"] = self.pilot()
        self.stage.cluster.rows("CREATE TABLE extra (id int)", database="pilot")
        plan = self.hinted("recognise")
        self.assertEqual(self.hinted("check"), plan)
        self.at_terminal(plan.replace("WHY", "the till uses it"))

    def test_the_line_for_a_version_without_tables_names_the_base_of_one_lineage(self):
        self.environment["DATABASE_URL"] = self.stage.cluster.create_database("bare")
        self.stage.cluster.rows("CREATE TABLE alembic_version (version_num varchar(32) PRIMARY KEY);"
                                "INSERT INTO alembic_version VALUES ('57c6ac405ef5');"
                                "ALTER DATABASE bare SET tapline.environment = 'production'", database="bare")
        plan = self.hinted("recognise")
        self.assertIn("@base", plan)
        self.at_terminal(plan)


if __name__ == "__main__":
    unittest.main(verbosity=2)
