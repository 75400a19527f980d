"""The bar of docs/rekey-example in a private cluster, and programs that write to it by either key."""

import os
import pathlib
import shutil
import subprocess
import threading
import uuid

import psycopg2

from .change_case import ChangeCase, revision
from .cluster import Cluster
from .programs import ROOT, Agent, Central, TapSim, adopt, clean_environment, program, run_command
from .waiting import wait_until, work_directory

EXAMPLE = pathlib.Path(ROOT, "docs/rekey-example")
KEYS = "beverages,kegs,guests,cards,ratings,pours,audit_logs"
CARDS = [f"{n:08}" for n in range(1, 51)]
TRIGGERS_OFF = "SET session_replication_role = replica; "
SMALL = """
CREATE TABLE guests (guest_id serial PRIMARY KEY, host_id int REFERENCES guests ON DELETE SET NULL, name text,
    edits int DEFAULT 0);
CREATE TABLE cards (card_id serial PRIMARY KEY, guest_id int NOT NULL REFERENCES guests ON DELETE CASCADE);
CREATE FUNCTION edited() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    NEW.edits := OLD.edits + 1;
    IF NEW.name = 'hosted' AND OLD.name <> NEW.name THEN NEW.host_id := 2; END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER edited BEFORE UPDATE ON guests FOR EACH ROW WHEN (OLD.edits < 99) EXECUTE FUNCTION edited();
INSERT INTO guests (name) VALUES ('Anna'), ('Ben');
INSERT INTO cards (guest_id) SELECT 1 + n % 2 FROM generate_series(1, 40) n;
"""


