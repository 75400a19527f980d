"""A new CA, a new address and an ageing server certificate cut off no device."""

import glob
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

from lab import Stage, cluster
from lab.long_run import only_long
from lab.old_release import OLD_BIN, use_old
from lab.programs import must, run_command
from lab.waiting import free_port, wait_until

SHORT = "rotation.test_each_step_waits_for_the_device_that_is_off"


class Rotation(unittest.TestCase):
    def open_bar(self):
        self.stage = self.enterContext(
            Stage(taps=4, tls=True, central_url=Stage.as_gateway_role, central_toml="[fleet]\nheartbeat_s = 5\n"))
        self.new_url = f"https://localhost:{self.stage.central.port}"
        return self.stage

    def device(self, name):
        return self.stage.add_agent(self.stage.new_journal(), name, state_dir=self.stage.enroll(name))

    def identity(self, agent):
        return Path(self.stage.path(f"{agent.name}.state/identity.pem")).read_text()

    def tls(self, *words, **env):
        return run_command("tapline-central", ["tls", *words, "--tls", self.stage.tls, "--json"],
                           env={"DATABASE_URL": self.stage.database_url, **env})

    def step(self, *words):
        central = self.stage.central
        self.stage.verb("tls", *words, "--tls", self.stage.tls)
        reloads = central.log_text().count("SIGHUP: new")
        os.kill(central.pid, signal.SIGHUP)
        wait_until(lambda: central.log_text().count("SIGHUP: new") > reloads, 20, "a reload")

    def refused(self, names, *words):
        done = self.tls(*words)
        self.assertEqual(done.returncode, 3, done.stdout)
        error = json.loads(done.stdout)["error"]
        self.assertEqual((error["kind"], error["message"].split(": ")[-1]), ("devices_behind", names))

    def pour(self, *agents):
        """Restarts the agents, so that each reads its identity and says hello, and settles a pour of each."""
        for agent in agents:
            agent.stop()
            self.stage.add_tap(agent.journals[0], self.stage.agents.index(agent) + 1, count=1).start()
        self.stage.finish_taps()
        for agent in agents:
            agent.start()
        self.stage.wait_quiet()

    def catch_up(self, agent, logged):
        agent.stop()
        Path(agent.log).write_text("")
        agent.start()
        wait_until(lambda: logged in agent.log_text(), 30, agent.log_tail)
        self.pour(agent)
        agent.stop()

    def behind(self):
        shown = run_command("tapline-central", ["devices", "--json"], env={"DATABASE_URL": self.stage.database_url})
        return {one["controller"] for one in json.loads(shown.stdout)["problems"] if one["kind"].startswith("old_")}

    def test_each_step_waits_for_the_device_that_is_off(self):
        stage = self.open_bar()
        near, far = self.device("near"), self.device("far")
        token = stage.token("late")
        create = ["devices", "token", "create", "--devices", "1", "--tls", stage.tls]
        for url, code in ((self.new_url, 0), ("https://localhost:99999", 2), ("https://127.0.0.2:1", 3)):
            done = run_command("tapline-central", [*create, url], env={"DATABASE_URL": stage.database_url})
            self.assertEqual(done.returncode, code, done.stderr)
        old_key = Path(stage.tls, "ca.key").read_text()
        self.step("rotate")
        self.catch_up(near, "roots are now")
        self.refused("far", "rotate", "--finish")
        self.assertEqual(self.behind(), {"far"})
        self.assertEqual(self.tls("rotate", "--finish", "--force", TAPLINE_TEST_STOP_AT="tls.replaced").returncode, -9)
        self.step("rotate", "--finish", "--force")
        self.assertIn(old_key, [copy.read_text() for copy in Path(stage.tls, "replaced").iterdir()])
        self.catch_up(near, "is renewed")
        self.refused("far", "rotate", "--remove-old")
        # These two know only the old root.
        self.catch_up(far, "is renewed")
        must("tapline-agent", ["enroll", stage.central.url, "--state-dir", stage.path("late")], stdin=token + "\n")
        self.assertEqual(self.tls("rotate", "--remove-old", DATABASE_URL="").returncode, 3)
        self.assertIn("tokens_behind", self.tls("rotate", "--remove-old").stdout)
        stage.verb("devices", "token", "revoke", stage.cluster.one("SELECT token_id FROM tapline.image_token"))
        self.step("rotate", "--remove-old")

        self.assertEqual(self.tls("announce", "https://127.0.0.2:1").returncode, 3)
        self.step("announce", self.new_url)
        self.catch_up(near, "address is now")
        self.refused("far, late", "renew", "--remove-name", "127.0.0.1")
        self.assertEqual(self.behind(), {"far", "late"})
        self.catch_up(far, "address is now")
        stage.verb("devices", "revoke", "late", "--reason", "gone")
        self.step("renew", "--remove-name", "127.0.0.1")
        self.pour(near, far)
        self.assertEqual(self.identity(far).count("BEGIN CERTIFICATE"), 2)
        self.assertEqual(self.behind(), set())

        # Their settings still name the old address.
        far.stop()
        Path(stage.path("far.state/identity.pem")).write_text("damaged")
        for name in ("near", "far"):
            must("tapline-agent", ["enroll", self.new_url, "--again", "--state-dir", stage.path(f"{name}.state")],
                 stdin=stage.token(name) + "\n", env={"TAPLINE_CENTRAL": stage.central.url})
        self.pour(near, far)

    @only_long(SHORT)
    def test_an_address_that_works_only_after_the_old_one_is_gone_is_found(self):
        stage = self.open_bar()
        agent = self.device("bar-1")
        address = f"127.0.0.1:{free_port()}"
        self.step("announce", f"https://{address}")
        self.catch_up(agent, "doesn't work")
        stage.central.stop()
        stage.central.command[stage.central.command.index("--listen") + 1] = address
        stage.central.start()
        self.pour(agent)
        self.assertTrue(self.identity(agent).startswith(f"central https://{address}\n"))

    def open_bar_with_fake_date(self):
        """Returns a function that sets the day for all programs, PostgreSQL too."""
        libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        self.assertTrue(libraries, "install the package libfaketime")
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        directory.chmod(0o755)

        def set_day(day):
            (directory / "next").write_text(f"+{day}d\n")
            (directory / "next").rename(directory / "offset")

        set_day(0)
        faked = {"LD_PRELOAD": libraries[0], "FAKETIME_TIMESTAMP_FILE": str(directory / "offset"), "NO_FAKE_STAT": "1",
                 "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
        # libfaketime's shared memory doesn't survive a change of user, so it is loaded after that.
        prefix = cluster.as_postgres(["env", *(f"{name}={value}" for name, value in faked.items())])
        with mock.patch.object(cluster, "as_postgres", lambda command: [*prefix, *command]):
            self.open_bar()
        self.enterContext(mock.patch.dict(os.environ, faked))
        self.stage.central.stop()
        self.stage.central.start().wait_ready()
        return set_day

    def restart_with_credentials(self):
        """As the packaged service: central gets a copy of the files at each start."""
        central = self.stage.central
        central.stop()
        central.command = [word for word in central.command if word not in ("--tls", self.stage.tls)]
        copy = shutil.copytree(self.stage.tls, self.stage.path("credentials"), dirs_exist_ok=True)
        central.start(CREDENTIALS_DIRECTORY=copy)

    def curl_accepts_central(self):
        command = ["curl", "-sf", "--noproxy", "*", "--cacert", f"{self.stage.tls}/ca.pem", f"{self.new_url}/readyz"]
        return subprocess.run(command, capture_output=True, check=False, timeout=30).returncode == 0

    @only_long(SHORT)
    def test_ten_years_need_no_second_enrolment(self):
        set_day = self.open_bar_with_fake_date()
        stage = self.stage
        always, summer, winter, old = (self.device(name) for name in ("always", "summer", "winter", "old"))
        use_old(old, bool(OLD_BIN))
        rotation = [["rotate"], ["rotate", "--finish"], ["rotate", "--remove-old"]]
        move = [["announce", self.new_url], ["renew", "--remove-name", "127.0.0.1"]]
        planned = {15: rotation, 42: rotation, 54: move}
        chores, refusals = [], 0
        for period in range(1, 61):
            set_day(period * 61)
            chores += planned.get(period, [])
            if period == 56:
                use_old(old, False)
            if chores:
                behind = self.behind()
                done = self.tls(*chores[0])
                self.assertEqual(done.returncode, 3 if behind else 0, f"{chores[0]}, {behind}: {done.stdout}")
                refusals += bool(behind)
                if not behind:
                    print(f"day {period * 61}: tls {' '.join(chores.pop(0))}")
                    self.restart_with_credentials()
            wait_until(self.curl_accepts_central, 30, f"a valid server certificate on day {period * 61}")
            # A season's pause outlasts a device's certificate.
            running = [always, old, summer if period % 6 < 3 else winter]
            self.pour(*running)
            if chores:
                self.pour(*running)
            for agent in running:
                agent.stop()
        self.assertEqual(chores, [])
        self.assertGreaterEqual(refusals, 3)
        self.assertGreaterEqual(stage.central.log_text().count("the server's certificate is renewed"), 2)
        self.assertGreater(stage.cluster.one("SELECT extract(epoch FROM now())::bigint"), time.time() + 3650 * 86400)
        origins = dict(stage.cluster.rows("SELECT origin, count(*) FROM tapline.certificate GROUP BY 1"))
        self.assertEqual(origins["enrolled"], 4)
        verdict = stage.compare()
        self.assertTrue(verdict["ok"], verdict)
        print(f"{stage.settled()} pours, {origins['renewed']} renewals, {refusals} refused steps")


if __name__ == "__main__":
    unittest.main(verbosity=2)
