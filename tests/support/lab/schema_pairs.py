"""Generates pairs of PostgreSQL schemas, with rows, from a seed.

A schema is built from named choices, and the second schema of a pair makes some of them again. Each is a complete
script, so a pair may differ in ways that no ALTER statement covers. The rows fit every choice, so a correct migration
always exists in both directions.
"""

import random
from typing import NamedTuple

GRANTEES = ("waiter", '"night ""shift"""')
# Views and foreign keys read other tables as their owner, who therefore needs every privilege.
ROLES = (*GRANTEES, "brewer SUPERUSER")
ROWS = 6
COMMENTS = ("'plain'", "'it''s'", r"'back\slash $$'", r"E'two\n-- tapline: downgrade'")


class Family(NamedTuple):
    """Column types that can all hold the same values."""

    types: tuple
    values: tuple
    common_type: str


NUMBER = Family(("integer", "bigint", "numeric(8,2)", "volume"), ("'1'", "'20'", "'300'"), "integer")
LABEL = Family(("text", "varchar(20)", 'varchar(40) COLLATE "C"', "mood"), ("'ok'", "'it''s'"), "text")
LABELS = Family(("text[]", "mood[]"), ("'{ok}'", "'{ok,it''s}'"), "text[]")
DAY = Family(("date", "timestamp", "timestamptz"), ("'2026-01-31'", "'2026-07-01'"), "date")
REQUIRED_COLUMNS = {"ml": NUMBER, '"order"': LABEL}
OPTIONAL_COLUMNS = {'"Level"': NUMBER, '"q""u"': LABEL, "tags": LABELS, '"x y"': DAY}
PARTITIONINGS = (
    ("RANGE", "FOR VALUES FROM (0) TO (3)", "FOR VALUES FROM (3) TO (100)"),
    ("RANGE", "FOR VALUES FROM (0) TO (5)", "DEFAULT"),
    ("HASH", "FOR VALUES WITH (MODULUS 2, REMAINDER 0)", "FOR VALUES WITH (MODULUS 2, REMAINDER 1)"),
)


class Table:
    def __init__(self, schema, key):
        self.schema = schema
        self.key = key
        self.name = self.sibling("")
        self.columns = {}  # name -> Family, without the id and generated columns
        self.has_sequence = False
        self.partitioning = None

    def part(self, suffix):
        return f'"{self.key}{suffix}"'

    def sibling(self, suffix):
        return f"{self.schema}.{self.part(suffix)}"


