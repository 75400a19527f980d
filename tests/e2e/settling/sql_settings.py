"""Rules, triggers, defaults and changes see the database's own settings (docs/reference/sql-settings.md)."""
# ctest: busy pg18

import datetime
import json
import pathlib
import re
import shutil
import subprocess
import unittest

from lab import Cluster, work_directory
from lab.carry_case import BACK, CarryCase
from lab.chain import Sender
from lab.change_case import WORD, revision
from lab.long_run import only_long
from lab.page_case import Visitor
from lab.programs import ROOT, Central, clean_environment, program
from lab.waiting import free_port

UNUSUAL = """
ALTER DATABASE bar SET timezone = 'Europe/Berlin'; ALTER DATABASE bar SET datestyle = 'German';
ALTER DATABASE bar SET intervalstyle = 'sql_standard'; ALTER DATABASE bar SET bytea_output = 'escape';
ALTER DATABASE bar SET extra_float_digits = -3
"""
HAPPY_BAR = """
ALTER TABLE sales ALTER sold_at TYPE timestamp, ADD zone text DEFAULT current_setting('TimeZone');
INSERT INTO barrels (beer, left_ml) VALUES ('Pils', 50000);
INSERT INTO dispensers VALUES (1, 1, 8);
INSERT INTO prepaid_cards VALUES ('04A2B6', 1000);
CREATE FUNCTION cents(t timestamptz) RETURNS bigint RETURN CASE extract(hour FROM t) WHEN 18 THEN 400 ELSE 800 END;
CREATE TABLE seen (n serial, noon text);
CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
    INSERT INTO seen (noon) VALUES (timestamptz '2026-01-02 12:00'); RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER see AFTER UPDATE ON barrels INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION see();
"""
ON_TAP = """
-- tapline: on tap
SELECT dispenser_no, dispenser_no, barrel_no, current_setting('TimeZone'), left_ml
FROM dispensers JOIN barrels USING (barrel_no)
"""
APP = ("--dir", "m", "--lineage", "app")
LOCAL_NOON = "02.01.2026 12:00:00 CET"
LAST_YEAR = datetime.date.today().year - 1
# Both are 18:30 in Berlin.
SUMMER = datetime.datetime(LAST_YEAR, 7, 1, 16, 30, tzinfo=datetime.timezone.utc)
WINTER = datetime.datetime(LAST_YEAR, 12, 1, 17, 30, tzinfo=datetime.timezone.utc)
LOCAL_SALE = ("18:30", "1.00", "Europe/Berlin")
SETTLING = "reference/settling.md"


def blocks(page, kind):
    return re.findall(rf"^```{kind}\n(.*?)^```$", pathlib.Path(ROOT, "docs", page).read_text(), re.S | re.M)


