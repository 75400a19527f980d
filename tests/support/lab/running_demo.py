"""./demo --live for the guides' test and their screenshots."""

import contextlib
import json
import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .programs import ROOT, Finished, Program, program
from .waiting import wait_until, work_directory


@contextlib.contextmanager
def running_demo() -> Iterator[dict[str, Any]]:
    """Yields what `./demo --live --json` prints."""
    directory = work_directory(on_disk=True)
    command = [sys.executable, "-B", f"{ROOT}/examples/demo/demo.py", "--live", "--json", "--seed", "1"]
    env = {"TAPLINE_BIN": os.path.abspath(os.path.dirname(program("tapline-central"))), "TAPLINE_WORK_IN": directory,
           "PYTHONPATH": f"{ROOT}/tests/support"}
    demo = Program("demo", directory, command, env)
    demo.output = output = Path(directory, "output")
    output.write_text("")
    demo.start()
    try:
        wait_until(lambda: output.read_text().endswith("\n") or not demo.running, 600, demo.log_text, 0.2)
        if not demo.running:
            raise Finished(demo.log_text())
        yield json.loads(output.read_text())
    finally:
        demo.stop(120)
        shutil.rmtree(directory)
