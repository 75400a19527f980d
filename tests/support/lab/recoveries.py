"""The runbooks of a recovery, followed word for word on the reference bar."""

import re

from .manual_page import Step
from .reference_bar import HOME, ReferenceBar
from .waiting import report

# What a healthy recovery must never print.
FALSE_STATEMENTS = (r"Last backup +never", "is gone from", "was interrupted", "revision --add-column NAME",
                    "left out of rollouts", "journal downgrade", "would lack", "not in the backup", "has no password",
                    "could not change directory", "Verzeichnis .* wechseln")
ONLY_FOR_GUESTS = "top-up|card handover|incomplete data|to guest"


class Recoveries(ReferenceBar):
    def deploy_again(self, step: Step) -> None:
        """An operator looks at `status` first, and it must lead to the same command."""
        self.wait_for_trade()
        self.type("sudo tapline-central status")
        if not self.charges:
            self.type("sudo tapline-central reconcile")
        status = self.status()
        self.problems_before_deploying = {problem["kind"] for problem in status["problems"]}
        self.assertLessEqual(self.problems_before_deploying,
                             {"gap", "quarantine", "flagged", "lost_deployment", "continuous_copy", "finding",
                              "recovery_key_here"})
        if self.restored_backup():
            [(newest,)] = self.rows("SELECT max(backup_id) FROM tapline.backup WHERE copied_at IS NOT NULL")
            self.assertGreaterEqual(newest, self.restored_backup())
        self.take_step(step)

    def restored_backup(self) -> str:
        found = re.search(r"rebuilt from the backup ([\w-]+)|([\w-]+) was restored into", self.transcript)
        return found[found.lastindex] if found else ""

    def make_checkout(self, step: Step) -> None:
        self.take_step(step)
        self.type("exit")

    def recover(self, page: str, until: str = "", **instead) -> None:
        self.follow(f"runbooks/{page}", until, {
            "Repeat the deployments": self.deploy_again,
            **({} if page == "restore.md" else {"If your checkout was on the lost server": self.make_checkout}),
            **self.recovery_steps(), **{title.replace("_", " "): take for title, take in instead.items()}})
        for statement in (*FALSE_STATEMENTS, *([] if self.charges else [ONLY_FOR_GUESTS])):
            self.assertNotRegex(self.transcript, statement)
        self.assertIn("bar-1", self.read_page_as_staff("/devices"))
        report(f"{page}: {self.recovery_s:.0f} s until the new backup; {self.lost_top_ups} top-ups entered again")

    def rebuild_lost_server(self) -> None:
        self.lose_server()
        self.recover("lost-server.md", until="Rebuild from the CA's key")
        self.assertEqual(self.server.run("find", HOME, "-name", "*.key", "-o", "-name", "*.sealed"), "")

    def restore_database(self, is_dropped: bool) -> None:
        self.wait_for_trade()
        self.till.stop()
        self.begin_recovery()
        if is_dropped:
            self.server.run("dropdb", "--force", "bar", user="postgres")
            self.recover("restore.md", If_the_database_still_exists=lambda step: None)
        else:
            self.recover("restore.md")

    def go_on_with_a_new_column(self) -> None:
        self.add_column("foam_ml")
        self.wait_until_all_is_well()
        self.close_with_exact_books("pulses", "foam_ml")
