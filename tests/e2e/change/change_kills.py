"""A change is killed, cut and starved at each of its steps: the next command tells the truth, and both ways on are open."""
# ctest: busy pg18

import os
import shutil
import subprocess
import threading
import unittest

from lab import wait_until
from lab.change_case import WORD, ChangeCase, revision
from lab.doctor_case import may_mount
from lab.kept import begins_with
from lab.long_run import LONG, only_long

STEPS = [f"a{number:03}" for number in range(1, 11)]
FAULTS = (
    "SELECT current_setting('lab.fault')::int WHERE current_setting('lab.fault', true) = 'error {id}';"
    "SELECT pg_sleep(600) WHERE current_setting('lab.fault', true) = 'slow {id}';"
    "ALTER TABLE kegs ADD COLUMN x{number} int;"
)


def step(number):
    before = STEPS[number - 1] if number else "0001_m1_baseline"
    up = f"CREATE TABLE t{number} (a int);" + FAULTS.format(id=STEPS[number], number=number)
    return revision(STEPS[number], before, up, f"DROP TABLE t{number}; ALTER TABLE kegs DROP COLUMN x{number};")


class Kills(ChangeCase):
    def ten_steps_are_approved(self):
        self.commit_with_snapshot(**{id: step(number) for number, id in enumerate(STEPS)})
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, 1, count=100, rate=500).run()
        self.prepared()

    def ends_well(self, heads):
        self.assertEqual(self.heads(), heads)
        self.assertIsNone(self.stage.cluster.one("SELECT tapline.hold_reason()"))
        self.stage.finish_taps()
        self.stage.wait_quiet()
        found = self.stage.compare()
        self.assertTrue(found["ok"], found)
        self.assertEqual(self.good("audit", "verify")["findings"], [])

    def killed_at(self, phase, *verb):
        code, _, errors = self.verb(*(verb or ("change", "run")), "--confirm", WORD, "--spread", "0",
                                    env={"TAPLINE_TEST_STOP_AT": phase})
        self.assertEqual(code, -9, f"{phase}: {errors}")
        return self.state()

    @begins_with(ten_steps_are_approved)
    def test_killed_at_every_step_the_next_run_goes_on_from_there(self):
        for phase in ("change.started", "change.held", "backup.dump", "change.backup"):
            standing = self.killed_at(phase)
            self.assertEqual((standing["state"], standing["cut"]), ("running", True), phase)
            self.assertEqual(standing["database_is"], "before its first step")
        # Killed when a later step of this run begins, mostly the second: those before it are done.
        for done, begins in [(done, 2) for done in range(1, 10)] if LONG else [(1, 2), (9, 9)]:
            standing = self.killed_at(f"change.step:{begins}")
            self.assertEqual(self.heads(), [STEPS[done - 1]])
            self.assertIn(f"{10 - done} of 10 are left", standing["database_is"])
        for phase in ("change.migrated", "change.checked", "change.released"):
            standing = self.killed_at(phase)
            self.assertIn("every step is done", standing["database_is"])
        code, said, errors = self.run_it()
        self.assertEqual((code, said.get("state")), (0, "closed"), errors)
        self.ends_well(["a010"])

    @only_long("change_losses.killed_between_two_steps_a_way_back_goes_on_and_accuses_nobody")
    @begins_with(ten_steps_are_approved)
    def test_killed_in_the_middle_it_is_taken_back_also_by_a_recovery_that_is_killed(self):
        self.killed_at("change.step:6")
        self.assertEqual(self.heads(), ["a005"])
        self.killed_at("change.recovering", "change", "recover")
        said = self.good("change", "recover", "--confirm", WORD, "--spread", "0")
        self.assertEqual(said["way"], "downgrade")
        self.ends_well(["0001_m1_baseline"])

    @begins_with(ten_steps_are_approved)
    def test_killed_around_the_swap_there_is_one_database_of_the_name(self):
        self.killed_at("change.step:6")
        names = "SELECT datname FROM pg_database WHERE datname = 'bar' OR datname ~ '^bar_failed'"
        for phase, heads, left in (
            ("change.restored", ["a005"], 1), ("change.swapping", ["a005"], 1), ("swap.between", ["a005"], 1),
            ("swap.commit", ["a005"], 1), ("swap.committed", ["0001_m1_baseline"], 2),
        ):
            with self.subTest(phase):
                self.killed_at(phase, "change", "recover", "--restore")
                self.assertEqual(len(self.stage.cluster.rows(names, database="postgres")), left)
                self.assertEqual(self.heads(), heads)
        said = self.good("change", "recover", "--restore", "--confirm", WORD, "--spread", "0")
        self.assertIn("in its place already", said["why"])
        self.ends_well(["0001_m1_baseline"])

    def failed_by(self, fault, id):
        """Exit code, what was said."""
        sql = self.stage.cluster.rows
        if fault == "SQL error":
            sql(f"ALTER ROLE ALL SET lab.fault = 'error {id}'")
            code, said, _ = self.run_it()
        elif fault == "lock time-out":
            blocker = self.stage.cluster.connect()
            blocker.autocommit = False
            blocker.cursor().execute("SELECT FROM kegs")
            code, said, _ = self.run_it("--lock-wait", "1")
            self.assertIn("waits for a lock held by process", said["failure"])
            blocker.close()
        else:
            sql(f"ALTER ROLE ALL SET lab.fault = 'slow {id}'")
            # Earlier steps run the same statement for a moment, without sleeping.
            running = "SELECT pid FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep(600)%' AND wait_event = 'PgSleep'"
            ended = []
            run = threading.Thread(target=lambda: ended.append(self.run_it()))
            run.start()
            wait_until(lambda: sql(running), 60, f"{id} sleeps")
            if fault == "lost connection":
                sql(f"SELECT pg_terminate_backend(pid) FROM ({running}) AS r")
            else:
                self.stage.cluster.restart_after_kill()
            run.join(120)
            code, said, _ = ended[0]
        sql("ALTER ROLE ALL RESET lab.fault")
        return code, said

    @begins_with(ten_steps_are_approved)
    def test_whatever_fails_at_a_step_the_next_command_tells_where_it_stands_and_a_way_back_is_open(self):
        """With TAPLINE_LONG at each of the ten."""
        for number in range(10) if LONG else (3,):
            place = f"{10 - number} of 10 are left" if number else "before its first step"
            for fault in ("SQL error", "lock time-out", "lost connection", "killed server", "killed tool"):
                with self.subTest(step=number + 1, fault=fault):
                    if fault == "killed tool":
                        self.killed_at("change.step:1")
                    else:
                        code, said = self.failed_by(fault, STEPS[number])
                        self.assertIn(code, (4, 5), said)
                    standing = self.state()
                    self.assertIn(place, standing["database_is"], standing)
            back = ("--restore",) if number % 2 else ()
            said = self.good("change", "recover", "--confirm", WORD, "--spread", "0", *back)
            self.assertEqual(said["way"], "restore" if back else "downgrade" if number else "nothing")
            self.ends_well(["0001_m1_baseline"])
            if number < 9 and LONG:
                self.prepared()

    @begins_with(ten_steps_are_approved)
    def test_without_room_for_its_backup_nothing_of_it_runs(self):
        if not may_mount(self.stage.directory):
            self.skipTest("mounting isn't allowed here")
        backups = self.stage.path("backups")
        shutil.move(backups, backups + ".kept")
        os.makedirs(backups)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", backups], check=True)
        try:
            for name in os.listdir(backups + ".kept"):
                shutil.copy(os.path.join(backups + ".kept", name), backups)
            # Few rows, so that the gate `growth` lets them pass, which no dump makes much smaller.
            self.stage.cluster.rows(
                "INSERT INTO audit_logs (log_id, action, details) SELECT gen_random_uuid(), 'x', (SELECT string_agg("
                "md5(random()::text || i || n), '') FROM generate_series(1, 12) AS i) FROM generate_series(1, 9000) AS n"
            )
            code, said, errors = self.run_it()
            self.assertEqual((code, said.get("state")), (5, "failed"), f"{said}\n{errors}")
            self.assertIn("No space left", said["failure"])
            self.assertEqual(self.state()["database_is"], "before its first step")
            self.assertEqual([name for name in os.listdir(backups) if "part" in name], [])
        finally:
            subprocess.run(["umount", "-l", backups], check=True)
        os.rmdir(backups)
        shutil.move(backups + ".kept", backups)
        self.assertEqual(self.good("change", "recover", "--confirm", WORD)["way"], "nothing")
        self.ends_well(["0001_m1_baseline"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
