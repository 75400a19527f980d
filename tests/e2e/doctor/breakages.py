"""Every surface shows each ordinary breakage of a bar alike, and its printed remedy ends it.

A row breaks something, yields, and is sent the problem whose remedy it then applies.
"""
# ctest: slow

import collections
import contextlib
import glob
import os
import shlex
import shutil
import signal
import subprocess
import threading
import time
import unittest
from pathlib import Path

from lab.backend import AUTHORISE, STATUS, call, write_pour
from lab.chain import Sender
from lab.journals import sql as in_journal
from lab.long_run import only_long
from lab.pi import AGENT_UNIT, ENDPOINT_UNIT, TAP_UNIT
from lab.programs import Central, must
from lab.shifted_clock import shifted_clock
from lab.small_disk import SmallDisk
from lab.stage import Stage
from lab.waiting import freeze, wait_until
from lab.watched_bar import WatchedBar
from lab.wire_calls import hello

SHORT = "breakages.test_the_backups_are_deleted"
WAIT_S = 45
AGE_DEVICES = """
UPDATE tapline.controller SET last_seen = now() - %(age)s::interval;
UPDATE tapline.journal SET reported_at = now() - %(age)s::interval;
UPDATE tapline.cursor SET updated_at = now() - %(age)s::interval
"""
BREAK_RULES = "ALTER TABLE kegs RENAME current_volume_ml TO left_ml"
REPAIR_RULES = "ALTER TABLE kegs RENAME left_ml TO current_volume_ml"


