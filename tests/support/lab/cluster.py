"""A PostgreSQL of our own: a temporary directory, a Unix socket, no TCP."""

import atexit
import contextlib
import glob
import os
import pwd
import shutil
import signal
import subprocess
import time
import urllib.parse

import psycopg2

from .long_run import LONG
from .waiting import TimedOut, kept_open, wait_until, work_directory

# The pilot's own name. Not `tapline`: in a schema of that name "$user" would hide public.alembic_version.
USER = "beer_user"
SETTINGS = """
listen_addresses = ''
unix_socket_directories = '{directory}'
port = {port}
max_connections = 80
# A server whose default is off, and whose WAL writer is lazy, loses every commit that was acked
# without SET LOCAL synchronous_commit = on when the postmaster is killed.
synchronous_commit = off
wal_writer_delay = 10s
wal_writer_flush_after = 1GB
# Each scratch database fills a segment: neither written full of zeros first, nor kept for a day that never comes.
wal_init_zero = off
wal_recycle = off
log_line_prefix = '%m [%p] %a '
log_lock_waits = on
# In the data directory, which is removed. A killed server would leave its segments in /dev/shm for ever.
dynamic_shared_memory_type = mmap
"""
INITDB_OPTIONS = ["-U", USER, "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8", "-N"]
# The short tests of ./test have little data and start hundreds of servers. Each touches its buffers for the first time
# and searches all of them whenever it drops a table. The long run and the benchmarks keep PostgreSQL's default.
if "TAPLINE_CLUSTERS" in os.environ and not LONG:
    SETTINGS += "shared_buffers = 12MB\n"
    INITDB_OPTIONS.append("--wal-segsize=1")  # each server starts from a copy, which includes a segment
# Central and the tests need a pg_dump that fits the server.
if os.environ.get("TAPLINE_POSTGRES"):
    os.environ["PATH"] = os.environ["TAPLINE_POSTGRES"] + os.pathsep + os.environ["PATH"]


def server_programs():
    """Debian has one version per release; beside others of somebody's, 15 is what tapline was written for."""
    if os.environ.get("TAPLINE_POSTGRES"):
        return os.environ["TAPLINE_POSTGRES"]
    places = sorted(glob.glob("/usr/lib/postgresql/*/bin"), key=lambda place: "/15/" not in place)
    found = (places or [os.path.dirname(shutil.which("postgres") or "")])[0]
    if not found:
        raise RuntimeError("PostgreSQL isn't installed: apt-get install postgresql")
    return found


def as_postgres(command):
    """PostgreSQL refuses to run as root."""
    if os.geteuid() != 0:
        return command
    return ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", *command]


def postmaster_pid(directory):
    """Of a server whose data lies in the directory or one below; None when none lives there."""
    for path in glob.glob(os.path.join(directory, "postmaster.pid")) + glob.glob(f"{directory}/*/postmaster.pid"):
        try:
            with open(path, encoding="utf-8") as lines:
                pid = int(lines.readline())
            with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as stat:
                if stat.read().rpartition(")")[2].split()[0] != "Z":
                    return pid
        except (OSError, ValueError):
            continue
    return None


# Copies have one system identifier, by which a change knows its server, so two that live beside each other aren't copies.
living = set()
own_templates = None


def template(name=USER):
    """Where what initdb made first is kept, because most of a short test's time would be its own. ./test gives all
    tests one directory for it. Another name: a cluster that somebody has prepared further."""
    global own_templates
    shared = os.environ.get("TAPLINE_CLUSTERS")
    if shared is None and own_templates is None:
        own_templates = work_directory("tapline-pg-")
        atexit.register(shutil.rmtree, own_templates, ignore_errors=True)
    return os.path.join(shared or own_templates, name)


def keep(data, kept):
    """For the next test; its server doesn't run. Unpacking one archive is cheaper than copying a thousand files."""
    partial = f"{kept}.{os.getpid()}"
    subprocess.run(["tar", "--create", "--sparse", "--file", partial, "--directory", data, "."], check=True)
    os.rename(partial, kept)  # if another test was first, whoever is reading its archive keeps that one


def unpack(kept: str, data: str) -> None:
    os.mkdir(data, 0o700)
    subprocess.run(["tar", "--extract", "--record-size=256K", "--file", kept, "--directory", data], check=True)


