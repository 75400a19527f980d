"""Power cuts with an open valve. Each cell of the table has its own tap and guest, and one evening plays them all."""

import contextlib
import csv
import datetime
import io
import itertools
import json
import re
import unittest
import uuid
from dataclasses import dataclass, field
from pathlib import Path

from lab import wait_until
from lab.bar_backend import BarBackend
from lab.chain import Sender
from lab.existing_bar import OPEN_VISITS, TO_0016
from lab.long_run import only_long
from lab.page_case import PAGE_ROLE, ZONE, PageCase
from lab.programs import run_command
from lab.wire_calls import hello

PI = ("returns", "returns late with the row", "gets a new card", "stays dead")
STAFF = ("do nothing", "unlock", "book", "book another volume")
CELLS = list(itertools.product(PI, STAFF, (1, 2)))
OPENING_CENTS, CENTS_PER_ML = 500_000, 45
FIRST_ML, REPORTED_ML, UNREPORTED_ML = 100, (200, 120), 30
# Everything that has happened moves into the past.
TIMES = {"pours": "poured_at created_at reconciled_at", "audit_logs": "timestamp", "visits": "opened_at lock_set_at",
         "tapline.journal": "created_at reported_at", "tapline.receipt": "corrected_at settled_at",
         "tapline.balance_change": "began_at", "tapline.revision_log": "finished_at",
         "tapline.tap_keg_history": "changed_at", "tapline.card_guest_history": "changed_at"}


@dataclass
class Cell:
    pi: str
    staff: str
    cuts: int
    tap: int
    card: str
    sender: Sender
    ids: list = field(default_factory=list)
    booked_ml: int = 0

    @property
    def reported_ml(self):
        return sum(REPORTED_ML[:self.cuts])

    def say_empty(self):
        body = hello(self.sender.journal)
        body["journal"].update(acked=self.sender.seq, max_seq=self.sender.seq, acked_hash=self.sender.hash, depth=0)
        self.sender.send("/v1/hello", body)


