"""docs/guides/change-schema.md, undo.md and add-a-column.md, word for word on the quick reference bar."""
# ctest: busy slow

import re
import unittest
from pathlib import Path

from lab.checkout_bar import WAITS, CheckoutBar
from lab.column_manual import blocks
from lab.long_run import only_long
from lab.manual_page import read_page, steps_of
from lab.programs import ROOT
from lab.reference_trade import Tap
from lab.shown_output import assert_shows
from lab.waiting import wait_until


class MigrationGuides(CheckoutBar):
    def release_tap_program(self, *columns):
        """The new program writes only these of the added columns."""
        for index, ((pi, _), old) in enumerate(zip(self.pis, self.taps)):
            self.assertEqual(old.stop(), 0)
            new = self.taps[index] = Tap(pi, old.pours[0]["tap_id"], list(self.bar.cards))
            self.addCleanup(new.stop)
            new.pours[:0] = old.pours
            for column in ("pulses", *columns):
                new.write_column(column)
        self.wait_for_pours(len(columns) + 2)

    def wait_for_pours(self, count):
        wanted = [len(tap.pours) + count for tap in self.taps]
        wait_until(lambda: all(len(tap.pours) >= n for tap, n in zip(self.taps, wanted)), 60, "the taps pour")
        self.wait_for_trade()

    def has_column(self, table, column):
        return bool(self.rows("SELECT FROM information_schema.columns"
                              f" WHERE (table_schema, table_name, column_name) = ('public', '{table}', '{column}')"))

    def test_a_change_and_a_deployment_are_made_and_undone(self):
        self.open_bar(charges=True)
        first_head = self.head()
        page = read_page("guides/change-schema.md")
        write, apply = steps_of(page)
        self.fill_in(self.take_step(write).split()[-1], *blocks(page, "sql"))
        self.take_step(apply)
        self.type("exit")
        self.rows("UPDATE guests SET nickname = 'Paulie'"
                  " WHERE guest_id = (SELECT guest_id FROM guests LIMIT 1) RETURNING nickname")

        enter, undo_change, revert, undo_deployment, confirm, clean_up = steps_of(read_page("guides/undo.md"))
        for step in (enter, undo_change, revert):
            self.take_step(step)
        self.type("exit")
        self.assertFalse(self.has_column("guests", "nickname"))

        printed = self.take_step(steps_of(read_page("guides/add-a-column.md"))[0])
        self.type("exit")
        readme = Path(ROOT, "README.md").read_text("utf-8")
        assert_shows(re.search(r"\$ tapline-central deploy\n(.*?)```", readme, re.S)[1], printed)
        self.release_tap_program("glass")

        self.take_step(enter)
        self.take_step_until_it_stops(undo_deployment, WAITS)
        self.release_tap_program()
        self.wait_for_pours(20)
        self.take_step(confirm)
        self.take_step(clean_up)
        self.type("exit")
        self.assertEqual((self.head(), self.has_column("pours", "glass")), (first_head, False))
        self.wait_until_all_is_well()
        self.close_with_exact_books("pulses")

    @only_long("migration_guides.a_change_and_a_deployment_are_made_and_undone")
    def test_a_column_is_added_replaced_and_retired(self):
        """These taps write no pints, so rollout/add_a_column.py checks what the conversion makes of one."""
        self.open_bar(charges=True)
        page = read_page("guides/add-a-column.md")
        add, add_another, replace, deploy_replacement, retire = steps_of(page)
        writes_glass, conversion, writes_size = blocks(page, "sql")
        statements = self.in_checkout("migrations/tap/statements.sql")

        self.take_step(add)
        self.release_tap_program("glass")
        statements.parent.mkdir(exist_ok=True)
        statements.write_text(writes_glass, "utf-8")
        self.take_step(add_another)

        revision = self.in_checkout(self.take_step(replace).split()[0])
        before, found, after = revision.read_text("utf-8").partition("-- Added Column: glass_ml\n$rules$);\n")
        self.assertTrue(found)
        revision.write_text(before + conversion + after, "utf-8")
        self.take_step(deploy_replacement)
        self.release_tap_program("glass_ml", "foam_ml")
        statements.write_text(writes_size, "utf-8")

        self.wait_for_pours(20)
        self.take_step(retire)
        self.type("exit")
        self.assertFalse(self.has_column("pours", "glass"))
        self.wait_until_all_is_well()
        self.close_with_exact_books("pulses", "foam_ml", "glass_ml")


if __name__ == "__main__":
    unittest.main(verbosity=2)
