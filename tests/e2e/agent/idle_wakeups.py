"""An idle agent sleeps, also with TLS and under systemd's watchdog."""

import time
import unittest
from pathlib import Path

from lab import Stage, report, wait_until
from lab.systemd import Systemd

WINDOW_S = 4


def field(status: Path, name: str) -> int:
    return next(int(line.split()[1]) for line in status.read_text().splitlines() if line.startswith(name))


def wakeups(pid: int) -> int:
    """Only voluntary context switches, because the others depend on the machine's load."""
    return sum(field(status, "voluntary_ctxt_switches") for status in Path(f"/proc/{pid}/task").glob("*/status"))


class IdleWakeups(unittest.TestCase):
    def test_all_threads_together_wake_less_than_once_a_second(self) -> None:
        stage = self.enterContext(Stage(taps=1, tls=True))
        journal = stage.new_journal()
        agent = stage.add_agent(journal, state_dir=stage.enroll("bar-1"))
        agent.start(NOTIFY_SOCKET=Systemd(stage.directory).path, WATCHDOG_USEC="60000000")
        stage.add_tap(journal, count=1, sync_ms=180).run()
        wait_until(lambda: stage.settled() == 1, 30, "the pour is settled")
        samples: list[tuple[float, int]] = []

        def sleeps() -> bool:
            now, total = time.monotonic(), wakeups(agent.pid)
            samples.append((now, total))
            return any(now - at >= WINDOW_S and total - before < WINDOW_S for at, before in samples)

        wait_until(sleeps, 40, f"fewer than {WINDOW_S} wake-ups in {WINDOW_S} s", 0.1)
        status = Path(f"/proc/{agent.pid}/status")
        report(f"idle agent with TLS: {field(status, 'VmRSS')} KiB resident, {field(status, 'RssAnon')} KiB anonymous")


if __name__ == "__main__":
    unittest.main(verbosity=2)
