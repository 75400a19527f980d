"""A production bar without taps, whose role owns the database but is no superuser."""

import json
import shutil
import subprocess
from contextlib import closing
from typing import Any

from .change_case import LINEAGE, revision
from .cluster import Cluster
from .existing_bar import CONFIRM, ExistingBar
from .programs import run_command


class TenantBar(ExistingBar):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.rows("DROP ROLE IF EXISTS tenant, reports, job; CREATE ROLE tenant LOGIN CREATEDB;"
                          " CREATE ROLE reports; CREATE ROLE job ROLE tenant; ALTER DATABASE bar OWNER TO tenant",
                          database="postgres")
        self.url = self.url.replace(f"//{Cluster.USER}@", "//tenant@")
        self.config.write_text(self.config.read_text() + 'contacts = ["on call"]\none_person = true\n')
        self.files = self.home / "migrations"
        shutil.copytree(LINEAGE, self.files / "app")
        self.dir = ("--dir", str(self.files))

    def open_bar(self, environment: str = "production") -> None:
        self.central("upgrade")
        with closing(self.cluster.connect()) as connection:
            self.bar.seed(connection)
        self.central("environment", environment)

    def sql(self, text: str) -> Any:
        return self.cluster.rows(f"SET ROLE tenant; {text}")

    def say(self, *arguments: str, code: int = 0, **env: str) -> str:
        """Runs a command, checks its exit code and returns what a person would read."""
        done = run_command("tapline-central", [*arguments, "--config", str(self.config)],
                           env={"DATABASE_URL": self.url, **env}, timeout_s=240)
        self.assertEqual(done.returncode, code, f"{arguments}\n{done.stdout}{done.stderr}")
        return str(done.stdout + done.stderr)

    def write(self, number: int, upgrade: str, downgrade: str = "", base: str = "0001_m1_baseline") -> None:
        """Commits r00NUMBER, which revises the number before it."""
        parent = base if number == 1 else f"r{number - 1:03}"
        self.write_revision(f"r{number:03}", [parent], upgrade, downgrade)

    def write_revision(self, name: str, parents: list[str], upgrade: str, downgrade: str | None) -> None:
        """Commits it. Without a downgrade it is irreversible."""
        more = "-- Irreversible: it is final\n" if downgrade is None else ""
        text = revision(name, ", ".join(parents), upgrade, downgrade or "", more)
        (self.files / f"app/{name}.sql").write_text(text)
        for words in ("init", "add .", "-c user.name=lab -c user.email=lab@example.org commit --allow-empty -m r"):
            subprocess.run(["git", *words.split()], cwd=self.files, check=True, capture_output=True)

    def apply(self, *options: str, code: int = 0, **env: str) -> str:
        return self.say("change", "apply", *self.dir, "--spread", "0", *CONFIRM, *options, code=code, **env)

    def undo(self, *options: str, code: int = 0) -> str:
        return self.say("change", "undo", "--spread", "0", *CONFIRM, *options, code=code)

    def drift(self) -> list[str]:
        done = run_command("tapline-central", ["check", *self.dir, "--config", str(self.config), "--json"],
                           env={"DATABASE_URL": self.url}, timeout_s=120)
        return [finding["object"] for finding in json.loads(done.stdout)["findings"]]
