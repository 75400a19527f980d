"""The commands, answers and output of the guides that set up a bar, and a terminal to type them into."""

import os
import pathlib
import pty
import re
import select
import subprocess
import termios
from collections.abc import Iterable
from typing import Any

from .programs import ROOT
from .waiting import wait_until


def read_guide(name: str) -> tuple[list[str], list[str], list[tuple[str, str]]]:
    """Returns its commands, its outputs, and its questions with their answers."""
    page = pathlib.Path(ROOT, "docs/guides", name).read_text(encoding="utf-8")
    return ("".join(re.findall(r"^```sh\n(.*?)^```$", page, re.S | re.M)).splitlines(),
            re.findall(r"^```text\n(.*?)^```$", page, re.S | re.M),
            re.findall(r"^\| (.+) \| (?:`(.+)`|nothing, .*) \|$", page, re.M))


COMMANDS, OUTPUTS, ANSWERS = read_guide("tutorial.md")
LIMIT_S = 120


def read_terminal(terminal: int) -> bytes:
    """Empty once the program has ended."""
    if not select.select([terminal], [], [], LIMIT_S)[0]:
        raise TimeoutError("the program waits for an answer that the page doesn't give")
    try:
        return os.read(terminal, 4096)
    except OSError:
        return b""


def run_at_terminal(command: list[str], answers: Iterable[tuple[str, str]], **options: Any) -> str:
    """Types each answer when its question appears. Returns what the terminal showed."""
    terminal, device = pty.openpty()
    process = subprocess.Popen(command, stdin=device, stdout=device, stderr=device, **options)
    os.close(device)
    shown, waiting = b"", list(answers)
    try:
        while output := read_terminal(terminal):
            shown += output
            if waiting and waiting[0][0].encode() in shown:
                if b"shown)" in shown.splitlines()[-1]:
                    wait_until(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, LIMIT_S, "the echo is off")
                os.write(terminal, waiting.pop(0)[1].encode() + b"\n")
        code = process.wait(LIMIT_S)
    finally:
        os.close(terminal)
        print(f"$ {command[-1]}\n{shown.decode()}", flush=True)
    assert (code, waiting) == (0, []), f"{command[-1]}: exit {code}; never asked: {waiting}"
    return shown.decode()
