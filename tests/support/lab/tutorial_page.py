"""The commands, answers and output of docs/guides/tutorial.md, and a terminal to type them into."""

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

PAGE = pathlib.Path(ROOT, "docs/guides/tutorial.md").read_text(encoding="utf-8")
COMMANDS = "".join(re.findall(r"^```sh\n(.*?)^```$", PAGE, re.S | re.M)).splitlines()
OUTPUTS = re.findall(r"^```text\n(.*?)^```$", PAGE, re.S | re.M)
ANSWERS = re.findall(r"^\| (.+) \| `(.+)` \|$", PAGE, re.M)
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
