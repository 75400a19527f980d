"""What the page shows, compared with the verbs that tell the same."""

import csv
import datetime
import io
import unittest
import urllib.parse

from lab import wait_until
from lab.chain import Sender, furnish, plant_seven_problems
from lab.long_run import only_long
from lab.page_case import NASTY, PAGE_ROLE, ZONE, PageCase, local_time
from lab.programs import Central
from lab.waiting import free_port


def litres(ml):
    return f"{(ml + 5) // 10 / 100:.2f} L"


def ago(**span):
    return datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(**span)


class Overview(PageCase):
    def test_seven_planted_problems_are_named_gravest_first_each_with_what_helps(self):
        furnish(self.stage.cluster, 60, 3000)
        self.good("backup", "mark-verified", self.good("backup", "begin")["backup"])
        site = self.serve()
        self.assertRegex(site.get("/").text("needs"), "No problem was found.*Not checked: .*devices' own.*accepted")
        self.sql("DELETE FROM tapline.backup")
        plant_seven_problems(self.stage)
        needs = site.get("/").needs()
        expected = {
            "silent": "pi-3 is silent. Critical Old Town.*20 h ago.*tapline-agent doctor",
            "fork": "pi-44.*Critical Невский.*5 h ago.*tapline-central devices forks",
            "quarantine": "3 pours in quarantine: The guest's card is not known.*Add the card",
            "backup": "Warning.*3 days ago.*tapline-central backup take",
            "keg_empty": "Tap 12 is empty.*Old Town.*Change the keg",
            "room": "pi-25.*80 MiB.*Hafen.*never delete a journal",
            "certificate": "pi-7 has not renewed.*tapline-agent doctor",
        }
        self.assertEqual([kind for kind, _ in needs], list(expected))
        for kind, line in needs:
            self.assertRegex(line, expected[kind])
        self.assertEqual(site.get("/device?name=pi-3").needs(), needs[:1])
        self.sql("UPDATE tapline.journal SET depth = 17, max_seq = 3010 WHERE controller = 'pi-3'")
        page = site.get("/")
        self.assertIn("Critical: 3 Warning: 4", page.text("needs"))
        self.assertEqual(page.text("headline-online"), "Devices online 60 / 61 Offline: 1")
        self.assertEqual(page.text("headline-waiting"), "Pours waiting 13 In quarantine: 3", "7 of 17 have arrived")
        worst = site.get("/bars").rows("devices")[0]
        self.assertEqual((worst["Bar"], worst["Problems"]), ("Old Town", "3"))
        self.assertRegex(worst["Which"], "^pi-3: silent.*pi-7: certificate.*Tap 12: keg empty$")
        self.assertEqual([one["controller"] for one in self.good("devices")["silent"]], ["pi-3"])

        self.assertIn("pi-3 не выходит на связь", site.get("/", {"Accept-Language": "uk, ru-RU;q=0.8"}).text())
        self.assertEqual(site.get(site.get("/kegs?from=50").link("Deutsch")).headers["Location"], "/kegs?from=50")
        self.assertIn("pi-3 meldet sich nicht", site.get("/", {"Accept-Language": "ru"}).text())

    def test_each_figure_equals_that_of_its_verb(self):
        furnish(self.stage.cluster, 60, 3000)
        Sender(self.stage.central, "late").pour(2, card_uid="nobody")
        self.good("devices", "bar", "Old Town", "late")
        self.sql("UPDATE tapline.quarantine SET created_at = now() - interval '1 day';"
                 "UPDATE pours SET volume_ml = 10, amount_charged = 1 WHERE client_tx_id = '2000';"
                 # Poured yesterday by a clock that nobody checked, and settled today.
                 "UPDATE tapline.receipt SET time_quality = 'unknown', corrected_at = NULL, settled_at = now()"
                 " WHERE seq = 1990;"
                 "UPDATE tapline.journal SET free_bytes = 80 << 20, depth = 17 WHERE controller = 'pi-25'")
        site = self.serve()
        page = site.get("/")
        exported = {row["bar"]: row for row in csv.DictReader(io.StringIO(site.get("/yesterday.csv").body[1:]))}
        day = self.sql("SELECT ((now() AT TIME ZONE %s)::date - 1)::text", (ZONE,))[0][0]
        taps = self.verb("reconcile", "--day", day, "--zone", ZONE)[1]["taps"]
        shown = {row["Bar"]: row for row in page.rows("yesterday")}
        for bar, own in (("Old Town", taps[:20]), ("Hafen", taps[20:40]), ("Невский", taps[40:]), ("All bars", taps)):
            drawn = sum(tap["receipts"]["volume_ml"] for tap in own)
            poured = drawn + sum(tap["waiting_ml"] for tap in own)
            charged, cents = (sum(tap[key] for tap in own) for key in ("volume_ml", "amount_cents"))
            self.assertEqual(list(shown[bar].values())[1:6], [litres(poured), litres(charged), f"{cents / 100:.2f}",
                                                              litres(drawn), litres(poured - charged)])
            if bar != "All bars":
                figures = [day, bar, poured, charged, cents, drawn, poured - charged]
                self.assertEqual(list(exported[bar].values()), list(map(str, figures)))
        self.assertEqual(shown["All bars"]["Remark"], "In quarantine: 0.50 L. 1 pour was edited later.")
        self.assertLessEqual({"altered", "stuck"}, set(dict(page.needs())))

        listed = self.verb("reconcile", "--keg", "all", "--limit", "60")[1]["kegs"]["listed"]
        left = {keg["id"]: keg["actual"] for keg in listed}
        kegs = {name: litres(left[keg]) for name, keg in self.sql("SELECT display_name, keg_id::text FROM taps")}
        first = site.get("/kegs")
        self.assertEqual({row["Tap"]: row["Left"] for row in first.rows() + site.get(first.link("Next")).rows()}, kegs)
        self.assertEqual([sum(int(row["later"]) for row in page.rows("arrival"))], list(self.sql(
            "SELECT count(*) FROM tapline.receipt WHERE settled_at - corrected_at >= '1 hour'")[0]))
        self.assertEqual([row["Pour"] for row in site.get("/quarantine").rows("waiting")],
                         [f"№ {one['id']}" for one in self.good("quarantine", "list")["quarantine"]])
        self.sql("UPDATE tapline.journal j SET max_seq = c.cursor + 9 FROM tapline.cursor c"
                 " WHERE c.journal_id = j.journal_id AND controller = 'pi-25'")
        line, = (one for one in self.good("devices")["fleet"] if one["controller"] == "pi-25")
        facts = site.get("/device?name=pi-25").facts()
        self.assertEqual([facts["Pours waiting when last heard"], facts["Can keep pours for"], facts["tapline-agent"]],
                         [str(line["waiting"]), f"{line['buffer_s'] // 86400} days", line["agent_version"]])

        self.good("quarantine", "dismiss", "1", "--reason", "a test pour")
        self.assertIn("In quarantine: 0.25 L", site.get("/").text("yesterday"))

        self.good("hold", "open", "--reason", "new disks", "--for", "20m")
        needs = dict(site.get("/").needs())
        self.assertIn("new disks", needs["hold"])
        self.assertNotIn("stuck", needs, "pours are meant to wait during a hold")

    def test_a_device_that_was_enrolled_and_never_reported_needs_somebody(self):
        self.sql("INSERT INTO tapline.controller (name, status) VALUES ('new', 'enrolled'), ('invited', 'pending')")
        site = self.serve()
        needs = site.get("/").needs()
        self.assertEqual([kind for kind, _ in needs], ["unheard", "backup"])
        self.assertRegex(needs[0][1], "^new is enrolled, but has not reported yet.*tapline-agent doctor")
        Sender(self.stage.central, "new")
        self.assertEqual(site.get("/device?name=new").needs(), [])

    def test_of_many_full_cards_and_old_certificates_the_most_urgent_are_shown(self):
        furnish(self.stage.cluster, 7)
        self.sql("UPDATE tapline.journal SET free_bytes = CASE controller WHEN 'pi-7' THEN 5 ELSE 250 END << 20;"
                 "UPDATE tapline.certificate SET created_at = now() - interval '170 days',"
                 " not_after = now() + make_interval(days => CASE controller WHEN 'pi-6' THEN 1 ELSE 20 END)")
        first = dict(reversed(self.serve().get("/").needs()))
        self.assertIn("pi-7 is nearly full: 5 MiB", first["room"])
        self.assertIn("pi-6 has not renewed", first["certificate"])

    def test_devices_whose_pours_do_not_arrive_come_first_and_each_trouble_has_its_list(self):
        furnish(self.stage.cluster, 60)
        plant_seven_problems(self.stage)
        self.sql("UPDATE tapline.journal SET free_bytes = 20 << 20 WHERE controller = 'pi-9'")
        site = self.serve()
        page = site.get("/devices")
        self.assertEqual([row["Device"] for row in page.rows()[:6]], ["pi-44", "pi-3", "pi-9", "pi-25", "pi-7", "pi-1"])
        self.assertEqual([row["Device"] for row in site.get(page.link("SD card")).rows()], ["pi-9", "pi-25"])
        self.assertIsNone(page.link("waits to be admitted"))
        rest = (page.rows() + site.get(page.link("Next")).rows())[5:-1]
        self.assertEqual({row["State"] for row in rest}, {"online"})
        self.assertEqual([(row["Device"], row["Agent version"], row["Revision"]) for row in rest],
                         [(f"pi-{n}", "0.1.0", "standard") for n in range(1, 61) if n not in (44, 3, 9, 25, 7)])
        self.assertEqual([one["controller"] for one in self.good("devices")["fleet"][:3]], ["pi-1", "pi-2", "pi-3"])
        self.assertRegex(site.get("/bars").rows("devices")[0]["Which"], "^pi-3.*pi-9.*pi-7: [^;]*; its last day is 2")

    def test_a_fresh_keg_is_forecast_at_its_pace_since_it_was_tapped(self):
        furnish(self.stage.cluster, 1)
        self.sql("UPDATE kegs SET current_volume_ml = 30000; UPDATE taps SET keg_id = NULL;"
                 "UPDATE taps SET keg_id = (SELECT keg_id FROM kegs);"
                 "UPDATE tapline.tap_keg_history SET changed_at = changed_at - interval '2 hours', visible_at = NULL")
        Sender(self.stage.central, "a").pour(40, volume_ml=500)
        site = self.serve()
        page = site.get("/")
        self.assertRegex(page.rows("kegs")[0]["Estimate"], "^empty in ≈ 6. min$")
        self.assertIn("keg_low", dict(page.needs()))
        self.sql("UPDATE kegs SET current_volume_ml = 30000")
        self.assertNotIn("keg_low", dict(site.get("/").needs()), "three busy hours are no reason to warn")

    def test_a_rush_shortens_the_estimate_and_the_gauge_shows_the_share_that_is_left(self):
        furnish(self.stage.cluster, 4)
        self.sql("UPDATE kegs SET initial_volume_ml = 30000, current_volume_ml = 30000")
        device = Sender(self.stage.central, "a")
        for tap, minutes, count in (3, 200, 12), (1, 110, 23), (1, 55, 23), (2, 55, 12), (4, 1, 1):
            device.pour(count, tap_id=tap, volume_ml=500, at=ago(minutes=minutes))
        site = self.serve()
        page = site.get("/")
        self.assertRegex("; ".join(row["Estimate"] for row in page.rows("kegs")).replace("empty in ≈ ", ""),
                         "^3. min; 3 h; 4 days; 59 days$")
        low, = (line for kind, line in page.needs() if kind == "keg_low")
        self.assertRegex(low, "Tap 1.*lasts about 3. min")
        gauge = ".//*[@class='gauge']//rect"
        self.assertEqual(page.tree.find(gauge).get("width"), "23%")
        self.sql(f"REVOKE SELECT (initial_volume_ml) ON kegs FROM {PAGE_ROLE}")
        self.assertEqual(site.get("/kegs").tree.find(gauge).get("width"), "14%", "older grants: 7 of 50 litres")

    def test_today_and_yesterday_follow_the_day_of_the_bar_where_the_beer_was_poured(self):
        furnish(self.stage.cluster, 1)
        midnight = local_time("yesterday", 0)
        for bar, hours in ("Club", "daily 20:00-05:00"), ("Cafe", "daily 09:00-18:00"):
            device = Sender(self.stage.central, bar)
            self.good("bars", "set", bar, "--time-zone", ZONE, "--hours", hours, "--device", bar)
            for hour, ml in (2, 4000), (22, 1000), (26, 2000), (30, 500):
                device.pour(volume_ml=ml, at=midnight + datetime.timedelta(hours=hour))
        self.good("devices", "bar", "Cafe", "Club")
        self.good("devices", "bar", "Club", "pi-1")
        self.good("pours", "void", "Cafe-4", "--reason", "foam", "--yes")
        page = self.serve().get("/")
        self.assertEqual({row["Bar"]: (row["Today"], row["Yesterday"]) for row in page.rows("bars")},
                         {"Club": ("4.50", "27.00"), "Cafe": ("18.00", "45.00")})
        self.assertEqual(page.text("headline-volume"), "Sold today 2.50 L Yesterday: 8.00 L")
        self.assertEqual(page.text("headline-money"), "Takings today 22.50 Yesterday: 72.00")

    def test_a_keg_that_was_left_empty_for_days_counts_for_the_bar_whose_device_has_its_tap(self):
        furnish(self.stage.cluster, 2)
        self.sql("UPDATE kegs SET current_volume_ml = 0; DELETE FROM tapline.controller_tap;"
                 "INSERT INTO tapline.controller_tap (controller, tap_id) VALUES ('pi-2', 2)")
        site = self.serve()
        page = site.get("/")
        self.assertEqual({row["Tap"]: row["Bar"] for row in page.rows("kegs")}, {"Tap 1": "", "Tap 2": "Old Town"})
        self.assertEqual(site.get("/bars").rows("devices")[0]["Which"], "Tap 2: keg empty")

    def test_empty_and_low_kegs_are_counted_beyond_those_that_are_listed(self):
        furnish(self.stage.cluster, 300, 3_000, days=1)
        site = self.serve()
        for left_ml, kind in (0, "keg_empty"), (10, "keg_low"):
            self.sql("UPDATE kegs SET current_volume_ml = %s", (left_ml,))
            self.assertIn("More of this kind: 295", dict(site.get("/").needs())[kind])

    def test_each_bar_says_how_long_its_silent_devices_can_keep_pours(self):
        furnish(self.stage.cluster, 240, 2_400)
        self.sql("UPDATE tapline.controller SET last_seen = now() - interval '1 hour';"
                 "UPDATE tapline.journal SET reported_at = now() - interval '1 hour';"
                 "UPDATE tapline.cursor SET updated_at = now() - interval '1 hour'")
        bars = [row["Which"] for row in self.serve().get("/bars").rows("devices")]
        self.assertEqual([line.count("has room for") for line in bars], [3] * 12, bars)

    def test_a_waiting_pour_shows_the_time_that_the_list_has_for_it(self):
        Sender(self.stage.central, "a").pour(2, card_uid="DEADBEEF")
        self.sql("UPDATE tapline.quarantine SET corrected_at = now() - make_interval(days => seq::int)")
        site = self.serve()
        listed = [row["Poured at"] for row in site.get("/quarantine?code=unknown_card").rows() if "Poured at" in row]
        self.assertEqual([site.get(f"/pour?id={number}").facts()["Poured at"] for number in (1, 2)], listed)

    def test_an_outage_of_the_whole_fleet_gives_short_lists_that_lead_to_the_rest(self):
        furnish(self.stage.cluster, 1001)
        self.sql("UPDATE tapline.controller SET last_seen = now() - interval '2 days';"
                 "UPDATE tapline.cursor SET updated_at = now() - interval '2 days'")
        site = self.serve("cache_s = 60")
        page = site.get("/")
        self.assertEqual([kind for kind, _ in page.needs()], ["silent"] * 5 + ["backup"])
        self.assertEqual([len(page.rows(part)) for part in ("bars", "kegs", "yesterday")], [10, 4, 11])
        self.assertIn("1001 devices may still send more", page.text("yesterday"))
        self.assertIn("Old Town (pours may still be on pi-1, ", site.get("/yesterday.csv").body)
        self.assertIn("1 to 50 of 1001", site.get(page.link("More of this kind: 996")).text())
        self.assertEqual(len(site.get("/bars?from=50").rows("devices")), 1)
        self.assertEqual(len(site.get("/devices?bar=Hafen").rows()), 20)
        self.assertEqual([row["Device"] for row in site.get("/devices?find=pi-1001+").rows()], ["pi-1001"])
        self.assertIn("1 to 50 of 200", site.get("/kegs").text())
        self.assertEqual((page.headers["Refresh"], site.get(page.link("Stop")).headers["Refresh"]),
                         ("30; url=/", None))
        self.sql("UPDATE tapline.controller SET last_seen = now()")
        self.assertEqual(site.get("/").body, page.body, "one reading serves everybody")

    def test_the_search_ignores_case_and_the_list_of_a_bar_names_it(self):
        furnish(self.stage.cluster, 60)
        self.good("devices", "bar", "Ёрш Öl", "pi-1")
        site = self.serve()
        for typed, found in (("hafen", 20), ("невский", 20), ("НЕВСКИЙ", 20), ("ёрш öl", 1), ("PI-60", 1), ("ж", 0)):
            self.assertEqual(len(site.get("/devices?find=" + urllib.parse.quote(typed)).rows()), found, typed)
        self.assertRegex(site.get("/devices?bar=Hafen").text(), "^Devices: Hafen")

    def test_what_people_typed_stays_text(self):
        furnish(self.stage.cluster, 2, 30)
        Sender(self.stage.central, "odd").pour(2, card_uid=NASTY)
        self.sql("UPDATE taps SET display_name = %(x)s WHERE tap_id = 1; UPDATE beverages SET name = %(x)s || name;"
                 "UPDATE guests SET last_name = %(x)s; UPDATE kegs SET current_volume_ml = 0;"
                 "UPDATE tapline.controller SET bar = %(x)s, agent_version = %(x)s;"
                 "UPDATE tapline.former_bar SET bar = %(x)s", {"x": NASTY})
        anna = self.person(self.serve(), "anna", "approve")
        anna.submit("/pour?id=1", "/quarantine/retry", reason=NASTY)
        self.good("hold", "open", "--reason", NASTY, "--for", "20m")
        for target in ("/", "/bars", "/kegs", "/devices", "/device?name=odd", "/quarantine", "/pour?id=1", "/record",
                       anna.get("/bars").link("=cmd")):
            page = anna.get(target)
            self.assertIn("<script>alert(1)</script>{}", page.text(), target)
            self.assertIsNone(page.tree.find(".//script"), target)
            self.assertIn("default-src 'none'", page.headers["Content-Security-Policy"])
        self.assertEqual(list(csv.reader(io.StringIO(anna.get("/yesterday.csv").body)))[1][1], "'" + NASTY)
        self.assertIsNone(anna.get("/?lang=%0d%0aX:y&a=%0d%0aX:y").headers["X"])
        for target, refusal in (("/device?name=%00", (400, "bad_form")), ("/pour?id=x", (400, "bad_number")),
                                ("/pour?id=99", (404, "not_in_quarantine")), ("/device", (404, "not_found")),
                                ("/change?id=../x", (404, "not_found")), ("//x.invalid?lang=de", (404, "not_found"))):
            self.assertEqual(anna.get(target).refusal, refusal, target)

    def test_what_cannot_be_read_is_said_and_comes_back_by_itself(self):
        furnish(self.stage.cluster, 2, 30)
        site = self.serve()
        migration = self.stage.cluster.connect()
        migration.cursor().execute("BEGIN; LOCK kegs")
        page = site.get("/")
        self.assertIn("“Kegs” could not be read", dict(page.needs())["unread"])
        self.assertIn("could not be read", page.text("kegs"))
        self.assertEqual(len(page.rows("yesterday")), 1)
        migration.cursor().execute("LOCK tapline.controller")
        self.assertIn("could not be read", site.get("/").text("bars"))
        self.assertIn("? This part could not be read", site.get("/").text("headline-online"))
        migration.close()
        self.stage.cluster.halt()
        page = site.get("/")
        self.assertEqual((page.refusal, page.headers["Refresh"]), ((503, "connect_failed"), "30; url=/"))
        self.stage.cluster.start()
        self.assertEqual(len(site.get("/").rows("kegs")), 2)
        self.sql("ALTER TABLE pours ADD till int NOT NULL DEFAULT 0; ALTER TABLE pours ALTER till DROP DEFAULT")
        self.assertIn("pours.till", dict(site.get("/").needs())["no_rules"])

    def test_a_large_fleet_is_read_by_two_sessions_and_by_one_if_the_role_may_have_no_more(self):
        furnish(self.stage.cluster, 1_000, 3_000)
        site = self.serve()
        sessions = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{PAGE_ROLE}'"
        wait_until(lambda: self.sql(sessions) == [(2,)], 30, "reader and actor connect before anybody looks")
        self.sql(f"ALTER ROLE {PAGE_ROLE} CONNECTION LIMIT 2")
        site.get("/")
        by_one = site.get("/")
        self.assertNotIn("unread", dict(by_one.needs()))
        self.assertTrue(by_one.rows("yesterday"))
        self.sql(f"ALTER ROLE {PAGE_ROLE} CONNECTION LIMIT 3")
        self.assertEqual(site.get("/").rows("yesterday"), by_one.rows("yesterday"))
        self.assertEqual(self.sql(sessions), [(3,)])
        migration = self.stage.cluster.connect()
        self.addCleanup(migration.close)
        migration.cursor().execute("BEGIN; LOCK pours")
        self.assertIn("could not be read", site.get("/").text("yesterday"))

    def test_a_full_queue_turns_visitors_away_while_pours_are_settled(self):
        furnish(self.stage.cluster, 1)
        site = self.serve()
        blocker = self.stage.cluster.connect()
        blocker.cursor().execute("BEGIN; LOCK tapline.page_account")
        # One is worked on and 32 wait. The 65th connection of an address isn't even read.
        asked = [site.send("POST", "/logout") for _ in range(64)]
        turned_away = site.get("/page.css")
        self.assertEqual((turned_away.status, turned_away.headers["Content-Security-Policy"]), (503, None))
        Sender(self.central, "busy").pour()
        blocker.close()
        answers = [site.receive(one).refusal for one in asked]
        self.assertIn((503, "busy"), answers)
        self.assertNotIn((503, "busy"), answers[:20])
        self.assertEqual(self.stage.settled(), 1)
        self.assertEqual([site.post("/login", {"a": "x" * size}).status for size in (8190, 8191)], [403, 413])

    def settles_without_its_page(self, url, cause):
        self.settings(f'[page]\nlisten = "127.0.0.1:{free_port()}"\n')
        central = Central(self.stage.directory, url, name=cause, config=self.config)
        self.addCleanup(central.stop)
        before = self.stage.settled()
        Sender(central.start().wait_ready(), cause.replace("_", "-")).pour()
        wait_until(lambda: self.stage.settled() == before + 1, 30, "the pour is settled")
        self.assertIn(f"the page is off, and central keeps trying ({cause})", central.log_tail())
        self.assertEqual(central.stop(), 0)

    def test_wrong_settings_are_refused_but_settling_does_not_need_the_rights_of_the_page(self):
        furnish(self.stage.cluster, 1)
        serve = ("serve", "--listen", f"127.0.0.1:{free_port()}", "--page", f"127.0.0.1:{free_port()}")
        self.refused("page_beyond_loopback", *serve[:-1], "0.0.0.0:1")
        self.settles_without_its_page(self.stage.as_gateway_role(), "missing_grants")
        self.refused("role_in_use", "grants", "--gateway-role", PAGE_ROLE)
        for line, kind in (('zone = "UTC+1"', "bad_zone"), ('proxy_ca = "x"', "config"), ('url = "a/b"', "config"),
                           ('cert = "none"\nkey = "none"', "tls_files")):
            self.settings(f"[page]\n{line}\n")
            self.assertEqual(self.verb(*serve)[1]["error"]["kind"], kind)
            if kind != "tls_files":
                self.assertEqual(self.verb(*serve, "--check")[1]["error"]["kind"], kind)
        self.settings("")
        self.assertEqual(self.verb("devices", "bar", "X", "pi-1", "pi-2")[1]["error"]["kind"], "unknown_controller")
        self.assertEqual(self.verb("devices", "bar", "x" * 101, "pi-1")[1]["error"]["kind"], "bad_bar_name")
        self.assertEqual(self.sql("SELECT bar FROM tapline.controller WHERE name = 'pi-1'"), [("Old Town",)])

    @only_long("page.what_cannot_be_read_is_said_and_comes_back_by_itself")
    def test_more_rows_than_the_page_reads_are_never_shown_as_a_smaller_figure(self):
        Sender(self.stage.central, "many").pour()
        site = self.serve()
        for devices, pours, unread in (((2, 100_000), (1, 20_000), 0), ((0, 0), (0, 0), 2)):
            self.sql("INSERT INTO tapline.controller (name, status) SELECT generate_series(%s, %s), 'pending'", devices)
            self.sql("INSERT INTO tapline.quarantine (journal_id, epoch, seq, row_hash, revision, raw, code, detail,"
                     " time_quality, created_at) SELECT journal_id, 1, i, i::text::bytea, revision, raw, code, '',"
                     " 'unknown', now() - interval '1 day' FROM tapline.quarantine, generate_series(%s, %s) i"
                     " WHERE quarantine_id = 1; ANALYZE", pours)
            self.assertEqual(site.get("/").text("needs").count("more than"), unread)
        self.assertEqual(site.get("/yesterday.csv").refusal, (503, "unread"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
