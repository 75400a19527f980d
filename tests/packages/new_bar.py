"""docs/guides/new-bar.md, as root, with real packages, apt and systemd. Needs what container.py needs.

One booted Debian is both the server and the Pi. gpiozero's mock pins stand in for the flow meter.
"""

import json
import re
import shutil
import unittest

import container
from lab import wait_until
from lab.shown_output import assert_shows
from lab.tutorial_page import ANSWERS as EXISTING_BAR_ANSWERS
from lab.tutorial_page import LIMIT_S, read_guide, run_at_terminal

setUpModule = container.setUpModule
COMMANDS, OUTPUTS, ANSWERS = read_guide("new-bar.md")
# Python runs this before the unchanged example. Each SIGUSR1 pours 135 pulses, which are 300 ml.
MOCK_METER = """
import signal
from gpiozero import Device

def pour(*_):
    pin = Device.pin_factory.pin(17)
    for _ in range(135):
        pin.drive_low()
        pin.drive_high()

signal.signal(signal.SIGUSR1, pour)
"""
READ_PAGE = """
import ssl, sys, urllib.parse, urllib.request as web
url, tls = "https://central.example:8444", ssl.create_default_context(cafile="/etc/tapline/tls/ca.pem")
browser = web.build_opener(web.HTTPSHandler(context=tls), web.HTTPCookieProcessor())
form = urllib.parse.urlencode({"name": "anna", "password": "a long password"}).encode()
print(browser.open(web.Request(url + "/login", form, {"Origin": url})).read().decode())
"""


class ExampleTapCase(container.Case):
    @classmethod
    def packages(cls):
        return [container.PACKAGES["tapline-tools"]]

    def setUp(self):
        machine = self.machine
        machine.write("/etc/hosts", "127.0.0.1 localhost central.example\n")
        machine.run("addgroup", "--system", "gpio")
        machine.write("/opt/mock/sitecustomize.py", MOCK_METER)
        machine.write("/etc/systemd/system/example-tap.service.d/mock.conf",
                      "[Service]\nEnvironment=GPIOZERO_PIN_FACTORY=mock PYTHONPATH=/opt/mock\n")
        for name in ("tapline-central", "tapline-agent"):
            shutil.copy(container.PACKAGES[name], machine.path("/root"))

    def at_terminal(self, command, *answers):
        command = re.sub("^sudo (?!-)", "", command).replace("apt install", "apt install -y")
        return run_at_terminal(self.machine.command(["sh", "-ec", "cd; " + command]), answers)

    def query(self, statement):
        return self.machine.run("psql", "-At", "bar", "-c", statement, user="postgres")

    def pour(self, number):
        run = "_SYSTEMD_INVOCATION_ID=" + self.machine.show("example-tap", "InvocationID")
        wait_until(lambda: "counting" in self.machine.run("journalctl", run), LIMIT_S, "the example runs")
        self.machine.run("systemctl", "kill", "-s", "USR1", "example-tap")
        wait_until(lambda: self.query("SELECT count(*) FROM pour_log") == str(number), LIMIT_S, "the pour settles")

    def expect_no_warning(self):
        self.machine.run(*container.WHOLE_REPORT)
        for name in ("tapline-agent", "tapline-central"):
            print(self.machine.run(name, "status"))
            problems = json.loads(self.machine.run(name, "status", "--json"))["problems"]
            self.assertEqual([problem for problem in problems if problem["severity"] != "notice"], [], name)
        self.nothing_failed()


class NewBar(ExampleTapCase):
    def test_eight_commands_lead_to_a_pour_on_the_page_and_more_to_a_new_column(self):
        install_central, role, database, set_up_central, install_agent, set_up_agent, start, keg, *column = COMMANDS
        self.assertNotRegex("".join(COMMANDS[:8]), "[;&|]|psql|sqlite3", "each line is one command, and none is SQL")
        self.at_terminal(install_central)
        self.at_terminal(role, *ANSWERS[:2])
        self.at_terminal(database)
        shown = self.at_terminal(set_up_central, *ANSWERS[2:])
        assert_shows(OUTPUTS[0].replace("Europe/Berlin", "..."), shown)
        self.at_terminal(install_agent)
        shown = self.at_terminal(set_up_agent, ("Token", re.findall(r"TAP1-\S+", shown)[0]))
        assert_shows(OUTPUTS[1], shown)
        self.assertNotRegex(shown, r"\b(warn|fail)\b")
        self.at_terminal(start)
        assert_shows(OUTPUTS[2], self.at_terminal(keg))
        self.pour(1)
        page = self.machine.run("python3", "-c", READ_PAGE)
        self.assertRegex(page, r"(?s)<section id='taps'.*>0\.3\d*\W+[lL]\b")
        self.assertIn("Pilsner", page)
        self.expect_no_warning()

        install_git, _become_root, *deploy, edit, restart = column
        self.at_terminal(install_git)
        assert_shows(OUTPUTS[3], self.at_terminal("; ".join(deploy), EXISTING_BAR_ANSWERS[-1]))
        self.at_terminal(edit)
        self.at_terminal(restart)
        self.pour(2)
        self.assertEqual(self.query("SELECT volume_ml, pulses FROM pour_log ORDER BY poured_at"), "300|\n300|135")
        self.expect_no_warning()


if __name__ == "__main__":
    unittest.main(verbosity=2)
