"""What each release has stored opens whole: tests/releases/record_data made these archives with the real programs."""
# ctest: busy pg18

import json
import pathlib
import shutil
import subprocess
import unittest

from lab import Agent, Central, Cluster, run_command, sql, unmarked, wait_until, work_directory
from lab.books_case import ACCOUNTS
from lab.change_case import WORD, ChangeCase
from lab.programs import ROOT

ARRIVED = "SELECT (SELECT count(*) FROM pours) + (SELECT count(*) FROM tapline.quarantine WHERE state = 'waiting')"
CONFIRM = ("--confirm", WORD)


class StoredData(unittest.TestCase):
    def unpack(self, release):
        self.home = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.home)
        subprocess.run(["tar", "--extract", "--no-same-owner", "--file", f"{ROOT}/tests/releases/{release}.tar.xz"],
                       cwd=self.home, check=True)
        self.cluster = self.enterContext(Cluster())
        for dump in (self.home / "databases").iterdir():
            subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", "--file", dump,
                            self.cluster.create_database(dump.stem)], check=True, stdout=subprocess.DEVNULL)
        (self.home / "central.toml").write_text(
            f'[backup]\ndir = "{self.home}/backups"\n[change]\ndir = "{self.home}/changes"\n{ChangeCase.SETTINGS}')
        self.journal = str(self.home / "journal.db")

    def run_json(self, name, words, codes=(0,), database="bar"):
        done = run_command(name, [*map(str, words), "--json"], timeout_s=120, env={
            "DATABASE_URL": self.cluster.url(database), "TAPLINE_CENTRAL_CONFIG": f"{self.home}/central.toml"})
        self.assertIn(done.returncode, codes, f"{words}\n{done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    def central(self, *words, **options):
        return self.run_json("tapline-central", words, **options)

    def check_records_and_backups(self):
        self.assertEqual(self.central("audit", "verify"), {"changes": 1, "findings": []})
        listed = self.central("backup", "list")
        self.assertEqual((len(listed["backups"]), listed["unreadable"]), (2, []))
        self.central("backup", "verify", listed["backups"][0]["backup"])
        self.assertEqual(self.central("change", "report", "c0001")["events"][-1]["event"], "closed")
        self.central("change", "transfer", "--reason", "restored for a test", *CONFIRM)
        self.central("change", "undo", "--revisions", self.home / "migrations", "--spread", "0", *CONFIRM)
        self.assertEqual(self.cluster.one("SELECT version_num FROM alembic_version"), "0001_m1_baseline")

    def check_database(self):
        self.central("change", "apply", "--spread", "0", *CONFIRM)
        self.assertEqual(self.central("check")["findings"], [])
        self.assertEqual(dict(self.cluster.rows(ACCOUNTS)), json.loads((self.home / "accounts.json").read_text()))
        self.assertEqual(self.cluster.one(ARRIVED), 12)
        self.central("reconcile")

    def check_device(self):
        self.central("tls", "show", "--dir", self.home / "tls", codes=(0, 1))
        checks = self.run_json("tapline-agent", ["doctor", "--state-dir", self.home / "enrolled.state", "--journal",
                                                 self.journal, "--time-limit", "60"], range(6))["checks"]
        verdicts = {check["id"]: check["verdict"] for check in checks}
        self.assertEqual([verdicts[name] for name in ("identity", "journal_integrity", "schema_drift")], ["ok"] * 3)
        status = ["status", "--journal", self.journal, "--status-file", self.home / "status"]
        self.assertEqual(self.run_json("tapline-agent", status, range(6))["journals"][0]["depth"], 3)

    def check_unsent_pours_arrive_once(self):
        self.central("import", self.home / "export.jsonl", "--dry-run", codes=(0, 5))
        central = Central(str(self.home), self.cluster.url("bar"))
        agent = Agent(str(self.home), self.journal, central.url, "pi", env={"TAPLINE_TEST_FINGERPRINT": "stored"})
        for service in (central, agent):
            self.addCleanup(service.stop)
            service.start()
        wait_until(lambda: unmarked(self.journal) == 0, 60, agent.log_tail)
        self.assertEqual(self.cluster.one(ARRIVED), 15)
        self.assertEqual(self.cluster.one("SELECT count(DISTINCT (journal_id, epoch)) FROM tapline.receipt"), 1)
        self.central("reconcile")

    def check_rules_and_key_conversion(self):
        self.assertIn("stored", [rules["name"] for rules in self.central("rules", "list")["rules"]])
        self.assertEqual(self.central("rekey", "status", database="keys")["revision"], "rekey1_fill")
        self.central("upgrade", "--lineage", "app", "--dir", self.home / "keys", database="keys")
        self.central("rekey", "verify", database="keys")

    def check_release(self, release):
        self.unpack(release)
        self.check_records_and_backups()
        self.check_database()
        self.check_device()
        self.check_unsent_pours_arrive_once()

    def test_6ccdcec(self):
        self.check_release("6ccdcec")

    def test_067108c3(self):
        self.check_release("067108c3")
        self.check_rules_and_key_conversion()

    def test_fd73ca45(self):
        self.check_release("fd73ca45")
        self.check_rules_and_key_conversion()
        self.assertEqual(sql(self.journal, "SELECT count(glass) FROM pours"), [(0,)])
        self.assertEqual(self.run_json("tapline-agent", ["journal", "current", self.journal])["user_revision"], "glass")
        self.assertEqual(len(self.central("period", "list")["periods"]), 1)
        [sealed] = (self.home / "offsite").iterdir()
        unsealed = self.home / "unsealed"
        self.central("backup", "unseal", sealed, "--recovery-key", self.home / "recovery.key", "--dir", unsealed)
        dump = f"{sealed.stem}.dump"
        self.assertEqual((unsealed / dump).read_bytes(), (self.home / "backups" / dump).read_bytes())
        shutil.rmtree(self.home / "changes")
        self.central("change", "sync")
        self.assertEqual(self.central("change", "report", "c0001")["events"][0]["event"], "planned")
        self.assertEqual(self.central("audit", "verify")["findings"], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
