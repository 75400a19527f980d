"""The page in Chromium, which only ./test --long installs. Run by hand without TAPLINE_LONG, it leaves out axe-core,
two of the three languages, and the fleets of none and of 10,000.
TAPLINE_SCREENSHOTS=DIR keeps a picture of every page at 375 and 1,440 px."""
# ctest: busy only_long

import base64
import os
import pathlib
import subprocess
import unittest

try:
    from selenium import webdriver
    from selenium.webdriver.common.keys import Keys
except ImportError as missing:
    raise unittest.SkipTest("needs the packages in tests/e2e/packages.txt") from missing

from lab import wait_until
from lab.browser import start_browser
from lab.chain import CARD, Sender, add_guest, furnish, hand_card_over, plant_seven_problems
from lab.change_case import revision
from lab.long_run import LONG, only_long
from lab.page_case import NASTY, PAGE_ROLE, PASSWORD, PageCase, local_time
from lab.programs import ROOT
from lab.stopped_rollout import plant_stopped_rollout

LISTS = ("/", "/takings", "/pours", "/bars", "/kegs", "/devices", "/quarantine", "/changes")
DETAILS = ("/device?name=pi-3", "/quarantine?code=unknown_card", "/pour?id=1")
NOTE = revision("aaaa", "0001_m1_baseline", "ALTER TABLE kegs ADD note text;", "ALTER TABLE kegs DROP note;")
RUN_AXE = """;axe.run({preload: false}).then(found => arguments[0](
    found.violations.map(one => one.id + ': ' + one.nodes[0].html)))"""


