"""./demo --cluster: examples/cluster runs on the loopback and fails over while taps pour."""

import argparse
import json
import random
import signal
import subprocess
import sys
import time
from typing import Any

import psycopg2

from lab import Finished, TimedOut
from lab.cluster_faults import Faults
from lab.cluster_load import Load
from lab.example_cluster import MACHINES, ExampleCluster
from lab.lan import Loopback

POURS_PER_S = 40


def run(options: argparse.Namespace) -> dict[str, Any]:
    started = time.monotonic()

    def say(text: str) -> None:
        print(f"{time.monotonic() - started:6.1f} s  {text}", file=sys.stderr if options.json else None, flush=True)

    synchronous = "false" if options.asynchronous else "true"
    with (ExampleCluster(Loopback(MACHINES), options.keep, SYNCHRONOUS=synchronous) as cluster,
          Load(cluster, options.seed, options.agents, POURS_PER_S / options.agents) as load):
        say(f"seed {options.seed}, settings and logs in {cluster.directory}")
        say("starting three PostgreSQL servers with Patroni and etcd, pgBackRest, and two centrals behind HAProxy")
        cluster.start()
        say("the cluster is up:\n" + cluster.patronictl(cluster.databases[0], "list").rstrip())
        load.start()
        say(f"{options.agents} taps write {POURS_PER_S} pours a second")
        cluster.pgbackrest("backup")
        say("pgBackRest has taken a full backup")
        faults, outages = Faults(cluster, load), []
        for text, fault in (
            ("switching over to a standby", faults.switch_over),
            ("SIGKILL for everything on the primary's machine; its leader lock expires in 20 s", faults.kill_primary),
            ("SIGKILL for the busier central", faults.kill_central),
        ):
            say(text)
            outages.append(fault())
            say(f"{outages[-1]}; all machines are back, and {cluster.wait_primary().name} is the primary")
        return {**load.finish(), "outages": outages, "synchronous": cluster.synchronous, "agents": options.agents,
                "seed": options.seed, "seconds": round(time.monotonic() - started, 1)}


def table(result: dict[str, Any]) -> str:
    rows = [
        ("written (printed by the taps after COMMIT)", result["written"]),
        ("in pours", result["in_pours"]),
        ("lost", result["lost"]),
        ("doubled", result["doubled"]),
        ("guest money: difference in cents", result["difference_cents"]),
        ("keg volume: difference in ml", result["difference_ml"]),
        *((f"{each.fault}: seconds without acks", round(each.failover_s + each.resume_s, 1))
          for each in result["outages"]),
        ("seconds", result["seconds"]),
    ]
    lines = [f"{name:<44} {value}" for name, value in rows] + [f"  ! {problem}" for problem in result["problems"]]
    return "\n".join([*lines, "all as expected" if result["ok"] else "NOT as expected"])


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./demo",
        description="Installs what is missing, builds, and runs examples/cluster on the loopback. While taps pour, it"
        " switches the primary over, kills the new primary and kills a central. It exits with 0 only if every pour has"
        " reached PostgreSQL exactly once, with the money right.",
    )
    parser.add_argument("--cluster", action="store_true", required=True, help="selects this demo")
    parser.add_argument("--asynchronous", action="store_true", help="let the failover lose pours, which taps resend")
    parser.add_argument("--agents", type=int, default=4, help="controllers, 3 to 32 (default 4)")
    parser.add_argument("--json", action="store_true", help="the verdict as JSON on stdout, progress on stderr")
    parser.add_argument("--keep", action="store_true", help="keep the files; the servers are stopped")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31), help="repeat a run's cards and volumes")
    options = parser.parse_args()
    if not 3 <= options.agents <= 32 or not 0 <= options.seed < 1 << 31:
        parser.error("--agents takes 3 to 32, and --seed 0 to 2147483647")
    return options


def main() -> int:
    options = parse_options()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        result = run(options)
    except (TimedOut, Finished, RuntimeError, OSError, psycopg2.Error, subprocess.SubprocessError) as error:
        if not options.keep:
            print("To read the logs, run it again with --keep.", file=sys.stderr)
        print("failed:", *str(error).split(), file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        return 1
    outages = [each._asdict() for each in result["outages"]]
    print(json.dumps({**result, "outages": outages}, indent=1) if options.json else table(result))
    return 0 if result["ok"] else 1


if __name__ == "__main__":
    sys.exit(main())
