"""`doctor` names what another script planted (plant_faults.py), by its id, and nothing else."""

import json
import os
import shlex
import subprocess
import sys
import unittest

from lab import run_command, sql
from lab.doctor_case import PLANTER, DoctorCase, faults
from planting.expected import HANGS, NAMED, ROOTS_BUSINESS


class PlantedFaults(DoctorCase):
    def find(self, name):
        """What the planter says, what was named, and the ids of all checks."""
        said = self.plant(name)
        options = ["--central", said["central"]] if "central" in said else []
        checks = self.doctor(*options, journal=said.get("journal"))
        found = faults(checks.values())
        self.assertEqual(set(found), NAMED[name], json.dumps(found, indent=1))
        for check in found.values():
            self.assertNotEqual(check["what_to_do"], "", check)
            self.assertNotEqual(check["measured"], "", check)
        return said, found, list(checks)

    def test_the_planter_and_this_list_know_the_same_faults(self):
        done = subprocess.run([sys.executable, PLANTER, "--list"], stdout=subprocess.PIPE, text=True, check=True)
        self.assertEqual(set(done.stdout.split()), set(NAMED) | HANGS)
        self.assertGreaterEqual(len([ids for ids in NAMED.values() if ids]), 20)

    def test_a_suggested_command_quotes_its_path_for_the_shell(self):
        for name, check in (("dropped_trigger", "schema_drift"), ("marked_by_another", "foreign_status"),
                            ("damaged_page", "journal_integrity"), ("readable_key", "identity_mode")):
            with self.subTest(name):
                self.fresh()
                self.plant(name)
                journal, state = os.path.join(self.home, "tap $1.db"), self.state + " of tap"
                os.rename(self.journal, journal)
                os.rename(self.state, state)
                self.state = state
                path = os.path.join(state, "identity.pem") if name == "readable_key" else journal
                self.assertIn(shlex.quote(path), self.doctor(journal=journal)[check]["what_to_do"])

    def test_doctor_and_adoption_name_a_clause_that_skips_pours(self):
        sql(self.journal, "ALTER TABLE pours ADD glass NOT NULL ON CONFLICT IGNORE DEFAULT 'pint'")
        self.assertIn("ON CONFLICT IGNORE", self.named()["silent_drops"]["measured"])
        self.assertIn("ON CONFLICT IGNORE", run_command("tapline-agent", ["journal", "adopt", self.journal]).stderr)

    def test_each_planted_fault_is_named_and_nothing_else_is(self):
        ids = None
        for name in NAMED:
            if name in HANGS or (name in ROOTS_BUSINESS and not self.may_mount):
                continue
            with self.subTest(name):
                self.fresh()
                said, found, everything = self.find(name)
                ids = ids or everything
                self.assertEqual(everything, ids, "always the same checks in the same order")
                for check in ("wal_pinned", "journal_swapped", "tap_can_pour")[:2 if name == "second_forwarder" else 3]:
                    if check in NAMED[name]:
                        self.assertIn(f"process {said['pid']} ", found[check]["measured"])
                        self.assertIn("holder.py", found[check]["measured"])
                        self.assertNotIn("Kanarienvogel7", json.dumps(found))
                for check in {"certificate_dates", "authority_dates"} & NAMED[name]:
                    self.assertRegex(found[check]["what_to_do"], "^This device's clock says .* set the clock")
                if name == "second_forwarder":
                    self.assertIn(f"process {said['pid']}: SQLite 3.", found["writer_sqlite"]["measured"])
                    self.assertEqual(found["other_programs"]["measured"].count("holder.py"), 2)
                if "stray" in said:
                    self.assertIn(os.path.basename(os.path.dirname(said["stray"])), found["stray_journal"]["measured"])
                    if "pid" in said:
                        self.assertIn(f"process {said['pid']} ", found["stray_journal"]["measured"])
            self.doCleanups()  # this fault's processes and mounts


if __name__ == "__main__":
    unittest.main(verbosity=2)
