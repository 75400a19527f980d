"""`doctor` beside a running agent and a running central, over TLS: healthy, it names nothing; then what central says."""

import http.client
import http.server
import json
import os
import shutil
import subprocess
import sys
import threading
import unittest

from lab import Stage, free_port, must, run_command, wait_until, work_directory
from lab.doctor_case import PLANTER


class DoctorAndCentral(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stage = cls.enterClassContext(Stage(taps=1, tls=True))
        cls.root = os.path.join(cls.stage.directory, "root")
        subprocess.run([sys.executable, PLANTER, "tree", "bare", "--root", cls.root], check=True,
                       stdout=subprocess.DEVNULL)
        cls.state = cls.stage.enroll("bar-1", 1)
        cls.journal = cls.stage.new_journal()
        cls.agent = cls.stage.add_agent(cls.journal, "bar-1", state_dir=cls.state)
        cls.agent.start()
        cls.stage.add_tap(cls.journal, 1, count=50, rate=200).start()
        cls.stage.finish_taps()
        cls.stage.wait_quiet()

    def doctor(self, *options, journal=None, central=None, state=None):
        done = run_command(
            "tapline-agent",
            ["doctor", "--json", "--root", self.root, "--journal", journal or self.journal,
             "--central", central or self.stage.central.url, "--state-dir", state or self.state, *options],
            env={"TAPLINE_STATUS_FILE": self.agent.status_file})
        return {check["id"]: check for check in json.loads(done.stdout)["checks"]}

    def named(self, checks):
        """But for the one that is true of this stage: its journals may be in memory."""
        return {i for i, check in checks.items() if check["verdict"] in ("warn", "fail")} - {"journal_in_memory"}

    def test_a_healthy_bar_at_work_names_nothing(self):
        # Each pour can overtake one of the doctor's five hellos.
        self.stage.add_tap(self.journal, 1, count=4, rate=10).start()
        checks = self.doctor()
        self.stage.finish_taps()
        self.assertEqual(self.named(checks), set(), json.dumps(checks, indent=1))
        for check in ("identity", "certificate_dates", "central_reachable", "central_accepts", "clock_offset", "journal_integrity"):
            self.assertEqual(checks[check]["verdict"], "ok", checks[check])
        self.assertIn("central t0", checks["central_accepts"]["measured"])
        self.stage.wait_quiet()

    def test_asking_leaves_central_as_the_agent_left_it(self):
        query = "SELECT string_agg(c::text, '|' ORDER BY c::text) FROM tapline.cursor c"
        before = self.stage.cluster.one(query)
        self.doctor()
        self.assertEqual(self.stage.cluster.one(query), before)
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.journal"), 1)

    def test_a_doctor_beside_a_stopped_agent_does_not_show_the_device_as_online(self):
        heard = ("SELECT c.last_seen, j.reported_at FROM tapline.controller c"
                 " JOIN tapline.journal j ON j.controller = c.name")
        self.agent.stop()
        self.addCleanup(wait_until, lambda: self.doctor()["agent_state"]["measured"] == "idle", 60, "the agent is back")
        self.addCleanup(self.agent.start)
        before = self.stage.cluster.rows(heard)
        # Central answers a repeated hello in another way.
        for _ in range(3):
            self.assertEqual(self.doctor()["central_accepts"]["verdict"], "ok")
        self.assertEqual(self.stage.cluster.rows(heard), before)

    def test_a_hold_is_told_and_is_no_fault(self):
        self.stage.verb("hold", "open", "--reason", "stocktaking")
        try:
            checks = self.doctor()
        finally:
            self.stage.verb("hold", "close")
        self.assertEqual(self.named(checks), set())
        self.assertIn("stocktaking", checks["central_accepts"]["measured"])

    def test_a_central_that_isnt_there_is_named_once(self):
        checks = self.doctor(central=f"https://127.0.0.1:{free_port()}")
        # The identity is of another address, which may be a mistake too.
        self.assertEqual(self.named(checks), {"central_reachable", "identity"})
        self.assertEqual(checks["central_accepts"]["verdict"], "skip")

    def test_another_authority_is_named_with_what_to_ask(self):
        state = os.path.join(work_directory(), "state")
        self.addCleanup(shutil.rmtree, os.path.dirname(state), ignore_errors=True)
        shutil.copytree(self.state, state)
        other = os.path.join(os.path.dirname(state), "tls")
        must("tapline-central", ["tls", "init", "--name", "127.0.0.1", "--tls", other])
        path = os.path.join(state, "identity.pem")
        with open(path, encoding="utf-8") as file:
            text = file.read()
        end = "-----END CERTIFICATE-----\n"
        parts = text.split(end)
        with open(os.path.join(other, "ca.pem"), encoding="utf-8") as file:
            parts[1:] = [file.read()]
        with open(path, "w", encoding="utf-8") as file:
            file.write(end.join(parts))
        checks = self.doctor(state=state)
        self.assertEqual(self.named(checks), {"central_reachable"})
        self.assertIn("isn't trusted", checks["central_reachable"]["measured"])

    def test_a_name_without_an_address_is_named(self):
        checks = self.doctor(central="https://central.tapline.invalid:8443")
        self.assertTrue({"central_name", "central_reachable"} <= self.named(checks), checks)

    def test_a_journal_of_another_controller_is_refused_by_central_and_named(self):
        state = self.stage.enroll("bar-2", 2)
        checks = self.doctor(state=state)
        self.assertEqual(self.named(checks), {"central_accepts"})
        self.assertIn("not_yours", checks["central_accepts"]["measured"])

    def test_a_central_without_its_database_is_named(self):
        cluster = self.stage.cluster
        before, cluster.keep = cluster.keep, True
        cluster.stop()
        try:
            checks = self.doctor()
        finally:
            cluster.start()
            cluster.keep = before
        self.assertEqual(self.named(checks), {"central_reachable"})
        # An idle lane notices its dead session up to 2 s later, which would fall into the next case.
        self.stage.central.stop()
        self.stage.central.start()
        self.stage.central.wait_ready()


class WithoutCertificates(unittest.TestCase):
    """There a journal belongs to the name that central hears of it from first."""

    def test_a_doctor_before_the_first_start_introduces_no_journal(self):
        stage = self.enterContext(Stage(taps=1))
        journal = stage.new_journal()
        agent = stage.add_agent(journal, "bar-1")

        def accepts(*options, **environment):
            done = run_command(
                "tapline-agent",
                ["doctor", "--json", "--journal", journal, "--central", stage.central.url, *options], env=environment)
            return next(c for c in json.loads(done.stdout)["checks"] if c["id"] == "central_accepts")

        self.assertEqual(accepts()["verdict"], "skip")
        self.assertEqual(stage.cluster.one("SELECT count(*) FROM tapline.journal"), 0)
        agent.start()
        stage.add_tap(journal, count=5, rate=100).start()
        stage.finish_taps()
        stage.wait_quiet()
        with self.subTest("it goes by the name of the agent that serves the journal"):
            self.assertEqual(accepts(TAPLINE_STATUS_FILE=agent.status_file)["verdict"], "ok")
        self.assertEqual(agent.stop(), 0)
        with self.subTest("or served it"):
            self.assertEqual(accepts(TAPLINE_STATUS_FILE=agent.status_file)["verdict"], "ok")
        with self.subTest("nobody did, as far as can be seen"):
            stranger = accepts()
            self.assertIn("not_yours", stranger["measured"])
            self.assertIn("--name", stranger["what_to_do"])
            self.assertEqual(accepts("--name", "bar-1")["verdict"], "ok")

    def test_pours_that_overtake_the_doctors_hello_are_no_fork(self):
        stage = self.enterContext(Stage(taps=1))
        journal = stage.new_journal()
        agent = stage.add_agent(journal, "bar-1")
        agent.start()

        def pour():
            before = stage.settled()
            stage.add_tap(journal, count=1, rate=1000).run()
            wait_until(lambda: stage.settled() > before, 60, "the pour is settled", 0.01)

        class Relay(http.server.BaseHTTPRequestHandler):
            overtaking = 0

            def forward(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                if self.path == "/v1/hello" and Relay.overtaking:
                    Relay.overtaking -= 1
                    pour()
                central = http.client.HTTPConnection(stage.central.url.removeprefix("http://"), timeout=60)
                central.request(self.command, self.path, body, {**self.headers, "Connection": "close"})
                self.wfile.write(b"".join(iter(lambda: central.sock.recv(65536), b"")))
                central.close()

            do_GET = do_POST = forward

        relay = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Relay))
        threading.Thread(target=relay.serve_forever).start()
        self.addCleanup(relay.shutdown)

        def says(overtaking, verdict, text):
            Relay.overtaking = overtaking
            done = run_command("tapline-agent", ["doctor", "--json", "--journal", journal, "--central",
                                                 f"http://127.0.0.1:{relay.server_port}"],
                               env={"TAPLINE_STATUS_FILE": agent.status_file})
            check = next(c for c in json.loads(done.stdout)["checks"] if c["id"] == "central_accepts")
            if verdict != "fail":
                self.assertNotEqual(check["verdict"], "fail", check)
            return check["verdict"] == verdict and text in check["measured"]

        pour()
        # On a busy machine, the doctor's own time limit may end an attempt.
        wait_until(lambda: says(4, "ok", "central t0"), 120, "the fifth hello is accepted")
        wait_until(lambda: says(5, "warn", "poured during each attempt"), 120, "the doctor gives up")
        agent.stop()
        stage.cluster.one("UPDATE tapline.cursor SET cursor = cursor + 1 RETURNING 1")
        wait_until(lambda: says(0, "fail", "fork"), 120, "a real fork is reported")


if __name__ == "__main__":
    unittest.main(verbosity=2)
