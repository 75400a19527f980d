"""What each release has stored opens whole: tests/releases/record_data made these archives with the real programs."""
# ctest: busy pg18

import contextlib
import json
import pathlib
import re
import shlex
import shutil
import ssl
import subprocess
import unittest

from lab import Agent, Central, Cluster, sql, unmarked, wait_until
from lab.backend import write_pour
from lab.books_case import ACCOUNTS, ENTER_GUEST
from lab.existing_bar import HEAD
from lab.manual_page import read_page, steps_of
from lab.page_case import Visitor
from lab.programs import clean_environment, copy_command_to, must
from lab.stored_case import CONFIRM, StoredCase
from lab.waiting import free_port

ARRIVED = "SELECT (SELECT count(*) FROM pours) + (SELECT count(*) FROM tapline.quarantine WHERE state = 'waiting')"
DEVICE = {"TAPLINE_TEST_FINGERPRINT": "stored", "TAPLINE_REVISION_PROBATION_S": "0"}
OWN_REVISION = "SELECT version_num FROM tapline.alembic_version"
LOSE_COLUMNS = ("--lose", "public.pours.glass", "--lose", "public.pours.foam_ml")
# What must stay as the release showed it: a command, a list in its JSON, and the members of that list's entries.
FIGURES = (("pours list", "pours",
            "client_tx_id poured_at tap_id guest beer volume_ml amount_cents flags unseen_flags"),
           ("quarantine list", "quarantine", "id client_tx_id code"),
           ("kegs --all", "kegs", "tap beer size_ml left_ml"),
           ("kegs --all", "removed", "tap beer size_ml left_ml removed_at"))


class StoredBar(StoredCase):
    def start_programs(self):
        central = self.start(Central(str(self.home), self.cluster.url("bar")))
        return self.start(Agent(str(self.home), self.journal, central.url, "pi", env=DEVICE))

    def deliver(self):
        agent = self.start_programs()
        wait_until(lambda: unmarked(self.journal) == 0, 60, agent.log_tail)

    def enter_project(self):
        self.enterContext(contextlib.chdir(self.home / "project"))
        subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm all",
                       shell=True, check=True, env=clean_environment({"GIT_CONFIG_GLOBAL": "/dev/null"}))
        self.central("environment", "production")
        self.transfer_changes()
        self.deploy_own_schema()

    def transfer_changes(self):
        self.central("change", "transfer", "--reason", "restored for a test", *CONFIRM)

    def gaps(self, status):
        return [problem["since"] for problem in status["problems"] if problem["kind"] == "gap"]

    def rebuild(self, *words):
        """Gives the bar a new PostgreSQL and a new disk, and returns the report."""
        self.cluster = self.enterContext(Cluster())
        words = [*words, "--root", str(self.home / "new"), "--no-start", "--json"]
        with contextlib.chdir(self.home):
            rebuilt = json.loads(must("tapline-central", words, timeout_s=120,
                                      env={"DATABASE_URL": self.cluster.url("postgres")}).stdout)
        self.assertEqual((self.cluster.one(OWN_REVISION), rebuilt["lost"]["gap"]), (HEAD, 1))
        return rebuilt

    def check_accounts(self):
        self.assertEqual(dict(self.cluster.rows(ACCOUNTS)), json.loads((self.home / "accounts.json").read_text()))
        self.central("reconcile")

    def shown(self, command):
        """What the release itself printed for the stored bar. Archives have that since 6153e336."""
        return json.loads((self.home / "shown.json").read_text())[command]

    def check_figures(self):
        for command, name, members in FIGURES:
            now, then = ([{member: entry[member] for member in members.split()} for entry in result.get(name, [])]
                         for result in (self.central(*command.split(), codes=(0, 1, 5)), self.shown(command)))
            self.assertEqual(now, then, command)
        then = self.shown("takings")
        now = self.central("takings", "--from", then["from"], "--through", then["to"], codes=(0, 1))
        self.assertLessEqual(then["total"].items(), now["total"].items())


