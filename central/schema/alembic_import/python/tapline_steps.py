"""Prints the SQL of each migration step, in the form that rendered.hpp describes."""

import functools
import json
import re
import traceback
from typing import Any, Callable, Dict, Iterator, NoReturn, Optional, TextIO

from alembic.runtime.migration import MigrationContext
from sqlalchemy import event
from sqlalchemy.engine import Engine
from sqlalchemy.engine.url import make_url
from sqlalchemy.sql import elements

from tapline_connections import OtherDatabase

SAVEPOINTS = (elements.SavepointClause, elements.ReleaseSavepointClause, elements.RollbackToSavepointClause)


class NeedsDatabase(BaseException):
    """The step can't be rendered offline. Its own `except Exception` must not hide that."""


class OfflineResult:
    """Replaces Alembic's None, which a step could take for a result without rows."""

    def __init__(self, refuse: Callable[[str], NoReturn]) -> None:
        self.refuse = refuse

    def read(self, *_: Any) -> NoReturn:
        self.refuse("the step reads the result of a statement")

    __getattr__ = __iter__ = __next__ = __bool__ = __enter__ = __exit__ = read


def terminated(statement: str) -> str:
    may_end_in_comment = "--" in statement.rpartition("\n")[2]
    return statement + ("\n;" if may_end_in_comment else ";")


def literal(value: Any) -> str:
    if hasattr(value, "dumps") and hasattr(value, "obj"):  # psycopg's Json
        value = json.dumps(value.obj, default=str)
    value = getattr(value, "adapted", getattr(value, "obj", value))  # the drivers' Binary
    if value is None:
        return "NULL"
    if type(value) in (bool, int, float):
        return f"({value})" if value < 0 else str(value)
    if isinstance(value, tuple):
        return f"({', '.join(map(literal, value))})"
    if isinstance(value, list):
        return f"ARRAY[{', '.join(map(literal, value))}]" if value else "'{}'"
    text = "\\x" + value.hex() if isinstance(value, (bytes, bytearray)) else str(value)
    return "'" + text.replace("'", "''") + "'"


def with_literals(statement: str, values: Any, execution: Any) -> str:
    if execution.dialect.paramstyle == "numeric_dollar":
        by_name = {f"${number}": literal(value) for number, value in enumerate(values, 1)}
        return re.sub(r"\$\d+", lambda match: by_name.get(match.group(), match.group()), statement)
    if not values:
        return statement if execution.no_parameters else statement.replace("%%", "%")
    if isinstance(values, (list, tuple)):
        return statement % tuple(map(literal, values))
    return statement % {name: literal(value) for name, value in values.items()}


def is_reflection() -> bool:
    """Whether SQLAlchemy itself is reading the catalog, as it does for an Inspector or checkfirst."""
    modules = (frame.f_globals.get("__name__") for frame, _ in traceback.walk_stack(None))
    return "sqlalchemy.dialects.postgresql.base" in modules


class StepPrinter:
    def __init__(self, out: TextIO) -> None:
        self.out = out
        self.in_step = False
        self.original_configure: Any = MigrationContext.configure
        setattr(MigrationContext, "configure", self.configure)

    def configure(self, *positional: Any, **arguments: Any) -> Any:
        find_steps: Any = (arguments.get("opts") or {}).get("fn")
        if find_steps is None:  # a context that the project makes for itself
            return self.original_configure(*positional, **arguments)

        def steps(*state: Any) -> Iterator[Any]:
            for step in find_steps(*state):
                step.migration_fn = self.watched(step, step.migration_fn)
                yield step

        return self.make_context({**arguments, "opts": {**arguments["opts"], "fn": steps}})

    def watched(self, step: Any, function: Any) -> Callable[..., None]:
        @functools.wraps(function)
        def run(**arguments: Any) -> None:
            self.in_step = True
            try:
                self.run_step(step, functools.partial(function, **arguments))
            finally:
                self.in_step = False

        return run

    def print_failure(self) -> None:
        print("-- Failed", json.dumps(traceback.format_exc()), file=self.out)

    def make_context(self, arguments: Dict[str, Any]) -> Any:
        raise NotImplementedError

    def run_step(self, step: Any, function: Callable[[], None]) -> None:
        raise NotImplementedError


