"""The ordinary events of a bar's life. Each has a condition, and takes what it needs from its own number."""

import json
import os
import random
import re
import shutil
import uuid
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial

from .backend import STATUS, Backend, Endpoint
from .bar_backend import BarBackend
from .journals import sql
from .life_bar import CONFIRM, Output, Pi, Server, is_integer
from .life_model import BEERS, GUESTS, Model, key
from .life_operator import Operator
from .live_tap import columns_of
from .programs import program
from .waiting import TimedOut, wait_until

DEPLOY = f"tapline-central deploy --timeout 15s {CONFIRM}"
REFUSED, WAITING = 3, 6  # exit codes
POURS_AS_PROOF = 21
SENT_WITHIN_S = 30
SENT_AFTER_APPROVAL_S = 120  # A Pi that waits for approval asks about once a minute.
RECORDS_WITHIN_S = 90
CUT_SHOWN_WITHIN_S = 120
WAITING_IN_LAPSE = """SELECT quarantine_id, client_tx_id FROM tapline.quarantine
WHERE code = 'history_lapse' AND state = 'waiting'"""


@dataclass
class Project:
    """What the developer has written, by the names of the added columns and tables."""
    commit: str
    alembic_head: str = ""
    columns: set[str] = field(default_factory=set)
    tables: dict[str, int] = field(default_factory=dict)  # with the number of rows that revisions have inserted


