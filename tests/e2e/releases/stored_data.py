"""What each release has stored opens whole: tests/releases/record_data made these archives with the real programs."""
# ctest: busy pg18

import contextlib
import json
import pathlib
import shutil
import subprocess
import unittest

from lab import Agent, Central, Cluster, Stage, run_command, sql, unmarked, wait_until, work_directory
from lab.backend import write_pour
from lab.books_case import ACCOUNTS
from lab.change_case import WORD, ChangeCase
from lab.programs import ROOT, clean_environment, must

ARRIVED = "SELECT (SELECT count(*) FROM pours) + (SELECT count(*) FROM tapline.quarantine WHERE state = 'waiting')"
DEVICE = {"TAPLINE_TEST_FINGERPRINT": "stored", "TAPLINE_REVISION_PROBATION_S": "0"}
CONFIRM = ("--confirm", WORD)


class StoredCase(unittest.TestCase):
    def unpack(self, release):
        self.home = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.home)
        subprocess.run(["tar", "--extract", "--no-same-owner", "--file", f"{ROOT}/tests/releases/{release}.tar.xz"],
                       cwd=self.home, check=True)
        self.cluster = self.enterContext(Cluster())
        self.cluster.rows(f"CREATE ROLE {Stage.GATEWAY_ROLE} LOGIN", database="postgres")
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

    def start(self, service):
        self.addCleanup(service.stop)
        return service.start()

    def deliver(self):
        central = self.start(Central(str(self.home), self.cluster.url("bar")))
        agent = self.start(Agent(str(self.home), self.journal, central.url, "pi", env=DEVICE))
        wait_until(lambda: unmarked(self.journal) == 0, 60, agent.log_tail)

    def check_accounts(self):
        self.assertEqual(dict(self.cluster.rows(ACCOUNTS)), json.loads((self.home / "accounts.json").read_text()))
        self.central("reconcile")


class StoredData(StoredCase):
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
        self.assertEqual(self.cluster.one(ARRIVED), 12)
        self.check_accounts()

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
        self.deliver()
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
        self.check_user_revision_period_and_copies()

    def test_ec4d1831(self):
        self.check_release("ec4d1831")
        self.check_rules_and_key_conversion()
        self.check_user_revision_period_and_copies()

    def test_a_change_of_ec4d1831_is_undone_by_restoring_its_backup(self):
        self.unpack("ec4d1831")
        self.central("change", "transfer", "--reason", "restored for a test", *CONFIRM)
        undo = ("change", "undo", "--restore", "--revisions", self.home / "migrations", "--spread", "0", *CONFIRM)
        self.assertEqual(self.central(*undo)["way"], "restore")
        self.check_database()
        self.check_unsent_pours_arrive_once()

    def test_pours_that_the_backend_booked_are_not_charged_again(self):
        self.unpack("ec4d1831.outage")
        self.central("upgrade", "--lineage", "tapline")
        self.assertEqual(unmarked(self.journal), 1)
        self.deliver()
        receipts = self.cluster.rows("SELECT volume_ml, tapline.flag_names(flags) FROM tapline.receipt ORDER BY seq")
        self.assertEqual(receipts, [(300, ["booked_by_backend"]), (200, ["booked_by_backend"])])
        self.check_accounts()

    def check_user_revision_period_and_copies(self):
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


