"""The commands of docs/add-a-column.md work as written, with two enrolled devices and the gateway's role."""
# ctest: quick

import os
import pathlib
import signal
import subprocess
import unittest
from contextlib import closing

from lab import Stage, sql
from lab.column_manual import ColumnManual
from lab.programs import clean_environment, program


class AddAColumn(ColumnManual, unittest.TestCase):
    journal_sql = staticmethod(sql)

    def setUp(self):
        self.stage = stage = self.enterContext(Stage(
            tls=True, central_url=Stage.as_gateway_role, central_toml="[fleet]\nheartbeat_s = 5\n"))
        for tap, name in enumerate(("bar-1", "bar-2"), 1):
            journal = stage.new_journal()
            agent = stage.add_agent(journal, name, state_dir=stage.enroll(name, tap),
                                    env={"TAPLINE_REVISION_PROBATION_S": "0"})
            pathlib.Path(f"{journal}.toml").touch()
            agent.command += ["--config", f"{journal}.toml"]
            agent.start()
        self.journals, self.oracle = stage.journals, stage.oracle
        self.connection = self.enterContext(closing(stage.cluster.connect()))

    def register(self, journal, settings):
        pathlib.Path(f"{journal}.toml").write_text(settings, encoding="utf-8")
        self.stage.agents[self.journals.index(journal)].process.send_signal(signal.SIGHUP)

    def shell(self, command, code):
        environment = {"DATABASE_URL": self.stage.database_url,
                       "PATH": os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin"}
        done = subprocess.run(["sh", "-ec", command], cwd=self.stage.directory, env=clean_environment(environment),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              encoding="utf-8", timeout=180, check=False)
        self.assertEqual(done.returncode, code, f"{command}{done.stdout}\n{self.stage.agents[0].log_tail()}")
        return done.stdout


if __name__ == "__main__":
    unittest.main(verbosity=2)
