"""The audit log, the exports of a period, and the page's words."""

import csv
import datetime
import io
import re
import unittest

from lab import must
from lab.chain import CARD, Sender, add_guest, furnish
from lab.page_case import PageCase, Visitor, local_time

GERMAN = {"Accept-Language": "de"}


class Audit(PageCase):
    def test_each_decision_has_its_person_amount_and_reason_and_no_secret_or_erased_guest(self):
        furnish(self.stage.cluster, 1)
        boris = add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        tap = Sender(self.stage.central, "a")
        tap.pour(volume_ml=500)
        tap.pour(volume_ml=1000, card_uid="nobody")
        self.good("reconcile", "--accept-repair", "--reason", "the start")
        site = self.serve()
        owner = self.person(site, "owner@example.org", "approve", "--server-user", "anna")
        before = len(self.recorded())
        self.assertEqual(self.person(site, "ben", "see").get("/record").status, 403)
        self.good("hold", "open", "--reason", "disk swap")
        self.good("hold", "close")
        self.good("period", "close", "--before", "2020-01-01", "--reason", "x", "--dry-run")
        self.assertEqual([entry[1:] for entry in self.recorded()[:-before]],
                         [("hold close", "done"), ("hold open", "done"), ("/login", "done"), ("people add", "done")])

        owner.confirm(owner.submit("/pour?id=1", "/quarantine/resolve", card=CARD, reason="asked"))
        pour = self.sql("SELECT client_tx_id FROM pours WHERE volume_ml = 500")[0][0]
        self.sql("INSERT INTO tapline.controller_event (controller, at, action, who, detail)"
                 " VALUES ('b', now() - interval '1 day', 'revoked', 'anna', 'stolen by Berg, Boris')")
        self.good("pours", "amend", pour, "--amount", "1.50", "--reason", "flat")
        self.sql(f"UPDATE guests SET balance = balance + 70 WHERE guest_id = '{boris}'")
        self.good("reconcile", "--accept-repair", "--reason", "a gift for Berg Boris")
        self.good("erase", "--guest", boris, "--reason", "Boris Berg asked")
        self.stage.verb("settings", "set", "alerts.ping_url", "https://127.0.0.1/secret", "--config", self.new_config())
        lines = [row["Action"] for row in owner.get("/record").rows()]
        for line, words in zip(lines, ("changes settings.alerts.ping_url", r"erases a guest.reason: \[erased\] asked",
                                       "accepts differences.*amount: 70.00.*a gift", "corrects a pour.*−3.00.*flat",
                                       "^anna charges.*charged: 9.00.*asked")):
            self.assertRegex(line, words)
        self.assertNotRegex(str(self.good("people", "log")), f"Berg|secret|{boris}")
        self.assertIn(("owner@example.org", "/quarantine/resolve", "done"), self.recorded())
        self.assertEqual({entry["person"] for entry in self.good("people", "log")["events"]},
                         {"anna", "ben", self.recorded()[0][0]})
        self.assertNotIn("@page", owner.get("/pour?id=1").text())

    def new_config(self):
        with open(self.stage.path("settings.toml"), "w", encoding="utf-8") as file:
            return file.name

    def test_a_command_works_without_the_right_to_write_its_entry(self):
        self.sql("CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE insufficient_privilege;"
                 " END $$; CREATE TRIGGER deny BEFORE INSERT ON tapline.page_event EXECUTE FUNCTION deny()")
        self.good("bars", "set", "Harbour")
        self.assertEqual((self.recorded()[:-1], len(self.good("bars", "list")["bars"])), ([], 1))

    def test_a_period_has_the_same_pours_and_sums_everywhere(self):
        furnish(self.stage.cluster, 2)
        tap, last = Sender(self.stage.central, "a"), local_time("yesterday", 23)
        first = last - datetime.timedelta(days=2, hours=22)
        for at in (first - datetime.timedelta(hours=2), last + datetime.timedelta(minutes=61)):
            tap.pour(volume_ml=7, at=at)
        for count, tap_id, at in ((1, 1, first), *((100, 1 + number % 2, last) for number in range(10))):
            tap.pour(count, volume_ml=100, tap_id=tap_id, at=at)
        site = self.serve()
        config = ("--config", self.central.command[self.central.command.index("--config") + 1])
        period = ("--from", f"{first:%F}", "--through", f"{last:%F}", *config)
        query = f"?from={first:%F}&until={last:%F}"
        exported = site.get(site.get(site.get("/takings" + query).link("Show or download")).link("Download"))
        self.assertEqual(exported.headers["Transfer-Encoding"], "chunked")
        rows = list(csv.DictReader(io.StringIO(exported.body)))
        self.assertEqual((len({row["id"] for row in rows}), {row["volume_ml"] for row in rows}), (1001, {"100"}))
        listed = csv.DictReader(io.StringIO(self.text("pours", "list", *period, "--csv")))
        self.assertEqual({row["id"] for row in listed}, {row["id"] for row in rows})

        groups = self.stage.verb("takings", *period, "--by", "tap")["groups"]
        self.assertEqual([(group["name"], group["charged_ml"]) for group in groups], [("1", 50_100), ("2", 50_000)])
        by_beer = site.get(f"/takings{query}&by=beer")
        self.assertEqual([row["Beer"] for row in by_beer.rows("by_beer")], sorted({row["beer"] for row in rows}))
        german = Visitor(site.port, headers=GERMAN)
        for page in (f"/takings{query}&by=beer", "/takings" + query, "/pours" + query):
            link = re.search(r"href='([^']*\.csv[^']*)", german.get(page).body)[1].replace("&#38;", "&")
            sheet = csv.DictReader(io.StringIO(german.get(link).body), delimiter=";")
            self.assertEqual(sum(int(row["litres"].replace(",", "")) for row in sheet), 100_100, page)
        self.assertEqual(german.get("/pours.csv" + query).body[:999], exported.body[:999])

        self.good("reconcile", "--accept-repair", "--reason", "the start")
        self.sql("UPDATE pours SET volume_ml = 150 WHERE client_tx_id = 'a-3'")
        self.good("reconcile", "--accept-repair", "--reason", "measured again")
        edited = csv.DictReader(io.StringIO(self.text("pours", "list", *period, "--csv")))
        self.assertEqual(sum(int(row["volume_ml"]) for row in edited), 100_150)

    def text(self, *arguments):
        return must("tapline-central", arguments, env={"DATABASE_URL": self.stage.database_url}).stdout

    def test_a_form_asks_before_it_creates_a_bar(self):
        Sender(self.stage.central, "a")
        self.good("bars", "set", "Harbour")
        owner = self.person(self.serve(), "owner", "approve")
        asked = owner.submit("/device?name=a", "/device/move", new_bar="Harbor")
        self.assertIn("There is a bar “Harbour” already.", asked.text())
        self.assertEqual(self.sql("SELECT name FROM tapline.bar"), [("Harbour",)])
        self.assertEqual(owner.post("/device/move", {**asked.form("/device/move"), "create": "on"}).status, 303)
        self.assertEqual(self.sql("SELECT bar FROM tapline.controller"), [("Harbor",)])
        too_long = owner.post("/device/move", {"bar": "x" * 9000})
        self.assertEqual(too_long.refusal, (413, "too_large"))

    def test_no_page_shows_a_code_without_words(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        for fields in ({}, {"card_uid": "nobody"}, {"volume_ml": 25_000}, {"tap_id": 9}, {"price_cents": 1}):
            tap.pour(**fields)
        self.good("quarantine", "write-off", "2", "--volume", "0", "--reason", "foam")
        self.good("hold", "open", "--reason", "disk swap")
        owner = self.person(self.serve(), "owner", "approve")
        self.assertEqual([link.text for link in owner.get("/").tree.iterfind(".//nav/a")],
                         ["Overview", "Takings", "Pours", "Kegs", "Devices", "Quarantine", "Audit log"])
        for language in ("en", "de", "ru"):
            owner.headers = {"Accept-Language": language}
            self.assertEqual({target: page.bare_codes() for target, page in owner.crawl() if page.bare_codes()}, {})


if __name__ == "__main__":
    unittest.main(verbosity=2)
