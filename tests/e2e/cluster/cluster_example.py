"""The files that examples/cluster makes, whom the running cluster refuses, and ./demo --cluster."""
# ctest: busy_if_long

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
import unittest

import psycopg2
import yaml

from lab import work_directory
from lab.example_cluster import EXAMPLE, MACHINES, ExampleCluster, configure
from lab.lan import Loopback
from lab.long_run import only_long
from lab.programs import ROOT

DEMO = [sys.executable, "-B", f"{ROOT}/examples/demo/demo_cluster.py", "--cluster", "--json"]


class Files(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.directory)
        self.files = self.directory / "files"

    def configured(self, **settings):
        done = configure(self.directory, **settings)
        self.assertEqual(done.returncode, 0, done.stderr)
        return {str(file.relative_to(self.files)): file.read_text() for file in self.files.glob("*/*")}

    def test_each_machine_gets_complete_files_and_only_its_own_secrets(self):
        files = self.configured()
        for name, text in files.items():
            self.assertNotRegex(text, r"@[A-Z0-9_]+@", name)
            self.assertEqual((self.files / name).stat().st_mode & 0o077, 0, name)
        for secret, holders in (("ca.key", set()), ("repository.password", {"backup"}),
                                ("superuser.password", {"db1", "db2", "db3"})):
            found = {name.split("/")[0] for name, text in files.items() if files[f"secrets/{secret}"].strip() in text}
            self.assertEqual(found, {"secrets", *holders}, secret)
        timing = yaml.safe_load(files["db2/patroni.yml"])["bootstrap"]["dcs"]
        self.assertLessEqual(timing["loop_wait"] + 2 * timing["retry_timeout"], timing["ttl"])

    def test_a_second_run_renews_the_certificates_and_keeps_secrets_and_centrals_settings(self):
        before = self.configured(TRIAL_DIR=self.directory)
        install = ["bash", self.files / "app1/install"]
        subprocess.run(install, check=True, capture_output=True)
        settings = self.directory / "app1/etc/tapline/central.toml"
        settings.write_text('log_level = "debug"\n')
        after = self.configured(SYNCHRONOUS="True", TRIAL_DIR=f' "{self.directory}"  # as typed on Windows\r')
        self.assertEqual({os.path.basename(name) for name in before if before[name] != after[name]}, {"machine.pem"})
        subprocess.run(install, check=True, capture_output=True)
        self.assertEqual(settings.read_text(), 'log_level = "debug"\n')

    def test_a_wrong_setting_is_named_and_nothing_is_written(self):
        for name, value, message in (
            ("DB1", "192.0.2.256", "DB1 must be an IPv4 address"),
            ("DB1", "192.0.2.12", "several have 192.0.2.12"),
            ("DB4", "192.0.2.14", "no setting DB4"),
            ("ETCD_PORT", "65536", "ETCD_PORT must be"),
            ("DATABASE", "my bar", "DATABASE must be"),
            ("SYNCHRONOUS", "", "true or false"),
        ):
            done = configure(self.directory, **{name: value})
            self.assertEqual(done.returncode, 2, done)
            self.assertIn(message, done.stderr)
        self.assertFalse(self.files.exists())

    @only_long("cluster_example.each_machine_gets_complete_files_and_only_its_own_secrets")
    def test_haproxy_accepts_the_file_for_a_real_machine(self):
        subprocess.run([EXAMPLE / "configure", EXAMPLE / "cluster.conf", self.files], check=True)
        subprocess.run(["/usr/sbin/haproxy", "-c", "-dW", "-f", self.files / "app1/haproxy.cfg"], check=True)


class Running(unittest.TestCase):
    @only_long("failover.an_acked_pour_is_on_the_synchronous_standby_that_takes_over")
    def test_the_demo_accounts_for_every_pour(self):
        result = json.loads(subprocess.run(DEMO, stdout=subprocess.PIPE, timeout=900, check=True).stdout)
        self.assertEqual((result["in_pours"], len(result["outages"])), (result["written"], 3))

    @only_long("cluster_example.each_machine_gets_complete_files_and_only_its_own_secrets")
    def test_a_demo_whose_patroni_cannot_work_ends_with_the_cause_in_one_line(self):
        directory = pathlib.Path(work_directory(on_disk=True))
        self.addCleanup(shutil.rmtree, directory)
        patroni = directory / "patroni"
        env = {**os.environ, "PATH": f"{directory}:{os.environ['PATH']}"}
        # Without the first module Patroni ends at once, and without the second it retries for ever.
        for module, cause in (("yaml", "patroni has ended"), ("idna", "patroni reaches etcd")):
            patroni.write_text(f"#!/usr/bin/python3\nimport runpy, sys\nsys.modules[{module!r}] = None\n"
                               "runpy.run_path('/usr/bin/patroni', run_name='__main__')\n")
            patroni.chmod(0o755)
            done = subprocess.run(DEMO, env=env, capture_output=True, text=True, timeout=900)
            lines = done.stderr.splitlines()
            self.assertEqual((done.returncode, len(lines)), (1, 4), done.stderr)
            self.assertRegex(lines[-1], f"^failed: .*{cause}.*ModuleNotFoundError.*{module}")

    @only_long("cluster_example.each_machine_gets_complete_files_and_only_its_own_secrets")
    def test_servers_need_credentials_and_each_address_has_its_own_limit(self):
        with ExampleCluster(Loopback(MACHINES), CONNECTIONS_PER_ADDRESS=2) as cluster:
            cluster.start()
            app, database = cluster.apps[0], cluster.databases[0]
            url = app.read("/etc/tapline/database_url")
            psycopg2.connect(url).close()
            for wrong in ({"password": "wrong"}, {"sslmode": "disable"}):
                self.assertRaises(psycopg2.OperationalError, psycopg2.connect, url, **wrong)

            def status(machine, service, request, tls, source="127.0.0.1"):
                """The connection stays open until the test ends."""
                connection = http.client.HTTPSConnection(machine.address, cluster.settings[f"{service}_PORT"],
                                                         timeout=30, source_address=(source, 0), context=tls)
                self.enterContext(contextlib.closing(connection)).request(*request.split())
                return connection.getresponse().status

            inside = ssl.create_default_context(cafile=database.path("/etc/tapline-cluster/ca.pem"))
            self.assertEqual(status(database, "PATRONI", "POST /reload", inside), 401)
            self.assertRaises(OSError, status, database, "ETCD", "GET /version", inside)
            inside.load_cert_chain(database.path("/etc/tapline-cluster/machine.pem"),
                                   database.path("/etc/tapline-cluster/etcd.key"))
            self.assertEqual(status(database, "ETCD", "GET /version", inside), 200)

            fleet = ssl.create_default_context(cafile=app.path("/etc/tapline/tls/ca.pem"))
            device = (app, "PUBLIC", "GET /healthz", fleet)
            self.assertEqual([status(*device), status(*device)], [200, 200])
            self.assertRaises(OSError, status, *device)
            self.assertEqual(status(*device, source="127.0.0.2"), 200)


if __name__ == "__main__":
    unittest.main(verbosity=2)
