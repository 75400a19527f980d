"""An undo reverts exactly its own revisions, by their downgrades, and says what stays and what is lost."""
# ctest: busy

import unittest

from lab.existing_bar import CONFIRM
from lab.tenant_bar import TenantBar

BASE = ["0001_m1_baseline"]
SIZES = ("CREATE TABLE sizes (name text PRIMARY KEY, ml int); INSERT INTO sizes VALUES ('pint', 568), ('half', 284);",
         "DROP TABLE sizes;")
LOSSY = ("-- tapline: allow whole_table_write: it is small\nUPDATE beverages SET name = name || '!';", "SELECT 1;")


def column(name):
    return f"ALTER TABLE guests ADD {name} text;", f"ALTER TABLE guests DROP {name};"


class UndoExactly(TenantBar):
    def tearDown(self):
        for name, in self.cluster.rows("SELECT datname FROM pg_database WHERE datname ~ '^bar_(failed|c0)'"):
            self.cluster.rows(f"DROP DATABASE {name} WITH (FORCE)", database="postgres")

    def deploy(self, *options, code=0):
        return " ".join(self.say("deploy", *self.dir, "--spread", "0", *CONFIRM, *options, code=code).split())

    def heads(self):
        return sorted(row[0] for row in self.sql("SELECT version_num FROM alembic_version"))

    def forbid_restores(self):
        self.cluster.rows("ALTER ROLE tenant NOCREATEDB", database="postgres")

    def check_seed_rows(self, environment):
        self.open_bar(environment)
        self.write_revision("sizes", BASE, *SIZES)
        self.deploy()
        self.assertIn("downgrade sizes", self.deploy("--undo"))
        self.deploy()
        self.sql("UPDATE sizes SET ml = 500 WHERE name = 'pint'")
        self.assertIn("--lose public.sizes", self.deploy("--undo", code=3))
        self.deploy("--undo", "--lose", "public.sizes")
        self.assertEqual(self.heads(), BASE)

    def test_seed_rows_are_a_loss_only_once_edited_in_production(self):
        self.check_seed_rows("production")

    def test_seed_rows_are_a_loss_only_once_edited_on_staging(self):
        self.check_seed_rows("staging")

    def check_vanished_file(self, environment):
        self.open_bar(environment)
        self.write_revision("nick", BASE, *column("nick"))
        self.deploy()
        self.sql("UPDATE guests SET nick = 'Paulie'")
        (self.files / "app/nick.sql").unlink()
        self.assertRegex(self.deploy("--undo", code=3), "ALTER TABLE guests DROP nick;.*--lose public.guests.nick")
        self.deploy("--undo", "--lose", "public.guests.nick")
        self.assertEqual((self.heads(), self.drift()), (BASE, []))

    def test_a_vanished_file_is_undone_in_production(self):
        self.check_vanished_file("production")

    def test_a_vanished_file_is_undone_on_staging(self):
        self.check_vanished_file("staging")

    def test_a_named_leftover_is_no_drift_even_after_a_kill(self):
        self.open_bar()
        self.write_revision("kinds", BASE, "CREATE TYPE kind AS ENUM ('steel');", "DROP TYPE kind;")
        self.deploy()
        self.write_revision("plastic", ["kinds"], "ALTER TYPE kind ADD VALUE IF NOT EXISTS 'plastic';"
                            " CREATE OR REPLACE VIEW names AS SELECT name FROM beverages;", "SELECT 1;")
        self.assertRegex(self.deploy(), "leaves this as the change made it: type kind .* view names")
        self.say("change", "undo", "--spread", "0", *CONFIRM, code=-9, TAPLINE_TEST_STOP_AT="undo.reverted:1")
        self.assertIn("apart from type kind", self.undo())
        self.assertEqual(self.drift(), [])
        self.deploy()

    def test_a_downgrade_that_leaves_another_schema_is_no_success(self):
        self.open_bar("staging")
        self.write_revision("default", BASE, "ALTER TABLE beverages ALTER name SET DEFAULT 'x';", "SELECT 1;")
        self.deploy()
        self.assertIn("didn't restore the previous schema", self.deploy("--undo", code=5))

    def test_a_downgrade_that_leaves_another_schema_is_not_promised(self):
        self.open_bar()
        self.write_revision("default", BASE, "ALTER TABLE beverages ALTER name SET DEFAULT 'x';", "SELECT 1;")
        self.assertIn("the schema differs after the downgrade", self.deploy())
        self.assertIn("can't be rolled back by a downgrade", self.undo("--downgrade", code=3))

    def test_a_lossy_downgrade_is_offered_beside_the_restore(self):
        self.open_bar()
        self.write_revision("names", BASE, *LOSSY)
        self.assertIn("loses what the change removes or overwrites in public.beverages", self.deploy())
        self.sql("UPDATE beverages SET sell_price_per_liter = 12")
        self.assertRegex(self.deploy("--undo", code=3), "method: restore .* with --downgrade instead")
        self.assertIn("--lose public.beverages", self.deploy("--undo", "--downgrade", code=3))
        self.deploy("--undo", "--downgrade", "--lose", "public.beverages")
        self.assertEqual((self.heads(), self.sql("SELECT min(sell_price_per_liter) FROM beverages")), (BASE, [(12,)]))

    def test_a_role_that_cannot_restore_deploys_a_lossy_downgrade(self):
        self.open_bar()
        self.forbid_restores()
        self.write_revision("names", BASE, *LOSSY)
        self.assertIn("the downgrade needs none, but loses", self.deploy())
        self.assertIn("--lose public.beverages", self.deploy("--undo", code=3))
        self.deploy("--undo", "--lose", "public.beverages")
        self.assertEqual(self.heads(), BASE)

    def test_an_independent_hotfix_stays_and_a_dependent_one_is_named(self):
        self.open_bar()
        self.write_revision("nick", BASE, *column("nick"))
        self.deploy()
        self.write_revision("hotfix", BASE, *column("hotfix"))
        self.apply()
        self.sql("UPDATE guests SET hotfix = 'kept'")
        self.write_revision("above", ["nick"], *column("above"))
        self.apply()
        self.assertIn("above was applied after the last deployment", self.deploy("--undo", code=3))
        self.assertIn("which applied above", self.undo("c0001", code=3))
        self.undo()
        (self.files / "app/above.sql").unlink()
        self.assertIn("a restore would undo that", self.undo("c0001", "--restore", code=3))
        self.assertIn("the later changes stay", self.deploy("--undo"))
        self.assertEqual((self.heads(), self.sql("SELECT hotfix FROM guests")), (["hotfix"], [("kept",)]))
        self.assertIn("an earlier change was undone", self.undo("c0002", "--restore", code=3))
        self.undo("c0002", "--lose", "public.guests.hotfix")
        self.assertEqual((self.heads(), self.drift()), (BASE, []))

    def refuse_to_break_a_hotfix(self, environment):
        self.open_bar(environment)
        self.write_revision("nick", BASE, *column("nick"))
        self.deploy()
        self.write_revision("rule", BASE, "ALTER TABLE guests ADD CONSTRAINT named CHECK (nick <> '') NOT VALID;",
                            "ALTER TABLE guests DROP CONSTRAINT named;")
        if environment == "production":
            self.apply()
        else:
            self.central("upgrade", *self.dir)
        self.assertIn("rule can't stay", self.deploy("--undo", code=3))
        self.assertEqual((self.heads(), self.drift()), (["nick", "rule"], []))

    def test_a_hotfix_that_uses_the_column_is_named_in_production(self):
        self.refuse_to_break_a_hotfix("production")

    def test_a_hotfix_that_uses_the_column_is_named_on_staging(self):
        self.refuse_to_break_a_hotfix("staging")

    def test_copied_rows_are_no_seed_on_staging(self):
        self.open_bar("staging")
        self.write_revision("copy", BASE, "CREATE TABLE names AS SELECT last_name FROM guests;", "DROP TABLE names;")
        self.deploy()
        self.assertIn("--lose", self.deploy("--undo", code=3))

    def deploy_seed(self, condition):
        self.open_bar()
        self.write_revision("sizes", BASE, *SIZES)
        self.deploy()
        self.write_revision("seed", ["sizes"], "INSERT INTO sizes VALUES ('jug', 1000);",
                            f"DELETE FROM sizes WHERE {condition};")
        self.assertIn("rollback: a downgrade", self.deploy())

    def test_a_delete_names_the_rows_of_others_that_it_takes(self):
        self.deploy_seed("ml >= 1000")
        self.sql("INSERT INTO sizes VALUES ('boot', 2000)")
        self.assertRegex(self.deploy("--undo", code=3), "this row would be removed: name = 'boot'.* --lose")
        self.assertEqual(len(self.sql("TABLE sizes")), 4)
        self.deploy("--undo", "--lose", "public.sizes")
        self.assertEqual(len(self.sql("TABLE sizes")), 2)

    def test_a_seed_row_in_an_older_table_is_a_loss_only_once_edited(self):
        self.deploy_seed("name = 'jug'")
        self.sql("INSERT INTO sizes VALUES ('boot', 2000); UPDATE sizes SET ml = 500 WHERE name = 'pint'")
        self.deploy("--undo")
        self.assertEqual(self.sql("SELECT ml FROM sizes ORDER BY 1"), [(284,), (500,), (2000,)])
        self.deploy()
        self.sql("UPDATE sizes SET ml = 1500 WHERE name = 'jug'")
        self.assertIn("ml = '1500'", self.deploy("--undo", code=3))

    def test_a_delete_names_a_row_that_the_rehearsal_lacked(self):
        self.open_bar()
        self.write_revision("sizes", BASE, *SIZES)
        self.deploy()
        self.write_revision("seed", ["sizes"], "INSERT INTO sizes VALUES ('jug', 1000);",
                            "DELETE FROM sizes WHERE ml >= 1000;")
        self.assertIn("rollback: a downgrade", self.say("change", "apply", *self.dir, code=3))
        self.sql("INSERT INTO sizes VALUES ('boot', 2000)")
        self.apply()
        self.assertIn("this row would be removed: name = 'boot'", self.undo(code=3))

    def test_a_hotfix_that_cannot_be_checked_does_not_stay(self):
        self.open_bar()
        self.write_revision("nick", BASE, *column("nick"))
        self.deploy()
        self.write_revision("rule", BASE, "SELECT 1 / count(*) FROM guests;"
                            " ALTER TABLE guests ADD CONSTRAINT named CHECK (nick <> '') NOT VALID;",
                            "ALTER TABLE guests DROP CONSTRAINT named;")
        self.apply()
        self.assertIn("doesn't run on an empty database", self.deploy("--undo", code=3))
        self.assertEqual(self.heads(), ["nick", "rule"])

    def test_a_hotfix_whose_trigger_reads_the_column_does_not_stay(self):
        self.open_bar()
        self.write_revision("nick", BASE, *column("nick"))
        self.deploy()
        self.write_revision("tidy", BASE, "CREATE FUNCTION tidy() RETURNS trigger LANGUAGE plpgsql AS"
                            " $$BEGIN NEW.nick := trim(NEW.nick); RETURN NEW; END$$;"
                            " CREATE TRIGGER tidy BEFORE UPDATE ON guests FOR EACH ROW EXECUTE FUNCTION tidy();",
                            "DROP TRIGGER tidy ON guests; DROP FUNCTION tidy;")
        self.apply()
        self.assertRegex(self.deploy("--undo", code=3), "tidy can't stay.* guests.nick is gone")

    def test_rows_from_a_function_are_no_seed_on_staging(self):
        self.open_bar("staging")
        self.write_revision("copy", BASE, "CREATE FUNCTION names() RETURNS SETOF text LANGUAGE sql AS"
                            " 'SELECT last_name FROM public.guests'; CREATE TABLE names AS SELECT * FROM names();",
                            "DROP TABLE names; DROP FUNCTION names;")
        self.deploy()
        self.assertIn("--lose", self.deploy("--undo", code=3))

    def test_seed_rows_are_no_loss_after_a_kill_between_their_downgrades(self):
        self.open_bar()
        self.write_revision("sizes", BASE, *SIZES)
        self.deploy()
        for name, parent in (("jugs", "sizes"), ("kegs", "jugs")):
            self.write_revision(name, [parent], f"INSERT INTO sizes VALUES ('{name}', 1);",
                                f"DELETE FROM sizes WHERE name = '{name}';")
        self.deploy()
        self.say("change", "undo", "--spread", "0", *CONFIRM, code=-9, TAPLINE_TEST_STOP_AT="revision.statement:4")
        self.assertEqual(self.heads(), ["jugs"])
        self.undo()
        self.assertEqual(len(self.sql("TABLE sizes")), 2)

    def test_a_type_change_is_proven_beside_an_irreversible_revision(self):
        self.open_bar()
        self.write_revision("wider", BASE, "ALTER TABLE kegs ALTER initial_volume_ml TYPE bigint;",
                            "ALTER TABLE kegs ALTER initial_volume_ml TYPE integer;")
        self.write_revision("final", ["wider"], "CREATE TABLE final (id int);", None)
        self.deploy()
        self.assertEqual(self.heads(), ["final"])

    def test_a_refused_deployment_blocks_nothing_and_its_advice_works(self):
        self.open_bar()
        self.sql("CREATE TABLE by_hand (id int)")
        self.write_revision("left", BASE, *column("one"))
        self.write_revision("right", BASE, *column("other"))
        self.assertRegex(self.deploy(code=3), "--accept .* several heads, and all are deployed: left, right")
        self.assertIn("abandoned", self.say("change", "list"))
        self.deploy("--accept", "table by_hand=ours")
        self.assertEqual(self.heads(), ["left", "right"])

    def test_a_deployment_names_what_a_restore_has_left(self):
        self.open_bar()
        self.write_revision("nick", BASE, *column("nick"))
        self.deploy()
        self.undo("--restore")
        self.assertIn("run: DROP DATABASE bar_failed_", self.deploy())


if __name__ == "__main__":
    unittest.main()
