"""A role that can't restore goes on with a corrected revision after a failed batch step."""
# ctest: busy

import os
import pwd
import signal
import unittest

from lab.existing_bar import CONFIRM
from lab.tenant_bar import TenantBar

RANK = """ALTER TABLE guests ADD rank integer;
-- tapline: batch table=guests key=guest_id rows=10 while="rank IS NULL"
UPDATE guests SET rank = {} WHERE guest_id = ANY(:keys);"""
NO_RANK = "ALTER TABLE guests DROP rank;"
# It passes on every copy.
WRONG = "1 / (current_database() <> 'bar')::integer"


class Correction(TenantBar):
    def test_a_corrected_batch_step_is_rehearsed_approved_and_continued(self):
        self.open_bar()
        self.cluster.rows("ALTER ROLE tenant NOCREATEDB")
        self.write(1, "CREATE TABLE mugs (id integer);", "DROP TABLE mugs;")
        self.write(2, RANK.format(WRONG), NO_RANK)
        self.assertIn("correct and commit the statement", self.apply(code=5))
        self.assertIn("correct the failed statement", self.undo(code=3))

        self.write(2, RANK.format("7").replace("integer;", "bigint;"), NO_RANK)
        self.assertIn("that part of the file was changed", self.apply(code=3))
        self.write(2, RANK.format("7 / 0"), NO_RANK)
        self.assertIn("c0001 stays as it was", self.apply(code=1))
        self.write(2, RANK.format("7"), NO_RANK)
        self.write(1, "CREATE TABLE mugs (id bigint);", "DROP TABLE mugs;")
        self.assertIn("only SQL that hasn't run", self.apply(code=3))
        self.write(1, "CREATE TABLE mugs (id integer);", "DROP TABLE mugs;")

        team = f'ci_users = ["{pwd.getpwuid(os.getuid()).pw_name}"]'
        self.config.write_text(self.config.read_text().replace("one_person = true", team))
        self.assertRegex(self.apply(code=3), r"SET rank = 7 (.|\n)*needs approval")
        for role in "reviewer", "operator", "incident-owner":
            self.central("change", "approve", "--as", role, TAPLINE_ACTOR="ben")
        self.apply(code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT="revision.live_statement")
        self.say("deploy", *self.dir, *CONFIRM)
        self.assertEqual((self.sql("SELECT rank FROM guests"), self.drift()), ([(7,)], []))
        self.assertNotIn("PAUSED", self.say("hold", "status"))
        self.central("audit", "verify")

        self.files.rename(self.home / "elsewhere")
        self.undo()
        self.assertEqual(self.sql("TABLE alembic_version"), [("0001_m1_baseline",)])

    def test_pages_of_the_wrong_statement_make_the_rollback_a_restore(self):
        self.open_bar()
        self.write(1, "CREATE TABLE stock AS SELECT n AS id, 5 AS litres FROM generate_series(1, 20) n;\n"
                      "ALTER TABLE stock ADD PRIMARY KEY (id);")
        self.apply()
        scale = ('-- tapline: batch table=stock key=id rows=10 while="litres < 100"\n'
                 "UPDATE stock SET litres = litres * {} WHERE id = ANY(:keys);")
        undo = "-- tapline: allow whole_table_write: small\nUPDATE stock SET litres = litres / {};"
        self.write(2, scale.format("100 / (id <= 10 OR current_database() <> 'bar')::integer"), undo.format(100))
        self.apply(code=5)
        self.write(2, scale.format(1000), undo.format(1000))
        self.apply(code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT="change.rehearsed")
        self.assertIn("a batch step wrote rows before it was corrected", self.apply())
        self.undo("--lose", "public.stock")
        self.assertEqual(self.sql("SELECT DISTINCT litres FROM stock"), [(5,)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