class StoredDeployments(StoredCase):
    """No command gets --dir, so each depends on the stored project file."""

    def reopen(self, archive):
        self.unpack(archive)
        self.enterContext(contextlib.chdir(self.home / "project"))
        subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm all",
                       shell=True, check=True, env=clean_environment({"GIT_CONFIG_GLOBAL": "/dev/null"}))
        self.central("environment", "production")
        self.central("change", "transfer", "--reason", "restored for a test", *CONFIRM)
        self.check_accounts()
        self.journals = [str(self.home / f"journal{tap}.db") for tap in (1, 2)]
        self.start_central()

    def start_central(self):
        """The stored certificates expire, so there is a new CA, and the devices enrol again."""
        tls, config = str(self.home / "new_tls"), self.home / "serve.toml"
        config.write_text("[fleet]\nheartbeat_s = 5\n")
        self.central("tls", "init", "--name", "127.0.0.1", "--dir", tls)
        self.server = self.start(Central(str(self.home), self.cluster.url("bar"), tls=tls, config=str(config)))
        self.server.wait_ready()

    def start_device(self, tap):
        name, state = f"bar-{tap}", str(self.home / f"new-{tap}.state")
        token = self.central("devices", "enroll", name, "--tap", tap, "--tls", self.server.tls)["token"]
        must("tapline-agent", ["enroll", self.server.url, "--state-dir", state], stdin=token + "\n", env=DEVICE)
        self.start(Agent(str(self.home), self.journals[tap - 1], self.server.url, name, env=DEVICE, state_dir=state))

    def check_every_pour_is_charged_once(self):
        query = "SELECT client_tx_id FROM pours"
        self.assertCountEqual(self.cluster.rows(query), [row for file in self.journals for row in sql(file, query)])
        self.central("reconcile")

    def added_columns(self):
        """Those of PostgreSQL, and of each journal."""
        tables = [self.cluster.rows("SELECT attname FROM pg_attribute WHERE attrelid = 'pours'::regclass"),
                  *(sql(journal, "SELECT name FROM pragma_table_info('pours')") for journal in self.journals)]
        return [[name for name in ("glass", "foam_ml") if (name,) in columns] for columns in tables]

    def foam_values(self):
        wait_until(lambda: not any(map(unmarked, self.journals)), 60, "every pour is acknowledged")
        return self.cluster.one("SELECT array_agg(foam_ml ORDER BY foam_ml) FROM pours WHERE foam_ml > 0")

    def test_a_finished_deployment_fills_its_columns_and_can_be_undone(self):
        self.reopen("ec4d1831.deployed")
        history = self.run_json("tapline-agent", ["history", "--state-dir", self.home / "bar-1.state"])
        self.assertEqual([event["kind"] for event in history["events"]], ["start", "warning", "stop"])
        self.assertEqual(self.added_columns(), [["glass", "foam_ml"]] * 3)
        [(card,)] = sql(self.journals[0], "SELECT DISTINCT card_uid FROM pours")
        write_pour(self.journals[0], card, 10, foam_ml=8)
        # A device keeps a column until enough pours show that its tap no longer writes it.
        for _ in range(50):
            write_pour(self.journals[0], card, 10)
        self.start_device(1)
        self.start_device(2)
        self.assertEqual(self.foam_values(), [7, 7, 8])
        losses = ("--lose", "public.pours.glass", "--lose", "public.pours.foam_ml")
        self.assertEqual(self.central("deploy", "--undo", "--taps-updated", *losses, *CONFIRM)["outcome"], "done")
        self.assertEqual(self.added_columns(), [[]] * 3)
        self.check_every_pour_is_charged_once()

    def test_a_waiting_deployment_goes_on_when_its_device_returns(self):
        self.reopen("ec4d1831.deploying")
        self.assertEqual(self.added_columns(), [["glass", "foam_ml"], ["foam_ml"], ["glass", "foam_ml"]])
        deploy = ("deploy", "--taps-updated", "--widen", "--contract", *CONFIRM)
        self.start_device(1)
        self.assertEqual(self.central(*deploy, "--timeout", "0s", codes=(6,))["reason"], "devices")
        self.start_device(2)
        self.assertEqual(self.foam_values(), [7, 7, 9])
        self.assertEqual(self.central(*deploy)["outcome"], "done")
        self.assertEqual(self.added_columns(), [["foam_ml"]] * 3)
        self.assertEqual(self.central("check")["findings"], [])
        self.check_every_pour_is_charged_once()


if __name__ == "__main__":
    unittest.main(verbosity=2)
