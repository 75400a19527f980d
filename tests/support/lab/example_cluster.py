"""Runs examples/cluster on one computer, as docs/reference/cluster.md describes. This module stands in for systemd."""

import contextlib
import csv
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess

import psycopg2

from .cluster import postmaster_pid, server_programs
from .programs import ROOT, Finished, Program, clean_environment, program
from .waiting import PATIENCE, free_port, wait_until, work_directory

EXAMPLE = pathlib.Path(ROOT, "examples/cluster")
DATABASES = ("db1", "db2", "db3")
APPS = ("app1", "app2")
MACHINES = (*DATABASES, *APPS, "backup")
PUBLIC_NAME = "central.example"
PORTS = ("PUBLIC", "CENTRAL", "POSTGRES", "PATRONI", "ETCD", "ETCD_PEER", "PGBACKREST")
CAN_COMMIT = """SELECT NOT pg_is_in_recovery() AND (current_setting('synchronous_standby_names') = ''
    OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync'))"""
# The server of pgBackRest 2.45 sometimes crashes. Its unit then restarts it.
PGBACKREST_SERVER = "for _ in $(seq 100); do setpriv --pdeathsig TERM pgbackrest server; sleep 1; done"
STANDBYS = "SELECT application_name, sync_state FROM pg_stat_replication WHERE state = 'streaming'"


def configure(directory, **settings):
    """Runs the example's script with these settings changed. The machines' folders are made in directory/files."""
    file = directory / "cluster.conf"
    changed = "".join(f"{name}={value}\n" for name, value in settings.items())
    file.write_text((EXAMPLE / "cluster.conf").read_text() + changed)
    return subprocess.run([EXAMPLE / "configure", file, directory / "files"], capture_output=True, text=True,
                          timeout=60, check=False)


def last_error(service):
    """The line of its log that most likely says why it doesn't work."""
    lines = pathlib.Path(service.log).read_text(errors="replace").strip().splitlines() or ["it logged nothing"]
    return next((line for line in reversed(lines) if "error" in line.lower()), lines[-1])


def children(pid):
    found = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                found += map(int, (task / "children").read_text().split())
    return found


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def freeze_trees(pids):
    """Stops parents first, so that they start no more children. Returns all that it stopped."""
    send(pids, signal.SIGSTOP)
    return [*pids, *(each for pid in pids for each in freeze_trees(children(pid)))]


