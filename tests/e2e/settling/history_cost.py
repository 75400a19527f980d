"""A pour reads no more after years, and the shortcuts that achieve this change no answer."""

import json
import os
import pathlib
import random
import re
import unittest
import uuid
from typing import Any

from lab.aged_bar import AUTHORISE, KINDS, AgedBar, counting_cluster
from lab.cluster import Cluster
from lab.long_run import LONG, choose_seed
from lab.programs import ROOT

# The searches without shortcuts: {} is the order of the visits.
PLAIN_VISITS = """
SELECT (SELECT o.visit_id FROM visits o
    WHERE o.card_uid = i.card AND (i.at IS NULL OR o.opened_at <= i.at + interval '5 seconds'
        AND (o.closed_at IS NULL OR o.closed_at >= i.at - interval '5 seconds')) ORDER BY {}, o.opened_at DESC LIMIT 1)
FROM unnest(%s::text[], %s::timestamptz[]) AS i(card, at) JOIN cards c ON c.card_uid = i.card
LEFT JOIN LATERAL (SELECT * FROM tapline.card_guest_history WHERE card_uid = i.card AND changed_at > i.at
    ORDER BY changed_at LIMIT 1) h ON true ORDER BY i.card, i.at
"""
COVERS = "o.opened_at <= i.at AND (o.closed_at IS NULL OR o.closed_at >= i.at)"
ORDERS = {
    "bar_0002": f"{COVERS} DESC NULLS LAST, o.guest_id = coalesce(h.old_guest_id, c.guest_id) DESC",
    "bar_0016": f"CASE WHEN {COVERS} THEN coalesce(o.closed_at, 'infinity') END NULLS LAST, o.closed_at DESC"}
PLAIN_TIMES = """
SELECT i.card, (extract(epoch FROM v.opened_at) * 1000000)::bigint, (extract(epoch FROM v.closed_at) * 1000000)::bigint
FROM unnest(%s::text[], %s::timestamptz[]) AS i(card, since) JOIN visits v ON v.card_uid = i.card
WHERE greatest(v.opened_at, v.closed_at) >= i.since
"""
# The card passes from another guest's visit to the open one. Times are in seconds before now.
HAND_OVER = """
UPDATE visits SET opened_at = now() - %(opened)s * interval '1 s' WHERE card_uid = %(card)s AND status = 'active';
INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at, closed_at)
SELECT gen_random_uuid(), guest_id, %(card)s, 'closed', now() - (%(passed)s + 100) * interval '1 s',
    now() - %(passed)s * interval '1 s' FROM cards WHERE card_uid = %(other)s;
INSERT INTO tapline.card_guest_history (card_uid, changed_at, old_guest_id)
SELECT %(card)s, now() - %(passed)s * interval '1 s', guest_id FROM cards WHERE card_uid = %(other)s;
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, visit_id, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, created_at, sync_status, is_manual_reconcile)
SELECT gen_random_uuid(), visit_id, guest_id, %(row_card)s, visit_id, tap_id, keg_id, 0, 0, 0, now(),
    now() - %(authorised)s * interval '1 s', %(status)s, false
FROM visits, taps WHERE card_uid = %(card)s AND visits.status = 'active' AND tap_id = 2
"""


def section(rules: str, name: str) -> str:
    text = pathlib.Path(ROOT, "migrations/postgres/rules", rules + ".sql").read_text(encoding="utf-8")
    return text.split(f"-- tapline: {name}\n")[1].split("-- tapline: ")[0]


