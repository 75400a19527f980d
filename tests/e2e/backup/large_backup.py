"""A large database: what `backup take` and `change rehearse` cost beside bare pg_dump and pg_restore, in one run."""
# ctest: busy

import json
import os
import subprocess
import time
import unittest

from lab.change_case import ChangeCase, revision
from lab.many_pours import fill_sql
from lab.programs import clean_environment

POURS = int(os.environ.get("TAPLINE_POURS") or (1_000_000 if os.environ.get("TAPLINE_LONG") else 10_000))
MORE = revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;")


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
