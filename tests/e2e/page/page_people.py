"""Who may use the page, and what its forms do."""
# ctest: busy

import fcntl
import getpass
import os
import pathlib
import ssl
import subprocess
import time
import unittest
from unittest import mock

import psycopg2

from lab import must, wait_until
from lab.chain import CARD, Sender, furnish
from lab.change_case import MORE, WORD, revision
from lab.long_run import only_long
from lab.old_release import OLD_BIN, needs_old_release
from lab.page_case import NASTY, PAGE_ROLE, PASSWORD, PageCase, Visitor

RESOLVE = "/quarantine/resolve"
APPROVE = "/change/approve"
REJECT = "/change/reject"
KIND = "/quarantine?code=unknown_card"


class People(PageCase):
    def test_without_accounts_it_only_shows_and_only_on_this_machine(self):
        Sender(self.stage.central, "a").pour()
        site = self.serve()
        self.assertIsNone(site.get("/pour?id=1").form(RESOLVE))
        self.assertEqual(site.post(RESOLVE, {"id": 1, "reason": "x"}).refusal, (403, "only_shows"))
        for headers in ({"Host": "127.0.0.1.invalid"}, {"X-Forwarded-For": "192.0.2.1"}):
            self.assertEqual(site.get("/", headers).status, 403)
        self.person(site, "anna", "see")
        for target in ("/", "/yesterday.csv", "/change.md?id=c0001", "/pour?id=1"):
            page = site.get(target)
            self.assertEqual((page.status, page.form("/login")["next"]), (403, target))
        for wanted, sent_to in (("/pour?id=1", "/pour?id=1"), ("//other.invalid", "/"), ("/\r\nX: y", "/")):
            answer = site.post("/login", {"name": "Anna ", "password": PASSWORD, "next": wanted})
            self.assertEqual(answer.headers["Location"], sent_to)

    def test_each_wrong_request_is_refused_recorded_and_changes_nothing(self):
        furnish(self.stage.cluster, 1)
        Sender(self.stage.central, "a").pour(card_uid="nobody")
        site = self.serve()
        anna, boris = self.person(site, "anna", "settle"), self.person(site, "boris", "see")
        form = {**anna.get("/pour?id=1").form(RESOLVE), "card": CARD, "reason": "x"}
        of_boris = {**form, **boris.get("/").form("/logout")}

        def refused(answer, who, code, action=RESOLVE):
            self.assertEqual((answer.refusal, self.recorded()[0]), ((403, code), (who, action, code)))

        refused(site.log_in("anna", "wrong"), "anna", "wrong_password", "/login")
        refused(site.log_in("my-secret", ""), "", "wrong_password", "/login")
        refused(anna.post(RESOLVE, {**form, "token": ""}), "anna", "forged_form")
        refused(anna.post(RESOLVE, of_boris), "anna", "forged_form")
        for origin in ("http://other.invalid", "http://127.0.0.1", "null", None):
            refused(anna.post(RESOLVE, form, {"Origin": origin}), "anna", "other_origin")
        refused(boris.post(RESOLVE, of_boris), "boris", "role_too_low")
        for action in (APPROVE, REJECT, "/enrol"):
            refused(anna.post(action, form), "anna", "role_too_low", action)
        for reason in (" ", "x" * 1001):
            refused(anna.post(RESOLVE, {**form, "reason": reason}), "anna", "bad_reason")
        self.assertEqual(anna.post(RESOLVE, {**form, "keg": "7"}).refusal, (400, "unknown_keg"))
        refused(site.post(RESOLVE, form, {"X-Forwarded-User": "anna"}), "", "proxy_not_trusted")
        self.assertEqual(anna.get("/record").refusal, (403, "role_too_low"))
        self.good("people", "role", "anna", "see")
        refused(anna.post(RESOLVE, form), "anna", "role_too_low")
        self.assertNotIn("/record", [action for _, action, _ in self.recorded()])
        self.sql("UPDATE tapline.page_session SET ends_at = now()")
        refused(anna.post(RESOLVE, form), "", "session_ended")
        self.assertEqual(self.sql("SELECT 1 FROM tapline.quarantine_decision"), [])

        vera = self.person(site, "vera", "see")
        wait_until(lambda: site.log_in("boris", "wrong").status == 429, 120, "guessing is stopped", 0)
        self.assertEqual(site.log_in("boris").refusal, (429, "too_many_attempts"))
        for _ in range(130):
            site.post("/logout", {})
        self.assertLess(len(self.sql("SELECT 1 FROM tapline.page_event WHERE action = '/logout'")), 130)
        refused(vera.post("/logout", {}), "vera", "forged_form", "/logout")
        for statement in ("DELETE FROM tapline.page_event", "UPDATE tapline.page_event SET who = ''",
                          "UPDATE tapline.page_account SET role = 'approve'", "SELECT last_name FROM guests"):
            with self.assertRaises(psycopg2.errors.InsufficientPrivilege):
                self.sql(f"SET ROLE {PAGE_ROLE}; {statement}")

    def test_a_session_ends_by_logout_the_eleventh_login_a_new_password_and_removal(self):
        site = self.serve("session_minutes = 90")
        self.person(site, "boris", "see")
        anna = self.person(site, "anna", "see")
        self.assertEqual(self.sql("SELECT DISTINCT left(password_hash, 10), ends_at - now() BETWEEN '1 h' AND '90 min'"
                                  " FROM tapline.page_account, tapline.page_session"), [("$argon2id$", True)])
        for end in (lambda: anna.submit("/", "/logout"), lambda: [site.log_in("anna") for _ in range(10)],
                    lambda: self.stage.verb("people", "password", "anna", stdin=PASSWORD + "\r\n"),
                    lambda: self.good("people", "remove", "anna")):
            self.assertIn("HttpOnly; SameSite=Lax", anna.log_in("anna").headers["Set-Cookie"])
            kept = {"Cookie": anna.cookies["tapline_session"]}
            self.assertEqual(anna.get("/", kept).status, 200)
            end()
            self.assertEqual(anna.get("/", kept).status, 403)
        for words, kind in ((("add", "c"), "bad_password"), (("add", "a b", "--by-proxy"), "bad_account_name"),
                            (("add", "Boris", "--by-proxy"), "account_exists"), (("remove", "c"), "unknown_account")):
            self.assertEqual(self.verb("people", *words)[1]["error"]["kind"], kind)
        self.assertEqual(self.good("people", "list")["people"],
                         [{"name": "boris", "role": "see", "by_proxy": False, "server_user": ""}])

    def test_changing_ones_password_needs_the_current_one_and_ends_the_other_sessions(self):
        site = self.serve()
        self.assertEqual(site.get("/password").refusal, (403, "only_shows"))
        anna, boris = self.person(site, "anna", "see"), self.person(site, "boris", "see")
        site.log_in("anna")
        copied, new = {"Cookie": anna.cookies["tapline_session"]}, " <script>новый пароль "

        def change(**typed):
            fields = {"current": PASSWORD, "password": new, "repeated": new, **typed}
            return anna.submit("/password", "/password", **fields)

        for typed, refusal in (({"current": NASTY}, (403, "wrong_current_password")),
                               ({"repeated": "other"}, (403, "passwords_differ")),
                               ({"password": "short", "repeated": "short"}, (400, "bad_password"))):
            again = change(**typed)
            self.assertEqual((again.refusal, self.recorded()[0]), (refusal, ("anna", "/password", refusal[1])))
            self.assertNotIn("script", again.body)
        self.assertIn("is changed", anna.get(change(name="boris").headers["Location"]).text())
        self.assertEqual([site.get("/").status, anna.get("/", copied).status, boris.get("/").status], [403, 403, 200])
        self.assertEqual([site.log_in("anna").status, site.log_in("anna", new).status], [403, 303])
        self.assertNotRegex(str(self.good("people", "log")), "script|horse")

        self.sql(f"REVOKE UPDATE ON tapline.page_account FROM {PAGE_ROLE}")
        self.assertIn("grants --page-role", change(current=new).text())
        wait_until(lambda: change().status == 429, 120, "guessing is stopped", 0)

    def test_pours_are_charged_once_one_or_all_of_a_kind_that_the_person_saw(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        tap.pour(4, card_uid="nobody")
        tap.pour(2, tap_id=9)
        anna = self.person(self.serve("cache_s = 60"), "anna", "settle")
        self.assertIn("4 pours in quarantine", anna.get("/").text())
        form = {**anna.get("/pour?id=1").form(RESOLVE), "card": CARD, "volume": "500", "reason": "he said so"}
        preview = anna.post(RESOLVE, form)
        self.assertIn("Charged: 1 pour", anna.confirm(preview).text())
        self.assertEqual(self.recorded()[0], ("anna", RESOLVE, "done"))
        self.assertEqual([anna.confirm(preview).refusal, anna.post(RESOLVE, form).refusal], [(403, "decided")] * 2)
        decision, = self.good("quarantine", "show", "1")["decisions"]
        self.assertEqual((decision["who"], decision["reason"]), ("anna@page", "he said so"))
        self.assertIn("3 pours in quarantine", anna.get("/").text(), "an action ends the cache")

        self.assertIn("not charged: 3 pours", anna.submit(KIND, "/quarantine/retry", reason="x").text())
        self.assertEqual(self.recorded()[0], ("anna", "/quarantine/retry", "still_waiting"))
        self.assertEqual(["as the tap wrote it)" in anna.get(f"/pour?id={n}").text() for n in (1, 2)], [True, False])
        form = {**anna.get(KIND).form(RESOLVE), "card": CARD, "reason": "the house pays"}
        tap.pour(card_uid="came after she looked")
        self.assertEqual(anna.submit(KIND, RESOLVE, card=CARD, reason="x").refusal, (403, "mixed_pours"))
        self.assertIn("Charged: 3 pours", anna.confirm(anna.post(RESOLVE, form)).text())
        self.assertEqual(self.sql("SELECT (90000000 - balance)::text FROM guests"), [("11.25",)])
        preview = anna.submit("/pour?id=5", "/quarantine/dismiss", reason="x")
        self.assertIn("Dismissed: 1 pour", anna.confirm(preview, "/quarantine/dismiss").text())
        self.good("environment", "production")
        self.assertIsNone(anna.get("/pour?id=6").form("/quarantine/dismiss"))
        self.assertEqual(anna.post("/quarantine/dismiss", {**form, "id": 6}).refusal, (403, "production"))

        tap.pour(500, tap_id=9)
        page = anna.get("/quarantine?code=unknown_tap")
        self.assertEqual(anna.get(page.link("Next")).rows("waiting")[0]["Pour"], "№ 57")
        tried = []
        while form := page.form("/quarantine/retry"):
            page = anna.post("/quarantine/retry", {**form, "reason": "x"})
            tried.append(len(page.rows()))
        self.assertEqual(sum(tried), 501)
        self.assertLessEqual(max(tried), 500)

    def test_one_card_or_volume_does_not_stand_for_all_that_are_missing(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        tap.pour(2, card_uid="")
        tap.pour(2, volume_ml="")
        anna = self.person(self.serve(), "anna", "settle")
        for code, in self.sql("SELECT DISTINCT code FROM tapline.quarantine"):
            typed = {"volume": "500"} if code.startswith("volume") else {"card": CARD}
            answer = anna.submit(f"/quarantine?code={code}", RESOLVE, reason="x", **typed)
            self.assertEqual(self.sql("SELECT 1 FROM pours"), [], code)
            self.assertEqual(answer.refusal, (403, "mixed_pours"))
        preview = anna.submit("/pour?id=1", RESOLVE, card=CARD, reason="x")
        self.assertIn("Charged: 1 pour", anna.confirm(preview).text())

    def test_a_preview_names_who_would_pay_how_much_and_charges_nobody(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        tap.pour(2, tap_id=9)
        tap.pour(tap_id=9, card_uid="nobody")
        anna = self.person(self.serve(), "anna", "settle")
        stored = ("SELECT balance::text FROM guests UNION ALL SELECT current_volume_ml::text FROM kegs"
                  " UNION ALL SELECT code FROM tapline.quarantine UNION ALL SELECT 'pour' FROM pours"
                  " UNION ALL SELECT action FROM tapline.quarantine_decision ORDER BY 1")
        before = self.sql(stored)
        kind = "/quarantine?code=unknown_tap"
        hopeless = anna.submit(kind, RESOLVE, tap="7", reason="x")
        self.assertIn("No pour would be charged", hopeless.text())
        self.assertNotIn("shown", hopeless.form(RESOLVE))
        preview = anna.submit(kind, RESOLVE, tap="1", volume="500", reason=NASTY)
        (guest,), = self.sql("SELECT guest_id::text FROM guests")
        self.assertEqual([list(row.values())[1:5] for row in preview.rows()], [[CARD, guest, "500 ml", "4.50"]] * 2)
        self.assertIn("2 pours would be charged, with 9.00 in all.", preview.text())
        self.assertEqual((self.sql(stored), self.recorded()[0]), (before, ("anna", RESOLVE, "previewed")))
        anna.confirm(preview)
        self.assertEqual(self.sql("SELECT (90000000 - balance)::text FROM guests"), [("9.00",)])

    def test_a_confirmation_charges_only_what_its_preview_has_shown(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        for card in ("AA01", "AA02", "AA03"):
            tap.pour(card_uid=card)
        add = "INSERT INTO cards (card_uid, guest_id, status) VALUES (%s, md5('guest')::uuid, 'active')"
        self.sql(add, ("AA02",))
        anna = self.person(self.serve(), "anna", "settle")
        preview = anna.submit(KIND, RESOLVE, reason="x")
        self.assertIn("no card AA01 is known", preview.text())
        self.sql(add, ("AA01",))
        self.assertEqual([row["Pour"] for row in anna.confirm(preview).rows()], ["№ 2"])
        preview = anna.submit(KIND, RESOLVE, reason="x")
        self.sql("SET LOCAL session_replication_role = replica; UPDATE beverages SET sell_price_per_liter = 90")
        self.assertIn("has changed since you saw it", anna.confirm(preview).text())
        self.assertEqual(self.sql("SELECT (90000000 - balance)::text FROM guests"), [("2.25",)])

    def test_many_pours_are_previewed_and_charged_200_at_a_time(self):
        furnish(self.stage.cluster, 1)
        Sender(self.stage.central, "a").pour(201, tap_id=9)
        anna = self.person(self.serve(), "anna", "settle")
        page, shown = anna.submit("/quarantine?code=unknown_tap", RESOLVE, tap="1", reason="я" * 500), []
        while page.form(RESOLVE):
            if "Nothing has been charged yet" in page.text():
                shown.append(len(page.rows()))
            page = anna.confirm(page)
        self.assertLessEqual(max(shown), 200)
        self.assertEqual(self.sql("SELECT count(*) FROM pours"), [(201,)])

    def test_a_charged_pour_shows_its_receipt_apart_from_what_the_tap_wrote(self):
        furnish(self.stage.cluster, 1)
        Sender(self.stage.central, "a").pour(card_uid="nobody")
        anna = self.person(self.serve(), "anna", "settle")
        anna.confirm(anna.submit("/pour?id=1", RESOLVE, card=CARD, volume="2500", reason="x"))
        (guest, amount), = self.sql("SELECT guest_id::text, (90000000 - balance)::text FROM guests")
        facts = anna.get("/pour?id=1").facts()
        shown = ("Guest who paid (id)", "Charged volume", "Charged amount", "Card (as the tap wrote it)")
        self.assertEqual([facts[name] for name in shown], [guest, "2500 ml", amount, "nobody"])

    def test_the_result_names_the_card_volume_and_amount_of_each_charged_pour(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        tap.pour(card_uid="nobody")
        tap.pour(2, tap_id=9)
        anna = self.person(self.serve(), "anna", "settle")
        one = anna.confirm(anna.submit("/pour?id=1", RESOLVE, card=CARD, volume="2500", reason="x"))
        both = anna.confirm(anna.submit("/quarantine?code=unknown_tap", RESOLVE, tap="1", reason="x"))
        self.assertEqual([row["Remark"] for row in one.rows() + both.rows()],
                         [f"The guest with the card {CARD} pays {amount} for {ml} ml."
                          for ml, amount in ((2500, "22.50"), (250, "2.25"), (250, "2.25"))])

    def test_the_forms_for_a_kind_say_that_they_decide_on_all_of_its_pours(self):
        Sender(self.stage.central, "a").pour(3, card_uid="nobody")
        anna = self.person(self.serve(), "anna", "settle")
        (code,), = self.sql("SELECT DISTINCT code FROM tapline.quarantine")
        page = anna.get(f"/quarantine?code={code}")
        self.assertRegex(page.text("retry"), "^(Try charging all 3 pours again).*\\1$")
        self.assertRegex(page.text("resolve"), "^Charge all 3 pours")
        self.assertNotIn("Charge all", anna.get("/pour?id=1").text("resolve"))

    def test_the_locks_and_losses_of_a_change_are_told_in_the_language_of_the_reader(self):
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", "ALTER TABLE kegs ADD note text;",
                                                "ALTER TABLE kegs DROP note;"))
        self.is_backed_up()
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        self.good("change", "rehearse")
        review = self.serve().get("/change?id=c0001", {"Accept-Language": "de"}).text("review")
        self.assertRegex(review, "Datenbanktabellen lesen oder schreiben: kegs.*Beim Rückweg geht verloren")

    def test_warnings_come_from_the_parsed_revision_and_not_from_text_in_it(self):
        up = ("--tapline: allow data_loss: kegs is small\n"
              "ALTER TABLE kegs ADD note text DEFAULT '\n"
              "  meanwhile nobody can use guests\n-- tapline: allow nothing: at all\n';")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", up, "ALTER TABLE kegs DROP note;"))
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        review = self.serve().get("/change?id=c0001", {"Accept-Language": "de"}).text("review")
        self.assertIn("lesen oder schreiben: kegs", review)
        self.assertIn("lint was silenced: data_loss: kegs is small", review)
        self.assertEqual(review.count("lint was silenced"), 1)

    def test_a_token_warns_only_if_a_device_works_under_its_name(self):
        anna = self.person(self.serve(tls=self.make_authority()), "anna", "approve")
        for _ in range(2):
            shown = anna.submit("/enrol", "/enrol", name="bar-3")
            self.assertNotIn("exists already", shown.text())
        must("tapline-agent", ["enroll", self.central.url, "--state-dir", self.stage.path("state")],
             stdin=shown.text("token") + "\n")
        self.assertIn("A device named bar-3 exists already", anna.submit("/enrol", "/enrol", name="bar-3").text())

    def certificate(self, name, signer=None, days=2):
        """One file with the key and the certificate."""
        path = self.stage.path(f"{name}-{os.urandom(4).hex()}.pem")
        script = ('openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$1" -subj "/CN=$2" '
                  + ('| openssl x509 -req -CA "$3" -days "$4"' if signer else "-x509") + ' >>"$1"')
        subprocess.run(["sh", "-c", script, "sh", path, name, signer or "", str(days)], check=True, capture_output=True)
        return path

    def test_only_the_proxy_with_its_certificate_names_a_user_who_can_then_enrol_a_device(self):
        tls, authority = self.make_authority(), self.certificate("proxies")
        port = self.serve(f'cert = "{tls}/server.pem"\nkey = "{tls}/server.pem"\nproxy_ca = "{authority}"\n'
                          'proxy_name = "proxy"\nurl = "https://taps.invalid"', tls=tls).port

        def through(certificate, user="anna@example.org"):
            context = ssl.create_default_context(cafile=f"{tls}/ca.pem")
            if certificate:
                context.load_cert_chain(certificate)
            return Visitor(port, context, {"X-Forwarded-User": user})

        self.assertEqual(through(None, None).get("/").status, 403)
        self.good("people", "add", "anna@example.org", "--role", "approve", "--by-proxy")
        for wrong in (None, self.certificate("proxy"), self.certificate("other", authority),
                      self.certificate("proxy", authority, days=0)):
            self.assertEqual(through(wrong).get("/").refusal, (403, "proxy_not_trusted"))
        right = self.certificate("proxy", authority)
        self.assertEqual(through(right, "boris").get("/").refusal, (403, "no_account"))
        self.assertEqual(through(right, "boris").post("/logout", {}).refusal, (403, "no_account"))
        self.assertIn(("boris", "/logout", "no_account"), self.recorded())
        anna = through(right)
        self.assertEqual(anna.get("/", {"x-forwarded-user": "boris"}).refusal, (403, "proxy_not_trusted"))
        self.assertEqual(anna.submit("/enrol", "/enrol", name="bar-3").refusal, (403, "other_origin"))
        anna.origin = "https://taps.invalid"
        self.assertEqual(anna.log_in("anna@example.org", "").refusal, (403, "wrong_password"))
        self.assertEqual(anna.get("/password").refusal, (403, "no_password"))
        shown = anna.submit("/enrol", "/enrol", name="bar-3", taps="3, 4", bar="'><script>")
        self.assertNotIn("exists already", shown.text())
        token = shown.text("token")
        must("tapline-agent", ["enroll", self.central.url, "--state-dir", self.stage.path("state")], stdin=token + "\n")
        facts = anna.get("/device?name=bar-3").facts()
        self.assertEqual((facts["Access"], facts["May report for taps"]), ("enrolled", "3, 4"))
        self.assertEqual(anna.get("/devices").rows()[0]["Bar"], "'><script>")
        self.assertIn("'><script>", [option.get("value") for option in anna.get("/enrol").tree.iter("option")])
        self.assertEqual(self.recorded()[0], ("anna@example.org", "/enrol", "done"))
        self.assertEqual(anna.get("/device?name=bar-3").needs(), [])
        self.assertIn("A device named bar-3 exists already", anna.submit("/enrol", "/enrol", name="bar-3").text())
        self.sql("UPDATE tapline.controller SET status_at = now() - interval '31 minutes' WHERE name = 'bar-3'")
        self.assertEqual([kind for kind, _ in anna.get("/device?name=bar-3").needs()], ["unheard"])

        port = self.serve(f'cert = "{tls}/server.pem"\nkey = "{tls}/server.pem"').port
        self.assertEqual(through(right).get("/").refusal, (403, "proxy_not_trusted"))
        self.stage.verb("people", "add", "boris", stdin=PASSWORD)
        self.assertRegex(through(None, None).log_in("boris").headers["Set-Cookie"], "^__Host-.*; Secure$")

    def test_a_change_is_approved_on_the_page_read_by_every_central_and_its_restore_keeps_people(self):
        furnish(self.stage.cluster, 1)
        self.commit_with_snapshot(aaaa=MORE)
        self.settings(self.SETTINGS + f'page_role = "{PAGE_ROLE}"\n')
        self.is_backed_up()
        self.good("change", "plan", "--title", NASTY, "--dir", self.files, "--from", "yesterday")
        site, change = self.serve(), "/change?id=c0001"
        anna = self.person(site, "anna", "approve")
        author = self.person(site, os.environ.get("SUDO_USER") or getpass.getuser(), "approve")
        self.assertEqual(anna.submit(change, APPROVE, **{"as": "reviewer"}).refusal, (403, "not_rehearsed"))
        self.refused("not_rehearsed", "change", "approve", "--as", "reviewer")
        self.good("change", "rehearse")
        self.assertIn("<script>", dict(anna.get("/").needs())["change_rehearsed"])
        self.assertIn("<script>", anna.get("/").facts()["Next window"])
        self.assertRegex(anna.get(change).text("review"), "ms in the rehearsal.*CREATE TABLE more")
        self.assertEqual(author.submit(change, APPROVE, **{"as": "reviewer"}).refusal, (403, "own_review"))
        self.settings("")
        self.refused("own_review", "change", "approve", "--as", "reviewer")
        self.settings(self.SETTINGS + f'page_role = "{PAGE_ROLE}"\n')
        alias = self.person(site, "a.uthor@example.org", "approve", "--server-user", getpass.getuser().upper())
        self.assertEqual(alias.submit(change, APPROVE, **{"as": "reviewer"}).refusal, (403, "own_review"))
        self.assertEqual(anna.submit(change, APPROVE, plan="0").refusal, (403, "other_plan"))
        self.assertEqual(anna.submit(change, APPROVE, **{"as": "author"}).status, 404)
        self.assertEqual(anna.submit(change, APPROVE).status, 303)

        elsewhere = self.serve(changes="none")
        elsewhere.cookies = anna.cookies
        wait_until(lambda: "anna" in elsewhere.get(change).facts().values(), 60, "the copy has the approval")
        self.assertEqual(elsewhere.get(change).text("review"), anna.get(change).text("review"))
        wait_until(lambda: elsewhere.get(change).form(APPROVE), 60, "the other central has the record")
        self.assertIn("**approved** anna@page from 127.0.0.1", elsewhere.get("/change.md?id=c0001").body)
        self.assertEqual([elsewhere.submit(change, APPROVE).status for _ in range(2)], [303, 303])
        self.sql(f"REVOKE ALL ON kegs FROM {PAGE_ROLE}")
        self.assertEqual(self.run_it()[0], 0)
        self.good("audit", "verify")
        self.assertEqual(len(anna.get("/").rows("kegs")), 1, "the change has applied the grants")

        self.good("people", "remove", "anna")
        self.good("devices", "bar", "Cellar", "pi-1")
        boris, record = self.person(site, "boris", "see"), self.recorded()
        self.good("change", "recover", "--restore", "--confirm", WORD, "--spread", "0")
        self.assertEqual((self.recorded()[1:], anna.get("/").status), (record, 403))
        self.assertEqual(boris.log_in("boris").status, 303)
        self.assertEqual(boris.get("/devices").rows()[0]["Bar"], "Cellar")
        self.assertEqual(boris.get(change).facts()["State"], "rolled back")
        pathlib.Path(self.stage.path("changes/c0001/plan.sql")).write_text("SELECT 'harmless'")
        self.assertIn("change_broken", dict(boris.get("/").needs()))
        self.assertNotIn("harmless", boris.get(change).text())

    def test_a_rejection_ends_the_change_and_its_window_and_tells_the_author_why(self):
        self.commit_with_snapshot(aaaa=MORE)
        plan = ("change", "plan", "--title", "x", "--dir", self.files)
        self.good(*plan, "--from", "yesterday")
        anna, change = self.person(self.serve(), "anna", "approve"), "/change?id=c0001"
        window = "SELECT 1 FROM tapline.setting WHERE key = 'planned_window'"
        form = {**anna.get(change).form(REJECT), "comment": NASTY}
        for comment in (" ", "x" * 2001):
            self.assertEqual(anna.post(REJECT, {**form, "comment": comment}).refusal, (400, "bad_comment"))
            self.assertEqual(self.verb("change", "reject", "--comment", comment)[1]["error"]["kind"], "bad_comment")
        self.assertEqual(anna.post(REJECT, {**form, "plan": "0"}).refusal, (403, "other_plan"))
        self.assertTrue(self.sql(window))

        page = anna.get(anna.post(REJECT, form).headers["Location"])
        self.assertEqual((page.facts()["State"], page.form(REJECT), self.sql(window)), ("rejected", None, []))
        self.assertRegex(page.facts()["Rejected by"], "^anna: .*<script>alert")
        self.assertNotRegex(" ".join(page.facts().values()), "`|rehearsal")
        self.assertEqual(anna.post(REJECT, form).refusal, (403, "wrong_state"))
        self.refused("wrong_state", "change", "reject", "--comment", "again")
        self.assertEqual(anna.post(APPROVE, {**form, "as": "reviewer"}).refusal, (403, "wrong_state"))
        self.refused("wrong_state", "change", "approve", "--as", "reviewer")
        error = self.refused("wrong_state", "change", "run", "--confirm", WORD)
        self.assertIn("rejected by anna@page", error["message"])

        self.good(*plan)
        self.assertIn("c0001 had the same plan, and was rejected", anna.get("/change?id=c0002").text("review"))
        self.good("change", "reject", "--comment", "still no index")
        self.assertEqual(self.state()["rejection"]["comment"], "still no index")

    @needs_old_release
    def test_the_old_release_cannot_run_a_change_that_was_approved_and_then_rejected(self):
        self.more_is_approved()
        self.good("change", "reject", "--comment", "not before the weekend")
        with mock.patch.dict(os.environ, TAPLINE_BIN=OLD_BIN):
            error = self.refused("wrong_state", "change", "run", "--confirm", WORD)
            self.assertRegex(error["message"], "abandoned|rejected")
            self.good("audit", "verify")

    def test_no_way_back_from_the_revision_of_the_page_drops_people_unasked(self):
        self.good("downgrade", "t0008_rules")
        self.commit()
        self.sql("CREATE ROLE both_at_once LOGIN")
        self.settings(self.SETTINGS + 'page_role = "both_at_once"\ngateway_role = "both_at_once"\n')
        self.refused("role_in_use", "change", "plan", "--title", "x", "--dir", self.files)
        self.settings(self.SETTINGS + f'page_role = "{PAGE_ROLE}"\n')
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        anna = self.person(self.serve(), "anna", "see")
        recover = ("change", "recover", "--confirm", WORD, "--spread", "0")
        self.assertIn("accounts of the page", str(self.verb(*recover)[1]["error"]))
        self.refused("no_restore", *recover, "--restore")
        self.assertNotIn("hold", dict(anna.get("/").needs()))
        self.assertEqual(anna.get("/").status, 200)

    def test_changes_of_two_directories_with_the_same_id_are_both_shown(self):
        self.commit_with_snapshot(aaaa=MORE)
        self.good("change", "plan", "--title", "there", "--dir", self.files)
        os.rename(self.stage.path("changes"), self.stage.path("other"))
        self.sql("DROP DATABASE bar_tapline_changes WITH (FORCE)")  # as before records were shared
        time.sleep(1)  # they are told apart by the time of their plan
        self.good("change", "plan", "--title", "here", "--dir", self.files)
        self.serve(changes="other")
        site = self.serve()
        wait_until(lambda: len(self.sql("SELECT 1 FROM tapline.change_copy")) == 2, 60, "both are copied")
        page = site.get("/changes")
        self.assertEqual([row["Change"] for row in page.rows()], ["c0001 here", "c0001 there"])
        self.assertRegex(site.get(page.link("c0001 there")).text(), "^c0001 there.*This is a copy")

    @only_long("page_people.each_wrong_request_is_refused_recorded_and_changes_nothing")
    def test_behind_a_proxy_new_names_do_not_get_unlimited_hashing(self):
        site = self.serve('url = "https://taps.invalid"')
        site.origin = "https://taps.invalid"
        self.assertEqual([site.log_in(f"name{number}").status for number in range(61)], [403] * 60 + [429])

    @only_long("page_people.a_change_is_approved_on_the_page_read_by_every_central_and_its_restore_keeps_people")
    def test_sql_that_is_too_long_is_not_offered_for_approval_and_a_killed_run_needs_somebody(self):
        comment = "COMMENT ON TABLE kegs IS '" + "long line\n" * 27_000 + "';"
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", comment, "COMMENT ON TABLE kegs IS NULL;"))
        self.prepared()
        anna = self.person(self.serve(), "anna", "approve")
        self.assertIn("too long to show", anna.get("/change?id=c0001").text("approvals"))
        form = {**anna.get("/").form("/logout"), "id": "c0001", "as": "operator"}
        self.assertEqual(anna.post(APPROVE, form).refusal, (403, "clipped"))
        self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.started:1"})
        self.assertIn("failed-step.md", dict(anna.get("/").needs())["change_cut"])

    def test_a_rollback_needs_somebody_only_once_its_process_is_gone(self):
        self.commit_with_snapshot(aaaa=MORE)
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        back = ("change", "recover", "--restore", "--confirm", WORD)
        self.assertEqual(self.verb(*back, env={"TAPLINE_TEST_STOP_AT": "change.held"})[0], -9)
        site = self.serve()
        self.assertIn("change_cut", dict(site.get("/").needs()))
        with open(self.stage.path("changes/lock"), "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # as if its process were still alive
            self.assertFalse([kind for kind, _ in site.get("/").needs() if kind.startswith("change")])
            self.assertIn("being rolled back", site.get("/changes").text())
            self.assertNotRegex(site.get("/change?id=c0001").text(), "failed|didn't finish")


if __name__ == "__main__":
    unittest.main(verbosity=2)
