"""Central behind PgBouncer: it works where a session stays one, and says so where it doesn't."""

import json
import unittest

import psycopg2

from lab import Stage, run_command, wait_until
from lab.pooler import WithPooler


class Pooled(WithPooler, unittest.TestCase):
    def setUp(self):
        self.stage = Stage(taps=1)
        self.stage.__enter__()
        self.addCleanup(self.stage.close, failed=False)

    def test_pours_are_settled_through_a_pool_of_sessions(self):
        self.stage.central.stop()
        self.stage.central.env["DATABASE_URL"] = self.pooler("session")
        self.stage.central.start().wait_ready()
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, count=50, rate=200).run()
        wait_until(lambda: self.stage.settled() == 50, 30, "all are settled")

    def test_a_commit_that_waits_for_a_standby_has_its_limit_behind_a_pooler_too(self):
        self.stage.central.stop()
        self.stage.central.env["DATABASE_URL"] = self.pooler("session")
        self.stage.central.start(TAPLINE_TEST_STANDBY_LIMIT_MS="100").wait_ready()
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, count=1).run()
        wait_until(self.stage.settled, 30, "the first one is settled")
        self.stage.cluster.rows("ALTER SYSTEM SET synchronous_standby_names = 'none'")
        self.stage.cluster.rows("SELECT pg_reload_conf()")
        self.stage.add_tap(journal, seconds=600, rate=20).start()  # the server reads its settings a little later
        wait_until(lambda: "no standby has confirmed" in self.stage.central.log_text(), 30, "it gives the wait up")

    def test_a_backup_is_verified_whether_or_not_the_pooler_offers_other_databases(self):
        for databases in ("bar", "*"):
            env = {"DATABASE_URL": self.pooler("session", databases)}
            settings = self.stage.path("backup.toml")
            with open(settings, "w", encoding="utf-8") as file:
                file.write(f'[backup]\ndir = "{self.stage.path("backups")}"\n')
            done = run_command("tapline-central", ["backup", "take", "--json", "--config", settings], env=env)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertTrue(json.loads(done.stdout)["verified_at"])

    def test_a_change_is_recorded_whether_or_not_the_pooler_offers_the_shared_records(self):
        def change(databases, directory, *words):
            return run_command("tapline-central", ["change", *words, "--changes", self.stage.path(directory)],
                               env={"DATABASE_URL": self.pooler("session", databases)})

        self.stage.cluster.rows("CREATE EXTENSION hstore")
        done = change("bar", "here", "plan", "--title", "x", "--accept", "extension hstore=ours")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("only this machine's change records", done.stderr)
        change("*", "here", "abandon", "--reason", "rain")
        self.assertIn("abandoned", change("*", "there", "list").stdout)

    def test_a_pool_of_transactions_that_takes_turns_is_refused(self):
        url = self.pooler("transaction", round_robin=1)
        clients = [psycopg2.connect(url) for _ in range(3)]
        for client in clients:
            client.cursor().execute("SELECT 1")
        for client in clients:
            client.commit()
            client.close()
        self.assertEqual(run_command("tapline-central", ["upgrade"], env={"DATABASE_URL": url}).returncode, 3)

    def test_no_command_leaves_a_setting_in_a_pool_of_transactions(self):
        url = self.pooler("transaction")
        for verb in (["doctor"], ["devices"], ["backup", "take", "--backups", self.stage.path("backups")]):
            done = run_command("tapline-central", verb, env={"DATABASE_URL": url})
            self.assertIn("pool_mode=session", done.stdout + done.stderr)
        for till in [psycopg2.connect(url) for _ in range(3)]:
            self.addCleanup(till.close)
            cursor = till.cursor()
            cursor.execute("SELECT name FROM pg_settings WHERE source = 'session' AND name <> 'application_name'")
            self.assertEqual(cursor.fetchall(), [])

    def test_a_pool_of_transactions_is_refused_before_anything_is_done(self):
        env = {"DATABASE_URL": self.pooler("transaction")}
        for verb in (["serve", "--check"], ["upgrade"]):
            done = run_command("tapline-central", verb, env=env)
            self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
            self.assertIn("pool_mode=session", done.stderr)
        locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
        self.stage.central.stop()
        self.assertEqual(self.stage.cluster.one(locks), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