class HistoryCost(unittest.TestCase):
    cluster: Cluster
    bar: AgedBar

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(counting_cluster())
        cls.bar = cls.enterClassContext(AgedBar(cls.cluster, "young").serving(15, guests=30))

    def begin(self) -> None:
        self.bar.sql("BEGIN; SET LOCAL jit = off")
        self.addCleanup(self.bar.sql, "ROLLBACK")

    def ask(self, rules: str, name: str, *values: Any) -> list[Any]:
        text = re.sub(r"\$(\d)", r"%(\1)s", re.sub(r"--.*", "", section(rules, name)).replace("%", "%%"))
        return self.bar.sql(text, {str(number): value for number, value in enumerate(values, 1)})

    def apply_in_revision(self, bar: AgedBar, statements: list[str]) -> None:
        project, file = (os.path.join(self.cluster.directory, name) for name in ("migrations", "indexes.sql"))
        pathlib.Path(file).write_text("-- tapline: upgrade transaction=off\n" + ";\n".join(statements)
                                      + ";\n-- tapline: downgrade\nSELECT 1;\n", encoding="utf-8")
        revision = ["revision", "-m", "indexes", "--lineage", "app", "--dir", project, "--upgrade-sql", file]
        for words in (["init", project], revision, ["upgrade", "--dir", project]):
            done = bar.command(*words)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_a_pour_reads_no_more_pages_in_an_old_bar(self) -> None:
        old = self.enterContext(AgedBar(self.cluster, "old").serving(1500 if LONG else 150, guests=30))

        def expect_flat(kind: str) -> None:
            # The indexes get deeper.
            self.assertLess(old.cost(kind, 5).pages_per_pour, 1.3 * self.bar.cost(kind, 5).pages_per_pour, kind)

        def warnings(bar: AgedBar) -> list[str]:
            checks = json.loads(bar.command("doctor").stdout)["checks"]
            return [one["measured"] for one in checks if one["id"] == "indexes" and one["verdict"] != "ok"]

        expect_flat("live")
        advised = old.missing_indexes()
        self.assertCountEqual([sql.split()[5] for sql in advised], ["visits", "cards", "audit_logs", "shifts"])
        self.assertIn("CREATE INDEX CONCURRENTLY find_cards_by_card_uid ON cards", " ".join(warnings(old)))
        self.assertEqual(warnings(self.bar), [])
        self.apply_in_revision(old, advised)
        for create in advised:
            self.bar.sql(create)
        self.assertEqual(old.missing_indexes() + warnings(old), [])
        for kind in KINDS:
            expect_flat(kind)

    def test_shortcuts_find_the_visits_of_the_plain_search(self) -> None:
        seed = choose_seed()
        print(f"seed {seed}")
        dice = random.Random(seed)
        self.begin()
        self.bar.sql("SET LOCAL session_replication_role = replica;"
                     " UPDATE cards c SET guest_id = v.guest_id FROM visits v WHERE v.card_uid = c.card_uid")
        other, *cards = self.bar.cards
        for card in cards:
            passed = dice.randrange(20, 400)
            opened = passed + dice.choice([-1, 50, 200, 900])
            # Before the hand-over the visit had another card. Filling its pending row overwrites that card.
            rows = [(card, passed - dice.randrange(2, 20), "pending_sync"), (other, opened, "pending_sync"),
                    (card, opened, "synced")] + [(card, opened, "pending_sync")] * (opened > 900)
            row = dict(zip(("row_card", "authorised", "status"), dice.choice(rows)))
            self.bar.sql(HAND_OVER, {"card": card, "other": other, "passed": passed, "opened": opened, **row})
        probes = self.bar.sql("SELECT card, now() - nullif(s, 525) * interval '1 s'"
                              " FROM unnest(%s) card, generate_series(0, 525, 7) s ORDER BY 1, 2", (cards,))
        uids, times = (list(column) for column in zip(*probes))
        for rules, order in ORDERS.items():
            found = sorted(self.ask(rules, "facts", [], uids, [], times))
            plain = self.bar.sql(PLAIN_VISITS.format(order), (uids, times))
            self.assertEqual([probe for probe, a, b in zip(probes, found, plain, strict=True) if a[-1] != b[0]], [])
            self.assertCountEqual(self.ask(rules, "visit times", uids, times), self.bar.sql(PLAIN_TIMES, (uids, times)))

    def test_a_late_or_undated_pour_meets_the_bookings_of_earlier_visits(self) -> None:
        [(booking, visit, booked_at, now)] = self.bar.sql(
            "SELECT p.pour_id, v.visit_id, p.poured_at, now() FROM pours p JOIN visits v USING (card_uid)"
            " WHERE p.is_manual_reconcile AND v.status = 'active' LIMIT 1")
        for since, is_found in ((None, True), (booked_at, True), (now, False)):
            found = [row[0] for row in self.ask("bar_0004", "open pours", [visit], [since])]
            self.assertEqual(booking in found, is_found, since)

    def test_fill_sorts_its_parameters_once(self) -> None:
        self.begin()
        for card in self.bar.cards:
            self.bar.sql(AUTHORISE, (card,))
        self.bar.sql("SET LOCAL plan_cache_mode = force_generic_plan;" + "".join(
            f"SET LOCAL enable_{node} = off;" for node in ("seqscan", "hashjoin", "mergejoin", "material")))
        for rules in ("bar_0004", "bar_0009"):
            self.bar.sql(f"PREPARE {rules} AS {section(rules, 'fill')}")
            plan = self.bar.sql(f"EXPLAIN ANALYZE EXECUTE {rules} ({', '.join(['NULL'] * 13)})")
            self.assertIn("loops=1)", next(line for (line,) in plan if "WindowAgg" in line))

    def test_a_spelling_names_one_card_or_none(self) -> None:
        self.begin()
        self.bar.sql("INSERT INTO cards (card_uid, status) SELECT unnest(%s), 'active'",
                     ([" 8C:5e%Ж_I", "8c5e0i", "AA BB", "aa-bb"],))
        for others in (0, 18, 19):  # more than 20 are compared without patterns
            spellings = ["8c5ei", "aabb", *(uuid.uuid4().hex for _ in range(others))]
            self.assertEqual(self.ask("bar_0001", "spellings", spellings), [("8c5ei", " 8C:5e%Ж_I")])

    def test_own_rules_may_name_indexes_and_give_open_pours_one_parameter(self) -> None:
        path = pathlib.Path(self.cluster.directory, "mine.sql")
        open_pours = section("bar_0004", "open pours").replace("$2", "NULL")
        for line, note in (("guests (last_name, balance)", "find_guests_by_last_name_balance ON guests"),
                           (f"guests ({'balance, ' * 6}last_name)", f"find_guests_by{'_balance' * 6}_ ON guests"),
                           ("guests", "must have the form"), ("guests (balance); SELECT (1)", "must have the form"),
                           ("guests (nickname)", "nickname")):
            path.write_text("-- Rules: mine\n-- Based On: bar_0016\n-- tapline: open pours\n"
                            f"-- Index: {line}\n{open_pours}", encoding="utf-8")
            done = self.bar.command("rules", "check", str(path), "--card", self.bar.cards[0], "--tap", "1")
            self.assertEqual(done.returncode, 0, done.stdout)
            self.assertIn(note, done.stdout)


if __name__ == "__main__":
    unittest.main()