class Schema:
    def __init__(self, seed, change_rate, server_major):
        self.seed = seed
        self.change_rate = change_rate
        self.server_major = server_major
        self.choices = {}
        self.statements = []
        self.tables = {}
        self.add_types()
        self.add_functions()
        self.add_table(Table("public", "mugs"))
        self.add_table(Table("public", "It's"))
        if self.pick("cellar", False, True):
            self.add("CREATE SCHEMA cellar")
            self.add_properties("SCHEMA", "cellar", "USAGE")
            self.add_table(Table("cellar", "select"))
        self.add_views()
        self.maybe("default grants", "ALTER DEFAULT PRIVILEGES GRANT {} TO waiter", None, "SELECT ON TABLES")

    @property
    def sql(self):
        return "".join(f"{statement};\n" for statement in self.statements)

    @property
    def rows_sql(self):
        statements = []
        for table in self.tables.values():
            for row in range(1, ROWS + 1):
                values = ", ".join(family.values[row % len(family.values)] for family in table.columns.values())
                statements.append(f"INSERT INTO {table.name} (id, {', '.join(table.columns)}) "
                                  f"VALUES ({'DEFAULT' if table.has_sequence else row}, {values})")
        return ";\n".join(statements)

    def pick(self, key, *options):
        """Each key has its own random stream, so one changed choice doesn't shift the others."""
        stream = random.Random(f"{self.seed} {key}")
        first, second = stream.choice(options), stream.choice(options)
        self.choices[key] = second if stream.random() < self.change_rate else first
        return self.choices[key]

    def add(self, statement):
        self.statements.append(statement)

    def maybe(self, key, template, *options):
        """Half of the time, adds the statement with one of the options. Returns whether it did."""
        option = self.pick(key, *options, *[None] * len(options))
        if option is not None:
            self.add(template.format(option))
        return option is not None

    def add_comment(self, target):
        self.maybe(f"comment on {target}", f"COMMENT ON {target} IS {{}}", *COMMENTS)

    def add_properties(self, kind, name, *privileges):
        self.add_comment(f"{kind} {name}")
        self.maybe(f"{name} owner", f"ALTER {kind} {name} OWNER TO {{}}", None, "brewer")
        target = f"{'TABLE' if kind.endswith('VIEW') else kind} {name}"
        grantee = self.pick(f"{name} grantee", "PUBLIC", *GRANTEES, "waiter WITH GRANT OPTION")
        self.maybe(f"{name} grant", f"GRANT {{}} ON {target} TO {grantee}", *privileges)

    def add_types(self):
        labels = self.pick("mood", "'ok', 'it''s'", "'sad', 'ok', 'it''s'", "'it''s', 'ok', 'glad'")
        self.add(f"CREATE TYPE mood AS ENUM ({labels})")
        self.add_properties("TYPE", "mood", "USAGE")
        self.add(f"CREATE DOMAIN volume AS {self.pick('volume', 'integer', 'integer', 'bigint')}")
        self.maybe("volume check", "ALTER DOMAIN volume ADD CONSTRAINT positive CHECK (VALUE {} 0)", ">", ">=")
        self.maybe("volume default", "ALTER DOMAIN volume SET DEFAULT {}", 1, 2)
        self.maybe("sample", "CREATE TYPE sample AS ({})", "a integer", "a volume", "a integer, b mood")
        if self.maybe("tickets", "CREATE SEQUENCE tickets {}", "", "AS smallint CYCLE", "MINVALUE 50 INCREMENT 5"):
            self.add_properties("SEQUENCE", "tickets", "USAGE", "SELECT")

    def add_functions(self):
        parameter = self.pick("twice parameter", "n numeric", "n numeric DEFAULT 1", "amount numeric")
        result = self.pick("twice result", "integer", "bigint")
        body = self.pick("twice body", "RETURN $1 * 2", "LANGUAGE plpgsql AS 'BEGIN RETURN $1 + $1; END'")
        self.add(f"CREATE FUNCTION twice({parameter}) RETURNS {result} IMMUTABLE {body}")
        self.add_properties("FUNCTION", "twice", "EXECUTE")
        self.maybe("twice revoke", "REVOKE ALL ON FUNCTION twice FROM {}", "PUBLIC")
        # This changes the row, so it shows when a migration fires triggers while it copies rows.
        step = self.pick("top_up", 1, 2)
        self.add("CREATE FUNCTION top_up() RETURNS trigger LANGUAGE plpgsql "
                 f"AS $$ BEGIN NEW.ml := NEW.ml + {step}; RETURN NEW; END $$")
        self.maybe("greet", "CREATE PROCEDURE greet({}) LANGUAGE sql AS 'SELECT twice(1)'", "", "m mood", "v volume")

    def column(self, table, name, family):
        key = f"{table.key}.{name}"
        table.columns[name] = family
        default = self.pick(f"{key} default", None, None, family.values[0],
                            "twice(2)" if family is NUMBER else family.values[1])
        # A NOT NULL column can be added to existing rows only if it has a default.
        not_null = self.pick(f"{key} not null", False, True) and (default or name in REQUIRED_COLUMNS)
        return (f"{name} {self.pick(f'{key} type', *family.types)}"
                + (f" DEFAULT {default}" if default else "") + (" NOT NULL" if not_null else ""))

    def add_table(self, table):
        self.tables[table.name] = table
        key = table.key
        id_type = self.pick(f"{key}.id", "integer", "bigint", "serial", "bigserial",
                            "integer GENERATED ALWAYS AS IDENTITY", "bigint GENERATED BY DEFAULT AS IDENTITY")
        table.has_sequence = id_type not in ("integer", "bigint")
        columns = [f"id {id_type} NOT NULL"]
        for name, family in {**REQUIRED_COLUMNS, **OPTIONAL_COLUMNS}.items():
            if name in REQUIRED_COLUMNS or self.pick(f"{key}.{name}", False, True):
                columns.append(self.column(table, name, family))
        virtual = ("(id * 2) VIRTUAL", "(id * 3) VIRTUAL") if self.server_major >= 18 else (None, None)
        generated = self.pick(f"{key}.total", None, "(id * 2) STORED", "(twice(ml)) STORED", *virtual)
        if generated:
            columns.append(f"total real GENERATED ALWAYS AS {generated}")
        create = f"CREATE TABLE {table.name} ({', '.join(columns)})"
        table.partitioning = self.pick(f"{key} partitioning", *PARTITIONINGS, *[None] * 6)
        if table.partitioning:
            method, *bounds = table.partitioning
            self.add(f"{create} PARTITION BY {method} (id)")
            for number, bound in enumerate(bounds):
                self.add(f"CREATE TABLE {table.sibling(number)} PARTITION OF {table.name} {bound}")
            self.maybe(f"{key} local index", f"CREATE INDEX {table.part('_local')} ON {table.sibling(0)} ({{}})", "ml")
        else:
            self.add(create + self.pick(f"{key} storage", "", " WITH (fillfactor = 70)"))
        self.add_properties("TABLE", table.name, "SELECT", "SELECT, UPDATE", "UPDATE (ml)")
        self.add_comment(f"COLUMN {table.name}.ml")
        self.add_constraints(table)
        self.add_table_parts(table)

    def add_constraints(self, table):
        key, last = table.key, list(table.columns)[-1]
        add = f"ALTER TABLE {table.name} ADD CONSTRAINT"
        kind = self.pick(f"{key} key", "PRIMARY KEY", "PRIMARY KEY", "UNIQUE", None)
        name = table.part(self.pick(f"{key} key name", "_pkey", "_pkey", "_key"))
        self.add(f"{add} {name} {kind} (id)" if kind else f"CREATE UNIQUE INDEX {name} ON {table.name} (id)")
        self.maybe(f"{key} replica", f"ALTER TABLE {table.name} REPLICA IDENTITY {{}}", "FULL", f"USING INDEX {name}")
        self.maybe(f"{key} unique", f"{add} {table.part('_unique')} UNIQUE {{}}",
                   f"(id, {last})", "(ml, id) DEFERRABLE")
        if self.maybe(f"{key} check", f"{add} {table.part('_check')} CHECK {{}}", "(ml > 0)", "(ml > 0) NOT VALID",
                      "(twice(ml) > 0)", """("order" = 'ok' OR id > 0)"""):
            self.add_comment(f"CONSTRAINT {table.part('_check')} ON {table.name}")
        not_valid = "" if table.partitioning and self.server_major < 18 else "NOT VALID"
        if key != "mugs":
            self.maybe(f"{key} reference", f"{add} {table.part('_mug')} FOREIGN KEY (id) REFERENCES mugs (id) {{}}",
                       "", "ON DELETE CASCADE", "DEFERRABLE INITIALLY DEFERRED", not_valid)
        if self.server_major >= 18 and not self.choices[f"{key}.ml not null"]:
            self.maybe(f"{key} named not null", f"{add} {table.part('_has_ml')} NOT NULL ml {{}}", "", "NOT VALID")

    def add_table_parts(self, table):
        key, name, last = table.key, table.name, list(table.columns)[-1]
        if self.maybe(f"{key} index", f"CREATE INDEX {table.part('_index')} ON {name} {{}}", "(ml)", "(twice(ml))",
                      f"({last} DESC) INCLUDE (id)", """(id) WHERE "order" = 'ok'""", "USING hash (ml)"):
            self.add_comment(f"INDEX {table.sibling('_index')}")
        event = self.pick(f"{key} trigger event", "INSERT OR UPDATE", "UPDATE OF ml")
        trigger = f"CREATE TRIGGER top_up BEFORE {event} ON {name} FOR EACH ROW {{}} EXECUTE FUNCTION top_up()"
        if self.maybe(f"{key} trigger", trigger, "", """WHEN (NEW."order" = 'ok')"""):
            self.maybe(f"{key} trigger state", f"ALTER TABLE {name} {{}} TRIGGER top_up", "DISABLE", "ENABLE ALWAYS")
        self.maybe(f"{key} row security", f"ALTER TABLE {name} {{}} ROW LEVEL SECURITY", "ENABLE", "FORCE")
        self.maybe(f"{key} policy", f"CREATE POLICY staff ON {name} {{}}", "USING (twice(ml) > 0)",
                   f"AS RESTRICTIVE TO {GRANTEES[1]} USING ({last} IS NULL)", "FOR INSERT WITH CHECK (id > 0)")
        self.maybe(f"{key} statistics", f"CREATE STATISTICS {table.sibling('_stats')} ON id, {{}} FROM {name}",
                   "ml", last)
        self.maybe(f"{key} target", f"ALTER TABLE {name} ALTER ml SET STATISTICS {{}}", 50, 500)
        self.maybe(f"{key} function", f"CREATE FUNCTION {table.sibling('_of')}{{}}",
                   f"() RETURNS numeric RETURN (SELECT sum(ml) FROM {name})",
                   f"() RETURNS SETOF {name} LANGUAGE sql AS $$ TABLE {name} $$")

    def add_views(self):
        """Each view reads the previous one. Alphabetical order would be wrong in both directions."""
        source = self.pick("view source", "mugs", list(self.tables)[-1])
        for name in ("menu", "board", "stock"):
            kind = self.pick(name, None, "VIEW", "VIEW", "MATERIALIZED VIEW")
            if kind is None:
                continue
            columns = self.pick(f"{name} columns", 'id, ml, "order"', 'id, ml, "order", twice(ml)', '"order", ml, id')
            condition = self.pick(f"{name} condition", "id > 0", """"order" = 'ok'""")
            self.add(f"CREATE {kind} {name} AS SELECT {columns} FROM {source} WHERE {condition}")
            if kind == "VIEW":
                self.maybe(f"{name} options", f"ALTER VIEW {name} SET ({{}})", "security_barrier = true")
                self.maybe(f"{name} rule", f"CREATE RULE ignore AS ON {{}} TO {name} DO INSTEAD NOTHING", "DELETE")
                self.maybe(f"{name} default", f"ALTER VIEW {name} ALTER ml SET DEFAULT {{}}", None, 1)
            else:
                self.maybe(f"{name} index", f"CREATE INDEX {name}_index ON {name} ({{}})", "id", "ml")
            self.add_properties(kind, name, "SELECT", "SELECT (ml)")
            self.add_comment(f"COLUMN {name}.ml")
            source = name


def schema_pair(seed, server_major):
    """With few changes, most dependent objects must stay as they are. With many, the changes interact."""
    return Schema(seed, 0, server_major), Schema(seed, (0.1, 0.25, 0.6)[seed % 3], server_major)


def describe_changes(before, after):
    return "".join(f"{key}: {before.choices[key]} -> {choice}\n"
                   for key, choice in after.choices.items() if before.choices.get(key, choice) != choice)
