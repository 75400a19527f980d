"""The invented chain of ./demo --live: its bars, beers and guests, and two weeks of their trade. It does no I/O."""

import random
import uuid
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import NamedTuple
from zoneinfo import ZoneInfo

DAYS = 14
KEG_ML = 50_000
# Central is unsure of an old pour's time by a few minutes, so no pour may be that close to a change of keg.
KEG_CHANGE = timedelta(minutes=10)
GLASSES = {"half": 284, "tulip": 400, "pint": 568}
POURS_PER_TAP_HOUR = (3.5, 4, 4.5, 5.5, 8, 9, 4)  # Monday to Sunday
ZONES = ("Europe/Berlin", "Europe/London", "Europe/Helsinki", "Asia/Tbilisi", "Asia/Kolkata", "Asia/Bangkok",
         "Asia/Tokyo", "Australia/Sydney", "Pacific/Auckland", "Pacific/Honolulu", "America/Los_Angeles",
         "America/Chicago", "America/New_York", "America/Sao_Paulo", "Atlantic/Azores")
FIRST_NAMES = "Ada Ben Clara David Elena Felix Greta Hugo Ines Jonas Kira Luca Mia Noah Olga Paul".split()
LAST_NAMES = "Adler Berg Costa Dahl Evans Fischer Garcia Horvat Ito Jensen Klein Lind Moreau Novak Okafor Rossi".split()

# The hours at which each bar opens and closes; 28 is 04:00 on the next morning.
BARS = {"Old Town": (16, 25), "Harbour": (12, 24), "Cellar Club": (18, 28)}


class Tap(NamedTuple):
    number: int
    device: str
    bar: str
    beer: str
    cents_per_litre: int
    left_ml: int  # when the demo starts


TAPS = (
    Tap(1, "town-1", "Old Town", "Pilsner", 900, 41_000),
    Tap(2, "town-2", "Old Town", "Pale Ale", 1100, 1_200),  # low even at the pace of a quiet Monday
    Tap(3, "town-3", "Old Town", "Dry Stout", 1200, 33_000),
    Tap(4, "town-4", "Old Town", "Wheat Beer", 1000, 46_000),
    Tap(5, "harbour-1", "Harbour", "Helles", 900, 37_000),
    Tap(6, "harbour-2", "Harbour", "Amber Ale", 1100, 29_000),
    Tap(7, "harbour-3", "Harbour", "Cider", 1000, 44_000),
    Tap(8, "club-1", "Cellar Club", "Lager", 1100, 39_000),
    Tap(9, "club-2", "Cellar Club", "IPA", 1400, 31_000),
)
OFFLINE_TAP = TAPS[-1]
OFFLINE_FOR = timedelta(minutes=40)


class Pour(NamedTuple):
    id: str
    tap: Tap
    at: datetime
    card: str
    glass: str
    volume_ml: int

    @property
    def amount_cents(self) -> int:
        return (self.volume_ml * self.tap.cents_per_litre + 500) // 1000


@dataclass
class Keg:
    id: str
    tapped_at: datetime
    volume_ml: int  # when it was tapped


def evening_zone(now: datetime) -> ZoneInfo:
    """The chain is wherever it is about nine in the evening, so its bars are open whenever the demo starts."""
    return min(map(ZoneInfo, ZONES), key=lambda zone: abs(now.astimezone(zone).hour - 21))


class History:
    def __init__(self, seed: int, now: datetime) -> None:
        self.random = random.Random(seed)
        self.now = now
        self.zone = evening_zone(now)
        self.start = now - timedelta(days=DAYS + 1)
        names = [(first, last) for first in FIRST_NAMES for last in LAST_NAMES]
        cards = [f"04{number:06X}" for number in self.random.sample(range(1 << 24), len(names))]
        cards[-1] = "A1B2C3D4"  # docs/guides/demo.md pours with it
        self.guests = dict(zip(cards, names))
        self.lost_card, *self.cards = cards
        self.disputed = self.pour(TAPS[0], now - timedelta(minutes=25))._replace(id="5f0a41", volume_ml=4_800)
        incidents = [
            self.disputed,
            self.pour(TAPS[4], now - timedelta(minutes=50))._replace(card=self.lost_card),
            self.pour(TAPS[7], now - timedelta(minutes=35))._replace(card="8C5EFC0C"),  # nobody has this card
            # Chance alone sometimes leaves the offline tap without waiting pours.
            self.pour(OFFLINE_TAP, now - OFFLINE_FOR / 2),
            self.pour(OFFLINE_TAP, now - OFFLINE_FOR / 4),
        ]
        self.pours: dict[Tap, list[Pour]] = {}
        self.kegs: dict[Tap, list[Keg]] = {}
        for tap in TAPS:
            self.fill_kegs(tap, self.trade(tap) + [pour for pour in incidents if pour.tap == tap], incidents)

    def new_id(self) -> str:
        return str(uuid.UUID(int=self.random.getrandbits(128), version=4))

    def pour(self, tap: Tap, at: datetime) -> Pour:
        glass = self.random.choice(list(GLASSES))
        volume_ml = GLASSES[glass] + self.random.randint(-25, 10)
        return Pour(self.new_id(), tap, at, self.random.choice(self.cards), glass, volume_ml)

    def trade(self, tap: Tap) -> list[Pour]:
        opens, closes = BARS[tap.bar]
        today = self.now.astimezone(self.zone).replace(hour=0, minute=0, second=0, microsecond=0)
        times = []
        for day in (today - timedelta(days=back) for back in range(DAYS + 1)):
            count = POURS_PER_TAP_HOUR[day.weekday()] * (closes - opens) * self.random.uniform(0.7, 1.2)
            times += [day + timedelta(hours=self.random.triangular(opens, closes, closes - 4))
                      for _ in range(int(count))]
        return [self.pour(tap, at.astimezone(timezone.utc)) for at in times if at < self.now]

    def fill_kegs(self, tap: Tap, pours: list[Pour], incidents: list[Pour]) -> None:
        """Works backwards from what is left today. Each earlier keg was taken off with a little beer in it."""
        kegs = [Keg(self.new_id(), self.start, tap.left_ml)]
        kept: list[Pour] = []
        for pour in sorted(pours, key=lambda pour: pour.at, reverse=True):
            if kegs[-1].volume_ml + pour.volume_ml > KEG_ML and pour not in incidents:
                if kept[-1].at - pour.at < KEG_CHANGE:
                    continue
                kegs[-1].tapped_at = kept[-1].at - KEG_CHANGE / 2
                kegs[-1].volume_ml = max(kegs[-1].volume_ml, KEG_ML)
                kegs.append(Keg(self.new_id(), self.start, 100))
            kegs[-1].volume_ml += pour.volume_ml
            kept.append(pour)
        self.pours[tap], self.kegs[tap] = kept[::-1], kegs[::-1]
