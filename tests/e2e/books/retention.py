"""Closed periods, archives, erased guests and accepted repairs, with a real agent and central."""

import contextlib
import fcntl
import os
import pathlib
import signal
import sqlite3
import unittest

from lab.books_case import DELETE_CLOSED_ROWS, BooksCase, archived_rows
from lab.long_run import LONG
from lab.programs import must

OWN_POUR = """
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at)
SELECT gen_random_uuid(), 'own', c.guest_id, c.card_uid, 1, t.keg_id, 0, 0, 0, now() FROM cards c, taps t
WHERE c.guest_id = %s AND t.tap_id = 1
"""
BOOK_OWN_POUR = """
UPDATE pours SET volume_ml = 200, amount_charged = 90, poured_at = now() WHERE client_tx_id = 'own';
UPDATE guests g SET balance = balance - 90 FROM pours p WHERE p.client_tx_id = 'own' AND p.guest_id = g.guest_id;
UPDATE kegs k SET current_volume_ml = current_volume_ml - 200 FROM pours p
WHERE p.client_tx_id = 'own' AND p.keg_id = k.keg_id
"""


class Retention(BooksCase):
    def closing(self):
        return ["period", "close", "--before", self.now(), "--reason", "year end"]

    def image(self, name):
        path = self.stage.path(name)
        with contextlib.closing(sqlite3.connect(self.journal)) as source:
            with contextlib.closing(sqlite3.connect(path)) as target:
                source.backup(target)
        return path

    def paid(self, number):
        return self.bar.balances[self.guests[number]] - self.accounts()[self.guests[number]]

    def tables_with(self, *words):
        pattern = "|".join([*words, *[word.encode().hex() for word in words]])
        return {table for (table,) in self.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'tapline'")
                if self.one(f"SELECT count(*) FROM tapline.{table} t WHERE t::text ~* %s", (pattern,))}

    def test_a_close_names_a_silent_device_unless_the_period_ended_before_its_silence(self):
        self.pour(self.cards[0])
        self.drain()
        self.assertNotIn("may still hold", self.run_central(*self.closing(), "--dry-run").stderr)
        self.agent.stop()
        self.stage.central.stop()
        self.rows("UPDATE tapline.controller SET last_seen = now() - interval '1 hour';"
                  "UPDATE tapline.cursor SET updated_at = now() - interval '1 hour'")
        earlier = self.run_central("period", "close", "--before", "2025-01-01", "--reason", "year end")
        self.assertEqual((earlier.returncode, earlier.stderr), (0, ""))
        self.assertRegex(self.run_central(*self.closing()).stderr, "may still hold pours of .*; it is silent")

    def test_an_accepted_repair_is_clean_until_the_next_difference_and_a_close_hides_none(self):
        gone, edited = self.pour(self.cards[0]), self.pour(self.cards[0])
        self.drain()
        self.rows("DELETE FROM pours WHERE client_tx_id = %s; UPDATE pours SET volume_ml = 50;"
                  "UPDATE guests SET balance = balance + 45 WHERE guest_id = %s;"
                  "UPDATE kegs SET current_volume_ml = current_volume_ml + 150", (gone, self.guests[0]))
        self.assertEqual(self.refusal(*self.closing()), "not_reconciled")
        self.assertEqual(self.refusal("reconcile", "--accept-repair", code=2), "no_reason")
        self.assertEqual(self.refusal("reconcile", "--accept-repair", "--reason", "x" * 4001, code=2), "no_reason")
        accept = ("reconcile", "--accept-repair", "--reason", "x" * 4000, "--limit", 1)
        self.assertEqual(self.central(*accept, "--keg", "all")["accepted"], {"guests": 0, "kegs": 2, "pours": 0})
        self.assertEqual(self.central(*accept)["accepted"], {"guests": 1, "kegs": 0, "pours": 2})
        self.central("reconcile")
        self.central("reconcile", "--day", self.one("SELECT (poured_at AT TIME ZONE 'UTC')::date FROM pours"))

        self.rows("UPDATE pours SET volume_ml = 40; UPDATE guests SET balance = balance + 1 WHERE guest_id = %s",
                  (self.guests[0],))
        report = self.central("reconcile", code=1)
        self.assertEqual([(cause["kind"], cause["amount"]) for cause in report["guests"]["listed"][0]["causes"]],
                         [("unexplained", 100)])
        self.assertEqual([fault["code"] for fault in report["journals"][0]["differences"]], ["pour_changed"])
        self.central(*accept)

        self.assertEqual(self.refusal("archive"), "no_closed_period")
        self.assertEqual(self.refusal("period", "close", "--before", "2999-01-01", "--reason", "x", code=2),
                         "future_period")
        if LONG:
            with contextlib.closing(self.stage.cluster.connect()) as office:
                office.cursor().execute("BEGIN; SELECT 1")
                self.assertEqual(self.refusal(*self.closing()), "open_transaction")
        self.rows(OWN_POUR, (self.guests[1],))
        earlier, closing = self.closing(), self.closing()
        self.assertEqual([self.central(*closing)["changed"] for _ in range(2)], [True, False])
        self.assertEqual(self.refusal(*earlier), "period_closed")
        self.assertEqual(self.refusal("pours", "void", edited, "--reason", "x"), "period_closed")
        self.rows(BOOK_OWN_POUR)
        self.rows(DELETE_CLOSED_ROWS)
        self.central("reconcile")
        self.rows("UPDATE guests SET balance = balance - 2 WHERE guest_id = %s", (self.guests[0],))
        guest, = self.central("reconcile", code=1)["guests"]["listed"]
        self.assertEqual([(cause["kind"], cause["amount"]) for cause in guest["causes"]], [("unexplained", -200)])

    def test_a_killed_archive_holds_each_row_once_and_an_old_image_pays_only_for_new_pours(self):
        for _ in range(3):
            self.pour(self.cards[0])
        self.drain()
        self.agent.stop()
        # More than an epoch request lists, so that some are sent again.
        for _ in range(300):
            self.pour(self.cards[0])
        image = self.image("image.db")
        self.pour(self.cards[0]), self.pour(self.cards[0])
        self.agent.start()
        self.drain()
        self.agent.stop()
        self.central(*self.closing())

        path = pathlib.Path(self.stage.path("archive.jsonl"))
        archive = ("archive", "--output", path, "--batch", 50)
        path.write_text("notes\n")
        self.assertEqual((self.refusal(*archive), path.read_text()), ("foreign_file", "notes\n"))
        path.unlink()
        for phase in ("archive.registered", "archive.write:2", "archive.commit:2", "archive.committed",
                      "archive.commit"):
            self.assertEqual(self.run_central(*archive, TAPLINE_TEST_STOP_AT=phase).returncode, -signal.SIGKILL, phase)
        self.assertEqual(self.one("SELECT count(*) FROM tapline.receipt"), 305 - 3 * 50)
        self.central("reconcile")
        self.central(*archive)
        self.assertEqual([row["seq"] for row in archived_rows(path, "receipt")], list(range(1, 306)))
        self.assertEqual((self.one("SELECT count(*) FROM tapline.receipt"), path.stat().st_mode & 0o777), (0, 0o600))
        with path.open() as locked:
            fcntl.flock(locked, fcntl.LOCK_EX)
            self.assertEqual(self.refusal(*archive), "archive_busy")
        os.truncate(path, path.stat().st_size - 1)
        self.assertEqual(self.refusal(*archive, code=5), "archive_truncated")
        self.rows(DELETE_CLOSED_ROWS)

        exports = [self.stage.path(name) for name in ("old.export", "forked.export")]
        must("tapline-agent", ["journal", "export", image, "-o", exports[0], "--from-seq", "1"])
        self.central("import", exports[0])
        self.pour(self.cards[1], journal=image)
        must("tapline-agent", ["journal", "export", image, "-o", exports[1], "--from-seq", "1"])
        self.assertEqual(self.refusal("import", exports[1], code=5), "fork")
        self.stage.add_agent(image, self.agent.name).start()
        self.drain(image)
        self.assertEqual((self.paid(0), self.paid(1), self.waiting()), (305 * 4500, 4500, []))
        self.assertIn(self.one("SELECT start_seq FROM tapline.epoch_grant"), range(4, 303))
        self.assertEqual([(journal["rows"], journal["holes"]) for journal in self.central("reconcile")["journals"]][0],
                         (305, []))

    def test_acknowledged_pours_are_not_charged_again_after_their_receipts_were_deleted_by_hand(self):
        self.pour(self.cards[0])
        self.drain()
        self.agent.stop()
        image = self.image("image.db")
        self.pour(self.cards[0])
        self.agent.start()
        self.drain()
        self.agent.stop()
        self.rows("DELETE FROM pours; DELETE FROM tapline.receipt")
        export = self.stage.path("all.export")
        must("tapline-agent", ["journal", "export", self.journal, "--all", "-o", export])
        self.assertEqual(self.central("import", export)["taken"], 0)
        self.pour(self.cards[1], journal=image)
        self.stage.add_agent(image, self.agent.name).start()
        self.drain(image)
        self.assertEqual((self.paid(0), self.paid(1)), (9000, 4500))

    def test_late_pours_wait_and_unseen_flags_outlast_an_archive(self):
        self.top_up(self.guests[2], -self.bar.balances[self.guests[2]])
        self.pour(self.cards[2])
        self.drain()
        self.agent.stop()
        self.pour(self.cards[0])
        self.rows("UPDATE cards SET guest_id = %s WHERE guest_id = %s", (self.guests[1], self.guests[0]))
        archive = ("archive", "--output", self.stage.path("archive.jsonl"))
        self.assertEqual(self.central(*archive, *self.closing()[2:])["kept_receipts"], 1)
        self.assertEqual(self.central("reconcile")["unseen_flags"]["by_flag"]["overdrawn"], 1)
        self.central("pours", "seen", "--all")
        self.assertEqual(self.central(*archive)["kept_receipts"], 0)

        self.agent.start()
        self.drain()
        (number, code), = self.waiting()
        self.run_central("quarantine", "resolve", number, "--reason", "x")
        self.assertEqual((code, self.paid(0), self.paid(1)), ("history_missing", 0, 0))
        resolve = ("quarantine", "resolve", number, "--guest", self.guests[0], "--keg", self.bar.taps[1],
                   "--reason", "see archive")
        self.assertIn("the price per litre of that time", self.run_central(*resolve).stdout)
        self.assertEqual(self.paid(0), 0)
        self.central(*resolve, "--price", 450)
        self.assertEqual((self.paid(0), self.paid(1)), (4500, 0))
        self.central("reconcile")

    def test_an_erased_guest_leaves_no_trace_and_nobody_else_pays_for_a_late_pour(self):
        guest, card, spelled = self.guests[0], self.cards[0], self.bar.card_rows[0][0]
        self.agent.stop()
        self.pour(self.cards[2], duration_ms=5000)
        self.central(*self.closing())
        self.agent.start()
        self.drain()
        (number, code), = self.waiting()
        self.assertEqual(code, "closed_period")
        self.central("quarantine", "resolve", number, "--reason", "it wasn't paid")

        given, taken = self.pour(card), self.pour(self.cards[1])
        self.pour(card), self.pour(card, 20_000)
        self.drain()
        self.top_up(guest, 1000)
        self.rows(OWN_POUR + ";" + BOOK_OWN_POUR, (guest,))
        self.central("pours", "amend", given, "--guest", self.guests[1], "--reason", f"not {spelled}")
        self.central("pours", "amend", taken, "--guest", guest, "--reason", f"it was {guest}")
        erase = ("erase", "--guest", guest, "--reason", f"{guest} asked for it")
        self.assertEqual(self.refusal("erase", "--guest", "nobody", "--reason", "x", code=2), "unknown_guest")
        self.assertEqual(self.refusal(*erase), "pours_waiting")
        self.central("quarantine", "write-off", self.waiting()[0][0], "--volume", 0, "--reason", f"foam on {card}")
        traces = self.tables_with(guest, card, spelled)
        self.assertLessEqual({"receipt", "correction", "quarantine", "quarantine_decision", "balance_change",
                              "period_balance"}, traces)
        self.central(*erase, "--dry-run")
        self.assertEqual(self.run_central(*erase, TAPLINE_TEST_STOP_AT="erase.commit").returncode, -signal.SIGKILL)
        self.assertEqual(self.tables_with(guest, card, spelled), traces)

        self.agent.stop()
        self.pour(card)
        self.central(*erase)
        self.assertEqual(self.central(*erase)["rows"], {})
        self.assertEqual(self.central("reconcile")["guests"]["erased"], 1)
        self.top_up(guest, -1000)
        self.rows("UPDATE pours SET card_uid = %s", (self.bar.card_rows[1][0],))
        for table in ("pours", "transactions", "cards", "guests"):
            self.rows(f"DELETE FROM {table} WHERE guest_id = %s", (guest,))
        self.assertEqual(self.tables_with(guest, card, spelled), set())
        self.central("reconcile")
        self.central("quarantine", "show", number + 1)

        self.rows("INSERT INTO cards (card_uid, guest_id, status) VALUES (%s, %s, 'active')", (spelled, self.guests[2]))
        self.agent.start()
        self.drain()
        self.assertEqual(([code for _, code in self.waiting()], self.paid(2)), (["history_missing"], 4500))


if __name__ == "__main__":
    unittest.main(verbosity=2)
