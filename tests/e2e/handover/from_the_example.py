"""On the recording reference bar, a Pi goes from the example to another user's program with its own table."""

import json
import re
import unittest

from lab import wait_until
from lab.login import with_answer
from lab.manual_page import Step, read_page, steps_of
from lab.reference_bar import OPERATOR, SETUP_ANSWERS, ReferenceBar

EXAMPLE_UNIT = "[Service]\nUser=tapline\nExecStart=/bin/sleep 3600\n[Install]\nWantedBy=multi-user.target\n"
WRITE = "import sqlite3, sys; sqlite3.connect(sys.argv[1], timeout=20).executescript(sys.argv[2])"
OWN_FILE = "/var/lib/tap/own/tap.db"


class FromTheExample(ReferenceBar):
    def test_one_setup_moves_the_service_to_the_programs_file_and_user(self):
        self.transcript = ""
        pi, login = self.add_machine("spare")
        self.add_server()
        on_server, on_pi, *_ = steps_of(read_page("guides/new-bar.md"))
        answers = with_answer(SETUP_ANSWERS, "Charge guests", "record")
        token = re.findall(r"TAP1-\S+", self.take_step(on_server, answers=answers))[0]
        self.take_step(Step(on_pi.title, on_pi.commands[:-1], on_pi.shown), login, [("Token", token)])
        # The real example needs a flow meter.
        pi.write("/var/lib/tap/tap.py", "")
        pi.write("/usr/lib/systemd/system/example-tap.service", EXAMPLE_UNIT)
        self.type("sudo systemctl enable --now example-tap", login)
        pi.run("python3", "-c", WRITE, "/var/lib/tap/local_journal.db",
               "INSERT INTO pours (client_tx_id, tap_id, volume_ml) VALUES ('example', 1, 100)", user="tapline")

        pi.run("sh", "-c", f"chmod o+x /var/lib/tap && install -d -o {OPERATOR} /var/lib/tap/own")
        pi.run("python3", "-c", WRITE, OWN_FILE, "CREATE TABLE log (id INTEGER PRIMARY KEY, ml)", user=OPERATOR)
        self.type(f"sudo tapline-agent journal connect {OWN_FILE} --table log --value tap_id=1 --value volume_ml=ml",
                  login, [("Connect it?", "y")])
        self.assertIn("The example program is off",
                      self.type(f"sudo tapline-agent setup https://central.example:8443 {OWN_FILE}", login))
        pi.run("python3", "-c", WRITE, OWN_FILE, "INSERT INTO log (ml) VALUES (200)", user=OPERATOR)

        def volumes():
            pours = json.loads(self.server.run("tapline-central", "pours", "list", "--json"))["pours"]
            return sorted(pour["volume_ml"] for pour in pours)

        wait_until(lambda: volumes() == [100, 200], 60, "both programs' pours have arrived")
        self.assertNotEqual(pi.run("systemctl", "is-active", "example-tap", code=None), "active")
        self.assertEqual(pi.run("ls", "/var/lib/tap/own"), "tap.db")
        self.assertIn("No problem", self.type("sudo tapline-agent status", login))
        self.assertIn(f"User={OPERATOR}", pi.run("sh", "-c", "cat /etc/systemd/system/tapline-agent.service.d/*"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
