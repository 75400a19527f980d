"""Runs "A bar with tables of its own" of docs/reference/settling.md; then a tap pours into these tables."""
# ctest: pg18

import os
import re
import shutil
import subprocess
import unittest

from lab import Cluster, work_directory
from lab.chain import Sender
from lab.page_case import Visitor
from lab.programs import ROOT, Agent, Central, TapSim, adopt, clean_environment, program
from lab.waiting import free_port, wait_until

POURS = 60
SOLD = "SELECT count(*), sum(ml)::int, sum(paid) FROM sales"
FURNISH = """
INSERT INTO barrels (beer, left_ml) VALUES ('Pils', 50000000);
INSERT INTO dispensers VALUES (1, 1, 4.50);
INSERT INTO prepaid_cards VALUES ('8C5EFC0C', 100000), ('00000000', 0);
"""
ON_TAP = """
-- tapline: on tap
SELECT dispenser_no, dispenser_no, barrel_no, beer, left_ml FROM dispensers JOIN barrels USING (barrel_no)
"""

TILL = """-- each sale names its till
-- Revision ID: till
-- Revises: start
-- Create Date: 2026-12-23
-- Phase: expand

-- tapline: upgrade
ALTER TABLE sales ADD COLUMN till text NOT NULL DEFAULT '?';
INSERT INTO tapline.settling_rules (name, body) VALUES ('card_bar_till', $rules$
-- Rules: card_bar_till
-- Based On: card_bar
-- Needs: sales.till
{book}$rules$);
-- tapline: downgrade
DELETE FROM tapline.settling_rules WHERE name = 'card_bar_till';
ALTER TABLE sales DROP COLUMN till;
"""
CHANGE = """[backup]
dir = "{directory}/backups"
[change]
dir = "{directory}/changes"
contacts = ["Anna, +49 30 1"]
one_person = true
"""
RUN_CHANGE = """
git -C migrations init -q
git -C migrations add -A
git -C migrations -c user.name=x -c user.email=x@x commit -qm revisions
set -- --config central.toml
tapline-central backup take "$@"
tapline-central change plan --title till --dir migrations --stamp start "$@"
tapline-central change rehearse "$@"
for role in reviewer operator incident-owner; do tapline-central change approve --as $role "$@"; done
tapline-central change run --confirm bar-PROD-OK --spread 0 "$@"
"""


