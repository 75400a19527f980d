"""Nothing that tests/releases/interface.txt lists has disappeared."""
# ctest: quick busy

import tempfile
import unittest

from lab.interface import find_flags, find_in_sources, find_names, find_settings, missing, read_record
from lab.tour import Tour

RECORD = read_record()


class Declared(unittest.TestCase):
    def test_every_command_has_its_flags(self):
        self.assertEqual(missing(RECORD, "flags", find_flags()), [])

    def test_every_setting_is_read(self):
        with tempfile.TemporaryDirectory() as directory:
            self.assertEqual(missing(RECORD, "settings", find_settings(directory)), [])

    def test_the_sources_name_every_variable_and_every_member_that_the_tour_does_not_reach(self):
        self.assertEqual(missing(RECORD, "names", dict.fromkeys(RECORD, find_names())), [])

    def test_each_file_has_its_json_keys_and_each_error_its_exit_code(self):
        found = find_in_sources()
        self.assertEqual(missing(RECORD, "keys", found) + missing(RECORD, "errors", found), [])

    def test_a_lost_word_or_subject_is_reported(self):
        record = {"flags a": {"-x", "-y"}, "flags b": set(), "flags c": {"-x"}}
        found = {"flags a": {"-x"}, "flags c": {"-x", "-z"}}
        self.assertEqual(missing(record, "flags", found), ["flags a: -y", "flags b: "])


class Running(Tour):
    maxDiff = None

    def test_exit_codes_json_members_and_routes_are_still_there(self):
        found = self.take_tour()
        self.assertEqual([line for kind in ("exits", "json", "routes") for line in missing(RECORD, kind, found)], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
