"""The breakages of a server's units and settings, on the booted reference bar. Needs what container.py needs."""

import unittest

import container
from lab.server_breakages import ServerBreakages

setUpModule = container.setUpModule


class BootedBreakages(ServerBreakages):
    def start_machine(self):
        return self.enterContext(container.Machine(container.TREE))

    def test_each_is_shown_and_announced_and_ends_by_its_remedy(self):
        self.play_all()


if __name__ == "__main__":
    unittest.main(verbosity=2)
