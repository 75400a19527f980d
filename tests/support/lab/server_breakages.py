"""Breakages of the reference bar's server. Each must be shown and announced, and end by its printed remedy.

A row breaks something and yields. It is sent the printed remedy, applies it, and proves that the result is there.
"""

import contextlib
import re
from collections.abc import Callable, Generator
from typing import Any

from .reference_bar import DATABASE_URL, HOME, ReferenceBar
from .reference_trade import connect
from .waiting import wait_until

CONFIG = "/etc/tapline/central.toml"
RCLONE = "rclone --config {secrets}/rclone.conf copy {file} offsite"
WAIT_S = 60
Steps = Generator[None, str, None]
ROWS: list[tuple[Callable[["ServerBreakages"], Steps], str, str, str]] = []


def breakage(code: str, severity: str, alert: str) -> Callable[[Callable[["ServerBreakages"], Steps]], None]:
    """`alert` is a part of the message that the phone must get, or "" if none can or should be sent."""
    return lambda row: ROWS.append((row, code, severity, alert))


class ServerBreakages(ReferenceBar):
    status_options = ""

    def play_all(self) -> None:
        self.open_bar(charges=True)
        self.type("sudo tapline-central settings set alerts.check_s=1 alerts.delay_s=0")
        self.type("sudo systemctl restart tapline-central")
        for row, code, severity, alert in ROWS:
            self.wait_until_all_is_well()
            print(f"=== {row.__name__}", flush=True)
            told = len(self.phone.messages)
            steps = row(self)
            next(steps)
            remedy = self.wait_for_problem(code, severity)["remedy"]
            if alert:
                self.wait_for_alert(alert, told)
            with contextlib.suppress(StopIteration):
                steps.send(remedy)
            wait_until(lambda ended=code: ended not in self.problems(), WAIT_S, f"{code} ends", 0.5)
        self.wait_until_all_is_well()
        self.check_unreadable_tap_ids()
        self.close_with_exact_books("pulses")

    def check_unreadable_tap_ids(self) -> None:
        """The tap's program takes each of these for tap 1. No token is given, so nothing is enrolled."""
        pi = self.pis[1][0]
        for text, is_warned in (("TAP_ID=3  # checked", True), ("\ufeffTAP_ID=3", True), ("TAP_ID=3", False)):
            pi.write("/etc/beer-tap/device.env", text + "\n")
            printed = pi.run("tapline-agent", "enroll", "https://central.example:8443", "--state-dir", "/var/lib/new",
                             code=None, stdin="no token\n")
            self.assertEqual("so it pours as tap 1" in printed, is_warned, printed)

    def problems(self) -> dict[str, Any]:
        return {problem["code"]: problem for problem in self.status(self.status_options)["problems"]}

    def wait_for_problem(self, code: str, severity: str) -> Any:
        problem = wait_until(lambda: self.problems().get(code), WAIT_S, lambda: f"{code} in {self.problems()}", 0.5)
        self.assertEqual(problem["severity"], severity)
        return problem

    def wait_for_alert(self, text: str, told: int) -> None:
        wait_until(lambda: any(text in message for message in self.phone.messages[told:]), WAIT_S,
                   lambda: f"'{text}' in {self.phone.messages[told:]}", 0.2)

    def type_last_command(self, remedy: str) -> None:
        self.type(remedy.rpartition(": ")[2])

    def configure(self, *assignments: str) -> None:
        self.type("sudo tapline-central settings set " + " ".join(f"'{each}'" for each in assignments))
        self.type("sudo systemctl restart tapline-central")

    def backup_unit_fails(self) -> None:
        self.server.run("systemctl", "start", "tapline-backup", code=1)

    def offsite_copies(self) -> set[str]:
        return set(self.pis[0][0].run("ls", "/var/lib/offsite/tapline").split())

    def as_postgres(self, statement: str) -> str:
        return str(self.server.run("psql", "-XAtc", statement, user="postgres"))


@breakage("recovery_key_here", "notice", "")
def the_recovery_key_is_where_setup_put_it(bar: ServerBreakages) -> Steps:
    bar.put_in_home("recovery.key", bar.recovery_key)
    bar.type_last_command((yield))
    bar.server.run("test", "!", "-e", f"{HOME}/recovery.key")


@breakage("restart_needed", "warning", "alerts.ntfy_webhooks")
def a_webhook_is_added_without_a_restart(bar: ServerBreakages) -> Steps:
    bar.type("sudo tapline-central settings set alerts.ntfy_webhooks http://spare.example:8090/{topic,second}")
    bar.assertIn("aren't in force yet: alerts.ntfy_webhooks", bar.type("sudo tapline-central alerts test"))
    bar.type_last_command((yield))
    bar.assertNotIn("restart_needed", bar.problems())
    told = len(bar.phone.paths)
    wait_until(lambda: "/second" in bar.phone.paths[told:], WAIT_S, "the new webhook hears that it is resolved")


