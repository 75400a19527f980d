"""`deploy` in a bar's second year: retired columns, replaced cards, a team, and the bar's own Alembic."""

import contextlib
import json
import os
import pwd
import re
import shutil
import signal
import subprocess
import unittest

from lab import sql, wait_until
from lab.deploy_case import WORD, PouringCase
from lab.long_run import only_long

NICKNAME = "ALTER TABLE guests ADD COLUMN nickname text;", "ALTER TABLE guests DROP COLUMN nickname;"
REPORT = "CREATE VIEW by_glass AS SELECT glass, count(*) FROM pours GROUP BY 1;", "DROP VIEW by_glass;"
ENV_PY = """import os
import sqlalchemy
from alembic import context
with sqlalchemy.create_engine(os.environ["DATABASE_URL"]).begin() as connection:
    context.configure(connection=connection)
    context.run_migrations()
"""
FIRST_PY = """from alembic import op
revision = "0001_m1_baseline"
down_revision = None
def upgrade():
    op.execute("CREATE TABLE pours (pour_id uuid)")
"""
RULES_WITHOUT_SEARCH = """-- Rules: own
-- Based On: bar_0001
-- tapline: pours
SELECT pour_id, tap_id, guest_id, keg_id, volume_ml, amount_charged, poured_at, created_at FROM pours"""
SHORTER = "deploy_later.a_retired_column_waits_alone"