class Browser(PageCase):
    @classmethod
    def setUpClass(cls):
        cls.browser = start_browser()
        cls.addClassCleanup(cls.browser.quit)
        cls.browser.set_script_timeout(300)
        if LONG:
            path = subprocess.check_output([f"{ROOT}/tests/support/page_tools", "axe"], text=True)
            cls.axe = pathlib.Path(path.strip()).read_text(encoding="utf-8")

    def open(self, site, target, language="en"):
        self.browser.get(f"{site.origin}{target}{'&' if '?' in target else '?'}still=1&lang={language}")

    def keep(self, name, command, arguments):
        if directory := os.environ.get("TAPLINE_SCREENSHOTS"):
            data = self.browser.execute_cdp_cmd(command, arguments)["data"]
            os.makedirs(directory, exist_ok=True)
            pathlib.Path(directory, name).write_bytes(base64.b64decode(data))

    def resize(self, width):
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                     {"width": width, "height": 700, "deviceScaleFactor": 1, "mobile": width < 500})

    def judge(self, name, scheme="light"):
        """The page that is open, on a phone and on a desk."""
        browser = self.browser
        browser.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
        unfold = "arguments[0].forEach(one => one.toggleAttribute(one.matches('div') ? 'hidden' : 'open'))"
        folded = browser.find_elements("css selector", "details:not([open]), :not(form) > div[hidden]")
        for width in (375, 1440):
            self.resize(width)
            self.keep(f"{name}-{width}.png", "Page.captureScreenshot", {"captureBeyondViewport": True})
            browser.execute_script(unfold, folded)
            self.assertLessEqual(browser.execute_script("return document.documentElement.scrollWidth"), width, name)
            if LONG:
                self.assertEqual(browser.execute_async_script(self.axe + RUN_AXE), [], f"{name} at {width} px")
            browser.execute_script(unfold, folded)
        self.assertEqual([line for line in browser.get_log("browser") if line["source"] != "network"], [], name)

    def tour(self, site, fleet, targets, language="en", scheme="light"):
        for target in targets:
            page = site.get(target)
            self.assertEqual(page.status, 200, target)
            self.assertFalse(page.headers["Refresh"] and "<details" in page.body, f"a refresh would fold {target}")
            self.open(site, target, language)
            self.judge(f"{fleet}-{language}-{target[1:].partition('=')[0].replace('?', '-') or 'overview'}", scheme)

    def keys(self, label, *typed):
        """Tabs to the control whose text begins so, and types there."""
        for _ in range(100):
            webdriver.ActionChains(self.browser).send_keys(Keys.TAB).perform()
            text, outline = self.browser.execute_script(
                "const e = document.activeElement;"
                "return [(e.labels?.[0] ?? e).innerText, getComputedStyle(e).outline]")
            if text.startswith(label):
                self.assertIn("solid", outline, "the focus is visible")
                webdriver.ActionChains(self.browser).send_keys(*typed).perform()
                return
        self.fail(f"the keyboard doesn't reach {label}")

    def arrive(self, title):
        ready = "return document.readyState == 'complete' && document.title.startsWith(arguments[0])"
        wait_until(lambda: self.browser.execute_script(ready, title), 60, f"the page {title}")

    def test_with_60_taps_every_page_fits_and_a_keyboard_suffices(self):
        furnish(self.stage.cluster, 60, 9000, days=24)
        self.commit_with_snapshot(aaaa=NOTE)
        self.is_backed_up()
        self.good("change", "plan", "--title", "A note for each keg", "--dir", self.files)
        self.good("change", "rehearse")
        self.sql("DELETE FROM tapline.backup")
        plant_seven_problems(self.stage)
        Sender(self.stage.central, "x" * 64).pour(card_uid=NASTY, volume_ml="much")
        anna = self.person(self.serve(tls=self.make_authority()), "anna", "approve")
        self.open(anna, "/quarantine")
        self.judge("login")
        self.keys("Name", "anna", Keys.TAB, PASSWORD, Keys.ENTER)
        self.arrive("Quarantine")
        self.keys("№", Keys.ENTER)
        self.arrive("Pour")
        self.keys("Charge", Keys.ENTER)
        self.keys("Another card", CARD)
        self.keys("Reason", "her new card")
        self.judge("form")
        self.keys("Show who would pay", Keys.ENTER)
        self.arrive("Check before charging")
        self.judge("preview")
        self.keys("Confirm and charge", Keys.ENTER)
        self.arrive("Result")
        self.judge("result")
        self.assertEqual(self.good("quarantine", "show", "1")["state"], "settled")

        self.open(anna, "/change?id=c0001")
        self.keys("Approve as reviewer", Keys.ENTER)
        wait_until(lambda: self.recorded()[0] == ("anna", "/change/approve", "done"), 60, "the approval")
        self.open(anna, "/enrol?name=pi-3")
        self.keys("Make a token", Keys.ENTER)
        self.arrive("Token")
        self.judge("token", "dark")
        picture = self.stage.path("token.png")
        self.browser.save_screenshot(picture)
        scanned = subprocess.check_output(["zbarimg", "-q", "--raw", "--nodbus", picture], text=True)
        self.assertEqual(scanned.strip(), self.browser.find_element("id", "token").text)

        every = (*LISTS, *DETAILS, "/change?id=c0001", "/enrol", "/record", "/password", "/takings?by=week&bar=Hafen",
                 "/?open=needs.arrival.hours.safety.yesterday")
        self.tour(anna, 60, every, "ru")
        if LONG:
            self.tour(anna, 60, every, "de", "dark")
            self.tour(anna, 60, every)
        self.open(anna, "/")
        self.keep("overview.pdf", "Page.printToPDF", {})
        self.resize(375)
        height = self.browser.execute_script("return document.documentElement.scrollHeight")
        self.assertLessEqual(height, 2 * 812, "the start page fits two screens of a phone")

    def test_a_keyboard_chooses_takings_rejects_a_change_and_changes_the_password(self):
        furnish(self.stage.cluster, 160, 4000, days=40)
        self.commit_with_snapshot(aaaa=NOTE)
        self.good("change", "plan", "--title", "A note for each keg", "--dir", self.files)
        anna = self.log_in("approve")
        self.open(anna, "/takings")
        self.judge("takings-many-bars", "dark")
        self.keys("Bar", "Hafen", Keys.TAB, "Month", Keys.TAB, Keys.ENTER)
        self.arrive("Takings: Hafen")
        self.assertTrue(self.browser.find_elements("id", "by_month"))
        for name, target in (("takings-error", "/takings?from=2020-02-01&until=2020-01-01"), ("error", "/nothing")):
            self.open(anna, target)
            self.judge(name)

        self.open(anna, "/change?id=c0001")
        self.keys("Reject this change", Keys.ENTER)
        self.judge("reject")
        self.keys("Comment", "Limit the length of the note.", Keys.ENTER)
        wait_until(lambda: "Rejected by" in self.browser.page_source, 60, "the rejection")
        self.judge("rejected")
        self.keys("Change password", Keys.ENTER)
        self.arrive("Change password")
        self.keys("Current", PASSWORD, Keys.TAB, "another password", Keys.TAB, "another password", Keys.ENTER)
        wait_until(lambda: "is changed" in self.browser.page_source, 60, "the new password")
        self.judge("password-changed")

    def test_a_refresh_keeps_what_is_open_and_the_scroll_position(self):
        furnish(self.stage.cluster, 4, 600)
        browser = self.browser
        self.resize(375)
        browser.get(self.serve().origin + "/?lang=en")
        for _ in range(2):
            browser.find_element("css selector", "a[aria-expanded=false]").click()
            self.arrive("Overview")
        state = "return [scrollY, document.querySelectorAll('a[aria-expanded=true]').length]"
        browser.execute_script("scrollTo(0, 123); window.stale = true")
        self.assertEqual(browser.execute_script(state), [123, 2])
        wait_until(lambda: not browser.execute_script("return window.stale"), 45, "the page refreshes itself", 1)
        wait_until(lambda: browser.execute_script(state) == [123, 2], 20, "the reader's place is back")

    def test_a_stopped_rollout_fits_in_every_language(self):
        furnish(self.stage.cluster, 4, 100)
        plant_stopped_rollout(self.stage)
        site = self.serve()
        for target, language in (("/", "en"), ("/rollout", "de"), ("/device?name=tap-failed", "ru")):
            self.tour(site, "rollout", [target], language)

    def test_five_new_devices_are_approved_and_a_rollout_resumes_and_pauses(self):
        furnish(self.stage.cluster, 4, 100)
        plant_stopped_rollout(self.stage)
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", "SELECT 1 / 0;", ""))
        self.verb("change", "apply", "--dir", self.files)
        anna = self.log_in("approve", page='cache_s = 0\ncurrency = "€"', tls=self.make_authority())
        for width in (375, 1440):
            self.enrol_from_image(*(f"new-{width}-{number}" for number in range(5)))
            self.tour(anna, "fleet", ("/approve", f"/device?name=new-{width}-0", "/rollout", "/?open=needs"))
            self.resize(width)
            for label, title in (("Approve", "Approve devices"), ("Approve 5 devices", "Devices"),
                                 ("Rollout", "Rollout")):
                self.keys(label, Keys.ENTER)
                self.arrive(title)
            for label, state in (("Resume", "running"), ("Pause", "paused")):
                self.keys(label, Keys.ENTER)
                wait_until(lambda text=f"rollout is {state}": text in self.browser.page_source, 60, state)
                self.arrive("Rollout")
        self.assertEqual(self.sql("SELECT count(*) FROM tapline.controller WHERE status_by = 'anna@page'"), [(10,)])
        self.open(anna, "/device?name=pi-1")
        self.keys("Revoke", Keys.ENTER)
        self.keys("Reason", " ", Keys.ENTER)
        wait_until(lambda: "bad_reason" in self.browser.page_source, 60, "the error")
        self.judge("fleet-refused")
        self.tour(anna, "fleet", ("/record", "/pours", "/change?id=c0001"))

    def log_in(self, role="settle", **options):
        """Returns a visitor with the same account as the browser, which may see guests' names."""
        self.good("grants", "--page-role", PAGE_ROLE, "--guest-names")
        anna = self.person(self.serve(**options), "anna", role)
        self.open(anna, "/")
        self.keys("Name", "anna", Keys.TAB, PASSWORD, Keys.ENTER)
        self.arrive("Overview")
        return anna

    def test_five_steps_lead_from_a_card_and_last_friday_to_the_refund(self):
        furnish(self.stage.cluster, 4, 600, days=14)
        add_guest(self.stage.cluster, "Boris", "Berg", "8C5EFC0C")
        tap = Sender(self.stage.central, "north-2")
        for hour, ml in ((19, 500), (21, 9600), (22, 300)):
            tap.pour(card_uid="8C5EFC0C", tap_id=2, volume_ml=ml, at=local_time("last friday", hour))
        anna = self.log_in()
        balance = "SELECT balance::text FROM guests WHERE first_name = 'Boris'"
        self.browser.execute_cdp_cmd("Page.resetNavigationHistory", {})  # It holds only 50 pages.
        pages_before = self.browser.execute_cdp_cmd("Page.getNavigationHistory", {})["currentIndex"]

        self.keys("Pours", Keys.ENTER)
        self.arrive("Pours")
        self.keys("Card", "8c 5e fc 0c", Keys.TAB, "last Friday", Keys.ENTER)
        wait_until(lambda: len(self.browser.find_elements("css selector", "tbody tr")) == 3, 60, "his three pours")
        self.arrive("Pours")
        self.judge("refund-found")
        self.browser.find_element("xpath", "//tr[contains(., '86.40')]//a").click()
        self.arrive("Charged pour")
        self.judge("refund-charge")
        self.keys("Reason", "the flow meter counted air", Keys.ENTER)
        self.arrive("Check before correcting")
        self.judge("refund-effect")
        self.assertEqual(self.sql(balance), [("6.40",)])
        self.keys("Confirm and refund", Keys.ENTER)
        self.arrive("Charged pour")

        history = self.browser.execute_cdp_cmd("Page.getNavigationHistory", {})
        self.assertEqual(history["currentIndex"] - pages_before, 5)
        self.assertEqual(self.sql(balance), [("92.80",)])
        self.assertIn("Refunded: 86.40", self.browser.find_element("id", "state").text)
        self.tour(anna, "refund", ("/charge?id=north-2-2", "/pours?guest=berg"), "ru")

    def test_candidates_flags_and_gaps_fit_and_a_keyboard_suffices(self):
        furnish(self.stage.cluster, 2)
        boris = add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        add_guest(self.stage.cluster, "Clara", "Berg", "CC01")
        hand_card_over(self.stage.cluster, boris)
        tap = Sender(self.stage.central, "north-2")
        tap.pour()
        tap.report_lost_pours(2)
        tap.pour(2, card_uid="BB01", volume_ml=6000)
        self.sql("UPDATE tapline.controller SET clock_offset_ms = 9e6 WHERE name = 'north-2'")
        anna = self.log_in()
        pages = ("/", "/pour?id=1", "/pours?show=unseen", "/charge?id=north-2-3", "/gap?id=1", "/device?name=north-2")
        self.tour(anna, "doubt", pages, "de", "dark")
        self.open(anna, "/charge?id=north-2-3")
        self.keys("Change the guest", Keys.ENTER)
        self.keys("Another guest", "berg")
        self.judge("doubt-amend")
        self.keys("Reason", "she had borrowed his card", Keys.ENTER)
        self.arrive("Choose the guest")
        self.keys("Berg Boris", Keys.DOWN)
        self.judge("doubt-guests")
        self.keys("Show who would pay", Keys.ENTER)
        self.arrive("Check before correcting")
        self.assertIn("Berg Clara pays 54.00", self.browser.find_element("id", "effect").text)

    @only_long("page.an_outage_of_the_whole_fleet_gives_short_lists_that_lead_to_the_rest")
    def test_with_no_taps_and_with_10000_every_page_fits(self):
        site = self.serve()
        self.tour(site, 0, LISTS)
        furnish(self.stage.cluster, 10_000, 25_000)
        plant_seven_problems(self.stage)
        self.sql("UPDATE tapline.journal SET free_bytes = 70 << 20 WHERE controller LIKE '%7'")
        self.tour(site, 10_000, LISTS + DETAILS)
        self.assertLess(len(site.get("/", {"Accept-Language": "ru"}).body.encode()), 200_000)


if __name__ == "__main__":
    unittest.main(verbosity=2)