class Renderer(StepPrinter):
    """Alembic's offline mode, set up to print what it would run online and to go on after a step fails."""

    def __init__(self, out: TextIO) -> None:
        super().__init__(out)
        self.refusal: Optional[NeedsDatabase] = None
        event.listen(Engine, "before_cursor_execute", self.refuse_statement)

    def make_context(self, arguments: Dict[str, Any]) -> Any:
        # An env.py without an offline mode passes a connection.
        connection = arguments.get("connection")
        url = connection.engine.url if connection else make_url(arguments.get("url") or "postgresql://")
        if url.get_backend_name() != "postgresql":
            raise OtherDatabase(url.drivername)
        arguments.update(connection=None, url=url, dialect_opts={"paramstyle": "named"})
        arguments["opts"].update(literal_binds=True, output_buffer=self.out)
        arguments["opts"].pop("output_encoding", None)
        context = self.original_configure(**arguments)
        context.dialect._backslash_escapes = False  # Online, SQLAlchemy asks the server.
        context.impl.static_output = self.print_output
        context.connection.url = url
        context.connection.execute = functools.partial(self.execute, context.connection.execute)
        return context

    def print_output(self, text: str) -> None:
        print(terminated(text[:-1]) if text.endswith(";") else text, file=self.out)

    def refuse(self, reason: str) -> NoReturn:
        self.refusal = NeedsDatabase(reason)
        raise self.refusal

    def execute(self, render: Any, statement: Any, parameters: Any = None, *more: Any, **named: Any) -> Any:
        """Alembic would ignore the parameters and print NULL for each."""
        named.pop("execution_options", None)
        if isinstance(statement, elements.TextClause) and isinstance(parameters, dict):
            statement, parameters = statement.bindparams(**parameters), None
        if parameters or more or named:
            self.refuse("the step passes parameters that Alembic can't print")
        render(statement)
        return OfflineResult(self.refuse) if self.in_step else None

    def refuse_statement(self, *_: Any) -> None:
        if self.in_step:
            self.refuse("the step uses a connection of its own")

    def run_step(self, step: Any, function: Callable[[], None]) -> None:
        self.refusal = None
        try:
            function()
            if self.refusal:  # The step has caught it with a bare `except`.
                raise self.refusal
        except (Exception, SystemExit, NeedsDatabase, OtherDatabase):
            self.print_failure()


class Recorder(StepPrinter):
    """Prints the statements that steps run online."""

    def __init__(self, out: TextIO) -> None:
        super().__init__(out)
        event.listen(Engine, "after_cursor_execute", self.print_statement, named=True)

    def make_context(self, arguments: Dict[str, Any]) -> Any:
        arguments["opts"]["transaction_per_migration"] = True
        return self.original_configure(**arguments)

    def print_statement(self, **call: Any) -> None:
        execution, values = call["context"], call["parameters"]
        if not self.in_step or execution is None:
            return
        construct = getattr(execution.compiled, "statement", None)
        if isinstance(construct, SAVEPOINTS) or (not execution.isddl and is_reflection()):
            return
        many = call["executemany"] and not isinstance(values, dict) and isinstance(values[0], (dict, list, tuple))
        autocommit = call["conn"].get_execution_options().get("isolation_level") == "AUTOCOMMIT"
        for row in values if many else [values]:
            text = terminated(with_literals(call["statement"], row, execution).strip())
            print(f"COMMIT;\n{text}\nBEGIN;" if autocommit else text, file=self.out)

    def run_step(self, step: Any, function: Callable[[], None]) -> None:
        print("-- Running", step.short_log, file=self.out)
        try:
            function()
        except BaseException:
            self.print_failure()
            raise
