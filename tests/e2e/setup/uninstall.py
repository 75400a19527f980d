"""`tapline-central uninstall` leaves the database as it was before `setup`, with every row that came since."""
# ctest: busy pg18

import signal
import subprocess
import unittest
from contextlib import closing

from lab import adopt, must, run_command
from lab.backend import write_pour
from lab.existing_bar import BASELINE, CONFIRM, ExistingBar
from lab.long_run import only_long

BOOKS = "SELECT (SELECT count(*) FROM guests), (SELECT count(*) FROM pours), sum(balance) FROM guests"
NEW_GUEST = """INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance,
    is_active) VALUES (gen_random_uuid(), 'a', 'b', '1', '1990-01-01', 'd', 700, true)"""


class Uninstall(ExistingBar):
    def schema(self):
        dump = subprocess.run(["pg_dump", "--schema-only", self.url], check=True, capture_output=True, text=True)
        return [line for line in dump.stdout.splitlines() if not line.startswith("\\")]

    def set_up_tapline(self):
        self.central("setup", "--name", "127.0.0.1", "--listen", f"127.0.0.1:{self.port}", "--contact", "on call",
                     "--one-person", *CONFIRM)

    def import_pours(self, *cards):
        journal, export = self.home / "journal.db", self.home / "pours.export"
        journal.touch()
        adopt(str(journal))
        for card in cards:
            write_pour(str(journal), card, 100)
        must("tapline-agent", ["journal", "export", str(journal), "-o", str(export)])
        self.central("import", str(export), "--device", "bar-1")

    def test_it_names_what_is_left_and_keeps_every_row_of_the_bar(self):
        self.create_tables()
        before = self.schema()
        self.cluster.rows("CREATE ROLE gateway; CREATE ROLE page; CREATE ROLE deputy LOGIN")
        self.config.write_text(self.config.read_text() + 'gateway_role = "gateway"\npage_role = "page"\n')
        self.set_up_tapline()
        self.assertTrue(self.cluster.one("SELECT has_any_column_privilege('gateway', 'guests', 'UPDATE')"))
        self.cluster.rows(NEW_GUEST)
        self.central("maintainers", "add", "deputy")
        self.import_pours(*self.bar.cards, "unknown")
        books = self.cluster.rows(BOOKS)

        refused = run_command("tapline-central", ["uninstall", "--config", str(self.config), *CONFIRM],
                              env={"DATABASE_URL": self.url})
        self.assertEqual(refused.returncode, 3)
        self.assertRegex(refused.stderr, "bar-1 is still handed over\n- pour 1 of bar-1 waits in quarantine")
        self.cluster.rows("CREATE VIEW public.report AS SELECT count(*) FROM tapline.receipt")
        self.assertEqual(self.refusal("uninstall", "--force", *CONFIRM), "dependent_objects")
        self.cluster.rows("DROP VIEW public.report")
        self.assertEqual(self.refusal("uninstall", "--force"), "not_confirmed")
        self.central("uninstall", "--force", *CONFIRM, code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT="uninstall.removed:1")
        self.assertEqual(self.cluster.one("SELECT count(*) FROM tapline.receipt"), 1)

        self.central("devices", "retire", "bar-1", "--reason", "handed back")
        done = self.central("uninstall", "--force", *CONFIRM)
        self.assertEqual([(left["kind"], left["subject"]) for left in done["left_behind"]], [("quarantine", "1")])
        self.assertEqual((self.schema(), self.cluster.rows(BOOKS)), (before, books))
        kept = subprocess.run(["pg_restore", "--table=receipt", "--data-only", "--file=-",
                               self.home / "backups" / f"{done['backup']}.dump"], check=True, capture_output=True)
        self.assertIn(self.cluster.one("SELECT pour_id::text FROM pours").encode(), kept.stdout)
        self.assertFalse(self.central("uninstall")["removed"])

    @only_long("uninstall.it_names_what_is_left_and_keeps_every_row_of_the_bar")
    def test_it_drops_the_version_table_that_setup_made_and_setup_works_again(self):
        with closing(self.cluster.connect()) as connection:
            connection.cursor().execute(BASELINE)
            self.bar.seed(connection)
        before = self.schema()
        for _ in range(2):
            self.set_up_tapline()
            self.assertIn("tapline-central uninstall", str(self.central("change", "undo", "--dry-run")))
            self.assertFalse(self.central("uninstall", "--dry-run")["removed"])
            self.assertTrue(self.central("uninstall", *CONFIRM)["removed"])
            self.assertEqual(self.schema(), before)


if __name__ == "__main__":
    unittest.main(verbosity=2)
