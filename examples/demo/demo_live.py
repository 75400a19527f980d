"""./demo --live: a small chain that keeps running. This script plays the taps' program and the bars' staff."""

import json
import secrets
import shlex
import sqlite3
import textwrap
import time
from collections import Counter
from contextlib import closing
from datetime import datetime, timezone
from typing import NoReturn

import psycopg2

from demo_history import BARS, DAYS, KEG_ML, OFFLINE_FOR, OFFLINE_TAP, TAPS, History, Pour, Tap
from demo_site import COMMIT, DEPLOY, Site
from lab.programs import Agent, Finished, adopt
from lab.waiting import free_port, wait_until

LOGIN = "demo"
POUR_EVERY_S = 20
POUR_DURATION_S = 8

ADD_GUEST = """
INSERT INTO guests (guest_id, first_name, last_name, phone_number, date_of_birth, id_document, balance, is_active)
VALUES (%(id)s, %(first)s, %(last)s, %(card)s, '1990-01-01', %(card)s, %(cents)s / 100.0, true);
INSERT INTO cards (card_uid, guest_id, status) VALUES (%(card)s, %(id)s, %(status)s)
"""
ADD_TAP = """
INSERT INTO beverages (beverage_id, name, sell_price_per_liter)
VALUES (gen_random_uuid(), %(beer)s, %(cents_per_litre)s / 100.0);
INSERT INTO taps (tap_id, display_name, status) VALUES (%(number)s, 'Tap ' || %(number)s, 'active')
"""
CHANGE_KEG = """
UPDATE kegs SET finished_at = %(tapped_at)s WHERE keg_id = (SELECT keg_id FROM taps WHERE tap_id = %(number)s);
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status, tapped_at)
SELECT %(id)s, beverage_id, %(volume_ml)s, %(volume_ml)s, 120, 'in_use', %(tapped_at)s
FROM beverages WHERE name = %(beer)s;
UPDATE taps SET keg_id = %(id)s, status = 'active' WHERE tap_id = %(number)s
"""
TOP_UP = """
WITH paid AS (UPDATE guests SET balance = balance + 50 WHERE balance < 20 RETURNING guest_id)
INSERT INTO transactions (transaction_id, guest_id, amount, type)
SELECT gen_random_uuid(), guest_id, 50, 'top-up' FROM paid
"""
# Two weeks pass in a few seconds, so the times that PostgreSQL notes by its own clock are moved back.
BACKDATE_STOCK = """
UPDATE tapline.tap_keg_history SET changed_at = tapped_at, visible_at = tapped_at FROM kegs WHERE keg_id = new_keg_id;
UPDATE tapline.flag_watermark SET seen_before = %(start)s;
UPDATE tapline.balance_change SET began_at = %(start)s, changed_at = %(start)s
"""
BACKDATE_ARRIVALS = """
UPDATE tapline.receipt SET settled_at = least(settled_at, corrected_at + interval '9 seconds');
UPDATE tapline.quarantine SET created_at = least(created_at, corrected_at + interval '9 seconds');
UPDATE tapline.controller SET first_seen = %(start)s;
UPDATE tapline.controller SET last_seen = %(cut)s WHERE name = %(offline)s;
UPDATE tapline.journal SET reported_at = %(cut)s WHERE controller = %(offline)s;
UPDATE tapline.cursor SET updated_at = %(cut)s
WHERE journal_id IN (SELECT journal_id FROM tapline.journal WHERE controller = %(offline)s);
UPDATE tapline.journal_report SET reported_at = %(cut)s
WHERE journal_id IN (SELECT journal_id FROM tapline.journal WHERE controller = %(offline)s);
ANALYZE
"""


