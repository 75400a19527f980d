"""Releases since M4 refuse to pour while a `new` row exists. Central's death must not close the bar.

Every run proves that the tap goes on pouring. The long run also limits how long the tap refuses, with no other test
beside this one.
"""
# ctest: serial_if_long

import json
import unittest

from lab import Stage, report, wait_until
from lab.long_run import LONG

LONGEST_REFUSAL_MS = 3000
POURS_WITHOUT_CENTRAL = 60 if LONG else 10


def wait_for_pours(tap, more):
    wanted = len(tap.lines()) + more
    wait_until(lambda: len(tap.lines()) >= wanted, 60, f"the tap pours {more} more times")


class TapThatRefuses(unittest.TestCase):
    def finish(self, stage, tap):
        stage.finish_taps()
        longest_ms = tap.report()["longest_refusal_ms"]
        report(f"{self._testMethodName}: longest refusal {longest_ms} ms")
        if LONG:
            self.assertLessEqual(longest_ms, LONGEST_REFUSAL_MS)
        stage.wait_quiet()
        self.assertTrue(stage.compare()["ok"], json.dumps(stage.compare(), indent=1))

    def test_keeps_pouring_while_central_is_dead(self):
        with Stage(taps=1) as stage:
            journal = stage.new_journal()
            stage.add_agent(journal).start()
            tap = stage.add_tap(journal, refuse_while_new=True, rate=5, seconds=600).start()
            wait_until(lambda: stage.settled() > 3, 60, "the first pours are settled")
            self.assertTrue(stage.central.sigkill())
            wait_for_pours(tap, POURS_WITHOUT_CENTRAL)
            stage.central.start()
            stage.central.wait_ready()
            wait_for_pours(tap, 5)
            self.finish(stage, tap)

    def test_pours_again_after_each_restart_of_the_agent(self):
        with Stage(taps=1) as stage:
            journal = stage.new_journal()
            agent = stage.add_agent(journal).start()
            tap = stage.add_tap(journal, refuse_while_new=True, rate=20, seconds=600).start()
            for _ in range(5):
                wait_for_pours(tap, 10)
                self.assertTrue(agent.sigkill())
                agent.start()
            wait_for_pours(tap, 10)
            self.finish(stage, tap)
            if LONG:  # on a busy machine, the agent can lose the CPU while it holds the lock
                self.assertEqual(tap.report()["busy"], 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
