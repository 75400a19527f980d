"""Every command of the cluster's runbooks, in the order of its page, on examples/cluster while taps pour.

The test stands in for systemctl and sudo, and moves paths below each machine's directory.
"""
# ctest: busy_if_long

import pathlib
import re
import shutil
import unittest

from lab import program, wait_until
from lab.cluster_load import Load
from lab.example_cluster import MACHINES, ExampleCluster
from lab.lan import Loopback
from lab.long_run import only_long
from lab.programs import ROOT

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.S | re.M)


def sections(page):
    """Returns the text below each heading that has commands."""
    parts = pathlib.Path(ROOT, "docs/runbooks", page).read_text().split("\n## ")
    return dict(part.split("\n", 1) for part in parts if "```" in part)


class Runbooks(unittest.TestCase):
    def follow(self, cluster, text, without=(), **variables):
        """A block runs on the machines that the bold words before it name. without: those of the steps to skip."""
        for block in BLOCK.finditer(text):
            step = re.findall(r"^\*\*(.+?)\*\*", text[:block.start()], re.M)[-1]
            names = re.findall("|".join(MACHINES), step)
            self.assertTrue(names, step)
            for name in names if step not in without else ():
                for lines in re.split(r"^((?:systemctl|sudo) .*)\n", block[1], flags=re.M):
                    self.run_lines(cluster, cluster.machines[name], lines, variables)

    def run_lines(self, cluster, machine, lines, variables):
        if lines.startswith("systemctl "):
            _, verb, *services = lines.split()
            for service in services:
                if verb != "start":
                    machine.services[service].stop(90)
                if verb != "stop":
                    machine.start(service)
            return
        user = "postgres" if lines.startswith("sudo -u postgres ") else None
        script = re.sub(r"/(etc|var)/", lambda path: machine.path(path[0]), lines.removeprefix("sudo -u postgres "))
        # These may report a finding (1 or 5), but not a wrong command line.
        script = re.sub(r"^(tapline-central (status|reconcile)|pgbackrest .* check)$", r"\g<0> || [[ $? = [15] ]]",
                        script, flags=re.M)
        if machine in cluster.apps:
            variables = {**variables, "DATABASE_URL": machine.read("/etc/tapline/owner_database_url"),
                         "CENTRAL": program("tapline-central"), "CONFIG": machine.path("/etc/tapline/central.toml")}
            script = 'tapline-central() { "$CENTRAL" "$@" --config "$CONFIG"; }\n' + script
        print(machine.run("bash", "-ec", script, user=user, env=variables).stdout, end="")

    @only_long("failover.an_acked_pour_is_on_the_synchronous_standby_that_takes_over")
    def test_the_primary_is_switched_and_a_lost_machine_is_replaced(self):
        page = sections("failover.md")
        with ExampleCluster(Loopback(MACHINES)) as cluster, Load(cluster, seed=1, taps=2) as load:
            cluster.start()
            load.start()
            before = cluster.wait_primary()
            self.follow(cluster, page.pop("Before maintenance of the primary"))
            primary = cluster.wait_replicating()
            self.assertIsNot(primary, before)
            self.follow(cluster, page.pop("After a failover"))

            standby = cluster.standbys(primary)[-1]
            leftover = pathlib.Path(standby.path("/var/lib/postgresql/tapline/leftover"))
            leftover.touch()
            self.follow(cluster, page.pop("A standby doesn't catch up"), STANDBY=standby.name)
            wait_until(lambda: not leftover.exists(), 60, "the standby's data is replaced")
            cluster.wait_replicating()

            lost = cluster.machines["db3"]
            lost.shut_down()
            shutil.rmtree(lost.root)
            cluster.wait_primary(besides=lost)
            cluster.install_files(lost)
            self.follow(cluster, page.pop("A database machine is lost"))
            cluster.wait_replicating()
            self.run_lines(cluster, lost, "set -a; . /etc/default/etcd; etcdctl endpoint health --cluster", {})
            self.assertEqual(page, {})
            verdict = load.finish()
            self.assertTrue(verdict["ok"], verdict)

    @only_long("failover.a_pour_that_an_asynchronous_standby_lacks_is_sent_again")
    def test_a_recovery_stops_before_the_mistake_and_the_later_pours_return(self):
        page = "\n".join(sections("point-in-time.md").values())
        with ExampleCluster(Loopback(MACHINES)) as cluster, Load(cluster, seed=2, taps=2) as load:
            cluster.start()
            cluster.pgbackrest("backup")
            load.start()
            primary = cluster.wait_primary()
            cluster.rows(primary, "CREATE TABLE notes AS SELECT 'after the backup' AS note")
            cluster.command(cluster.apps[0], "hold", "open", "--reason", "repair", "--for", "60m")
            # pgBackRest compares whole seconds when it chooses the backup.
            [(target,)] = cluster.rows(primary, "SELECT clock_timestamp()::text FROM pg_sleep(1)")
            cluster.rows(primary, "DROP TABLE notes")
            cluster.command(cluster.apps[0], "hold", "close")
            load.wait_acks()
            self.follow(cluster, page, TARGET=target)
            primary = cluster.wait_replicating()
            self.assertEqual(cluster.rows(primary, "SELECT note FROM notes"), [("after the backup",)])
            load.wait_acks()
            self.assertTrue(cluster.command(cluster.apps[0], "pours", "list", "--flag", "resent")["pours"])

            [(target,)] = cluster.rows(primary, "UPDATE notes SET note = 'the newest' RETURNING now()::text")
            skipped = ("On db1, choose the moment.", "On app1, if it reports a hold")
            self.follow(cluster, page, without=skipped, TARGET=target)
            self.assertEqual(cluster.rows(cluster.wait_replicating(), "SELECT note FROM notes"), [("the newest",)])
            verdict = load.finish()
            self.assertTrue(verdict["ok"], verdict)


if __name__ == "__main__":
    unittest.main(verbosity=2)
