"""Change records and their lock, shared by machines that have nothing in common but PostgreSQL."""
# ctest: pg18

import hashlib
import json
import pathlib
import shutil
import signal
import subprocess
import unittest
from typing import Any

from lab import wait_until
from lab.change_case import WORD, ChangeCase
from lab.cluster import USER
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import clean_environment, program
from lab.waiting import freeze

RECORDS = "bar_tapline_changes"
APPROVE = "change", "approve", "--as", "operator"
CONFIRMED = "--confirm", WORD, "--spread", "0"
SHORT = "change_shared.a_run_killed_between_its_two_writes_is_finished_on_the_other_machine"


class SharedRecords(ChangeCase):
    def setUp(self) -> None:
        super().setUp()
        assert self.stage.cluster
        self.cluster = self.stage.cluster
        self.here = pathlib.Path(self.stage.path("changes"))
        self.there = pathlib.Path(self.stage.path("there"))
        self.elsewhere = "--changes", str(self.there)

    def shared(self, sql: str) -> Any:
        return self.cluster.one(sql, database=RECORDS)

    def assert_same_everywhere(self) -> bytes:
        self.good("audit", "verify")
        self.good("audit", "verify", *self.elsewhere)
        here, there = ({file.relative_to(root): file.read_bytes() for file in root.glob("c*/*")}
                       for root in (self.here, self.there))
        self.assertEqual(here, there)
        return here[pathlib.Path("c0001/events")]

    def as_role(self, role: str) -> dict[str, str]:
        return {"DATABASE_URL": self.cluster.url().replace(f"//{USER}@", f"//{role}@")}

    def blocked_run(self, lease_ms: int) -> tuple["subprocess.Popen[str]", Any]:
        """Returns a run that waits in its step, and the connection that it waits for."""
        blocker = self.cluster.connect()
        self.addCleanup(blocker.close)
        blocker.cursor().execute("BEGIN; CREATE TABLE more ()")
        run = subprocess.Popen(
            [program("tapline-central"), "change", "run", *CONFIRMED, "--lock-wait", "600",
             "--json", "--config", self.config],
            env=clean_environment({"DATABASE_URL": self.stage.database_url, "TAPLINE_TEST_LEASE_MS": str(lease_ms)}),
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(run.communicate)
        self.addCleanup(run.kill)
        waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'transactionid' AND query ~ 'TABLE more'"
        wait_until(lambda: self.cluster.one(waits), 120, "the step waits")
        return run, blocker

    @begins_with(ChangeCase.more_is_approved)
    def test_a_run_killed_between_its_two_writes_is_finished_on_the_other_machine(self) -> None:
        killed = self.start("change", "list", *self.elsewhere, env={"TAPLINE_TEST_STOP_AT": "records.fetch"})
        self.assertEqual(killed.returncode, -9)
        self.good(*APPROVE, *self.elsewhere)
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "records.committed"})[0], -9)
        self.assertNotIn('"started"', (self.here / "c0001/events").read_text())
        self.assertEqual(self.verb("change", "status", *self.elsewhere)[1]["state"], "running")
        self.assertEqual(self.good("change", "run", *CONFIRMED, *self.elsewhere)["state"], "closed")
        self.assert_same_everywhere()
        self.cluster.halt()
        self.assertEqual(self.state()["state"], "closed")
        self.assertIn("only this machine's change records", self.verb("change", "list")[2])
        self.good("audit", "verify")

    @begins_with(ChangeCase.more_is_approved)
    def test_tampering_is_reported_and_neither_healed_nor_spread(self) -> None:
        events, original = self.here / "c0001/events", self.assert_same_everywhere()
        *earlier, last = original.splitlines(keepends=True)
        body = last[75:-1].replace(b"incident-owner", b"operator")
        rehashed = b'{"hash":"%s",%s\n' % (hashlib.sha256(body).hexdigest().encode(), body)
        for line, error in ((last[:75] + body + b"\n", "record_broken"), (rehashed, "record_diverged")):
            forged = b"".join([*earlier, line])
            events.write_bytes(forged)
            self.assertEqual(self.verb(*APPROVE)[1]["error"]["kind"], error)
            self.assertEqual((self.verb("audit", "verify")[0], events.read_bytes()), (1, forged))
            saved = self.good("change", "sync", "--keep", "shared")["replaced"]
            self.assertEqual(pathlib.Path(saved, "c0001/events").read_bytes(), forged)
            self.assertEqual(self.assert_same_everywhere(), original)
        self.shared("UPDATE event SET line = replace(line, 'incident-owner', 'operator')")
        shutil.rmtree(self.there)
        self.assertEqual([self.verb("audit", "verify", *where)[0] for where in ((), self.elsewhere)], [1, 1])
        self.assertFalse((self.there / "c0001").exists())
        self.good("change", "sync", "--keep", "local")
        self.assertEqual(self.assert_same_everywhere(), original)

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_a_frozen_run_loses_the_lock_and_leaves_its_successors_hold_alone(self) -> None:
        run, blocker = self.blocked_run(lease_ms=5000)
        self.assertIn(f"process {run.pid}", self.refused("change_busy", *APPROVE, *self.elsewhere)["message"])
        self.assertRegex(self.verb("change", "status", *self.elsewhere)[1]["next"], "^wait")
        self.good("change", "remind", *self.elsewhere)
        freeze(run.pid)
        blocker.close()
        locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
        wait_until(lambda: not self.cluster.one(locks), 60, "its sessions end")
        wait_until(lambda: self.shared("SELECT expires_at < now() FROM lease"), 60, "its lease expires")
        self.assertEqual(self.run_it(*self.elsewhere, env={"TAPLINE_TEST_STOP_AT": "change.held"})[0], -9)
        before = self.shared("SELECT count(*) FROM event"), (self.here / "c0001/events").read_bytes()
        run.send_signal(signal.SIGCONT)
        self.assertEqual(run.wait(60), 3)
        assert run.stdout
        self.assertEqual(json.loads(run.stdout.read())["error"]["kind"], "lock_lost")
        self.assertEqual((self.shared("SELECT count(*) FROM event"), (self.here / "c0001/events").read_bytes()), before)
        self.assertIn("c0001", self.cluster.one("SELECT tapline.hold_reason()"))
        self.good("change", "run", *CONFIRMED, *self.elsewhere)
        self.assert_same_everywhere()

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_a_run_reconnects_and_resends_the_lines_that_the_server_lost(self) -> None:
        run, blocker = self.blocked_run(lease_ms=30_000)
        self.shared("DELETE FROM event WHERE n > 3")
        self.cluster.rows("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %s", (RECORDS,))
        blocker.close()
        self.assertEqual(run.wait(120), 0)
        self.assertEqual(self.good("change", "recover", "--restore", *CONFIRMED, *self.elsewhere)["way"], "restore")
        self.assertIn(b'"recovered"', self.assert_same_everywhere())

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_a_failure_noted_while_the_server_was_down_yields_to_the_other_machines_run(self) -> None:
        run, _ = self.blocked_run(lease_ms=30_000)
        freeze(run.pid)
        self.cluster.halt()
        run.send_signal(signal.SIGCONT)
        run.wait(120)
        self.assertEqual(self.state()["state"], "failed")
        self.cluster.start()
        self.good("change", "run", *CONFIRMED, *self.elsewhere)
        self.assertEqual(self.state()["state"], "closed")
        self.assertIn('"event":"failed"', next(self.here.glob("replaced/*/c0001/events")).read_text())
        self.assert_same_everywhere()

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_two_directories_with_a_c0001_are_both_taken_over(self) -> None:
        self.cluster.rows(f"DROP DATABASE {RECORDS} WITH (FORCE)")
        plan = "change", "plan", "--title", "there", "--dir", self.files, *self.elsewhere
        self.assertEqual(self.verb(*plan, env={"TAPLINE_TEST_STOP_AT": "records.created"})[0], -9)
        self.assertEqual(self.good(*plan)["change"], "c0001")
        original = (self.here / "c0001/events").read_bytes()
        self.good("change", "list")
        (other,) = self.good("change", "sync", *self.elsewhere)["other_origins"]
        self.good("change", "run", *CONFIRMED, "--changes", other)
        self.assertEqual(self.state()["state"], "closed")
        self.assertEqual(self.good("change", "list", *self.elsewhere)["changes"][0]["title"], "there")
        shutil.rmtree(self.there)
        self.assertTrue(self.assert_same_everywhere().startswith(original))

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_one_directory_serves_several_databases_whatever_their_names(self) -> None:
        other = {"DATABASE_URL": self.cluster.create_database("X" + "ü" * 31)}
        self.good("upgrade", env=other)
        self.assertEqual(self.good("change", "plan", "--title", "x", "--dir", self.files, env=other)["change"], "c0002")
        self.assertEqual(self.good("change", "status", *self.elsewhere, env=other)["change"], "c0002")
        self.assertEqual(self.good("change", "run", *CONFIRMED)["change"], "c0001")
        self.assert_same_everywhere()

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_roles_without_the_rights_use_the_directory_alone(self) -> None:
        self.cluster.rows("CREATE ROLE stranger LOGIN; CREATE ROLE keeper LOGIN; ALTER DATABASE bar OWNER TO keeper")
        keeper = self.as_role("keeper")
        self.refused("records_unavailable", "change", "sync", env=self.as_role("stranger"))
        self.cluster.rows(f"DROP DATABASE {RECORDS} WITH (FORCE)")
        self.good(*APPROVE, env=keeper)
        self.good(*APPROVE, env={"DATABASE_URL": ""})
        self.refused("records_not_shared", "change", "sync", env=keeper)
        self.cluster.rows(f"CREATE DATABASE {RECORDS} OWNER stranger")
        self.assertIn("belongs to stranger", self.refused("records_unavailable", "change", "sync")["message"])
        self.cluster.rows(f"ALTER DATABASE {RECORDS} OWNER TO keeper")
        self.assertEqual(self.good("change", "sync", env=keeper)["sent"], self.assert_same_everywhere().count(b"\n"))
        self.shared("UPDATE lease SET format = 2")
        self.refused("records_format", *APPROVE)

    @begins_with(ChangeCase.more_is_approved)
    def test_a_mirror_that_is_cut_off_does_not_run_what_was_abandoned_elsewhere(self) -> None:
        self.good("change", "list")
        self.good("change", "abandon", "--reason", "rain", *self.elsewhere)
        self.cluster.rows(f"ALTER DATABASE {RECORDS} ALLOW_CONNECTIONS false")
        for verb in ("run", "apply", "undo"):
            hint = self.refused("records_unavailable", "change", verb, *CONFIRMED)["hint"]
        self.good("change", "remind")
        (marker,) = self.here.glob("shared-*")
        self.assertIn(str(marker), hint)
        marker.unlink()
        self.good("change", "abandon", "--reason", "alone")


if __name__ == "__main__":
    unittest.main(verbosity=2)