class Breakages(WatchedBar):
    def wait_for_agreement(self, wanted, unseen_by=()):
        """Returns the problems of `status`, once they are the wanted ones and every surface shows the same."""
        seen = {}

        def agree():
            problems = self.status()
            listed = seen["status"] = {(one["code"], one["severity"]) for one in problems}
            if not (wanted <= listed if wanted else not listed):
                return None
            seen.update(self.other_surfaces())
            counts = collections.Counter(one["severity"] for one in problems)
            same = all(shown == (counts if name == "page" else listed) or name in unseen_by
                       for name, shown in seen.items())
            return [problems] if same else None

        return wait_until(agree, WAIT_S, lambda: f"{wanted} everywhere, not {seen}", 1)[0]

    def wait_for_message(self, event, kind):
        wait_until(lambda: kind in self.announced(event), WAIT_S,
                   lambda: f"{event} {kind} in {self.webhook.messages}", 0.5)

    def wait_until_all_is_well(self):
        self.wait_for_agreement(set())
        wait_until(lambda: self.run_central("status").stdout.startswith("All is well."), WAIT_S,
                   lambda: self.run_central("status").stdout, 1)

    def play(self, row, code, severity, on_pi=None, unseen_by=()):
        self.wait_until_all_is_well()
        self.assertEqual(self.announced("problem"), set())
        steps = row(self)
        next(steps)
        problems = self.wait_for_agreement({(code, severity)}, unseen_by)
        problem = next(one for one in problems if one["code"] == code)
        if on_pi:
            self.assertEqual([on_pi in codes for codes in self.on_the_pi()], [True, True])
        if "alerts" not in unseen_by:
            self.wait_for_message("problem", problem["kind"])
        with contextlib.suppress(StopIteration):
            steps.send(problem)
        self.wait_until_all_is_well()
        firing = "SELECT 1 FROM tapline.alert WHERE state = 'firing' AND code = %s"
        wait_until(lambda: not self.sql(firing, (problem["kind"],)), WAIT_S, "the alert ends")

    def play_outage(self, row, kind):
        """Without `serve` or its database there are no page and no metrics."""
        self.wait_until_all_is_well()
        steps = row(self)
        next(steps)
        self.wait_for_message("problem", kind)
        for command in ("status", "doctor"):
            wait_until(lambda words=command: self.run_central(words, check=False).returncode in (2, 4, 5), WAIT_S,
                       f"{command} fails", 1)
        next(steps, None)
        self.wait_for_message("resolved", kind)
        self.wait_until_all_is_well()

    def set_postgres(self, name, value):
        self.sql("SET default_transaction_read_only = off")
        self.sql(f"ALTER SYSTEM SET {name} = %s", (value,))
        self.sql("SELECT pg_reload_conf()")

    def newest_dump(self):
        return max(glob.glob(f"{self.backups}/*.dump"), key=os.path.getmtime)

    def card(self):
        return next(iter(self.stage.bar.cards))

    def pour(self):
        before = self.stage.settled()
        write_pour(self.journal, self.card(), 100, price_cents=4500)
        wait_until(lambda: self.stage.settled() > before, WAIT_S, "the pour arrives")

    def present_card(self):
        port = int(self.listen.rpartition(":")[2])
        return call(port, "POST", AUTHORISE, {"card_uid": self.card(), "tap_id": 1}).status

    def prunable(self):
        return self.stage.cluster.one("SELECT max(prunable_through) FROM tapline.cursor")

    def small_disk(self, directory, size):
        """Moves the directory onto one."""
        os.rename(directory, directory + ".old")
        try:
            disk = SmallDisk(directory, size)
        except subprocess.CalledProcessError:
            self.skipTest("needs the right to mount")
        self.addCleanup(disk.remove)
        subprocess.run(["cp", "-a", directory + ".old/.", directory], check=True)
        shutil.rmtree(directory + ".old")
        return disk

    def small_card(self):
        for unit in (TAP_UNIT, ENDPOINT_UNIT, AGENT_UNIT):
            self.pi.systemctl("stop", unit)
        disk = self.small_disk(self.home, 300 << 20)
        for unit in (AGENT_UNIT, ENDPOINT_UNIT):
            self.pi.systemctl("start", unit)
        self.pi.restart_tap()
        self.addCleanup(self.pi.__exit__)
        return disk

    def switch_off(self, age):
        self.pi.systemctl("stop", AGENT_UNIT)
        self.stage.cluster.wait_idle()
        self.sql(AGE_DEVICES, {"age": age})
        self.ask_pi = lambda _: None

    def switch_on(self):
        del self.ask_pi
        self.pi.systemctl("start", AGENT_UNIT)

    def test_a_pi_that_is_off_after_closing_is_no_problem_until_the_bar_opens(self):
        def set_hours(opens, closes):
            hour = time.gmtime().tm_hour
            self.run_central("bars", "set", "Harbour", "--time-zone", "UTC", "--hours",
                             f"daily {(hour + opens) % 24:02}:00-{(hour + closes) % 24:02}:00")

        self.run_central("devices", "bar", "Harbour", self.name)
        set_hours(-10, -2)
        self.wait_until_all_is_well()
        self.switch_off("1 hour")
        self.wait_until_all_is_well()
        self.assertRegex(self.metrics.get("/metrics").body, r"(?m)^tapline_journals_silent 0")
        set_hours(-1, 2)
        self.wait_for_agreement({("silent", "critical")})
        self.wait_for_message("problem", "silent")
        self.assertEqual(self.announced("problem"), {"silent"})


def add_case(row, case, is_short=False):
    setattr(Breakages, f"test_{row.__name__}", case if is_short else only_long(SHORT)(case))


def breakage(code, severity, is_short=False, **options):
    return lambda row: add_case(row, lambda bar: bar.play(row, code, severity, **options), is_short)


def outage(kind):
    return lambda row: add_case(row, lambda bar: bar.play_outage(row, kind))


# The tap.

@breakage("backend", "critical", on_pi="backend")
def the_backend_is_down(bar):
    answer, bar.backend.routes[STATUS] = bar.backend.routes[STATUS], lambda _: b""
    yield
    bar.backend.routes[STATUS] = answer


