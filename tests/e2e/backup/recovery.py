"""docs/runbooks/restore.md, word for word on the quick reference bar.

Making that bar also follows new-bar.md, staff.md and backups.md. tests/packages/recovery.py does it under systemd.
"""
# ctest: busy slow

import unittest

from lab.long_run import only_long
from lab.recoveries import Recoveries

JOURNAL_ONLY = """-- hand written
-- Revision ID: notes
-- Revises: {}
-- tapline: upgrade
CREATE TABLE notes (text TEXT);
-- tapline: downgrade
DROP TABLE notes;
"""


class Recovery(Recoveries):
    def test_a_server_that_is_lost_right_after_a_deployment(self):
        self.open_bar(charges=True)
        self.rebuild_lost_server()
        self.assertIn("pulses", self.transcript)
        self.assertGreater(self.lost_top_ups, 0)
        self.go_on_with_a_new_column()

    def test_a_recording_bar_is_restored_and_then_rebuilt(self):
        self.open_bar(charges=False)
        self.restore_database(is_dropped=False)
        self.assertIn("pulses", self.transcript)
        # No change runs for this revision, so only the database has its file.
        [(head,)] = self.rows("SELECT revision FROM tapline.user_revision")
        self.server.write("/root/bar/migrations/journal/notes.sql", JOURNAL_ONLY.format(head))
        self.server.write("/root/bar/migrations/tap/statements.sql", "SELECT pulses FROM pours;\n")
        self.in_checkout("git add . && git commit -qm notes", "tapline-central deploy")
        files = "cd /root/bar/migrations && cat app/*.sql tap/* && sha256sum journal/* | cut -c1-64 | sort"
        before = self.server.run("sh", "-c", files)
        self.rebuild_lost_server()
        self.assertEqual(self.server.run("sh", "-c", files), before)
        self.go_on_with_a_new_column()

    @only_long("recovery.a_recording_bar_is_restored_and_then_rebuilt")
    def test_a_dropped_database_of_a_bar_that_charges(self):
        self.open_bar(charges=True)
        self.decide_after_the_nightly_backup()
        self.restore_database(is_dropped=True)
        self.go_on_with_a_new_column()


if __name__ == "__main__":
    unittest.main(verbosity=2)
