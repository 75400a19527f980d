#!/usr/bin/python3
"""The tap's program of the field, as far as its pours and its sync loop go; a process of its own.

    cd DIRECTORY OF THE JOURNAL; old_tap.py [--release gen8|gen5] [--round SECONDS] local_journal.db

Settings as in the field: SERVER_URL and SYNC_INTERVAL_SECONDS from the environment, else from the file
DEVICE_ENV_PATH. gen5 knows no SYNC_INTERVAL_SECONDS and has a round every --round seconds (10). Prints
"ready" after its first round, and a line for each round that had rows.

gen8 also pours. The file `card` beside the journal is the card on its reader: {"id", "card_uid", "volume_ml"}. The valve
is open until that file is removed. Each pour wakes the sender, and an empty session is sent at once. The phase is
published if DISPLAY_RUNTIME_PATH is set. SIGTERM ends the program at once, and a pour in progress is lost."""

import argparse
import json
import os
import sqlite3
import threading
import time
import urllib.error
import urllib.request
from datetime import datetime, timezone

COLUMNS = {
    "gen5": ("client_tx_id", "card_uid", "tap_id", "start_ts", "end_ts", "volume_ml", "price_cents", "status", "attempts"),
    "gen8": ("client_tx_id", "short_id", "card_uid", "tap_id", "duration_ms", "volume_ml", "tail_volume_ml",
             "price_cents", "status", "attempts", "price_per_ml_at_pour"),
}
TERMINAL = {
    "gen5": {"accepted": "confirmed", "rejected": "failed"},
    "gen8": {"accepted": "confirmed", "audit_only": "audit_only", "rejected": "rejected", "conflict": "rejected"},
}


def settings():
    found = {}
    try:
        with open(os.environ.get("DEVICE_ENV_PATH", "/etc/beer-tap/device.env"), encoding="utf-8") as file:
            for line in file:
                name, equals, value = line.strip().partition("=")
                if equals and not name.startswith("#"):
                    found[name] = value.strip("\"'")
    except OSError:
        pass
    return {**found, **os.environ}


def number(text, default):
    try:
        return int(text)
    except (TypeError, ValueError):
        return default


def sql(journal, statement, parameters=()):
    """A connection for each statement, as in the field."""
    connection = sqlite3.connect(journal)
    try:
        with connection:
            return connection.execute(statement, parameters).fetchall()
    finally:
        connection.close()


def post(url, body, timeout_s, sender="tap"):
    headers = {"Content-Type": "application/json", "User-Agent": sender}
    request = urllib.request.Request(url, json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, timeout=timeout_s) as answer:
        return json.load(answer)


def one_round(journal, release, server):
    columns = COLUMNS[release]
    rows = sql(journal, f"SELECT {', '.join(columns)} FROM pours WHERE status = 'new' LIMIT 20")
    if not rows:
        return
    try:
        pours = [dict(zip(columns, row)) for row in rows]
        results = post(server + "/api/sync/pours", {"pours": pours}, 10, sender="sync-loop")["results"]
    except (OSError, ValueError) as error:
        print(f"sync failed: {error}", flush=True)
        return
    for result in results:
        status = TERMINAL[release].get(result["status"])
        if status:
            sql(journal, "UPDATE pours SET status = ? WHERE client_tx_id = ?", (status, result["client_tx_id"]))
        elif release == "gen8":
            sql(journal, "UPDATE pours SET attempts = attempts + 1 WHERE client_tx_id = ?", (result["client_tx_id"],))
    print(f"synced {len(results)}", flush=True)


def sync_for_ever(journal, release, round_s, first_done, wake):
    known = settings()
    pause = number(known.get("SYNC_INTERVAL_SECONDS"), 15) if release == "gen8" else round_s
    while True:
        one_round(journal, release, known["SERVER_URL"])
        first_done.set()
        wake.wait(pause)
        wake.clear()


def publish(known, phase, card_present, reason_code=None):
    if path := known.get("DISPLAY_RUNTIME_PATH"):
        temporary = f"{path}.{os.getpid()}"  # Some tests run two taps with one display file.
        with open(temporary, "w", encoding="utf-8") as file:
            json.dump({"schema_version": 1, "tap_id": 1, "phase": phase, "reason_code": reason_code,
                       "card_present": card_present, "updated_at": datetime.now(timezone.utc).isoformat()}, file)
        os.replace(temporary, path)


def serve_guest(journal, known, wake):
    with open("card", encoding="utf-8") as file:
        card = json.load(file)
    publish(known, "authorizing", True)
    try:
        granted = post(known["SERVER_URL"] + "/api/visits/authorize-pour", {"card_uid": card["card_uid"], "tap_id": 1}, 5)
    except OSError:
        granted = {}
    while os.path.exists("card"):
        publish(known, "pouring" if granted.get("allowed") else "denied", True)
        time.sleep(0.1)
    if not granted.get("allowed"):
        return
    volume_ml, price = min(card["volume_ml"], granted["max_volume_ml"]), granted["price_per_ml_cents"]
    if volume_ml:
        publish(known, "finished", False)
    sql(journal, "INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, price_cents, "
        "price_per_ml_at_pour) VALUES (?, ?, ?, 1, 900, ?, ?, ?)",
        (card["id"], card["id"][:8].upper(), card["card_uid"], volume_ml, volume_ml * price, price))
    if volume_ml:
        wake.set()
    else:
        one_round(journal, "gen8", known["SERVER_URL"])


def pour_for_ever(journal, wake):
    known = settings()
    while True:
        if sql(journal, "SELECT 1 FROM pours WHERE tap_id = 1 AND status = 'new' LIMIT 1"):
            publish(known, "blocked", os.path.exists("card"), "processing_sync")
        elif os.path.exists("card"):
            serve_guest(journal, known, wake)
        else:
            publish(known, "idle", False)
        time.sleep(0.1)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("journal")
    parser.add_argument("--release", choices=tuple(COLUMNS), default="gen8")
    parser.add_argument("--round", type=float, default=10)
    given = parser.parse_args()
    first_done, wake = threading.Event(), threading.Event()
    what = (given.journal, given.release, given.round, first_done, wake)
    threading.Thread(target=sync_for_ever, args=what, daemon=True).start()
    first_done.wait()
    print("ready", flush=True)
    if given.release == "gen8":
        pour_for_ever(given.journal, wake)
    while True:
        time.sleep(60)


if __name__ == "__main__":
    main()
