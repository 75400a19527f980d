"""Gives the scripts under pytest the environment that CTest gives them."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]

os.environ.setdefault("TAPLINE_BIN", f"{ROOT}/build/quick/bin")
os.environ["PYTHONPATH"] = f"{ROOT}/tests/support:{ROOT}/examples/demo"