class StoredData(StoredBar):
    def undo(self, *options, **how):
        return self.central("change", "undo", "c0001", "--revisions", self.home / "migrations", "--spread", "0",
                            *options, *CONFIRM, **how)

    def check_undo_by_downgrade(self):
        self.assertEqual(self.undo()["way"], "downgrade")
        self.assertEqual(self.cluster.one("SELECT version_num FROM alembic_version"), "0001_m1_baseline")

    def check_records_and_backups(self):
        self.assertEqual(self.central("audit", "verify"), {"changes": 1, "findings": []})
        listed = self.central("backup", "list")
        self.assertEqual((len(listed["backups"]), listed["unreadable"]), (2, []))
        self.central("backup", "verify", listed["backups"][0]["backup"])
        self.assertEqual(self.central("change", "report", "c0001")["events"][-1]["event"], "closed")

    def check_database(self):
        self.assertEqual(self.cluster.one(OWN_REVISION), HEAD)
        self.assertEqual(self.central("check")["findings"], [])
        self.assertEqual(self.cluster.one(ARRIVED), 12)
        self.check_accounts()
        if (self.home / "shown.json").exists():
            self.check_figures()

    def check_device(self):
        self.central("tls", "show", "--tls", self.home / "tls", codes=(0, 1))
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
        self.transfer_changes()
        self.check_undo_by_downgrade()
        self.deploy_own_schema()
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

    def test_2e3f6555(self):
        self.check_release("2e3f6555")
        self.check_rules_and_key_conversion()
        self.check_user_revision_period_and_copies()

    def test_6153e336(self):
        self.check_release("6153e336")
        self.check_rules_and_key_conversion()
        self.check_user_revision_period_and_copies()

    def test_a_change_of_6ccdcec_is_undone_by_its_downgrade_after_the_upgrade(self):
        self.unpack("6ccdcec")
        self.transfer_changes()
        self.deploy_own_schema()
        self.check_undo_by_downgrade()
        self.check_database()

    def test_a_server_of_067108c3_is_rebuilt_from_its_backups_and_its_ca_key(self):
        self.unpack("067108c3")
        self.rebuild("rebuild", "--source", "backups", "--ca-key", "tls/ca.key", "--name", "127.0.0.1")
        self.assertEqual(self.cluster.one(ARRIVED), 12)
        self.assertEqual(dict(self.cluster.rows(ACCOUNTS)), json.loads((self.home / "accounts.json").read_text()))

    def test_a_change_of_ec4d1831_is_undone_by_restoring_its_backup(self):
        self.check_undo_by_restore("ec4d1831")

    def test_a_change_of_2e3f6555_is_undone_by_restoring_its_backup(self):
        self.check_undo_by_restore("2e3f6555")

    def test_a_change_of_6153e336_is_undone_by_restoring_its_backup(self):
        self.check_undo_by_restore("6153e336")

    def test_a_revision_that_6153e336_ran_is_reverted_without_its_file(self):
        self.unpack("6153e336")
        (self.home / "migrations/app/aaaa.sql").unlink()
        self.central("environment", "dev", *CONFIRM)
        self.central("downgrade", "0001_m1_baseline", "--lineage", "app", "--dir", self.home / "migrations")
        self.assertEqual(self.cluster.one("SELECT version_num FROM alembic_version"), "0001_m1_baseline")
        self.deploy_own_schema()
        self.check_accounts()

    def check_undo_by_restore(self, release):
        self.unpack(release)
        self.transfer_changes()
        if self.cluster.one(OWN_REVISION) != HEAD:
            self.assertIn("tapline-central deploy", self.undo("--restore", codes=(3,))["error"]["hint"])
        self.deploy_own_schema()
        self.assertEqual(self.undo("--restore")["way"], "restore")
        self.check_database()
        self.check_unsent_pours_arrive_once()

    def test_pours_that_the_backend_booked_beside_ec4d1831_are_not_charged_again(self):
        self.check_outage("ec4d1831")

    def test_pours_that_the_backend_booked_beside_2e3f6555_are_not_charged_again(self):
        self.check_outage("2e3f6555")

    def test_pours_that_the_backend_booked_beside_6153e336_are_not_charged_again(self):
        self.check_outage("6153e336")

    def check_outage(self, release):
        self.unpack(f"{release}.outage")
        self.deploy_own_schema()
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
        self.central("backup", "unseal", sealed, "--recovery-key", self.home / "recovery.key",
                     "--backups", unsealed)
        dump = f"{sealed.stem}.dump"
        self.assertEqual((unsealed / dump).read_bytes(), (self.home / "backups" / dump).read_bytes())
        shutil.rmtree(self.home / "changes")
        self.central("change", "sync")
        self.assertEqual(self.central("change", "report", "c0001")["events"][0]["event"], "planned")
        self.assertEqual(self.central("audit", "verify")["findings"], [])


