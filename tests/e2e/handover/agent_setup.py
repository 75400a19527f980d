"""`tapline-agent setup` takes a running tap to its first settled pour, however often it is interrupted."""
# ctest: quick

import json
import os
import signal
import unittest

from lab import AcceptAll, Stage, TapSim, free_port, run_command, wait_until
from lab.pi import Pi
from planting.trees import write


class AgentSetup(unittest.TestCase):
    def setUp(self):
        stage = self.stage = self.enterContext(Stage(taps=1, tls=True))
        self.backend = AcceptAll()
        self.addCleanup(self.backend.close)
        self.journal = stage.path("tap/local_journal.db")
        os.mkdir(stage.path("tap"))
        TapSim(stage.directory, self.journal, "create", create=True, count=0).run()
        config = stage.path("agent.toml")
        write("/", config, f'state_dir = "{stage.path("state")}"\nstatus_file = "{stage.path("status")}"\n')
        self.pi = self.enterContext(Pi(stage.path("pi"), config))
        self.options = ["--config", config, "--root", self.pi.root, "--listen", f"127.0.0.1:{free_port()}", "--json"]

    def run_setup(self, *arguments, token="", env=None):
        return run_command("tapline-agent", ["setup", *arguments, *self.options], stdin=token + "\n", env=env)

    def error_of(self, *arguments, token=""):
        return json.loads(self.run_setup(*arguments, token=token).stdout)["error"]["kind"]

    def test_mistakes_and_kills_cost_neither_the_token_nor_a_pour(self):
        url, token = self.stage.central.url, self.stage.token("bar-1", 1)
        self.assertEqual(self.error_of(url, token=token), "no_journal")
        self.assertEqual(self.error_of(url, self.journal + "x", token=token), "no_such_file")
        self.pi.start_tap(self.journal, self.backend.base_url)
        self.assertEqual(self.error_of(url, token="nonsense"), "bad_token")
        for phase in ("enroll.answer", "setup.enrolled", "setup.adopted", "handover.step:2"):
            done = self.run_setup(url, token=token, env={"TAPLINE_TEST_STOP_AT": phase})
            self.assertEqual(done.returncode, -signal.SIGKILL, done.stdout)

        for code in ("handed_over", "already_handed_over"):
            done = self.run_setup(url)
            result = json.loads(done.stdout)
            self.assertEqual((result.get("code"), done.returncode), (code, 0), result)
            self.assertEqual((result["journal"], result["enroll"]["name"]), (self.journal, "bar-1"))
            self.assertEqual([check["verdict"] for check in result["checks"] if check["id"] == "old_loop"], ["unknown"])
        self.assertEqual(self.error_of(f"https://127.0.0.1:{free_port()}"), "other_central")

        pour = self.pi.pour(next(iter(self.stage.bar.cards)), 300)
        wait_until(lambda: self.stage.cluster.rows("SELECT client_tx_id FROM pours") == [(pour,)], 30, "it settles")
        self.assertEqual((self.backend.authorisations, self.backend.sync_calls), (1, 0))


if __name__ == "__main__":
    unittest.main(verbosity=2)