@breakage("authorisation", "critical", is_short=True, on_pi="authorisation")
def the_backends_token_has_changed(bar):
    answer, bar.backend.routes[AUTHORISE] = bar.backend.routes[AUTHORISE], lambda _: (401, {"detail": "Unknown"})
    bar.assertEqual([bar.present_card() for _ in range(3)], [401] * 3)
    wait_until(lambda: glob.glob(f"{bar.journal}.tapline.failing"), WAIT_S, "the run is stored")
    bar.pi.systemctl("restart", ENDPOINT_UNIT)
    problem = yield
    bar.assertRegex(problem["summary"] + problem["remedy"], "401.*INTERNAL_TOKEN.*try a card")
    bar.assertEqual(len(bar.backend.received(AUTHORISE)), 3, "no probe sends an authorisation")
    bar.backend.routes[AUTHORISE] = answer
    bar.assertEqual(bar.present_card(), 200)


@breakage("authorisation", "critical", on_pi="authorisation")
def the_backend_drops_the_connection_for_cards(bar):
    answer, bar.backend.routes[AUTHORISE] = bar.backend.routes[AUTHORISE], lambda _: b""
    for _ in range(3):
        bar.assertRaises(OSError, bar.present_card)
    problem = yield
    bar.assertIn("gives cards no answer", problem["summary"])
    bar.backend.routes[AUTHORISE] = answer
    bar.assertEqual(bar.present_card(), 200)


@breakage("authorisation", "critical", on_pi="authorisation")
def the_journal_is_given_to_another_user(bar):
    """The endpoint runs as root here, and has become the journal's first owner for good."""
    def give_to(user):
        subprocess.run(["chown", "-R", f"{user}:", bar.home], check=True)

    if os.geteuid() != 0:
        bar.skipTest("needs root")
    give_to("nobody")
    bar.pi.systemctl("restart", ENDPOINT_UNIT)
    wait_until(lambda: bar.ask_pi("status") and bar.present_card() == 200, WAIT_S, "the endpoint runs as nobody")
    give_to("root")
    bar.assertEqual([bar.present_card() for _ in range(3)], [503] * 3)
    problem = yield
    bar.assertIn("runs as nobody", problem["summary"])
    subprocess.run(problem["remedy"].rpartition("sudo ")[2], shell=True, check=True)
    bar.assertNotIn("authorisation", bar.on_the_pi()[0], "a probe ends it")
    bar.assertEqual(bar.present_card(), 200)
    give_to("root")
    bar.pi.systemctl("restart", ENDPOINT_UNIT)


@breakage("unit_disabled", "warning")
def the_taps_program_is_disabled_at_boot(bar):
    bar.pi.systemctl("disable", TAP_UNIT)
    problem = yield
    bar.pi.systemctl(*shlex.split(problem["remedy"].rpartition("systemctl ")[2]))


@breakage("tap_program", "critical", on_pi="tap_program")
def the_taps_program_is_dead(bar):
    bar.pi.systemctl("stop", TAP_UNIT)
    yield
    bar.pi.restart_tap()


@breakage("endpoint", "critical", on_pi="endpoint")
def the_endpoint_is_dead(bar):
    bar.pi.systemctl("stop", ENDPOINT_UNIT)
    yield
    bar.pi.systemctl("start", ENDPOINT_UNIT)


@breakage("status", "critical", on_pi="status")
def the_agent_is_stopped(bar):
    bar.pi.systemctl("stop", AGENT_UNIT)
    write_pour(bar.journal, bar.card(), 100, price_cents=4500)
    yield
    bar.pi.systemctl("start", AGENT_UNIT)


@breakage("second_sender", "critical", on_pi="second_sender")
def a_second_sender_runs(bar):
    bar.endpoint = bar.backend
    bar.backend.base_url = bar.backend.url
    program = bar.tap_program()
    yield
    program.kill()
    program.wait()
    shutil.rmtree(f"{bar.root}/proc/{program.pid}", ignore_errors=True)