class StoredDeployments(StoredBar):
    """No command gets --dir, so each depends on the stored project file."""

    RELEASE = "ec4d1831"
    AFTER_RETIRING = ["foam_ml"]  # The added columns of a journal once `glass` is retired.

    def reopen(self, state):
        self.unpack(f"{self.RELEASE}.{state}")
        self.enter_project()
        self.check_accounts()
        self.journals = [str(self.home / f"journal{tap}.db") for tap in (1, 2)]
        self.start_central()

    def start_central(self):
        """The stored certificates expire, so there is a new CA, and the devices enrol again."""
        tls, config = str(self.home / "new_tls"), self.home / "serve.toml"
        config.write_text("[fleet]\nheartbeat_s = 5\n")
        self.central("tls", "init", "--name", "127.0.0.1", "--tls", tls)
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

    def journal_revisions(self):
        return [self.run_json("tapline-agent", ["journal", "current", file])["user_revision"] for file in self.journals]

    def foam_values(self):
        wait_until(lambda: not any(map(unmarked, self.journals)), 60, "every pour is acknowledged")
        return self.cluster.one("SELECT array_agg(foam_ml ORDER BY foam_ml) FROM pours WHERE foam_ml > 0")

    def test_a_finished_deployment_fills_its_columns_and_can_be_undone(self):
        self.reopen("deployed")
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
        undo = ("deploy", "--undo", "--taps-updated", *LOSE_COLUMNS, *CONFIRM)
        self.assertEqual(self.central(*undo)["outcome"], "done")
        self.assertEqual(self.added_columns(), [[]] * 3)
        self.check_every_pour_is_charged_once()

    def test_a_waiting_deployment_goes_on_when_its_device_returns(self):
        self.reopen("deploying")
        self.assertEqual(self.added_columns(), [["glass", "foam_ml"], self.AFTER_RETIRING, ["glass", "foam_ml"]])
        migrated, absent = self.journal_revisions()
        self.assertNotEqual(migrated, absent)
        deploy = ("deploy", "--taps-updated", "--widen", "--contract", *CONFIRM)
        self.start_device(1)
        self.assertEqual(self.central(*deploy, "--timeout", "0s", codes=(6,))["reason"], "devices")
        self.start_device(2)
        self.assertEqual(self.foam_values(), [7, 7, 9])
        self.assertEqual(self.central(*deploy)["outcome"], "done")
        self.assertEqual(self.added_columns(), [["foam_ml"], self.AFTER_RETIRING, self.AFTER_RETIRING])
        self.assertEqual(self.journal_revisions(), [migrated] * 2)
        self.assertEqual(self.central("check")["findings"], [])
        self.check_every_pour_is_charged_once()


class DeploymentsOf2e3f6555(StoredDeployments):
    RELEASE = "2e3f6555"
    AFTER_RETIRING = ["glass", "foam_ml"]  # This release's revision leaves a retired column in the journals.


