"""Sends the project's database connections to tapline's private server, whatever its settings name."""

import importlib
from typing import Any, Callable, Dict, Set

from sqlalchemy import event
from sqlalchemy.engine import Engine

DRIVERS = ("psycopg2", "psycopg", "asyncpg")
# Only these arguments are passed on, because none of them can choose a server.
KEPT_ARGUMENTS = frozenset((
    "autocommit", "client_encoding", "connection_class", "connection_factory", "context", "cursor_factory", "loop",
    "options", "prepare_threshold", "record_class", "row_factory", "server_settings", "statement_cache_size",
))


class OtherDatabase(BaseException):
    """A connection that can't be redirected. The project's `except Exception` must not hide it."""


def installed(name: str) -> Any:
    try:
        return importlib.import_module(name)
    except ImportError:
        return None


def require_known_driver(dialect: Any, *_: Any) -> None:
    if dialect.name != "postgresql" or dialect.driver not in DRIVERS:
        raise OtherDatabase(f"{dialect.name}+{dialect.driver}")


class Redirect:
    """Patches the drivers rather than SQLAlchemy, because projects also connect without it."""

    def __init__(self, server: Dict[str, str], database: str) -> None:
        self.server = server
        self.database = database
        self.engines: Set[Any] = set()
        psycopg2, psycopg, asyncpg = map(installed, DRIVERS)
        if psycopg2:
            psycopg2.connect = self.redirected(psycopg2.connect, "dbname")
        if psycopg:
            for kind in (psycopg.Connection, psycopg.AsyncConnection):
                kind.connect = classmethod(self.redirected(kind.connect.__func__, "dbname", kept_positional=1))
            psycopg.connect = psycopg.Connection.connect
        if asyncpg:
            asyncpg.connect = asyncpg.connection.connect = self.redirected(asyncpg.connect, "database")
        event.listen(Engine, "do_connect", require_known_driver)
        event.listen(Engine, "engine_connect", self.on_connection, named=True)

    def redirected(self, original: Any, database_key: str, kept_positional: int = 0) -> Callable[..., Any]:
        def connect(*positional: Any, **arguments: Any) -> Any:
            kept = {name: value for name, value in arguments.items() if name in KEPT_ARGUMENTS}
            return original(*positional[:kept_positional], **kept, **self.server, **{database_key: self.database})

        return connect

    def on_connection(self, **arguments: Any) -> None:
        # An engine with a `creator` of its own skips do_connect.
        require_known_driver(arguments["conn"].dialect)
        self.engines.add(arguments["conn"].engine)

    def switch_to(self, database: str) -> None:
        self.database = database
        for engine in self.engines:
            engine.dispose()
