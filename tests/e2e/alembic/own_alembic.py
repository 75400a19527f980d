"""tapline manages only its own schema while the bar's Alembic migrates the rest (docs/reference/own-alembic.md)."""
# ctest: busy pg18

import shutil
import subprocess
import unittest

from lab import must
from lab.existing_bar import BASELINE, BASELINE_FILE, CONFIRM, HEAD, PREVIOUS, TO_0016, VERSION_TABLE, ExistingBar
from lab.long_run import LONG, only_long
from lab.pilot import FILE


class OwnAlembic(ExistingBar):
    def setUp(self):
        super().setUp()
        self.config.write_text(self.config.read_text() + 'one_person = true\ncontacts = ["on call"]\n')
        self.create_tables()

    def prepare_change(self, *options):
        self.central("backup", "take")
        self.central("change", "plan", "--title", "test", *options)
        self.central("change", "rehearse")
        for role in ("reviewer", "operator", "incident-owner"):
            self.central("change", "approve", "--as", role)

    def install_directly(self, target):
        self.cluster.rows("ALTER DATABASE bar SET tapline.environment = 'dev'")
        self.central("upgrade", target, "--lineage", "tapline")
        self.central("environment", "production")

    def migrate_bar(self, revision, ddl):
        self.cluster.rows(f"{ddl}; UPDATE alembic_version SET version_num = %s", (revision,))

    @only_long("tutorial.the_page_leads_to_a_settled_pour_in_five_commands")
    def test_a_change_installs_tapline_without_writing_the_version_table_and_is_rolled_back(self):
        version = self.cluster.rows("SELECT xmin::text, version_num FROM alembic_version")
        self.prepare_change("--lineage", "tapline")
        self.central("change", "run", *CONFIRM)
        self.assertEqual(self.cluster.rows("SELECT xmin::text, version_num FROM alembic_version"), version)
        self.assertEqual(self.central("current")["alembic"], ["0016_cards"])
        self.assertEqual(self.central("change", "recover", *CONFIRM)["way"], "restore")
        self.assertIsNone(self.cluster.one("SELECT to_regnamespace('tapline')"))

    def test_check_compares_our_objects_only_and_says_so(self):
        self.install_directly(HEAD)
        self.migrate_bar("0017", "ALTER TABLE guests ADD nickname text")
        self.assertEqual(self.central("check"),
                         {"findings": [], "accepted": 0, "compared": ["tapline"], "not_compared": ["app"]})
        self.assertIn("not compared: the bar's tables",
                      must("tapline-central", ["check"], env={"DATABASE_URL": self.url}).stdout)
        self.central("recognise")
        self.central("serve", "--check")
        self.central("rules", "check")
        self.cluster.rows("DROP TRIGGER tapline_note_price ON beverages")
        [finding] = self.central("check", code=1)["findings"]
        self.assertIn("tapline_note_price", finding["object"])

    def test_a_later_release_is_applied_and_rolled_back_while_alembic_moves_on(self):
        self.install_directly(PREVIOUS)
        self.migrate_bar("0017", "ALTER TABLE guests ADD nickname text; ALTER TABLE pours ADD kind text NOT NULL")
        self.assertEqual(self.central("rules", "list")["unfilled_columns"], ["pours.kind"])
        self.assertEqual(self.central("recognise")["settling"]["rules"], "bar_0016")
        self.prepare_change()
        self.migrate_bar("0018", "ALTER TABLE guests ADD note text")
        gates = self.central("change", "run", *CONFIRM, code=3)["gates"]
        self.assertEqual([gate["gate"] for gate in gates if not gate["open"]], ["plan"])
        self.migrate_bar("0017", "ALTER TABLE guests DROP note")
        self.central("change", "run", *CONFIRM)
        self.assertEqual(self.cluster.one("SELECT version_num FROM tapline.alembic_version"), HEAD)

        self.migrate_bar("0018", "ALTER TABLE guests DROP nickname, ADD note text DEFAULT 'kept'")
        self.assertEqual(self.refusal("change", "recover", "--restore", *CONFIRM), "no_restore")
        self.assertEqual(self.central("change", "recover", *CONFIRM)["way"], "downgrade")
        self.assertEqual(self.cluster.one("SELECT version_num FROM tapline.alembic_version"), PREVIOUS)
        self.assertEqual(self.cluster.rows("SELECT note, version_num FROM guests, alembic_version"), [("kept", "0018")])

    def test_a_stamp_leaves_the_mode_and_a_change_enters_it_again(self):
        self.install_directly(HEAD)
        files = self.home / "revisions"
        files.mkdir()
        shutil.copy(BASELINE_FILE, files)
        text = FILE.format(name="0016_cards", revises=BASELINE_FILE.stem, up=TO_0016, down="DROP TABLE visits CASCADE;")
        (files / "0016_cards.sql").write_text(text)
        for command in ("init -q", "add .", "-c user.name=test -c user.email=test@example.org commit -qm import"):
            subprocess.run(["git", *command.split()], cwd=files, check=True)
        self.assertEqual(self.refusal("change", "plan", "--title", "test", "--dir", str(files)), "keeps_alembic")
        self.prepare_change("--dir", str(files), "--stamp", "0016_cards")
        self.central("change", "run", *CONFIRM)
        self.assertEqual(self.refusal("check"), "unknown_revision")
        if not LONG:
            return
        self.prepare_change("--lineage", "tapline")
        self.central("change", "run", *CONFIRM)
        self.assertEqual(self.central("check")["not_compared"], ["app"])

    def test_the_mode_needs_an_alembic(self):
        self.cluster.rows("DROP TABLE alembic_version")
        self.assertEqual(self.refusal("change", "plan", "--title", "test", "--lineage", "tapline"), "no_alembic")


