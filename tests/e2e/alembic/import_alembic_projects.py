"""import-alembic takes projects as they are: their settings, Flask, async, revisions that read, and later additions."""
# ctest: busy pg18

import json
import os
import pathlib
import unittest

from lab import Cluster, run_command
from lab.alembic_project import ENV_PY, ImportCase, Project


def step(revision, parent, upgrade, downgrade="    pass"):
    return revision, parent, "step", None, None, upgrade, downgrade


MUGS = step("0001", None, r"""
    print("creating mugs")
    mugs = op.create_table("mugs", sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.Text))
    op.execute(mugs.insert().values(id=1, name="100% \\ tin"))
    op.get_bind().execute(sa.text("INSERT INTO mugs VALUES (2, :name) -- the second"), {"name": "O'Hara"})
""", "    op.drop_table('mugs')")

READS = step("0002", "0001", """
    bind = op.get_bind()
    if "slug" not in [column["name"] for column in sa.inspect(bind).get_columns("mugs")]:
        op.add_column("mugs", sa.Column("slug", sa.Text))
    rows = bind.execute(sa.text("SELECT id, name FROM mugs WHERE name LIKE '%'")).fetchall()
    bind.execute(sa.text("UPDATE mugs SET slug = :slug WHERE id = :id"),
                 [{"id": row.id, "slug": row.name.lower()} for row in rows])
    op.alter_column("mugs", "slug", nullable=False)
""", "    op.drop_column('mugs', 'slug')")

ASYNC_ENV_PY = """\
import asyncio, os, pydantic
from alembic import context
from sqlalchemy.ext.asyncio import create_async_engine

class Settings(pydantic.BaseModel):
    DATABASE_URL: pydantic.PostgresDsn
    SECRET_KEY: str

def migrate(connection):
    context.configure(connection=connection)
    with context.begin_transaction():
        context.run_migrations()

async def main():
    engine = create_async_engine(str(Settings(**os.environ).DATABASE_URL))
    async with engine.connect() as connection:
        await connection.run_sync(migrate)
    await engine.dispose()

asyncio.run(main())
"""

FLASK_APP = """\
import flask, flask_migrate, flask_sqlalchemy, psycopg2
app = flask.Flask(__name__)
app.config["SQLALCHEMY_DATABASE_URI"] = {url!r}
db = flask_sqlalchemy.SQLAlchemy(app)
flask_migrate.Migrate(app, db)
with app.app_context():
    flask_migrate.upgrade()
with psycopg2.connect({url!r}) as connection:
    connection.cursor().execute("CREATE TABLE IF NOT EXISTS starts ()")
"""
FLASK_TEMPLATE = pathlib.Path("/usr/lib/python3/dist-packages/flask_migrate/templates/flask")


def url_of(cluster):
    return f"postgresql://{cluster.USER}@/bar?host={cluster.directory}&port={cluster.PORT}"


