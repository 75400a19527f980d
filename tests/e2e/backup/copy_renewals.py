"""Renewals of the continuous copy in a busy bar, and a copy that 0.4.0 has written."""
# ctest: only_long slow busy pg18

import contextlib
import os
import pathlib
import queue
import shutil
import signal
import socket
import subprocess
import threading
import time
import unittest

from lab import freeze, report, wait_until
from lab.copy_case import SCRIPTS, TOP_UP, CopyCase
from lab.programs import ROOT

RENEWALS = 50


def in_background(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


class SlowLink:
    """Hands a base backup's files over late, as a Pi that compresses them does. Its WAL runs on meanwhile."""

    def __init__(self, address):
        self.address = address
        self.listener = socket.create_server((address, 0))
        self.sockets = [self.listener]
        in_background(self.accept)

    def close(self):
        for one in self.sockets:
            one.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, server = self.listener.accept()[0], socket.create_connection((self.address, 5432))
                self.sockets += client, server
                is_slow = threading.Event()
                in_background(self.read, client, server, is_slow, 0)
                in_background(self.read, server, client, is_slow, 1.5)

    def read(self, source, target, is_slow, delay_s):
        waiting = queue.Queue()
        in_background(self.write, waiting, target)
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 18):
                if not delay_s and b"BASE_BACKUP" in data:
                    is_slow.set()
                waiting.put((time.monotonic() + delay_s * is_slow.is_set(), data))
        waiting.put((0, b""))

    @staticmethod
    def write(waiting, target):
        with contextlib.suppress(OSError):
            while (item := waiting.get())[1]:
                time.sleep(max(0, item[0] - time.monotonic()))
                target.sendall(item[1])
            target.shutdown(socket.SHUT_WR)


class CopyRenewals(CopyCase):
    def setUp(self):
        super().setUp()
        link = SlowLink(self.address)
        self.addCleanup(link.close)
        self.slow = pathlib.Path(self.stage.path("slow_service"))
        settings = pathlib.Path(self.env["PGSERVICEFILE"]).read_text()
        self.slow.write_text(f"{settings}port={link.listener.getsockname()[1]}\n")

    @contextlib.contextmanager
    def ten_commits_a_second(self):
        closed = threading.Event()

        def top_up():
            with contextlib.closing(self.cluster.connect()) as connection:
                due = time.monotonic()
                while not closed.wait(due - time.monotonic()):
                    connection.cursor().execute(TOP_UP)
                    due += 0.1

        till = threading.Thread(target=top_up)
        till.start()
        try:
            yield
        finally:
            closed.set()
            till.join()

    @contextlib.contextmanager
    def frozen_stream(self):
        freeze(self.stream.pid)
        try:
            yield
        finally:
            os.kill(self.stream.pid, signal.SIGCONT)

    def renew_and_count_losses(self, number):
        """Every third renewal has a slow link. In every fifth, the stream is behind the base backup."""
        link = {"PGSERVICEFILE": str(self.slow)} if number % 3 == 0 else {}
        snapshot = self.stage.path("snapshot")
        is_behind = number % 5 == 4
        received = self.top_ups()
        with self.frozen_stream() if is_behind else contextlib.nullcontext():
            self.run_script(SCRIPTS / "tapline-copy", "renew", **link)
            if is_behind:
                shutil.copytree(self.copy, snapshot)
        if not is_behind:
            received = self.top_ups() + 5
            wait_until(lambda: self.top_ups() >= received, 60, "guests top up")
            self.wait_for_stream()
            with self.frozen_stream():
                shutil.copytree(self.copy, snapshot)
        restored = self.restored_top_ups(copy=snapshot)
        shutil.rmtree(snapshot)
        return max(0, received - restored)

    def test_no_renewal_loses_a_received_commit(self):
        with self.ten_commits_a_second():
            for number in range(RENEWALS):
                self.assertEqual(self.renew_and_count_losses(number), 0, f"commits lost after renewal {number + 1}")
                self.assertTrue(self.stream.running, self.stream.log_tail())
        self.assertEqual(self.chains(), [1])
        report(f"{RENEWALS} renewals, each restored; none of {self.top_ups()} top-ups lost")

    def test_a_copy_of_0_4_0_is_restored_and_continued(self):
        old = pathlib.Path(self.stage.path("old-tapline-copy"))
        old.write_bytes(subprocess.check_output(["git", "-C", ROOT, "show", "2e3f6555:systemd/copy/tapline-copy"]))
        self.stop_stream()
        shutil.rmtree(self.copy)
        self.copy.mkdir()
        new, self.stream.command = self.stream.command, ["sh", str(old), "stream"]
        self.start_stream()
        with self.ten_commits_a_second():
            self.run_script("sh", old, "renew", PGSERVICEFILE=str(self.slow))
        self.fill_segments(1)
        self.top_up(5)
        self.wait_for_stream()
        self.stop_stream()
        self.assertEqual(self.restored_top_ups(), self.top_ups())
        self.stream.command = new
        self.start_stream()
        self.top_up(5)
        self.wait_for_stream()
        self.assertEqual((self.chains(), self.restored_top_ups()), ([1], self.top_ups()))
        self.renew()
        self.assertEqual((self.chains(), self.restored_top_ups()), ([1], self.top_ups()))


if __name__ == "__main__":
    unittest.main(verbosity=2)