@breakage("stray_journal", "critical", on_pi="stray_journal")
def the_agent_watches_a_stale_journal(bar):
    stray = Path(bar.home, "new", "local_journal.db")
    stray.parent.mkdir()
    in_journal(str(stray), "CREATE TABLE pours (client_tx_id TEXT PRIMARY KEY, card_uid TEXT, tap_id INTEGER,"
                           " volume_ml INTEGER, price_cents INTEGER, status TEXT DEFAULT 'new')")
    in_journal(str(stray), "INSERT INTO pours (client_tx_id, volume_ml) VALUES ('lost', 400)")
    yield
    stray.rename(stray.with_name("old copy"))


@breakage("disk_space", "critical")
def a_card_fills_up_to_its_last_byte(bar):
    card = bar.small_card()
    card.fill(leave=199 << 20)
    bar.wait_for_agreement({("disk_space", "warning")})
    bar.wait_for_message("problem", "room")
    card.fill()
    wait_until(lambda: bar.sql("SELECT 1 FROM tapline.journal WHERE free_bytes = 0"), WAIT_S, "the full card's hello")
    yield

    def told():
        return [(one["event"], one["urgent"]) for one in bar.webhook.messages
                if "room" in (problem["kind"] for problem in one["problems"])]

    wait_until(lambda: told() == [("problem", False), ("problem", True)], WAIT_S, lambda: f"two alerts, not {told()}")
    card.empty()


@breakage("silent", "critical")
def two_pis_are_off_while_the_bar_is_open(bar):
    Sender(bar.central, "other")
    bar.switch_off("8 minutes")
    yield
    wait_until(lambda: "\ntapline_journals_silent 2" in bar.metrics.get("/metrics").body, WAIT_S, "both journals", 1)
    bar.switch_on()
    bar.run_central("devices", "retire", "other", "--reason", "sold", "--yes")


@breakage("replaced_card", "critical")
def a_card_with_waiting_pours_is_replaced(bar):
    old = Sender(bar.central, bar.name)
    last_hello = hello(old.journal, depth=7)
    last_hello["journal"]["max_seq"] = 7
    old.send("/v1/hello", last_hello)
    bar.sql("UPDATE tapline.journal SET reported_at = now() - interval '4 minutes' WHERE journal_id = %s",
            (old.journal,))
    problem = yield
    bar.assertEqual(bar.ask_central("status")["devices"]["waiting"], 7)
    bar.assertEqual(sum(one["waiting"] for one in bar.ask_central("devices")["fleet"]), 7)
    wait_until(lambda: "\ntapline_fleet_depth_pours 7" in bar.metrics.get("/metrics").body, WAIT_S, "7 pours", 1)
    bar.follow(problem, "--yes")


@breakage("clock_offset", "warning")
def a_pis_clock_is_wrong(bar):
    start = Path(bar.pi.units, f"{AGENT_UNIT}.start")
    usual = start.read_text()
    wrong = shlex.join(f"{name}={value}" for name, value in shifted_clock("+2h").items())
    start.write_text(usual.replace("exec ", f"exec env {wrong} "))
    bar.pi.systemctl("restart", AGENT_UNIT)
    yield
    start.write_text(usual)
    bar.pi.systemctl("restart", AGENT_UNIT)


@breakage("report_overdue", "warning")
def a_pi_stops_sending_its_findings(bar):
    bar.ask_pi = lambda _: None
    bar.sql("UPDATE tapline.controller SET examined_at = now() - interval '4 hours'")
    yield
    del bar.ask_pi


@breakage("unheard", "critical")
def an_admitted_pi_never_reports(bar):
    bar.sql("INSERT INTO tapline.controller (name, status, status_at) VALUES ('new', 'enrolled', now())")
    bar.wait_for_agreement(set())
    bar.sql("UPDATE tapline.controller SET status_at = now() - interval '31 minutes' WHERE name = 'new'")
    yield
    bar.run_central("devices", "retire", "new", "--reason", "never built", "--yes")


# The books.

@breakage("history_trigger", "critical")
def a_trigger_is_disabled(bar):
    bar.sql("ALTER TABLE cards DISABLE TRIGGER USER")
    problem = yield
    bar.sql(shlex.split(problem["remedy"].rpartition(" -c ")[2])[0])


