"""Spreadsheets open the exports with times as times, amounts that add up, and every card intact."""
# ctest: only_long

import datetime
import gzip
import pathlib
import re
import subprocess
import unittest
from xml.etree import ElementTree

from lab.chain import Sender, add_guest, furnish
from lab.page_case import PageCase, Visitor, local_time

CARDS = ("049060E3", "00123456", "12345678901234", "8C5EFC0C", "04:10:20", "1020")
NUMBER, TEXT = "40", "60"


class Spreadsheet(PageCase):
    def columns(self, text):
        """Returns the type and value of each cell, by the column's title."""
        file = pathlib.Path(self.stage.path("export.csv"))
        file.write_text(text, encoding="utf-8")
        sheet = file.with_suffix(".gnumeric")
        subprocess.run(["ssconvert", file, sheet], check=True, timeout=120,
                       env={"LC_ALL": "C.UTF-8", "HOME": str(file.parent)})
        columns = {}
        for cell in ElementTree.fromstring(gzip.decompress(sheet.read_bytes())).iterfind(".//{*}Cell"):
            columns.setdefault(cell.get("Col"), []).append((cell.get("ValueType"), cell.text))
        return {cells[0][1]: cells[1:] for cells in columns.values()}

    def total(self, cells):
        self.assertEqual({kind for kind, _ in cells}, {NUMBER})
        return round(sum(float(value) for _, value in cells), 3)

    def test_both_exports_are_read_rightly(self):
        furnish(self.stage.cluster, 1)
        tap, noon = Sender(self.stage.central, "a"), local_time("yesterday", 12)
        for card in CARDS:
            add_guest(self.stage.cluster, "Boris", "Berg", card)
            tap.pour(card_uid=card, volume_ml=1250, at=noon)
        site = self.serve()
        pours, takings = self.columns(site.get("/pours.csv").body), self.columns(site.get("/takings.csv").body)
        for export in (pours, takings):
            self.assertEqual((self.total(export["litres"]), self.total(export["amount"])), (7.5, 67.5))
        days = (noon.replace(tzinfo=None) - datetime.datetime(1899, 12, 30)) / datetime.timedelta(days=1)
        self.assertAlmostEqual(self.total(pours["local_time"]) / len(CARDS), days, 3)
        self.assertEqual(self.total(takings["day"]), int(days))
        self.assertEqual({(kind, value.replace(":", "").replace("_", "")) for kind, value in pours["card_number"]},
                         {(TEXT, card.replace(":", "")) for card in CARDS})

    def sums_in_libreoffice(self, text, locale):
        """It splits at commas and semicolons, as its import dialog does by default."""
        file = pathlib.Path(self.stage.path("local.csv"))
        file.write_text(text, encoding="utf-8")
        subprocess.run(["soffice", "--headless", f"--infilter=CSV:44/59,34,76,1,,{locale}", "--convert-to", "fods",
                        "--outdir", file.parent, file], check=True, timeout=120,
                       env={"HOME": str(file.parent), "PATH": "/usr/bin:/bin"})
        rows = []
        for row in ElementTree.parse(file.with_suffix(".fods")).iterfind(".//{*}table-row"):
            cells = [{name.partition("}")[2]: value for name, value in cell.items()} | {"text": cell.findtext("{*}p")}
                     for cell in row]
            rows.append([cell for cell in cells for _ in range(int(cell.get("number-columns-repeated", 1)))])
            self.assertFalse([cell for cell in cells if "formula" in cell])
        titles = [cell["text"] for cell in rows[0]]
        return [round(sum(float(row[titles.index(title)]["value"]) for row in rows[1:]), 3)
                for title in ("litres", "amount")]

    def test_each_language_has_the_pages_sums_in_its_own_spreadsheet(self):
        furnish(self.stage.cluster, 1)
        tap = Sender(self.stage.central, "a")
        self.good("devices", "bar", "=1+1,=2+2;=3+3", "a")
        for volume_ml in (500, 330, 1850):
            tap.pour(volume_ml=volume_ml)
        port = self.serve().port
        for language, locale in (("en", 1033), ("de", 1031), ("ru", 1049)):
            site = Visitor(port, headers={"Accept-Language": language})
            self.assertRegex(site.get("/takings").text("by_bar"), "2[.,]68.*24[.,]12")
            for page in ("/takings", "/takings?by=beer", "/pours"):
                link = re.search(r"href='([^']*\.csv[^']*)", site.get(page).body)[1].replace("&#38;", "&")
                self.assertEqual(self.sums_in_libreoffice(site.get(link).body, locale), [2.68, 24.12], link)


if __name__ == "__main__":
    unittest.main(verbosity=2)
