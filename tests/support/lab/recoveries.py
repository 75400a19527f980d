"""The runbook of a recovery, followed word for word on the reference bar."""

import re
import time
from typing import Any

from .manual_page import Step, read_page, steps_of
from .reference_bar import HOME, PASSWORD, ReferenceBar
from .shown_output import assert_shows
from .waiting import report

# What a healthy recovery must never print.
FALSE_STATEMENTS = (r"Last backup +never", "is gone from", "was interrupted", "revision --add-column NAME",
                    "left out of rollouts", "journal downgrade", "would lack", "not in the backup", "has no password",
                    "cards that nobody holds",
                    "could not change directory", "Verzeichnis .* wechseln", "next: (?!.*if you want)")
ONLY_FOR_GUESTS = "top-up|card handover|incomplete data|to guest"
WORD = ("bar-PROD-OK to continue", "bar-PROD-OK")
SPARE_PASSWORD = ("The password for sudo on spare.example", PASSWORD)
MOST_COMMANDS = 6
PLAIN_RESTORE = """cd /
systemctl stop tapline-central
runuser -u postgres -- dropdb --force bar
runuser -u postgres -- pg_restore --create -d postgres <"$(ls /var/lib/tapline-central/backups/*.dump | tail -n 1)"
systemctl start tapline-central
"""
MISTAKE = """-- tapline: upgrade
ALTER TABLE guests ADD COLUMN mistake text;
-- tapline: downgrade
ALTER TABLE guests DROP COLUMN mistake;
"""


class Recoveries(ReferenceBar):
    has_decided = False

    def in_checkout(self, *commands: str) -> None:
        for command in ("sudo -i", "cd bar", *commands, "exit"):
            self.type(command)

    def nightly_backup(self) -> None:
        self.server.run("systemctl", "start", "tapline-backup.service")

    def refund(self, pour: dict[str, Any]) -> None:
        self.type(f"sudo tapline-central pours void {pour['client_tx_id']} --reason flat --yes")
        pour["volume_ml"] = 0

    def decide_after_the_nightly_backup(self) -> None:
        """Undoes a change, revokes a device and refunds an old and a new pour, whose Pi then goes away."""
        self.server.write("/root/mistake.sql", MISTAKE)
        self.in_checkout("tapline-central devices enroll stolen --tap 5",
                         "tapline-central revision -m mistake --upgrade-sql ../mistake.sql",
                         "git add . && git commit -qm mistake", "tapline-central deploy")
        self.nightly_backup()
        self.in_checkout("tapline-central deploy --undo", "git revert --no-edit HEAD",
                         "tapline-central devices revoke stolen --reason stolen --yes")
        new = len(self.taps[1].pours) + 1
        self.wait_for_trade()
        self.refund(self.taps[0].pours[0])
        self.refund(self.taps[1].pours[new])
        self.set_town_away(True)
        self.server.run("systemctl", "start", "tapline-remind.service")
        self.has_decided = True

    def assert_decisions_are_kept(self) -> None:
        """The exact books show the refunds."""
        self.assertEqual(self.rows("SELECT status FROM tapline.controller WHERE name = 'stolen'"), [("revoked",)])
        self.assertEqual(self.rows("SELECT 1 FROM pg_attribute WHERE attname = 'mistake'"), [])

    def rebuild(self, step: Step, until: str) -> None:
        """The word is needed for an existing database and for a lost deployment."""
        [command] = step.commands
        printed = self.type(re.sub("'2027.*'", f"'{until}'", command), answers=[SPARE_PASSWORD, WORD])
        assert_shows(step.shown, printed)

    def recover(self, way: str = "", is_new_server: bool = False, until: str = "") -> None:
        """Takes the step named `way`, if any, and those that every recovery has."""
        steps = {step.title: step for step in steps_of(read_page("runbooks/restore.md"))}
        taken = ["Install"] * is_new_server + [way] * bool(way) + ["Look", "Close", "Check"]
        taken += ["On a new server"] * is_new_server
        self.assertLessEqual(sum(len(steps[title].commands) for title in taken), MOST_COMMANDS)
        special = {way: lambda step: self.rebuild(step, until), **self.recovery_steps()}
        for title in taken:
            special.get(title, self.take_step)(steps[title])
        for statement in (*FALSE_STATEMENTS, *([] if self.charges else [ONLY_FOR_GUESTS])):
            self.assertNotRegex(self.transcript, statement)
        if self.has_decided:
            self.assert_decisions_are_kept()
        self.assertIn("bar-1", self.read_page_as_staff("/devices"))
        report(f"{way or 'By another tool'}: {self.recovery_s:.0f} s until the new backup;"
               f" {self.lost_top_ups} top-ups entered again")

    def rebuild_lost_server(self, way: str = "From the off-site backup") -> None:
        self.lose_server()
        self.recover(way, is_new_server=True)
        self.assertEqual(self.server.run("find", HOME, "-name", "*.key", "-o", "-name", "*.sealed"), "")

    def stop_trade(self) -> str:
        """Returns a time after the last top-up."""
        self.wait_for_trade()
        self.till.stop()
        self.begin_recovery()
        time.sleep(1.1)
        return self.server.run("date", "+%F %T")

    def restore_database(self, is_dropped: bool) -> None:
        self.stop_trade()
        if is_dropped:
            self.server.run("dropdb", "--force", "bar", user="postgres")
        self.recover("From the newest backup")

    def restore_by_another_tool(self) -> None:
        self.stop_trade()
        self.server.run("bash", "-ec", PLAIN_RESTORE)
        self.recover()

    def go_on_with_a_new_column(self) -> None:
        self.add_column("foam_ml")
        self.wait_until_all_is_well()
        self.close_with_exact_books("pulses", "foam_ml")
