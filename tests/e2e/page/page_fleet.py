"""The page's forms for devices and rollouts, as its restricted role, and what its lists say about them."""

import csv
import io
import unittest

import psycopg2

from lab.chain import Sender, furnish
from lab.change_case import revision
from lab.page_case import NASTY, PAGE_ROLE, PageCase
from lab.stopped_rollout import plant_stopped_rollout

HOSTILE = NASTY.partition("\r")[0]


class Fleet(PageCase):
    def test_new_devices_are_one_notice_and_are_approved_moved_and_revoked(self):
        site = self.serve(tls=self.make_authority())
        anna, bert = self.person(site, "anna", "approve"), self.person(site, "bert", "settle")
        self.enrol_from_image("new-1", "new-2", "twin-1", "twin-2")
        self.sql("INSERT INTO tapline.controller_tap (controller, tap_id) VALUES ('twin-1', 7), ('twin-2', 7)")
        start = anna.get("/")
        self.assertEqual([text[:1] for kind, text in start.needs() if kind == "pending"], ["4"])
        shown = anna.get(start.link("Approve")).form("/approve")
        self.enrol_from_image("late")
        for action in ("/approve", "/device/approve", "/device/move", "/device/revoke", "/rollout/resume"):
            self.assertEqual(bert.post(action, bert.get("/").form("/logout")).refusal, (403, "role_too_low"))
        self.assertEqual(anna.post("/approve", {**shown, "name": "twin-1"}).refusal, (403, "devices_changed"))
        self.assertEqual(anna.post("/approve", {**shown, "bar": "Süd"}).status, 303)
        anna.submit("/device?name=twin-1", "/device/approve")
        anna.submit("/device?name=twin-1", "/device/move", bar="SÜD")
        anna.submit("/device?name=new-2", "/device/revoke", reason=HOSTILE)
        self.assertEqual(self.sql("SELECT name, status, bar FROM tapline.controller ORDER BY 1"), [
            ("late", "pending", None), ("new-1", "enrolled", "Süd"), ("new-2", "revoked", "Süd"),
            ("twin-1", "enrolled", "Süd"), ("twin-2", "pending", None)])

        refused = anna.submit("/device?name=new-1", "/device/move", new_bar=HOSTILE * 9, create="1")
        self.assertEqual(refused.refusal, (400, "bad_bar_name"))
        self.assertIsNotNone(refused.tree.find(".//details[@open]/form//*[@id='error']"))
        self.assertEqual(refused.form("/device/move")["new_bar"], HOSTILE * 9)
        self.assertEqual(anna.submit("/enrol", "/enrol", name=HOSTILE).form("/enrol")["name"], HOSTILE)
        log = anna.get("/record")
        self.assertIn("anna approves new-1, new-2.", log.text())
        self.assertEqual(log.link("new-2"), "/device?name=new-2")
        self.assertNotIn("<script>", log.body + refused.body)

    def test_a_rollout_resumes_and_pauses_but_the_role_publishes_nothing(self):
        plant_stopped_rollout(self.stage, NASTY)
        anna = self.person(self.serve(), "anna", "approve")
        page = anna.get(anna.get("/").link("Rollout"))
        self.assertEqual(page.tree.find(".//section[1]//progress").attrib, {"value": "1", "max": "4"})
        self.assertNotIn("<script>", page.body)
        for action, state in (("/rollout/resume", "running"), ("/rollout/pause", "paused")):
            anna.submit("/rollout", action)
            self.assertEqual(self.good("rollout", "status")["state"], state)
        self.assertIn("Paused by anna.", anna.get("/rollout").text())
        for update in ("user_revision SET body = ''", "rollout SET target = ''", "rollout SET all_devices = true"):
            with self.assertRaises(psycopg2.errors.InsufficientPrivilege):
                self.sql(f"SET ROLE {PAGE_ROLE}; UPDATE tapline.{update}")

    def test_pours_have_their_bar_and_currency_and_are_exported_beyond_one_page(self):
        furnish(self.stage.cluster, 2, 1100)
        tap = Sender(self.stage.central, "north")
        self.good("devices", "bar", HOSTILE, "north", "--since", "always")
        tap.pour(volume_ml=1000)
        anna = self.person(self.serve('currency = "<€>"'), "anna", "approve")
        [found] = anna.get("/pours?id=north-1").rows()
        self.assertEqual((found["Bar"], found["Amount"]), (HOSTILE, "9.00 <€>"))
        rows = list(csv.DictReader(io.StringIO(anna.get(anna.get("/pours").link("Download")).body)))
        self.assertEqual([(len(rows), sum(int(row["amount_cents"]) for row in rows))],
                         self.sql("SELECT count(*), sum(amount) * 100 FROM tapline.receipt"))
        self.assertIn("'" + HOSTILE, {row["bar"] for row in rows})
        anna.confirm(anna.submit("/charge?id=north-1", "/charge/void", reason="foam"), "/charge/void")
        self.assertIn("anna refunds 9.00 <€> to", anna.get("/record").text())
        tap.pour(card_uid="0BADCA4D")
        self.sql("INSERT INTO cards (card_uid, guest_id, status) SELECT 'SECOND', guest_id, status FROM cards")
        preview = anna.submit("/pour?id=1", "/quarantine/resolve", guest=rows[0]["guest"], reason="hers")
        self.assertIn("Enter one of the guest's cards", preview.text())
        self.assertEqual(preview.form("/quarantine/resolve")["reason"], "hers")

    def test_a_failed_rehearsal_comes_first_and_cannot_be_approved(self):
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", "SELECT '<script>'::int;", ""))
        self.assertEqual(self.verb("change", "apply", "--dir", self.files)[0], 1)
        anna = self.person(self.serve(), "anna", "approve")
        page = anna.get("/change?id=c0001")
        self.assertRegex(page.facts()["State"], "^rehearsal failed.*<script>")
        self.assertIsNone(page.form("/change/approve"))
        approval = anna.post("/change/approve", {**page.form("/change/reject"), "as": "operator"})
        self.assertEqual(approval.refusal, (403, "rehearsal_failed"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