class RekeyCase(ChangeCase):
    """The cases of a class share a server, and each has an empty database `bar`."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()

    def setUp(self):
        self.directory = work_directory()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.rows, self.one = self.cluster.rows, self.cluster.one
        self.url = self.new_database("bar")
        self.files = os.path.join(self.directory, "migrations")
        self.config = os.path.join(self.directory, "central.toml")
        self.settings("")

    def new_database(self, name):
        self.rows(f"DROP DATABASE IF EXISTS {name} (FORCE)", database="postgres")
        self.rows(f"DROP DATABASE IF EXISTS {name}_tapline_changes (FORCE)", database="postgres")
        # Each program has to appear under its own name.
        return self.cluster.create_database(name).replace("&application_name=lab", "")

    def settings(self, text, top=""):
        pathlib.Path(self.config).write_text(f'{top}[backup]\ndir = "{self.directory}/backups"\n'
                                             f'[change]\ndir = "{self.directory}/changes"\n{self.SETTINGS}{text}')

    def start(self, *arguments, env=None):
        return run_command("tapline-central", [*arguments, "--config", self.config, "--json"],
                           env={"DATABASE_URL": self.url, **(env or {})}, timeout_s=self.LIMIT_S)

    def spawn(self, *arguments):
        with open(os.path.join(self.directory, "spawned.log"), "ab") as log:
            run = subprocess.Popen([program("tapline-central"), *arguments, "--config", self.config], stdout=log,
                                   stderr=log, env=clean_environment({"DATABASE_URL": self.url}))
        self.addCleanup(run.wait)
        self.addCleanup(run.kill)
        return run

    def create(self, schema=None):
        """The example, or these tables."""
        os.makedirs(os.path.join(self.files, "app"))
        self.git("init", "-q")
        self.write("start", revision("start", "", schema) if schema else (EXAMPLE / "start.sql").read_text())
        self.up("start")
        self.good("rules", "start")
        if not schema:
            self.rows((EXAMPLE / "rows.sql").read_text())
            self.good("rules", "add", str(EXAMPLE / "rules.sql"), "--card", CARDS[0], "--tap", "1")

    def write_phases(self, *words):
        return [each["id"] for each in self.good("rekey", "write", *words, "--dir", self.files)["revisions"]]

    def moving(self, verb, target):
        return verb, target, "--lineage", "app", "--dir", self.files

    def up(self, target, env=None):
        return self.good(*self.moving("upgrade", target), env=env)

    def down(self, target, *more):
        return self.good(*self.moving("downgrade", target), *more)

    def head(self):
        return self.one("SELECT version_num FROM alembic_version")

    def findings(self):
        return {(each["code"], each["object"]) for each in self.verb("rekey", "verify")[1]["findings"]}

    def dump(self):
        text = subprocess.run(["pg_dump", "-s", "-N", "tapline", self.url], capture_output=True, text=True, check=True)
        return [line for line in text.stdout.splitlines() if not line.startswith("\\")]

    def session(self, name):
        connection = psycopg2.connect(self.cluster.url(application=name))
        connection.autocommit = True
        self.addCleanup(connection.close)
        return connection.cursor()

    def a_day_passes(self):
        self.rows("UPDATE tapline_rekey1.old_use SET seen_at = seen_at - interval '25 hours'")

    def serve(self):
        central = Central(self.directory, self.url, config=self.config).start()
        self.addCleanup(central.stop)
        return central.wait_ready()

    def pouring(self, url, number=1, rate=5):
        journal = pathlib.Path(self.directory, f"journal{number}.db")
        journal.touch()
        adopt(str(journal))
        self.addCleanup(Agent(self.directory, str(journal), url, f"bar-{number}").start().stop)
        tap = TapSim(self.directory, str(journal), f"tap{number}", cards=CARDS, tap=number, seed=number,
                     seconds=7_200, rate=rate).start()
        self.addCleanup(tap.stop)
        return tap

    def assert_each_pour_is_charged_once(self, *taps):
        for tap in taps:
            tap.stop()
        poured = sum(len(tap.lines()) for tap in taps)
        wait_until(lambda: self.one("SELECT count(sent_as) FROM pours") == poured, 120, "every pour is settled")
        self.assertEqual(self.one("SELECT sum(100000 - balance) FROM guests WHERE name ~ '^guest'"),
                         self.one("SELECT sum(paid) FROM pours WHERE sent_as IS NOT NULL"))
        self.good("reconcile")


class Till(threading.Thread):
    """Adds guests with a card each, by `id` or by `uuid`, and reads back the newest card of either kind of till."""

    def __init__(self, case, kind):
        super().__init__(daemon=True)
        self.cursor, self.kind = case.session(f"till-{kind}"), kind
        self.written, self.read, self.failure, self.over = {}, set(), None, threading.Event()
        case.addCleanup(self.stop)
        self.start()

    def run(self):
        try:
            while not self.over.wait(0.05):
                self.sell(f"{self.kind} {uuid.uuid4()}", f"guest_{self.kind}")
        except (psycopg2.Error, AssertionError) as error:
            self.failure = error

    def sell(self, name, key):
        value = "DEFAULT" if self.kind == "id" else "gen_random_uuid()"
        self.cursor.execute(f"WITH g AS (INSERT INTO guests (name, {key}) VALUES (%s, {value}) RETURNING name, {key}) "
                            f"INSERT INTO cards (uid, {key}) SELECT name, {key} FROM g RETURNING {key}", (name,))
        self.written[name] = self.cursor.fetchone()[0]
        self.cursor.execute(f"SELECT uid, name FROM guests JOIN cards USING ({key}) WHERE uid ~ ' ' "
                            "ORDER BY updated_at DESC LIMIT 5")
        for card, guest in self.cursor.fetchall():
            assert card == guest, (card, guest)
            self.read.add(card.split()[0])

    def goes_on(self):
        before = len(self.written)
        wait_until(lambda: self.failure or len(self.written) > before + 1, 30, "the till writes")
        assert self.failure is None, self.failure

    def stop(self):
        self.over.set()
        self.join(30)
        self.cursor.connection.close()
        assert self.failure is None, self.failure
