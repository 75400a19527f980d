"""What the lifecycle campaign's database must hold, computed without tapline's code or tables."""

import uuid
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from .life_bar import Server

GUESTS = 4
OPENING_CENTS = 5_000_000
BEERS = ("Pils", "Stout")


def key(kind: int, number: int) -> str:
    return str(uuid.UUID(int=kind << 32 | number, version=4))


@dataclass
class Pour:
    guest: int
    keg: str
    cents_per_ml: int
    volume_ml: int
    values: dict[str, object]
    is_refunded: bool = False
    may_be_lost: bool = False  # its only card was taken away, and then a backup without it was restored

    @property
    def charged_ml(self) -> int:
        return 0 if self.is_refunded else self.volume_ml

    @property
    def cents(self) -> int:
        return self.charged_ml * self.cents_per_ml

    def is_charged_as(self, charge: dict[str, Any]) -> bool:
        """Takes a candidate of a waiting pour, or a row of the table."""
        amount = charge.get("amount", charge.get("amount_charged"))
        return (charge["guest_id"], charge["keg_id"], round(float(amount) * 100)) == (
            key(1, self.guest), self.keg, self.volume_ml * self.cents_per_ml)


@dataclass
class Model:
    server: Server
    pours: dict[str, Pour] = field(default_factory=dict)
    topped_up_cents: dict[int, int] = field(default_factory=lambda: dict.fromkeys(range(GUESTS), OPENING_CENTS))
    cards: dict[str, int] = field(default_factory=dict)
    cents_per_ml: list[int] = field(default_factory=lambda: [1, 2])  # by beer
    on_tap: dict[int, tuple[str, int]] = field(default_factory=dict)  # the keg and its beer
    # Each can be repeated, as staff do after a restore.
    backend_writes: list[str] = field(default_factory=list)

    @property
    def charges(self) -> bool:
        return self.server.kind != "recording"

    @property
    def table(self) -> str:
        return "pours" if self.charges else "pour_log"

    def write(self, statement: str) -> None:
        if self.charges:
            self.backend_writes.append(statement)
            self.server.cluster.rows(statement)

    def open_bar(self) -> None:
        for beer, name in enumerate(BEERS):
            self.write("INSERT INTO beverages (beverage_id, name, sell_price_per_liter) VALUES"
                       f" ('{key(0, beer)}', '{name}', {self.cents_per_ml[beer] * 10}) ON CONFLICT DO NOTHING")
        for guest in range(GUESTS):
            self.write("INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document,"
                       f" balance, is_active) VALUES ('{key(1, guest)}', 'Guest', '{guest}', '+{guest}', '1990-01-01',"
                       f" '{guest}', {OPENING_CENTS // 100}, true) ON CONFLICT DO NOTHING")
            self.give_card(guest)

    def give_card(self, guest: int) -> None:
        card = f"04a2b6{len(self.cards):02x}"
        self.cards[card] = guest
        self.write(f"INSERT INTO cards (card_uid, guest_id, status) VALUES ('{card}', '{key(1, guest)}', 'active')"
                   " ON CONFLICT DO NOTHING")
        if self.server.has_visits:
            self.write("INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at) VALUES"
                       f" ('{key(4, len(self.cards))}', '{key(1, guest)}', '{card}', 'active', '2026-01-01')"
                       " ON CONFLICT DO NOTHING")

    def hand_card_over(self, card: str, guest: int) -> None:
        self.cards[card] = guest
        self.update_holders_and_prices()

    def set_price(self, beer: int, cents_per_ml: int) -> None:
        self.cents_per_ml[beer] = cents_per_ml
        self.update_holders_and_prices()

    def update_holders_and_prices(self) -> None:
        for card, guest in self.cards.items():
            self.server.cluster.rows("UPDATE cards SET guest_id = %s WHERE card_uid = %s AND guest_id <> %s",
                                     (key(1, guest), card, key(1, guest)))
        for beer, cents in enumerate(self.cents_per_ml):
            self.server.cluster.rows("UPDATE beverages SET sell_price_per_liter = %s WHERE beverage_id = %s"
                                     " AND sell_price_per_liter <> %s", (cents * 10, key(0, beer), cents * 10))

    def enter_again(self) -> None:
        """What staff do after a restore."""
        if self.charges:
            for statement in self.backend_writes:
                self.server.cluster.rows(statement)
            self.update_holders_and_prices()

    def record(self, pour_id: str, card: str, tap: int, volume_ml: int, values: dict[str, object]) -> None:
        keg, beer = self.on_tap[tap]
        self.pours[pour_id] = Pour(self.cards[card], keg, self.cents_per_ml[beer], volume_ml, values)

    def put_keg_on(self, tap: int, beer: int) -> None:
        keg = key(2, len(self.backend_writes))
        self.on_tap[tap] = keg, beer
        self.write("WITH keg AS (INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml,"
                   f" purchase_price, status, tapped_at) VALUES ('{keg}', '{key(0, beer)}', 9000000, 9000000, 80,"
                   " 'in_use', now()) ON CONFLICT DO NOTHING RETURNING keg_id)"
                   f" INSERT INTO taps (tap_id, keg_id, display_name, status) SELECT {tap}, keg_id, 'Tap {tap}',"
                   " 'active' FROM keg ON CONFLICT (tap_id) DO UPDATE SET keg_id = excluded.keg_id")

    def top_up(self, guest: int, cents: int) -> None:
        self.topped_up_cents[guest] += cents
        self.write("WITH paid AS (INSERT INTO transactions (transaction_id, guest_id, amount, type) VALUES"
                   f" ('{key(3, len(self.backend_writes))}', '{key(1, guest)}', {cents} / 100.0, 'top-up')"
                   " ON CONFLICT DO NOTHING RETURNING guest_id, amount) UPDATE guests g"
                   " SET balance = balance + paid.amount FROM paid WHERE g.guest_id = paid.guest_id")

    def stored_pours(self) -> list[dict[str, object]]:
        return [row for row, in self.server.cluster.rows(f"SELECT to_jsonb(p) FROM {self.table} p")]

    def differences(self, waiting: set[str], columns: set[str]) -> list[str]:
        """`waiting` are the pours on Pis that are off, and `columns` the added ones that are deployed."""
        rows = self.stored_pours()
        stored = {str(row["client_tx_id"]): row for row in rows}
        found = ["a pour is there twice"] * (len(rows) != len(stored))
        found += [f"nobody poured {pour_id}" for pour_id in stored.keys() - self.pours.keys()]
        cents = dict(self.topped_up_cents)
        poured_ml: Counter[str] = Counter()
        for pour_id, pour in self.pours.items():
            if pour_id not in stored:
                found += [f"{pour_id} is missing"] * (pour_id not in waiting and not pour.may_be_lost)
                continue
            pour.may_be_lost = False
            cents[pour.guest] -= pour.cents
            poured_ml[pour.keg] += pour.charged_ml
            if self.charges and not pour.is_refunded and not pour.is_charged_as(stored[pour_id]):
                found.append(f"{pour} is charged as {stored[pour_id]}")
            expected = {"volume_ml": pour.charged_ml, **{name: pour.values.get(name) for name in columns}}
            found += [f"{pour_id} has {name} = {stored[pour_id].get(name)!r} instead of {value!r}"
                      for name, value in expected.items() if stored[pour_id].get(name) != value]
        if self.charges:
            balances = dict(self.server.cluster.rows("SELECT first_name::int, (balance * 100)::bigint FROM guests"))
            drawn_ml = Counter(dict(self.server.cluster.rows(
                "SELECT keg_id::text, initial_volume_ml - current_volume_ml FROM kegs")))
            found += [f"the kegs lack {drawn_ml} ml instead of {poured_ml}"] * (drawn_ml != poured_ml)
            found += [f"the balances are {balances} instead of {cents}"] * (balances != cents)
        return found

    def table_differences(self, expected: dict[str, int]) -> list[str]:
        """Takes the number of rows of each table that deployed revisions have created."""
        rows = self.server.cluster.rows
        found = {name: self.server.cluster.one(f"SELECT count(*) FROM {name}")
                 for name, in rows("SELECT tablename FROM pg_tables WHERE tablename ~ '^notes_'")}
        return [f"the tables have {found} rows instead of {expected}"] * (found != expected)
