"""Runs a shell command at a terminal, and confirms whatever it asks."""

import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios
import time
from collections.abc import Mapping

QUESTION = re.compile(r"Type (\S+) to continue: |\[y/N\] ")
ROWS, COLUMNS = 50, 110


def confirm_at_terminal(command: str, cwd: str, env: Mapping[str, str], limit_s: float,
                        columns: int = COLUMNS) -> tuple[int, str]:
    """Returns the exit code and what the terminal showed."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", ROWS, columns, 0, 0))
    process = subprocess.Popen(["/bin/sh", "-ec", command], cwd=cwd, env=env,
                               stdin=slave, stdout=slave, stderr=slave, start_new_session=True)
    os.close(slave)
    shown, answered, end = b"", 0, time.monotonic() + limit_s
    while time.monotonic() < end:
        if not select.select([master], [], [], 0.2)[0]:
            if process.poll() is not None:
                break
            continue
        try:
            shown += os.read(master, 65536)
        except OSError:  # the last process has closed the terminal
            break
        asked = QUESTION.findall(shown.decode(errors="replace"))
        if len(asked) > answered:
            answered += 1
            os.write(master, f"{asked[-1] or 'y'}\n".encode())
    os.close(master)
    return process.wait(10), shown.decode(errors="replace")
