#!/usr/bin/python3
"""A tap program: counts the pulses of a flow meter, and writes each pour into tapline's journal."""

import queue
import signal
import sqlite3
import time
import uuid
from contextlib import closing

from gpiozero import DigitalInputDevice

JOURNAL = "/var/lib/tap/local_journal.db"
TAP_ID = 1
METER_PIN = 17
PULSES_PER_LITRE = 450  # From the meter's data sheet. Check it with a measuring jug.
END_OF_POUR_S = 2.0
MIN_PULSES = 5  # Fewer are a drip, or a knock against the line.


def record(pulses: int, duration_s: float) -> None:
    pour = {
        "client_tx_id": str(uuid.uuid4()),
        "tap_id": TAP_ID,
        "volume_ml": round(pulses * 1000 / PULSES_PER_LITRE),
        "duration_ms": round(duration_s * 1000),
        # "pulses": pulses,
    }
    insert = f"INSERT INTO pours ({', '.join(pour)}) VALUES ({', '.join('?' * len(pour))})"
    # If the journal can't be written, the log is all that remains of the pour.
    print(pour, flush=True)
    with closing(sqlite3.connect(f"file:{JOURNAL}?mode=rw", uri=True, timeout=30)) as journal, journal:
        journal.execute(insert, list(pour.values()))


def main() -> None:
    # It holds the time of each pulse, and None when the service is stopped.
    events: queue.SimpleQueue[float | None] = queue.SimpleQueue()
    signal.signal(signal.SIGTERM, lambda *_: events.put(None))
    meter = DigitalInputDevice(METER_PIN, pull_up=True)
    meter.when_activated = lambda: events.put(time.monotonic())
    print(f"counting pulses on pin {METER_PIN}", flush=True)
    while (started := events.get()) is not None:
        pulses = 1
        try:
            while events.get(timeout=END_OF_POUR_S) is not None:
                pulses += 1
            events.put(None)
        except queue.Empty:
            pass
        if pulses >= MIN_PULSES:
            # The journal dates a pour by counting back from its INSERT.
            record(pulses, time.monotonic() - started)


if __name__ == "__main__":
    main()
