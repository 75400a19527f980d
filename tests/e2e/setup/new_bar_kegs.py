"""A recording bar's kegs, time zone and units, on the reference bar."""
# ctest: busy slow

import json
import re
import unittest
import urllib.request

from lab import wait_until
from lab.manual_page import read_page
from lab.reference_bar import ReferenceBar


class Kegerator(ReferenceBar):
    zone, setup_options = "America/Chicago", "--units us"
    keeps_keg = True

    def kegs(self):
        return json.loads(self.server.run("tapline-central", "kegs", "--all", "--json"))

    def dashboard(self, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with self.server.network(), opener.open("http://127.0.0.1:9464" + path, timeout=30) as answer:
            return answer.read().decode()

    def test_a_keg_is_changed_while_its_pi_is_offline(self):
        self.open_bar(charges=False)
        self.type("sudo tapline-central settings set metrics 127.0.0.1:9464 && sudo systemctl restart tapline-central")
        self.wait_for_trade()
        page = self.read_page_as_staff("/")
        self.assertRegex(page, r"(?s)Pilsner.*class='gauge'.*\d\.\d\d\sgal")
        self.assertIn("America/Chicago", page)
        self.assertRegex(self.type("sudo tapline-central pours list --limit 1"), r"(?s)FL OZ.* \d+\.\d\n")

        (pi, _), tap = self.pis[1], self.taps[1]
        self.type("sudo tapline-central kegs tap 10 --beer Stout --volume 15.5gal")
        tapped_at = len(tap.pours)
        wait_until(lambda: len(tap.pours) > tapped_at + 20, 60, "the tap pours")
        self.switch.ip(f"link set port{pi.pid} down")
        offline_from = len(tap.pours)
        wait_until(lambda: len(tap.pours) > offline_from + 3, 60, "the tap pours")
        self.type("sudo tapline-central kegs tap 10 --beer Porter --volume 50l")
        changed_at = len(tap.pours)
        wait_until(lambda: len(tap.pours) > changed_at + 25, 60, "the tap pours")
        self.switch.ip(f"link set port{pi.pid} up")
        self.close_with_exact_books("pulses")

        # The tap pours while the commands run, so only its pours' own times say which keg each is of.
        [(tapped,), (changed,)] = self.rows("SELECT tapped_at FROM tapline.keg WHERE tap_id = 10 ORDER BY 1")
        times = self.stored("poured_at")
        first = sum(pour["volume_ml"] for pour in tap.pours if tapped <= times[pour["client_tx_id"]] < changed)
        second = sum(pour["volume_ml"] for pour in tap.pours if changed <= times[pour["client_tx_id"]])
        self.assertLess(times[tap.pours[offline_from + 1]["client_tx_id"]], changed)
        self.assertGreater(times[tap.pours[changed_at + 24]["client_tx_id"]], changed)
        kegs = self.kegs()
        self.assertEqual([(keg["beer"], keg["left_ml"]) for keg in (*kegs["removed"], kegs["kegs"][1])],
                         [("Stout", 58_674 - first), ("Porter", 50_000 - second)])

        ghost = tap.pours[-1]
        self.type(f"sudo tapline-central pours void {ghost['client_tx_id']} --reason 'line cleaning' --yes")
        left_ml = 50_000 - second + ghost["volume_ml"]
        wait_until(lambda: self.read_page_as_staff("/kegs")
                   and json.loads(self.dashboard("/taps.json"))["taps"]["10"].get("left_ml") == left_ml, 60, "shown")
        shown = re.search(r'^tapline_keg_left_litres{tap="10",beer="Porter"} (.*)', self.dashboard("/metrics"), re.M)
        self.assertAlmostEqual(float(shown[1]), left_ml / 1000)
        example = json.loads(re.search(r"```json\n(.*?)```", read_page("reference/kegs.md"), re.S)[1])
        self.assertEqual(list(json.loads(self.dashboard("/taps.json"))["taps"]["10"]), list(example["taps"]["1"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