class UnfinishedPours(PageCase):
    STAGE = {"guests": len(CELLS), "taps": len(CELLS), "cards_per_guest": 1, "balance_cents": OPENING_CENTS,
             "spellings": ("lower",), "central_toml": ""}

    def setUp(self):
        super().setUp()
        self.rows, self.central = self.stage.cluster.rows, self.stage.central
        self.rows("SET session_replication_role = replica; UPDATE beverages SET sell_price_per_liter = 450;"
                  + TO_0016 + OPEN_VISITS)
        self.good("grants", "--page-role", PAGE_ROLE)
        self.config = self.stage.path("operator.toml")
        Path(self.config).write_text(f'backup.dir = "{self.stage.path("backups")}"\npage.zone = "{ZONE}"\n')
        self.backend = self.enterContext(contextlib.closing(BarBackend(self.stage.database_url)))
        self.cells = [Cell(*cell, tap, card, Sender(self.central, f"pi-{tap}"))
                      for tap, (cell, card) in enumerate(zip(CELLS, self.stage.bar.cards), 1)]
        for cell in self.cells:
            self.backend.open_valve(cell.card, cell.tap)
            cell.sender.pour(at=self.now(), card_uid=cell.card, tap_id=cell.tap, volume_ml=FIRST_ML)
            cell.say_empty()
        self.let_pass(60)

    @staticmethod
    def now():
        return datetime.datetime.now(datetime.timezone.utc)

    def let_pass(self, seconds):
        self.rows("SET session_replication_role = replica;" + "".join(
            f'UPDATE {table} SET "{column}" = "{column}" - interval \'{seconds} s\';'
            for table, columns in TIMES.items() for column in columns.split()))

    def run_central(self, line):
        done = run_command("tapline-central", [*line.split(), "--config", self.config],
                           env={"DATABASE_URL": self.stage.database_url}, timeout_s=120)
        self.assertIn(done.returncode, (0, 1, 5), f"{line}\n{done.stdout}{done.stderr}")
        return done.stdout

    def waiting(self):
        return self.rows("SELECT quarantine_id, client_tx_id, epoch FROM tapline.quarantine WHERE state = 'waiting'"
                         " ORDER BY 1")

    def restart_central(self):
        """It looks for unfinished pours when it starts."""
        self.central.stop()
        self.central.start().wait_ready()

    def cut_power(self, during_last_pour=lambda: None):
        for number in range(len(REPORTED_ML)):
            cut = [cell for cell in self.cells if cell.cuts + number >= len(REPORTED_ML)]
            for cell in cut:
                cell.ids.append(str(uuid.uuid4()))
                self.backend.open_valve(cell.card, cell.tap)
                volume_ml = REPORTED_ML[len(cell.ids) - 1]
                self.backend.report_flow(cell.card, cell.tap, cell.ids[-1], volume_ml)
            if cut == self.cells:
                during_last_pour()
            self.let_pass(60)

    def let_staff_act(self):
        for cell in self.cells:
            if cell.staff == "unlock":
                self.backend.force_unlock(cell.card, cell.tap)
            elif cell.staff != "do nothing":
                cell.booked_ml = cell.reported_ml + (60 if cell.staff == "book another volume" else 0)
                self.backend.book_by_hand(cell.card, cell.tap, cell.booked_ml, cell.booked_ml * CENTS_PER_ML // 100)
        self.let_pass(200)

    def follow_advice(self):
        """Runs the first command that `show` prints, and compares its preview with the balances."""
        total = "SELECT (sum(balance) * 100)::bigint FROM guests"
        for number, *_ in self.waiting():
            shown = self.run_central(f"quarantine show {number}")
            if "no longer waits" in shown:
                continue
            command = re.search(r"^  tapline-central (quarantine resolve .*)$", shown, re.M)[1]
            [preview] = json.loads(self.run_central(f"{command} --dry-run --json"))["results"]
            self.assertEqual("booking" in preview, "by hand" in shown, shown)
            before = self.stage.cluster.one(total)
            self.run_central(command)
            self.assertEqual(self.stage.cluster.one(total) - before, preview.get("balance_change_cents", 0), shown)

    def finish_evening(self):
        for cell in self.cells:
            if cell.pi == "returns":
                cell.say_empty()
            elif cell.pi == "gets a new card":
                cell.sender.journal, cell.sender.seq, cell.sender.hash = str(uuid.uuid4()), 0, "0" * 64
                cell.say_empty()
        self.restart_central()
        seen = "SELECT count(DISTINCT seq) FROM (SELECT seq, epoch FROM tapline.quarantine UNION ALL" \
               " SELECT seq, epoch FROM tapline.receipt) s WHERE epoch = 0"
        wait_until(lambda: self.stage.cluster.one(seen) == sum(cell.cuts for cell in self.cells), 60, "all are shown")
        self.follow_advice()
        self.assert_all_can_close()

        for cell in self.cells:
            if cell.pi == "returns late with the row":
                cell.sender.pour(at=self.now() - datetime.timedelta(seconds=258), client_tx_id=cell.ids[-1],
                                 card_uid=cell.card, tap_id=cell.tap,
                                 volume_ml=REPORTED_ML[cell.cuts - 1] + UNREPORTED_ML)
        self.assertEqual({pour for _, pour, _ in self.waiting()},
                         {cell.ids[-1] for cell in self.cells if cell.pi == "returns late with the row"})
        for number, *_ in self.waiting():
            # Staff have booked more than the tap measured, which the advice says how to correct.
            [result] = json.loads(self.run_central(f"quarantine resolve {number} --dry-run --json"))["results"]
            if result["outcome"] == "waiting":
                measured_ml, pour = re.search(r"measured (\d+) ml.*pour (\S+)\)", result["detail"]).groups()
                self.run_central(f"pours amend {pour} --volume {measured_ml} --reason measured")
                self.run_central(f"quarantine retry {number}")
        self.follow_advice()
        self.assert_all_can_close()
        for cell in self.cells:
            with self.subTest(pi=cell.pi, staff=cell.staff, cuts=cell.cuts):
                self.assert_paid_once(cell)
        self.assert_takings_equal_z_report()

    def assert_all_can_close(self):
        self.assertEqual(self.waiting(), [])
        self.assertEqual(self.rows("SELECT tap_id FROM pours WHERE sync_status = 'pending_sync'"), [])
        self.assertEqual(self.rows("SELECT active_tap_id FROM visits WHERE active_tap_id IS NOT NULL"), [])

    def assert_paid_once(self, cell):
        if cell.pi == "returns late with the row":
            owed_ml = cell.reported_ml + UNREPORTED_ML
        else:
            owed_ml = cell.booked_ml if cell.booked_ml and cell.cuts == 1 else cell.reported_ml
        [(cents, drawn_ml)] = self.rows(
            "SELECT (balance * 100)::bigint, initial_volume_ml - current_volume_ml FROM visits JOIN guests"
            " USING (guest_id), taps JOIN kegs USING (keg_id) WHERE card_uid = %s AND tap_id = %s",
            (cell.card, cell.tap))
        self.assertEqual((OPENING_CENTS - cents, drawn_ml), ((FIRST_ML + owed_ml) * CENTS_PER_ML, FIRST_ML + owed_ml))

    def assert_takings_equal_z_report(self):
        report = json.loads(self.run_central("takings --day today --json"))
        named = [report["total"], *report["differences"]]
        self.assertEqual(
            [(sum(part["charged_ml"] for part in named), sum(part["charged_cents"] for part in named))],
            self.rows("SELECT sum(volume_ml), (sum(amount_charged) * 100)::bigint FROM pours"
                      " WHERE (poured_at AT TIME ZONE %s)::date = (now() AT TIME ZONE %s)::date", (ZONE, ZONE)))
        return report

    def test_central_is_up(self):
        self.cut_power()
        self.let_staff_act()
        self.finish_evening()

    @only_long("unfinished_pours.central_is_up")
    def test_central_is_away(self):
        self.central.stop()
        self.cut_power()
        self.let_staff_act()
        self.central.start().wait_ready()
        self.finish_evening()

    @only_long("unfinished_pours.central_is_up")
    def test_central_is_restored_from_a_backup_of_the_middle_of_the_pour(self):
        self.cut_power(lambda: self.run_central("backup take"))
        self.central.stop()
        self.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.run_central("backup restore newest --into bar")
        self.central.start().wait_ready()
        self.let_pass(60)
        self.let_staff_act()
        self.finish_evening()

    def test_takings_name_each_difference_and_stay_complete(self):
        first, second, third, fourth = self.cells[:4]
        self.backend.open_valve(first.card, first.tap)
        self.backend.book_by_hand(first.card, first.tap, 340, 170)
        self.rows("INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,"
                  " amount_charged, price_per_ml_at_pour, poured_at, sync_status, is_manual_reconcile)"
                  " SELECT gen_random_uuid(), 'old loop', guest_id, card_uid, tap_id, keg_id, 20, 9, 0.45, now(),"
                  " 'synced', false FROM pours WHERE tap_id = %s", (second.tap,))
        self.rows("UPDATE pours SET poured_at = poured_at - interval '1 day' WHERE tap_id = %s", (third.tap,))
        self.rows("UPDATE pours SET amount_charged = 40 WHERE tap_id = %s", (fourth.tap,))
        report = self.assert_takings_equal_z_report()
        self.assertTrue(report["complete"])
        self.assertEqual({one["cause"]: one["charged_cents"] for one in report["differences"]},
                         {"by_hand": 17_000, "other_source": 900, "other_day": -4_500, "edited": -500})
        yesterday, today = csv.DictReader(io.StringIO(self.run_central("takings --csv")))
        self.assertEqual((yesterday["pours"], yesterday["other_day_cents"]), ("0", "4500"))
        self.assertEqual((today["complete"], today["by_hand_ml"]), ("true", "340"))
        self.assertRegex(self.run_central("takings"), r"170\.00 +booked by hand")
        self.assertIn("booked by hand", self.person(self.serve(), "anna", "see").get("/takings").text("differences"))

    def test_the_page_names_the_booking_that_a_charge_replaces(self):
        cell = self.cells[0]
        ids = [str(uuid.uuid4()) for _ in REPORTED_ML]
        for pour, volume_ml in zip(ids, REPORTED_ML):
            self.backend.open_valve(cell.card, cell.tap)
            self.backend.report_flow(cell.card, cell.tap, pour, volume_ml)
        self.backend.book_by_hand(cell.card, cell.tap, 320, 144)
        self.let_pass(300)
        anna = self.person(self.serve(), "anna", "settle")
        wait_until(lambda: len(self.waiting()) == 2, 60, "both cuts are shown")
        page = f"/pour?id={self.waiting()[0][0]}"
        preview = anna.submit(page, "/quarantine/resolve", reason="cut")
        self.assertRegex(preview.text(), r"booked 320 ml for 144\.00 by hand.*balance changes by \+(54|90)\.00")
        self.assertEqual(anna.confirm(preview).status, 200)
        self.follow_advice()
        self.assert_all_can_close()
        cell.cuts = 2
        self.assert_paid_once(cell)
        for pour in ids:
            self.assertIn("ml", self.run_central(f"pours amend {pour[:8]} --volume 50 --dry-run"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
