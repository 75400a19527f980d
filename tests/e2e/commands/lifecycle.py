"""A seed draws ordinary events of a bar's life, and an operator who follows only printed advice gets through them.

A failure prints its events. TAPLINE_LIFE replays them, and you may leave some out.
"""
# ctest: slow

import itertools
import os
import random
import unittest
from collections import Counter
from contextlib import closing

from lab.life_bar import KINDS, Server
from lab.life_events import CONDITIONS, Life, possible_events
from lab.long_run import LONG, choose_seed
from lab.waiting import report

IS_CHOSEN = bool(os.environ.get("TAPLINE_TEST_SEED") or os.environ.get("TAPLINE_LIFE"))
SEEDS = 12 if LONG and not IS_CHOSEN else 1
EVENTS = 25 if LONG or IS_CHOSEN else 8
# These are possible only after others, and most faults need them.
FAVOURED = {"deploy": 4, "interrupt_deployment": 2, "undo": 6, "retire_column": 4, "update_program": 4, "add_column": 2,
            "use_older_card": 3, "restore": 4, "rebuild": 2, "pour_odd_value": 3, "upgrade": 2, "seed_rows": 2,
            "cut_power": 4}


def names_of(played):
    return [event.partition(":")[0] for event in played]


def draw(dice, life, played):
    """Prefers an event that has seldom followed the ones before it."""
    names = names_of(played)
    pairs = Counter((first, second) for at, first in enumerate(names) for second in names[at + 1:at + 4])
    possible = possible_events(life)
    weights = [FAVOURED.get(name, 1) / (1 + names.count(name) + sum(pairs[first, name] for first in names[-3:]))
               for name in possible]
    return f"{dice.choices(possible, weights)[0]}:{dice.randrange(1000)}"


class Lifecycle(unittest.TestCase):
    def play(self, seed, played):
        dice = random.Random(seed)
        kind, *script = os.environ.get("TAPLINE_LIFE", "").split() or [KINDS[seed % len(KINDS)]]
        with closing(Server(kind)) as server:
            life = Life(server)
            try:
                life.open_bar()
                life.judge()
                for number in range(len(script) or EVENTS):
                    played.append(script[number] if script else draw(dice, life, played))
                    name, _, own_seed = played[-1].partition(":")
                    print(f"\n=== {played[-1]}", flush=True)
                    self.assertTrue(CONDITIONS[name](life), f"{name} isn't possible here")
                    life.dice = random.Random(own_seed)
                    getattr(life, name)()
                    life.judge()
                life.take_backup()  # It verifies what it has taken.
            finally:
                report(f"seed {seed}: TAPLINE_LIFE='{' '.join([kind, *played])}' ./test lifecycle")

    def test_no_order_of_events_ends_in_a_dead_end_or_in_wrong_books(self):
        first_seed, pairs, neighbours = choose_seed(), set(), set()
        for seed in range(first_seed, first_seed + SEEDS):
            played = []
            with self.subTest(seed=seed):
                self.play(seed, played)
            pairs.update(itertools.combinations(names_of(played), 2))
            neighbours.update(itertools.pairwise(names_of(played)))
        report(f"{len(pairs)} of {len(CONDITIONS) ** 2} ordered pairs of events have occurred in one life, "
               f"{len(neighbours)} of them without an event in between")


if __name__ == "__main__":
    unittest.main(verbosity=2)