class Life:
    def __init__(self, server: Server) -> None:
        self.server, self.model = server, Model(server)
        self.operator = Operator(server, {
            "Update the program on every tap": self.update_all_programs,
            "only for a device that is gone for good": self.retire_again,
            "systemctl restart tapline-report": self.report_everywhere,
            r"Pour a beer| 20 [^.]*pours": lambda: self.pour_everywhere(POURS_AS_PROOF),
            "will start within about a minute": lambda: self.wait_for_pis(SENT_AFTER_APPROVAL_S),
            r"(tapline-central \S+ resolve (\d+) --(?:guest GUEST|candidate N) .*?WHY)": self.ask_staff,
        }, {r"(\S+) is left out of rollouts.*? (tapline-agent journal downgrade FILE -1 \S+)": self.run_on_stopped_pi},
            self.agrees)
        self.dice = random.Random(0)
        self.columns: set[str] = set()  # in the files
        self.tables: dict[str, int] = {}
        self.deployed = Project("")
        self.planned: list[str] = []  # the commits whose plans the unfinished deployment has shown
        self.may_lose: set[str] = set()  # the columns that the running undo takes back
        self.was_restored = False
        self.before_deployment: Project | None = None
        self.is_deploying = False
        self.names = 0
        self.retired: list[str] = []
        self.closed_pours: set[str] = set()
        self.has_odd_value = False
        self.backed_up: set[str] = set()
        self.without_card: set[str] = set()
        self.to_be_resent: set[str] = set()  # by a Pi that was off during a restore
        self.to_be_refunded: set[str] = set()  # again, after a restore

    def open_bar(self) -> None:
        self.server.set_up()
        self.model.open_bar()
        for _ in range(3):
            self.add_pi()
        self.deployed = Project(self.head(), self.server.alembic_head())
        self.pour_everywhere(1)
        self.take_backup()

    def head(self) -> str:
        return self.server.must("git rev-parse HEAD").strip()

    def pis(self, running: bool = True) -> list[Pi]:
        return [pi for pi in self.server.pis.values() if pi.agent.running == running]

    def new_name(self, stem: str) -> str:
        self.names += 1
        return f"{stem}_{self.names}"

    def commit(self, command: str) -> None:
        self.operator.insist(f"tapline-central {command}")
        self.commit_files()

    def commit_files(self) -> None:
        self.server.must("git add -A && { git diff --cached --quiet || git commit -qm revisions; }")

    def start_backend(self, version: str = "head") -> None:
        if self.server.kind == "alembic":
            self.server.must(f"alembic upgrade {version}")

    def report_everywhere(self) -> None:
        for pi in self.pis():
            pi.report()

    def pour_at(self, pi: Pi, odd_column: str = "") -> None:
        card, volume_ml = self.dice.choice(sorted(self.model.cards)), self.dice.randrange(100, 600)
        # A card that was just put in needs a moment to get the columns that the program writes.
        pour_id, values = wait_until(lambda: pi.record(card, volume_ml, odd_column), RECORDS_WITHIN_S,
                                     f"{pi.name} records", 2)
        values.pop(odd_column, None)
        self.model.record(pour_id, card, pi.tap, volume_ml, values)

    def pour_everywhere(self, count: int) -> None:
        for pi in self.pis() * count:
            self.pour_at(pi)

    def update_all_programs(self) -> None:
        for pi in self.server.pis.values():
            pi.written_columns &= self.columns

    def ask_staff(self, command: str, number: str) -> None:
        """They know who drank the beer, from which keg, and at what price."""
        shown = json.loads(self.server.must(f"tapline-central quarantine show {number} --json 2>/dev/null"))
        pour = self.model.pours[shown["client_tx_id"]]
        if "--candidate N" in command:
            true = [one["number"] for one in shown["candidates"] if pour.is_charged_as(one)]
            assert true, f"no candidate is {pour}"
            command = command.replace("--candidate N", f"--candidate {true[0]}")
        self.operator.run(command.replace("GUEST", key(1, pour.guest)).replace("KEY", pour.keg)
                          .replace("MONEY", str(pour.cents_per_ml * 10)).replace("WHY", "advised"))

    def retire_again(self) -> None:
        """A restore brings back the Pis that were sold after its backup."""
        for name in self.retired:
            self.server.run(f"tapline-central devices retire {name} --reason sold")

    def run_on_stopped_pi(self, name: str, command: str) -> None:
        [pi] = [pi for pi in self.pis() if pi.name == name]
        pi.agent.stop()
        self.server.run(command.replace("FILE", pi.journal))
        pi.agent.start()

    def waits_for_a_pi(self, output: Output) -> bool:
        return output.code == WAITING and any(pi.name in output.text for pi in self.pis(running=False))

    def insist_on_all_pis(self, command: str) -> Output:
        """A Pi that is off is switched on once the command has stopped and named it."""
        absent = self.pis(running=False)

        def lacks_only_absent_pis(output: Output) -> bool:
            named = {pi for pi in self.server.pis.values() if pi.name in output.text}
            return self.waits_for_a_pi(output) or (output.code == REFUSED and bool(named) and named <= set(absent))

        output = self.operator.insist(command, lacks_only_absent_pis)
        if output.code == 0:
            return output
        for pi in absent:
            self.start(pi)
        return self.operator.insist(command)

    def agrees(self, flag: str) -> bool:
        name, _, value = flag.partition(" ")
        if name == "--lose":
            lost = set(re.findall(r"--lose (\S+)", flag))
            allowed = {f"public.{self.model.table}.{column}" for column in self.may_lose}
            assert lost <= allowed, f"it would lose {lost - allowed}"
            return True
        if name == "--assume-applied":
            return value in self.server.must("alembic history -r :current")
        # A chore updates the taps' programs. Pours can end a stage's wait, so --widen is never needed.
        return name in ("--taps-updated", "--contract")

    # The events follow.

    def pour(self) -> None:
        self.pour_everywhere(self.dice.randrange(1, 4))

    def cut_power(self) -> None:
        """The valve is open, so only the backend knows of the beer. Staff may unlock the guest."""
        pi, card = self.dice.choice(self.pis()), self.dice.choice(sorted(self.model.cards))
        pour_id, volume_ml = str(uuid.uuid4()), self.dice.randrange(100, 600)
        with closing(BarBackend(self.server.url)) as backend:
            backend.open_valve(card, pi.tap)
            backend.report_flow(card, pi.tap, pour_id, volume_ml)
            pi.agent.sigkill()
            if self.dice.random() < 0.5:
                backend.force_unlock(card, pi.tap)
        self.model.record(pour_id, card, pi.tap, volume_ml, {})
        self.without_card.add(pour_id)
        pi.agent.start()
        wait_until(lambda: "quarantined" in self.problem_codes(), CUT_SHOWN_WITHIN_S, "status names the cut", 10)

    def pour_odd_value(self) -> None:
        pi, name = self.dice.choice(self.pis()), self.dice.choice(self.integer_columns())
        pi.written_columns.add(name)
        self.pour_at(pi, name)
        self.has_odd_value = True
        wait_until(lambda: "value_misfit" in self.problem_codes(), SENT_AFTER_APPROVAL_S, "status names it", 3)

    def top_up(self) -> None:
        self.model.top_up(self.dice.randrange(GUESTS), self.dice.randrange(100, 9000))

    def give_card(self) -> None:
        self.model.give_card(self.dice.randrange(GUESTS))

    def change_keg(self) -> None:
        self.model.put_keg_on(self.dice.choice(self.pis()).tap, self.dice.randrange(len(BEERS)))

    def hand_card_over(self) -> None:
        card = self.dice.choice(sorted(self.model.cards))
        self.model.hand_card_over(card, (self.model.cards[card] + self.dice.randrange(1, GUESTS)) % GUESTS)
        self.pour_everywhere(2)

    def change_price(self) -> None:
        self.model.set_price(self.dice.randrange(len(BEERS)), self.dice.randrange(1, 6))
        self.pour_everywhere(1)

    def refund(self) -> None:
        pour_id = self.dice.choice(self.refundable())
        self.operator.insist(f"tapline-central pours void {pour_id} --reason foam")
        self.model.pours[pour_id].is_refunded = True

    def add_column(self) -> None:
        name = self.new_name(self.dice.choice(["glass", "foam_ml"]))
        self.commit(f"revision --add-column {name}:{'integer' if is_integer(name) else 'text'}")
        self.columns.add(name)

    def retire_column(self) -> None:
        name = self.dice.choice(sorted(self.columns & self.deployed.columns))
        self.commit(f"revision --drop-column {name}")
        self.columns.remove(name)

    def commit_sql(self, name: str, upgrade: str, downgrade: str) -> None:
        if self.server.kind == "alembic":
            self.server.write_alembic_revision(name, upgrade, downgrade)
            self.commit_files()
            return
        file = self.server.home / "revision.sql"
        file.write_text(f"-- tapline: upgrade\n{upgrade}\n-- tapline: downgrade\n{downgrade}\n")
        self.commit(f"revision --lineage app -m {name} --upgrade-sql {file}")

    def write_revision(self, rows: int = 0) -> None:
        table = self.new_name("notes")
        inserts = "".join(f"\nINSERT INTO {table} VALUES ({row});" for row in range(rows))
        self.commit_sql(table, f"CREATE TABLE {table} (id int PRIMARY KEY);{inserts}", f"DROP TABLE {table};")
        self.tables[table] = rows

    def seed_rows(self) -> None:
        self.write_revision(rows=2)

    def revert_commit(self) -> None:
        """`git revert` deletes the file of a deployed revision, which would add another row if it ran again."""
        self.write_revision()
        table = f"notes_{self.names}"
        self.deploy()
        without_bonus = self.deployed
        self.commit_sql(self.new_name("bonus"), f"INSERT INTO {table} SELECT count(*) FROM {table};",
                        f"DELETE FROM {table} WHERE id = 0;")
        self.tables[table] = 1
        self.deploy()
        self.server.must("git revert --no-edit HEAD")
        output = self.server.run(DEPLOY)
        assert output.code != 0, "deploy overlooks that a deployed revision has vanished"
        assert not self.model.table_differences(self.tables), "it was reverted unasked"
        undos = [command for command in self.operator.advised_commands(output.text) if "undo" in command]
        assert undos, f"no undo is offered:\n{output.text}"
        self.operator.follow(self.operator.insist(f"{undos[0]} {CONFIRM}").text.rpartition("Recent")[2])
        assert not self.model.table_differences(self.tables | {table: 0}), "the undo has left the row"
        self.deployed = without_bonus
        self.server.must("git revert --no-edit HEAD")
        self.deploy()

    def write_wrong_revision(self) -> None:
        good = self.head()
        self.commit_sql("wrong", "CREATE TABLE wrong (id no_such_type);", "DROP TABLE wrong;")
        output = self.server.run(DEPLOY)
        assert output.code != 0 and "no_such_type" in output.text, "the reason isn't given"
        self.server.must(f"git reset -q --hard {good}")
        self.deploy()

    def merge_branches(self) -> None:
        branch = self.new_name("branch")
        self.server.must(f"git checkout -qb {branch}")
        self.add_column()
        self.server.must("git checkout -q main")
        self.add_column()
        self.merge(branch)

    def merge(self, branch: str) -> None:
        self.server.must(f"git merge -q --no-edit {branch}")
        if self.server.kind == "alembic":
            self.server.must("alembic merge heads")
        self.commit("merge heads")

    def hotfix(self) -> None:
        """A branch from the deployed commit goes out before the revisions that wait on main, and is then merged."""
        if not has_news(self):
            self.dice.choice([self.write_revision, self.add_column])()
        columns, tables, base, branch = self.columns, self.tables, self.deployed, self.new_name("hotfix")
        self.columns, self.tables = set(base.columns), dict(base.tables)
        self.server.must(f"git checkout -qb {branch} {base.commit}")
        self.write_revision()
        self.deploy()
        self.server.must("git checkout -q main")
        self.columns, self.tables = columns, self.tables | tables
        self.merge(branch)

    def update_program_early(self) -> None:
        """The new program adds its column to the journal itself."""
        pi, name = self.dice.choice(self.pis()), self.dice.choice(sorted(self.columns - self.deployed.columns))
        pi.written_columns.add(name)
        self.add_early_columns(pi)
        self.pour_at(pi)
        self.deploy()

    def add_early_columns(self, pi: Pi) -> None:
        """Such a program does that on every card."""
        for name in sorted(pi.written_columns - self.deployed.columns - set(columns_of(pi.journal))):
            sql(pi.journal, f"ALTER TABLE pours ADD COLUMN {name} {'INTEGER' if is_integer(name) else 'TEXT'}")

    def note_plan(self, output: Output) -> None:
        # A revision that only Alembic applies is no deployment of tapline's, and has no plan.
        if "The plan for" in output.text:
            self.planned.append(self.head())

    def deploy(self) -> None:
        output = self.operator.insist(DEPLOY, self.waits_for_a_pi)
        self.note_plan(output)
        self.is_deploying = output.code != 0
        self.before_deployment = None
        if self.is_deploying:
            return
        # Revisions that were written while it waited are a second deployment, and an undo takes back only one.
        if set(self.planned) == {self.head()} and self.head() != self.deployed.commit:
            self.before_deployment = self.deployed
        self.planned = []
        if self.server.kind == "alembic":
            self.operator.follow(output.text)
            self.commit_files()
            self.start_backend()
        self.deployed = Project(self.head(), self.server.alembic_head(), set(self.columns), dict(self.tables))

    def interrupt_deployment(self) -> None:
        self.note_plan(self.server.run(DEPLOY, interrupt_after_s=self.dice.uniform(0.5, 8)))
        self.deploy()

    def undo(self) -> None:
        assert self.before_deployment is not None
        undone, self.deployed, self.before_deployment = self.deployed, self.before_deployment, None
        self.columns, self.may_lose = set(self.deployed.columns), undone.columns - self.deployed.columns
        output = self.insist_on_all_pis(f"{DEPLOY} --undo")
        self.may_lose = set()
        for pour in self.model.pours.values():  # The plan has announced this loss.
            pour.values = {name: value for name, value in pour.values.items() if name in self.columns}
        if self.deployed.alembic_head:
            self.server.must(f"alembic downgrade {self.deployed.alembic_head}")
        self.operator.follow(output.text.rpartition("Recent")[2])
        if self.dice.random() < 0.5:
            self.server.must(f"git reset -q --hard {self.deployed.commit}")
            self.tables = dict(self.deployed.tables)
        else:
            self.columns = undone.columns  # The files stay, to be deployed again.

    def undo_merge(self) -> None:
        self.hotfix()
        self.deploy()
        if can_undo(self):
            self.undo()

    def update_program(self) -> None:
        self.dice.choice(self.pis()).written_columns = self.columns & self.deployed.columns

    def switch_off(self) -> None:
        self.dice.choice(self.pis()).agent.sigkill()
        self.notice_absent_pis()

    def notice_absent_pis(self) -> None:
        def is_named(pi: Pi) -> bool:
            self.server.let_time_pass(pi.name)
            return any(one["controller"] == pi.name for one in self.problems())

        for pi in self.pis(running=False):
            wait_until(partial(is_named, pi), SENT_WITHIN_S, f"status names {pi.name}", 3)

    def switch_on(self) -> None:
        self.start(self.dice.choice(self.pis(running=False)))

    def start(self, pi: Pi) -> None:
        pi.agent.start()
        expected = self.to_be_resent & pi.recorded()
        self.to_be_resent -= expected
        self.wait_unless_reported(lambda: expected <= self.settled(), SENT_WITHIN_S, f"{pi.name} resends")

    def add_pi(self) -> None:
        pi = Pi(self.server, len(list(self.server.home.glob("pi-*.log"))) + 1)
        self.server.pis[pi.tap] = pi
        self.model.put_keg_on(pi.tap, pi.tap % len(BEERS))
        pi.put_in_new_card()

    def give_up_card(self, pi: Pi) -> None:
        """Its pours are at central by now, but a restore could no longer get them back."""
        pi.agent.sigkill()
        self.without_card |= pi.recorded()

    def retire_pi(self) -> None:
        pi = self.server.pis.pop(self.dice.choice(self.pis()).tap)
        self.give_up_card(pi)
        self.retired.append(pi.name)
        self.operator.insist(f"tapline-central devices retire {pi.name} --reason sold")

    def copy_card(self) -> None:
        pi = self.dice.choice(self.pis())
        pi.agent.stop()
        shutil.rmtree(pi.spare_card, ignore_errors=True)
        shutil.copytree(pi.card, pi.spare_card)
        pi.agent.start()

    def use_older_card(self) -> None:
        pi = self.dice.choice([pi for pi in self.pis() if pi.spare_card.exists()])
        self.give_up_card(pi)
        shutil.rmtree(pi.card)
        pi.spare_card.rename(pi.card)
        pi.agent.start()
        self.add_early_columns(pi)
        self.pour_at(pi)

    def use_new_card(self) -> None:
        pi = self.dice.choice(self.pis())
        self.give_up_card(pi)
        shutil.rmtree(pi.spare_card, ignore_errors=True)  # Its key is replaced.
        pi.put_in_new_card()
        self.add_early_columns(pi)
        self.pour_at(pi)

    def take_backup(self) -> None:
        self.backed_up = self.settled()
        self.operator.insist("tapline-central backup take")

    def stop_central(self) -> None:
        self.server.central.stop()
        self.pour_everywhere(1)
        assert self.server.run("tapline-central status").code != 0, "status overlooks that central has stopped"
        self.server.start_central()

    def stop_backend(self) -> None:
        pi = self.dice.choice(self.pis())
        settings = pi.card / "etc/tapline/endpoint.toml"
        with closing(Backend()) as backend, closing(Endpoint(str(pi.card), pi.journal, backend.url)) as endpoint:
            settings.parent.mkdir(parents=True, exist_ok=True)
            settings.write_text(f'backend = "{backend.url}"\njournals = ["{pi.journal}"]\n'
                                f'listen = "127.0.0.1:{endpoint.port}"\n')
            answer, backend.routes[STATUS] = backend.routes[STATUS], lambda _: b""
            endpoint.start()
            pi.report()
            assert "backend" in self.problem_codes(), "status overlooks the backend"
            backend.routes[STATUS] = answer
            pi.report()
            assert "backend" not in self.problem_codes(), "status still blames the backend"
        settings.unlink()
        pi.report()

    def upgrade(self) -> None:
        """Follows docs/upgrading.md."""
        server = self.server
        server.programs, server.can_upgrade = os.path.dirname(program("tapline-central")), False
        self.operator.insist(f"cd / && tapline-central deploy {CONFIRM}")
        server.start_central()
        for pi in server.pis.values():
            pi.agent.command[0] = program("tapline-agent")
        for pi in self.pis():
            pi.agent.stop()
            pi.agent.start()
        self.before_deployment = None

    def restore(self) -> None:
        """Follows docs/runbooks/restore.md."""
        self.server.central.stop()
        self.server.admin("DROP DATABASE bar WITH (FORCE)")
        self.operator.insist("tapline-central backup restore newest --into bar")
        self.reopen_bar()

    def rebuild(self) -> None:
        """Follows docs/runbooks/restore.md on a new server."""
        server = self.server
        server.lose_disk()
        self.operator.insist(f"DATABASE_URL='{server.cluster.url('postgres')}' tapline-central rebuild --no-start"
                             f" --root {server.root} --source {server.safe}/copy --recovery-key {server.safe}/key")
        self.reopen_bar()

    def reopen_bar(self) -> None:
        server = self.server
        for pour_id in self.without_card - self.backed_up:
            self.model.pours[pour_id].may_be_lost = True
        self.to_be_resent = {pour_id for pi in self.pis(running=False) for pour_id in pi.recorded()}
        self.to_be_refunded = {pour_id for pour_id, pour in self.model.pours.items() if pour.is_refunded}
        self.was_restored, self.before_deployment = True, None
        server.start_central()
        self.insist_on_all_pis(f"{DEPLOY} --recorded")
        self.start_backend(self.deployed.alembic_head)
        for pi in self.pis(running=False):  # The runbook starts them all, but one may be out of reach.
            if self.dice.random() < 0.5:
                self.start(pi)
        self.fill_gap()
        self.notice_absent_pis()
        self.judge_status()
        self.wait_for_pis(SENT_AFTER_APPROVAL_S)
        self.review_charges()
        self.repeat_refunds()
        self.take_backup()

    def fill_gap(self) -> None:
        server = self.server
        assert "gap close" in server.run("tapline-central status").text, "the loss isn't announced"
        self.model.enter_again()
        self.retire_again()
        self.pour_everywhere(1)
        self.wait_for_pis()
        self.server.must("tapline-central gap close --unknown all --yes")
        self.operator.follow(server.run("tapline-central quarantine list").text)

    def review_charges(self) -> None:
        """Staff know the pours that wait in a gap."""
        if not (self.was_restored and self.model.charges):
            return
        for number, pour_id in self.server.cluster.rows(WAITING_IN_LAPSE):
            pour = self.model.pours[pour_id]
            self.server.must(f"tapline-central quarantine resolve {number} --guest {key(1, pour.guest)}"
                             f" --keg {pour.keg} --price {pour.cents_per_ml * 10} --reason gap")

    def repeat_refunds(self) -> None:
        for pour_id in sorted(self.to_be_refunded & self.settled()):
            self.server.run(f"tapline-central pours void {pour_id} --reason again")
            self.to_be_refunded.remove(pour_id)

    def renew_ca(self) -> None:
        for step in ("", "--finish", "--remove-old"):
            assert step != "--remove-old" or not self.pis(running=False), "the CA was switched without a Pi"
            self.insist_on_all_pis(f"tapline-central tls rotate {step}")
            self.server.start_central()
        for pi in self.pis():
            shutil.rmtree(pi.spare_card, ignore_errors=True)  # The manual says that it is cut off.
        self.take_backup()

    def close_period(self) -> None:
        [(now,)] = self.server.cluster.rows("SELECT now()::text")
        self.operator.insist(f"tapline-central period close --before '{now}' --reason 'year end'")
        self.closed_pours = self.settled()
        self.operator.insist(f"tapline-central archive --output {self.server.home}/{self.new_name('archive')}.jsonl")

    def integer_columns(self) -> list[str]:
        return sorted(filter(is_integer, self.columns & self.deployed.columns))

    def refundable(self) -> list[str]:
        settled = self.settled() - self.closed_pours
        return [pour_id for pour_id in self.model.pours if pour_id in settled]

    def settled(self) -> set[str]:
        return {str(row["client_tx_id"]) for row in self.model.stored_pours()}

    def wait_unless_reported(self, is_done: Callable[[], bool], limit_s: int, what: str) -> None:
        """Whatever doesn't happen in time must be in `status`, whose advice the operator then follows."""
        try:
            wait_until(is_done, limit_s, what, 0.3)
        except TimedOut:
            is_well = "All is well" in self.server.run("tapline-central status").text
            assert is_done() or not is_well, f"all is well, although this hasn't happened: {what}"

    def wait_for_pis(self, limit_s: int = SENT_WITHIN_S) -> None:
        self.wait_unless_reported(lambda: not any(pi.unsent() for pi in self.pis()), limit_s, "every Pi sends")

    def taps_can_record(self) -> bool:
        columns = set() if self.is_deploying else self.columns & self.deployed.columns
        return all(pi.has_columns(columns) for pi in self.pis())

    def judge(self) -> None:
        self.wait_for_pis()
        self.wait_unless_reported(self.taps_can_record, SENT_WITHIN_S, "every journal gets its columns")
        self.judge_status()
        self.wait_for_pis(SENT_AFTER_APPROVAL_S)
        wait_until(self.taps_can_record, SENT_AFTER_APPROVAL_S, "every journal has its columns", 0.3)
        self.review_charges()
        self.repeat_refunds()
        waiting = {pour for pi in self.pis(running=False) for pour in pi.unsent()} | self.to_be_resent
        differences = self.model.differences(waiting, self.columns & self.deployed.columns)
        if not self.is_deploying:
            differences += self.model.table_differences(self.deployed.tables)
        assert not differences, f"status accepts this: {differences[:10]}"
        if self.pis(running=False):
            return
        if not (self.has_odd_value and "value_misfit" in self.problem_codes()):
            self.report_everywhere()
            self.operator.insist("tapline-central status --all | tee /dev/stderr | grep -q '^All is well'")

    def judge_status(self) -> None:
        self.operator.insist("tapline-central status --all", lambda _: self.has_only_known_problems())

    def problems(self) -> list[dict[str, object]]:
        found = json.loads(self.server.run("tapline-central status --json").text)["problems"]
        return [one for one in found if one["severity"] != "notice"]

    def problem_codes(self) -> set[object]:
        return {one["code"] for one in self.problems()}

    def has_only_known_problems(self) -> bool:
        """No command ends these: a Pi is off, or a value didn't fit its column."""
        absent = {pi.name for pi in self.pis(running=False)}
        return bool(absent or self.has_odd_value) and all(
            one["controller"] in absent or (self.has_odd_value and one["code"] == "value_misfit")
            for one in self.problems())