class Machine:
    def __init__(self, name, directory, lan):
        self.name = name
        self.root = directory / name
        self.lan = lan
        self.address = lan.addresses[name]
        self.services = {}
        self.frozen = []
        self.env = {"PGBACKREST_CONFIG": self.path("/etc/pgbackrest.conf"), "HOME": str(self.root),
                    "PATH": os.environ["PATH"] + ":/usr/sbin"}

    def path(self, absolute):
        return f"{self.root}{absolute}"

    def read(self, absolute):
        return pathlib.Path(self.path(absolute)).read_text().strip()

    def prefix(self, user=None):
        """A process gets SIGTERM when the thread that started it ends, so a killed test leaves no cluster behind."""
        become = [f"--reuid={user}", f"--regid={user}", "--init-groups"] if user and os.geteuid() == 0 else []
        return [*self.lan.at(self.name), "setpriv", *become, "--pdeathsig", "TERM", "setsid", "env", "-C", self.root]

    def define(self, service, command, user=None, env=None):
        self.services[service] = Program(f"{self.name}-{service}", self.root.parent, [*self.prefix(user), *command],
                                         {**self.env, **(env or {})})

    def run(self, *command, user=None, env=None, stdin="", check=True):
        done = subprocess.run([*self.prefix(user), *command], env=clean_environment({**self.env, **(env or {})}),
                              input=stdin, capture_output=True, text=True, timeout=120 * PATIENCE, check=False)
        if check and done.returncode != 0:
            raise Finished(f"{self.name}: {command}: exit {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def start(self, *services):
        """Starts these services, or else all, unless they run."""
        for name in services or self.services:
            if not self.services[name].running:
                self.services[name].start()

    def check_services(self):
        for service in self.services.values():
            if service.process and not service.running:
                raise Finished(f"{service.name} has ended: {last_error(service)}")

    def listens_on(self, port):
        return bool(self.run("ss", "--no-header", "--listening", "--tcp", "src", f"{self.address}:{port}").stdout)

    def postmaster(self):
        return postmaster_pid(self.path("/var/lib/postgresql/tapline"))

    def freeze(self, *services):
        """Stops the processes of these services, or else all. The kernel still answers TCP. Patroni detaches
        PostgreSQL, which therefore counts as the service `postgres`."""
        pids = {name: service.pid for name, service in self.services.items() if service.running}
        pids["postgres"] = self.postmaster()
        self.frozen += freeze_trees([pids[name] for name in services or pids if pids.get(name)])

    def thaw(self):
        send(self.frozen, signal.SIGCONT)
        self.frozen = []

    def kill(self, *services):
        """Freezes them first, so that none can react to another's death."""
        self.freeze(*services)
        send(self.frozen, signal.SIGKILL)
        for service in self.services.values():
            if service.process and service.pid in self.frozen:
                service.wait(30)
        self.frozen = []

    def shut_down(self):
        self.thaw()
        if self.services:
            self.kill(*self.services)
        if pid := self.postmaster():
            send([pid], signal.SIGQUIT)  # SIGKILL would leave its shared memory behind
            wait_until(lambda: not self.postmaster(), 30, f"PostgreSQL on {self.name} ends")


class ExampleCluster:
    """`with ExampleCluster(lan) as cluster: cluster.start()`. settings: those of cluster.conf."""

    def __init__(self, lan, keep=False, **settings):
        self.lan = lan
        self.keep = keep
        self.directory = pathlib.Path(work_directory("tapline-cluster-"))
        self.machines = {name: Machine(name, self.directory, lan) for name in MACHINES}
        self.databases = [self.machines[name] for name in DATABASES]
        self.apps = [self.machines[name] for name in APPS]
        self.backup = self.machines["backup"]
        self.central_programs = {}
        self.settings = {
            **{name.upper(): address for name, address in lan.addresses.items()},
            **{f"{name.upper()}_PUBLIC": lan.addresses[name] for name in APPS},
            **{f"{name}_PORT": free_port() for name in PORTS},
            "NETWORK": lan.subnet, "TRIAL_DIR": self.directory, "POSTGRES_BIN": server_programs(),
            "SHARED_BUFFERS": "32MB", "WATCHDOG": "off", "SYNCHRONOUS": "true", **settings,
        }
        self.synchronous = self.settings["SYNCHRONOUS"] == "true"

    def __enter__(self):
        return self

    def __exit__(self, _kind, error, _traceback):
        if isinstance(error, Exception):
            error.add_note(self.log_tails())
        with contextlib.ExitStack() as cleanup:
            if not self.keep:
                cleanup.callback(shutil.rmtree, self.directory, ignore_errors=True)
            for machine in self.machines.values():
                cleanup.callback(machine.shut_down)

    def log_tails(self):
        logs = {log.name: log.read_text(errors="replace").splitlines() for log in sorted(self.directory.glob("*.log"))}
        return "\n".join(line[:240] for name, lines in logs.items() if lines for line in (f"--- {name}", *lines[-8:]))

    def start(self, central=None):
        """central: the program that creates the schema and serves, if not this tree's."""
        self.install()
        self.start_databases()
        self.start_centrals(central or program("tapline-central"))

    def install(self):
        done = configure(self.directory, **self.settings)
        if done.returncode != 0:
            raise Finished(done.stderr)
        for machine in self.machines.values():
            self.install_files(machine)
        for machine in (*self.databases, self.backup):
            machine.define("pgbackrest", ["sh", "-c", PGBACKREST_SERVER], "postgres")
        for machine in self.databases:
            machine.define("etcd", ["sh", "-aec", '. "$0"; exec etcd', machine.path("/etc/default/etcd")], "etcd")
            machine.define("patroni", ["patroni", machine.path("/etc/patroni/config.yml")], "postgres")
            machine.env.update(PGHOST=machine.path("/run/postgresql"), PGPORT=str(self.settings["POSTGRES_PORT"]),
                               PGUSER="postgres")
        for machine in self.apps:
            machine.define("haproxy", ["haproxy", "-db", "-f", machine.path("/etc/haproxy/haproxy.cfg")])

    def install_files(self, machine):
        machine.root.mkdir()
        machine.root.chmod(0o755)
        machine.run("bash", self.directory / "files" / machine.name / "install")  # /dev/shm may be noexec

    def start_databases(self):
        for machine in (self.backup, *self.databases):
            machine.start()
        for machine in self.databases:
            self.wait_for_etcd(machine)
        primary = self.wait_replicating()
        self.pgbackrest("stanza-create")
        primary.run("psql", "-X", "-v", "ON_ERROR_STOP=1", "-f", primary.path("/etc/tapline-cluster/database.sql"),
                    user="postgres")

    def wait_for_etcd(self, machine):
        """Patroni opens its port once it has reached etcd. Until then it retries, whatever the error."""
        def reached():
            for each in self.machines.values():
                each.check_services()
            return machine.listens_on(self.settings["PATRONI_PORT"])

        patroni = machine.services["patroni"]
        wait_until(reached, 45, lambda: f"{patroni.name} reaches etcd; its last error: {last_error(patroni)}", 0.5)

    def start_centrals(self, central):
        first, second = self.apps
        names = [f"--name={name}" for name in (PUBLIC_NAME, first.address, second.address)]
        first.run(central, "tls", "init", *names, "--tls", first.path("/etc/tapline/tls"))
        shutil.copytree(first.path("/etc/tapline/tls"), second.path("/etc/tapline/tls"))
        for machine in self.apps:
            self.install_central(machine, central)
            with open(machine.path("/etc/tapline/central.toml"), "a", encoding="utf-8") as file:
                file.write('contacts = ["on call"]\none_person = true\n')
                file.write(f'[tls]\ndir = "{machine.path("/etc/tapline/tls")}"\n')
        self.command(first, "upgrade")
        self.command(first, "grants", "--gateway-role", "tapline_gateway")
        self.command(first, "environment", "production")
        for machine in self.apps:
            machine.start("tapline-central", "haproxy")
        self.wait_serving()

    def install_central(self, machine, central):
        """Its service must be stopped."""
        self.central_programs[machine] = central
        machine.define("tapline-central", [central, "serve", "--config", machine.path("/etc/tapline/central.toml")],
                       env={"DATABASE_URL": machine.read("/etc/tapline/database_url")})

    def run_central(self, machine, *arguments, env=None, check=True):
        """Runs a command of tapline-central as the database's owner."""
        env = {"DATABASE_URL": machine.read("/etc/tapline/owner_database_url"), **(env or {})}
        config = machine.path("/etc/tapline/central.toml")
        return machine.run(self.central_programs[machine], *arguments, "--config", config, env=env, check=check)

    def command(self, machine, *arguments, check=True):
        """Returns the command's JSON."""
        return json.loads(self.run_central(machine, *arguments, "--json", check=check).stdout.splitlines()[-1])

    def pgbackrest(self, *arguments):
        return self.backup.run("pgbackrest", "--stanza=tapline", *arguments, user="postgres").stdout

    @staticmethod
    def patronictl(machine, *arguments):
        return machine.run("patronictl", "-c", machine.path("/etc/patroni/config.yml"), *arguments).stdout

    def connect(self, machine, database="bar"):
        connection = psycopg2.connect(host=machine.path("/run/postgresql"), port=self.settings["POSTGRES_PORT"],
                                      user="postgres", dbname=database, connect_timeout=5)
        connection.autocommit = True
        return contextlib.closing(connection)

    def rows(self, machine, statement, database="bar"):
        with self.connect(machine, database) as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def probe(self, machine, statement):
        """Returns no rows while that server is down."""
        try:
            return self.rows(machine, statement, "postgres")
        except psycopg2.OperationalError:
            return []

    def wait_primary(self, besides=None):
        """Returns the machine that can commit."""
        others = [machine for machine in self.databases if machine is not besides]
        return wait_until(lambda: next((each for each in others if self.probe(each, CAN_COMMIT) == [(True,)]), None),
                          90, "Patroni has a primary that can commit", 0.25)

    def standbys(self, primary):
        """Those that stream from it, the synchronous one first."""
        rows = sorted(self.probe(primary, STANDBYS), key=lambda row: row[1] != "sync")
        return [self.machines[name] for name, _ in rows if name in DATABASES]

    def wait_replicating(self):
        """Returns the primary, once both standbys follow it and Patroni knows that it could promote one."""
        def complete():
            primary = next((each for each in self.databases if len(self.standbys(each)) == 2), None)
            if primary is None:
                return None
            members = json.loads(self.patronictl(primary, "list", "--format=json"))
            roles = sorted(each["Role"] for each in members if each["State"] in ("running", "streaming"))
            return roles == ["Leader", "Replica", "Sync Standby" if self.synchronous else "Replica"] and primary

        return wait_until(complete, 120, "two standbys follow the primary", 1.5)

    @staticmethod
    def balancer_rows(machine):
        """What this machine's HAProxy knows of each central; nothing while it is down."""
        with socket.socket(socket.AF_UNIX) as admin:
            admin.settimeout(30)
            if admin.connect_ex(machine.path("/run/haproxy/admin.sock")) != 0:
                return {}
            admin.sendall(b"show stat\n")
            with admin.makefile() as answer:
                return {row["svname"]: row for row in csv.DictReader(answer) if row["# pxname"] == "ready"}

    def busiest_central(self):
        """The machine whose central has the most devices."""
        balancers = [self.balancer_rows(machine) for machine in self.apps]
        return max(self.apps, key=lambda machine: sum(int(rows[machine.name]["scur"]) for rows in balancers))

    def wait_serving(self):
        def serving():
            return all(rows and rows[name]["check_status"] == "L7OK"
                       for rows in map(self.balancer_rows, self.apps) for name in APPS)

        wait_until(serving, 60, "both HAProxies find both centrals ready", 0.25)
