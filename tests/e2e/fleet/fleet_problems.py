"""`devices` and the page show one list of problems, which includes a tap that has stopped pouring."""
# ctest: quick

import datetime
import json
import unittest
import uuid

from lab.chain import Sender, furnish, plant_seven_problems
from lab.page_case import PageCase
from lab.programs import must
from lab.wire_calls import hello

STOP_TAPS = """
DELETE FROM tapline.receipt r USING tapline.journal j
WHERE j.journal_id = r.journal_id AND j.controller = ANY (%s) AND r.corrected_at > now() - interval '2 days'
"""


class Problems(PageCase):
    def fleet(self, *words, url=None):
        return must("tapline-central", ["devices", *words], env={"DATABASE_URL": url or self.stage.database_url}).stdout

    def devices_with(self, kind):
        return [one["controller"] for one in self.good("devices")["problems"] if one["kind"] == kind]

    def test_fleet_and_the_page_give_the_same_problems_and_remedies(self):
        furnish(self.stage.cluster, 60)
        plant_seven_problems(self.stage)
        self.sql("UPDATE tapline.certificate SET state = 'pending' WHERE controller = 'pi-8';"
                 "UPDATE tapline.controller SET clock_offset_ms = (name = 'pi-9')::int * 3 * 86400000")
        problems, text, page = self.good("devices")["problems"], self.fleet(), dict(self.serve().get("/").needs())
        self.assertEqual({one["kind"]: one["controller"] for one in problems},
                         {"backup": None, "quarantine": None, "silent": "pi-3", "certificate": "pi-7",
                          "pending": "pi-8", "clock": "pi-9", "room": "pi-25", "fork": "pi-44"})
        for one in problems:
            summary = one["summary"].replace("unknown_card", "The guest's card is not known.")
            for shown in (f"{one['severity']}: {summary}", one["remedy"]):
                self.assertIn(shown, " ".join(text.split()))
            if one["kind"] != "quarantine":
                self.assertIn(one["summary"], page[one["kind"]])
                self.assertIn(one["remedy"], page[one["kind"]])
        self.assertEqual(json.loads(self.fleet("--json", url=self.stage.as_gateway_role()))["problems"], problems)

        self.sql("UPDATE tapline.journal SET heartbeat_s = 1800 WHERE controller = 'pi-3'")
        for minutes, silent in (55, []), (62, ["pi-3"]):
            self.sql("UPDATE tapline.controller SET last_seen = now() - %(ago)s WHERE name = 'pi-3';"
                     "UPDATE tapline.journal SET reported_at = now() - %(ago)s WHERE controller = 'pi-3'",
                     {"ago": datetime.timedelta(minutes=minutes)})
            self.assertEqual(self.devices_with("silent"), silent)
            self.assertEqual([one["controller"] for one in self.good("devices")["silent"]], silent)

    def test_a_tap_that_stopped_beside_its_neighbours_is_named_unless_there_is_a_reason(self):
        furnish(self.stage.cluster, 7, 1_900, days=10)
        site = self.serve()
        self.assertNotIn("idle", dict(site.get("/").needs()))
        stopped = [f"pi-{number}" for number in range(2, 8)]
        self.sql(STOP_TAPS, (stopped,))
        self.assertEqual(self.devices_with("idle"), stopped)

        # These are alone in a bar, without a keg, with a new keg, offline, and behind with sending.
        self.good("devices", "bar", "Closed", "pi-3")
        self.sql("UPDATE taps SET keg_id = NULL WHERE tap_id IN (4, 5);"
                 "UPDATE taps SET keg_id = md5('keg4')::uuid WHERE tap_id = 5;"
                 "UPDATE tapline.controller SET last_seen = now() - interval '2 days' WHERE name = 'pi-6';"
                 "UPDATE tapline.journal SET reported_at = now() - interval '2 days' WHERE controller = 'pi-6';"
                 "UPDATE tapline.journal SET depth = 50, max_seq = 1950 WHERE controller = 'pi-7'")
        self.assertEqual(self.devices_with("idle"), ["pi-2"])
        for target in ("/", "/device?name=pi-2"):
            self.assertRegex(dict(site.get(target).needs())["idle"], "^pi-2 has stopped pouring.*2 days ago.*reader")

        Sender(self.stage.central, "other").pour(at=datetime.datetime.now(), card_uid="DEADBEEF")
        self.sql("UPDATE tapline.quarantine SET journal_id = md5('journal2')::uuid")
        self.assertNotIn("idle", dict(site.get("/").needs()), "a pour in quarantine shows that the tap works")

    def test_devices_that_depend_on_an_old_root_or_address_are_named(self):
        furnish(self.stage.cluster, 4)
        self.sql("INSERT INTO tapline.served_trust (root_ids, issuer_id) VALUES ('{a,b}', 'b');"
                 "INSERT INTO tapline.setting (key, value) VALUES ('announced_address', %(new)s);"
                 "INSERT INTO tapline.device_trust VALUES ('pi-1', '{a,b}', 'b', %(new)s, false),"
                 " ('pi-2', '{a}', 'a', %(new)s, false), ('pi-3', '{a,b}', 'a', %(new)s, false),"
                 " ('pi-4', '{a,b}', 'b', NULL, false)", {"new": "https://127.0.0.1:8443"})
        kinds = ["old_root", "old_issuer", "old_address"]
        self.assertEqual([self.devices_with(kind) for kind in kinds], [["pi-2"], ["pi-3"], ["pi-4"]])
        self.assertEqual([kind for kind, _ in self.serve().get("/").needs()], ["backup", *kinds])

    def test_two_machines_under_one_name_are_told_from_a_replaced_one(self):
        sender = Sender(self.stage.central, "pi")
        other = hello(str(uuid.uuid4()), fingerprint="second")
        sender.send("/v1/hello", other)
        self.assertEqual(self.devices_with("shared_identity"), [])
        sender.send("/v1/hello", hello(sender.journal, fingerprint="first"))
        self.assertEqual(self.devices_with("shared_identity"), ["pi"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
