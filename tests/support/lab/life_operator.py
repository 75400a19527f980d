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
ADDED_FLAG = re.compile(r"\badd ((?: ?--lose \S+)+|--[a-z-]+(?=[.,;]| to\b|$))", re.M)
# The operator learns that it is, when running Alembic has changed nothing.
PAST_ALEMBIC = re.compile(r"If Alembic is past it, add (--assume-applied \w+)")
BLANK = re.compile(r" [A-Z]+\b(?!-)")
# The physical things that the operator can do, by the words that ask for them. Each gets the groups of its pattern.
Chores = dict[str, Callable[..., None]]


class DeadEnd(AssertionError):
    pass


class Operator:
    def __init__(self, server: Server, chores: Chores, last_resorts: Chores) -> None:
        """Last resorts are those chores that the advice names in case its command doesn't help."""
        self.server, self.chores, self.last_resorts = server, chores, last_resorts

    def advised_commands(self, text: str) -> list[str]:
        """Those that can be run as they are printed, apart from a reason, and a choice that costs the same."""
        found = [" ".join((quoted or bare).split()).removeprefix("sudo ").replace("WHY", "advised")
                 .replace("--candidate N", "--candidate 1") for quoted, bare in COMMAND.findall(text)]
        # Nobody retires a device that is still there, or gives a guest's beer away.
        in_use = [rf"devices retire {pi.name}\b(?!.*--journal)|devices retire$" for pi in self.server.pis.values()]
        return [command for command in dict.fromkeys(found)
                if not BLANK.search(command) and not re.search("|".join(["write-off", *in_use]), command)]

    def do_chores(self, chores: Chores, text: str) -> None:
        for words, chore in chores.items():
            if found := re.search(words, " ".join(text.split())):
                print(f"(the operator follows '{words}')", flush=True)
                chore(*found.groups())

    def follow(self, text: str, depth: int = 0) -> None:
        self.do_chores(self.chores, text)
        for command in self.advised_commands(text):
            output = self.server.run(command)
            if depth < MAX_DEPTH and not re.match(r"tapline-central (status|devices$|deploy)", command):
                self.follow(output.text, depth + 1)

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
            advice = " ".join(output.text.split())
            offered = ADDED_FLAG.findall(advice) + (PAST_ALEMBIC.findall(advice) if fruitless else [])
            # Pouring comes first, because --widen would hide that a pour doesn't end the wait.
            has_to_pour = "Pour a beer" in advice and not fruitless
            flags = [flag for flag in offered if flag not in command and not has_to_pour]
            command = " ".join([command, *dict.fromkeys(flags)])
            self.follow(output.text)
            if fruitless > 1:
                self.do_chores(self.last_resorts, output.text)
            time.sleep(0 if flags else PAUSE_S)
        raise DeadEnd(f"the advice of `{command}` doesn't lead out:\n{output.text}")
