"""A draft moves or deletes a value only on its author's word, and says what it means for rows."""
# ctest: quick

import os
import pty
import subprocess
import unittest

from lab.drafts import START, DraftCase
from lab.programs import clean_environment, program

BEFORE = """CREATE TYPE state AS ENUM ('open', 'paid');
CREATE TABLE member (id serial PRIMARY KEY, tel varchar(20), is_barred bool, state state);
INSERT INTO member (tel, is_barred, state) VALUES ('030', true, 'paid');"""
AFTER = """CREATE TYPE phase AS ENUM ('open', 'settled'); CREATE SCHEMA club;
CREATE TABLE club.people (id serial PRIMARY KEY, phone text, wants_mail bool, state phase);"""


def objects(report, key):
    return {each["object"] for revision in report["revisions"] for each in revision[key]}


class DraftData(DraftCase):
    def test_only_stated_renames_with_second_changes_are_written(self):
        report = self.draft(BEFORE, AFTER, "--accept-proposals")
        self.assertEqual(objects(report, "accepted"), set())
        self.assertIn("public.member=club.people", str(report))
        self.central("upgrade", code=3)
        stated = ("member.tel=phone", "member=club.people", "public.state=phase", "state.paid=settled")
        self.draft(BEFORE, AFTER, "--accept-proposals", "--no-renames", *(f"--rename={each}" for each in stated))
        self.central("upgrade")
        self.assertEqual(self.cluster.rows("SELECT phone, wants_mail, state, nextval('club.people_id_seq') "
                                           "FROM club.people"), [("030", None, "settled", 2)])

    def test_a_rename_must_fit_exactly_one_pair(self):
        schema = "CREATE TABLE a ({0} int); CREATE TABLE b ({0} int);"
        (self.revisions / "start.sql").write_text(START.format(schema.format("x")))
        for stated in ("x", "x=y", "a.x=b.y"):
            report = self.central("revision", "-m", "x", "--from-schema", "-", "--rename", stated,
                                  stdin=schema.format("y"), code=2)
            self.assertEqual(report["error"]["kind"], "bad_rename")

    def test_a_terminal_asks_about_each_pair(self):
        (self.revisions / "start.sql").write_text(START.format("CREATE TABLE mugs AS SELECT 1 AS a, 2 AS b;"))
        (self.revisions / "wanted").write_text("CREATE TABLE mugs (c int);")
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, b"n\ny\n")
        subprocess.run([program("tapline-central"),
                        *"revision -m x --from-schema wanted --dir . --accept-proposals".split()],
                       cwd=self.revisions, stdin=terminal, stdout=terminal, timeout=120, check=True,
                       env=clean_environment({"DATABASE_URL": self.cluster.url()}))
        self.central("upgrade")
        self.assertEqual(self.cluster.rows("SELECT c FROM mugs"), [(2,)])

    def test_the_flag_allows_neither_a_long_lock_nor_what_it_did_not_propose(self):
        self.draft("CREATE TABLE mugs (ml numeric(9,2), old date); CREATE VIEW menu AS SELECT;",
                   "CREATE TABLE mugs (ml numeric(9,1));", "--accept-proposals")
        blocked = {(each["hazard"], each["object"]) for each in self.central("lint", "draft", code=1)["findings"]
                   if each["severity"] == "block"}
        self.assertEqual(blocked, {("table_rewrite", "table mugs column ml"), ("breaks_clients", "view menu"),
                                   ("slow_work_under_lock", "table mugs")})

    def test_a_downgrade_either_works_with_rows_or_is_marked(self):
        after = "CREATE TABLE mugs (id int); INSERT INTO mugs VALUES (1), (2);"
        table = "CREATE TABLE kegs (id int PRIMARY KEY); CREATE TABLE mugs (id int, {});"
        for lost in ("a int NOT NULL", "a int DEFAULT 0, UNIQUE (a, id)", "a int CHECK (a IS NOT NULL)",
                     "a int UNIQUE NULLS NOT DISTINCT", "FOREIGN KEY (id) REFERENCES kegs"):
            revision = self.draft(table.format(lost), after, "--accept-proposals")["revisions"][0]
            self.assertIn("needs the deleted values", revision["irreversible"], lost)
            self.assertEqual(revision["phase"], "contract")
        harmless = "a serial UNIQUE, b int NOT NULL DEFAULT 0, c int UNIQUE REFERENCES kegs CHECK (c > 0)"
        self.draft_and_allow(table.format(harmless) + "INSERT INTO mugs VALUES (1), (2);", after)
        self.central("upgrade")
        self.central("downgrade", "start")

    def test_a_copied_seal_of_a_key_conversion_hides_no_broken_function(self):
        (self.revisions / "start.sql").write_text(START.format(
            "CREATE TABLE mugs (ml int, note text);"
            "CREATE FUNCTION most() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT max(ml) FROM mugs); END';"))
        self.central("revision", "-m", "x", "--irreversible", "test", "--upgrade-sql", "-",
                     stdin="-- Written by `rekey write` with the digest 0\nALTER TABLE mugs DROP ml;")
        self.assertIn("breaks_function", str(self.central("lint", code=1)))

    def test_a_new_unique_column_with_one_value_for_all_rows_is_not_proven(self):
        report = self.draft("CREATE TABLE mugs (ml int);", "CREATE TABLE mugs (ml int, a int DEFAULT 0 UNIQUE);")
        self.assertFalse(report["proven"])

    def test_accepted_objects_and_rows_are_left_out(self):
        table, foreign = "CREATE TABLE mugs (ml int{});", "CREATE SCHEMA mail; CREATE TABLE mail.box (id serial);"
        (self.revisions / "start.sql").write_text(START.format(table.format("")))
        self.cluster.rows(table.format("") + foreign)
        self.central("stamp", "start", "--accept", "schema mail=theirs", "--accept", "table mail.box=theirs")
        report = self.draft(table.format(""), table.format(", note text") + foreign + "CREATE TABLE mail.sent ();"
                            "INSERT INTO mail.box VALUES (1);\nCOPY mugs (note) FROM stdin;\nit's\n\\.\n")
        self.assertEqual(objects(report, "written"), {"table mugs column note"})
        self.assertEqual((report["proven"], report["revisions"][0]["phase"]), (True, "expand"))
        self.assertIn("rows in mugs, mail.box are left out", report["notes"][0])


if __name__ == "__main__":
    unittest.main()
