"""SIGKILL of the tool and of PostgreSQL in a key conversion. With --long at every page and every statement."""
# ctest: busy pg18

import itertools
import shlex
import unittest

from lab import wait_until
from lab.long_run import LONG, only_long
from lab.rekey_case import SMALL, RekeyCase

PAIRS = "SELECT count(*) FROM cards c JOIN guests g USING (guest_id, {}) WHERE {} IS NOT NULL"
# Stops the n-th DDL command or written page inside its statement, until it is killed.
TRAP = """CREATE SEQUENCE tapline.countdown MINVALUE -1000000000 START 1;
CREATE FUNCTION tapline.trap() RETURNS void
    RETURN CASE WHEN nextval('tapline.countdown') = 0 THEN pg_sleep(60) END;
CREATE FUNCTION tapline.in_ddl() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM tapline.trap(); END';
CREATE FUNCTION tapline.in_page() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM tapline.trap(); RETURN NULL; END';
CREATE TRIGGER trap AFTER UPDATE ON tapline.revision_progress FOR EACH ROW EXECUTE FUNCTION tapline.in_page();
CREATE EVENT TRIGGER trap ON ddl_command_end EXECUTE FUNCTION tapline.in_ddl();
ALTER DATABASE bar SET synchronous_commit = on;
ALTER DATABASE bar SET client_connection_check_interval = '20ms'"""
WAITS = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'tapline-central' AND wait_event = %s"


class KillCase(RekeyCase):
    OPTION, NEW_KEYS = "--early-promotion", ("guest_uuid", "card_uuid")

    def setUp(self):
        super().setUp()
        self.create(SMALL)
        self.rows(TRAP)
        self.steps = self.write_phases("guests,cards", "--batch", "2", self.OPTION)  # cards has 20 pages
        self.ways = itertools.cycle(("back", "complete"))

    def between_statements(self, words, n):
        code, said, errors = self.verb(*words, env={"TAPLINE_TEST_STOP_AT": f"revision.live_statement:{n}"})
        self.assertIn(code, (0, -9), (said, errors))
        return code == -9

    def in_a_statement(self, words, n, server=False):
        self.rows("SELECT setval('tapline.countdown', %s)", (-n,))
        run = self.spawn(*words)
        wait_until(lambda: run.poll() is not None or self.one(WAITS, ("PgSleep",)), 60, "it reaches the trap", 0.02)
        if run.poll() is None:
            (self.cluster.restart_after_kill if server else run.kill)()
        else:
            self.assertEqual(run.returncode, 0)
        run.wait(30)
        self.rows("SELECT setval('tapline.countdown', 1)")
        return run.returncode != 0

    def status_after_kill(self):
        wait_until(lambda: not self.one("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"), 30, "it is gone")
        status = self.good("rekey", "status")
        half = status["half_done"]
        self.assertEqual(self.rows("SELECT revision_id, direction FROM tapline.revision_progress"),
                         [tuple(half.values())] if half else [])
        for table, key in zip(status["tables"], self.NEW_KEYS):
            name = table["table"]
            left, there = self.rows(f"SELECT count(*) - count(j ->> %s), bool_or(j ? %s) FROM {name} t, to_jsonb(t) j",
                                    (key, key))[0]
            primary = self.one("SELECT pg_get_indexdef(%s::regclass, 1, true)", (name + "_pkey",))
            self.assertEqual((table["rows_left"], table["phase"] != "untouched", table["phase"] == "promoted"),
                             (left, there, primary == key))
        return status

    def repair(self, before, step, schemas):
        if self.status_after_kill()["half_done"]:
            way = next(self.ways)
            self.good(*shlex.split(self.verb("rekey", "repair", "--dir", self.files)[1][way])[1:])
            self.assertEqual(self.head(), before if way == "back" else step)
        self.assertEqual(self.dump(), schemas[self.head()])
        if self.head() not in self.steps[:2]:
            self.assertEqual(self.one(PAIRS.format(*self.NEW_KEYS)), 40)

    def campaign(self, kill, some, verb="upgrade"):
        self.up(self.steps[0])
        kills = 0
        for before, step in itertools.pairwise(self.steps):
            schemas = {before: self.dump()}
            self.up(step)
            schemas[step] = self.dump()
            for n in range(1, 200) if LONG else some:
                if verb == "upgrade":
                    self.down(self.steps[0] if step == "rekey1_fill" else before)  # a fill's values stay
                self.up(before if verb == "upgrade" else step)
                if not kill(self.moving(verb, step if verb == "upgrade" else before), n):
                    break
                kills += 1
                self.repair(before, step, schemas)
            self.up(step)
        print(f"{kills} kills")
        self.assertGreater(kills, 2)


