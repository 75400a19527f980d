"""The breakages of a server's units and settings, on the quick reference bar. breakages.py has the others.

tests/packages/breakages.py plays the same rows under systemd, with the units' sandbox.
"""
# ctest: slow

import unittest

from lab.server_breakages import ServerBreakages


class QuickBreakages(ServerBreakages):
    def test_each_is_shown_and_announced_and_ends_by_its_remedy(self):
        self.play_all()


if __name__ == "__main__":
    unittest.main(verbosity=2)
