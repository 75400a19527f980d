"""docs/runbooks/major-upgrade.md, from Debian's PostgreSQL to that of TAPLINE_POSTGRES.

pg_upgradecluster knows only the system's clusters, so the test runs the pg_upgrade behind it.
"""
# ctest: pg18

import os
import subprocess
import unittest
from pathlib import Path

from lab import Cluster, wait_until
from lab.change_case import MORE, WORD, revision
from lab.cluster import as_postgres, server_programs
from lab.manual_page import read_page, steps_of
from lab.runbook_case import AtTerminal

NEW = os.environ.pop("TAPLINE_POSTGRES", "")
OLD = server_programs()
os.environ.pop("TAPLINE_CLUSTERS", None)  # its templates are of the new version


@unittest.skipIf(NEW in ("", OLD), "needs a newer PostgreSQL: ./test --suite pg18")
class MajorUpgrade(AtTerminal):
    def tearDown(self):
        os.environ.pop("TAPLINE_POSTGRES", None)  # the next test starts on the old version again

    def upgrade(self):
        old = self.stage.cluster
        old.halt()
        os.environ["TAPLINE_POSTGRES"] = NEW
        new = Cluster()
        self.addCleanup(new.stop)
        # Both clusters must agree on checksums, which 18 switches on.
        subprocess.run(as_postgres([f"{NEW}/pg_checksums", "--disable", "--no-sync", new.data]), cwd="/", check=False)
        upgrade = [f"{NEW}/pg_upgrade", "--no-sync", "-b", OLD, "-d", old.data, "-D", new.data, "-U", old.USER]
        subprocess.run(as_postgres([*upgrade, "--socketdir", new.directory]), cwd=new.directory,
                       check=True, timeout=300)
        os.rename(f"{old.data}/postgresql.conf", f"{new.data}/postgresql.conf")
        os.rename(old.data, old.data + ".old")
        os.rename(new.data, old.data)
        old.start()

    def test_a_schema_that_the_old_version_recorded_still_matches(self):
        # From 16 on, PostgreSQL names the outer column without its subquery, which only a replay can tell.
        view = "CREATE OR REPLACE VIEW tap_ids AS SELECT tap_id FROM (SELECT tap_id FROM taps) AS listed"
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", view + ";"))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        self.stage.central.stop()
        self.upgrade()
        self.good("check", "--dir", self.files)
        self.stage.cluster.rows(view + " WHERE tap_id > 1")
        self.assertEqual(self.verb("check", "--dir", self.files)[0], 1)

    def test_pours_settle_and_an_earlier_change_is_rolled_back_from_its_old_backup(self):
        stage = self.stage
        self.commit_with_snapshot(aaaa=MORE)
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        Path(stage.path("tapline-project.toml")).write_text('migrations = "migrations"\n')
        journal = stage.new_journal()
        stage.add_agent(journal).start()
        for command in (line for step in steps_of(read_page("runbooks/major-upgrade.md")) for line in step.commands):
            if command == "sudo systemctl stop tapline-central":
                stage.central.stop()
                stage.add_tap(journal, 1, count=20, rate=500).run()
                stage.finish_taps()
            elif command == "sudo systemctl start tapline-central":
                stage.central.start().wait_ready()
            elif "pg_upgradecluster" in command:
                self.upgrade()
                self.assertIn("change transfer", self.state()["next"])
            else:
                as_superuser = f"PGHOST={stage.cluster.directory} PGUSER={Cluster.USER}"
                self.at_terminal(command.replace("sudo -u postgres", as_superuser),
                                 (0, 1, 5) if command.endswith(" status") else (0,))
        wait_until(lambda: stage.settled() == 20, 120, "the pours of the downtime are settled")
        self.assertEqual(stage.cluster.one("SELECT count(*) FROM tapline.quarantine"), 0)
        self.good("change", "undo", "--restore", "--confirm", WORD, "--spread", "0")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.assertTrue(stage.compare()["ok"])
        self.good("audit", "verify")


if __name__ == "__main__":
    unittest.main(verbosity=2)
