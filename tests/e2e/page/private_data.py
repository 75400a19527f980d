"""PostgreSQL quotes the row that it refuses, and only the operator's terminal may show that."""

import unittest

from lab.chain import Sender, furnish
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


if __name__ == "__main__":
    unittest.main(verbosity=2)