@breakage("unbalanced", "warning", is_short=True)
def a_balance_is_edited_by_hand(bar):
    bar.sql("UPDATE guests SET balance = balance + 5")
    bar.run_central("backup", "take")
    problem = yield
    bar.run_central("reconcile", "--accept-repair", "--reason", "a present", "--yes")
    bar.follow(problem)


@breakage("drift", "warning")
def the_schema_drifts(bar):
    bar.sql("ALTER TABLE guests ADD COLUMN nickname text")
    bar.run_central("backup", "take")
    problem = yield
    bar.assertIn("nickname", problem["summary"])
    bar.sql("ALTER TABLE guests DROP COLUMN nickname")
    bar.follow(problem)


@breakage("no_rules", "critical")
def drift_breaks_the_settling_rules_of_a_closed_bar(bar):
    bar.run_central("devices", "bar", "Harbour", bar.name)
    bar.run_central("bars", "set", "Harbour", "--time-zone", "UTC", "--hours", "closed")
    bar.sql(BREAK_RULES)
    yield
    bar.sql(REPAIR_RULES)


@breakage("open_transaction", "critical")
def a_forgotten_transaction_locks_a_guest(bar):
    with contextlib.closing(bar.stage.cluster.connect()) as forgotten:
        forgotten.autocommit = False
        forgotten.cursor().execute("UPDATE guests SET balance = balance")
        write_pour(bar.journal, bar.card(), 100, price_cents=4500)
        bar.sql("UPDATE tapline.cursor SET updated_at = now() - interval '11 minutes'")
        problem = yield
        bar.sql(problem["remedy"].rpartition("psql: ")[2])


@breakage("quarantined", "critical")
def a_card_is_unknown(bar):
    write_pour(bar.journal, "0badca2d", 100, price_cents=4500)
    yield
    [waiting] = bar.sql("SELECT quarantine_id FROM tapline.quarantine")
    bar.run_central("quarantine", "dismiss", str(waiting[0]), "--reason", "a test pour", "--yes")


@breakage("gap", "critical")
def the_database_has_lost_pours(bar):
    Sender(bar.central, "other").report_lost_pours(1)
    problem = yield
    assert problem["remedy"].endswith("tapline-central gap close"), problem
    bar.run_central("gap", "close", "--rest", "entered", "--yes")
    bar.run_central("devices", "retire", "other", "--reason", "sold", "--yes")


@breakage("hold", "warning")
def a_hold_stays_open(bar):
    bar.run_central("hold", "open", "--reason", "work", "--for", "1h")
    bar.follow((yield))


# Alerts, `devices` and the doctor leave out what needs the bar's own tables.
@breakage("keg_empty", "warning", unseen_by=("alerts", "devices", "doctor"))
def a_keg_is_empty(bar):
    [(keg, left_ml)] = bar.sql("SELECT keg_id, current_volume_ml FROM kegs JOIN taps USING (keg_id) WHERE tap_id = 2")
    bar.sql("UPDATE kegs SET current_volume_ml = 0 WHERE keg_id = %s", (keg,))
    yield
    bar.sql("UPDATE kegs SET current_volume_ml = %s WHERE keg_id = %s", (left_ml, keg))


# The backups.

@breakage("backup_missing", "warning", is_short=True)
def the_backups_are_deleted(bar):
    bar.pour()
    bar.run_central("backup", "take")
    allowed = bar.prunable()
    bar.assertGreater(allowed, 0)
    for file in glob.glob(f"{bar.backups}/*"):
        os.remove(file)
    problem = yield
    bar.assertEqual(bar.prunable(), 0)
    wait_until(lambda: in_journal(bar.journal, "SELECT prunable_through FROM tapline_journal") == [(0,)], WAIT_S,
               "the device stops pruning")
    bar.follow(problem)
    bar.assertEqual(bar.prunable(), allowed)


