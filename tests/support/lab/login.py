"""An operator's terminal on a machine: a login shell into which a test types."""

import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios
import time
from collections.abc import Iterable
from dataclasses import dataclass

from .waiting import PATIENCE, TimedOut

# For /etc/profile.d and root's .bashrc. It tells the test that a command has ended, and how.
PROMPT_SETTING = "PS1='\\n[exit $?]> '; set -o pipefail\n"
PROMPT = re.compile(r"\n\[exit (\d+)\]> $")
CONTROL = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\r")
CONFIRMATION = re.compile(r"Type (\S+) to continue: $|\[y/N\] $|\[[YJ]/n\] $")


@dataclass(frozen=True)
class Outcome:
    code: int
    text: str


class Login:
    limit_s = 300 * PATIENCE

    def __init__(self, command: list[str], name: str, password: str) -> None:
        """`command` starts the shell. The operator gives `password` to sudo, and confirms whatever is asked."""
        self.name, self.password = name, password
        self.terminal, device = pty.openpty()
        fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 160, 0, 0))
        self.process = subprocess.Popen(command, stdin=device, stdout=device, stderr=device)
        os.close(device)
        self.read_until_prompt([])

    def close(self) -> None:
        os.close(self.terminal)
        self.process.kill()
        self.process.wait()

    def type(self, command: str, answers: list[tuple[str, str]] | None = None) -> Outcome:
        """Gives the first of `answers` when its question is asked, and removes it from the list."""
        began = time.monotonic()
        os.write(self.terminal, command.encode() + b"\n")
        outcome = self.read_until_prompt([] if answers is None else answers)
        print(f"{self.name}$ {outcome.text}(exit {outcome.code}, {time.monotonic() - began:.1f} s)", flush=True)
        return Outcome(outcome.code, outcome.text.partition("\n")[2])

    def read_until_prompt(self, answers: list[tuple[str, str]]) -> Outcome:
        raw, answered, deadline = b"", 0, time.monotonic() + self.limit_s
        while select.select([self.terminal], [], [], max(0, deadline - time.monotonic()))[0]:
            raw += os.read(self.terminal, 65536)
            shown = CONTROL.sub("", raw.decode(errors="replace"))
            if prompt := PROMPT.search(shown):
                return Outcome(int(prompt[1]), shown[:prompt.start()])
            # The first line is the command itself.
            unanswered = shown[answered:] if answered else shown.partition("\n")[2]
            if (answer := self.answer_to(unanswered, answers)) is not None:
                os.write(self.terminal, answer.encode() + b"\n")
                answered = len(shown)
        raise TimedOut(f"no prompt on {self.name} within {self.limit_s} s:\n{raw.decode(errors='replace')}")

    def answer_to(self, unanswered: str, answers: list[tuple[str, str]]) -> str | None:
        if not unanswered.endswith(" "):
            return None
        if re.search(r"\[sudo\] .*: $", unanswered):
            return self.password
        if answers and answers[0][0] in " ".join(unanswered.split()):
            return answers.pop(0)[1]
        confirmation = CONFIRMATION.search(unanswered)
        return confirmation and (confirmation[1] or "y")


def with_answer(answers: Iterable[tuple[str, str]], question: str, answer: str) -> list[tuple[str, str]]:
    return [(asked, answer if question in asked else given) for asked, given in answers]