@breakage("invalid_settings", "warning", "backup.kep_days")
def the_settings_have_a_typo(bar: ServerBreakages) -> Steps:
    good = bar.server.read(CONFIG)
    # `status` refuses the wrong file, so it gets a copy of the good one.
    bar.server.write("/etc/tapline/good.toml", good)
    bar.status_options = "--config /etc/tapline/good.toml"
    bar.server.run("sed", "-i", "1i backup.kep_days = 3", CONFIG)
    bar.backup_unit_fails()
    remedy = yield
    bar.server.run("sed", "-i", "1d", CONFIG)
    bar.status_options = ""
    bar.assertRegex(bar.operator.type(remedy.rpartition(": ")[2] + " | cat").text, r"ok +settings")
    bar.type("sudo systemctl start tapline-backup")


def disable(bar: ServerBreakages, unit: str) -> Steps:
    bar.type(f"sudo systemctl disable {unit}")
    bar.type_last_command((yield))
    bar.type(f"systemctl is-enabled {unit}")


@breakage("unit_disabled", "warning", "tapline-central.service won't start")
def central_is_disabled(bar: ServerBreakages) -> Steps:
    yield from disable(bar, "tapline-central")


@breakage("unit_disabled", "warning", "tapline-backup.timer won't start")
def the_backup_timer_is_disabled(bar: ServerBreakages) -> Steps:
    yield from disable(bar, "tapline-backup.timer")


@breakage("no_curl", "warning", "")
def curl_is_missing(bar: ServerBreakages) -> Steps:
    bar.server.run("mv", "/usr/bin/curl", "/usr/bin/curl.gone")
    bar.assertRegex(bar.operator.type("sudo tapline-central doctor | cat").text, r"warn +curl")
    bar.assertTrue((yield).endswith("sudo apt install curl"))
    bar.server.run("mv", "/usr/bin/curl.gone", "/usr/bin/curl")  # The machine has no package archive.
    bar.assertIn("delivered", bar.type("sudo tapline-central alerts test"))


@breakage("ping", "warning", "doesn't know this URL")
def the_ping_has_an_unknown_address(bar: ServerBreakages) -> Steps:
    bar.configure("alerts.ping_url=http://spare.example:8090/mistyped")
    bar.assertEqual(bar.operator.type("sudo tapline-central alerts test").code, 1)
    remedy = yield
    bar.configure("alerts.ping_url=http://spare.example:8090/ping")
    wait_until(lambda: "/ping" in bar.phone.paths, WAIT_S, "central's own ping arrives")
    bar.assertIn("counted", bar.type("sudo " + remedy.rpartition(": ")[2]))


@breakage("backup_copy", "warning", "colon")
def the_copy_command_lacks_its_colon(bar: ServerBreakages) -> Steps:
    bar.configure(f"backup.copy_command={RCLONE}tapline")
    bar.backup_unit_fails()
    before = bar.offsite_copies()
    bar.assertNotEqual(bar.operator.type("sudo tapline-central backup copy").code, 0)
    remedy = yield
    bar.configure(f"backup.copy_command={RCLONE}:tapline")
    bar.type("sudo tapline-central backup copy")
    bar.assertIn("backup_copy", bar.problems(), "root's copy says nothing about the unit's")
    bar.type_last_command(remedy)
    bar.assertGreater(bar.offsite_copies(), before)


@breakage("backup_failed", "warning", "ReadWritePaths=/var/second/backups")
def the_backups_move_to_a_second_disk(bar: ServerBreakages) -> Steps:
    bar.server.run("mkdir", "-m", "755", "/var/second")
    bar.configure("backup.dir=/var/second/backups")
    bar.backup_unit_fails()
    remedy = yield
    bar.type("sudo tapline-central backup take")
    bar.assertIn("backup_failed", bar.problems(), "root's backup says nothing about the unit's")
    for command in re.findall(r"`(sudo (?!systemctl edit).*?)`", remedy):
        bar.type(command)
    # This is what `systemctl edit` does with the lines that the remedy names.
    bar.server.write("/etc/systemd/system/tapline-backup.service.d/override.conf",
                     "\n".join(re.findall(r"\[Service\]|ReadWritePaths=\S*\w", remedy)))
    bar.server.run("systemctl", "daemon-reload")
    bar.type_last_command(remedy)


@breakage("table_locked", "critical", "a SQL editor")
def a_sql_editor_keeps_a_table_locked(bar: ServerBreakages) -> Steps:
    with contextlib.closing(connect(bar.server, DATABASE_URL + "?application_name=a%20SQL%20editor")) as editor:
        editor.autocommit = False
        editor.cursor().execute("ALTER TABLE kegs ADD note text")
        remedy = yield
        bar.assertEqual([code for code in bar.problems() if code.startswith(("unread", "open_trans"))], [])
        bar.as_postgres(remedy.rpartition("psql: ")[2])
    bar.wait_for_trade()


@breakage("no_central", "critical", "If the password has changed, correct /etc/tapline/database_url")
def the_database_password_is_changed(bar: ServerBreakages) -> Steps:
    def change_password(old: str, new: str) -> None:
        bar.as_postgres(f"ALTER ROLE tapline PASSWORD '{new}'")
        bar.server.run("sed", "-i", f"s/:{old}@/:{new}@/", "/etc/tapline/database_url")

    change_password("password", "changed")
    remedy = yield
    bar.assertNotIn("grants", remedy)
    bar.type_last_command(remedy)
    # The test's own connections need the first password.
    change_password("changed", "password")
    bar.type_last_command(remedy)
    bar.wait_for_trade()
