"""Follows docs/add-a-column.md. tests/e2e does so with the built programs, and tests/packages with installed ones."""

import pathlib
import re
import shlex
import uuid
from concurrent import futures

from .programs import ROOT
from .waiting import wait_until

PAGE = pathlib.Path(ROOT, "docs/guides/add-a-column.md").read_text(encoding="utf-8")
UNKNOWN_CARD = "feedbeef"
FIRST_INSERT = "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml, duration_ms) VALUES (?, ?, ?, ?, ?)"


def blocks(text, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.S | re.M)


class ColumnManual:
    """A mixin for a test case that has:

    - `oracle`, and `connection` to the bar's database
    - `journals`, one for each tap
    - `shell(command, code)`, which checks the exit code and returns the output
    - `journal_sql(journal, statement, parameters)`, which returns the rows
    """

    in_production = False

    def test_the_page_adds_replaces_and_retires_a_column(self):
        add, second, replace, deploy_replacement, retire = (block.splitlines() for block in blocks(PAGE, "sh"))
        writes_glass, conversion, writes_size = blocks(PAGE, "sql")
        add = add[add.index("cd bar") + 1:]
        self.assertEqual(len(add), 3)
        self.shell("tapline-central init migrations && mkdir migrations/tap", 0)

        self.pour(FIRST_INSERT)
        self.run_while_pouring(add, FIRST_INSERT)
        self.write("migrations/tap/statements.sql", writes_glass)
        pints = self.pour(writes_glass, "pint")
        pints += self.run_while_pouring(second, writes_glass, "pint")
        self.assertEqual(self.query("SELECT count(*) FROM pours WHERE glass = 'pint'"), [(len(pints),)])

        file = self.shell(*replace, 0).splitlines()[0]
        self.write(file, self.shell(f"cat {file}", 0).replace("-- Added Column: glass_ml\n$rules$);\n", conversion))
        pints += self.run_while_pouring(deploy_replacement, writes_glass, "pint")
        quarantined = str(uuid.uuid4())
        self.journal_sql(self.journals[0], writes_glass, (quarantined, UNKNOWN_CARD, 1, 10, 1, "pint"))
        self.write("migrations/tap/statements.sql", writes_size)

        small = [pour for _ in range(20) for pour in self.pour(writes_size, 330, 5)]
        small += self.run_while_pouring(retire, writes_size, 330, 5)
        self.retry_from_quarantine(quarantined)
        pints.append(quarantined)
        small += self.pour(writes_size, 330, 5)

        self.assertEqual(self.query("SELECT count(*) FROM pours WHERE foam_ml = 5"), [(len(small),)])
        self.assertEqual(self.glass_columns(), [["glass", "glass_ml"] for _ in self.journals])
        self.assertEqual(self.query("SELECT 1 FROM pours p WHERE to_jsonb(p) ? 'glass'"), [])
        self.assertEqual(dict(self.query("SELECT client_tx_id, glass_ml FROM pours")),
                         dict.fromkeys(self.oracle.pours) | dict.fromkeys(pints, 568) | dict.fromkeys(small, 330))
        self.assertEqual(self.query("SELECT count(*) FROM tapline.pour_value WHERE added ->> 'glass' = 'pint'"),
                         [(len(pints),)])
        verdict = self.oracle.compare(self.connection)
        self.assertTrue(verdict["ok"], verdict)

    def retry_from_quarantine(self, pour_id):
        cards = self.oracle.bar.cards
        cards[UNKNOWN_CARD] = next(iter(cards.values()))
        self.query("INSERT INTO cards (card_uid, guest_id, status) VALUES (%s, %s, 'active') RETURNING 1",
                   (UNKNOWN_CARD, cards[UNKNOWN_CARD]))
        self.shell("tapline-central quarantine retry --all", 0)
        self.oracle.add_lines([{"id": pour_id, "card": UNKNOWN_CARD, "tap": 1, "volume_ml": 10, "kind": "good"}])

    def write(self, file, text):
        self.shell(f"printf %s {shlex.quote(text)} >{file}", 0)

    def run_while_pouring(self, commands, *insert):
        """Types them at a terminal, with the confirmation word and a yes. Returns the ids of the pours."""
        script = " && ".join(line for line in commands if self.in_production or not line.startswith("git "))
        answers = "bar-PROD-OK " * self.in_production + "y" * ("--drop-column" in script)
        poured = []
        with futures.ThreadPoolExecutor() as pool:
            screen = pool.submit(self.shell,
                                 f"printf '%s\\n' {answers} | script -qec {shlex.quote(script)} /dev/null", 0)
            while futures.wait([screen], 1).not_done:
                poured += self.pour(*insert)
        print(screen.result(), flush=True)
        self.assertEqual(screen.result().count("Type bar-PROD-OK"), int(self.in_production))
        return poured

    def query(self, statement, parameters=None):
        with self.connection.cursor() as cursor:
            cursor.execute(statement, parameters)
            return cursor.fetchall()

    def glass_columns(self):
        statement = "SELECT name FROM pragma_table_info('pours') WHERE name LIKE 'glass%'"
        return [[name for name, in self.journal_sql(journal, statement, ())] for journal in self.journals]

    def pour(self, insert, *added):
        """Returns the pours' ids once they are settled."""
        card = next(iter(self.oracle.bar.cards))
        ids = [str(uuid.uuid4()) for _ in self.journals]
        for tap, (journal, pour_id) in enumerate(zip(self.journals, ids), 1):
            self.journal_sql(journal, insert, (pour_id, card, tap, 10, 1, *added))
            self.oracle.add_lines([{"id": pour_id, "card": card, "tap": tap, "volume_ml": 10, "kind": "good"}])
        wait_until(lambda: len(self.query("SELECT 1 FROM pours WHERE client_tx_id = ANY(%s)", [ids])) == len(ids),
                   60, "the pours settle")
        return ids
