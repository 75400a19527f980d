"""What the page keeps from its readers: the rows that PostgreSQL quotes, and card numbers."""

import re
import unittest

from lab.chain import Sender, add_guest, furnish
from lab.page_case import PageCase


class PrivateData(PageCase):
    def test_a_refused_guest_row_reaches_neither_page_nor_device_nor_log(self):
        stage = self.stage
        furnish(stage.cluster, 1)
        stage.cluster.rows("UPDATE guests SET last_name = 'Quillfeather', balance = 0;"
                           "ALTER TABLE guests ADD CONSTRAINT prepaid CHECK (balance >= 0)")
        answer = Sender(stage.central, "north-1").pour(volume_ml=400)
        self.assertIn("Quillfeather", stage.verb("quarantine", "show", "1")["detail"])
        for shown in (str(answer), self.serve().get("/pour?id=1").text(), stage.central.log_text()):
            self.assertIn("prepaid", shown)
            self.assertNotIn("Quillfeather", shown)

    def test_the_lowest_role_finds_no_whole_card_behind_any_link(self):
        furnish(self.stage.cluster, 1)
        add_guest(self.stage.cluster, "Boris", "Berg", "8C5EFC0C")
        tap = Sender(self.stage.central, "north-1")
        for card in ("8C5EFC0C", "0B AD CA FE", "0B AD CA FE"):
            tap.pour(card_uid=card)
        self.good("quarantine", "resolve", "2", "--card", "8C5EFC0C", "--reason", "a new card")
        site = self.serve("cache_s = 0\nmask_cards = true")

        def read_everything(visitor):
            pages, waiting = {}, ["/", "/pours", "/pour?id=2"]
            while waiting:
                self.assertLess(len(pages), 300)
                target = waiting.pop()
                pages[target] = visitor.get(target).body
                links = set(re.findall(r"href='(/[^'#]*)", pages[target].replace("&#38;", "&")))
                waiting += [link for link in links - {*pages, *waiting} if not re.search("lang=|open=|^/takings", link)]
            self.assertIn("/pours.csv", {target.partition("?")[0] for target in pages})
            return re.sub("[ :]", "", "".join(pages.values()).upper())

        vera = self.person(site, "vera", "see")
        masked, whole = read_everything(vera), read_everything(self.person(site, "anna", "settle"))
        for card in ("8C5EFC0C", "0BADCAFE"):
            self.assertEqual((card in masked, "…" + card[4:] in masked, card in whole), (False, True, True))
        for target in ("/pours?card=8C5EFC0C", "/pours.csv?card=8C5EFC0C", "/pours?guest=8C5EFC0C"):
            self.assertEqual(vera.get(target).refusal, (400, "cards_hidden"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