def has_news(life: Life) -> bool:
    return life.is_deploying or life.head() != life.deployed.commit


def can_undo(life: Life) -> bool:
    before = life.before_deployment
    return before is not None and before.columns <= life.columns and not has_news(life)


CONDITIONS: dict[str, Callable[[Life], object]] = {
    "pour": lambda life: True,
    "pour_odd_value": Life.integer_columns,
    "cut_power": lambda life: life.server.has_visits,
    "top_up": lambda life: life.model.charges,
    "give_card": lambda life: life.model.charges,
    "change_keg": lambda life: life.model.charges,
    "hand_card_over": lambda life: life.model.charges and not life.server.has_visits,
    "change_price": lambda life: life.model.charges,
    "refund": Life.refundable,
    "add_column": lambda life: True,
    "retire_column": lambda life: life.columns & life.deployed.columns,
    "write_revision": lambda life: True,
    "seed_rows": lambda life: True,
    "hotfix": lambda life: not life.is_deploying and life.server.kind != "alembic",
    "undo_merge": lambda life: CONDITIONS["hotfix"](life) and life.deployed.columns <= life.columns,
    "revert_commit": lambda life: not has_news(life) and life.server.kind != "alembic",
    "write_wrong_revision": lambda life: not life.is_deploying and life.server.kind != "alembic",
    "merge_branches": lambda life: True,
    "update_program_early": lambda life: life.columns - life.deployed.columns,
    "restore": lambda life: not life.is_deploying,
    "rebuild": lambda life: not life.is_deploying,
    "upgrade": lambda life: life.server.can_upgrade,
    "renew_ca": lambda life: True,
    "close_period": lambda life: True,
    "deploy": has_news,
    "interrupt_deployment": has_news,
    "undo": can_undo,
    "update_program": lambda life: life.deployed.columns,
    "switch_off": lambda life: len(life.pis()) > 2,
    "switch_on": lambda life: life.pis(running=False),
    "add_pi": lambda life: len(life.server.pis) < 4,
    "retire_pi": lambda life: len(life.pis()) > 2,
    "copy_card": lambda life: True,
    "use_older_card": lambda life: any(pi.spare_card.exists() for pi in life.pis()),
    "use_new_card": lambda life: True,
    "take_backup": lambda life: True,
    "stop_central": lambda life: True,
    "stop_backend": lambda life: True,
}
# The other events would only find the old release's known faults.
BEFORE_UPGRADE = {"upgrade", "pour", "top_up", "refund", "add_column", "deploy", "update_program", "write_revision",
                  "take_backup", "copy_card", "switch_off", "close_period"}


def possible_events(life: Life) -> list[str]:
    server = life.server
    allowed = BEFORE_UPGRADE if server.can_upgrade else CONDITIONS.keys()
    return [name for name, condition in CONDITIONS.items() if name in allowed and condition(life)]
