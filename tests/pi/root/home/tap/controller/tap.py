"""The tap's program on the emulated Pi: old_tap.py with guests, who pour while /run/guest holds a card's number.

It reports each pour on the serial line, before its INSERT and after its COMMIT."""

import json
import os
import random
import sys
import termios
import threading
import time
import uuid

from old_tap import post, publish, settings, sql, sync_for_ever

JOURNAL = "local_journal.db"
TABLE = """CREATE TABLE IF NOT EXISTS pours (
    client_tx_id TEXT PRIMARY KEY, short_id TEXT, card_uid TEXT, tap_id INTEGER, start_ts TEXT, end_ts TEXT,
    duration_ms INTEGER, volume_ml INTEGER, tail_volume_ml INTEGER DEFAULT 0, price_cents INTEGER,
    status TEXT DEFAULT 'new', attempts INTEGER DEFAULT 0, price_per_ml_at_pour REAL)"""
INSERT = """INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, price_cents,
    price_per_ml_at_pour)
    VALUES (:id, upper(substr(:id, 1, 8)), :card, :tap, 200, :volume_ml, :volume_ml * :price, :price)"""


def report(step, pour):
    os.write(sys.stdout.fileno(), f"\ntap {step} {json.dumps({**pour, 'uptime_s': time.monotonic()})}\n".encode())
    termios.tcdrain(sys.stdout)


def waiting_card():
    try:
        with open("/run/guest", encoding="utf-8") as file:
            return file.read().strip()
    except FileNotFoundError:
        return None


def serve_guest(known, card):
    pour = {"id": str(uuid.uuid4()), "card": card, "tap": int(known["TAP_ID"]), "volume_ml": random.randint(50, 500)}
    publish(known, "authorizing", True)
    try:
        granted = post(known["SERVER_URL"] + "/api/visits/authorize-pour", {"card_uid": card, "tap_id": pour["tap"]}, 5)
    except OSError:
        return
    publish(known, "pouring", True)
    time.sleep(0.2)
    report("INSERT", pour)
    sql(JOURNAL, INSERT, {**pour, "price": granted["price_per_ml_cents"]})
    report("COMMIT", pour)


def main():
    known, wake = settings(), threading.Event()
    sql(JOURNAL, "PRAGMA journal_mode=WAL")
    sql(JOURNAL, TABLE)
    threading.Thread(target=sync_for_ever, args=(JOURNAL, "gen8", 0, threading.Event(), wake), daemon=True).start()
    while True:
        if sql(JOURNAL, "SELECT 1 FROM pours WHERE status = 'new' LIMIT 1"):
            publish(known, "blocked", False, "processing_sync")
        elif card := waiting_card():
            serve_guest(known, card)
            wake.set()
        else:
            publish(known, "idle", False)
        time.sleep(0.3)


if __name__ == "__main__":
    main()