def replace_damaged_backup(bar):
    problem = yield
    bar.run_central("backup", "take")
    bar.follow(problem, "--yes")


@breakage("backup_damaged", "warning")
def a_dump_is_overwritten(bar):
    dump = Path(bar.newest_dump())
    dump.write_bytes(bytes(dump.stat().st_size))
    yield from replace_damaged_backup(bar)


@breakage("backup_damaged", "warning")
def a_dump_is_truncated(bar):
    os.truncate(bar.newest_dump(), 100)
    yield from replace_damaged_backup(bar)


@breakage("backup_damaged", "warning")
def a_dump_rots_without_a_trace(bar):
    dump = Path(bar.newest_dump())
    before = dump.stat()
    rotten = dump.with_name("rotten")
    rotten.write_bytes(dump.read_bytes()[:-1] + b"?")
    os.utime(rotten, ns=(before.st_atime_ns, before.st_mtime_ns))
    rotten.rename(dump)
    bar.run_central("backup", "take")
    yield from replace_damaged_backup(bar)


@breakage("backup_damaged", "warning")
def a_manifest_is_garbled(bar):
    Path(bar.newest_dump()).with_suffix(".json").write_text("{")
    yield from replace_damaged_backup(bar)


@breakage("backup_failed", "warning")
def tonights_backup_fails(bar):
    nowhere = f"postgresql:///postgres?host={bar.stage.path('nowhere')}"
    bar.assertNotEqual(bar.run_central("backup", "take", "--scratch-url", nowhere, check=False).returncode, 0)
    problem = yield
    bar.assertIn("nowhere", problem["summary"])
    bar.run_central("backup", "verify", Path(bar.newest_dump()).stem)
    bar.wait_for_agreement({("backup_failed", "warning")})
    bar.follow(problem)


@breakage("backup", "warning")
def the_backup_timer_does_not_run(bar):
    bar.sql("UPDATE tapline.backup SET begun_at = begun_at - interval '27 hours';"
            "UPDATE tapline.check_result SET expires_at = expires_at - interval '27 hours' WHERE source = ''")
    bar.follow((yield))


@breakage("stale_nightly", "warning")
def the_nightly_checks_do_not_finish(bar):
    bar.sql("UPDATE tapline.check_result SET expires_at = expires_at - interval '27 hours' WHERE source = ''")
    bar.follow((yield))


@breakage("no_copy_command", "warning")
def no_offsite_copy_is_set(bar):
    bar.configure(ignore=None)
    bar.restart_central()
    yield
    bar.configure()
    bar.restart_central()


@breakage("backup_copy", "warning")
def the_offsite_copy_fails(bar):
    bar.configure(copies=True)
    os.rmdir(bar.offsite)
    bar.run_central("backup", "take", check=False)
    bar.restart_central()
    problem = yield
    os.mkdir(bar.offsite)
    bar.follow(problem)


@breakage("no_recovery_key", "warning")
def the_recovery_key_is_removed(bar):
    os.remove(bar.stage.path("recovery.pub"))
    yield
    freeze(bar.central.pid)  # so that only the commands can have changed what `status` says
    try:
        bar.run_central("backup", "key", bar.stage.path("second.key"))
        [problem] = [one for one in bar.ask_central("status")["problems"] if one["severity"] == "warning"]
        bar.assertEqual(problem["code"], "backup_incomplete")
        bar.follow(problem)
        bar.assertEqual(bar.ask_central("status")["warnings"], 0)
    finally:
        os.kill(bar.central.pid, signal.SIGCONT)


# PostgreSQL.

def switch_setting_off(setting):
    def row(bar):
        bar.set_postgres(setting, "off")
        yield
        bar.set_postgres(setting, "on")

    row.__name__ = f"{setting}_is_off"
    breakage(f"{setting}_off", "warning")(row)


for name in ("fsync", "full_page_writes", "autovacuum"):
    switch_setting_off(name)


