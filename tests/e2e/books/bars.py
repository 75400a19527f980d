"""The `bars` commands, and whether a bar is open."""

import unittest

from lab.chain import furnish
from lab.change_case import ChangeCase
from lab.old_release import needs_old_release, old_program
from lab.programs import must

# In 2027, Berlin's clocks change at 01:00 UTC on the Sundays 28 March and 31 October.
OPEN_AT_UTC = {
    "Europe/Berlin": ("sat 17:00-02:30; sun 22:00-04:00", {
        "01-09 15:59": False, "01-09 16:00": True, "01-10 01:29": True, "01-10 01:30": False,
        "07-10 14:59": False, "07-10 15:00": True, "07-11 00:29": True, "07-11 00:30": False,
        "01-11 02:59": True, "01-11 03:00": False, "01-12 02:59": False,
        "03-28 01:29": True, "03-28 01:30": False, "03-28 19:59": False, "03-28 20:00": True,
        "10-31 00:45": True, "10-31 01:29": True, "10-31 01:30": False, "10-31 20:59": False, "10-31 21:00": True}),
    # Monday morning there is still Sunday in UTC.
    "Pacific/Auckland": ("mon 08:00-10:00", {"01-10 18:59": False, "01-10 19:00": True, "01-11 08:30": False}),
    # The clocks change at midnight there.
    "America/Santiago": ("daily 00:00-24:00",
                         {f"{day} 0{hour}:30": True for day in ("04-04", "09-05") for hour in range(6)}),
}


class Bars(ChangeCase):
    STAGE = {"taps": 0, "guests": 0}

    def setUp(self):
        super().setUp()
        self.sql = self.stage.cluster.rows
        furnish(self.stage.cluster, 2)

    def members(self):
        return {bar["name"]: (bar["devices"], bar["taps"]) for bar in self.good("bars", "list")["bars"]}

    def test_devices_and_their_taps_are_in_one_bar_and_bad_input_changes_nothing(self):
        self.sql("INSERT INTO tapline.controller_tap (controller, tap_id) VALUES ('pi-1', 1), ('pi-1', 3), ('pi-2', 2)")
        self.good("bars", "set", "Ёрш", "--time-zone", "europe/berlin", "--device", "pi-1")
        self.good("bars", "set", "Ёрш", "--hours", "daily 00:00-24:00")
        self.assertEqual(self.good("bars", "rename", "Ёрш", "Joe's")["bar"], {
            "name": "Joe's", "time_zone": "Europe/Berlin", "hours": "mon-sun 00:00-24:00", "open_now": True,
            "day_starts": "00:00", "devices": ["pi-1"], "taps": [1, 3]})
        self.good("devices", "bar", "Hafen", "pi-2")
        self.good("bars", "remove", "Old Town")
        for kind, *words in (("bad_bar_name", "set", " "), ("bad_bar_name", "rename", "Hafen", "x" * 101),
                             ("bad_time_zone", "set", "New", "--time-zone", "CET"),
                             ("bad_time_zone", "set", "New", "--time-zone", "Etc/GMT+1"),
                             ("bad_opening_hours", "set", "Joe's", "--hours", "evenings"),
                             ("time_zone_needed", "set", "New", "--hours", "closed"),
                             ("time_zone_needed", "set", "Joe's", "--time-zone", "none"),
                             ("unknown_controller", "set", "New", "--device", "pi-1", "pi-9"),
                             ("unknown_bar", "remove", "New"), ("bar_exists", "rename", "Hafen", "Joe's"),
                             ("bar_has_devices", "remove", "Hafen")):
            self.assertEqual(self.verb("bars", *words)[1]["error"]["kind"], kind, words)
        self.assertEqual(self.members(), {"Hafen": (["pi-2"], [2]), "Joe's": (["pi-1"], [1, 3])})
        self.good("devices", "revoke", "pi-2", "--reason", "sold")
        self.good("bars", "remove", "Hafen")
        self.good("devices", "bar", "", "pi-1")
        self.assertEqual(self.members(), {"Joe's": ([], [])})

    def test_hours_pass_midnight_and_the_end_of_the_week_and_follow_summer_time(self):
        def is_open(time):
            return self.sql("SELECT tapline.bar_is_open('Old Town', %s)", (f"2027-{time}+00",))[0][0]

        self.assertIsNone(is_open("01-01 12:00"))
        for zone, (hours, expected) in OPEN_AT_UTC.items():
            self.good("bars", "set", "Old Town", "--time-zone", zone, "--hours", hours)
            self.assertEqual({time: is_open(time) for time in expected}, expected, zone)
        self.sql("UPDATE tapline.bar SET time_zone = 'Europe/Renamed'")
        self.assertIsNone(is_open("01-01 12:00"))
        closed = self.good("bars", "set", "Old Town", "--time-zone", "UTC", "--hours", "closed")["bar"]
        self.assertEqual((closed["hours"], closed["open_now"]), ("closed", False))

    def test_labels_become_records_and_a_downgrade_refuses_to_lose_hours(self):
        self.good("bars", "set", "Old Town", "--time-zone", "UTC", "--hours", "closed")
        self.assertIn("opening hours", str(self.verb("downgrade", "t0014_periods")[1]["error"]))
        self.good("upgrade")  # The later revisions are already undone.
        self.good("bars", "set", "Old Town", "--hours", "none", "--time-zone", "none")
        self.good("downgrade", "t0014_periods")
        self.refused("behind_head", "bars", "list")
        self.sql("UPDATE tapline.controller SET bar = 'Hafen' WHERE name = 'pi-2'")
        self.good("upgrade")
        self.assertEqual(self.members(), {"Hafen": (["pi-2"], []), "Old Town": (["pi-1"], [])})

    @needs_old_release
    def test_an_older_central_still_assigns_devices_to_a_new_bar(self):
        must(old_program("tapline-central"), ["devices", "bar", "Hafen", "pi-2"],
             env={"DATABASE_URL": self.stage.database_url})
        self.assertEqual(self.members()["Hafen"], (["pi-2"], []))


if __name__ == "__main__":
    unittest.main(verbosity=2)
