"""`devices` names who went silent after an upgrade. Central has the gateway's role; time passes by SQL."""

import json
import unittest
import uuid

from lab import Stage, must
from lab.wire_calls import HELLO, JSON, batch, hello


def journal_of(name):
    return str(uuid.uuid5(uuid.NAMESPACE_DNS, name))


class FleetSilence(unittest.TestCase):
    def setUp(self):
        self.stage = self.enterContext(Stage(central_url=Stage.as_gateway_role))

    def post(self, name, path, body):
        headers = {**JSON, "Tapline-Controller": name}
        status, text = self.stage.central.request("POST", path, json.dumps(body), headers=headers)
        self.assertEqual(status, 200, text)

    def report(self, version, *names):
        for name in names:
            self.post(name, HELLO, hello(journal_of(name), agent_version=version))

    def let_pass(self, interval):
        for table, column in (("controller", "last_seen"), ("cursor", "updated_at"), ("controller_event", "at")):
            self.stage.cluster.rows(f"UPDATE tapline.{table} SET {column} = {column} - %s::interval", (interval,))

    def silent(self):
        """{name: (version, evidence, the new version)}"""
        return {one["controller"]: (one["agent_version"], *map((one["upgrade"] or {}).get, ("evidence", "to")))
                for one in self.stage.verb("devices")["silent"]}

    def text(self, url=None):
        return must("tapline-central", ["devices"], env={"DATABASE_URL": url or self.stage.database_url}).stdout

    def test_an_agent_that_fell_silent_and_one_that_never_started_are_named_until_they_return(self):
        self.report("0.1.0", "off-before")
        self.let_pass("61 minutes")
        self.report("0.1.0", "well", "crashed", "unstarted", "off-after")
        self.report("0.0.9", "other-version")
        self.report("0.2.0", "well", "crashed", "crashed")
        self.let_pass("61 minutes")
        self.report("0.1.0", "off-after")
        self.let_pass("181 seconds")
        self.report("0.2.0", "well")
        unexplained = {"off-before": ("0.1.0", None, None), "off-after": ("0.1.0", None, None),
                       "other-version": ("0.0.9", None, None)}
        self.assertEqual(self.silent(), {"crashed": ("0.2.0", "reported", "0.2.0"),
                                         "unstarted": ("0.1.0", "suspected", "0.2.0"), **unexplained})
        self.assertRegex(self.text(), r"after an upgrade:\n  crashed +0.2.0 .*it went from 0.1.0 to 0.2.0.*\n\n"
                                      r".*may not have started:\n  unstarted +0.1.0 ")
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.controller_event"), 2)
        self.assertRegex(self.text(self.stage.central.env["DATABASE_URL"]), r"(?s)use a role that may read.*crashed")
        self.report("0.2.0", "crashed", "unstarted")
        self.assertEqual(set(self.silent()), set(unexplained))

    def test_a_wave_in_which_no_agent_started_is_named_without_the_busy_and_the_retired(self):
        self.report("0.1.0", "bar-1", "bar-2", "busy", "gone")
        self.assertNotIn("silent", self.text())
        self.stage.verb("devices", "retire", "gone", "--reason", "sold")
        self.let_pass("181 seconds")
        self.post("busy", f"/v1/journals/{journal_of('busy')}/1/pours", batch())
        self.assertEqual(self.silent(), dict.fromkeys(("bar-1", "bar-2"), ("0.1.0", None, None)))
        self.assertIn("and then their agent", self.text())

    def test_a_replaced_journal_has_its_id_and_no_waiting_pours_once_they_have_arrived(self):
        old, new = journal_of("old"), journal_of("new")
        for journal in (old, new):
            body = hello(journal, depth=2)
            body["journal"].update(max_seq=2)
            self.post("bar-1", HELLO, body)
        self.post("bar-1", f"/v1/journals/{old}/1/pours", batch())
        lines = self.stage.verb("devices")["fleet"]
        self.assertEqual({one["journal"]: one["waiting"] for one in lines}, {old: 0, new: 2})
        self.assertRegex(self.text(), rf" 0  .*\(journal {old[:8]}\)")

    def test_a_version_that_ran_for_a_day_is_no_longer_blamed(self):
        self.report("0.1.0", "short", "long")
        self.report("0.2.0", "short", "long")
        for name, interval in (("short", "23 hours"), ("long", "61 minutes")):
            self.let_pass(interval)
            self.report("0.2.0", name)
        self.let_pass("30 days")
        self.assertEqual(self.silent(), {"short": ("0.2.0", "reported", "0.2.0"), "long": ("0.2.0", None, None)})


if __name__ == "__main__":
    unittest.main(verbosity=2)
