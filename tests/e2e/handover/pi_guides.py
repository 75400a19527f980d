"""docs/guides/new-pi.md, and the Pi's step of leaving.md, on a Pi that runs beer-tap-system.

The reference bar's Pis have a program of their own, so nothing is handed over there. Here apt, sudo and systemd are
imitated, and paths and addresses are private ones.
"""

import os
import re
import unittest

from lab import Stage, free_port, wait_until
from lab.manual_page import read_page, steps_of
from lab.old_endpoint import OldEndpoint
from lab.pi import Pi
from lab.programs import TapSim, clean_environment, program
from lab.shown_output import assert_shows
from lab.tutorial_page import run_at_terminal
from planting.trees import write

PRELUDE = 'apt() { :; }; sudo() { "$@"; }\n'


class PiGuides(unittest.TestCase):
    def setUp(self):
        stage = self.stage = self.enterContext(Stage(tls=True, taps=2, spellings=("lower",)))
        home, root = stage.directory, stage.path("pi")
        journal = stage.path("tap/local_journal.db")
        os.mkdir(os.path.dirname(journal))
        TapSim(home, journal, "create", create=True, count=0).run()
        write(home, "agent.toml", f'state_dir = "{home}/state"\nstatus_file = "{home}/status"\n')
        self.backend = OldEndpoint(stage.cluster)
        self.addCleanup(self.backend.close)
        self.pi = self.enterContext(Pi(root, config=stage.path("agent.toml")))
        self.pi.start_tap(journal, self.backend.base_url)
        self.environment = clean_environment({
            "PATH": os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin",
            "DATABASE_URL": stage.database_url, "TAPLINE_CONFIG": stage.path("agent.toml")})
        self.private = {
            "https://central.example:8443": stage.central.url,
            "devices enroll": f"devices enroll --tls {stage.tls}",
            "--tap 10": "--tap 1",  # This Pi has the default TAP_ID.
            "tapline-agent setup": f"tapline-agent setup --root {root} --listen 127.0.0.1:{free_port()}",
            "journal handover": f"journal handover --root {root}",
        }

    def type(self, step, *answers):
        script = "\n".join(step.commands)
        for written, private in self.private.items():
            script = script.replace(written, private)
        return run_at_terminal(["bash", "-ec", PRELUDE + script], answers,
                               cwd=self.stage.directory, env=self.environment)

    def test_a_pi_is_added_and_handed_back(self):
        enroll, set_up, test_pour = steps_of(read_page("guides/new-pi.md"))
        # The reference bar compares the first step's output, which names the server.
        token = re.search(r"TAP1-\S+", self.type(enroll))[0]
        self.assertIn("is handed over", self.type(set_up, ("Token", token)))
        assert_shows(test_pour.shown, self.type(test_pour))
        card = next(iter(self.stage.bar.cards))
        self.pi.pour(card, 300)
        wait_until(lambda: self.stage.cluster.rows("SELECT volume_ml FROM pours") == [(300,)], 30,
                   lambda: f"the pour settles: {self.stage.cluster.rows('TABLE tapline.quarantine')}")
        self.assertEqual(self.backend.sync_calls, 0)

        self.type(steps_of(read_page("guides/leaving.md"))[0])
        pour = self.pi.pour(card, 100)
        wait_until(lambda: pour in self.backend.inserted, 30, "the tap sends its pour itself")


if __name__ == "__main__":
    unittest.main(verbosity=2)
