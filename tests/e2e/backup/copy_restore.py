"""`restore` brings back every commit that the continuous copy holds, or says what it would leave out."""
# ctest: pg18

import os
import shutil
import unittest

from lab import wait_until
from lab.copy_case import SLOT, CopyCase, add_to_archive, flip


def cut(file, offset):
    size = file.stat().st_size
    os.truncate(file, offset)
    os.truncate(file, size)


class CopyRestore(CopyCase):
    def test_a_padded_file_in_the_base_backup_and_the_stream_complete_each_other(self):
        self.top_up(2)
        in_stub = self.top_ups()
        self.wait_for_stream()
        name, _ = self.written_until()
        stub = self.wal_file(name).read_bytes()
        self.top_up(3)
        self.wait_for_stream()
        add_to_archive(max(self.copy.glob("*/base-*/pg_wal.tar.gz")), name, stub)
        self.assertEqual(self.restored_top_ups(), self.top_ups())

        self.fill_segments(1)
        self.top_up()
        self.wait_for_stream()
        self.stop_stream()
        self.assertEqual(self.restored_top_ups(), self.top_ups())

        whole, later = sorted(self.copy.glob("*/wal/*"))[-2:]
        later.unlink()
        cut(whole, 64)
        whole.rename(f"{whole}.partial")
        self.assertEqual(self.restored_top_ups(), in_stub)

    def test_the_stream_completes_the_file_in_which_the_base_backup_ends(self):
        self.top_up()
        self.wait_for_stream()
        self.cut_base_backup_at_its_end()
        self.assertEqual(self.restored_top_ups(), self.top_ups())

    def test_no_later_commit_is_left_out_in_silence(self):
        self.top_up(2)
        before = self.top_ups()
        self.top_up()
        name, third = self.written_until()
        self.top_up(2)
        _, last = self.written_until()
        self.wait_for_stream()
        self.stop_stream()
        partial = self.wal_file(name)
        flip(partial, last - 12)  # in the commit's time
        self.assertIn("--accept-damage", self.restore("--drill", code=5))
        flip(partial, last - 12)
        flip(partial, third - 12)
        self.assertRegex(self.restore("--drill", "--accept-damage"), f"leaves out the later commits until .*{name}")
        self.assertEqual(self.restored_top_ups("--accept-damage"), before)
        flip(partial, third - 12)

        # The newest chain has lost its base backup on the way.
        shutil.copytree(self.copy / "chain-000001", self.copy / "chain-000000")
        cut(self.copy / "chain-000000/wal" / partial.name, third)
        shutil.rmtree(self.copy / "chain-000001/base-000001")
        self.assertIn("chain-000001/wal", self.restore("--drill", code=5))

    def test_a_torn_record_at_the_end_is_no_damage(self):
        self.top_up()
        self.sql("SET synchronous_commit = on; SELECT pg_logical_emit_message(true, '', repeat('long', 600000))")
        name, end = self.written_until()
        self.wait_for_stream()
        self.stop_stream()
        cut(self.wal_file(name), (end - 200) // 8192 * 8192)
        self.assertEqual(self.restored_top_ups(), self.top_ups())

    def test_times_are_local_and_a_missing_locale_is_named_with_its_command(self):
        self.assertRegex(self.restore("--drill", TZ="JST-9"), r"every commit until [-\d]+ [:\d]+ JST\.")
        self.sql("SET synchronous_commit = on; UPDATE pg_database SET datcollate = 'xh_ZA.utf8' WHERE datname = 'bar'")
        has_all = SLOT.format("restart_lsn = pg_current_wal_flush_lsn()")
        wait_until(lambda: self.cluster.one(has_all, database="postgres"), 60, self.stream.log_tail)
        said = self.restore("--drill", code=3)
        self.assertIn("echo 'xh_ZA.UTF-8 UTF-8' | sudo tee -a /etc/locale.gen && sudo locale-gen", said)
        self.assertNotIn("FATAL", said)


if __name__ == "__main__":
    unittest.main(verbosity=2)
