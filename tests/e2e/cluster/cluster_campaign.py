"""examples/cluster in network namespaces: taps pour while its machines fail, and every pour is charged once."""
# ctest: serial_if_long

import concurrent.futures
import contextlib
import json
import pathlib
import shutil
import signal
import time
import unittest

from lab import network_possible, program, report, wait_until
from lab.change_case import LINEAGE, MORE, WORD
from lab.cluster_faults import Faults
from lab.cluster_load import Load
from lab.example_cluster import MACHINES, ExampleCluster
from lab.existing_bar import HEAD
from lab.lan import Bridge
from lab.long_run import choose_seed, only_long
from lab.old_release import OLD_HEAD, needs_old_release, old_program

SEED = choose_seed()
# The aim is 15 s, and each time is printed. The limit leaves room for a busy computer.
RESUME_LIMIT_S = 60


class Campaign(unittest.TestCase):
    @needs_old_release
    @only_long("failover.an_acked_pour_is_on_the_synchronous_standby_that_takes_over")
    def test_no_fault_loses_or_doubles_a_pour(self):
        if not network_possible():
            self.skipTest("needs network namespaces")
        started = time.monotonic()
        # The two clusters mostly wait for timeouts, so they run side by side.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            runs = {mode: pool.submit(self.run_cluster, mode) for mode in ("synchronous", "asynchronous")}
        report(f"cluster campaign: seed {SEED}, {time.monotonic() - started:.0f} s")
        for mode, run in runs.items():
            with self.subTest(mode):
                run.result()

    def run_cluster(self, mode):
        with (Bridge(MACHINES) as lan,
              ExampleCluster(lan, SYNCHRONOUS=str(mode == "synchronous").lower()) as cluster,
              Load(cluster, SEED) as load):
            cluster.start(old_program("tapline-central"))
            load.start()
            for outage in self.outages(cluster, load):
                report(f"{mode}, {outage}")
                self.assertLess(outage.resume_s, RESUME_LIMIT_S, outage)
            verdict = load.finish()
            resent = cluster.command(cluster.apps[0], "pours", "list", "--flag", "resent")["pours"]
            report(f"{mode}: {verdict['written']} pours, {verdict['lost']} lost, {verdict['doubled']} doubled")
            self.assertTrue(verdict["ok"], verdict)
            # Resending would hide an ack that came before the synchronous standby had the pour.
            gaps = cluster.rows(cluster.wait_primary(), "SELECT lost_from FROM tapline.gap")
            self.assertEqual((bool(gaps), bool(resent)), (not cluster.synchronous,) * 2, (gaps, resent))

    def outages(self, cluster, load):
        faults = Faults(cluster, load)
        for machine in cluster.apps:
            yield faults.upgrade_central(machine, program("tapline-central"))
        self.upgrade_schema(cluster)
        load.wait_acks()
        # A central reports to the new schema within 30 s.
        wait_until(lambda: not self.problems(cluster), 20, lambda: f"the doctor finds {self.problems(cluster)}", 3)
        yield faults.switch_over()
        yield faults.kill_primary()
        yield faults.freeze_primary()
        yield faults.partition_primary()
        yield faults.kill_central()
        yield faults.freeze_central()
        yield faults.partition_app()
        self.finish_a_killed_change(cluster)
        load.wait_acks()
        yield faults.kill_standby()
        self.assertLessEqual({"standby_missing", "database_host"}, self.problems(cluster))

    def problems(self, cluster):
        """The codes of what the doctor finds wrong with the cluster, with the service's own role."""
        app, wanted = cluster.apps[0], {"database", "replication", "centrals", "database_hosts"}
        done = cluster.run_central(app, "doctor", "--json", check=False,
                                   env={"DATABASE_URL": app.read("/etc/tapline/database_url")})
        checks = [check for check in json.loads(done.stdout)["checks"] if check["id"] in wanted]
        self.assertEqual({check["id"] for check in checks}, wanted)
        return {check["code"] for check in checks if check["verdict"] != "ok"}

    def upgrade_schema(self, cluster):
        """app1 begins the change, and app2 approves and runs it."""
        first, second = cluster.apps
        # A release that has today's revisions leaves only the grants to apply.
        only_grants = ("--stamp", "0001_m1_baseline", "--to", "0001_m1_baseline") if OLD_HEAD == HEAD else ()
        self.plan(cluster, first, "--title", "upgrade", *only_grants)
        with without_disk(first):
            self.approve(cluster, second)
            self.finish(cluster, second)
        self.assert_same_records(cluster, 1)

    def finish_a_killed_change(self, cluster):
        """app2 dies in the hold, with the only revision files. app1 finishes the change on another primary."""
        first, second = cluster.apps
        files = pathlib.Path(second.path("/var/migrations"))
        shutil.copytree(LINEAGE, files / "app")
        (files / "app/aaaa.sql").write_text(MORE)
        for words in (["init"], ["add", "-A"], ["commit", "-m", "revisions"]):
            second.run("git", "-C", files, "-c", "user.name=test", "-c", "user.email=test@example.invalid", *words)
        self.plan(cluster, second, "--title", "more", "--dir", files)
        self.approve(cluster, first)
        killed = cluster.run_central(second, "change", "run", "--confirm", WORD, check=False,
                                     env={"TAPLINE_TEST_STOP_AT": "revision.statement:1"})
        self.assertEqual(killed.returncode, -signal.SIGKILL, killed)
        with without_disk(second):
            cluster.patronictl(cluster.wait_primary(), "switchover", "--force")
            primary = cluster.wait_replicating()
            self.finish(cluster, first)
        self.assertEqual(cluster.rows(primary, "SELECT count(*) FROM more"), [(0,)])
        self.assert_same_records(cluster, 2)

    @staticmethod
    def plan(cluster, machine, *options):
        cluster.command(machine, "backup", "take")
        cluster.command(machine, "change", "plan", *options)
        cluster.command(machine, "change", "rehearse")

    @staticmethod
    def approve(cluster, machine):
        for role in ("reviewer", "operator", "incident-owner"):
            cluster.command(machine, "change", "approve", "--as", role)

    def finish(self, cluster, machine):
        self.assertEqual(cluster.command(machine, "change", "apply", "--confirm", WORD)["outcome"], "closed")

    def assert_same_records(self, cluster, changes):
        records = []
        for machine in cluster.apps:
            cluster.command(machine, "audit", "verify")
            directory = pathlib.Path(machine.path("/var/lib/tapline-central/changes"))
            records.append({file.parent.name: file.read_text() for file in directory.glob("c*/events")})
        self.assertEqual(len(records[0]), changes)
        self.assertEqual(records[0], records[1])


@contextlib.contextmanager
def without_disk(machine):
    """The machines share a file system, so one could otherwise read the other's backups and revision files."""
    places = [pathlib.Path(machine.path(path)) for path in ("/var/lib/tapline-central/backups", "/var/migrations")]
    hidden = {place: place.rename(place.with_suffix(".hidden")) for place in places if place.exists()}
    yield
    for place, moved in hidden.items():
        moved.rename(place)


if __name__ == "__main__":
    unittest.main(verbosity=2)