class DeploymentsOf6153e336(DeploymentsOf2e3f6555):
    RELEASE = "6153e336"

    def check_both_columns_are_deployed(self, *options):
        self.assertEqual(self.central("deploy", *options, "--widen", *CONFIRM)["outcome"], "done")
        self.assertEqual(self.added_columns(), [["glass", "foam_ml"]] * 3)

    def test_an_undone_deployment_is_deployed_again(self):
        self.reopen("undone")
        self.check_figures()
        self.assertEqual(self.added_columns(), [[]] * 3)
        self.start_device(1)
        self.start_device(2)
        self.check_both_columns_are_deployed()
        write_pour(self.journals[0], self.shown("pours list")["pours"][0]["card_uid"], 10, foam_ml=8)
        self.assertEqual(self.foam_values(), [7, 7, 8])  # The deployment refills the column.
        self.assertEqual(self.central("check")["findings"], [])
        self.check_every_pour_is_charged_once()

    def test_a_deployment_that_a_restore_loses_is_repeated_from_its_record(self):
        self.reopen("deployed")
        self.server.stop()
        self.enterContext(contextlib.chdir(self.home))
        shutil.rmtree(self.home / "project/migrations")
        stored = next(one for one in self.central("backup", "list")["backups"] if one["heads"].startswith("0001_"))
        self.cluster.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.central("backup", "restore", stored["backup"], "--into", "bar")
        self.transfer_changes()
        self.assertEqual(self.added_columns()[0], [])
        self.server.start().wait_ready()
        self.start_device(1)
        self.start_device(2)
        self.check_both_columns_are_deployed("--recorded")
        wait_until(lambda: self.foam_values() == [7, 7], 60, "the pours are resent with their values")


class StoredGap(StoredBar):
    """A restore has lost the pours of 200 and 300 ml, which were resent. The second waits for its lost guest. The pour
    of 400 ml came after the restore, and one of 500 ml is unsent."""

    def flags(self):
        return {pour["volume_ml"]: pour["flags"] for pour in self.central("pours", "list")["pours"]}

    def test_it_stays_open_with_its_flags_until_it_is_filled(self):
        self.unpack("6153e336.gap")
        self.deploy_own_schema()
        self.check_figures()
        self.check_accounts()
        [since] = self.gaps(self.shown("status"))
        self.assertEqual(self.gaps(self.central("status", codes=range(6))), [since])
        self.assertEqual(self.central("pours", "seen")["unseen_flags"], self.shown("pours seen")["unseen_flags"])
        self.deliver()
        self.assertEqual(self.flags(), {100: [], 200: ["resent"], 400: ["history_lost"]})
        [lost] = self.central("quarantine", "list", codes=(0, 1, 5))["lost"]
        self.assertEqual((lost["kind"], lost["cards"], lost["amount"]), ("guest", ["c0ffee00"], "150.00"))
        self.cluster.rows(ENTER_GUEST)
        self.central("quarantine", "resolve", *lost["ids"], "--all", "--guest", "Lovelace", "--reason", "entered again")
        self.central("gap", "close", "--rest", "entered", "--yes")
        self.assertEqual(self.gaps(self.central("status", codes=range(6))), [])
        charges = [(pour["volume_ml"], pour["amount_cents"]) for pour in self.central("pours", "list")["pours"]]
        self.assertCountEqual(charges, [(ml, 50 * ml) for ml in range(100, 600, 100)])
        self.central("reconcile")


class StoredInterruption(StoredBar):
    """The guest has paid for 100 ml, at 50 cents per ml. The tap then lost power at 320 ml, and that pour waits."""

    RELEASE = "2e3f6555"

    def setUp(self):
        self.unpack(f"{self.RELEASE}.interrupted")
        self.deploy_own_schema()
        self.assertEqual(self.cluster.rows("SELECT active_tap_id FROM visits"), [(1,)])
        [self.waiting] = self.central("quarantine", "list", codes=(0, 1, 5))["quarantine"]
        self.assertEqual(self.waiting["code"], "interrupted")

    def deliver_the_taps_row(self):
        """As from a salvaged card."""
        write_pour(self.journal, self.cluster.one("SELECT card_uid FROM visits"), 320, client_tx_id="power-cut",
                   short_id="POWERCUT")
        self.deliver()

    def check_charged_once_and_free(self):
        self.assertEqual(self.cluster.rows("SELECT volume_ml FROM pours ORDER BY 1"), [(100,), (320,)])
        guest = self.cluster.rows("SELECT balance * 100, active_tap_id FROM guests JOIN visits USING (guest_id)")
        self.assertEqual(guest, [(50_000 - 50 * 420, None)])
        self.assertEqual(self.central("quarantine", "list")["quarantine"], [])
        self.central("reconcile")

    def test_it_is_charged_once_although_the_taps_row_arrives_later(self):
        resolve = ("quarantine", "resolve", self.waiting["id"], "--reason", "power cut")
        self.central(*resolve)
        self.check_charged_once_and_free()
        self.central(*resolve, codes=range(6))
        self.deliver_the_taps_row()
        self.check_charged_once_and_free()

    def test_the_taps_row_replaces_it(self):
        self.deliver_the_taps_row()
        self.central("quarantine", "retry", "--all")  # Central would do that within a minute.
        self.check_charged_once_and_free()


