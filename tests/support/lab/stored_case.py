"""A bar as a release has stored it, from an archive in tests/releases."""

import contextlib
import json
import pathlib
import shutil
import subprocess
import unittest

from .change_case import WORD, ChangeCase
from .cluster import Cluster
from .programs import ROOT, run_command
from .stage import Stage
from .waiting import work_directory

CONFIRM = ("--confirm", WORD)


class StoredCase(unittest.TestCase):
    ROLE = f"{Stage.GATEWAY_ROLE} LOGIN"  # The dumps name it.

    def unpack(self, release):
        self.home = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.home)
        subprocess.run(["tar", "--extract", "--no-same-owner", "--file", f"{ROOT}/tests/releases/{release}.tar.xz"],
                       cwd=self.home, check=True)
        self.cluster = self.enterContext(Cluster())
        self.cluster.rows(f"CREATE ROLE {self.ROLE}", database="postgres")
        for dump in (self.home / "databases").iterdir():
            subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", "--file", dump,
                            self.cluster.create_database(dump.stem)], check=True, stdout=subprocess.DEVNULL)
        (self.home / "central.toml").write_text(
            f'[backup]\ndir = "{self.home}/backups"\n[change]\ndir = "{self.home}/changes"\n{ChangeCase.SETTINGS}')
        self.journal = str(self.home / "journal.db")

    def environment(self, database):
        return {"DATABASE_URL": self.cluster.url(database), "TAPLINE_CENTRAL_CONFIG": f"{self.home}/central.toml"}

    def run_json(self, name, words, codes=(0,), database="bar"):
        done = run_command(name, [*map(str, words), "--json"], timeout_s=120, env=self.environment(database))
        self.assertIn(done.returncode, codes, f"{words}\n{done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    def central(self, *words, **options):
        return self.run_json("tapline-central", words, **options)

    def deploy_own_schema(self):
        """Follows docs/upgrading.md. Outside the project, `deploy` leaves the bar's own revisions alone."""
        with contextlib.chdir(self.home):
            self.assertEqual(self.central("deploy", "--spread", "0", *CONFIRM)["outcome"], "done")

    def start(self, service):
        self.addCleanup(service.stop)
        return service.start()