class SecondYear(PouringCase):
    def add_glass(self):
        self.commit("init migrations")
        self.commit("revision --add-column glass:text")
        self.deploy("--widen")

    def approve(self):
        change = re.search(r"change approve (c\d+)", self.stdout + self.stderr)[1]
        for role in "reviewer", "operator", "incident-owner":
            self.shell(f"TAPLINE_ACTOR=ben tapline-central change approve {change} --as {role}")

    def make_team(self):
        self.make_production()
        self.configure(f'ci_users = ["{pwd.getpwuid(os.getuid()).pw_name}"]')

    def test_a_retired_column_waits_alone(self):
        self.add_glass()
        self.pour(0, glass="pint")
        self.commit("revision --drop-column glass")
        self.assertIn("1 pending (retire glass)", self.shell("tapline-central current"))
        self.assertEqual(self.deploy(code=6), "tap_program")
        self.assertEqual(self.deploy("--taps-updated", 6), "devices")
        self.assertIn("wrote the retired column", self.stderr)

        self.write_revision("app", "hotfix", "CREATE TABLE fixes (id integer);", "DROP TABLE fixes;")
        self.assertIn("still waits for the taps", self.shell("tapline-central upgrade"))
        self.write_revision("app", "nickname", *NICKNAME)
        self.commit("revision --add-column foam_ml:integer")
        self.assertNotIn("warning", self.shell("tapline-central lint migrations"))
        self.assertEqual((self.deploy("--widen --contract", 6), self.have("foam_ml")), ("devices", [True] * 3))
        self.assertIn("It has applied nickname", json.loads(self.stdout)["changed"][0])
        self.assertIsNone(self.pour(0, foam_ml=12.5)["foam_ml"])
        self.assertIn("1 pour, such as 12.5", self.shell("tapline-central status --json || true"))

        self.pour(0, 18)
        self.assertEqual(self.deploy("--contract", 6), "devices")
        self.pour(0)
        self.assertEqual((self.deploy("--contract"), self.have("glass")), ("done", [False, True, True]))
        self.rows("CREATE TABLE mugs (id integer PRIMARY KEY)")
        [draft] = json.loads(self.shell("tapline-central revision -m mugs --autogenerate --json"))["revisions"]
        self.assertNotIn("glass", (self.project / draft["file"]).read_text())
        self.rows("DROP TABLE mugs")
        (self.project / draft["file"]).unlink()
        self.deploy("--undo")
        self.assertEqual(self.rows("SELECT glass FROM pours WHERE glass IS NOT NULL"), [("pint",)])

    def test_a_team_approves_the_whole_plan_before_a_journal_changes(self):
        self.add_glass()
        self.write_revision("app", "report", *REPORT)
        self.deploy()
        self.drop_glass_by_hand()
        flags = f"{WORD} --widen --taps-updated --contract"
        self.shell("tapline-central environment staging")
        self.assertEqual((self.deploy(flags, 1), self.have("glass")), ("rehearsal_failed", [True] * 3))
        self.make_team()
        self.assertEqual(self.deploy("--dry-run", 1), "rehearsal_failed")
        self.assertEqual(self.rows("SELECT 1 FROM tapline.backup"), [])
        self.assertEqual((self.deploy(flags, 1), self.have("glass")), ("rehearsal_failed", [True] * 3))

        self.shell("sed -i -e '/^DELETE/i -- tapline: allow breaks_clients: unused\\nDROP VIEW by_glass;'"
                   f" -e '$a {REPORT[0]}' migrations/app/unstore*; git commit -qam view")
        self.assertEqual((self.deploy(flags, 6), self.have("glass")), ("approval", [True] * 3))
        self.assertIn("unrecord in the taps' journals", self.stderr)
        self.assertEqual(json.loads(self.stdout)["changed"], [])
        self.approve()
        self.assertEqual(self.deploy(f"{WORD} --widen --taps-updated", 6), "contract")
        self.shell("tapline-central change abandon c0002 --reason 'not this week'")
        self.assertEqual(self.deploy(flags, 6), "approval")
        self.approve()
        self.assertEqual((self.deploy(flags), self.have("glass")), ("done", [False] * 3))
        self.shell("tapline-central audit verify")

    def test_journals_that_are_ahead_of_a_restored_database_are_deployed_to(self):
        self.commit("init migrations")
        self.commit("revision --add-column glass:text")
        self.deploy("--widen")
        # These rows are all that an older backup lacks of the rollout.
        self.rows("DELETE FROM tapline.rollout; DELETE FROM tapline.user_revision")
        self.deploy("--timeout 30s")
        self.assertEqual(self.rows("SELECT all_devices FROM tapline.rollout"), [(True,)])

    def test_a_rollback_that_a_restore_has_brought_back_is_replaced_by_deploying(self):
        self.add_glass()
        # This is the rollout's row once central has seen that the devices followed a later one.
        self.rows("UPDATE tapline.rollout SET target = '', is_rollback = true, paused_at = now(), pause_reason = 'x'")
        for command in ("status --all", "rollout status"):
            advice = self.shell(f"tapline-central {command} || true")
            self.assertRegex(advice, "(?m)tapline-central deploy$")
            self.assertNotIn("rollout resume", advice)
        self.assertEqual((self.deploy("--widen"), self.have("glass")), ("done", [True] * 3))
        self.assertNotIn("rollback", self.shell("tapline-central status --all || true"))

    def test_a_journal_with_an_undone_revision_is_a_problem_whose_advice_leads_out(self):
        self.add_glass()
        self.write_revision("journal", "foam", "ALTER TABLE pours ADD COLUMN foam_ml INTEGER;",
                            "ALTER TABLE pours DROP COLUMN foam_ml;")
        agent, journal = self.stage.agents[1], self.stage.journals[1]
        agent.stop()
        self.shell(f"tapline-agent journal upgrade {journal} --dir migrations --writer-stopped; git reset --hard @~")
        agent.start()
        self.commit("revision --add-column cup:text")
        self.assertEqual(self.deploy("--widen --timeout 15s", 6), "devices")
        self.assertIn("see `tapline-central status`", self.stdout + self.stderr)
        status = self.shell("tapline-central status --all || true")
        self.assertIn("bar-2 is left out of rollouts", status)
        agent.stop()
        self.shell(re.search("tapline-agent journal downgrade .*", status)[0].replace("FILE", journal))
        agent.start()
        wait_until(lambda: all(self.have("cup")), 60, "it follows the rollout")
        self.assertNotIn("left out", self.shell("tapline-central status --all || true"))

    def test_a_replaced_card_blocks_only_a_contract(self):
        self.stage.agents[1].stop()
        shutil.rmtree(self.stage.path("bar-2.state"))
        self.stage.journals[1] = card = self.stage.new_journal("card.db")
        self.stage.add_agent(card, "bar-2", state_dir=self.stage.enroll("bar-2", 2), env=self.AGENT_ENV).start()
        sql(card, "ALTER TABLE pours ADD COLUMN glass TEXT")
        self.pour(1, glass="early")
        self.assertIn("no rule copies", self.shell("tapline-central status --json || true"))
        self.rows("INSERT INTO tapline.controller (name, status) VALUES ('garden', 'pending'), ('unused', 'pending');"
                  "INSERT INTO tapline.certificate (fingerprint, controller, serial, key_hash, not_after, state,"
                  " origin, pem) SELECT sha256('garden'), 'garden', '77', sha256('garden'), not_after, 'pending',"
                  " origin, pem FROM tapline.certificate LIMIT 1")
        self.add_glass()
        self.assertIn("devices approve garden", self.stderr)
        self.assertNotIn("unused", self.stderr)
        self.assertEqual(self.rows("SELECT glass FROM pours"), [("early",)])

        self.pour(1, 20)
        self.commit("revision --drop-column glass")
        self.assertEqual(self.deploy("--taps-updated --contract", 6), "devices")
        command = re.search(r"tapline-central devices retire bar-2 --journal (\w{8}).*", self.stderr)
        self.shell(f"tapline-central reconcile --journal {command[1]}")
        self.shell(command[0])
        self.assertEqual((self.deploy("--contract"), self.have("glass")[0]), ("done", False))

    def test_alembic_gets_ordinary_files(self):
        self.rows("INSERT INTO tapline.setting (key, value) VALUES ('tables', 'alembic')")
        (self.project / "db/versions").mkdir(parents=True)
        for name, text in (("alembic.ini", "[alembic]\nscript_location = db\n"), ("db/env.py", ENV_PY),
                           ("db/versions/first.py", FIRST_PY)):
            (self.project / name).write_text(text)
        self.commit("init migrations")
        self.shell("git clone -q . ../clone && cd ../clone && tapline-central current")
        self.assertIn("Save this as", self.shell("touch db/versions/unreadable.py;"
                                                 " tapline-central revision --add-column glass:text"))
        self.shell("rm db/versions/unreadable.py migrations/journal/*")
        self.commit("revision --add-column foam_ml:integer")
        self.assertEqual(self.deploy(code=6), "alembic")
        self.shell("alembic upgrade head")
        set_rule = "sed -i 's/Added Column: .*/Added Column: foam_ml{}/' migrations/journal/*"
        self.shell(set_rule.format(" = mistyped"))
        self.assertEqual((self.deploy(code=3), self.rows("TABLE tapline.settling_rules")), ("bad_rules", []))
        self.shell(set_rule.format(""))
        self.deploy("--widen")
        self.shell(set_rule.format(" = 1000"))
        self.assertIn("new journal revision", self.shell("tapline-central deploy"))
        self.assertEqual(self.pour(0, foam_ml=7)["foam_ml"], 7)
        self.shell(set_rule.format(""))

        self.commit("revision --drop-column foam_ml")
        self.shell("tapline-central revision --drop-column foam_ml", 3)
        self.shell("alembic upgrade head")
        self.assertEqual((self.deploy("--taps-updated", 6), self.have("foam_ml")), ("devices", [True] * 3))
        self.pour(0, 20)
        self.deploy()
        self.commit(re.search(r"run again: tapline-central (.*)", self.stderr)[1])
        self.shell("alembic upgrade head")
        self.assertNotIn("foam_ml", self.pour(0))
        self.assertEqual((self.deploy(), json.loads(self.stdout)["steps"]), ("done", []))
        self.assertEqual(self.rows("SELECT name FROM tapline.settling_rules"), [])

        self.stage.cluster.rows("CREATE DATABASE without_tapline")
        elsewhere = re.sub(r"/bar\b", "/without_tapline", self.stage.database_url)
        self.shell(f"export DATABASE_URL='{elsewhere}'; alembic upgrade head; alembic downgrade 0001_m1_baseline")

    def test_a_backend_that_knows_the_revisions_keeps_one_head(self):
        self.add_glass()
        self.commit("revision --drop-column glass")
        self.write_revision("app", "nickname", *NICKNAME)
        self.shell("mkdir -p db/versions; touch db/env.py")
        self.commit(re.search(r"merge \w+ \w+", self.shell("tapline-central export-alembic db", 3))[0])
        self.commit("export-alembic db")
        self.assertEqual(self.deploy("--contract", 6), "tap_program")
        self.deploy("--contract --taps-updated")
        self.commit("revision --add-column foam_ml:integer")
        self.assertIn("single head", self.commit("revision --drop-column foam_ml"))
        self.write_revision("app", "mugs", "CREATE TABLE mugs (id integer);", "DROP TABLE mugs;")
        self.deploy("--contract --taps-updated --widen")
        self.assertEqual(self.rows("TABLE alembic_version"), [("mugs",)])

    def test_deployed_files_stay(self):
        self.commit("init migrations")
        self.shell("git branch later")
        self.commit("revision --add-column older:text")
        self.shell("sed -i 's/Create Date: 2/Create Date: 1/' migrations/journal/*; git commit -qam earlier")
        self.shell("git switch -q later")
        deployed = json.loads(self.commit("revision --add-column glass:text --json"))
        self.deploy("--widen")
        self.shell("git merge -q --no-edit main; tapline-central environment staging; tapline-central merge heads")
        self.assertNotIn(deployed["journal"], self.shell("git status --short"))
        self.assertEqual((self.deploy("--widen"), self.have("older")), ("done", [True] * 3))

    def test_a_dev_database_does_not_decide_which_branch_is_rewritten(self):
        self.commit("init migrations")
        self.shell("git branch mine")
        self.commit("revision --add-column released:text")
        [released] = (self.project / "migrations/journal").glob("*.sql")
        text = released.read_text()
        self.shell("git switch -q mine")
        self.commit("revision --add-column glass:text")
        self.deploy("--widen")
        said = self.shell("git merge -q --no-edit main; tapline-central merge heads", 3)
        self.commit(re.search(f"to keep {released.name}: tapline-central (.*)", said)[1])
        self.commit("merge heads")
        self.assertEqual(released.read_text(), text)
        said = self.shell("tapline-central deploy --widen", 3)
        rollback = re.search("`(tapline-central rollout rollback .*?)`", " ".join(said.split()))[1]
        self.shell(f"{rollback} --taps-updated")
        self.assertEqual((self.deploy("--widen"), self.have("glass") + self.have("released")), ("done", [True] * 6))

    def test_alembics_head_may_be_in_a_subfolder(self):
        self.rows("INSERT INTO tapline.setting (key, value) VALUES ('tables', 'alembic')")
        (self.project / "db/versions/2027").mkdir(parents=True)
        (self.project / "db/env.py").write_text(ENV_PY)
        (self.project / "db/versions/first.py").write_text(FIRST_PY)
        (self.project / "db/versions/2027/next.py").write_text("revision = 'next'\ndown_revision = '0001_m1_baseline'")
        self.commit("init migrations")
        for option, head in (("", "next"), ("# ", "0001_m1_baseline")):
            (self.project / "alembic.ini").write_text(
                f"[alembic]\nscript_location = db\n{option}recursive_version_locations = true\n")
            self.assertIn("model of this table", self.shell("tapline-central revision --add-column glass:text"))
            self.assertIn(f'down_revision = "{head}"', self.shell("cat db/versions/*glass.py"))
            self.shell("git clean -qf")

    def test_what_was_left_out_is_said(self):
        self.add_glass()
        self.pour(0, glass="pint")
        self.write_revision("app", "nickname", *NICKNAME)
        self.rows("CREATE ROLE reader LOGIN IN ROLE pg_read_all_data")
        reader = re.sub(r"//[^@]*@", "//reader@", self.stage.database_url)
        said = self.shell(f"DATABASE_URL='{reader}' tapline-central deploy --dry-run")
        self.assertIn("NOT REHEARSED: nickname in PostgreSQL, because this role may not", said)
        self.deploy()

        with contextlib.closing(self.stage.cluster.connect()) as blocker:
            blocker.cursor().execute("BEGIN; LOCK tapline.pour_value")
            undo = subprocess.Popen(["tapline-central", "deploy", "--undo"], cwd=self.project, env=self.environment,
                                    stdin=subprocess.DEVNULL)
            self.addCleanup(undo.kill)
            waiting = "SELECT 1 FROM pg_locks WHERE NOT granted AND relation = 'tapline.pour_value'::regclass"
            wait_until(lambda: self.rows(waiting), 60, "the undo waits")
            undo.send_signal(signal.SIGINT)
        self.assertEqual(undo.wait(60), 6)
        self.rows("UPDATE pours SET glass = NULL")
        self.deploy("--undo")
        self.assertEqual(self.rows("SELECT glass FROM pours"), [("pint",)])

        self.rows("INSERT INTO tapline.settling_rules (name, body) VALUES ('own', %s)", (RULES_WITHOUT_SEARCH,))
        self.assertIn("no section `search`", self.shell("tapline-central deploy"))

    @only_long(SHORTER)
    def test_approvals_end_with_their_window(self):
        self.add_glass()
        self.make_team()
        self.commit("revision --drop-column glass")
        [(until,)] = self.rows("SELECT to_json(date_trunc('second', now()) + interval '90 s') #>> '{}'")
        flags = f"{WORD} --taps-updated --contract --timeout 0s"
        self.pour(0, glass="pint")
        self.assertEqual(self.deploy(f"{flags} --until {until}", 6), "approval")
        self.approve()
        self.assertEqual(self.deploy(f"{flags} --until {until}", 6), "devices")
        self.pour(0, 20)
        wait_until(lambda: self.rows("SELECT 1 WHERE now() > %s::timestamptz", (until,)), 120, "the window ends")
        self.assertEqual((self.deploy(flags, 6), self.have("glass")[0]), ("approval", True))

    @only_long(SHORTER)
    def test_production_undoes_revisions_beside_a_side_contract(self):
        self.add_glass()
        self.make_team()
        self.stage.agents[1].stop()
        self.commit("revision --drop-column glass")
        flags = f"{WORD} --taps-updated --contract --timeout 0s"
        self.assertEqual(self.deploy(flags, 6), "approval")
        self.approve()
        self.assertEqual(self.deploy(flags, 6), "devices")
        self.assertRegex(self.shell("tapline-central change list"), r"c0001.*split")
        self.write_revision("app", "nickname", *NICKNAME)
        self.shell("tapline-central change apply", 3)
        self.assertIn("rollback: a downgrade", self.stdout)
        self.approve()
        self.shell(f"tapline-central change apply {WORD}")
        self.assertEqual(self.deploy(flags, 6), "devices")
        self.stage.agents[1].start()
        wait_until(lambda: ": done" in self.shell("tapline-central rollout status"), 60, "the tap is back")
        self.assertEqual((self.deploy(flags), self.have("glass")[0]), ("done", False))

        self.write_revision("app", "mugs", "CREATE TABLE mugs (id integer);", "DROP TABLE mugs;")
        self.configure()
        self.deploy(flags)
        self.deploy(f"{WORD} --undo")
        self.assertIn("is a downgrade", self.stderr)
        self.assertEqual(self.rows("SELECT to_regclass('mugs'), count(nickname) FROM guests"), [(None, 0)])
        self.assertFalse(self.have("glass")[0])
        self.shell("tapline-central check && tapline-central verify-migrations --lineage app")


if __name__ == "__main__":
    unittest.main(verbosity=2)
