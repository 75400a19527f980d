"""A device that isn't the agent: its key, its certificate request and its hello."""

import os
import subprocess

JOURNAL = "6f0c0f5e-6a53-4f5e-9d3a-0d8f6f3a1c11"
HELLO = {
    "protocol": {"min": 1, "max": 1},
    "agent_version": "test",
    "journal": {"id": JOURNAL, "epoch": 1, "revision": "j0001", "acked": 0, "max_seq": 0, "acked_hash": "0" * 64},
}


def openssl(*arguments):
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True, text=True).stdout


def request_for(directory, name="stranger"):
    """(key file, request) of a device that isn't the agent."""
    key = os.path.join(directory, f"{name}.key")
    openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    return key, openssl("req", "-new", "-key", key, "-subj", "/CN=anything", "-batch")
