#!/usr/bin/python3
"""long_run_test.py DIRECTORY: CTest tells each test in that directory of a long build that the run is long.

A test that isn't told passes at its usual length, so nobody would notice.
"""
import json
import subprocess
import sys


def is_long(test):
    return any(entry["name"] == "ENVIRONMENT" and "TAPLINE_LONG=1" in entry["value"] for entry in test["properties"])


listing = subprocess.check_output(["ctest", "--show-only=json-v1", "-L", "^(unit|sqlite|pg|e2e|pi)$"], cwd=sys.argv[1])
tests = json.loads(listing)["tests"]
short = [test["name"] for test in tests if not is_long(test)]
if not tests:
    sys.exit(f"CTest lists no test in {sys.argv[1]}")
if short:
    sys.exit(f"{len(short)} of {len(tests)} tests lack TAPLINE_LONG=1: {', '.join(short)}")
