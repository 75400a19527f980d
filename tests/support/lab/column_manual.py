"""Follows docs/add-a-column.md. tests/e2e does so with the built programs, and tests/packages with installed ones."""

import pathlib
import re
import uuid

from .programs import ROOT
from .waiting import wait_until

PAGE = pathlib.Path(ROOT, "docs/add-a-column.md").read_text(encoding="utf-8")
COMMAND = re.compile(r"^(?:.*\\\n)*(?:.*<<'SQL'\n(?:.*\n)*?SQL|.+)\n", re.M)
UNKNOWN_CARD = "feedbeef"
FIRST_INSERT = "INSERT INTO pours (client_tx_id, card_uid, tap_id, duration_ms, volume_ml) VALUES (?, ?, ?, 6000, ?)"


def blocks(text, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.S | re.M)


class ColumnManual:
    """A mixin for a test case that has:

    - `oracle`, and `connection` to the bar's database
    - `journals`, of which the first belongs to the device bar-1
    - `shell(command, code)`, which checks the exit code and returns the output
    - `journal_sql(journal, statement, parameters)`, which returns the rows
    - `register(journal, settings)`, which reloads the journal's agent with these lines in agent.toml
    """

    def test_the_page_adds_replaces_and_retires_a_column(self):
        add, extend, replace, retire = (COMMAND.findall("".join(blocks(section, "sh")))
                                        for section in re.split(r"^## \d", PAGE, flags=re.M)[1:])
        writes_glass, writes_size = blocks(PAGE, "sql")
        registers_glass, registers_size = blocks(PAGE, "toml")
        self.assertLessEqual(len(add), 8)
        for command in add:
            self.assertNotRegex(command.partition("<<")[0], "[;&|]", "each counts as one command")
        first, *others = self.journals

        self.pour_into(self.journals, FIRST_INSERT)
        self.run_commands(add[:-1])
        self.assertEqual(self.glass_columns(), [["glass"]] + [[] for _ in others])
        self.register(first, registers_glass)
        pints = self.pour_into([first], writes_glass)
        self.assertRegex(self.shell(add[-1], 0), r"300 \| pint\n\(1 row\)")

        self.run_commands(extend)
        pints += self.pour_into(self.journals, writes_glass)

        self.run_commands(replace)
        pints += self.pour_into(self.journals, writes_glass)
        quarantined = str(uuid.uuid4())
        self.journal_sql(first, writes_glass, (quarantined, UNKNOWN_CARD, 1, 300))
        for journal in self.journals:
            self.register(journal, registers_size)
        small = self.pour_into(self.journals, writes_size)

        *create, roll_out, contract = retire
        self.run_commands(create)
        self.assertIn("rollout start", self.shell(contract, 3))
        self.assertIn("drops or renames pours.glass,", self.shell(roll_out.replace(" --taps-updated", ""), 3))
        self.run_commands([roll_out, contract])
        self.retry_from_quarantine(quarantined)
        pints.append(quarantined)
        small += self.pour_into(self.journals, writes_size)

        self.assertEqual(self.glass_columns(), [["glass_ml"] for _ in self.journals])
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
        self.oracle.add_lines([{"id": pour_id, "card": UNKNOWN_CARD, "tap": 1, "volume_ml": 300, "kind": "good"}])

    def run_commands(self, commands):
        for command in commands:
            print(f"$ {command.partition('<<')[0].strip()}\n{self.shell(command, 0)}", flush=True)

    def query(self, statement, parameters=None):
        with self.connection.cursor() as cursor:
            cursor.execute(statement, parameters)
            return cursor.fetchall()

    def glass_columns(self):
        statement = "SELECT name FROM pragma_table_info('pours') WHERE name LIKE 'glass%'"
        return [[name for name, in self.journal_sql(journal, statement, ())] for journal in self.journals]

    def pour_into(self, journals, insert):
        """Returns the pours' ids once they are settled."""
        card = next(iter(self.oracle.bar.cards))
        ids = [str(uuid.uuid4()) for _ in journals]
        for tap, (journal, pour_id) in enumerate(zip(journals, ids), 1):
            self.journal_sql(journal, insert, (pour_id, card, tap, 300))
            self.oracle.add_lines([{"id": pour_id, "card": card, "tap": tap, "volume_ml": 300, "kind": "good"}])
        wait_until(lambda: len(self.query("SELECT 1 FROM pours WHERE client_tx_id = ANY(%s)", [ids])) == len(ids),
                   60, "the pours settle")
        return ids