@breakage("unused_slot", "warning")
def a_replication_slot_is_stale(bar):
    bar.sql("SELECT pg_create_physical_replication_slot('gone', true)")
    bar.sql("SELECT pg_logical_emit_message(false, '', repeat('x', 70 << 20)), pg_switch_wal()")
    yield
    bar.sql("SELECT pg_drop_replication_slot('gone')")


@breakage("lost_slot", "warning")
def a_replication_slot_is_lost(bar):
    bar.sql("SELECT pg_create_physical_replication_slot('gone', true)")
    bar.sql("SELECT pg_logical_emit_message(false, '', repeat('x', 70 << 20)), pg_switch_wal()")
    bar.wait_for_message("problem", "unused_slot")
    bar.set_postgres("max_slot_wal_keep_size", "1MB")
    wait_until(lambda: bar.sql("CHECKPOINT") or bar.sql("SELECT 1 FROM pg_replication_slots WHERE wal_status = 'lost'"),
               WAIT_S, "the slot is lost")
    yield
    bar.assertNotIn("unused_slot", bar.announced("resolved"))
    bar.sql("SELECT pg_drop_replication_slot('gone')")


def archive_with(bar, command):
    bar.set_postgres("archive_mode", "on")
    bar.set_postgres("archive_command", command)
    bar.stage.cluster.halt()
    bar.stage.cluster.start()


def fill_wal_files(bar):
    for _ in range(4):
        bar.sql("SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()")


def end_with_working_archive(bar):
    yield
    bar.set_postgres("archive_command", "true")
    wait_until(lambda: not bar.sql("SELECT 1 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'"), 90,
               "archiving")
    bar.assertEqual(bar.ask_central("status")["disk_loss"]["extent"], "since_if_kept", "no archive is known to restore")


@breakage("wal_archive", "warning")
def the_archives_program_is_removed(bar):
    archive_with(bar, "true")
    fill_wal_files(bar)
    wait_until(lambda: bar.sql("SELECT 1 FROM pg_stat_archiver WHERE archived_count > 0"), WAIT_S, "archiving")
    bar.set_postgres("archive_command", "uninstalled-archiver %p")
    fill_wal_files(bar)
    yield from end_with_working_archive(bar)


@breakage("wal_archive", "warning")
def the_archives_program_was_never_there(bar):
    archive_with(bar, "uninstalled-archiver %p")
    wait_until(lambda: "wal_archive" in bar.ask_central("status")["not_checked"], WAIT_S, "nothing is proven yet")
    fill_wal_files(bar)
    yield from end_with_working_archive(bar)


# As with kegs, only `status`, the page and the metrics read the bar's own tables.
@breakage("database_damaged", "critical", unseen_by=("alerts", "devices", "doctor"))
def a_block_is_damaged(bar):
    def replace_file(content):
        bar.stage.cluster.halt()
        file.write_bytes(content)
        bar.stage.cluster.start()

    bar.sql("CHECKPOINT")
    file = Path(bar.stage.cluster.one(
        "SELECT current_setting('data_directory') || '/' || pg_relation_filepath('beverages')"))
    intact = file.read_bytes()
    replace_file(b"\xff" * len(intact))
    problem = yield
    bar.assertIn("docs/runbooks/restore.md", problem["remedy"])
    replace_file(intact)


@breakage("table_locked", "critical")
def a_forgotten_reader_keeps_an_alter_waiting(bar):
    with (contextlib.closing(bar.stage.cluster.connect()) as reader,
          contextlib.closing(bar.stage.cluster.connect()) as alter):
        reader.autocommit = False
        reader.cursor().execute("TABLE kegs")
        waiting = threading.Thread(target=alter.cursor().execute, args=("ALTER TABLE kegs ALTER status SET NOT NULL",))
        waiting.start()
        try:
            problem = yield
            bar.assertIn(f"({reader.get_backend_pid()})", problem["remedy"])
            bar.sql(problem["remedy"].rpartition("psql: ")[2])
        finally:
            reader.close()
            waiting.join()


