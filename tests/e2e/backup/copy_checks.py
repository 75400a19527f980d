"""The continuous copy notices that it can't be restored, and keeps what a server that has gone back lacks."""
# ctest: pg18

import os
import shutil
import subprocess
import time
import unittest

from lab import wait_until
from lab.copy_case import SCRIPTS, SLOT, CopyCase, flip
from lab.long_run import only_long


def make_older(path, hours):
    os.utime(path, (time.time() - hours * 3600,) * 2)


class CopyChecks(CopyCase):
    def wait_for_end(self):
        self.stream.wait(60)
        wait_until(lambda: not self.cluster.one(SLOT.format("active")), 60, "the server notices")

    def finished_file(self):
        """Returns it, and the position of a commit in it."""
        self.top_up()
        name, end = self.written_until()
        self.fill_segments(1)
        self.top_up()
        self.wait_for_stream()
        return self.wal_file(name), end - 12

    def take_snapshot(self):
        self.stop_stream()
        self.cluster.halt()
        subprocess.run(["cp", "-a", self.cluster.data, f"{self.cluster.data}.snapshot"], check=True)
        self.cluster.start()

    def go_back(self):
        self.cluster.halt()
        shutil.rmtree(self.cluster.data)
        os.rename(f"{self.cluster.data}.snapshot", self.cluster.data)
        self.cluster.start()

    def test_a_missing_or_damaged_file_makes_it_begin_again_once_an_hour(self):
        self.finished_file()[0].unlink()
        self.wait_for_end()
        self.start_stream()
        self.assertEqual(self.chains(), [2])

        file, commit = self.finished_file()
        self.stop_stream()
        flip(file, commit)
        self.assertEqual(self.stream.start().wait(60), 1)
        self.assertRegex(self.stream.log_tail(), f"(?s){file.name} is damaged.*less than an hour ago")
        self.assertEqual((self.chains(), self.status()), ([2], ("everything", ["continuous_copy"])))
        make_older(self.copy / "found_damaged", 1.1)
        self.start_stream()
        self.wait_for_stream()
        self.assertEqual((self.chains(), self.restored_top_ups()), ([3], self.top_ups()))

        self.stop_stream()
        make_older(self.copy / "found_damaged", 1.1)
        flip(max(self.copy.glob("*/base-*/base.tar.gz")), 99999)
        self.start_stream()
        self.assertEqual(self.chains(), [4])

    def test_a_healthy_copy_goes_on(self):
        self.top_up()
        self.wait_for_stream()
        max(self.copy.glob("*/wal/*.partial")).unlink()  # the server still has this one
        self.wait_for_end()
        self.fill_segments(2)
        self.renew()  # the stream is now behind the base backup
        self.start_stream()
        self.top_up()
        name, end = self.written_until()
        self.top_up()
        self.wait_for_stream()
        self.cluster.restart_after_kill()  # which takes the slot back to the last checkpoint
        self.wait_for_end()
        flip(self.wal_file(name), end - 12)  # the same power cut, in a file that the stream writes again
        self.cut_base_backup_at_its_end()
        self.start_stream()
        self.top_up()
        self.wait_for_stream()
        self.assertEqual((self.chains(), self.status()), ([1], ("seconds", [])))
        self.assertEqual(self.restored_top_ups(), self.top_ups())

    def test_commits_that_the_server_lacks_stay_until_a_person_removes_them(self):
        self.take_snapshot()
        self.start_stream()
        self.top_up(3)
        self.wait_for_stream()
        self.stop_stream()
        before = self.top_ups()
        self.go_back()
        self.top_up(20)  # the server is past the copy's end again
        self.start_stream()
        self.renew()
        self.assertEqual((self.chains(), self.status()[1]), ([1, 2], ["continuous_copy_kept"]))
        kept = self.copy / "chain-000001"
        self.assertIn(f"sudo rm -r {kept}", self.run_script(SCRIPTS / "tapline-copy", "kept"))
        self.assertEqual((self.restored_top_ups(copy=kept), self.restored_top_ups()), (before, self.top_ups()))
        shutil.rmtree(kept)
        self.wait_for_end()
        self.start_stream()
        self.assertEqual(self.status()[1], [])

    def test_a_renewal_keeps_a_base_backup_whose_commits_the_server_lacks(self):
        self.take_snapshot()
        self.top_up(3)
        self.renew()
        before = self.top_ups()
        self.go_back()
        self.assertIn("is kept", self.renew())
        self.assertEqual(self.restored_top_ups(), before)

    def recover_server(self, copy):
        self.cluster.sigkill()
        self.stream.wait(60)
        shutil.rmtree(self.cluster.data)
        self.restore("--into", self.cluster.data, copy=copy)
        self.cluster.start()
        self.connect_copy()
        (self.copy / "begin_again").touch()  # as setup does
        self.start_stream()
        self.top_up()
        self.wait_for_stream()

    @only_long("copy_checks.commits_that_the_server_lacks_stay_until_a_person_removes_them")
    def test_a_recovered_server_replaces_the_chain_only_if_it_has_all_of_it(self):
        self.top_up()
        self.wait_for_stream()
        self.recover_server(self.copy)
        self.assertEqual((self.chains(), self.status()), ([2], ("seconds", [])))
        earlier = shutil.copytree(self.copy, self.stage.path("earlier"))
        self.top_up()
        self.wait_for_stream()
        self.recover_server(earlier)
        self.assertEqual((self.chains(), self.status()[1]), ([2, 3], ["continuous_copy_kept"]))
        self.assertEqual(self.restored_top_ups(), self.top_ups())

    def test_the_server_learns_that_renewals_fail_and_the_stream_makes_up_for_them(self):
        self.stop_stream()
        make_older(max(self.copy.glob("*/base-*")), 49)
        obstacle = os.path.join(self.cluster.data, "unreadable")
        os.close(os.open(obstacle, os.O_CREAT, 0))
        self.start_stream()
        wait_until(lambda: "the base backup failed" in self.stream.log_text(), 60, self.stream.log_tail)
        self.assertEqual(self.status()[1], ["continuous_copy_overdue"])
        os.remove(obstacle)
        self.stop_stream()
        self.start_stream()
        self.wait_for_end()  # for the new name of its connection
        self.start_stream()
        self.assertEqual((sorted(base.name for base in self.copy.glob("*/base-*")), self.status()[1]),
                         (["base-000001", "base-000002"], []))


if __name__ == "__main__":
    unittest.main(verbosity=2)
