"""`baseline` puts an existing database under revisions."""
# ctest: quick pg18

import pathlib
import unittest

from lab.drafts import DraftCase
from lab.existing_bar import BASELINE
from lab.long_run import only_long
from lab.programs import must

EVERY_KIND = pathlib.Path(__file__).parents[2] / "pg/schema/catalog/rich_schema.sql"


class Baseline(DraftCase):
    def test_every_kind_of_object_is_covered_and_stamped(self):
        self.cluster.rows("CREATE ROLE cat_alice; CREATE ROLE cat_bob;" + EVERY_KIND.read_text())
        self.assertTrue(self.central("baseline")["stamped"])
        self.assertEqual(self.central("check")["findings"], [])
        self.assertEqual(self.central("baseline", code=3)["error"]["kind"], "has_revisions")

    def test_production_is_only_read_and_a_bar_can_then_install_tapline(self):
        self.cluster.rows(BASELINE)
        self.cluster.rows("CREATE TABLE tips (); ALTER DATABASE bar SET tapline.environment = production")
        report = self.central("baseline")
        self.assertEqual((report["stamped"], self.cluster.one("SELECT to_regclass('alembic_version')")), (False, None))
        self.assertEqual(self.central("baseline", code=3)["error"]["kind"], "has_revisions")
        self.cluster.rows("ALTER DATABASE bar RESET tapline.environment")
        self.central("stamp", report["id"])
        self.central("upgrade")
        self.assertEqual(self.cluster.one("SELECT count(*) FROM tapline.receipt"), 0)

    def test_after_a_stamp_an_upgrade_does_not_blame_alembic(self):
        self.cluster.rows("CREATE TABLE mugs ()")
        self.central("baseline")
        self.central("revision", "-m", "lids", "--irreversible", "test", "--upgrade-sql", "-",
                     stdin="CREATE TABLE lids ();")
        done = must("tapline-central", ["upgrade", "--dir", self.revisions], env={"DATABASE_URL": self.cluster.url()})
        self.assertNotIn("Alembic", done.stderr)

    def test_another_owner_and_a_view_that_needs_rows_are_no_obstacle(self):
        self.cluster.rows("CREATE ROLE tenant SUPERUSER; SET ROLE tenant; CREATE TABLE mugs AS SELECT 1 AS ml;"
                          "CREATE MATERIALIZED VIEW share AS SELECT 100 / count(*) AS part FROM mugs;"
                          "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC")
        self.assertTrue(self.central("baseline")["stamped"])

    @only_long("baseline.every_kind_of_object_is_covered_and_stamped")
    def test_more_tables_than_one_transaction_can_lock(self):
        for hundred in range(40):
            self.cluster.rows("".join(f"CREATE TABLE t{hundred}_{n} (a text PRIMARY KEY);" for n in range(100)))
        self.assertTrue(self.central("baseline")["stamped"])


if __name__ == "__main__":
    unittest.main()
