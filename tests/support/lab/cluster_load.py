"""Taps that pour into an ExampleCluster without a pause, through real agents with their default settings."""

import contextlib
import time

from .bar import Bar
from .example_cluster import PUBLIC_NAME
from .journals import sql, unmarked
from .lan import Bridge
from .oracle import Oracle
from .programs import Finished, Program, TapSim, adopt, must, program
from .waiting import TimedOut, wait_until

LONGEST_RUN_S = 3600


class Load:
    """`with Load(cluster, seed) as load: load.start()`"""

    def __init__(self, cluster, seed, taps=4, pours_per_tap_s=4):
        self.cluster = cluster
        self.seed = seed
        self.pours_per_tap_s = pours_per_tap_s
        self.bar = Bar(seed, guests=64, taps=taps)
        self.taps = []
        self.agents = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for each in (*self.taps, *self.agents):
            each.sigkill()

    def start(self):
        with self.cluster.connect(self.cluster.wait_primary()) as connection:
            self.bar.seed(connection)
        for number in self.bar.taps:
            self.add_device(number)
        self.wait_acks()

    def route(self, number):
        """Returns a device's command prefix and its name for central. In namespaces that name has both addresses, as
        in production. On the loopback, which needs no root, each device uses one of them."""
        addresses = [machine.address for machine in self.cluster.apps][::1 if number % 2 else -1]
        prefix = ["setpriv", "--pdeathsig", "TERM"]
        if not isinstance(self.cluster.lan, Bridge):
            return prefix, addresses[0]
        hosts = self.cluster.directory / f"hosts{number}"
        hosts.write_text("".join(f"{address} {PUBLIC_NAME}\n" for address in addresses))
        script = 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"'
        return [*prefix, "unshare", "--mount", "sh", "-c", script, hosts], PUBLIC_NAME

    def add_device(self, number):
        cluster, name = self.cluster, f"bar-{number}"
        state = cluster.directory / name
        state.mkdir(0o700)
        (state / "journal.db").touch()
        journal = str(state / "journal.db")
        adopt(journal)
        prefix, host = self.route(number)
        url = f"https://{host}:{cluster.settings['PUBLIC_PORT']}"
        token = cluster.command(cluster.apps[0], "devices", "enroll", name, "--tap", str(number))["token"]
        must("tapline-agent", ["enroll", url, "--state-dir", str(state)], stdin=token, before=prefix)
        run = [program("tapline-agent"), "run", "--central", url, "--journal", journal, "--state-dir", state,
               "--status-file", state / "status"]
        self.agents.append(Program(name, cluster.directory, [*prefix, *run]).start())
        self.taps.append(TapSim(state, journal, tap=number, cards=list(self.bar.cards), seed=self.seed * 64 + number,
                                seconds=LONGEST_RUN_S, rate=self.pours_per_tap_s, connection="persistent").start())

    def ask_journals(self, statement):
        return [sql(tap.journal, statement)[0][0] or 0 for tap in self.taps]

    def wait_acks(self):
        """Returns the seconds until every tap has the ack of a pour that it wrote after this call."""
        started = time.monotonic()
        written = self.ask_journals("SELECT max(seq) FROM pours")

        def waiting():
            acked = self.ask_journals("SELECT acked_through FROM tapline_journal")
            return [agent.name for agent, now, before in zip(self.agents, acked, written) if now <= before]

        wait_until(lambda: not waiting(), 60, lambda: f"acks reach {waiting()}", 0.2)
        return round(time.monotonic() - started, 1)

    def finish(self):
        """Stops the taps, and compares the primary with what they printed. Returns Oracle.compare's verdict."""
        oracle = Oracle(self.bar)
        for tap in self.taps:
            if tap.stop() != 0:
                raise Finished(f"a tap failed:\n{tap.log_tail()}")
            oracle.add_lines(tap.lines())
        with contextlib.suppress(TimedOut):  # the verdict then names the missing pours
            wait_until(lambda: not any(unmarked(tap.journal) for tap in self.taps), 60, "every pour is acked", 0.2)
        with self.cluster.connect(self.cluster.wait_primary()) as connection:
            return oracle.compare(connection)
