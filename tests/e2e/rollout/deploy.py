"""Where `deploy` waits, what it refuses, and its undo. add_a_column.py has the ordinary path."""

import unittest

from lab import wait_until
from lab.deploy_case import WORD, PouringCase
from lab.long_run import only_long

# It breaks the tap's statement only in a journal with this test's pours, so central can't see that.
PICKY_TRIGGER = """-- tapline: upgrade
CREATE TRIGGER picky BEFORE INSERT ON pours WHEN NEW.short_id = '77' AND 10 IN (SELECT volume_ml FROM pours)
BEGIN SELECT RAISE(ABORT, 'no'); END;
-- tapline: downgrade
DROP TRIGGER picky;"""


class Deploy(PouringCase):
    def write_statements(self, column):
        self.shell(f"mkdir -p migrations/tap; echo 'INSERT INTO pours (client_tx_id, {column}) VALUES (?, 77);'"
                   " >migrations/tap/statements.sql")

    def test_columns_of_two_branches_add_up_and_an_undo_lists_its_losses(self):
        self.commit("init migrations")
        self.shell("git branch foam")
        self.commit("revision --add-column glass:text")
        self.shell("git switch -q foam")
        self.commit("revision --add-column foamy:boolean")
        self.shell("git merge -q --no-edit main")
        self.assertEqual(self.deploy(code=2), "multiple_heads")
        self.commit("merge heads")
        for column, code in (("glass:text", 2), ("size", 2), ("xmin:text", 2),
                             ("a-b:text", 2), ("order:text", 2), ("index:text", 3),
                             ("price_cents:integer", 3), ("volume_ml:integer", 2), ("x" * 64 + ":text", 2)):
            self.shell(f"tapline-central revision --add-column {column}", code)
        self.assertEqual(self.shell("git status --short"), "")
        self.assertIn("2. Migrate the journals", self.shell("env -u DATABASE_URL tapline-central deploy --dry-run"))
        self.assertEqual((self.deploy("--dry-run"), self.have("glass")), ("planned", [False] * 3))

        self.pour(1)
        wait_until(lambda: self.deploy("--timeout 1s", 6) == "pours", 60, "the first stage has migrated")
        self.assertEqual(self.have("glass"), [True, False, True])
        self.assertLessEqual({("glass", "pint"), ("foamy", True)}, set(self.pour(1, glass="pint", foamy=1).items()))
        self.shell("tapline-central rollout pause")
        self.commit("revision --add-column later:text")
        self.assertEqual(self.deploy("--widen", 6), "paused")
        self.assertEqual(self.deploy("--undo", 3), "not_deployed")
        self.assertEqual(self.deploy("--dir migrations/app", 2), "no_directory")
        self.shell("git reset -q --hard HEAD^")
        self.shell("tapline-central rollout resume")
        self.pour(1, 20)
        self.assertEqual((self.deploy(), self.have("foamy")), ("done", [True] * 3))

        self.assertEqual(self.deploy("--undo", 6), "tap_program")
        self.assertIn("public.pours.glass: the values of 1 row", self.stderr)
        self.assertEqual(self.deploy("--undo --taps-updated", 3), "would_be_lost")
        self.assertEqual(self.have("glass"), [True] * 3)
        self.deploy("--undo --taps-updated --lose public.pours.glass public.pours.foamy")
        self.assertIn("`tapline-central backup take`", self.stdout)
        self.assertEqual(self.have("glass") + self.have("foamy"), [False] * 6)
        self.assertIn("would repeat the deployment that was undone", self.shell("tapline-central current"))
        self.assertEqual(self.deploy("--undo"), "done")
        self.assertIn("`tapline-central backup take`", self.stdout)
        self.pour(0)
        self.shell("tapline-central upgrade")
        self.deploy("--timeout 0s", 6)
        self.assertNotIn("PostgreSQL", self.shell("tapline-central deploy --undo --dry-run"))

    def test_an_undo_without_all_its_files_gives_advice_for_the_checkout(self):
        self.commit("init migrations")
        self.commit("revision --add-column glass:text")
        self.assertEqual(self.deploy("--widen"), "done")
        self.shell("rm migrations/journal/*_glass.sql; sed -i 's/glass text/glass varchar/' migrations/app/*_glass.sql")
        self.assertEqual(self.deploy("--undo --taps-updated", 3), "digest_changed")
        self.assertRegex(self.stdout, r"--dir \S*migrations`")

    def test_a_rule_is_checked_and_granted_and_journals_wait_for_the_window(self):
        self.commit("init migrations")
        self.configure('[deploy]\nstages = ["100%"]')
        self.rows("CREATE TABLE sizes AS SELECT 1 AS id, 568 AS ml")
        self.shell("for column in size:integer ratio:real; do tapline-central revision --add-column $column; done")
        rule = "size = (SELECT ml FROM sizes WHERE id = (mistyped ->> 'size')::integer)"
        self.shell(f'sed -i "s/Added Column: size/Added Column: {rule}/" migrations/app/*.sql')
        later = "--from 2100-01-01T03:00:00Z"
        self.assertEqual((self.deploy(later, 6), self.have("size")), ("window", [False] * 3))
        self.assertEqual((self.deploy(code=3), self.have("size")), ("bad_rules", [True, False, False]))
        self.deploy("--undo")
        self.shell("sed -i s/mistyped/added/ migrations/app/*.sql; tapline-central upgrade")
        self.assertEqual((self.deploy(later, 6), self.have("size")), ("window", [True, False, False]))
        self.deploy()
        poured = self.pour(0, size=1, ratio=1234567.89)
        self.assertEqual((poured["size"], poured["ratio"]), (568, 1234567.89))

    def test_shipped_statements_add_checks_and_vouch_for_nothing(self):
        self.commit("init migrations")
        self.commit("revision --add-column glass:text")
        self.configure('[deploy]\nstages = ["100%"]')
        self.deploy()
        self.pour(0, glass="pint")
        self.pour(0)
        self.drop_glass_by_hand()
        self.assertIn("once had", self.shell("tapline-central revision --add-column glass:integer", 2))
        self.write_statements("glass")
        self.assertEqual(self.deploy("--dry-run", 3), "breaks_writer")
        (self.project / "migrations/tap/statements.sql").write_text(" " * (16 * 1024 + 1))
        self.assertIn("too large", self.shell("tapline-central deploy --dry-run", 5))
        self.write_statements("mistyped")
        self.assertEqual(self.deploy("--dry-run", 3), "statement_fails")
        self.write_statements("short_id")
        self.assertEqual(self.deploy(code=6), "tap_program")
        self.shell(f"echo \"{PICKY_TRIGGER}\" | tapline-central revision --lineage journal -m picky --upgrade-sql -")
        self.assertEqual(self.deploy("--taps-updated --timeout 0s", 6), "devices")
        wait_until(lambda: "column_in_use" in self.shell("tapline-central rollout status"), 60, "it waits for pours")
        self.assertIn("bar-1 gets no later revision", self.shell("tapline-central status --all || true"))
        self.pour(0, 20)
        self.assertEqual(self.deploy(code=1), "device_failed")
        self.assertIn("1 of tap/statements.sql", self.stderr)

    @only_long("deploy.columns_of_two_branches_add_up_and_an_undo_lists_its_losses")
    def test_production_waits_for_approvals_and_for_a_person_and_undoes_a_contract(self):
        self.make_production()
        self.commit("init migrations")
        self.commit("revision --add-column glass:text")
        self.configure("")
        self.assertEqual(self.deploy(WORD, 6), "approval")
        self.configure(changes="of-another-central")
        self.assertEqual(self.deploy(code=3), "not_confirmed")
        self.deploy(f"{WORD} --widen")
        self.deploy(f"{WORD} --undo --taps-updated")
        self.assertEqual(self.have("glass"), [False] * 3)
        self.deploy(f"{WORD} --widen")
        self.pour(0, glass="pint")
        self.pour(0, 20)
        self.shell("tapline-central revision --drop-column glass")
        self.assertEqual(self.deploy(f"{WORD} --widen --taps-updated", 3), "uncommitted")
        self.commit("heads")
        self.assertEqual(self.deploy(f"{WORD} --widen --taps-updated", 6), "contract")
        self.assertEqual(self.have("glass"), [True] * 3)
        self.deploy(f"{WORD} --contract")
        self.assertNotIn("glass", self.pour(0))
        for _ in range(2):
            self.deploy(f"{WORD} --undo")
            self.assertEqual(self.have("glass"), [True] * 3)
        self.pour(0, glass="stein")
        self.assertEqual(dict(self.rows("SELECT glass, count(*) FROM pours GROUP BY 1")),
                         {"pint": 1, "stein": 1, None: 21})

    @only_long("deploy.columns_of_two_branches_add_up_and_an_undo_lists_its_losses")
    def test_an_absent_device_can_be_held_until_closing_time_and_a_retyped_column_is_a_loss(self):
        self.commit("init migrations")
        self.commit("revision --add-column glass:text")
        self.configure('[deploy]\nstages = ["100%"]')
        self.stage.agents[1].stop()
        self.deploy("--timeout 0s", 6)
        self.shell("tapline-central bars set Harbour --device bar-2 --time-zone UTC --hours 'mon-sun 00:00-24:00'")
        self.assertEqual(self.deploy("--when-closed", 6), "closing_time")
        self.stage.agents[1].start()
        self.drop_glass_by_hand()
        self.shell("tapline-central revision --add-column again:integer")
        self.shell("git ls-files -o | xargs sed -i s/again/glass/")
        self.deploy("--taps-updated --contract")
        self.pour(0, glass=5)
        self.assertEqual(self.deploy("--undo --taps-updated", 3), "would_be_lost")


if __name__ == "__main__":
    unittest.main(verbosity=2)
