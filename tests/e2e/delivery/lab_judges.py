"""The oracle must see what goes wrong: a judge that can't convict proves nothing."""

import pathlib
import signal
import subprocess
import sys
import unittest

from lab import Stage
from lab.oracle import RECOGNISED_KINDS
from lab.waiting import TimedOut, free_port, freeze, wait_until


class Oracle(unittest.TestCase):
    """Every fault is planted by hand into a database that was right before."""

    @classmethod
    def setUpClass(cls):
        cls.stage = Stage(taps=2).__enter__()
        cls.addClassCleanup(cls.stage.close, False)
        journal = cls.stage.new_journal()
        cls.stage.add_agent(journal).start()
        cls.stage.add_tap(journal, count=30, bad=["negative", "null-id"]).start()
        cls.stage.finish_taps()
        cls.stage.wait_quiet()

    def setUp(self):
        self.assertTrue(self.stage.compare()["ok"], self.stage.compare())

    def plant(self, do, undo, **expected):
        self.stage.cluster.rows(do)
        verdict = self.stage.compare()
        self.stage.cluster.rows(undo)
        self.assertFalse(verdict["ok"])
        for key, value in expected.items():
            self.assertEqual(verdict[key], value, verdict)

    def test_sees_a_cent_that_a_guest_wasnt_charged(self):
        guest = "WHERE guest_id = (SELECT min(guest_id::text)::uuid FROM guests)"
        self.plant(
            f"UPDATE guests SET balance = balance + 0.01 {guest}",
            f"UPDATE guests SET balance = balance - 0.01 {guest}",
            difference_cents=1,
            lost=0,
        )

    def test_sees_a_millilitre_drawn_twice(self):
        keg = "WHERE keg_id = (SELECT min(keg_id::text)::uuid FROM kegs)"
        self.plant(
            f"UPDATE kegs SET current_volume_ml = current_volume_ml - 1 {keg}",
            f"UPDATE kegs SET current_volume_ml = current_volume_ml + 1 {keg}",
            difference_ml=1,
        )

    def test_sees_a_lost_pour(self):
        victim = "(SELECT min(client_tx_id) FROM pours)"
        self.plant(
            f"CREATE TABLE public.kept AS SELECT * FROM pours WHERE client_tx_id = {victim};"
            f"DELETE FROM pours WHERE client_tx_id = {victim}",
            "INSERT INTO pours SELECT * FROM public.kept; DROP TABLE public.kept",
            lost=1,
        )

    def test_sees_a_lost_quarantine_row(self):
        self.plant(
            "CREATE TABLE public.kept AS SELECT * FROM tapline.quarantine WHERE code = 'id_missing';"
            "DELETE FROM tapline.quarantine WHERE code = 'id_missing'",
            "INSERT INTO tapline.quarantine OVERRIDING SYSTEM VALUE SELECT * FROM public.kept; DROP TABLE public.kept",
            lost=1,
        )

    def test_sees_a_row_in_both_places(self):
        self.plant(
            "INSERT INTO tapline.quarantine (journal_id, epoch, seq, row_hash, revision, raw, code, detail,"
            " time_quality) SELECT journal_id, epoch, seq, '\\x00', 'x', '', 'id_missing', '', 'unknown'"
            " FROM tapline.receipt ORDER BY seq LIMIT 1",
            "DELETE FROM tapline.quarantine WHERE row_hash = '\\x00'",
            doubled=2,
        )

    def test_sees_a_pour_that_nobody_poured(self):
        self.plant(
            "INSERT INTO pours SELECT gen_random_uuid(), 'nobody', guest_id, card_uid, tap_id, keg_id, volume_ml,"
            " amount_charged, price_per_ml_at_pour, poured_at, created_at FROM pours LIMIT 1",
            "DELETE FROM pours WHERE client_tx_id = 'nobody'",
            lost=0,
        )


class Counting(unittest.TestCase):
    def test_a_bad_row_that_its_tap_committed_but_never_printed_is_expected_in_quarantine(self):
        with Stage(taps=1) as stage:
            journal = stage.new_journal()
            stage.add_agent(journal).start()
            stage.oracle.add_lines(stage.add_tap(journal, count=5, bad=RECOGNISED_KINDS).run().lines())
            silent = stage.add_tap(journal, count=1, bad=RECOGNISED_KINDS).run().lines()
            wait_until(lambda: stage.settled() == stage.highest_seqs()[journal], 60, "every row is settled")
            self.assertEqual(stage.oracle.add_unprinted(journal, most=len(silent)), len(silent))
            self.assertEqual(stage.oracle.add_unprinted(journal, most=0), 0)
            self.assertEqual(stage.oracle.written, stage.settled())
            self.assertTrue(stage.compare()["ok"], stage.compare())

    def test_a_wait_that_ends_with_a_row_too_many_names_that_row(self):
        with Stage(taps=1) as stage:
            journal = stage.new_journal()
            stage.add_agent(journal).start()
            (line,) = stage.add_tap(journal, count=1).run().lines()
            wait_until(stage.settled, 60, "the pour is settled")
            with self.assertRaisesRegex(TimedOut, f"pour {line['id']} was never printed"):
                stage.wait_quiet(0)


class Ports(unittest.TestCase):
    def test_a_port_without_a_listener_is_not_given_to_a_second_test_until_the_first_has_ended(self):
        # No other test asks for these.
        script = "from lab import free_port; print(free_port(range(14000, 15000)), flush=True); input()"
        with subprocess.Popen([sys.executable, "-Bc", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as first:
            port = int(first.stdout.readline())
            with self.assertRaises(TimedOut):
                free_port([port])
            first.kill()
        self.assertEqual(free_port([port]), port)


class Freezing(unittest.TestCase):
    def test_no_thread_of_a_frozen_program_runs(self):
        script = ("import threading, time\n"
                  "for _ in range(8): threading.Thread(target=time.sleep, args=(600,)).start()\n"
                  "print(flush=True)")
        child = self.enterContext(subprocess.Popen([sys.executable, "-c", script], stdout=subprocess.PIPE))
        self.addCleanup(child.kill)
        child.stdout.readline()
        threads = list(pathlib.Path(f"/proc/{child.pid}/task").glob("*/stat"))
        for _ in range(50):
            freeze(child.pid)
            self.assertEqual({thread.read_text().split()[2] for thread in threads}, {"T"})
            child.send_signal(signal.SIGCONT)


if __name__ == "__main__":
    unittest.main(verbosity=2)
