"""The operator of the lifecycle campaign, who knows only what tapline prints, and what is true of the Pis."""

import re
import time
from collections.abc import Callable

from .life_bar import Output, Server

MAX_FRUITLESS_STEPS = 5
MAX_STEPS = 25
MAX_DEPTH = 2  # of advice that an advised command gives
PAUSE_S = 6  # a little longer than a heartbeat
COMMAND = re.compile(r"`((?:sudo )?(?:tapline-central|alembic upgrade) [^`]+)`"
                     r"|(?:^\s*|: +)((?:sudo )?tapline-central [^`\n]+)$", re.M)
ADDED_FLAG = re.compile(r"\badd ((?: ?--lose \S+)+|--assume-applied \w+|--[a-z-]+(?=[.,;]| to\b|$))", re.M)
BLANK = re.compile(r" [A-Z]+\b(?!-)")
# An advised command may find something, meet a gate or have to wait. It must not be misspelt, or crash.
ORDINARY_EXIT_CODES = (0, 1, 3, 5, 6)
# Advice that would do harm here must say when it applies, so that the operator can see that it doesn't.
WRITE_OFF_CONDITION = re.compile(r"\bor `write-off`|`write-off` the pour if|write-off` if nobody should pay")
RETIRE_CONDITION = re.compile(r"gone for good|won't return|will never return")
# The physical things that the operator can do, by the words that ask for them. Each gets the groups of its pattern.
Chores = dict[str, Callable[..., None]]


class DeadEnd(AssertionError):
    pass


class Operator:
    def __init__(self, server: Server, chores: Chores, last_resorts: Chores, agrees: Callable[[str], bool]) -> None:
        """Last resorts are those chores that the advice names in case its command doesn't help. `agrees` says whether
        what an offered flag claims or accepts is true of the bar."""
        self.server, self.chores, self.last_resorts, self.agrees = server, chores, last_resorts, agrees

    def is_harmful(self, command: str, text: str) -> bool:
        """Nobody retires a device that is still there, or gives a guest's beer away."""
        in_use = "|".join(pi.name for pi in self.server.pis.values())
        for pattern, condition in ((r"write-off", WRITE_OFF_CONDITION),
                                   (rf"devices retire( ({in_use})\b(?!.*--journal)|$)", RETIRE_CONDITION)):
            if re.search(pattern, command):
                assert condition.search(" ".join(text.split())), f"`{command}` is advised without a condition:\n{text}"
                return True
        return False

    def advised_commands(self, text: str) -> list[str]:
        """Those that can be run as they are printed, apart from a reason."""
        found = [" ".join((quoted or bare).split()).removeprefix("sudo ").replace("WHY", "advised")
                 for quoted, bare in COMMAND.findall(text)]
        return [command for command in dict.fromkeys(found)
                if not self.is_harmful(command, text) and not BLANK.search(command)]

    def run(self, command: str) -> Output:
        output = self.server.run(command)
        assert output.code in ORDINARY_EXIT_CODES, f"the advised `{command}` exits {output.code}:\n{output.text}"
        return output

    def do_chores(self, chores: Chores, text: str) -> None:
        for words, chore in chores.items():
            if found := re.search(words, " ".join(text.split())):
                print(f"(the operator follows '{words}')", flush=True)
                chore(*found.groups())

    def follow(self, text: str, depth: int = 0, done: set[str] | None = None) -> None:
        """A command that several of the outputs advise is run once."""
        done = set() if done is None else done
        self.do_chores(self.chores, text)
        commands = [command for command in self.advised_commands(text) if command not in done]
        done.update(commands)
        for command in commands:
            output = self.run(command)
            if depth < MAX_DEPTH and not re.match(r"tapline-central (status|devices$|deploy)", command):
                self.follow(output.text, depth + 1, done)

    def insist(self, command: str, may_wait: Callable[[Output], bool] = lambda _: False) -> Output:
        """Repeats the command, and follows its advice in between, until it succeeds or has a reason to wait."""
        seen: set[str] = set()
        fruitless = 0
        for _ in range(MAX_STEPS):
            output = self.server.run(command)
            if output.code == 0 or may_wait(output):
                return output
            state = re.sub(r"\d+|\b[0-9a-f-]{8,}\b", "0", output.text)
            fruitless = fruitless + 1 if state in seen else 0
            if fruitless == MAX_FRUITLESS_STEPS:
                break
            seen.add(state)
            offered = ADDED_FLAG.findall(" ".join(output.text.split()))
            flags = [flag for flag in offered if flag not in command and self.agrees(flag)]
            command = " ".join([command, *dict.fromkeys(flags)])
            self.follow(output.text)
            if fruitless > 1:
                self.do_chores(self.last_resorts, output.text)
            time.sleep(0 if flags else PAUSE_S)
        raise DeadEnd(f"the advice of `{command}` doesn't lead out:\n{output.text}")