class InterruptionOf6153e336(StoredInterruption):
    RELEASE = "6153e336"


class StoredSetup(StoredBar):
    """The recording bar that `setup` made with the package's paths. Commands find the database by its stored URL."""

    RELEASE = "2e3f6555"
    ROLE = "tapline LOGIN CREATEDB"
    SEALED = [(100, None), (200, 90), (300, 135)]
    ALL = [*SEALED, (400, 180), (500, 225)]

    def setUp(self):
        self.unpack(f"{self.RELEASE}.setup")
        for database in ("bar", "bar_tapline_changes"):
            self.cluster.rows(f"ALTER DATABASE {database} OWNER TO tapline", database="postgres")
        self.etc, self.state = self.home / "etc/tapline", self.home / "var/lib/tapline-central"
        self.config, self.port, self.page_port = self.etc / "central.toml", free_port(), free_port()
        # Only addresses and folders change, because a test can't have those of the package.
        self.places = {'"0.0.0.0:8444"': f'"127.0.0.1:{self.page_port}"', '"0.0.0.0:8443"': f'"127.0.0.1:{self.port}"',
                       "cp {file} /srv/offsite/": copy_command_to(self.home / "offsite")}
        self.replace(self.config, {
            **self.places,
            # The keys stand in tables, or since 6153e336 have dotted names.
            r"(?m)^(backup\.|)copy_command =": rf'\1dir = "{self.state}/backups"\n\g<0>',
            r"(?m)^(change\.|)one_person =": rf'\1dir = "{self.state}/changes"\n\g<0>'})
        self.replace(self.etc / "database_url", {r"\?.*": "?" + self.cluster.url().partition("?")[2]})

    def replace(self, file, replacements):
        text = file.read_text()
        for pattern, replacement in replacements.items():
            text, count = re.subn(pattern, replacement, text)
            self.assertTrue(count, pattern)
        file.write_text(text)

    def environment(self, database):
        return {"TAPLINE_CENTRAL_CONFIG": str(self.config)}

    def serve(self):
        """As the unit does. The stored certificates expire, so there is a new CA, and the device enrols again."""
        tls, credentials, state = self.etc / "tls", self.home / "credentials", str(self.home / "new.state")
        self.central("tls", "show", "--tls", tls, codes=(0, 1))
        shutil.rmtree(tls)
        self.central("tls", "init", "--name", "127.0.0.1", "--tls", tls)
        shutil.copytree(tls, credentials)
        shutil.copy(self.etc / "database_url", credentials)
        server = Central(str(self.home), port=self.port, tls=str(tls))
        server.command[2:] = ["--config", str(self.config)]
        server.env = {"CREDENTIALS_DIRECTORY": str(credentials)}
        self.start(server).wait_ready()
        token = self.central("devices", "enroll", "bar-1", "--tls", tls, "--yes")["token"]
        must("tapline-agent", ["enroll", server.url, "--state-dir", state], stdin=token + "\n", env=DEVICE)
        agent = self.start(Agent(str(self.home), self.journal, server.url, "bar-1", env=DEVICE, state_dir=state))
        wait_until(lambda: unmarked(self.journal) == 0, 60, agent.log_tail)

    def recorded(self, database="bar"):
        return self.cluster.rows("SELECT volume_ml, pulses FROM pour_log ORDER BY 1", database=database)

    def test_it_serves_taps_and_its_page_with_its_own_settings(self):
        self.enter_project()
        self.serve()
        self.assertEqual(self.recorded(), self.ALL)
        visitor = Visitor(self.page_port, ssl.create_default_context(cafile=self.etc / "tls/ca.pem"))
        self.assertNotEqual(visitor.get("/pours").status, 200)
        visitor.log_in("anna")
        self.assertEqual(visitor.get("/pours").status, 200)
        self.assertIn("bar-1", visitor.get("/devices").text())
        self.assertEqual(self.central("check")["findings"], [])
        self.assertFalse(self.central("status", codes=range(6))["charges"])
        self.central("reconcile", "--journal", "all")
        # The stored key opens what the stored public key seals today, and the stored command copies.
        sealed = self.home / f"offsite/{self.central('backup', 'take')['backup']}.sealed"
        self.assertEqual(self.restore(sealed), self.ALL)

    def test_its_deployment_can_be_undone(self):
        self.enter_project()
        # A device keeps a column until enough pours show that its tap no longer writes it.
        for _ in range(50):
            write_pour(self.journal, None, 10)
        self.serve()
        undo = ("deploy", "--undo", "--taps-updated", "--lose", "public.pour_log.pulses", *CONFIRM)
        self.assertEqual(self.central(*undo)["outcome"], "done")
        self.assertNotIn("pulses", self.cluster.one("SELECT to_jsonb(p) FROM pour_log p LIMIT 1"))
        self.assertNotIn(("pulses",), sql(self.journal, "SELECT name FROM pragma_table_info('pours')"))
        self.assertEqual(self.cluster.rows("SELECT count(*), sum(volume_ml) FROM pour_log"), [(55, 2000)])

    def restore(self, sealed):
        """Returns its pours. The server's own backups play no part."""
        there = ("--backups", self.home / "unsealed")
        self.central("backup", "unseal", sealed, "--recovery-key", self.home / "recovery.key", *there)
        self.central("backup", "restore", sealed.stem, "--into", "restored", *there)
        return self.recorded("restored")

    def test_its_server_is_rebuilt_by_the_runbook_with_the_files_of_its_deployment(self):
        steps = {step.title: shlex.split(step.commands[0])[2:] for step in steps_of(read_page("runbooks/restore.md"))}
        rebuilt = self.rebuild(*(word.replace("offsite:tapline", "offsite")
                                 for word in steps["From the off-site backup"]))
        self.config = self.home / "new/etc/tapline/central.toml"
        self.replace(self.config, self.places)
        self.assertEqual(self.recorded(), self.SEALED)
        self.assertEqual(self.central("deploy", "--recorded")["outcome"], "done")
        self.assertEqual(self.central(*steps["Look"])["gap"]["id"], 1)
        self.central(*steps["Close"], "--yes")
        self.assertIsNone(self.central(*steps["Look"])["gap"])
        [note] = [note for note in rebuilt["notes"] if note.startswith("the revision files")]
        files = pathlib.Path(note.removeprefix("the revision files are in "))
        for folder in ("app", "journal"):
            self.assertCountEqual(*([file.read_text() for file in (project / folder).glob("*.sql")]
                                    for project in (files, self.home / "project/migrations")))

    def test_its_sealed_backup_is_restored(self):
        shutil.rmtree(self.state)
        [sealed] = (self.home / "offsite").iterdir()
        self.assertEqual(self.restore(sealed), self.SEALED)


class SetupOf6153e336(StoredSetup):
    RELEASE = "6153e336"

    def test_its_kegs_keep_their_levels_and_go_on_from_them(self):
        self.enter_project()
        self.check_figures()
        self.serve()
        levels = {keg["beer"]: keg["left_ml"] for keg in self.shown("kegs --all")["kegs"]}
        levels["Märzen"] -= 500
        levels["Cider"] = 20_000
        self.central("kegs", "tap", "2")  # A full keg like the last one.
        self.assertEqual({keg["beer"]: keg["left_ml"] for keg in self.central("kegs")["kegs"]}, levels)


if __name__ == "__main__":
    unittest.main(verbosity=2)
