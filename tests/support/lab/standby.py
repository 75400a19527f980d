"""A streaming standby of a test's PostgreSQL."""

import os
import shutil
import subprocess
import urllib.parse

from .cluster import Cluster, as_postgres, server_programs
from .waiting import wait_until, work_directory

STREAMING = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = '{}'"


class Standby(Cluster):
    """Made from a primary, in a directory of its own that may have been another server's."""

    def __init__(self, directory):
        self.directory, self.data = directory, os.path.join(directory, "data")
        self.log = os.path.join(directory, "server.log")
        self.process, self.keep, self.environment = None, False, "dev"

    def follow(self, primary, synchronous):
        if synchronous:
            primary.rows("ALTER SYSTEM SET synchronous_standby_names = '*'")
            primary.rows("SELECT pg_reload_conf()")
        shutil.rmtree(self.data, ignore_errors=True)
        programs = server_programs()
        source = f"host={primary.directory} port={primary.PORT} user={primary.USER}"
        copy = [os.path.join(programs, "pg_basebackup"), "-R", "-c", "fast", "-D", self.data, "-d", source]
        subprocess.run(as_postgres(copy), check=True, capture_output=True, cwd="/")
        with open(os.path.join(self.data, "postgresql.conf"), "a", encoding="utf-8") as settings:
            settings.write(f"unix_socket_directories = '{self.directory}'\n")
        with open(self.log, "ab") as log:
            server = as_postgres([os.path.join(programs, "postgres"), "-D", self.data])
            self.process = subprocess.Popen(server, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/",
                                            start_new_session=True)
        wait_until(lambda: primary.one(STREAMING.format("sync" if synchronous else "async")) == 1, 30, self.log_tail)

    def take_over(self):
        self.rows("SELECT pg_promote()", database="postgres")
        self.rows("ALTER SYSTEM RESET synchronous_standby_names")
        self.rows("SELECT pg_reload_conf()")


class WithStandby:
    """For a test case: Stage(central_url=self.both) starts self.standby."""

    synchronous = False

    def both(self, stage):
        """A URL with both hosts, before central starts."""
        first = stage.cluster
        directory = work_directory("tapline-pg-")
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres")
        self.standby = Standby(directory)
        self.addCleanup(self.standby.stop)
        self.standby.follow(first, self.synchronous)
        hosts = ",".join(urllib.parse.quote(server.directory, safe="") for server in (first, self.standby))
        return f"postgresql://{first.USER}@/bar?host={hosts}&port={first.PORT}"