def make_data(data, directory, prepared):
    """Whether it is what somebody has prepared under that name."""
    kept = template()
    if prepared and not living and os.path.exists(template(prepared)):
        unpack(template(prepared), data)
        living.add(directory)
        return True
    if living or not os.path.exists(kept):
        command = [os.path.join(server_programs(), "initdb"), "-D", data, *INITDB_OPTIONS]
        made = subprocess.run(
            as_postgres(command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd="/", timeout=120, check=False
        )
        if made.returncode != 0:
            raise RuntimeError(f"initdb failed: {made.stdout.decode(errors='replace')}")
    else:
        unpack(kept, data)
    if not os.path.exists(kept):
        keep(data, kept)
    living.add(directory)
    return False


class Cluster:
    USER = USER
    PORT = 5432  # names the socket file only

    def __init__(self, keep=False, environment="dev", prepared=None):
        """prepared: the name under which keep_as() of an earlier test has left one; is_prepared tells whether it did."""
        self.keep = keep
        self.environment = environment
        self.directory = work_directory("tapline-pg-")
        self.data = os.path.join(self.directory, "data")
        self.log = os.path.join(self.directory, "server.log")
        self.process = None
        if os.geteuid() == 0:
            postgres = pwd.getpwnam("postgres")
            os.chown(self.directory, postgres.pw_uid, postgres.pw_gid)
        self.is_prepared = make_data(self.data, self.directory, prepared)
        with open(os.path.join(self.data, "postgresql.conf"), "a", encoding="utf-8") as conf:  # the last line counts
            conf.write(SETTINGS.format(directory=self.directory, port=self.PORT))

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def url(self, database="bar", application="lab"):
        host = urllib.parse.quote(self.directory, safe="")
        return f"postgresql://{USER}@/{database}?host={host}&port={self.PORT}&application_name={application}"

    @property
    def socket_file(self):
        return os.path.join(self.directory, f".s.PGSQL.{self.PORT}")

    def connect(self, database="bar"):
        connection = psycopg2.connect(self.url(database), connect_timeout=10)
        connection.autocommit = True
        return connection

    def start(self, timeout_s=30):
        """After a SIGKILL the old backends need a moment to notice; until then the new postmaster
        refuses the data directory."""
        deadline = time.monotonic() + timeout_s
        while True:
            log = open(self.log, "ab")
            command = as_postgres([os.path.join(server_programs(), "postgres"), "-D", self.data])
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", start_new_session=True
            )
            log.close()
            while self.process.poll() is None and time.monotonic() < deadline:
                try:
                    # Else every database would be production.
                    self.rows(f"ALTER ROLE ALL SET tapline.environment = '{self.environment}'", database="postgres")
                    return
                except psycopg2.OperationalError:
                    time.sleep(0.05)
            if time.monotonic() >= deadline:
                self.stop()
                raise TimedOut(f"PostgreSQL didn't start within {timeout_s} s:\n{self.log_tail()}")
            time.sleep(0.2)

    def log_tail(self):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return "".join(log.readlines()[-20:])

    def sigkill(self):
        """The postmaster only, as the kernel's OOM killer would do it; its children see it and end."""
        self.process.send_signal(signal.SIGKILL)
        self.process.wait(10)

    def halt(self):
        """Ends as an operator ends it, so that its directory can be copied."""
        self.process.send_signal(signal.SIGINT)
        self.process.wait(30)

    def keep_as(self, name):
        """For the clusters that later tests make. Only where ./test gives them a directory: a program alone would pay for
        it more than it gains."""
        if "TAPLINE_CLUSTERS" in os.environ and len(living) == 1 and not os.path.exists(template(name)):
            self.halt()
            keep(self.data, template(name))
            self.start()

    def restart_after_kill(self):
        self.sigkill()
        self.start()

    def stop(self):
        if self.process is not None and self.process.poll() is None:
            for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGKILL):
                self.process.send_signal(number)
                try:
                    self.process.wait(15)
                    break
                except subprocess.TimeoutExpired:
                    continue
        living.discard(self.directory)
        if not self.keep:
            shutil.rmtree(self.directory, ignore_errors=True)

    def create_database(self, name="bar"):
        self.rows(f'CREATE DATABASE "{name}" TEMPLATE template0 STRATEGY file_copy', database="postgres")
        return self.url(name)

    def one(self, sql, parameters=(), database="bar"):
        rows = self.rows(sql, parameters, database)
        return rows[0][0] if rows else None

    def rows(self, sql, parameters=(), database="bar"):
        kept = kept_open.connections
        connection = None if kept is None else kept.pop((self, database), None)
        if connection is not None:
            try:
                return self.answer(connection, sql, parameters, database)
            except psycopg2.OperationalError:
                pass  # its server or its database has gone since; a new connection tells what is there now
        return self.answer(self.connect(database), sql, parameters, database)

    def answer(self, connection, sql, parameters, database):
        """Keeps the connection while somebody waits, else closes it."""
        with contextlib.ExitStack() as stack:
            stack.callback(connection.close)
            with connection.cursor() as cursor:
                cursor.execute(sql, parameters or None)
                found = cursor.fetchall() if cursor.description else []
            if kept_open.connections is not None:
                kept_open.connections[self, database] = connection
                stack.pop_all()
        return found

    def wait_idle(self, timeout_s=10):
        """No other client's transaction is open."""
        sql = "SELECT count(*) FROM pg_stat_activity WHERE state LIKE 'idle in tr%' AND pid <> pg_backend_pid()"
        wait_until(lambda: self.one(sql) == 0, timeout_s, "every transaction ends")
