"""An Alembic project, and a test case that imports it."""

import glob
import json
import os
import shutil
import subprocess
import unittest

from .alembic_server import quick_alembic
from .programs import clean_environment, run_command
from .waiting import work_directory

INI = "[alembic]\nscript_location = %(here)s/alembic\nsqlalchemy.url = postgresql://nobody@/nothing?host=%(here)s\n"
ENV_PY = """\
import os, sqlalchemy
from alembic import context
config = context.config
config.set_main_option("sqlalchemy.url", os.environ["DATABASE_URL"])
url = config.get_main_option("sqlalchemy.url")
if context.is_offline_mode():
    context.configure(url=url, literal_binds=True, dialect_opts={"paramstyle": "named"})
    with context.begin_transaction(): context.run_migrations()
else:
    with sqlalchemy.create_engine(url).connect() as connection:
        context.configure(connection=connection)
        with context.begin_transaction(): context.run_migrations()
"""
HEAD = '''"""{message}

Revision ID: {id}
Revises: {down}
Create Date: 2025-11-0{day} 10:00:00

What it is for.
tapline: not a marker
"""
from alembic import op
import sqlalchemy as sa
revision = {id!r}
down_revision = {down!r}
branch_labels = {labels!r}
depends_on = {depends!r}

'''


class Project:
    def __init__(self, directory, steps, ini=INI, env_py=ENV_PY):
        self.directory = directory
        os.makedirs(f"{directory}/alembic/versions")
        self.write("alembic.ini", ini)
        self.write("alembic/env.py", env_py)
        for day, step in enumerate(steps):
            self.add(day % 9 + 1, *step)

    def write(self, name, text):
        with open(f"{self.directory}/{name}", "w", encoding="utf-8") as out:
            out.write(text)

    def add(self, day, revision, down, message, labels, depends, up, back):
        head = HEAD.format(id=revision, down=down, message=message, labels=labels, depends=depends, day=day)
        text = f"{head}def upgrade():\n{up}\ndef downgrade():\n{back}\n"
        self.write(f"alembic/versions/{revision}_x.py", text)

    def alembic(self, url, *arguments):
        done = subprocess.run(
            [quick_alembic(), *arguments],
            cwd=self.directory,
            env=clean_environment({"DATABASE_URL": url}),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=60,
            check=False,
            encoding="utf-8",
        )
        if done.returncode != 0:
            raise AssertionError(f"alembic {arguments}: {done.stdout}")


class ImportCase(unittest.TestCase):
    def setUp(self):
        self.directory = work_directory()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.project = f"{self.directory}/project"
        self.files = f"{self.directory}/files"

    def run_import(self, *arguments, code=0, env=None, to=None):
        command = ["import-alembic", self.project, "--json", *arguments]
        if "--alembic" not in arguments:
            command += ["--alembic", quick_alembic()]
        if "--verify" not in arguments:
            command += ["--dir", to or self.files]
        # A database that must never be touched: its `%40` would even end env.py.
        hostile = {"DATABASE_URL": f"postgresql://bar:p%40ss@/bar?host={self.directory}", "PGHOST": self.directory}
        done = run_command("tapline-central", command, env={**hostile, **(env or {})}, timeout_s=540)
        self.assertEqual(done.returncode, code, f"{command}: {done.stdout}\n{done.stderr}")
        return json.loads(done.stdout)

    def outcomes(self, result, direction):
        return {each["id"]: each["outcome"] for each in result["steps"] if each["direction"] == direction}

    def read(self, revision):
        (path,) = glob.glob(f"{self.files}/{revision}*.sql")
        with open(path, encoding="utf-8") as file:
            return path, file.read()

    def leftovers(self):
        return [name for name in os.listdir(self.directory) if name.endswith(".tmp")]
