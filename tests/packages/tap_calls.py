"""Both ends of the tap's calls, run inside the booted machine.

    tap_calls.py serve      is a backend; prints its URL, then the id of each pour that it receives
    tap_calls.py call URL   polls the emergency stop and authorises in turn; prints a line of JSON per call
"""

import json
import signal
import sys
import time
import urllib.request

from old_endpoint import PostServer, result
from old_tap import post

TIMEOUT_S = 30  # Delays are reported, but they don't decide a test.


class Backend(PostServer):
    def sync(self, pours):
        for pour in pours:
            print(pour["client_tx_id"])
        return 200, {"results": [result(pour, "accepted", "") for pour in pours]}


def poll(url):
    with urllib.request.urlopen(url + "/api/system/status", timeout=TIMEOUT_S) as answer:
        return json.load(answer) == {"value": "false"}


def authorise(url):
    return post(url + "/api/visits/authorize-pour", {"card_uid": "aa01aa01", "tap_id": 1}, TIMEOUT_S)["allowed"]


def call_for_ever(url):
    while True:
        for call in (poll, authorise):
            start = time.monotonic()
            try:
                error = "" if call(url) else "wrong answer"
            except OSError as failure:
                error = repr(failure)
            print(json.dumps({"error": error, "ms": round((time.monotonic() - start) * 1000)}))
            time.sleep(0.02)


if __name__ == "__main__":
    if sys.argv[1] == "call":
        call_for_ever(sys.argv[2])
    print(Backend().base_url)
    signal.pause()
