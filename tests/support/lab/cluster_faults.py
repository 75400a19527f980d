"""Faults of an ExampleCluster under a Load. Each lasts until every tap gets acks again, and is then repaired."""

import signal
import time
from typing import NamedTuple

from .example_cluster import send


class Outage(NamedTuple):
    fault: str
    failover_s: float  # from the fault until a primary can commit; 0 if the primary wasn't affected
    resume_s: float  # from then until the last tap has a new ack

    def __str__(self):
        failover = f"writable after {self.failover_s:.1f} s, " if self.failover_s else ""
        return f"{self.fault}: {failover}acks {self.resume_s:.1f} s later"


class Faults:
    def __init__(self, cluster, load):
        self.cluster = cluster
        self.load = load

    def switch_over(self):
        def switch(primary):
            config = primary.path("/etc/patroni/config.yml")
            # patronictl returns some time after the promotion, so it runs in the background.
            primary.define("switchover", ["patronictl", "-c", config, "switchover", "--force"])
            primary.start("switchover")

        return self.of_primary("switchover", switch, lambda primary: primary.services.pop("switchover").wait(60))

    def kill_primary(self):
        def kill(primary):
            if not self.cluster.synchronous:
                self.ack_without_replication(primary)
            primary.kill()

        return self.of_primary("killed primary", kill)

    def ack_without_replication(self, primary):
        """Standbys on the same computer hardly lag, so a failover would rarely lose anything without this."""
        senders = "SELECT pid FROM pg_stat_activity WHERE backend_type IN ('walsender', 'archiver')"
        send([pid for (pid,) in self.cluster.rows(primary, senders)], signal.SIGSTOP)
        self.load.wait_acks()

    def freeze_primary(self):
        return self.of_primary("frozen primary", lambda primary: primary.freeze())

    def partition_primary(self):
        return self.of_primary("partitioned primary", self.disconnect, self.connect)

    def kill_standby(self):
        """Kills the synchronous one, if there is one. This fault alone isn't repaired."""
        self.cluster.standbys(self.cluster.wait_primary())[0].kill()
        return Outage("killed standby", 0, self.load.wait_acks())

    def kill_central(self):
        return self.of_central("killed central", lambda machine: machine.kill("tapline-central"))

    def freeze_central(self):
        return self.of_central("frozen central", lambda machine: machine.freeze("tapline-central"))

    def partition_app(self):
        return self.of_central("partitioned central with its HAProxy", self.disconnect, self.connect)

    def upgrade_central(self, machine, central):
        started = time.monotonic()
        machine.services["tapline-central"].stop(30)
        self.load.wait_acks()
        outage = Outage(f"upgrade of {machine.name}", 0, time.monotonic() - started)
        self.cluster.install_central(machine, central)
        self.repair(machine)
        return outage

    def disconnect(self, machine):
        self.cluster.lan.disconnect(machine.name)

    def connect(self, machine):
        self.cluster.lan.connect(machine.name)

    def of_primary(self, name, cause, undo=None):
        primary = self.cluster.wait_primary()
        cause(primary)
        started = time.monotonic()
        successor = self.cluster.wait_primary(besides=primary)
        outage = Outage(name, round(time.monotonic() - started, 1), self.load.wait_acks())
        self.repair(primary, undo)
        if self.cluster.wait_primary() is not successor:
            raise RuntimeError(f"{name}: {successor.name} lost its role when {primary.name} came back")
        return outage

    def of_central(self, name, cause, undo=None):
        machine = self.cluster.busiest_central()
        cause(machine)
        outage = Outage(name, 0, self.load.wait_acks())
        self.repair(machine, undo)
        return outage

    def repair(self, machine, undo=None):
        if undo:
            undo(machine)
        machine.thaw()
        machine.start()
        if machine in self.cluster.databases:
            self.cluster.wait_replicating()
        self.cluster.wait_serving()
        self.load.wait_acks()
