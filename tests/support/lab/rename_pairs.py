"""Generates a schema with rows from a seed, and the migration that its author has in mind.

Every column holds a value of its own, so a value that has moved can be traced to its origin.
"""

import random

WORDS = "abv bin cask dues fee grade head keg lid malt pint rack tab unit vat wort yeast zest".split()
TYPES = {"integer": "bigint", "varchar(9)": "text", "numeric(9)": "numeric(12)"}
CASCADES = ("DROP DOMAIN volume CASCADE; CREATE DOMAIN volume AS bigint",
            "DROP TYPE mood CASCADE; CREATE TYPE mood AS ENUM ('ok')",
            "DROP FUNCTION twice CASCADE; CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN n + n",
            'DROP COLLATION bytes CASCADE; CREATE COLLATION bytes FROM "C"',
            "DROP SCHEMA kinds CASCADE; CREATE SCHEMA kinds")
DEPENDENTS = ("volume DEFAULT 1", "volume[] DEFAULT '{1}'", "mood DEFAULT 'ok'", "kinds.humour DEFAULT 'ok'",
              "int GENERATED ALWAYS AS (twice(id)) STORED", "text COLLATE bytes DEFAULT 'x'")


class RenamePair:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.before = ["CREATE DOMAIN volume AS int", "CREATE TYPE mood AS ENUM ('ok')", "CREATE SCHEMA kinds",
                       "CREATE DOMAIN kinds.humour AS mood", 'CREATE COLLATION bytes FROM "C"',
                       "CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN n * 2"]
        self.migration = []
        self.renames = []
        self.cascade = self.random.choice(CASCADES)
        for table, other in (("guest", "patron"), ("mug", "glass")):
            self.add_table(table, self.random.choice((table, table, table + "s", other)))

    def add_table(self, table, new_table):
        words = self.random.sample(WORDS, 6)
        self.before.append(f"CREATE TABLE {table} (id serial PRIMARY KEY, dependent {self.random.choice(DEPENDENTS)})")
        for name, other in zip(words[:3], words[3:]):
            kind, wider = self.random.choice(list(TYPES.items()))
            self.before.append(f"ALTER TABLE {table} ADD {name} {kind} DEFAULT {len(self.before)}")
            fate = self.random.choice(("keep", "keep", "keep", "drop", "replace", "rename", "rename"))
            alter = f"ALTER TABLE {table}"
            if fate in ("drop", "replace"):
                self.migration.append(f"{alter} DROP {name}")
            if fate == "replace":
                self.migration.append(f"{alter} ADD {self.random.choice((other, 'max_' + name))} {kind}")
            if fate == "rename":
                new_name = self.random.choice((other, name + "_number"))
                self.migration += [f"{alter} ALTER {name} TYPE {self.random.choice((kind, wider))}",
                                   f"{alter} ALTER {name} DROP DEFAULT", f"{alter} RENAME {name} TO {new_name}"]
                self.renames.append(f"{self.random.choice((table, new_table))}.{name}={new_name}")
        self.before.append(f"INSERT INTO {table} DEFAULT VALUES")
        if new_table != table:
            self.migration.append(f"ALTER TABLE {table} RENAME TO {new_table}")
            self.renames.append(f"{table}={new_table}")
