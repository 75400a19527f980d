"""A seed draws ordinary events of a bar's life, and an operator who follows only printed advice gets through them.

A failure prints its events. TAPLINE_LIFE replays them, and you may leave some out.
"""
# ctest: only_long slow

import os
import random
import unittest
from collections import Counter

from lab.life_bar import KINDS, Server
from lab.life_events import CONDITIONS, Life
from lab.long_run import choose_seed
from lab.waiting import report

EVENTS = 25
# These are possible only after others, and most faults need them.
FAVOURED = {"deploy": 4, "interrupt_deployment": 2, "undo": 6, "retire_column": 4, "update_program": 4, "add_column": 2,
            "use_older_card": 3, "restore": 6}


def draw(dice, life, played):
    """Prefers an event that has seldom followed the ones before it."""
    names = [event.partition(":")[0] for event in played]
    pairs = Counter((first, second) for at, first in enumerate(names) for second in names[at + 1:at + 4])
    possible = [name for name, condition in CONDITIONS.items() if condition(life)]
    weights = [FAVOURED.get(name, 1) / (1 + names.count(name) + sum(pairs[first, name] for first in names[-3:]))
               for name in possible]
    return f"{dice.choices(possible, weights)[0]}:{dice.randrange(1000)}"


class Lifecycle(unittest.TestCase):
    def test_no_order_of_events_ends_in_a_dead_end_or_in_wrong_books(self):
        seed = choose_seed()
        dice = random.Random(seed)
        kind, *script = os.environ.get("TAPLINE_LIFE", "").split() or [KINDS[seed % len(KINDS)]]
        server = Server(kind)
        self.addCleanup(server.close)
        life, played = Life(server), []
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
        finally:
            report(f"seed {seed}: TAPLINE_LIFE='{' '.join([kind, *played])}' ./test --long lifecycle")


if __name__ == "__main__":
    unittest.main(verbosity=2)
