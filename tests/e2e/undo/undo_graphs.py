"""On generated graphs of revisions, a deployment and its undo leave the earlier heads, schema and rows."""
# ctest: busy

import os
import random
import re
import subprocess
import unittest

from lab.cluster import server_programs
from lab.existing_bar import CONFIRM
from lab.long_run import LONG, choose_seed
from lab.tenant_bar import TenantBar

ROUNDS = 12 if LONG else 3

# Each has {0} for the revision's id. The last one leaves a value that PostgreSQL can't remove.
BODIES = [
    ("ALTER TABLE guests ADD {0} text;", "ALTER TABLE guests DROP {0};"),
    ("CREATE TABLE {0} (name text PRIMARY KEY); INSERT INTO {0} VALUES ('pint'), ('half');", "DROP TABLE {0};"),
    ("ALTER TABLE kegs ADD CONSTRAINT {0} CHECK (purchase_price >= 0) NOT VALID;",
     "ALTER TABLE kegs DROP CONSTRAINT {0};"),
    ("CREATE VIEW {0} AS SELECT name FROM beverages;", "DROP VIEW {0};"),
    ("INSERT INTO styles VALUES ('{0}');", "DELETE FROM styles WHERE name = '{0}';"),
    ("ALTER TYPE kind_{1} ADD VALUE IF NOT EXISTS '{0}';", ""),
]

# Every upgrade adds a row here and its downgrade deletes one, so a second run would show.
COUNTED = ("INSERT INTO runs VALUES ('{0}');",
           "DELETE FROM runs WHERE ctid = (SELECT min(ctid) FROM runs WHERE id = '{0}');")


class Graphs(TenantBar):
    def start(self, environment):
        self.random = random.Random(choose_seed())
        self.open_bar(environment)
        self.word = CONFIRM if environment == "production" else ()
        self.parents = {"root": []}
        self.leftovers = set()
        kinds = range(1, 5 * ROUNDS + 1)
        self.write_revision("root", ["0001_m1_baseline"],
                            "CREATE TABLE runs (id text); CREATE TABLE styles (name text PRIMARY KEY);"
                            + "".join(f"CREATE TYPE kind_{n} AS ENUM ('steel');" for n in kinds),
                            "DROP TABLE runs, styles;" + "".join(f"DROP TYPE kind_{n};" for n in kinds))
        self.deploy()

    def deploy(self, *options):
        return self.say("deploy", *self.dir, "--spread", "0", *self.word, *options)

    def heads(self):
        return sorted(set(self.parents) - {parent for parents in self.parents.values() for parent in parents})

    def add(self, parents, body):
        name = f"rev{len(self.parents):03}"
        upgrade, downgrade = (f"{text}\n{count}".format(name, len(self.parents)) for text, count in zip(body, COUNTED))
        self.write_revision(name, parents, upgrade, downgrade)
        self.parents[name] = parents
        if body == BODIES[-1]:
            self.leftovers.add(name)

    def grow(self, is_merged):
        """The first revision forks from an earlier one if it can, so that a merge has a deployed side."""
        forks = [name for name in self.parents if name not in self.heads()]
        self.add([self.random.choice(forks or self.heads())], self.random.choice(BODIES))
        for _ in range(self.random.randint(0, 2)):
            self.add([self.random.choice(sorted(self.parents))], self.random.choice(BODIES))
        if is_merged and len(self.heads()) > 1:
            self.add(self.heads(), ("", ""))

    def state(self):
        dump = subprocess.run([os.path.join(server_programs(), "pg_dump"), "-s", "-N", "tapline", self.url],
                              check=True, capture_output=True, text=True).stdout
        lines = [line.rstrip(",") for line in dump.splitlines() if not re.match(r"\\(un)?restrict", line)]
        return {"schema": sorted(line for line in lines if line.strip(" '") not in self.leftovers),
                "heads": self.column("version_num FROM alembic_version"),
                "runs": self.column("id FROM runs"),
                "styles": self.column("name FROM styles")}

    def column(self, source):
        return sorted(row[0] for row in self.sql(f"SELECT {source}"))

    def play(self, environment):
        self.start(environment)
        for number in range(ROUNDS):
            before = self.state()
            self.grow(is_merged=number == 1 or self.random.random() < 0.5)
            self.deploy()
            self.sql(f"UPDATE beverages SET sell_price_per_liter = {number + 1}")
            self.deploy("--undo")
            self.assertEqual(self.state(), before, self.parents)
            self.assertEqual(set(self.column("sell_price_per_liter FROM beverages")), {number + 1})
            self.assertEqual(self.drift(), [])
            self.deploy()
            self.assertEqual(self.state()["heads"], self.heads())
            self.assertEqual(self.state()["runs"], sorted(set(self.parents) - {"root"}))

    def test_production(self):
        self.play("production")

    def test_staging(self):
        self.play("staging")


if __name__ == "__main__":
    unittest.main()
