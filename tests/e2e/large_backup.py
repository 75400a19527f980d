"""A large database: what `backup take` and `change rehearse` cost beside bare pg_dump and pg_restore, in one run."""

import json
import os
import subprocess
import time
import unittest

from lab.change_case import ChangeCase, revision
from lab.programs import clean_environment

POURS = int(os.environ.get("TAPLINE_POURS") or (1_000_000 if os.environ.get("TAPLINE_LONG") else 10_000))
MORE = revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;")


def fill_sql(pours):
    return f"""
ALTER TABLE pours DISABLE TRIGGER ALL;
CREATE TEMP TABLE made AS SELECT gen_random_uuid() AS id, n, (SELECT min(guest_id::text)::uuid FROM guests) AS guest,
    (SELECT min(card_uid) FROM cards) AS card, t.tap_id, t.keg_id, (random() * 400 + 100)::int AS ml
    FROM generate_series(1, {pours}) AS n, (SELECT tap_id, keg_id FROM taps ORDER BY tap_id LIMIT 1) AS t;
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at)
    SELECT id, id::text, guest, card, tap_id, keg_id, ml, ml * 0.3, 0.3, now() - make_interval(secs => n) FROM made;
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality)
    SELECT id, '00000000-0000-4000-8000-000000000001', 1, n, 'j0001', sha256(id::text::bytea), guest, keg_id, ml,
        ml * 0.3, 300, 'exact' FROM made;
ALTER TABLE pours ENABLE TRIGGER ALL;
"""


class LargeBackup(ChangeCase):
    LIMIT_S = 3_600

    def timed(self, *command, env=None):
        begun = time.monotonic()
        done = subprocess.run(command, env=clean_environment(env), capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr[-2000:])
        return time.monotonic() - begun

    def bare(self, number):
        """What an operator's own script would do: dump, then restore into a new database."""
        dump, name = self.stage.path(f"bare{number}.dump"), f"bare{number}"
        url = self.stage.database_url
        parts = {"pg_dump_s": self.timed("pg_dump", "-Fc", "-f", dump, f"--dbname={url}")}
        copy = self.stage.cluster.create_database(name)
        parts["pg_restore_s"] = self.timed("pg_restore", "-j2", f"--dbname={copy}", dump)
        self.stage.cluster.rows(f"DROP DATABASE {name}", database="postgres")
        os.remove(dump)
        return parts

    def test_a_verified_backup_and_a_rehearsal_of_a_large_database(self):
        self.commit(aaaa=MORE)
        self.stage.cluster.rows(fill_sql(POURS))
        self.stage.cluster.rows("VACUUM ANALYZE")
        self.good("environment", "production")
        self.good("change", "plan", "--title", "large", "--dir", self.files)
        bare = [self.bare(1)]
        begun = time.monotonic()
        done = self.start("backup", "take")
        ours = time.monotonic() - begun
        self.assertEqual(done.returncode, 0, done.stderr)
        made = json.loads(done.stdout.splitlines()[-1])
        told = [line for line in done.stderr.splitlines() if "%" in line]
        bare.append(self.bare(2))
        rehearsed = self.good("change", "rehearse")
        self.assertTrue(rehearsed["passed"])
        both = sum(sum(parts.values()) for parts in bare) / len(bare)
        print(json.dumps({
            "pours": POURS,
            "database_mib": self.stage.cluster.one("SELECT pg_database_size('bar') / 1048576"),
            "dump_mib": made["bytes"] >> 20,
            "bare": [{name: round(seconds, 1) for name, seconds in parts.items()} for parts in bare],
            "take_and_verify_s": round(ours, 1),
            "take_s": round(made["took_ms"] / 1000, 1),
            "restore_s": round(made["restore_ms"] / 1000, 1),
            "compare_s": round(ours - (made["took_ms"] + made["restore_ms"]) / 1000, 1),
            "ratio_to_bare": round(ours / both, 2),
            "rehearsal": {"restore_s": round(rehearsed["restore_ms"] / 1000, 1), "way_back": rehearsed["way_back"]},
            "progress": told[:1] + told[-1:],
        }, indent=1))
        if made["restore_ms"] > 10_000:  # progress is told every 5 s
            self.assertRegex(done.stderr, r"rows.*, \d+ s")


if __name__ == "__main__":
    unittest.main(verbosity=2)
