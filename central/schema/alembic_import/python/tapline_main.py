"""Runs one Alembic command for import-alembic, inside the project's own Python. See project.hpp."""

import inspect
import json
import os
import pathlib
import sys
from typing import Any, Dict, TextIO

from alembic.config import CommandLine, Config
from alembic.script import ScriptDirectory

from tapline_connections import OtherDatabase, Redirect
from tapline_steps import Recorder, Renderer

EXIT_OTHER_DATABASE = 78  # project.cpp knows this number.


def take_stdout() -> TextIO:
    """From now on, whatever the project prints goes to stderr and can't be mistaken for SQL."""
    out = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    sys.stdout = sys.stderr
    return out


def read_config(request: Dict[str, Any], options: Any, out: TextIO) -> Any:
    ini = pathlib.Path(request["config"])
    arguments: Dict[str, Any] = {"cmd_opts": options, "stdout": out}
    if "toml_file" in inspect.signature(Config).parameters:
        arguments["toml_file"] = str(ini) if ini.suffix == ".toml" else "pyproject.toml"
    config = Config(None if ini.suffix == ".toml" else str(ini), **arguments)
    if not config.file_config.has_section(config.config_ini_section):
        config.file_config.add_section(config.config_ini_section)
    config.set_main_option("sqlalchemy.url", request["url"].replace("%", "%%"))
    if ini.with_name("env.py").exists() and config.get_main_option("script_location", ".") == ".":
        config.set_main_option("script_location", str(ini.parent).replace("%", "%%"))
    return config


def enter_flask_app(config: Any) -> Any:
    """Loads the application as `flask db` does, if env.py expects one. Returns the configuration to use."""
    source = pathlib.Path(ScriptDirectory.from_config(config).env_py_location).read_bytes()
    names = compile(source, "env.py", "exec").co_names
    if "flask" not in names or "current_app" not in names:
        return config
    from flask import cli

    os.environ["FLASK_RUN_FROM_CLI"] = "true"  # makes app.run() return
    cli.load_dotenv()
    try:
        app = cli.ScriptInfo(app_import_path=os.environ.get("FLASK_APP")).load_app()
    except cli.NoAppException:
        if b"app_context" in source:  # This env.py creates the application itself.
            return config
        raise
    app.app_context().push()
    extension = app.extensions.get("migrate")
    return extension.migrate.call_configure_callbacks(config) if extension else config


def run(request: Dict[str, Any], out: TextIO) -> None:
    # An application that creates or migrates its tables when it starts does so in a database of its own.
    redirect = Redirect(request["server"], request["startup_database"])
    sys.path.append(os.getcwd())
    sys.argv[1:] = request["arguments"]
    command_line = CommandLine()
    options = command_line.parser.parse_args(request["arguments"])
    prints_sql = request["mode"] != "plain"
    config = read_config(request, options, sys.stderr if prints_sql else out)
    try:
        config = enter_flask_app(config)
    except Exception:
        if request["arguments"][0] not in ("history", "show"):  # These don't need env.py.
            raise
    if request["mode"] == "render":
        Renderer(out)
    else:
        redirect.switch_to(request["database"])
    if request["mode"] == "record":
        Recorder(out)
    command_line.run_cmd(config, options)


def main() -> None:
    with take_stdout() as out:
        try:
            run(json.loads(os.environ.pop("TAPLINE_IMPORT_REQUEST")), out)
        except OtherDatabase as driver:
            print(f"FAILED: {driver}")
            sys.exit(EXIT_OTHER_DATABASE)
    sys.exit(0)
