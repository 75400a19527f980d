"""PgBouncer in front of a test's PostgreSQL."""

import os
import shutil
import subprocess

from .cluster import as_postgres
from .waiting import free_port, wait_until

SETTINGS = """[databases]
{databases} = host={host} port={port} user={user} pool_mode={mode}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {listen}
unix_socket_dir =
auth_type = any
logfile = {directory}/log
ignore_startup_parameters = extra_float_digits
server_round_robin = {round_robin}
"""


class WithPooler:
    """For a test case that has self.stage."""

    def pooler(self, mode, databases="bar", round_robin=0):
        """The database's URL by way of a pooler that ends with the test."""
        listen = free_port()
        directory = os.path.join(self.stage.cluster.directory, f"pooler{listen}")
        os.makedirs(directory)
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres")
        settings = os.path.join(directory, "ini")
        with open(settings, "w", encoding="utf-8") as file:
            server = self.stage.cluster
            file.write(SETTINGS.format(host=server.directory, port=server.PORT, user=server.USER, mode=mode,
                                       listen=listen, directory=directory, databases=databases,
                                       round_robin=round_robin))
        pooler = subprocess.Popen(as_postgres(["/usr/sbin/pgbouncer", "-q", settings]))
        self.addCleanup(pooler.wait)
        self.addCleanup(pooler.terminate)
        url = f"postgresql://{self.stage.cluster.USER}@127.0.0.1:{listen}/bar"
        asked = ["psql", "-Xqc", "SELECT 1", url]
        wait_until(lambda: subprocess.run(asked, capture_output=True, check=False).returncode == 0, 20,
                   "the pooler answers")
        return url
