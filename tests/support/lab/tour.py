"""Runs every command once on one small bar, and notes its exit code and the members of its JSON."""

import contextlib
import json
import os
import pathlib
import shlex
from collections import defaultdict

from .alembic_project import Project
from .backend import Backend, Endpoint, call
from .books_case import INSERT_POUR
from .change_case import MORE, WORD
from .interface import json_documents, member_paths, read_record
from .journals import sql, unmarked
from .migrations import Migrations
from .page_case import PASSWORD, PageCase
from .programs import TapSim, run_command
from .rekey_case import SMALL
from .waiting import free_port, wait_until

CONFIRM = f"--confirm {WORD} --spread 0"
# Their exit codes describe the machine that the test runs on.
DIAGNOSES = ("tapline-agent doctor", "tapline-agent status", "tapline-agent report", "tapline-central doctor",
             "tapline-central status", "tapline-agent journal handover", "tapline-agent setup")


class Tour(PageCase):
    STAGE = {"taps": 2, "guests": 3, "cards_per_guest": 1, "tls": True}

    def take_tour(self):
        self.record, self.found = read_record(), defaultdict(set)
        self.url, self.home = self.stage.database_url, self.stage.directory
        self.guests, self.cards = list(self.stage.bar.balances), list(self.stage.bar.cards)
        self.enterContext(contextlib.chdir(self.home))
        self.commit()
        self.settings(self.SETTINGS + f'[tls]\ndir = "{self.stage.tls}"\n[alerts]\n'
                      f'webhooks = ["http://127.0.0.1:{free_port()}/"]\n')
        for part in (self.revisions, self.journals, self.devices, self.rollouts, self.pours, self.access, self.changes,
                     self.routes, self.retention, self.removals, self.other_databases):
            part()
        return self.found

    def note(self, name, line, stdin=None, env=None):
        words = shlex.split(line)
        command = next(path for length in (3, 2, 1, 0)
                       if f"flags {(path := ' '.join([name, *words[:length]]))}" in self.record)
        flags = self.record[f"flags {command}"]
        config = self.config if name == "tapline-central" else self.stage.path("agent.toml")
        words += ["--config", config] * ("--config" in flags and "--config" not in words)
        done = run_command(name, words + ["--json"] * ("--json" in flags), stdin=stdin, timeout_s=self.LIMIT_S,
                           env={"DATABASE_URL": self.url, **(env or {})})
        print(f"{name} {line}: exit {done.returncode}", done.stderr[-400:] if done.returncode else "")
        self.found[f"exits {command}"].update([] if command in DIAGNOSES else [str(done.returncode)])
        documents = json_documents(done.stdout) if "--json" in flags else []
        self.found[f"json {command}"].update(member_paths(documents))
        return documents[-1] if documents else None

    def run_central(self, *lines, **options):
        return [self.note("tapline-central", line, **options) for line in lines][-1]

    def run_agent(self, *lines, **options):
        return [self.note("tapline-agent", line, **options) for line in lines][-1]

    def revisions(self):
        new = "revision --dir drafts --lineage app"
        self.run_central("init drafts", f"{new} -m left --rev-id left --branch-label one --sql -",
                         stdin="-- tapline: upgrade\nCREATE INDEX by_name ON guests (last_name);\n"
                               "-- tapline: downgrade\nDROP INDEX by_name;\n")
        self.run_central(f"{new} -m right --rev-id right --head 0001_m1_baseline --splice",
                         "edit right --dir drafts", env={"EDITOR": "true"})
        self.run_central(*(f"{line} --dir drafts" for line in (
            "heads", "bases", "branches", "history -v", "show left", "lint left", "upgrade right --dry-run",
            "merge left right -m both --rev-id both", "snapshot --lineage app", "verify-migrations --lineage app",
            "upgrade right --lineage app", "fleet compat j0001", "downgrade 0001_m1_baseline --lineage app")))
        pathlib.Path("tapline-project.toml").unlink(missing_ok=True)
        Project(self.stage.path("project"), [("first", None, "first", None, None, "    pass", "    pass")])
        pathlib.Path("rules.sql").write_text("-- Rules: mine\n-- Based On: bar_0001\n-- Needs: guests.last_name\n")
        self.run_central("import-alembic project --config project/alembic.ini --to imported --no-verify",
                         "export-alembic project/alembic", "current",
                         "baseline --dir drafts",
                         "recognise", "ensure-version", "check", "sql-settings show", "sql-settings switch",
                         "rules list", "rules show bar_0001", f"rules check --card {self.cards[0]} --tap 1",
                         f"rules add rules.sql --card {self.cards[0]} --tap 1", "serve --check", "current --nonsense")
        self.run_central("current", env={"DATABASE_URL": f"postgresql://nobody@127.0.0.1:{free_port()}/none"})
        self.sql("CREATE TABLE extra (id int)")
        self.run_central("check --sql", "stamp heads", "stamp heads --accept 'table extra=of the till'",
                         "accepted list", "accepted withdraw 'table extra' --reason gone")
        self.sql("DROP TABLE extra")

    def journals(self):
        pathlib.Path("agent.toml").write_text(f'state_dir = "{self.home}/state"\nstatus_file = "{self.home}/status"\n')
        self.journal_files = Migrations(self.stage.path("journal_files"))
        self.journal_files.add("journal", "glass", "ALTER TABLE pours ADD COLUMN glass TEXT;",
                               "ALTER TABLE pours DROP COLUMN glass;")
        TapSim(self.home, self.stage.path("old.db"), "old", release="gen5", create=True, count=2,
               cards=self.cards[:1]).run()
        pathlib.Path("letter.db").write_text("no database " * 100)
        sql("own.db", "CREATE TABLE dispenses (id INTEGER PRIMARY KEY, ml)")
        self.run_agent(*(f"journal {line}" for line in (
            "adopt old.db", "adopt letter.db", "adopt nowhere.db", "adopt --new empty.db", "verify --dir journal_files",
            "upgrade old.db glass --dir journal_files", "diff empty.db old.db", "current old.db", "history old.db",
            "stamp old.db glass --dir journal_files", "downgrade old.db j0001 --dir journal_files", "check old.db",
            "tail old.db", "show old.db 1", "stats old.db", "schema old.db", "export old.db -o old.jsonl",
            "salvage old.db --dry-run", "handover old.db --check",
            "connect own.db --table dispenses --value tap_id=1 --value volume_ml=ml")))
        self.stage.enroll("by-file")
        self.run_central("import old.jsonl --controller by-file")

    def devices(self):
        stage = self.stage
        self.run_central("bars set North --time-zone UTC --hours 'mon-sun 00:00-24:00'", "bars set Typo",
                         "bars rename Typo South", "tls show --dir tls")
        token = self.run_central("controllers enroll pi --tap 1 --tap 2 --bar North")["token"]
        self.run_agent(f"enroll {stage.central.url}", stdin=token + "\n")
        self.run_agent(f"enroll https://127.0.0.1:{free_port()} --state-dir nobody", stdin=token + "\n")
        self.journal = stage.new_journal("tap.db")
        stage.add_agent(self.journal, "pi", state_dir=stage.path("state")).start()
        for number, card in enumerate([self.cards[0]] * 3 + ["feedbeef"] * 4):
            sql(self.journal, INSERT_POUR, (f"pour-{number}", f"P{number}", card, 1, 0, 100, 4500, 45))
        wait_until(lambda: unmarked(self.journal) == 0, 60, "every pour is acknowledged")
        self.run_agent(*(f"{line} --journal tap.db" for line in (
            "record --tap 1", "status --status-file pi.status", "doctor", "report", "bundle -o bundle.tar.gz")))
        self.run_agent("history", "doctor bench . --seconds 1", "setup nonsense")
        self.journal_id = self.stage.cluster.one("SELECT journal_id::text FROM tapline.journal WHERE controller = 'pi'")
        image = self.run_central(f"controllers token create {stage.central.url} --devices 2")["id"]
        self.run_central("controllers token list", f"controllers token revoke {image}",
                         "controllers taps pi --tap 1 --tap 2", "controllers list", "devices clock-seen pi",
                         "controllers bar North pi", "controllers approve --all", "controllers forks --all",
                         f"controllers forks grant {self.journal_id} --side 1 --reason none", "bars list",
                         "bars remove South", "fleet", "alerts status", "alerts test", "doctor", "doctor forget gone",
                         "hold open --reason test --for 5m --yes", "hold status", "hold close")

    def rollouts(self):
        self.run_central("rollout start --dir journal_files --device by-file", "rollout pause --reason test",
                         "rollout resume", "rollout extend --device by-file", "rollout status", "rollout log",
                         "rollout rollback", "deploy --dry-run --dir journal_files")

    def pours(self):
        self.run_central("status", "devices", "devices show pi")
        self.run_central("quarantine list", "quarantine show 1", "quarantine retry --all",
                         "quarantine resolve 1 --reason unchanged",
                         f"quarantine resolve 1 --guest {self.guests[1]} --reason asked",
                         "quarantine write-off 2 --reason spilt", "quarantine dismiss 3 --reason test",
                         "pours void pour-0 --reason flat --yes", "pours amend pour-1 --volume 50 --reason foam --yes",
                         "pours list", "pours show pour-1", "pours seen --all", "takings", "reconcile")
        self.sql("UPDATE guests SET balance = balance + 1 WHERE guest_id = %s", (self.guests[2],))
        self.run_central("reconcile", "reconcile --accept --reason gift")

    def access(self):
        self.sql("CREATE ROLE clerk LOGIN; CREATE ROLE till")
        self.run_central("maintainers add clerk", "maintainers list", "maintainers remove clerk --reason left",
                         "grants --app-role till --sql")
        self.run_central("people add ben --role see", "people password ben", stdin=PASSWORD + "\n")
        self.run_central("people role ben settle", "people list", "people remove ben", "people log")
        # note() adds --config only for recorded commands, and without it these would edit the machine's own file.
        self.run_central(*(f"settings {line} --config {self.config}" for line in (
            "set backup.keep_days 31", "get", "get backup.keep_days", "set page.zome UTC", "unset backup.keep_days")))

    def changes(self):
        self.commit(aaaa=MORE)
        plan = "change plan --title more --dir migrations"
        self.run_central("environment production", "backup key recovery.key", plan, "change reject --comment no", plan,
                         "change abandon --reason later", plan, "change run --gates", "backup list")
        os.mkdir("remote")
        pathlib.Path("copy.toml").write_text(f'[backup]\ndir = "{self.home}/backups"\n'
                                             f'copy_command = "cp {{file}} {self.home}/remote"\n')
        self.backup = self.run_central("backup take")["backup"]
        self.run_central("backup copy --config copy.toml", "backup copy --off",
                         f"backup unseal remote/{self.backup}.sealed --recovery-key recovery.key --dir unsealed")
        self.run_central("change rehearse", "change remind", "change status",
                         *(f"change approve --as {role}" for role in ("reviewer", "operator", "incident-owner")),
                         f"change run {CONFIRM}", "change undo --dry-run", f"change undo {CONFIRM}",
                         f"change apply --dir migrations {CONFIRM}", f"change recover {CONFIRM}", "change list",
                         "change report", "change sync", "change transfer --reason none", "audit verify",
                         f"backup verify {self.backup}", "backup list",
                         "rebuild --from backups --recovery-key recovery.key --keep-database --check",
                         "backup remove " + self.run_central("backup take --no-verify")["backup"],
                         "backup mark-verified " + self.run_central("backup begin")["backup"])

    def routes(self):
        """A route exists if it is answered differently from a path that doesn't."""
        self.sql("INSERT INTO tapline.gap (lost_from, lost_until) VALUES ('2020-01-01', '2020-01-02')")
        metrics = free_port()
        visitor = self.person(self.serve(top=f'metrics = "127.0.0.1:{metrics}"'), "anna", "approve")
        backend = self.enterContext(contextlib.closing(Backend()))
        endpoint = self.enterContext(contextlib.closing(Endpoint(self.home, self.journal, backend.url))).start()

        def ask_gateway(method, target):
            status, text = self.central.request(method, target, "{}" if method == "POST" else None)
            return status, status >= 400 and json.loads(text)["code"]

        servers = {
            "gateway": ask_gateway,
            "page": lambda method, path: (visitor.get(path) if method == "GET" else visitor.post(path, {})).status,
            "metrics": lambda method, target: call(metrics, method, target)[0],
            "endpoint": lambda method, target: call(endpoint.port, method, target, {} if method == "POST" else None)[0],
        }
        for subject, targets in self.record.items():
            if subject.startswith("routes "):
                _, server, method = subject.split()
                absent = servers[server](method, "/nonsense")
                self.found[subject] = {target for target in targets if servers[server](method, target) != absent}
        self.sql("DELETE FROM tapline.gap")

    def retention(self):
        now = self.stage.cluster.one("SELECT clock_timestamp()::text")
        self.run_central("quarantine write-off 4 --reason spilt", "pours seen --all",
                         f"period close --before '{now}' --reason year --yes", "period list",
                         "archive --output archive.jsonl --yes", f"erase --guest {self.guests[2]} --reason asked")

    def removals(self):
        self.run_central("tls init --dir new_tls --name localhost", "tls renew --dir tls --force",
                         "tls announce https://localhost:8443 --dir tls", "tls rotate --dir tls",
                         "controllers enroll spare", f"controllers move {self.journal_id} --to by-file --reason swap",
                         "controllers revoke pi --reason stolen", "controllers retire by-file --reason old",
                         f"backup restore {self.backup} --into restored")

    def other_databases(self):
        cluster, bar = self.stage.cluster, self.url
        self.url = cluster.create_database("keys")
        self.run_central("init keys", "revision --dir keys --lineage app -m start --head base --rev-id start --sql -",
                         stdin=f"-- tapline: upgrade\n{SMALL}\n-- tapline: downgrade\nSELECT 1;\n")
        for name in os.listdir("keys/app"):
            if name.startswith("0001"):
                os.remove(f"keys/app/{name}")
        self.run_central("upgrade --dir keys --lineage app", "rekey plan --table guests",
                         "rekey write guests --dir keys", "upgrade --dir keys --lineage app", "rekey status",
                         "rekey verify", "rekey repair --dir keys", f"diff --from '{bar}' --to '{self.url}'")
        self.url = cluster.create_database("own")
        self.run_central("rules start")
        self.url = cluster.url("restored")
        os.mkdir("etc")
        pathlib.Path("etc/central.toml").write_text(pathlib.Path(self.config).read_text().partition("[tls]")[0])
        self.run_central("setup --config etc/central.toml --name 127.0.0.1 --controller new "
                         f"--listen 127.0.0.1:{free_port()} --no-start --confirm restored-PROD-OK",
                         "uninstall --config etc/central.toml --force --confirm restored-PROD-OK")