class CheckInCi(ExistingBar):
    def check_after(self, ddl, code):
        self.cluster.rows(f"DROP SCHEMA public CASCADE; CREATE SCHEMA public; {BASELINE} {VERSION_TABLE} {ddl}")
        result = self.central("rules", "check", code=code)
        self.assertEqual(self.cluster.rows("SELECT to_regnamespace('tapline'), count(*) FROM guests"), [(None, 0)])
        return result

    def test_harmless_revisions_pass_on_an_empty_database(self):
        self.assertEqual(self.check_after("", 0)["rules"], "bar_0001")
        harmless = """
            CREATE TYPE tier AS ENUM ('gold');
            CREATE TABLE "Sites" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, code char(2) NOT NULL);
            ALTER TABLE taps ADD "Site" int NOT NULL REFERENCES "Sites";
            ALTER TABLE guests DROP id_document, ADD tier tier NOT NULL, ADD tags jsonb NOT NULL;
            ALTER TABLE cards DROP guest_id;
            ALTER TABLE pours ADD note text"""
        result = self.check_after(TO_0016 + harmless, 0)
        self.assertEqual(result["rules"], "bar_0016")
        self.assertRegex(result["seen"][-1], "are off: .*shifts")

    def test_revisions_that_break_settling_fail_with_the_cause(self):
        for ddl, cause in (
            ("ALTER TABLE guests RENAME balance TO credit", "balance"),
            ("ALTER TABLE kegs DROP finished_at", "finished_at"),
            ("ALTER TABLE guests ALTER balance TYPE integer", "should be"),
            ("ALTER TABLE pours ADD kind text NOT NULL", "pours.kind"),
            ("ALTER TABLE audit_logs ADD site text NOT NULL", "site"),
            # Only a pour that fills a pending row violates this constraint.
            ("ALTER TABLE pours ADD CONSTRAINT unfilled CHECK (authorized_at IS NULL OR volume_ml = 0)", "unfilled"),
        ):
            with self.subTest(ddl):
                self.assertIn(cause, " ".join(self.check_after(TO_0016 + ddl, 1)["faults"]))

    def test_rejected_sample_rows_give_no_verdict(self):
        for ddl in ("ALTER TABLE guests ADD CHECK (phone_number LIKE '+%%')",
                    "ALTER TABLE guests ADD sponsor uuid NOT NULL REFERENCES guests"):
            self.assertEqual(self.check_after(ddl, 3)["error"]["kind"], "no_sample_rows")

    def test_the_bars_own_rows_can_be_named(self):
        self.create_tables()
        [card] = self.bar.cards
        self.central("rules", "check", "--card", card, "--tap", "1")
        self.central("rules", "check", "--card", card, code=2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