class Settling(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.cluster = Cluster()
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.url = self.cluster.create_database()
        self.sql = self.cluster.rows
        self.tables = "".join(blocks(SETTLING, "sql")) + HAPPY_BAR
        self.sql(self.tables + UNUSUAL)
        self.rules = blocks(SETTLING, "rules")[0].replace("(d.price_per_liter * 100)::bigint", "cents(i.at)")
        self.rules = self.rules.replace("\n", "\n-- Needs No History: prices\n", 1)

    def run_central(self, *words, code=0):
        done = subprocess.run([program("tapline-central"), *words], text=True,
                              env=clean_environment({"DATABASE_URL": self.url}), cwd=self.directory,
                              timeout=120, stdin=subprocess.DEVNULL, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, f"{words}\n{done.stdout}{done.stderr}")
        return done

    def central(self, *words, code=0):
        return json.loads(self.run_central(*words, "--json", code=code).stdout)

    def add_rules(self, text):
        (self.directory / "rules.sql").write_text(text)
        return "\n".join(self.central("rules", "add", "rules.sql", "--card", "04A2B6", "--tap", "1")["seen"])

    def serve(self, **options):
        central = Central(str(self.directory), self.url, name="pi", **options).start().wait_ready()
        self.addCleanup(central.stop)
        return Sender(central, "pi")

    def sales(self):
        return self.sql("SELECT to_char(sold_at, 'HH24:MI'), paid::text, zone FROM sales ORDER BY sale_no")

    def test_every_path_prices_and_dates_a_pour_in_the_zone_of_the_database(self):
        self.central("rules", "start")
        self.assertIn('"zone":"Europe/Berlin"', self.add_rules(self.rules + ON_TAP))
        site, config = Visitor(free_port()), self.directory / "page.toml"
        config.write_text(f'[change]\ndir = "{self.directory}/changes"\n'
                          f'[page]\nlisten = "127.0.0.1:{site.port}"\nzone = "Asia/Tokyo"\n')
        tap = self.serve(config=str(config))
        tap.pour(at=SUMMER)
        tap.pour(at=WINTER)
        tap.pour(2, at=WINTER, card_uid="0BADCAFE")
        self.central("quarantine", "write-off", "1", "--reason", "cleaning")
        self.sql("INSERT INTO prepaid_cards VALUES ('0BADCAFE', 10)")
        self.central("quarantine", "retry", "--all")
        self.assertEqual(self.sales(), [LOCAL_SALE] * 3)
        self.central("pours", "void", "pi-1", "--reason", "gas", "--zone", "Asia/Tokyo", "--yes")
        self.assertEqual(self.sql("SELECT noon FROM seen"), [(LOCAL_NOON,)] * 5)
        self.assertEqual(site.get("/").rows("kegs")[0]["Beer"], "Europe/Berlin")

        self.sql("INSERT INTO sales (card_no, dispenser_no, barrel_no, ml, paid, sold_at)"
                 " VALUES ('04A2B6', 1, 1, 777, 1, '2025-03-30 23:30')")
        self.assertIn(": 777", json.dumps(self.central("reconcile", "--day", "2025-03-30", "--zone", "Europe/Berlin")))

        tap.central.stop()
        self.central("pours", "seen", "--all")
        self.central("period", "close", "--before", self.cluster.one("SELECT to_json(now())"), "--reason", "year end")
        takings = ("takings", "--from", "2020-01-01", "--through", "2099-12-31", "--by", "month")
        before = self.central(*takings)
        self.assertEqual(before["total"]["pours"], 2)  # the third is void
        self.central("archive", "--output", "archive.jsonl")
        # Archived days aren't compared with the bar's table.
        self.assertEqual(self.central(*takings), {**before, "differences": [], "bar_table": before["total"]})
        lines = map(json.loads, (self.directory / "archive.jsonl").read_text().splitlines())
        receipt = next(line["row"] for line in lines if line.get("table") == "receipt")
        self.assertEqual((receipt["corrected_at"], receipt["row_hash"][:2]), (SUMMER.isoformat(), "\\x"))

    def write_revision(self, name, parent, up):
        (self.directory / "m/app").mkdir(parents=True, exist_ok=True)
        (self.directory / f"m/app/{name}.sql").write_text(revision(name, parent, up))

    def test_deploy_says_what_the_end_of_the_utc_mode_changes_and_the_manual_repairs_it(self):
        self.central("rules", "start")
        self.add_rules(self.rules)
        self.write_revision("start", "", self.tables)
        self.central("stamp", "start", *APP)
        tap = self.serve()
        tap.pour(at=WINTER)
        tap.central.stop()
        self.sql("UPDATE sales SET sold_at = sold_at - interval '1 hour';"
                 "DELETE FROM tapline.revision_log WHERE lineage = 'sql_settings'")
        self.write_revision("next", "start", "CREATE TABLE notes ();")
        self.assertEqual(self.central("upgrade", *APP, code=3)["error"]["kind"], "utc_mode")
        self.assertIn("deploy", self.central("rules", "check", code=3)["error"]["hint"])
        asked = self.run_central("deploy", code=6)
        for named in ("TimeZone = Europe/Berlin", "rules card_bar", "sales.sold_at", ": start.", "sql-settings"):
            self.assertIn(named, " ".join((asked.stdout + asked.stderr).split()))
        self.run_central("deploy", "--end-utc-mode")
        self.central("upgrade", *APP)
        self.sql(blocks("reference/sql-settings.md", "sql")[-1] * 2)
        self.assertEqual(self.sales(), [LOCAL_SALE])


PARTIES = """
CREATE TABLE parties (id int PRIMARY KEY, starts timestamp, length interval DEFAULT '1 day 2 hours',
    share float8 DEFAULT pi(), booked timestamptz DEFAULT '2026-07-01 18:00+02' CHECK (extract(hour FROM booked) = 18));
INSERT INTO parties VALUES (1, '2026-07-01 18:00');
"""
CONVERT = """
DO $$ BEGIN RAISE WARNING 'to {type} in %', current_setting('TimeZone'); END $$;
-- tapline: allow table_rewrite: it is small
-- tapline: allow breaks_clients: there are none
ALTER TABLE parties ALTER starts TYPE {type} {using};
"""
PARTY_SETTINGS = """
carry = ["public.parties"]
smoke = ["SELECT current_setting('TimeZone') = 'Europe/Berlin'"]
"""
CHATTER = "DO $$ BEGIN FOR i IN 1..51 LOOP RAISE NOTICE 'number %', i; END LOOP; END $$;"


class Changes(CarryCase):
    def convert(self, using="", scratch_url=""):
        self.settings(self.SETTINGS + PARTY_SETTINGS)
        if scratch_url:
            config = pathlib.Path(self.config)
            config.write_text(config.read_text().replace("\n", f'\nscratch_url = "{scratch_url}"\n', 1))
        self.sql = self.stage.cluster.rows
        self.sql(UNUSUAL)
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", PARTIES))
        self.good("upgrade", "--dir", self.files)
        up, down = (CONVERT.format(type=name, using=using) for name in ("timestamptz", "timestamp"))
        self.commit_with_snapshot(bbbb=revision("bbbb", "aaaa", CHATTER + up, down),
                                  cccc=revision("cccc", "bbbb", CHATTER))
        self.prepared()
        code, said, errors = self.run_it()
        self.assertEqual(code, 0, f"{said}\n{errors}")
        self.assertRegex(errors, r"bbbb.sql line \d+.*to timestamptz in Europe/Berlin")

    def notices(self):
        return [event["data"] for event in self.good("change", "report")["events"] if event["event"] == "sql_notices"]

    def restored_parties(self):
        self.sql("INSERT INTO parties VALUES (2, '2026-12-01 18:00+01')")
        self.good(*BACK, "--lose", "public.parties")
        return self.sql("SELECT to_char(starts, 'HH24:MI'), share = pi() FROM parties ORDER BY id")

    def test_a_change_is_rehearsed_recorded_and_restored_in_the_zone_of_the_database(self):
        self.convert()
        rehearsal, run = self.notices()
        self.assertRegex(rehearsal["warnings"][0], r"bbbb.sql line \d+.*to timestamptz in Europe/Berlin$")
        self.assertEqual((len(run["warnings"]), len(run["notices"]), run["omitted"]), (1, 100, 2))
        self.assertEqual(self.restored_parties(), [("18:00", True)] * 2)

    @only_long("sql_settings.a_change_is_rehearsed_recorded_and_restored_in_the_zone_of_the_database")
    def test_a_column_that_held_utc_is_restored_in_utc(self):
        self.convert("USING starts AT TIME ZONE 'UTC'")
        self.assertEqual(self.restored_parties(), [("18:00", True), ("17:00", True)])

    @only_long("sql_settings.a_change_is_rehearsed_recorded_and_restored_in_the_zone_of_the_database")
    def test_a_downgrade_finds_no_losses_after_the_output_settings_have_changed(self):
        with Cluster() as other:
            self.convert(scratch_url=other.url("postgres"))
        self.sql("ALTER DATABASE bar RESET intervalstyle; ALTER DATABASE bar RESET extra_float_digits")
        self.assertEqual(self.good("change", "recover", "--confirm", WORD, "--spread", "0")["way"], "downgrade")
        self.assertEqual(self.sql("SELECT to_char(starts, 'HH24:MI') FROM parties"), [("18:00",)])
        self.assertIn("to timestamp in Europe/Berlin", self.notices()[-1]["warnings"][0])

    def test_an_unreadable_statement_counts_as_writing_the_tables_that_it_names(self):
        deep = "(" * 1001 + "name" + ")" * 1001
        up = f"-- tapline: allow cannot_be_checked: reviewed\nUPDATE beverages SET name = {deep};"
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", up))
        self.good("change", "plan", "--title", "deep", "--dir", self.files)
        plan = self.good("change", "report")["events"][0]["data"]
        self.assertEqual(plan["writes"], {"aaaa": ["public.beverages"]})
        self.assertIn("every step", plan["kept_in_hold"][0])

    def test_a_backup_without_settings_still_verifies(self):
        self.good("backup", "take", "--no-verify")
        file = next(pathlib.Path(self.stage.path("backups")).glob("*.dump")).with_suffix(".json")
        self.assertNotIn("settings", json.loads(file.read_text()))
        settings = file.with_suffix(".settings.json")
        self.assertEqual(json.loads(settings.read_text())["format"], 1)
        for damaged in ("{", '{"format": 2, "settings": {}}'):
            settings.write_text(damaged)
            self.assertEqual(self.verb("backup", "verify", file.stem)[1]["error"]["kind"], "backup_manifest")
        settings.unlink()
        self.good("backup", "verify", file.stem)

    @only_long("sql_settings.a_change_is_rehearsed_recorded_and_restored_in_the_zone_of_the_database")
    def test_a_virtual_column_is_no_data_that_a_downgrade_loses(self):
        if int(self.stage.cluster.one("SHOW server_version_num")) < 180000:
            self.skipTest("needs PostgreSQL 18")
        self.is_backed_up()
        self.changed("ALTER TABLE pours ADD cl int GENERATED ALWAYS AS (volume_ml / 10) VIRTUAL;",
                     "ALTER TABLE pours DROP cl;")
        self.pour(3)
        self.assertEqual(self.good("change", "recover", "--confirm", WORD, "--spread", "0")["way"], "downgrade")


if __name__ == "__main__":
    unittest.main()
