"""Runs the real Alembic in forks of a process that has imported it already.

Importing SQLAlchemy takes most of a call's time, and an import of a project calls Alembic several times per revision.
The long run uses the installed program throughout."""

import atexit
import functools
import gc
import importlib
import marshal
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import threading
import traceback

from .long_run import LONG
from .waiting import work_directory

INSTALLED = "/usr/bin/alembic"
MOST_REQUEST_BYTES = 1 << 20
CLIENT = """#!{python} -IS
import marshal, os, socket, sys
server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
server.connect({address!r})
socket.send_fds(server, [marshal.dumps((sys.argv, os.getcwd(), dict(os.environ)))], [0, 1, 2])
code = server.recv(1)
sys.exit(code[0] if code else "the fork that ran Alembic has crashed")
"""


@functools.cache
def quick_alembic() -> str:
    """The path of a program that is called like `alembic`. Use INSTALLED to test signals, timeouts, or variables that
    Python reads when it starts."""
    if LONG:
        return INSTALLED
    directory = work_directory(on_disk=True)  # containers mount /dev/shm with noexec
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    os.chmod(directory, 0o700)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(f"{directory}/socket")
        listener.listen()
        server = subprocess.Popen(["setpriv", "--pdeathsig=KILL", sys.executable, "-B", "-m", __name__],
                                  stdin=listener.fileno(), cwd=pathlib.Path(__file__).parents[1])
    atexit.register(server.wait)
    atexit.register(server.kill)
    client = pathlib.Path(directory, "alembic")
    client.write_text(CLIENT.format(python=sys.executable, address=f"{directory}/socket"))
    client.chmod(0o700)
    return str(client) if os.access(client, os.X_OK) else INSTALLED


def end_with(client: socket.socket) -> None:
    client.recv(1)
    os._exit(1)


def run_request(client: socket.socket) -> int:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    request, streams, _, _ = socket.recv_fds(client, MOST_REQUEST_BYTES, 3)
    threading.Thread(target=end_with, args=(client,), daemon=True).start()
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
    sys.argv, directory, environment = marshal.loads(request)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    sys.dont_write_bytecode = "PYTHONDONTWRITEBYTECODE" in environment
    try:
        sys.modules["alembic.config"].main()
    except SystemExit as end:
        if isinstance(end.code, str):
            print(end.code, file=sys.stderr)
            return 1
        return (end.code or 0) % 256
    except Exception:
        traceback.print_exc()
        return 1
    finally:
        sys.stdout.flush()
    return 0


def serve(listener: socket.socket) -> None:
    for module in ("alembic.config", "sqlalchemy.dialects.postgresql", "psycopg2.extras", "asyncpg", "flask_migrate",
                   "flask_sqlalchemy", "pydantic", "sqlalchemy.ext.asyncio"):
        importlib.import_module(module)
    gc.freeze()  # or each fork's collector would copy every page
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        with listener.accept()[0] as client:
            if os.fork() == 0:
                client.send(bytes([run_request(client)]))
                os._exit(0)


if __name__ == "__main__":
    serve(socket.socket(fileno=0))
