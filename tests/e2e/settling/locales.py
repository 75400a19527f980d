"""Databases with another encoding, or whose collation has changed under them."""
# ctest: pg18

import json
import unittest
from contextlib import closing

from lab import Stage, run_command, wait_until
from lab.chain import Sender
from lab.waiting import free_port

ALERTS = '[alerts]\ncheck_s = 1\ndelay_s = 0\nwebhooks = ["http://127.0.0.1:{}/"]\n'


class Locales(unittest.TestCase):
    def open_bar(self, options):
        def recreate(stage):
            stage.cluster.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
            stage.cluster.rows(f"CREATE DATABASE bar TEMPLATE template0 {options}", database="postgres")
            stage.verb("upgrade")
            with closing(stage.cluster.connect()) as connection:
                stage.bar.seed(connection)
            return stage.database_url

        self.stage = self.enterContext(Stage(taps=1, central_url=recreate, central_toml=ALERTS.format(free_port())))

    def central(self, *words):
        return run_command("tapline-central", words, env={"DATABASE_URL": self.stage.database_url})

    def warnings(self):
        checks = json.loads(self.central("doctor", "--json").stdout)["checks"]
        return [check["code"] for check in checks if check["id"] == "locale" and check["verdict"] != "ok"]

    def test_pours_settle_and_wait_in_other_encodings(self):
        for encoding in ("LATIN1", "SQL_ASCII"):
            with self.subTest(encoding):
                self.open_bar(f"ENCODING {encoding} LOCALE 'C'")
                card, one = next(iter(self.stage.bar.cards)), self.stage.cluster.one
                device = Sender(self.stage.central, "north-1")
                for odd in ({}, {"card_uid": "Я" * 400}, {"card_uid": "Я"}, {"client_tx_id": "Я", "tap_id": 9}, {}):
                    device.pour(**{"card_uid": card, **odd})
                self.assertEqual((one("SELECT count(*) FROM pours"), self.stage.settled()), (2, 5))
                wait_until(lambda: one("SELECT sum(attempts) FROM tapline.alert_outbox"), 30, "an alert is sent")
                self.assertEqual(self.warnings(), ["encoding"])
                self.doCleanups()

    def test_a_changed_collation_is_reported_and_its_warning_printed_once(self):
        self.open_bar("LOCALE_PROVIDER icu ICU_LOCALE 'en'")
        self.stage.cluster.rows("UPDATE pg_database SET datcollversion = '1.0' WHERE datname = 'bar'")
        self.assertEqual(self.warnings(), ["collation"])
        self.assertEqual(self.central("check").stderr.count("collation version mismatch"), 1)
        self.stage.cluster.rows("ALTER DATABASE bar REFRESH COLLATION VERSION")
        self.assertEqual(self.warnings(), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
