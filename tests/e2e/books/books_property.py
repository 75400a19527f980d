"""Any sequence of void, amend, write-off, close, archive and kill -9 leaves balances and kegs as a plain model has
them, and equal to receipts plus corrections. TAPLINE_TEST_SEED repeats a sequence."""
# ctest: busy_if_long

import collections
import copy
import dataclasses
import glob
import signal
import time
import unittest

from lab.books_case import DELETE_CLOSED_ROWS, BooksCase, archived_rows
from lab.long_run import LONG
from lab.programs import Program, program
from lab.waiting import wait_until

ROUNDS = 40 if LONG else 2


@dataclasses.dataclass
class Charge:
    guest: str | None  # None if the beer was written off
    keg: str
    volume_ml: int
    cents: int
    step: int


class Model:
    """It knows only what each pour should cost now, and nothing of receipts, corrections or periods."""

    def __init__(self, bar):
        self.paid_in = {**bar.balances, **bar.volumes}
        self.charges = {}

    def accounts(self):
        values = dict(self.paid_in)
        for charge in self.charges.values():
            values[charge.keg] -= charge.volume_ml
            if charge.guest:
                values[charge.guest] -= charge.cents
        return values


class BooksProperty(BooksCase):
    def setUp(self):
        super().setUp()
        self.dice, self.model = self.stage.dice, Model(self.bar)
        self.step_starts = []
        self.first_open_step = 0
        self.periods = 0
        self.unknown_pours = {}
        self.counts = collections.Counter()

    def perform(self, arguments, kill, phases, table):
        """Runs a command whose effect is in the model already. With `kill`, its first run dies."""
        if kill:
            how = self.dice.choice([*phases, "blocked", "any time"])
            self.counts["killed"] += self.kill_command(arguments, how, table)
            self.assertIn(self.accounts(), [self.before, self.model.accounts()], f"{arguments}, killed at {how}")
            self.central("reconcile")
        done = self.run_central(*arguments)
        # A second write-off of the same pour may be refused.
        self.assertIn(done.returncode, (0, 3) if kill and "write-off" in arguments else (0,),
                      f"{arguments}: {done.stderr}")

    def kill_command(self, arguments, how, table):
        if how not in ("blocked", "any time"):
            return self.run_central(*arguments, TAPLINE_TEST_STOP_AT=how).returncode == -signal.SIGKILL
        command = Program("command", self.stage.directory, [program("tapline-central"), *map(str, arguments)],
                          {"DATABASE_URL": self.stage.database_url})
        blocker = self.stage.cluster.connect()
        try:
            if how == "blocked":
                blocker.cursor().execute(f"BEGIN; LOCK TABLE {table} IN SHARE MODE")
                command.start()
                wait_until(lambda: not command.running or self.one("SELECT count(*) FROM pg_locks WHERE NOT granted"),
                           30, "the command waits in the middle of its transaction")
            else:
                command.start()
                time.sleep(self.dice.uniform(0, 0.12))
            return command.sigkill()
        finally:
            command.sigkill()
            blocker.close()

    def step_pour(self, kill):
        for card in [*self.dice.choices(self.cards, k=5), "0badca4d"]:
            tap, volume_ml = self.dice.choice([1, 2]), self.dice.randint(1, 999)
            charge = Charge(self.bar.guest_of(card), self.bar.taps[tap], volume_ml,
                            self.bar.amount_cents(tap, volume_ml),
                            len(self.step_starts) - 1)
            (self.model.charges if charge.guest else self.unknown_pours)[self.pour(card, volume_ml, tap)] = charge
        if kill:
            time.sleep(self.dice.uniform(0, 0.3))
            self.counts["killed"] += self.stage.central.sigkill()
            self.agent.sigkill()
            self.stage.central.start().wait_ready()
            self.agent.start()
        self.drain()
        # On a busy machine, the clock's measured offset can date a pour just before the last close.
        for number, code in self.waiting():
            if code == "closed_period":
                self.run_central("quarantine", "resolve", number, "--reason", "test")
        self.before = self.model.accounts()

    def step_top_up(self, _kill):
        guest, cents = self.dice.choice(self.guests), self.dice.randint(-500, 5000)
        self.top_up(guest, cents)
        self.model.paid_in[guest] += cents

    def open_charge(self):
        while True:
            candidates = [item for item in self.model.charges.items()
                          if item[1].guest and item[1].volume_ml and item[1].step >= self.first_open_step]
            if candidates:
                # Few candidates make several corrections of one pour likely.
                return self.dice.choice(candidates[:3])
            self.step_pour(False)

    def correct(self, arguments, kill):
        self.perform(["pours", *arguments, "--reason", "test"], kill, ["correction.written", "correction.committed"],
                     "tapline.correction")

    def step_void(self, kill):
        pour_id, charge = self.open_charge()
        charge.volume_ml = charge.cents = 0
        self.correct(["void", pour_id], kill)

    def step_amend(self, kill):
        pour_id, charge = self.open_charge()
        old = copy.copy(charge)
        options = self.dice.sample(["--guest", "--keg", "--volume", "--amount"], self.dice.randint(1, 3))
        if "--guest" in options:
            charge.guest = self.dice.choice(self.guests)
        if "--keg" in options:
            charge.keg = self.dice.choice(list(self.bar.kegs))
        if "--volume" in options:
            charge.volume_ml = self.dice.randint(1, 999)
        has_set_amount = old.cents != (old.volume_ml * self.bar.kegs[old.keg] + 500) // 1000
        if has_set_amount and "--amount" not in options and options != ["--guest"]:
            options.append("--amount")
        if "--amount" in options:
            charge.cents = self.dice.randint(0, 9999)
        elif (charge.keg, charge.volume_ml) != (old.keg, old.volume_ml):
            charge.cents = (charge.volume_ml * self.bar.kegs[charge.keg] + 500) // 1000
        values = {"--guest": charge.guest, "--keg": charge.keg, "--volume": charge.volume_ml,
                  "--amount": f"{charge.cents / 100:.2f}"}
        self.correct(["amend", pour_id, *[word for option in options for word in (option, values[option])]], kill)

    def step_write_off(self, kill):
        if not self.unknown_pours:
            self.step_pour(False)
        pour_id = self.dice.choice(list(self.unknown_pours))
        self.model.charges[pour_id] = self.unknown_pours.pop(pour_id)
        number = self.one("SELECT quarantine_id FROM tapline.quarantine WHERE client_tx_id = %s", (pour_id,))
        self.perform(["quarantine", "write-off", number, "--reason", "cleaning"], kill, [],
                     "tapline.quarantine_decision")

    def step_close(self, kill):
        """The period ends at an earlier step, so a pour and its correction may lie on either side."""
        self.first_open_step = self.dice.randrange(self.first_open_step, len(self.step_starts))
        self.perform(["period", "close", "--before", self.step_starts[self.first_open_step], "--reason", "test"], kill,
                     ["period.commit", "period.committed"], "tapline.period_balance")
        self.periods += 1
        if self.dice.random() < 0.5:
            self.rows(DELETE_CLOSED_ROWS)

    def step_archive(self, kill):
        if not self.periods:
            self.step_close(False)
        self.perform(["archive", "--batch", 3, "--output", self.stage.path(f"{self.periods}.jsonl")], kill,
                     ["archive.registered", "archive.write:2", "archive.commit", "archive.commit:2",
                      "archive.committed"],
                     "tapline.archived_block")

    def records(self, table):
        rows = [row for (row,) in self.rows(f"SELECT to_json(t) FROM tapline.{table} t")]
        return rows + [row for path in glob.glob(self.stage.path("*.jsonl")) for row in archived_rows(path, table)]

    def accounts_by_records(self):
        """Adds up the database and the archives, without `reconcile`."""
        values = dict(self.model.paid_in)
        for table, prefix, sign in [("receipt", "", -1), ("correction", "old_", 1), ("correction", "new_", -1)]:
            for row in self.records(table):
                values[row[prefix + "guest_id"]] += sign * round(row[prefix + "amount"] * 100)
                values[row[prefix + "keg_id"]] += sign * row[prefix + "volume_ml"]
        for row in self.records("write_off"):
            values[row["keg_id"]] -= row["volume_ml"]
        return values

    def test_balances_and_kegs_equal_receipts_plus_corrections(self):
        names = ["pour", "top_up", "void", "amend", "amend", "write_off", "close", "archive"]
        steps = [(name, number % 2 == 1) for number in range(ROUNDS) for name in names]
        self.dice.shuffle(steps)
        for number, (name, kill) in enumerate(steps):
            self.step_starts.append(self.now())
            self.before = self.model.accounts()
            getattr(self, "step_" + name)(kill)
            self.counts[name] += 1
            self.assertEqual(self.accounts(), self.model.accounts(), f"step {number}: {name}")
            self.assertEqual(self.accounts_by_records(), self.model.accounts(), f"step {number}: {name}")
            journal, = self.central("reconcile")["journals"]
            self.assertEqual((journal["rows"], journal["hole_count"]), (len(self.records("receipt")), 0))
        print(dict(self.counts))


if __name__ == "__main__":
    unittest.main(verbosity=2)
