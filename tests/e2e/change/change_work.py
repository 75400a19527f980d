"""A change does each costly thing once, and still checks all: its own backup, and the schema after the prompt."""
# ctest: busy pg18

import os
import pathlib
import pty
import subprocess
import unittest

from lab import free_port, wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.programs import clean_environment, program

BASE = "0001_m1_baseline"
# A restore computes the column and the check again, and gets another value in another database.
FICKLE = revision("fickle", BASE, """
CREATE FUNCTION here() RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT current_database()::text';
CREATE TABLE places (place text GENERATED ALWAYS AS (public.here()) STORED);
CREATE DOMAIN local_place AS text CHECK (VALUE = public.here());
CREATE TABLE checked (place local_place);""")
NOTES = "CREATE TABLE notes (id int);"


class Work(ChangeCase):
    def is_verified(self, backup):
        return {each["backup"]: bool(each["verified_at"]) for each in self.good("backup", "list")["backups"]}[backup]

    def run_without_scratch_server(self):
        return self.run_it("--scratch-url", f"postgresql://nobody@127.0.0.1:{free_port()}/none")

    def test_apply_restores_each_backup_once_and_builds_each_expected_schema_once(self):
        self.commit(aaaa=MORE)
        self.good("upgrade", "--dir", self.files)
        self.commit(bbbb=revision("bbbb", "aaaa", "ALTER TABLE more ADD note text;", "ALTER TABLE more DROP note;"))
        self.good("environment", "production")
        self.stage.central.stop()
        for setting in ("log_statement = 'all'", "log_connections = on"):
            self.stage.cluster.rows(f"ALTER SYSTEM SET {setting}")
        self.stage.cluster.restart_after_kill()
        applied = self.good("change", "apply", "--dir", self.files, "--confirm", WORD, "--spread", "0")
        log = pathlib.Path(self.stage.cluster.log).read_text(encoding="utf-8")
        self.assertEqual(log.count("CREATE DATABASE tapline_restored"), 2)
        self.assertEqual(log.count("CREATE DATABASE tapline_scratch"), 1)
        self.assertEqual(log.count("CREATE TABLE tapline.receipt ("), 2, "only the restores make tapline's tables")
        # The live schema before and after, two copies, the rehearsed copy before, after and downgraded, and one replay.
        self.assertEqual(log.count("'operator' AS _word"), 8)
        self.assertLess(log.count("connection authorized"), log.count("SHOW idle_in_transaction_session_timeout"))
        self.assertTrue(self.is_verified(applied["backup"]))

    def test_no_step_runs_if_the_backup_for_a_rollback_restores_differently_or_not_at_all(self):
        self.commit_with_snapshot(fickle=FICKLE)
        self.good("upgrade", "--dir", self.files)
        self.commit_with_snapshot(notes=revision("notes", "fickle", NOTES, "DROP TABLE notes;"))
        self.prepared()
        for table, row, cause in (("places", "DEFAULT", "public.places"), ("checked", "'bar'", "pg_restore")):
            self.stage.cluster.rows(f"TRUNCATE places; INSERT INTO {table} VALUES ({row})")
            code, said, errors = self.run_it()
            self.assertEqual((code, self.heads()), (5, ["fickle"]), errors)
            self.assertRegex(said["failure"], f"couldn't be verified.*{cause}")

    @begins_with(ChangeCase.more_is_approved)
    def test_a_proven_downgrade_runs_with_a_warning_if_the_backup_cannot_be_tried(self):
        code, said, errors = self.run_without_scratch_server()
        self.assertEqual((code, self.heads(), self.is_verified(said["backup"])), (0, ["aaaa"], False), errors)
        self.assertIn("can't connect", said["backup_unverified"])
        self.assertEqual(self.state()["backup_unverified"], said["backup_unverified"])
        self.good("backup", "verify", said["backup"])
        self.assertEqual(self.state()["backup_unverified"], "")

    @begins_with(ChangeCase.is_backed_up)
    def test_without_a_downgrade_the_backup_must_be_verified(self):
        self.commit_with_snapshot(notes=revision("notes", BASE, NOTES, "SELECT 1 / 0;"))
        self.approved()
        self.assertEqual((self.run_without_scratch_server()[0], self.heads()), (5, [BASE]))
        self.assertEqual((self.run_it()[0], self.heads()), (0, ["notes"]))

    @begins_with(ChangeCase.more_is_approved)
    def test_drift_that_arises_at_the_prompt_is_found(self):
        terminal, its_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, its_end)
        os.set_blocking(terminal, False)
        apply = self.enterContext(subprocess.Popen(
            [program("tapline-central"), "change", "apply", "--config", self.config, "--json"], text=True,
            env=clean_environment({"DATABASE_URL": self.stage.database_url}), stdin=its_end, stderr=its_end,
            stdout=subprocess.PIPE))
        self.addCleanup(apply.kill)
        screen, shown = self.enterContext(open(terminal, "rb", buffering=0, closefd=False)), bytearray()
        wait_until(lambda: shown.extend(screen.read(4096) or b"") or b"to continue" in shown, 120, shown.decode)
        self.stage.cluster.rows("ALTER TABLE guests ALTER last_name SET DEFAULT 'nobody'")
        os.write(terminal, f"{WORD}\n".encode())
        self.assertIn('"gate_shut"', apply.communicate(timeout=120)[0])
        self.assertEqual(self.heads(), [BASE])


if __name__ == "__main__":
    unittest.main(verbosity=2)