class OwnTables(unittest.TestCase):
    def setUp(self):
        self.directory = work_directory()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.cluster = Cluster(environment="production")
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.url = self.cluster.create_database("bar")
        programs = os.path.dirname(program("tapline-central"))
        self.environment = clean_environment({"DATABASE_URL": self.url})
        self.environment["PATH"] = f"{programs}:{os.environ['PATH']}"

    def connect_by_the_page(self):
        with open(os.path.join(ROOT, "docs/reference/settling.md"), encoding="utf-8") as page:
            text = page.read()
        section = re.search(r"^## A bar with tables of its own$(.*?)^## ", text, re.S | re.M).group(1)
        blocks = re.findall(r"^```(\w+)\n(.*?)^```$", section, re.S | re.M)
        self.assertEqual([kind for kind, _ in blocks], ["sql", "sh", "sql", "rules", "sh", "sh", "sh"])
        for number, (kind, block) in enumerate(blocks):
            if kind == "sql":
                self.cluster.rows(block)
            elif kind == "rules":
                with open(os.path.join(self.directory, "card_bar.sql"), "w", encoding="utf-8") as file:
                    file.write(block)
            else:
                self.shell(block)
            if number == 0:
                self.cluster.rows(FURNISH)

    def shell(self, block, code=0):
        done = subprocess.run(["/bin/sh", "-ec", block], cwd=self.directory, env=self.environment, timeout=120,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", check=False)
        if code is not None:
            self.assertEqual(done.returncode, code, f"{block}\n{done.stdout}")
        return done.stdout

    def new_agent(self, central):
        journal = os.path.join(self.directory, "journal.db")
        open(journal, "wb").close()
        adopt(journal)
        agent = Agent(self.directory, journal, central.url).start()
        self.addCleanup(agent.stop)
        return agent

    def pour(self, agent, cards, seed):
        tap = TapSim(self.directory, agent.journals[0], f"tap{seed}", cards=cards, seed=seed, count=POURS, rate=200)
        tap.run()

    def test_a_rules_file_in_another_encoding_is_refused_with_its_name_and_line(self):
        self.connect_by_the_page()
        for encoding, line_end, line in (("utf-16", "\n", 1), ("cp1252", "\n", 2), ("utf-8", "\r", 1)):
            with open(os.path.join(self.directory, "saved.sql"), "w", encoding=encoding, newline=line_end) as file:
                file.write("-- Rules: saved\n-- Gäste\n")
            said = self.shell("tapline-central rules check saved.sql --card 8C5EFC0C --tap 1", code=2)
            self.assertIn(f"saved.sql:{line}:", said)

    def test_a_tap_pours_into_tables_that_the_page_has_connected(self):
        self.connect_by_the_page()
        self.assertEqual(self.cluster.one("SELECT count(*) FROM sales"), 0)
        self.cluster.rows("CREATE ROLE gateway LOGIN")
        self.shell("tapline-central grants --gateway-role gateway")
        central = Central(self.directory, self.url.replace("//beer_user@", "//gateway@")).start().wait_ready()
        self.addCleanup(central.stop)
        agent = self.new_agent(central)
        self.pour(agent, ["8c5efc0c"], 1)
        central.sigkill()
        self.pour(agent, ["8c5efc0c"], 2)
        central.start().wait_ready()
        wait_until(lambda: self.cluster.rows(SOLD)[0][0] == 2 * POURS, 30, "all pours are in sales")
        (_, volume_ml, paid), = self.cluster.rows(SOLD)
        self.assertEqual(self.cluster.one("SELECT 100000 - credit FROM prepaid_cards WHERE card_no = '8C5EFC0C'"), paid)
        self.assertEqual(self.cluster.one("SELECT 50000000 - left_ml FROM barrels"), volume_ml)
        self.assertEqual(self.cluster.one("SELECT count(*) FROM tapline.receipt r JOIN sales s"
                                          " ON s.sale_no::text = r.pour_id AND s.paid = r.amount"), 2 * POURS)
        self.pour(agent, ["0badcafe"], 3)
        wait_until(lambda: self.cluster.one("SELECT count(*) FROM tapline.quarantine") == POURS, 30, "they wait")
        self.cluster.rows("INSERT INTO prepaid_cards VALUES ('0BADCAFE', 100000)")
        self.shell("tapline-central quarantine retry --code unknown_card")
        self.assertEqual(self.cluster.rows(SOLD)[0][0], 3 * POURS)
        self.assertIn("journal", self.shell("tapline-central reconcile"))
        self.cluster.rows("INSERT INTO sales (card_no, dispenser_no, barrel_no, ml, paid, sold_at)"
                          " SELECT '8C5EFC0C', 1, 1, 0, 1, now()")  # peanuts
        self.assertIn("pours", self.shell("tapline-central reconcile --day $(date -u +%F)", None))
        self.cluster.rows("UPDATE sales SET paid = 0 WHERE sale_no = (SELECT min(sale_no) FROM sales WHERE paid > 0)")
        self.assertIn("DIFFERS", self.shell("tapline-central reconcile --journal all", 1))
        self.assertIn("tables of its own", self.shell("tapline-central reconcile --guest all", 3))
        self.assertIn("the schema matches", self.shell("tapline-central recognise"))
        self.assertIn("no differences", self.shell("tapline-central check"))

    def test_a_late_pour_waits_until_the_printed_command_records_the_history(self):
        self.connect_by_the_page()
        self.cluster.rows("DROP TRIGGER tapline_history_of_kegs ON dispensers;"
                          "DROP TRIGGER tapline_history_of_prices ON dispensers;"
                          "DELETE FROM tapline.history_watch;"
                          "INSERT INTO barrels (beer, left_ml) VALUES ('Stout', 50000), ('Bock', 50000)")
        central = Central(self.directory, self.url).start().wait_ready()
        self.addCleanup(central.stop)
        tap, sales = Sender(central, "a"), "SELECT barrel_no, paid::float FROM sales ORDER BY sale_no"
        for _ in range(2):
            tap.pour(card_uid="8c5efc0c", volume_ml=1000, at=self.cluster.one("SELECT now() - interval '1 minute'"))
        self.assertEqual(self.cluster.rows("SELECT DISTINCT code FROM tapline.quarantine"), [("history_lapse",)])
        self.shell("tapline-central quarantine resolve 1 --keg 3 --price 7 --reason known")
        self.assertIn("tapline-central rules history", self.shell("tapline-central status --all", None))
        self.assertIn("dispensers.barrel_no", self.shell("tapline-central rules history"))
        self.assertIn("all the history", self.shell("tapline-central rules history"))
        self.assertNotIn("rules history", self.shell("tapline-central status --all", None))
        self.shell("tapline-central quarantine retry --all", 5)
        self.assertIn("Still waiting: 1 pour", self.shell("tapline-central gap close --yes"))
        self.assertIn("gap close --history", self.shell("tapline-central gap"))
        self.shell("tapline-central gap close --history --yes")
        self.assertEqual(self.cluster.rows(sales), [(3, 7), (1, 4.5)])

        central.stop()
        poured_at = self.cluster.one("SELECT clock_timestamp() FROM pg_sleep(2)")
        self.cluster.rows("SELECT pg_sleep(6); UPDATE dispensers SET barrel_no = 2, price_per_liter = 20")
        central.start().wait_ready()
        tap.pour(card_uid="8c5efc0c", volume_ml=1000, at=poured_at)
        self.assertEqual(self.cluster.rows(sales)[2:], [(1, 4.5)])
        self.assertIn("no differences", self.shell("tapline-central check"))

    def test_a_null_balance_or_keg_keeps_its_own_pours_waiting_and_no_others(self):
        self.connect_by_the_page()
        self.cluster.rows("ALTER TABLE prepaid_cards ALTER credit DROP NOT NULL;"
                          "ALTER TABLE barrels ALTER left_ml DROP NOT NULL;"
                          "INSERT INTO prepaid_cards VALUES ('0BADCAFE', NULL)")
        central = Central(self.directory, self.url).start().wait_ready()
        self.addCleanup(central.stop)
        agent = self.new_agent(central)
        self.pour(agent, ["0badcafe"], 1)
        self.pour(agent, ["8c5efc0c"], 2)
        wait_until(lambda: self.cluster.rows(SOLD)[0][0] == POURS, 20, "the second card's pours are in sales")
        self.cluster.rows("UPDATE barrels SET left_ml = NULL")
        booked = self.cluster.rows("SELECT pour_id, dispenser_no, ml FROM sales LIMIT 1")[0]
        Sender(central, "again").pour(card_uid="8c5efc0c", **dict(zip(("client_tx_id", "tap_id", "volume_ml"), booked)))
        self.assertEqual(self.cluster.one("SELECT count(*) FROM tapline.quarantine"), POURS, "a repeat needs no keg")
        self.pour(agent, ["8c5efc0c"], 3)
        wait_until(lambda: self.cluster.one("SELECT count(*) FROM tapline.quarantine") == 2 * POURS, 20, "they wait")
        (first,), (second,) = self.cluster.rows("SELECT DISTINCT detail FROM tapline.quarantine ORDER BY 1")
        self.assertIn("NULL as the balance of the payer 0BADCAFE", first)
        self.assertIn("NULL as the volume left in the keg", second)
        self.cluster.rows("UPDATE prepaid_cards SET credit = 100000; UPDATE barrels SET left_ml = 50000000")
        self.shell("tapline-central quarantine write-off 1 --volume 400 --reason cleaning")
        self.assertEqual(self.cluster.one("SELECT min(left_ml) FROM barrels"), 50000000 - 400)
        self.assertIn("8C5EFC0C", self.shell("tapline-central quarantine resolve 2 --guest 8C5EFC0C --reason treat"))
        self.shell("tapline-central quarantine retry --code settle_error/null_fact")
        self.assertEqual(self.cluster.rows(SOLD)[0][0], 3 * POURS - 1)
        self.assertIn(f"{agent.name} also uses tap 1", self.shell("tapline-central devices taps again --tap 1"))

    def test_the_web_page_shows_their_kegs_and_sales_as_a_role_of_its_own(self):
        self.connect_by_the_page()
        self.cluster.rows("CREATE ROLE page LOGIN; UPDATE tapline.settling_rules SET body = body || %s", (ON_TAP,))
        self.shell("tapline-central grants --page-role page")
        site, config = Visitor(free_port()), os.path.join(self.directory, "page.toml")
        with open(config, "w", encoding="utf-8") as file:
            file.write(CHANGE.format(directory=self.directory) + f'[page]\nlisten = "127.0.0.1:{site.port}"\n'
                       f'database_url = "{self.url.replace("//beer_user@", "//page@")}"\n')
        central = Central(self.directory, self.url, config=config).start().wait_ready()
        self.addCleanup(central.stop)
        self.pour(self.new_agent(central), ["8c5efc0c"], 1)
        wait_until(lambda: self.cluster.rows(SOLD)[0][0] == POURS, 30, "all pours are in sales")
        self.cluster.rows("UPDATE tapline.receipt SET corrected_at = now() - interval '24 hours'")
        page = site.get("/")
        self.assertNotIn("unread", dict(page.needs()))
        self.assertEqual(page.rows("kegs")[0]["Beer"], "Pils")
        self.assertEqual(page.rows("yesterday")[0]["Amount"], str(self.cluster.rows(SOLD)[0][2]))

    def test_a_card_that_is_its_own_payer_is_masked_and_a_short_key_is_found(self):
        self.connect_by_the_page()
        port, config = free_port(), os.path.join(self.directory, "masked.toml")
        with open(config, "w", encoding="utf-8") as file:
            file.write(f'[page]\nlisten = "127.0.0.1:{port}"\nmask_cards = true\n')
        central = Central(self.directory, self.url, config=config).start().wait_ready()
        self.addCleanup(central.stop)
        Sender(central, "a").pour(card_uid="8C5EFC0C")
        for target in ("/pours", "/pours.csv", "/charge?id=a-1"):
            body = Visitor(port).get(target).body
            self.assertEqual(("…FC0C" in body, "8C5E" in body), (True, False), target)
        self.cluster.rows("UPDATE tapline.receipt SET pour_id = '00000000-0000-4000-8000-00a1b2c3d4e5'")
        self.shell("tapline-central pours list --id a1b2c3d4e5 | grep -q 00a1b2c3d4e5")

    def test_each_mistake_in_the_rules_is_named_and_nothing_is_kept(self):
        self.connect_by_the_page()
        path = os.path.join(self.directory, "card_bar.sql")
        with open(path, encoding="utf-8") as file:
            right = file.read()
        mistakes = (
            ("c.credit - i.amount", "c.credit - i.amount * 100", "`charge` changed the balance"),
            ("b.left_ml - i.ml", "b.left_ml - i.ml / 1000 * 1000", "`draw` changed the keg"),
            (",\n    -- the visit, if you have visits\n    NULL::text", "", "another number of columns"),
            ("(c.credit * 100)::bigint", "c.credit", "column 10 of a result should be an integer"),
            ("ON CONFLICT (pour_id) DO NOTHING", "", "no ON CONFLICT"),
            ("b.left_ml - i.ml", "b.left_ml", "`draw` changed the keg"),
            ("i.tap, i.keg, i.ml, i.amount", "i.keg, i.tap, i.ml + 1, i.amount", "mixes up columns"),
            ("s.pour_id = i.pour_id", "s.pour_id = 'other'", "charged twice"),
            ("c.card_no = upper(i.card)  --", "true OR c.card_no = upper(i.card)  --", "rows for 3 pours"),
            (re.search(r"INTO sales \(.*?\)", right)[0], "INTO sales", "names its columns"),
            ("RETURNING pour_id, sale_no", "RETURNING sale_no, pour_id", "RETURNING must give the pour's id first"),
            ("LEFT JOIN barrels", "JOIN barrels", "use LEFT JOIN"),
            ("LEFT JOIN prepaid_cards", "JOIN prepaid_cards", "use LEFT JOIN"),
            ("i.ml, i.amount, i.poured_at", "i.ml, i.amount / 100, i.poured_at", "Either `book` writes other values"),
            ("SET credit", "SET credits", "section `charge`"),
            ("upper(i.card)", "i.card", "finds no card"),
            ("sales.pour_id, ", "sales.till, ", "sales.till is missing"),
            ("-- tapline: draw", "-- tapline: drawn", "`drawn` is not a known section"),
            ("s.card_no, s.barrel_no, s.ml, s.paid", "s.barrel_no, s.card_no, s.ml, s.paid", "`pours` mixes up"),
            (", $3::timestamptz[]) AS i(keg, ml, last_pour_at)", ") AS i(keg, ml)", "3 parameters"),
            ("(d.price_per_liter * 100)::bigint", "NULL::bigint", "no price for the keg"),
            (", s.sold_at, s.sold_at FROM", ", s.sold_at FROM", "section `pours`"),
        )
        for part, instead, words in mistakes:
            with self.subTest(words=words):
                self.assertIn(part, right)
                with open(path, "w", encoding="utf-8") as file:
                    file.write(right.replace(part, instead))
                code = 5 if "drawn" in words else 1
                said = self.shell("tapline-central rules add card_bar.sql --card 8c5efc0c --tap 1", code)
                self.assertIn(words, said)
        self.assertEqual(self.cluster.one("SELECT count(*) FROM sales"), 0)
        self.assertEqual(self.cluster.one("SELECT body FROM tapline.settling_rules"), right)

    def test_rules_work_in_any_spelling(self):
        self.connect_by_the_page()
        right = self.cluster.one("SELECT body FROM tapline.settling_rules")

        def check(part, instead):
            with self.subTest(instead):
                self.assertIn(part, right)
                with open(os.path.join(self.directory, "card_bar.sql"), "w", encoding="utf-8") as file:
                    file.write(right.replace(part, instead))
                self.shell("tapline-central rules check card_bar.sql --card 8c5efc0c --tap 1")

        check("INSERT INTO", "insert into")
        check("INTO sales", "INTO\nsales")
        check("INTO sales", "INTO sales AS s")
        check("INTO sales (pour_id,", "INTO sales (pour_id, -- the tap's id (unique)\n")
        check("INTO sales (pour_id, card_no", 'INTO sales ("pour_id", CARD_NO')
        check("ORDER BY", "-- $14 isn't used\nORDER BY")
        check("ON CONFLICT (pour_id)", "on  conflict(pour_id)")
        check("= d.barrel_no\n", "= d.barrel_no; -- the end\n")
        check("-- tapline: pours", "-- tapline: tell\nSELECT $1::text[] -- without $2\n-- tapline: pours")
        self.cluster.rows("""ALTER TABLE sales ADD till text NOT NULL;
            CREATE FUNCTION till() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.till := 1; RETURN NEW; END';
            CREATE TRIGGER till BEFORE INSERT ON sales FOR EACH ROW EXECUTE FUNCTION till()""")
        check("INTO sales", 'INTO "sales"')

    def test_tables_outside_the_schema_public_are_granted_and_settled_into(self):
        self.connect_by_the_page()
        tables = "sales|prepaid_cards|dispensers|barrels"
        # Unlike the page's identity column, a serial one needs a privilege on its sequence.
        self.cluster.rows('CREATE SCHEMA till; CREATE ROLE gateway LOGIN; ALTER TABLE sales ADD "Line" bigserial')
        for table in tables.split("|"):
            self.cluster.rows(f"ALTER TABLE {table} SET SCHEMA till")
        add = "tapline-central rules add card_bar.sql --card 8c5efc0c --tap 1"
        self.assertIn("till.sales.pour_id", self.shell(add, 1))
        self.shell(rf"sed -E -i 's/\b({tables})\b/till.\1/g' card_bar.sql")
        self.cluster.rows('ALTER TABLE till.barrels RENAME TO "Barrels"')
        self.shell("""sed -i 's/till.barrels/till."Barrels"/g' card_bar.sql""")
        self.shell(add)
        self.shell("tapline-central grants --gateway-role gateway")
        central = Central(self.directory, self.url.replace("//beer_user@", "//gateway@")).start().wait_ready()
        self.addCleanup(central.stop)
        self.pour(self.new_agent(central), ["8c5efc0c"], 1)
        wait_until(lambda: self.cluster.one("SELECT count(*) FROM till.sales") == POURS, 30, "all pours are in sales")

    def test_a_check_as_the_role_of_serve_finds_a_forgotten_right(self):
        self.connect_by_the_page()
        self.cluster.rows("CREATE ROLE gateway LOGIN; CREATE ROLE forgetful LOGIN")
        check = "DATABASE_URL='{}' tapline-central rules check --card 8c5efc0c --tap 1"
        self.shell("tapline-central grants --gateway-role gateway")
        self.shell(check.format(self.url.replace("//beer_user@", "//gateway@")))
        self.shell("sed -i '/Right: dispensers/d' card_bar.sql\n"
                   "tapline-central rules add card_bar.sql --card 8c5efc0c --tap 1\n"
                   "tapline-central grants --gateway-role forgetful")
        said = self.shell(check.format(self.url.replace("//beer_user@", "//forgetful@")), 1)
        self.assertIn("permission denied for table dispensers", said)

    def test_the_check_warns_of_kegs_that_may_not_go_below_zero(self):
        self.connect_by_the_page()
        check = "tapline-central rules check card_bar.sql --card 8c5efc0c --tap 1"
        self.assertNotIn("quarantine", self.shell(check))
        self.cluster.rows("ALTER TABLE barrels ADD CONSTRAINT never_negative CHECK (left_ml >= 0)")
        self.assertRegex(self.shell(check), "quarantine.*never_negative")

    def test_a_change_brings_other_rules_on_production(self):
        self.connect_by_the_page()
        central = Central(self.directory, self.url).start().wait_ready()
        self.addCleanup(central.stop)
        agent = self.new_agent(central)
        self.pour(agent, ["8c5efc0c"], 1)
        wait_until(lambda: self.cluster.rows(SOLD)[0][0] == POURS, 30, "all pours are in sales")
        add = "tapline-central rules add card_bar.sql --card 8c5efc0c --tap 1"
        self.assertIn("only inside a change", self.shell(add, 3))
        with open(os.path.join(self.directory, "card_bar.sql"), encoding="utf-8") as file:
            book = re.search(r"^-- tapline: book\n.*?(?=^-- tapline: )", file.read(), re.S | re.M).group(0)
        book = book.replace("sold_at)", "sold_at, till)").replace("i.poured_at\n", "i.poured_at, 'tap'\n")
        with open(os.path.join(self.directory, "migrations", "app", "till.sql"), "w", encoding="utf-8") as file:
            file.write(TILL.format(book=book))
        with open(os.path.join(self.directory, "central.toml"), "w", encoding="utf-8") as file:
            file.write(CHANGE.format(directory=self.directory))
        self.shell(RUN_CHANGE)
        self.pour(agent, ["8c5efc0c"], 2)
        wait_until(lambda: self.cluster.one("SELECT count(*) FROM sales WHERE till = 'tap'") == POURS, 60, "tills")
        self.assertEqual(self.cluster.one("SELECT count(*) FROM tapline.quarantine"), 0)

    def test_a_database_that_has_the_schema_or_the_tables_of_the_bar_is_left_alone(self):
        self.shell("tapline-central rules start")
        self.assertIn("already", self.shell("tapline-central rules start", 3))
        self.assertIn("no settling rules fit", self.shell("tapline-central reconcile", 3))


if __name__ == "__main__":
    unittest.main(verbosity=2)
