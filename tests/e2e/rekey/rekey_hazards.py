"""`rekey plan` lists what will block or break a conversion, and the contract checks that list again."""
# ctest: busy pg18

import unittest

from lab.programs import run_command
from lab.rekey_case import RekeyCase

TABLES = """
CREATE TABLE guests (id serial PRIMARY KEY, name text);
CREATE TABLE drinks (id serial PRIMARY KEY, guest_id int NOT NULL REFERENCES guests, ml int);
CREATE TABLE archive (LIKE drinks);
"""
ARCHIVE = "INSERT INTO archive SELECT * FROM drinks"


def function(name, code, returns="void"):
    return f"CREATE OR REPLACE FUNCTION {name} RETURNS {returns} LANGUAGE plpgsql AS $$ BEGIN {code}; END $$;\n"


def subjects(remarks):
    """Returns each remark's code and the name in "the function NAME …"."""
    return {(remark["code"], remark["message"].replace("materialized ", "").split()[2]) for remark in remarks}


class Hazards(RekeyCase):
    def plan_text(self, *words):
        return run_command("tapline-central", ["rekey", "plan", *words], env={"DATABASE_URL": self.url}).stdout

    def test_the_plan_lists_what_a_bigint_breaks_and_nothing_that_keeps_working(self):
        self.create(TABLES)
        self.rows(function("close_month()", ARCHIVE) + function("dynamic()", f"EXECUTE '{ARCHIVE}'")
                  + function("locks()", "PERFORM pg_advisory_xact_lock(1, id) FROM guests")
                  + function("harmless()", "PERFORM pg_advisory_xact_lock(id), abs(id), to_json(id) FROM guests")
                  + function("ids()", "RETURN QUERY SELECT name, id FROM guests", "TABLE (a text, b int)")
                  + function("tab(who int)", "RETURN sum(ml) FROM drinks WHERE guest_id = who", "bigint") + """
            CREATE VIEW tabs AS SELECT name, tab(who => id) FROM guests GROUP BY id;
            CREATE MATERIALIZED VIEW stored AS SELECT id FROM guests JOIN drinks USING (id);
            CREATE TABLE log (guest_id int) PARTITION BY LIST (guest_id); CREATE TABLE log1 PARTITION OF log DEFAULT;
            ALTER TABLE drinks ADD CONSTRAINT positive CHECK (guest_id > 0);
            CREATE POLICY own ON drinks USING (guest_id = 1);
            CREATE TABLE readings (id serial PRIMARY KEY); ALTER TABLE readings ALTER id TYPE bigint""")
        plan = self.good("rekey", "plan", "--type", "bigint")
        self.assertEqual(subjects(plan["blockers"]), {
            ("whole_row", "close_month"), ("whole_row", "dynamic"), ("integer_argument", "locks"),
            ("integer_argument", "tabs"), ("integer_result", "ids"), ("dependent", "stored"),
            ("dependent", "positive"), ("dependent", "own")})
        self.assertEqual(len(plan["blockers"]), 8)
        self.assertEqual([remark["object"] for remark in plan["soft_references"]], ["public.archive", "public.log"])
        self.assertEqual(subjects(plan["warnings"]), {("integer_variable", "tab"), ("view_recreated", "tabs")})
        self.assertEqual([note["object"] for note in plan["notes"] if note["code"] == "narrow_sequence"],
                         ["public.readings"])

    def test_the_contract_repeats_the_list_and_refuses_a_function_that_has_changed_since(self):
        self.create(TABLES)
        self.assertIn("switch such a program at the contract", self.plan_text())
        self.rows(function("close_month()", ARCHIVE))
        refusal = self.refused("whole_row", "rekey", "write", "guests", "--dir", self.files)
        self.assertIn("close_month", refusal["message"])
        self.up(self.write_phases("guests", "--ignore", "close_month")[-1])
        self.rows("CREATE VIEW newest AS SELECT name FROM guests ORDER BY uuid")
        write = "rekey", "write", "--contract", "--dir", self.files
        self.assertIn("close_month", self.refused("old_key_in_use", *write)["message"])
        harmless = function("close_month()", "PERFORM EXISTS (SELECT * FROM drinks)")
        self.rows(harmless)
        written = self.good(*write)
        self.assertEqual(subjects(written["warnings"]), {("ordered_by_key", "newest")})
        self.assertEqual([remark["object"] for remark in written["soft_references"]], ["public.archive"])
        self.rows(function("close_month()", ARCHIVE))
        self.assertIn("close_month", self.refused("refused_by_revision", *self.moving("upgrade", "head"))["message"])
        self.rows(harmless)
        self.up("head")

    def test_the_plan_is_a_summary_and_takes_a_frameworks_table_only_by_name(self):
        self.create("CREATE TABLE django_migrations (id serial PRIMARY KEY);"
                    + "".join(f"CREATE TABLE t{n} (id serial PRIMARY KEY, clerk_id int);" for n in range(13)))
        summary = self.plan_text()
        self.assertLess(summary.count("\n"), 30)
        self.assertIn("and 1 more;", summary)
        self.assertIn("and 8 more (id_without_key)", summary)
        self.assertNotIn("django_migrations", summary.splitlines()[-1])
        self.assertEqual(self.plan_text("--all").count("clerk_id"), 13)
        self.assertIn("django_migrations", self.good("rekey", "plan", "--table", "django_migrations")["next"])

    def test_the_next_command_for_a_script_only_plans_in_production(self):
        self.create(TABLES)
        self.good("environment", "production")
        self.assertEqual(self.good("rekey", "write", "guests", "--dir", self.files)["next"],
                         f"tapline-central change plan --title rekey1_promote --to rekey1_promote --dir {self.files}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
