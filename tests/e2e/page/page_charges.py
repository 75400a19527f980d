"""Finding, explaining and correcting charges on the page, and the warnings that stay until they are seen."""
# ctest: quick

import datetime
import time
import unittest
import urllib.parse

from lab.chain import CARD, Sender, add_guest, furnish, hand_card_over
from lab.page_case import NASTY, PAGE_ROLE, PageCase, local_time
from lab.programs import must
from lab.wire_calls import hello

VOID, AMEND = "/charge/void", "/charge/amend"
RESOLVE, WRITE_OFF = "/quarantine/resolve", "/quarantine/write-off"


def search(visitor, **fields):
    return visitor.get("/pours?" + urllib.parse.urlencode(fields))


def address_of(visitor, **fields):
    """The page of the newest pour that matches."""
    return search(visitor, **fields).tree.find(".//tbody//a").get("href")


def choices(page):
    return [button.get("value") for button in page.tree.findall(".//input[@type='radio']")]


class Charges(PageCase):
    def setUp(self):
        super().setUp()
        furnish(self.stage.cluster, 2)
        self.tap = Sender(self.stage.central, "a")

    def spent(self):
        return self.sql("SELECT (90000000 - balance)::text FROM guests WHERE last_name = 'Chain'")[0][0]

    def test_each_field_narrows_the_search_and_bad_input_keeps_the_form(self):
        boris = add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        self.good("bars", "set", "Club", "--day-starts", "06:00", "--device", "a")
        friday = local_time("last friday", 21)
        for hours, ml in ((-24, 100), (0, 9600), (4, 200), (9, 300)):
            self.tap.pour(volume_ml=ml, at=friday + datetime.timedelta(days=-7, hours=hours))
        self.tap.pour(volume_ml=400, card_uid="BB01", tap_id=2, price_cents=1, at=friday)
        site = self.serve()
        day = friday.date() - datetime.timedelta(days=7)
        for fields, volumes in (
                ({}, [400, 300, 200, 9600, 100]), ({"card": "04:a2:b6 ", "day": day}, [200, 9600]),
                ({"day": f"{day:%d.%m.%Y}", "start": "23:00", "end": "01:00"}, [200]),
                ({"day": day, "end": "23:59"}, [9600]), ({"day": "Last Friday"}, [400]),
                ({"day": "в прошлую пятницу"}, [400]), ({"guest": boris}, [400]), ({"tap": 2}, [400]),
                ({"amount": "86,4"}, [9600]), ({"amount": "1 - 3"}, [300, 200]), ({"id": "a-3"}, [200]),
                ({"day": day, "start": "00:30"}, [200]), ({"bar": "Club", "tap": 2}, [400]), ({"bar": "Old Town"}, []),
                ({"flag": "price_differs"}, [400]), ({"card": "BB01", "tap": 1}, []), ({"card": NASTY}, [])):
            page = search(site, **fields)
            found = [int(row["Volume"].removesuffix(" ml")) for row in page.rows()]
            self.assertEqual((page.status, found), (200, volumes), fields)
        for name, code in (("day", "bad_day"), ("start", "bad_time"), ("amount", "bad_amount"), ("tap", "bad_number"),
                           ("flag", "unknown_flag"), ("after", "bad_page"), ("guest", "names_hidden")):
            page = search(site, card=CARD, **{name: NASTY})
            self.assertEqual((page.refusal, page.form("/pours")["card"]), ((400, code), CARD))
            self.assertIsNone(page.tree.find(".//script"))
        self.assertEqual([site.get(target).status for target in ("/charge", "/charge?id=x", "/gap?id=1")], [404] * 3)
        self.assertRegex(site.get(address_of(site, tap=2)).text("explanation"),
                         "device a reported.*began between.*were the same.*keg Жигулёвское.*"
                         "A litre cost 9.00. For 400 ml, the charge was 3.60")
        self.tap.pour(47)
        first = search(site, card=CARD)
        self.assertEqual([len(page.rows()) for page in (first, site.get(first.link("Next")))], [50, 1])

    def test_a_correction_is_shown_first_applied_once_and_counted_in_the_takings(self):
        for ml in (9600, 500):
            self.tap.pour(volume_ml=ml, at=local_time("yesterday", 12))
        site = self.serve()
        anna, vera = self.person(site, "anna", "settle"), self.person(site, "vera", "see")
        large, small = address_of(anna, amount="86.40"), address_of(anna, amount="4.50")
        self.assertEqual(anna.submit(large, VOID, reason=" ").refusal, (403, "bad_reason"))
        self.assertEqual(anna.submit(large, AMEND, reason="x").refusal, (400, "bad_correction"))
        preview = anna.submit(large, VOID, reason=NASTY)
        self.assertRegex(preview.text("effect"), "gets 86.40 back. The balance will be 89999995.50.*back.*9600 ml")
        self.assertEqual(preview.facts()["Poured at"], anna.get(large).facts()["Poured at"])
        self.assertIsNone(vera.get(large).form(VOID))
        of_vera = {**preview.form(VOID), **vera.get("/").form("/logout")}
        for action in (VOID, AMEND, WRITE_OFF, "/charge/seen", "/pours/seen", "/device/clock-seen"):
            self.assertEqual(vera.post(action, of_vera).refusal, (403, "role_too_low"))
        self.assertEqual(self.spent(), "90.90")
        for outcome in ("done", "unchanged"):
            self.assertEqual(anna.confirm(preview, VOID).headers["Location"], large)
            self.assertEqual((self.spent(), self.recorded()[0]), ("4.50", ("anna", VOID, outcome)))
        self.assertIn("<script>", anna.get(large).text())
        self.assertRegex(vera.get(large).text(), "voided. Refunded: 86.40.*anna.*86.40 → 0.00.*Reason…")

        outdated = anna.submit(small, VOID, reason="x")
        keg = anna.get(small).tree.find(".//option[@label='Tap 2: Жигулёвское']").get("value")
        anna.confirm(anna.submit(small, AMEND, keg=keg, volume="300", amount="2,50", reason="foam"), AMEND)
        self.assertEqual((anna.confirm(outdated, VOID).refusal, self.spent()), ((403, "stale_preview"), "2.50"))

        page = anna.get("/")
        self.assertEqual(list(page.rows("yesterday")[0].values()),
                         ["All bars", "0.30 L", "0.30 L", "2.50", "0.30 L", "0.00 L", "2 pours were corrected."])
        corrected = anna.get(page.link("2 pours were corrected")).rows()
        self.assertEqual({row["Remark"] for row in corrected}, {"Voided", "Corrected"})
        self.assertEqual({row["Amount"] for row in anna.get("/device?name=a").rows("pours")}, {"0.00", "2.50"})
        self.sql("UPDATE pours SET amount_charged = 1 WHERE volume_ml = 300")
        self.assertIn("altered", dict(anna.get("/").needs()))
        self.assertEqual(anna.submit(small, VOID, reason="x").refusal, (409, "pour_changed"))
        self.verb("reconcile", "--accept-repair", "--reason", "agreed with the guest")
        self.assertNotIn("altered", dict(anna.get("/").needs()))

    def test_today_counts_accepted_edits_and_deletions_as_takings_does(self):
        for ml in (100, 200, 400):
            self.tap.pour(volume_ml=ml)
        self.sql("UPDATE pours SET amount_charged = 1, volume_ml = 300 WHERE volume_ml = 400;"
                 "DELETE FROM pours WHERE volume_ml = 200")
        self.verb("reconcile", "--accept-repair", "--reason", "agreed with the guest")
        site = self.serve()
        page = site.get("/")
        self.assertIn("today 0.40 L", page.text("headline-volume"))
        self.assertIn("today 1.90", page.text("headline-money"))
        self.assertRegex(site.get("/takings?from=today").text(), "0.40 L.*1.90")

    def test_pours_from_before_the_setup_count_on_its_first_days(self):
        for day in (0, 1):
            self.tap.pour(volume_ml=300, at=local_time("yesterday", 7) + datetime.timedelta(days=day))
        self.sql("UPDATE tapline.receipt SET settled_at = NULL")
        page = self.serve().get("/")
        self.assertIn("today 0.30 L", page.text("headline-volume"))
        self.assertIn("0.30 L", page.text("yesterday"))

    def test_names_need_the_grant_and_the_role_and_a_doubtful_pour_offers_its_candidates(self):
        boris = add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        add_guest(self.stage.cluster, "Clara", "Berg", "CC01")
        hand_card_over(self.stage.cluster, boris)
        self.tap.pour(2)
        site = self.serve()
        anna, vera = self.person(site, "anna", "settle"), self.person(site, "vera", "see")
        page = anna.get("/pour?id=1")
        self.assertRegex(page.text("candidates"), "Guest .* pays 2.25.*poured before.*Guest .* pays 2.25.*between")
        self.assertEqual(anna.submit("/pour?id=1", RESOLVE, candidate="0", reason="x").refusal, (403, "stale_preview"))
        preview = anna.submit("/pour?id=1", RESOLVE, candidate=choices(page)[0], reason="she was here")
        self.assertEqual(self.spent(), "0.00")
        self.assertEqual((anna.confirm(preview).status, anna.confirm(preview).refusal), (200, (403, "decided")))
        self.assertEqual(self.spent(), "2.25")
        charge = anna.get("/pour?id=1").link("See the charge")
        self.assertRegex(anna.get(charge).text("explanation"), "waited in quarantine.*anna.*she was here")

        def sees_names(visitor):
            shown = {"Chain" in visitor.get(target).body for target in ("/pours", charge, "/pour?id=1", "/pour?id=2")}
            return shown | {bool(search(visitor, guest="chain").rows())}

        self.assertEqual(sees_names(anna), {False})
        self.good("grants", "--page-role", PAGE_ROLE, "--guest-names")
        self.assertEqual((sees_names(anna), sees_names(vera)), ({True}, {False}))
        self.assertEqual(anna.submit(charge, AMEND, guest="nobody", reason="x").refusal, (403, "unknown_guest"))
        anna.confirm(anna.submit(charge, AMEND, guest="boris", reason="x"), AMEND)
        which = anna.submit("/pour?id=2", RESOLVE, candidate="", guest="berg", price="8", reason="x")
        preview = anna.post(RESOLVE, {**which.form(RESOLVE), "guest": choices(which)[1]})
        self.assertIn("Clara", preview.text())
        anna.confirm(preview)
        self.assertEqual(self.sql("SELECT balance::text FROM guests ORDER BY first_name"),
                         [("90000000.00",), ("97.75",), ("98.00",)])
        self.assertEqual(self.sql("SELECT detail FROM tapline.page_event WHERE detail ~* 'berg|boris'"), [])

    def test_line_cleaning_is_written_off_in_production_and_a_tap_number_in_use_is_named(self):
        for card in ("C1EA0001", "AA01"):
            self.tap.pour(card_uid=card, volume_ml=4000, at=local_time("yesterday", 9))
        self.good("devices", "taps", "pi-1", "--tap", "1")
        self.good("devices", "taps", "a", "--tap", "2")
        self.tap.pour()
        anna = self.person(self.serve(tls=self.make_authority()), "anna", "approve")
        self.assertRegex(anna.get("/pour?id=3").facts()["What to do"], "^First check TAP_ID.*already used by pi-1")
        for page in (anna.submit("/enrol", "/enrol", name="new", taps="1"), anna.get("/device?name=new")):
            self.assertIn("Tap number 1 is already used by pi-1", page.text())

        self.good("environment", "production")
        beer = "SELECT sum(current_volume_ml) FROM kegs"
        (before,), = self.sql(beer)
        both = anna.submit("/quarantine?code=unknown_card", WRITE_OFF, reason="x")
        self.assertEqual(both.refusal, (403, "mixed_write_off"))
        form = {**anna.get("/pour?id=1").form(WRITE_OFF), "reason": "line cleaning"}
        preview = anna.post(WRITE_OFF, form)
        self.assertRegex(preview.text(), "Deducted from the keg .*: 4000 ml")
        self.assertEqual(self.sql(beer), [(before,)])
        anna.confirm(preview, WRITE_OFF)
        anna.confirm(preview, WRITE_OFF)
        self.assertEqual((self.sql(beer), self.spent()), ([(before - 4000,)], "0.00"))
        self.assertEqual(anna.get("/pour?id=1").facts()["State"], "Written off")
        self.assertIn("In quarantine: 4.00 L. Written off in addition: 4.00 L.", anna.get("/").text("yesterday"))

    def test_flags_gaps_and_wrong_clocks_are_problems_until_they_are_marked_as_seen(self):
        anna = self.person(self.serve(), "anna", "settle")

        def problems():
            return [line.partition(".")[0] for kind, line in anna.get("/").needs() if kind != "backup"]

        self.sql("UPDATE cards SET status = 'lost'; UPDATE guests SET balance = 3")
        self.tap.pour(2)
        self.assertEqual(problems(), ["2 pours are flagged: Blocked card", "1 pour is flagged: Balance overdrawn"])
        self.assertIsNone(search(anna, show="unseen", tap=1).form("/pours/seen"), "it would mark other taps' pours")
        listed = anna.get(anna.get("/").link("2 pours are flagged"))
        self.tap.pour()
        anna.confirm(listed, "/pours/seen")
        self.assertCountEqual(problems(), ["1 pour is flagged: Blocked card", "2 pours are flagged: Balance overdrawn"])
        anna.submit("/charge?id=a-3", "/charge/seen")
        self.assertIn("Seen by anna", anna.get("/charge?id=a-3").text("flags"))
        self.assertEqual(problems(), ["1 pour is flagged: Balance overdrawn"])
        anna.submit("/pours?show=unseen", "/pours/seen")

        for ahead_s, expected in ((50, []), (3 * 86400 + 100, ["The clock of a is wrong by 3 days"])):
            clock = {"utc_ms": int((time.time() + ahead_s) * 1000), "boot_id": "a"}
            self.tap.send("/v1/hello", hello(self.tap.journal, clock=clock))
            self.assertEqual(problems(), expected)
        self.sql("""UPDATE tapline.controller SET findings = '[{"check": "clock_synchronized"}]'""")
        self.assertEqual(problems(), [], "a bar without a time server has nothing to do")
        self.sql("UPDATE tapline.controller SET findings = NULL")
        anna.submit("/device?name=a", "/device/clock-seen")
        self.assertEqual((problems(), anna.get("/device?name=a").facts()["Clock"]), ([], "3 days ahead"))

        Sender(self.stage.central, "b").report_lost_pours(4)
        gap = anna.get("/").link("The database may have lost")
        self.assertIn("4 haven't been sent again yet", anna.get(gap).text())
        self.assertIn("tapline-central gap close", anna.get(gap).text())
        self.good("gap", "close", "--rest", "entered", "--yes")
        self.assertEqual(problems(), [])
        self.assertIn("Seen by", anna.get(gap).text())

    def test_page_and_terminal_name_the_holder_only_if_the_history_vouches_for_it(self):
        before_gap, in_gap, after_gap, after_mark = (local_time("yesterday", hour) for hour in (10, 13, 15, 17))
        self.tap.pour(at=in_gap)  # It is charged before the gap is known.
        self.tap.pour(at=before_gap)
        self.tap.pour(at=after_gap, card_uid="nobody")
        self.good("quarantine", "resolve", "1", "--card", CARD, "--reason", "misread")
        self.sql("UPDATE tapline.receipt SET settled_at = %s", (after_gap,))
        self.sql("INSERT INTO tapline.gap (lost_from, lost_until, seen_at) VALUES (%s, %s, %s)",
                 [local_time("yesterday", hour) for hour in (12, 14, 16)])
        boris = add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        self.tap.pour(at=after_mark)
        hand_card_over(self.stage.cluster, boris)
        self.sql("INSERT INTO tapline.tap_keg_history (tap_id, changed_at, new_keg_id)"
                 " SELECT tap_id, %s, keg_id FROM taps", (local_time("yesterday", 9),))
        site = self.serve()
        reasons = same, lost, chosen = "were the same throughout", "Another guest may have held", "A person chose"
        for number, reason in enumerate((lost, same, chosen, same), start=1):
            page = site.get(f"/charge?id=a-{number}").text("explanation")
            terminal = must("tapline-central", ["pours", "show", f"a-{number}"],
                            env={"DATABASE_URL": self.stage.database_url}).stdout
            for text in (page, terminal):
                self.assertEqual([words for words in reasons if words in text], [reason], text)
                # A time is shown only if the gap isn't between it and the pour.
                self.assertEqual("had the card until" in text, number == 4, text)
                self.assertEqual("on the tap at" in text or "on the tap from" in text, number == 2, text)
            self.assertEqual("held the card and was charged" in page, reason == same, page)
        self.assertEqual(self.good("pours", "show", "a-1")["basis"], "unchanged", "JSON has the receipt's own value")

    def test_the_audit_log_has_the_same_entry_for_a_command_as_for_the_page(self):
        for hour in (12, 13):
            self.tap.pour(at=local_time("yesterday", hour))
            self.tap.pour(card_uid="nobody", at=local_time("yesterday", hour))
        anna = self.person(self.serve(), "anna", "approve")
        charge = address_of(anna, id="a-1")
        anna.confirm(anna.submit(charge, VOID, reason="foam"), VOID)
        anna.confirm(anna.submit("/pour?id=1", WRITE_OFF, reason="cleaning"), WRITE_OFF)
        self.good("pours", "void", "a-3", "--reason", "foam")
        self.good("quarantine", "write-off", "2", "--reason", "cleaning")
        decisions = [(one["action"], one["detail"].split("; ")[-1], bool(one["address"]))
                     for one in self.good("people", "log")["events"] if one["outcome"] == "done"]
        self.assertEqual(decisions[:4], [(WRITE_OFF, "reason: cleaning", False), (VOID, "reason: foam", False),
                                         (WRITE_OFF, "reason: cleaning", True), (VOID, "reason: foam", True)])
        log = anna.get("/record")
        self.assertEqual([log.text().count(words) for words in (" refunds ", " writes off ", "only shown")], [2, 2, 0])
        self.assertEqual(anna.get(log.link("Show previews")).text().count("only shown"), 2)

    def test_a_guest_pays_with_their_only_card_and_a_keg_is_named_by_its_beer(self):
        add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        self.tap.pour(3, card_uid="nobody", at=local_time("yesterday", 12))
        self.good("grants", "--page-role", PAGE_ROLE, "--guest-names")
        anna = self.person(self.serve('cache_s = 0\ncurrency = "€"'), "anna", "settle")
        self.assertEqual(anna.get("/pour?id=1").facts()["Amount"], "2.25 €")
        anna.confirm(anna.submit("/pour?id=1", RESOLVE, guest="Berg", keg="Жигулёвское", price="1 000 €", volume="50",
                                 reason="x"))
        self.assertEqual(self.sql("SELECT card_uid, amount_charged::text, keg_id = md5('keg2')::uuid FROM pours"),
                         [("BB01", "50.00", True)])
        self.assertEqual([row["Card"] for row in search(anna, card="berg").rows()], ["BB01"])
        resolve = ("quarantine", "resolve", "2", "--reason", "x", "--dry-run", "--guest", "Berg")
        [(keg,)] = self.sql("SELECT md5('keg2')::uuid::text")
        [printed] = [row["Keg"] for row in anna.get("/kegs").rows() if row["Tap"] == "Tap 2"]
        for name in ("tap 2", "…" + keg[-4:], printed):
            self.assertEqual(self.good(*resolve, "--keg", name)["results"][0]["keg_id"], keg)
        self.sql("UPDATE kegs SET beverage_id = md5('beer1')::uuid;"
                 "INSERT INTO cards (card_uid, guest_id, status) SELECT 'BB02', guest_id, status FROM cards"
                 " WHERE card_uid = 'BB01'")
        for name, code in (("Pils", "ambiguous_keg"), ("Stout", "unknown_keg")):
            self.assertEqual(self.verb(*resolve, "--keg", name)[1]["error"]["kind"], code)
        self.assertIn("the guest has BB01, BB02", self.verb(*resolve)[1]["results"][0]["detail"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
