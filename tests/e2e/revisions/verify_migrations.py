"""`verify-migrations` says what it has compared, and snapshots carry over to other servers and settings."""
# ctest: pg18

import json
import pathlib
import shutil
import unittest

from lab import Cluster, run_command, work_directory

MATCHES = "the result matches the snapshots"


class VerifyMigrations(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()
        cls.url = cls.cluster.create_database("bar")

    def setUp(self):
        self.files = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.files, ignore_errors=True)
        self.snapshot = self.files / "snapshots/r001.json"

    def revision(self, number, up, down="DROP TABLE mugs;"):
        parent = f"r00{number - 1}" if number > 1 else ""
        (self.files / f"r00{number}.sql").write_text(
            f"-- mugs\n-- Revision ID: r00{number}\n-- Revises: {parent}\n\n"
            f"-- tapline: upgrade\n{up}\n-- tapline: downgrade\n{down}\n")

    def central(self, *arguments, expect=0, url=None):
        done = run_command("tapline-central", [*arguments, "--dir", str(self.files)],
                           env={"DATABASE_URL": url or self.url}, timeout_s=120)
        self.assertEqual(done.returncode, expect, done.stdout + done.stderr)
        return json.loads(done.stdout) if "--json" in arguments else done.stdout

    def verify(self, *arguments, expect=0):
        return self.central("verify-migrations", *arguments, expect=expect)

    def database_with(self, name, *settings):
        url = self.cluster.create_database(name)
        for setting in settings:
            self.cluster.rows(f"ALTER DATABASE {name} SET {setting}")
        return url

    def test_a_snapshot_of_another_version_is_compared_as_far_as_possible(self):
        self.revision(1, "CREATE TABLE mugs (id int CHECK (id > 0));")
        self.central("snapshot")
        stored = json.loads(self.snapshot.read_text())
        self.snapshot.write_text(json.dumps({**stored, "server_major": stored["server_major"] + 1}))
        self.assertIn(MATCHES, self.verify())

        self.revision(1, "CREATE TABLE mugs (id int CHECK (id > 1));")
        text = self.verify()
        self.assertNotIn(MATCHES, text)
        self.assertIn("not compared (app): table mugs constraint mugs_id_check", text)

        self.revision(1, "CREATE TABLE mugs (id bigint CHECK (id > 0), size_ml int);")
        self.assertEqual([finding["object"] for finding in self.verify("--json", expect=1)["findings"]],
                         ["table mugs column id", "table mugs column size_ml"])

    def test_a_missing_snapshot_or_partition_is_not_a_match(self):
        table = "CREATE TABLE mugs (id int) PARTITION BY LIST (id);"
        self.revision(1, table)
        report = self.verify("--require-snapshots", "--json", expect=1)
        self.assertEqual(report["snapshots"], [{"lineage": "app", "exists": False, "not_compared": []}])
        self.central("snapshot")
        self.assertTrue(self.verify("--require-snapshots", "--json")["snapshots_compared"])
        self.revision(1, table + "CREATE TABLE first PARTITION OF mugs FOR VALUES IN (1);")
        report = self.verify("--require-snapshots", "--json", expect=1)
        self.assertEqual(report["snapshots"][0]["not_compared"], ["table first"])

    def test_from_passes_over_an_old_faulty_downgrade(self):
        self.revision(1, "CREATE TABLE mugs (id int); CREATE TABLE lids (id int);")
        self.revision(2, "ALTER TABLE mugs ADD a int;", "ALTER TABLE mugs DROP a;")
        self.revision(3, "ALTER TABLE mugs ADD b int;", "ALTER TABLE mugs DROP b;")
        report = self.verify("--first", "r001", "--json", expect=1)
        self.assertEqual((report["not_run"], report["snapshots_compared"]), (["r002", "r003"], False))
        report = self.verify("--first", "r002", "--json")
        self.assertEqual((report["only_applied"], [trip["id"] for trip in report["revisions"]]),
                         (["r001"], ["r002", "r003"]))
        self.assertEqual(self.verify("--first", "r009", "--json", expect=2)["error"]["kind"], "not_found")

    def test_a_snapshot_is_the_same_under_any_output_settings(self):
        self.revision(1, r"""CREATE TABLE mugs (
            a timestamptz DEFAULT '2026-01-02 18:00+01', b date DEFAULT '2026-01-02',
            c interval DEFAULT '1 day 2 hours', d float8 DEFAULT '0.123456789012345', e bytea DEFAULT 'ab',
            f text DEFAULT E'a\\b', g serial PRIMARY KEY);""")
        self.central("snapshot")
        usual = self.snapshot.read_text()
        self.central("snapshot", url=self.database_with(
            "unusual", "timezone = 'Asia/Kathmandu'", "datestyle = 'German'", "intervalstyle = 'iso_8601'",
            "extra_float_digits = -5", "bytea_output = 'escape'", "quote_all_identifiers = on",
            "standard_conforming_strings = off"))
        self.assertEqual(self.snapshot.read_text(), usual)

    def test_a_snapshot_from_other_settings_causes_no_drift_and_hides_none(self):
        self.revision(1, "CREATE SCHEMA shop; CREATE TABLE mugs (since timestamptz DEFAULT '2026-01-02 18:00');")
        self.central("snapshot")
        for name, setting in (("zone", "timezone = 'Asia/Kathmandu'"), ("path", "search_path = shop, public")):
            with self.subTest(setting):
                url = self.database_with(name, setting)
                self.central("upgrade", url=url)
                self.cluster.rows("ALTER TABLE mugs ALTER since SET DEFAULT '2026-01-02 18:00'", database=name)
                self.central("check", url=url)
                self.cluster.rows("ALTER TABLE mugs ALTER since SET DEFAULT '2026-01-02 18:01'", database=name)
                self.assertEqual(len(self.central("check", "--json", url=url, expect=1)["findings"]), 1)


if __name__ == "__main__":
    unittest.main()
