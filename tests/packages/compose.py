"""The commands of docs/reference/containers.md lead from an existing database to settled pours. The booted machine is
both the bar's PostgreSQL and a Pi. Needs what container.py needs, and buildah and bubblewrap."""

import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import psycopg2

import container
from container import PASSWORD, PATIENCE_S, output
from engine import Service
from lab import report, wait_until
from lab.existing_bar import BASELINE, OPEN_VISITS, TO_0016, VERSION_TABLE
from lab.programs import ROOT, Finished

FILE = Path(ROOT, "examples/compose/compose.yaml")
PAGE = Path(ROOT, "docs/reference/containers.md").read_text(encoding="utf-8")
FIRST_START, OPERATE, EDIT, UPGRADE = re.findall(r"^```sh\n(.*?)^```$", PAGE, re.S | re.M)
PAGE_PASSWORD = "correct-horse-battery"
setUpModule = container.setUpModule


class Syntax(unittest.TestCase):
    def test_compose_accepts_the_file_with_the_documented_variable(self):
        if not shutil.which("docker-compose"):
            report("the compose file is NOT validated: docker-compose isn't installed; conda-forge has it")
            self.skipTest("needs docker-compose")
        work = self.enterContext(tempfile.TemporaryDirectory())
        output("sh", "-c", FIRST_START.splitlines()[0], cwd=work)
        model = output("docker-compose", f"--file={FILE}", f"--env-file={work}/.env", "config", "--format=json",
                       env={"PATH": os.environ["PATH"], "HOME": work, "DOCKER_HOST": f"unix://{work}/no-engine"})
        self.assertEqual(json.loads(model)["networks"]["bar"]["name"], "bar_default")


class Compose(container.ServedCase):
    @classmethod
    def packages(cls):
        return [container.PACKAGES["tapline-agent"], container.PACKAGES["tapline-tools"]]

    @classmethod
    def inside(cls, *words, stdin=""):
        done = subprocess.run(cls.service.command(*words), input=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        print(f"$ {shlex.join(words)}\n{done.stdout}")
        if done.returncode:
            raise Finished(f"{shlex.join(words)}: exit {done.returncode}")
        return done.stdout

    @classmethod
    def follow(cls, line, stdin=""):
        """Does what a line of the page asks of compose, and returns the output."""
        entrypoint = cls.service.image["Entrypoint"] if cls.service.image else []
        match shlex.split(line):
            case ["docker", "compose", "run", "--rm", "--entrypoint", editor, "central", file]:
                cls.inside(editor, "--version")
                return cls.inside("sed", "-i", r'/^\[page]/a zone = "Europe/Berlin"', file)
            case ["docker", "compose", "build"]:
                return cls.service.build()
            case ["docker", "compose", "up", "-d", "--wait"] | ["docker", "compose", "restart"]:
                return cls.service.restart()
            case ["docker", "compose", "run", "--rm", "central", "setup"]:
                # These are the answers that a person types.
                return cls.inside(f"DATABASE_URL=postgresql://bar:{PASSWORD}@postgres/bar", *entrypoint, "setup",
                                  "--name=localhost", "--contact=on call", "--one-person", "--confirm=bar-PROD-OK")
            case ["docker", "compose", "run", "--rm", "central", *words]:
                return cls.inside(*entrypoint, *words)
            case ["docker", "compose", "exec", *words]:
                return cls.inside(*words[words.index("central") + 1:], stdin=stdin)
        raise ValueError(f"the test doesn't know this command: {line}")

    @classmethod
    def serve_central(cls):
        cls.machine.run("psql", "-v", "ON_ERROR_STOP=1", user="postgres", stdin=f"""
            CREATE ROLE root SUPERUSER LOGIN;
            CREATE ROLE bar SUPERUSER LOGIN PASSWORD '{PASSWORD}';
            CREATE DATABASE bar OWNER bar;""")
        cls.connection = psycopg2.connect(dbname="bar", user="root", host=cls.machine.path("/run/postgresql"))
        cls.addClassCleanup(cls.connection.close)
        cls.connection.autocommit = True
        cls.connection.cursor().execute("SET ROLE bar;" + BASELINE)
        cls.bar.seed(cls.connection)
        cls.connection.cursor().execute(TO_0016 + OPEN_VISITS + VERSION_TABLE)
        cls.service = Service(FILE, "central", cls.machine, cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.addClassCleanup(cls.service.stop)
        cls.printed = [cls.follow(line, PAGE_PASSWORD + "\n") or "" for line in FIRST_START.splitlines()[1:]]

    @classmethod
    def invite(cls):
        return re.search(r"TAP1-\S+", "".join(cls.printed))[0]

    def test_pours_settle_once_while_central_is_operated_and_replaced(self):
        with self.pouring():
            for line in (OPERATE + EDIT + UPGRADE).splitlines():
                self.follow(line)
        self.assertGreater(self.one("SELECT count(*) FROM pours"), 20)

    def test_the_page_needs_a_login_and_shows_the_pi(self):
        [url] = re.findall(r"https://localhost:\d+", PAGE)
        curl = ["curl", "--silent", "--location", "--cacert", "/etc/tapline/tls/ca.pem", "--cookie", "jar"]
        form = self.inside(*curl, "--cookie-jar", "jar", f"{url}/devices")
        self.assertNotIn("bar-1", form)
        self.inside(*curl, "--cookie-jar", "jar", "--header", f"Origin: {url}", f"{url}/login",
                    "--data", f"name=anna&password={PAGE_PASSWORD}")
        wait_until(lambda: "bar-1" in self.inside(*curl, f"{url}/devices"), PATIENCE_S, "the page shows the Pi")

    def test_a_backup_holds_the_secrets_of_the_volume(self):
        self.inside("tapline-central", "backup", "key", "recovery.key")
        taken = output(*self.service.command("tapline-central", "backup", "take", "--json"))
        self.assertEqual(json.loads(taken)["missing"], [])

    def test_the_health_check_follows_the_database(self):
        self.one("ALTER ROLE bar NOLOGIN; SELECT 1")
        try:
            self.one("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'bar'")
            wait_until(lambda: not self.service.is_healthy(), PATIENCE_S, "central is unhealthy")
        finally:
            self.one("ALTER ROLE bar LOGIN; SELECT 1")
        wait_until(self.service.is_healthy, PATIENCE_S, "central is healthy again")


if __name__ == "__main__":
    unittest.main(verbosity=2)
