"""Nothing that tests/releases/interface.txt lists has disappeared."""
# ctest: quick busy

import pathlib
import re
import subprocess
import tempfile
import unittest

from lab.interface import find_flags, find_in_sources, find_names, find_settings, lost_keys, missing, read_record
from lab.programs import ROOT
from lab.tour import Tour

RECORD = read_record()


class Declared(unittest.TestCase):
    def test_every_command_has_its_flags(self):
        self.assertEqual(missing(RECORD, "flags", find_flags()), [])

    def test_the_scripts_of_the_continuous_copy_have_their_commands_and_flags(self):
        found = {}
        for name in ("restore", "tapline-copy"):
            usage = subprocess.check_output([f"{ROOT}/systemd/copy/{name}", "--help"], text=True)
            found[f"script {name}"] = set(re.findall(r"--[\w-]+", usage) + re.findall(rf"(?m)^{name} (\w+)", usage))
        self.assertEqual(missing(RECORD, "script", found), [])

    def test_packages_and_units_keep_their_names(self):
        rules = pathlib.Path(ROOT, "cmake/packages/cpack.cmake").read_text(encoding="utf-8")
        found = {"packages for Debian": set(re.findall(r"CPACK_DEBIAN_\w+_PACKAGE_NAME ([\w-]+)", rules)),
                 "units of systemd": {file.name for file in pathlib.Path(ROOT, "systemd").iterdir()}}
        self.assertEqual(missing(RECORD, "packages", found) + missing(RECORD, "units", found), [])

    def test_every_setting_is_read(self):
        with tempfile.TemporaryDirectory() as directory:
            self.assertEqual(missing(RECORD, "settings", find_settings(directory)), [])

    def test_the_sources_name_every_variable_and_every_member_that_the_tour_does_not_reach(self):
        self.assertEqual(missing(RECORD, "names", dict.fromkeys(RECORD, find_names())), [])

    def test_each_program_has_its_json_keys_and_each_error_its_exit_code(self):
        found = find_in_sources()
        self.assertEqual(lost_keys(RECORD, found) + missing(RECORD, "errors", found), [])

    def test_a_json_key_may_move_within_its_program_but_not_leave_it(self):
        def keys_with(path):
            with tempfile.TemporaryDirectory() as root:
                file = pathlib.Path(root, path)
                file.parent.mkdir(parents=True)
                file.write_text('Json result{{"outcome", 1}};')
                return find_in_sources(root)

        record = keys_with("central/cli/deploy.cpp")
        self.assertEqual(lost_keys(record, keys_with("central/ops/runner.cpp")), [])
        self.assertEqual(lost_keys(record, keys_with("common/result.hpp")), [])
        self.assertEqual(lost_keys(record, keys_with("agent/deploy.cpp")), ["keys central: outcome"])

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