class Bigint(KillCase):
    OPTION, NEW_KEYS = "--type=bigint", ("guest_id_big", "card_id_big")

    @only_long("rekey_kills.a_tool_killed_before_or_after_a_statement_is_repaired_to_a_whole_state")
    def test_a_conversion_to_bigint_that_is_killed_in_a_statement_is_repaired_to_a_whole_state(self):
        self.campaign(self.in_a_statement, ())

    @only_long("rekey_kills.a_killed_first_or_last_revision_leaves_nothing")
    def test_a_killed_contract_leaves_primary_keys_and_views_as_they_were(self):
        self.rows("CREATE VIEW names AS SELECT name FROM guests GROUP BY guest_id")
        self.up("head")
        self.write_phases("--contract")
        schema = self.dump()
        for n in range(1, 200):
            if not self.in_a_statement(self.moving("upgrade", "head"), n):
                break
            self.assertEqual(self.dump(), schema)
        self.assertGreater(n, 20)
        self.assertEqual((self.head(), self.one("SELECT count(*) FROM names")), ("rekey1_contract", 2))


class Kills(KillCase):
    def test_a_tool_killed_before_or_after_a_statement_is_repaired_to_a_whole_state(self):
        self.campaign(self.between_statements, (4,))

    def test_a_tool_killed_on_the_way_back_is_repaired_to_a_whole_state(self):
        self.campaign(self.in_a_statement, (4,), "downgrade")

    def test_a_server_killed_in_a_statement_is_repaired_to_a_whole_state(self):
        self.campaign(lambda words, n: self.in_a_statement(words, n, server=True), (14,))

    @only_long("rekey_kills.a_tool_killed_on_the_way_back_is_repaired_to_a_whole_state")
    def test_a_tool_killed_in_a_statement_is_repaired_to_a_whole_state(self):
        self.campaign(self.in_a_statement, ())

    def test_an_index_build_that_was_cut_off_is_taken_back_by_a_repair_that_is_killed_too(self):
        self.up("rekey1_fill")
        schema = self.dump()
        self.session("report").execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        self.spawn(*self.moving("upgrade", "rekey1_indexes"))
        wait_until(lambda: self.one(WAITS, ("virtualxid",)), 30, "the build waits for the old snapshot")
        self.cluster.restart_after_kill()
        back = "rekey", "repair", "--back", "--dir", self.files
        self.assertEqual(self.verb(*back, env={"TAPLINE_TEST_STOP_AT": "rekey.turned"})[0], -9)
        self.assertEqual(self.status_after_kill()["revision"], "rekey1_fill")
        self.good(*back)
        self.assertEqual((self.dump(), self.one("SELECT count(*) FROM pg_index WHERE NOT indisvalid")), (schema, 0))

    def test_a_killed_first_or_last_revision_leaves_nothing(self):
        for step in "rekey1_map", "rekey1_contract":
            if step == "rekey1_contract":
                self.up("head")
                self.write_phases("--contract", "--ignore", "edited")
            schema = self.dump()
            for n in range(1, 200) if LONG else (20,):
                if not self.in_a_statement(self.moving("upgrade", step), n, server=n % 2 == 0):
                    break
                self.assertEqual(self.dump(), schema)


if __name__ == "__main__":
    unittest.main(verbosity=2)
