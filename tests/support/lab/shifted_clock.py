"""The environment of a program whose clock is wrong. Needs libfaketime."""

import glob


def shifted_clock(offset: str) -> dict[str, str]:
    [library] = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    return {"LD_PRELOAD": library, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