class ImportProjects(ImportCase):
    def central(self, url, *arguments, code=0):
        command = [*arguments, "--dir", self.files, "--lineage", "app", "--json"]
        done = run_command("tapline-central", command, env={"DATABASE_URL": url}, timeout_s=120)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def contents(self):
        return {path.name: path.read_text() for path in pathlib.Path(self.files).iterdir()}

    def test_an_async_env_py_with_validated_settings_and_no_offline_mode(self):
        Project(self.project, [MUGS, READS], env_py=ASYNC_ENV_PY)
        error = self.run_import("--no-verify", code=3)["error"]
        self.assertEqual(error["kind"], "not_rendered")
        self.assertIn("SECRET_KEY", error["message"])
        result = self.run_import(env={"SECRET_KEY": "x"}, code=1)
        self.assertEqual(result["by_hand"], ["0002"])
        self.assertEqual([(proof["outcome"], proof["notes"]) for proof in result["steps"]],
                         [("equal", []), ("not_imported", []), ("equal", []), ("equal", [])])

    def test_a_step_that_tolerates_a_missing_result_is_not_taken_for_rendered(self):
        query = "    rows = op.get_bind().execute(sa.text('SELECT 1'))\n    "
        uses = ["pass", "for row in rows or []: pass", "if rows is not None: rows.all()",
                "try: list(rows)\n    except: pass", "pass"]
        Project(self.project, [step(f"000{n}", f"000{n - 1}" if n else None, query + use)
                               for n, use in enumerate(uses)])
        error = self.run_import("--no-verify", code=3)["error"]
        self.assertEqual([each["id"] for each in error["steps"]], ["0001", "0002", "0003"])

    def test_a_flask_app_that_migrates_when_it_starts_leaves_its_database_alone(self):
        project = Project(self.project, [MUGS], env_py=(FLASK_TEMPLATE / "env.py").read_text())
        os.remove(f"{self.project}/alembic.ini")
        os.rename(f"{self.project}/alembic", f"{self.project}/migrations")
        project.write("migrations/alembic.ini", (FLASK_TEMPLATE / "alembic.ini.mako").read_text())
        with Cluster() as cluster:
            cluster.create_database("bar")
            project.write("shop.py", FLASK_APP.format(url=url_of(cluster)))
            self.assertTrue(self.run_import(env={"FLASK_APP": "shop"})["equal"])
            self.assertEqual(cluster.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'"), [])

    def test_a_database_that_cannot_be_redirected_is_not_opened(self):
        env_py = ENV_PY.replace('os.environ["DATABASE_URL"]', '"sqlite:///shop.db"')
        Project(self.project, [MUGS], env_py=env_py)
        for options in ([], ["--no-verify"]):
            self.assertEqual(self.run_import(*options, code=3)["error"]["kind"], "alembic_elsewhere")
        self.assertFalse(os.path.exists(f"{self.project}/shop.db"))

    def test_revisions_that_read_stop_neither_later_ones_nor_recognise(self):
        project = Project(self.project, [MUGS, READS, step("0003", "0002", """
    from alembic import context
    if not context.is_offline_mode():
        for row in op.get_bind().execute(sa.text("SELECT id FROM mugs WHERE id > 100")):
            op.execute(f"DELETE FROM mugs WHERE id = {row.id}")
"""), step("0004", "0003", """
    op.create_index("ix", "mugs", ["slug"])
    op.execute("CREATE ROLE reader")  # runs three times on the import's one server
""", "    op.drop_index('misspelt')")])
        result = self.run_import(code=1)
        self.assertEqual([(missing["id"], missing["recorded"]) for missing in result["missing"]],
                         [("0002", True), ("0003", True)])
        self.assertEqual(self.outcomes(result, "upgrade")["0004"], "equal")
        self.assertEqual(self.outcomes(result, "downgrade"),
                         {"0004": "alembic_fails", "0003": "equal", "0002": "equal", "0001": "equal"})
        self.assertEqual(result["by_hand"], ["0002", "0003", "0004"])
        self.assertIn("UPDATE mugs SET slug = 'o''hara' WHERE id = 2;", self.read("0002")[1])
        self.assertNotIn("pg_catalog", self.read("0002")[1])
        with Cluster() as cluster:
            cluster.create_database("bar")
            url = url_of(cluster)
            project.alembic(url, "upgrade", "head")
            (lineage,) = self.central(url, "recognise")["lineages"]
            self.assertEqual((lineage["state"], lineage["equal"]), ("fits", [["0004"]]))
            self.central(url, "check")
            self.assertEqual(self.central(url, "verify-migrations", code=3)["error"]["kind"], "refused_by_revision")

    def test_a_second_run_adds_and_lints_only_the_new_revisions(self):
        project = Project(self.project, [MUGS])
        self.run_import("--no-verify")
        with open(self.read("0001")[0], "a", encoding="utf-8") as file:
            file.write("-- reviewed\n")
        first = self.contents()
        self.assertEqual(self.run_import("--no-verify")["revisions"], [])
        project.add(2, *step("0002", "0001", """
    op.create_index("ix_name", "mugs", ["name"])
    with op.get_context().autocommit_block():
        op.create_index("ix_both", "mugs", ["name", "id"], postgresql_concurrently=True)
""", "    op.drop_index('ix_both'); op.drop_index('ix_name')"))
        result = self.run_import(code=1)
        self.assertEqual(result["already_imported"], ["0001"])
        self.assertEqual([(proof["id"], proof["outcome"]) for proof in result["steps"]], [("0002", "equal")] * 2)
        part, last = result["revisions"][0]["files"]
        blocked = [finding["file"] for finding in result["lint"]["findings"] if finding["severity"] == "block"]
        self.assertIn(part, blocked)
        second = self.contents()
        self.assertLess(first.items(), second.items())
        self.assertNotIn("allow", second[part])
        # A crash between the two parts leaves this state.
        os.remove(f"{self.files}/{last}")
        self.run_import("--no-verify", code=1)
        self.assertEqual(self.contents(), second)
        project.add(3, *step("0000", None, "    pass"))
        project.add(1, *step("0001", "0000", "    pass"))
        self.assertEqual(self.run_import("--no-verify", code=3)["error"]["kind"], "history_changed")
        self.project += "/other"
        Project(self.project, [step("other", None, "    pass")])
        self.assertEqual(self.run_import("--no-verify", code=2)["error"]["kind"], "file_exists")
        self.assertEqual((self.contents(), self.leftovers()), (second, []))


if __name__ == "__main__":
    unittest.main(verbosity=2)