class LiveDemo:
    def __init__(self, site: Site, seed: int, port: int | None) -> None:
        self.site = site
        self.history = History(seed, datetime.now(timezone.utc))
        self.address = f"127.0.0.1:{port or free_port()}"
        self.password = secrets.token_hex(6)
        self.agents: dict[Tap, Agent] = {}
        self.no_glass = site.directory / "no-glass"
        self.columns: dict[Tap, list[str]] = {}
        self.keg_ready_at = dict.fromkeys(TAPS, 0.0)

    def run(self, as_json: bool) -> NoReturn:
        site = self.site
        site.start_central(f'[page]\nlisten = "{self.address}"\nzone = "{self.history.zone}"\ncache_s = 0\n')
        site.call("environment", "dev")
        site.call("people", "add", LOGIN, "--role", "approve", stdin=self.password + "\n")
        self.stock_bars()
        self.enrol_devices()
        self.replay_history()
        site.call("backup", "take")
        site.say("took and verified a backup")
        self.welcome(as_json)
        self.keep_pouring()

    def stock_bars(self) -> None:
        history = self.history
        spent_cents: Counter[str] = Counter()
        with closing(self.site.connect()) as connection, connection.cursor() as cursor:
            for tap in TAPS:
                cursor.execute(ADD_TAP, tap._asdict())
                cursor.executemany(CHANGE_KEG, [tap._asdict() | vars(keg) for keg in history.kegs[tap]])
                for pour in history.pours[tap]:
                    spent_cents[pour.card] += pour.amount_cents
            for card, (first, last) in history.guests.items():
                cursor.execute(ADD_GUEST, {"id": history.new_id(), "first": first, "last": last, "card": card,
                                           "cents": (spent_cents[card] // 5000 + 2) * 5000,
                                           "status": "lost" if card == history.lost_card else "active"})
            cursor.execute(BACKDATE_STOCK, {"start": history.start})

    def enrol_devices(self) -> None:
        site = self.site
        for tap in TAPS:
            open(site.journal(tap.device), "wb").close()
            adopt(site.journal(tap.device))
            self.agents[tap] = site.start_agent(tap.device, tap.number)
        for bar, (opens, closes) in BARS.items():
            hours = f"daily {opens}:00-{closes % 24 or 24:02}:00"
            site.call("bars", "set", bar, "--time-zone", str(self.history.zone), "--hours", hours,
                      "--device", *(tap.device for tap in TAPS if tap.bar == bar))
        wait_until(lambda: len(site.query("SELECT 1 FROM tapline.journal")) == len(TAPS), 60, "all agents report", 0.2)
        site.say(f"enrolled {len(TAPS)} taps in {len(BARS)} bars in {self.history.zone}, where it is evening")

    def replay_history(self) -> None:
        site, history = self.site, self.history
        cut = history.now - OFFLINE_FOR
        unsent = [pour for pour in history.pours[OFFLINE_TAP] if pour.at > cut]
        for tap in TAPS:
            self.write(tap, [pour for pour in history.pours[tap] if pour not in unsent])
        count = sum(map(len, history.pours.values())) - len(unsent)
        wait_until(lambda: site.arrived() == count, 300, f"{count} pours arrive", 0.3)
        site.say(f"the agents have sent {count} pours of the last {DAYS} days")
        (site.directory / f"{OFFLINE_TAP.device}.offline").touch()
        self.switch_agents()
        self.write(OFFLINE_TAP, unsent)
        site.query(BACKDATE_ARRIVALS, {"start": history.start, "cut": cut, "offline": OFFLINE_TAP.device})

    def read_columns(self, tap: Tap) -> list[str]:
        with closing(sqlite3.connect(self.site.journal(tap.device))) as journal:
            return [name for name, in journal.execute("SELECT name FROM pragma_table_info('pours')")]

    def write(self, tap: Tap, pours: list[Pour]) -> None:
        """Like a tap's program that is updated with its journal, this records the glass once it has a column."""
        self.columns[tap] = self.read_columns(tap)
        unused = {"glass"} if self.no_glass.exists() else set()
        with closing(sqlite3.connect(self.site.journal(tap.device), timeout=30)) as journal, journal:
            for pour in pours:
                row = {"client_tx_id": pour.id, "short_id": pour.id[:6].upper(), "card_uid": pour.card,
                       "tap_id": tap.number, "duration_ms": POUR_DURATION_S * 1000, "volume_ml": pour.volume_ml,
                       "price_cents": pour.amount_cents, "price_per_ml_at_pour": tap.cents_per_litre / 1000,
                       "recorded_at": f"{pour.at:%Y-%m-%dT%H:%M:%S}.000Z", "glass": pour.glass}
                names = [name for name in row if name in self.columns[tap] and name not in unused]
                journal.execute(f"INSERT INTO pours ({', '.join(names)}) VALUES (:{', :'.join(names)})", row)

    def suggestions(self) -> dict[str, list[str]]:
        disputed = self.history.disputed
        return {
            "In another terminal, look around": [
                f". {shlex.quote(str(self.site.env_file))}",
                "tapline-central status",
                "tapline-central takings --by week"],
            "Ask a tap's agent, as a technician does on the Pi": [
                f"tapline-agent status --config taps/{TAPS[0].device}.toml",
                f"tapline-agent journal tail taps/{TAPS[0].device}.db"],
            f"Refund {disputed.volume_ml / 1000} litres of foam (or on the page: Pours, card {disputed.card})": [
                f"tapline-central pours show {disputed.id}",
                f"tapline-central pours void {disputed.id} --reason 'the meter counted foam'"],
            "Bring the offline tap back; its pours arrive, and the rollout below can finish": [
                f"rm {OFFLINE_TAP.device}.offline"],
            "Ship a column to PostgreSQL and to the taps, while they pour": [
                "tapline-central revision --dir migrations --add-column glass:text",
                COMMIT,
                DEPLOY,
                "psql \"$DATABASE_URL\" -c 'SELECT glass, count(*) FROM pours GROUP BY glass'"],
        }

    def welcome(self, as_json: bool) -> None:
        page = f"http://{self.address}"
        if as_json:
            commands = [command for group in self.suggestions().values() for command in group]
            print(json.dumps({"page": page, "login": LOGIN, "password": self.password,
                              "directory": str(self.site.directory), "commands": commands}), flush=True)
            return
        for title, commands in self.suggestions().items():
            print(f"\n{title}:\n" + textwrap.indent("\n".join(commands), "  "))
        print(f"\nThe page is at {page}  (name: {LOGIN}, password: {self.password})\nCtrl-C ends the demo.", flush=True)

    def switch_agents(self) -> None:
        for tap, agent in self.agents.items():
            offline = (self.site.directory / f"{tap.device}.offline").exists()
            if offline and agent.running:
                agent.stop()
                self.site.say(f"{tap.device} is offline, and its tap keeps pouring")
            elif not offline and not agent.running:
                agent.start()
                self.site.say(f"started the agent of {tap.device}")

    def serve_guest(self, tap: Tap) -> None:
        now = datetime.now(timezone.utc)
        pour = self.history.pour(tap, now)
        self.site.query(TOP_UP)
        if self.site.query("SELECT 1 FROM taps WHERE tap_id = %s AND status = 'empty'", [tap.number]):
            self.site.query(CHANGE_KEG, tap._asdict() | {"id": pour.id, "tapped_at": now, "volume_ml": KEG_ML})
            # A pour that ended sooner would have begun on the old keg, or during the change.
            self.keg_ready_at[tap] = time.monotonic() + POUR_DURATION_S + 2
        elif time.monotonic() >= self.keg_ready_at[tap]:
            self.write(tap, [pour])

    def keep_pouring(self) -> NoReturn:
        next_guest = time.monotonic()
        rush_s = dict.fromkeys(TAPS, 0)
        while self.site.central.running:
            self.switch_agents()
            try:
                # A migrated tap is busy for a while, so that nobody waits for the next stage or the new values.
                for tap in TAPS:
                    rush_s[tap] = 41 if self.read_columns(tap) != self.columns[tap] else max(0, rush_s[tap] - 1)
                    # Before it drops a column, a device wants to see many pours without a value.
                    if rush_s[tap] % 5 == 1 or (self.no_glass.exists() and "glass" in self.columns[tap]):
                        self.serve_guest(tap)
                if time.monotonic() >= next_guest:
                    next_guest = time.monotonic() + POUR_EVERY_S
                    self.serve_guest(self.history.random.choice(TAPS))
            except (sqlite3.Error, psycopg2.Error) as error:  # the user may be restoring or migrating either database
                self.site.say(f"a guest wasn't served: {error}")
            time.sleep(1)
        raise Finished("central has ended")