@breakage("synchronous_standby", "critical")
def the_synchronous_standby_is_missing(bar):
    bar.set_postgres("synchronous_standby_names", "second")
    yield
    bar.set_postgres("synchronous_standby_names", "")


@outage("database")
def postgresql_is_stopped(bar):
    bar.stage.cluster.halt()
    yield
    bar.stage.cluster.start()


@outage("database")
def postgresql_is_read_only(bar):
    bar.set_postgres("default_transaction_read_only", "on")
    yield
    bar.set_postgres("default_transaction_read_only", "off")


# Central.

@outage("no_central")
def central_is_killed(bar):
    bar.central.sigkill()
    bar.run_central("change", "remind")
    yield
    bar.central.start().wait_ready()


def restart_in_vain(bar, repair):
    bar.central.stop()
    bar.assertIn(bar.central.start().wait(WAIT_S), (2, 3, 4))
    yield
    repair()
    bar.central.start().wait_ready()


@outage("start_failed")
def central_restarts_with_broken_rules(bar):
    bar.central.stop()
    bar.sql(BREAK_RULES)
    yield from restart_in_vain(bar, lambda: bar.sql(REPAIR_RULES))


@outage("start_failed")
def central_restarts_with_a_refused_login(bar):
    bar.central.stop()
    bar.sql(f"ALTER ROLE {Stage.GATEWAY_ROLE} NOLOGIN")
    yield from restart_in_vain(bar, lambda: bar.sql(f"ALTER ROLE {Stage.GATEWAY_ROLE} LOGIN"))


@outage("start_failed")
def central_restarts_with_a_wrong_setting(bar):
    bar.configure(zone="Berlin")
    yield from restart_in_vain(bar, bar.configure)


@breakage("page_certificate", "warning")
def the_pages_certificate_runs_out(bar):
    bar.make_page_certificate(days=3)
    yield
    bar.make_page_certificate(days=365)


@breakage("server_certificate", "warning")
def the_servers_certificate_nears_its_end(bar):
    tls, elsewhere = bar.stage.path("second-tls"), bar.stage.path("ca.key")
    must("tapline-central", ["tls", "init", "--name", "127.0.0.1", "--tls", tls], env=shifted_clock("-815d"))
    shutil.move(f"{tls}/ca.key", elsewhere)
    config = Path(bar.stage.path("second.toml"))
    config.write_text(f'backup.dir = "{bar.backups}"')
    second = Central(bar.stage.directory, bar.stage.database_url, name="second", tls=tls, config=str(config))
    bar.addCleanup(second.stop)
    second.start().wait_ready()
    yield
    shutil.move(elsewhere, f"{tls}/ca.key")
    must("tapline-central", ["tls", "renew", "--tls", tls])
    second.stop()
    second.start().wait_ready()


@breakage("server_clock", "warning")
def the_servers_clock_is_wrong(bar):
    bar.central.env.update(shifted_clock("+30"))
    bar.restart_central()
    yield
    del bar.central.env["LD_PRELOAD"]
    bar.restart_central()


@breakage("server_disk", "warning")
def the_servers_disk_is_nearly_full(bar):
    disk = bar.small_disk(bar.backups, 500 << 20)
    yield
    disk.mount("-o", "remount,size=2g")


@breakage("disk_inodes", "critical")
def the_servers_disk_has_no_inodes_left(bar):
    disk = bar.small_disk(bar.backups, 2 << 30)
    disk.mount("-o", "remount,nr_inodes=50")
    yield
    disk.mount("-o", "remount,nr_inodes=10000")


@breakage("webhook", "warning")
def a_webhook_answers_404(bar):
    bar.webhook.second_status = 404
    bar.run_central("hold", "open", "--reason", "something to tell", "--for", "1h")
    bar.wait_for_message("problem", "hold")
    bar.run_central("hold", "close")
    yield
    bar.webhook.second_status = 200
    bar.sql("UPDATE tapline.alert_outbox SET due_at = now()")


if __name__ == "__main__":
    unittest.main(verbosity=2)
