"""The URL names a standby first, which has none of the databases that tapline creates."""

import os
import shutil
import unittest
import urllib.parse

from lab import work_directory
from lab.change_case import MORE, WORD, ChangeCase
from lab.long_run import only_long
from lab.standby import Standby


class LaggingStandby(ChangeCase):
    def setUp(self):
        super().setUp()
        primary, directory = self.stage.cluster, work_directory("tapline-pg-")
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres")
        standby = Standby(directory)
        self.addCleanup(standby.stop)
        standby.follow(primary, synchronous=False)
        standby.rows("SELECT pg_wal_replay_pause()")
        hosts = ",".join(urllib.parse.quote(server.directory, safe="") for server in (standby, primary))
        self.url = f"postgresql://{primary.USER}@/bar?host={hosts}&port={primary.PORT}"

    def start(self, *arguments, env=None):
        return super().start(*arguments, env={"DATABASE_URL": self.url, **(env or {})})

    def test_a_backup_is_verified_on_the_primary_of_a_scratch_url(self):
        self.assertTrue(self.good("backup", "take", "--scratch-url", self.url)["verified_at"])

    @only_long("lagging_standby.a_backup_is_verified_on_the_primary_of_a_scratch_url")
    def test_a_change_is_rehearsed_run_and_restored(self):
        self.commit(aaaa=MORE)
        self.good("environment", "production")
        self.good("change", "apply", "--dir", self.files, "--confirm", WORD, "--spread", "0")
        self.good("check", "--dir", self.files)
        self.good("change", "recover", "--restore", "--confirm", WORD, "--spread", "0")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.good("backup", "restore", "newest", "--into", "second")
        left = self.stage.cluster.rows("SELECT datname FROM pg_database WHERE datname ~ '^tapline_(scratch|restored)'")
        self.assertEqual(left, [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
