"""The tap's program of the reference bar: reference_tap.py TAP CARD...

It pours five times a second, and prints each pour after its COMMIT. A word on its input names a column that it writes
from then on, as a new release would. A number makes it write that many small pours at once. It ends with its input.
"""

import itertools
import json
import select
import sqlite3
import sys
import uuid
from contextlib import closing

added: list[str] = []
cards = itertools.cycle(sys.argv[2:] or [None])
for number in itertools.count():
    volumes_ml = [200 + number % 300]
    if select.select([sys.stdin], [], [], 0.2)[0]:
        # A buffer would hide the next line from select().
        if not (word := sys.stdin.buffer.raw.readline().decode().strip()):
            break
        if word.isdigit():
            volumes_ml = [1] * int(word)
        else:
            added.append(word)
    pours = [{"client_tx_id": str(uuid.uuid4()), "card_uid": next(cards), "tap_id": int(sys.argv[1]),
              "volume_ml": volume_ml, "duration_ms": 3000, **dict.fromkeys(added, number)} for volume_ml in volumes_ml]
    with closing(sqlite3.connect("file:local_journal.db?mode=rw", uri=True, timeout=30)) as journal, journal:
        journal.executemany(f"INSERT INTO pours ({', '.join(pours[0])}) VALUES (:{', :'.join(pours[0])})", pours)
    print("\n".join(map(json.dumps, pours)), flush=True)
