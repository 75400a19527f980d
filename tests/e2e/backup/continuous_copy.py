"""The scripts of the continuous copy, against a server that they reach only by TCP, as one in a container.

tests/packages/recovery.py follows the guide and the runbook on booted machines.
"""
# ctest: pg18

import os
import pathlib
import shutil
import time
import unittest

import psycopg2

from lab import Cluster, wait_until
from lab.change_case import WORD
from lab.cluster import server_programs
from lab.copy_case import SCRIPTS, SLOT, TOP_UP, CopyCase


class ContinuousCopy(CopyCase):
    def setUp(self):
        super().setUp()
        self.backups = self.stage.path("backups")

    def pour(self, journal):
        self.stage.add_tap(journal, count=10, rate=500).run()
        self.stage.finish_taps()
        self.stage.wait_quiet()

    def test_pours_go_on_if_the_copy_was_listening_when_the_server_died(self):
        self.good("backup", "take")
        self.top_up()
        self.wait_for_stream()
        self.cluster.sigkill()
        self.stream.wait(60)
        self.stream.start().wait(60)  # as systemd does
        shutil.rmtree(self.cluster.data)
        self.restore("--into", self.cluster.data)
        self.cluster.start()
        self.assertEqual(self.sql("SELECT is_brief FROM tapline.gap"), [(True,)])

    def test_the_copy_heals_and_brings_back_every_commit(self):
        stage = self.stage
        with self.assertRaisesRegex(psycopg2.OperationalError, "rejects"):
            psycopg2.connect(host=self.address, user="tapline_copy", password=self.password, dbname="bar")
        self.assertEqual(self.cluster.one("SHOW max_slot_wal_keep_size"), "2GB")
        self.good("backup", "take")
        self.wait_for_stream()
        self.assertEqual(self.status(), ("seconds", []))

        self.stop_stream()
        self.sql("ALTER SYSTEM SET max_slot_wal_keep_size = 0")
        self.sql("SELECT pg_reload_conf()")
        self.fill_segments(4)
        self.sql("CHECKPOINT")
        self.assertEqual(self.cluster.one(SLOT.format("wal_status")), "lost")
        self.assertEqual(self.status(), ("since_if_kept", ["continuous_copy"]))
        self.sql("ALTER SYSTEM RESET max_slot_wal_keep_size")
        self.sql("ALTER SYSTEM SET restore_command = 'false'")  # as a former standby has it
        self.sql("SELECT pg_reload_conf()")
        self.start_stream()
        self.fill_segments(2)
        self.wait_for_stream()
        oldest = min(self.copy.glob("*/wal/*"))
        for _ in range(2):
            self.renew()
        self.assertEqual((sorted(self.copy.glob("*/base-*")), oldest.exists()),
                         ([self.copy / f"chain-000002/base-00000{number}" for number in (2, 3)], False))

        journal = stage.new_journal()
        stage.add_agent(journal, retry_cap_ms=1000).start()
        self.pour(journal)
        self.sql(TOP_UP)
        self.wait_for_stream()
        self.assertIn("The drill has passed", self.restore("--drill"))
        self.stop_stream()
        copied_until = self.cluster.one("SELECT now()")
        self.pour(journal)
        self.cluster.sigkill()
        shutil.rmtree(self.cluster.data)
        pathlib.Path(self.cluster.data, "tapline-restoring").mkdir(parents=True)  # what a killed restore leaves
        pathlib.Path(self.cluster.data, "base").mkdir()
        self.assertIn("its gap 1", self.restore("--into", self.cluster.data))
        self.assertIn("isn't empty", self.restore("--into", self.cluster.data, code=3))
        self.cluster.start()
        self.assertEqual(self.sql("SELECT lost_from BETWEEN (SELECT max(created_at) FROM transactions) AND %s, cause,"
                                  " is_brief FROM tapline.gap", (copied_until,)), [(True, "restore", False)])
        self.assertEqual(self.cluster.one("SELECT count(*) FROM transactions"), 7)
        self.pour(journal)
        self.good("gap", "close", "--yes")
        self.assertTrue(stage.compare()["ok"])
        self.start_stream()
        shutil.rmtree(max(self.copy.glob("*/base-*")))
        wait_until(lambda: self.status()[1] == ["continuous_copy"], 60, "the stream of a deleted copy ends")
        self.assertIn("tapline-copy setup", self.allow("127.0.0.0/8"))
        self.assertIn("give the new password to: sudo tapline-copy setup", self.renew(code=4))
        self.assertIn("has ended", self.allow("off"))
        self.assertEqual(self.status(), ("since_if_kept", []))

    def test_rebuild_goes_back_to_the_moment_before_a_database_was_dropped(self):
        root = pathlib.Path(self.stage.path("root"))
        shutil.copytree(SCRIPTS, root / "usr/share/tapline/copy")
        pathlib.Path(self.stage.path("database_url")).write_text(self.stage.database_url)
        self.good("backup", "take")
        self.stage.central.stop()
        self.top_up(3)
        entered = self.top_ups()
        time.sleep(1.1)  # the time has seconds
        before = self.cluster.one("SELECT to_char(now(), 'YYYY-MM-DD HH24:MI:SS TZHTZM')")
        self.sql("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.cluster.rows("CREATE ROLE later", database="postgres")
        time.sleep(1)
        self.renew()
        rebuild = ("rebuild", "--root", str(root), "--copy", str(self.copy))
        for until, code, words in (((), 3, "add --until"), (("--until", "2020-01-01"), 3, "reaches back only"),
                                   (("--until", "soon"), 2, "isn't a time")):
            refusal = self.verb(*rebuild, *until)
            self.assertEqual((refusal[0], words in refusal[2]), (code, True), refusal)
        self.good(*rebuild, "--until", before)
        self.assertEqual((self.top_ups(), self.cluster.one("SELECT count(*) FROM tapline.gap")), (entered, 1))

        self.good("gap", "close", "--yes")
        self.sql("SET synchronous_commit = on; DROP TABLE transactions")
        self.wait_for_stream()
        self.assertEqual(self.verb(*rebuild, "--confirm", WORD)[1]["error"]["kind"], "tables_missing")

    def test_a_damaged_stale_or_foreign_copy_is_refused(self):
        self.assertIn("address is missing", self.allow("spare", code=3))
        self.assertIn("no verified backup", self.restore("--drill", code=2))
        self.run_script("sh", SCRIPTS / "restore", "--drill", self.copy, "--without-backups",
                        PATH=f"{server_programs()}:/usr/bin:/bin")
        backup = self.good("backup", "take")["backup"]
        self.fill_segments(4)
        self.sql(TOP_UP)
        self.wait_for_stream()
        self.stop_stream()
        [partial] = self.copy.glob("*/wal/*.partial")
        os.truncate(partial, 8192)
        self.assertIn("--accept-damage", self.restore("--drill", code=5))
        partial.write_bytes(bytes(8192))  # as on a full disk
        self.restore("--drill")
        self.start_stream()
        self.fill_segments(1)
        self.sql(TOP_UP)
        self.wait_for_stream()
        self.stop_stream()
        last_whole = sorted(self.copy.glob("*/wal/*"))[-2]
        last_whole.write_bytes(last_whole.read_bytes()[:64].ljust(last_whole.stat().st_size, b"\0"))
        self.assertIn("--accept-damage", self.restore("--drill", code=5))
        last_whole.unlink()
        self.assertIn("--accept-damage", self.restore("--drill", code=5))
        self.restore("--drill", "--accept-damage")
        later = self.good("backup", "take")["backup"]
        self.assertNotEqual(later, backup)
        into = pathlib.Path(self.cluster.directory, "new")
        self.assertIn(f"before the backup {later}", self.restore("--accept-damage", "--into", into, code=3))
        self.assertEqual(list(into.iterdir()), [])

        with Cluster() as other:
            self.cluster.halt()
            self.listen(other)
            self.connect_copy()
            self.assertIn("another PostgreSQL", self.run_script(SCRIPTS / "tapline-copy", "stream", code=3))
            warned = self.start("rebuild", "--check", "--source", self.stage.path("backups"),
                                env={"DATABASE_URL": other.url("postgres")})
            self.assertIn("had a continuous copy", warned.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
