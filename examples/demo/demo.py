"""./demo: taps pour while both schemas change and three processes are killed, and an independent sum must agree."""

import argparse
import json
import os
import random
import signal
import subprocess
import sys
import time

import psycopg2

from demo_live import LiveDemo
from demo_site import COMMIT, DEPLOY, Site, interrupt_on_stop_signals
from lab import (
    Bar,
    Finished,
    Oracle,
    TapSim,
    TimedOut,
    adopt,
    make_dead_end,
    make_gen5_in_place,
    set_old_statuses,
    sql,
    unmarked,
    wait_until,
)

ACTS = 4
ACT_S = 7  # each act's pours are spread over this time
MAX_RATE_PER_TAP = 110  # pours a second
BAD_FRESH = ["null-id", "negative", "unknown-card", "text-volume", "nul", "null-card"]
BAD_GEN5 = ["huge-volume", "invalid-utf8", "empty-id", "unknown-tap", "long-id"]
BAD_DEAD_END = ["null-volume", "long-card", "text-tap", "unknown-card"]
# What an old sync had done with the first rows of a backlog: no operator, no charge.
OLD_STATUSES = ["confirmed", "confirmed", "failed", "rejected", "audit_only"]
SHAPES = ("fresh", "gen5 in place", "dead end")
QUIET_LIMIT_S = 45

NEW_APP_REVISION = "tapline-central revision --dir migrations --lineage app --rev-id app_glass -m 'store the glass'" \
    " \\\n    --upgrade-sql glass-postgres.sql"
NEW_JOURNAL_REVISION = "tapline-central revision --dir migrations --lineage journal --rev-id add_glass" \
    " -m 'record the glass' \\\n    --requires-central app_glass --upgrade-sql glass-journal.sql"
NEW_CONTRACT = "tapline-central revision --dir migrations --lineage app --rev-id app_contract -m 'rely on the glass'" \
    " \\\n    --phase contract --requires-journal add_glass --upgrade-sql glass-contract.sql"
APPLY = f"{DEPLOY} --confirm tapline-PROD-OK"
WAITS = 6


class Demo:
    def __init__(self, site, seed, options):
        self.site = site
        self.say = site.say
        self.options = options
        self.seed = seed
        self.bar = Bar(self.seed, guests=8, taps=options.agents)
        self.oracle = Oracle(self.bar)
        self.devices = [f"controller-{number + 1}" for number in range(options.agents)]
        self.journals = [site.journal(device) for device in self.devices]
        self.agents = []
        self.taps = []
        self.kills = []
        self.unmarked = None
        self.waited_for = []

    def show(self, command, exit_code=0):
        self.say(f"$ {command}")
        return self.site.shell(command, exit_code)

    def open_bar(self):
        # The tap that goes offline could be in a first stage, which would then wait for it.
        self.site.start_central('[deploy]\nstages = ["100%"]\n')
        connection = self.site.connect()
        self.bar.seed(connection)
        connection.close()
        self.site.call("environment", "production")
        self.make_journals()
        self.agents = [self.site.start_agent(device) for device in self.devices]

    def make_journals(self):
        """One fresh, the others as the field left them, each with a backlog; then adopted."""
        backlog = self.options.pours // 10
        for number, journal in enumerate(self.journals):
            shape = SHAPES[number] if number < 3 else SHAPES[number % 3]
            common = {"tap": number + 1, "cards": list(self.bar.cards), "seed": self.seed * 64 + number}
            if shape == "fresh":
                open(journal, "wb").close()
            else:
                make = make_gen5_in_place if shape == "gen5 in place" else make_dead_end
                bad = BAD_GEN5 if shape == "gen5 in place" else BAD_DEAD_END
                tap = make(self.site.logs, journal, f"backlog{number + 1}", count=backlog, bad=bad, **common)
                statuses = set_old_statuses(journal, tap.lines(), OLD_STATUSES)
                self.oracle.add_lines(tap.lines(), statuses)
            done = adopt(journal)
            self.say(
                f"journal {number + 1} ({shape}): recognised as {done['recognised']},"
                f" {sum(done['rows'].values())} rows, now {done['head']}"
            )

    def begin_act(self, act, title):
        """Each act has its own share of the pours, so that the taps pour in all of them on a slow machine too."""
        self.finish_taps()
        self.say(f"--- {act + 1} of {ACTS}: {title}")
        backlog = self.options.pours // 10 * sum(1 for n in range(self.options.agents) if SHAPES[n % 3] != "fresh")
        each = max(ACTS, (self.options.pours - backlog) // self.options.agents)
        count = (each + act) // ACTS
        for number, journal in enumerate(self.journals):
            tap = TapSim(
                self.site.logs,
                journal,
                f"tap{number + 1}-act{act + 1}",
                tap=number + 1,
                cards=list(self.bar.cards),
                seed=(self.seed * 64 + 32 + number) + 64 * act,
                count=count,
                rate=min(max(count / ACT_S, 1), MAX_RATE_PER_TAP),
                bad=BAD_FRESH if number % 3 == 0 and act == 0 else [],
            )
            self.site.start(tap)
            self.taps.append(tap)
        wait_until(tap.lines, 60, "the taps pour")

    def finish_taps(self):
        for tap in self.taps:
            code = tap.wait(60 + self.options.pours / MAX_RATE_PER_TAP)
            if code != 0:
                raise RuntimeError(f"{tap.name} ended with {code}:\n{tap.log_tail()}")

    def kill(self, what, pid):
        settled = self.site.arrived() or 0
        os.kill(pid, signal.SIGKILL)
        written = sum(len(tap.lines()) for tap in self.taps)
        on_the_way = written + self.oracle.written - settled
        self.kills.append({"killed": what, "pid": pid, "written": written, "not_yet_settled": on_the_way})
        self.say(f"SIGKILL {what} (pid {pid}) with {written} pours written, {on_the_way} not yet settled")

    def kill_central(self):
        central = self.site.central
        wait_until(self.site.arrived, 60, "central settles pours")
        self.kill("central", central.pid)
        central.wait(10)
        time.sleep(0.7)
        central.start().wait_ready(60)
        self.say("central is back")

    def kill_postgresql(self):
        """Central starts its private server again; a central that ended instead is started as systemd would."""
        central, pid = self.site.central, self.site.postgres_pid()
        self.kill("PostgreSQL", pid)

        def back():
            if not central.running:
                self.say(f"central ended with {central.process.returncode}; started again")
                central.start()
            return self.site.postgres_pid() not in (None, pid) and central.ready() and self.site.arrived()

        wait_until(back, 60, "PostgreSQL is back behind central", 0.2)
        self.say("PostgreSQL is back")

    def blockers(self):
        """The devices for which a contract would have to wait."""
        report = json.loads(self.site.shell("tapline-central devices compat add_glass --json || test $? = 1"))
        return sorted(blocker["controller"] for blocker in report["blockers"])

    def change_postgresql(self):
        self.begin_act(0, "PostgreSQL gets the column pours.glass while the taps pour")
        self.kill_central()
        self.show(NEW_APP_REVISION)
        self.site.shell(COMMIT)
        wait_until(lambda: len(self.site.query("SELECT 1 FROM tapline.journal")) == len(self.agents), 60,
                   "all agents report", 0.2)
        self.show(APPLY)
        self.say("the change was backed up, rehearsed on a copy, applied and verified")

    def roll_out(self, offline):
        self.begin_act(1, "the journals get the column, but one tap goes offline")
        self.kill(offline.name, offline.pid)
        offline.wait(10)
        self.show(NEW_JOURNAL_REVISION)
        self.site.shell(COMMIT)
        self.show(f"{APPLY} --timeout 0s", exit_code=WAITS)
        self.kill_postgresql()
        wait_until(lambda: self.blockers() == [offline.name], 180, "the other journals are migrated", 1)
        self.say(f"{len(self.agents) - 1} journals have the column; {offline.name} keeps pouring without it")

    def try_contract(self, offline):
        self.begin_act(2, "a contract, which ends support for the old journals, must wait for that tap")
        self.show(NEW_CONTRACT)
        self.site.shell(COMMIT)
        refusal = self.show(f"{APPLY} --contract --timeout 0s", exit_code=WAITS)
        self.waited_for = [device for device in self.blockers() if device in refusal]
        reasons = [" ".join(line.split()) for line in refusal.splitlines() if offline.name in line]
        self.say("\n".join(["it waits, and nothing was changed:", *reasons]))
        offline.start()
        wait_until(lambda: not self.blockers(), 180, f"{offline.name} catches up", 1)
        self.say(f"{offline.name} is back, has sent its pours and has migrated its journal")

    def apply_contract(self):
        self.begin_act(3, "now the contract may run")
        self.show(f"{APPLY} --contract")
        self.say("the contract is applied")

    def wait_quiet(self):
        self.finish_taps()
        for tap in self.taps:
            self.oracle.add_lines(tap.lines())
        self.say(f"the taps are done: {self.oracle.written} pours written in all; waiting for quiet")
        shown = [time.monotonic()]

        def quiet():
            settled = self.site.arrived()
            self.unmarked = sum(unmarked(journal) for journal in self.journals)
            if time.monotonic() - shown[0] > 2:
                shown[0] = time.monotonic()
                self.say(f"settled or quarantined {settled} of {self.oracle.written}, unmarked {self.unmarked}")
            return settled == self.oracle.written and self.unmarked == 0

        try:
            wait_until(quiet, QUIET_LIMIT_S, "everything written is settled and marked", 0.3)
            time.sleep(0.5)
        except TimedOut as error:
            self.say(str(error))

    def verdict(self):
        connection = self.site.connect()
        result = self.oracle.compare(connection)
        with connection.cursor() as cursor:
            cursor.execute("SELECT sum(cursor) FROM tapline.cursor")
            cursors = int(cursor.fetchone()[0] or 0)
        connection.close()
        highest = sum(highest_seq(journal) for journal in self.journals)
        result["unmarked"] = self.unmarked
        result["cursor_behind"] = highest - cursors
        result["kills"] = self.kills
        result["agents"] = len(self.agents)
        result["seed"] = self.seed
        result["seconds"] = round(time.monotonic() - self.site.started, 1)
        good = result["ok"] and self.unmarked == 0 and result["cursor_behind"] == 0 and len(self.kills) == 3
        result["migration"] = self.migration()
        expected = {
            "postgresql_revision": "app_contract",
            "journals_migrated": len(self.agents),
            "taps_with_values": len(self.agents),
            "contract_waited_for": [self.devices[1]],
        }
        result["ok"] = bool(good) and result["migration"] == expected
        return result

    def migration(self):
        has_column = "SELECT 1 FROM pragma_table_info('pours') WHERE name = 'glass'"
        return {
            "postgresql_revision": self.site.query("SELECT version_num FROM alembic_version")[0][0],
            "journals_migrated": sum(len(sql(journal, has_column)) for journal in self.journals),
            "taps_with_values": len(self.site.query("SELECT DISTINCT tap_id FROM pours WHERE glass = 'standard'")),
            "contract_waited_for": self.waited_for,
        }

    def run(self):
        self.open_bar()
        self.change_postgresql()
        self.roll_out(offline=self.agents[1])
        self.try_contract(offline=self.agents[1])
        self.apply_contract()
        self.wait_quiet()
        return self.verdict()


def highest_seq(journal):
    return sql(journal, "SELECT coalesce(max(seq), 0) FROM pours")[0][0]


def table(result):
    codes = ", ".join(f"{n} {code}" for code, n in result["in_quarantine"].items()) or "none"
    expected = "as planted" if result["in_quarantine"] == result["expected_quarantine"] else "NOT as planted"
    migration = result["migration"]
    rows = [
        ("written (printed by the taps after COMMIT)", result["written"]),
        ("in pours", result["in_pours"]),
        ("in quarantine", sum(result["in_quarantine"].values())),
        (f"  by code, {expected}", codes),
        ("lost", result["lost"]),
        ("doubled", result["doubled"]),
        ("guest money: difference in cents", result["difference_cents"]),
        ("keg volume: difference in ml", result["difference_ml"]),
        ("rows left unmarked in the journals", result["unmarked"]),
        ("rows behind central's cursors", result["cursor_behind"]),
        ("PostgreSQL's revision", migration["postgresql_revision"]),
        ("journals with the new column", f"{migration['journals_migrated']} of {result['agents']}"),
        ("taps whose new values are in PostgreSQL", f"{migration['taps_with_values']} of {result['agents']}"),
        ("the contract waited for", ", ".join(migration["contract_waited_for"]) or "nobody"),
        ("SIGKILLs", ", ".join(kill["killed"] for kill in result["kills"])),
        ("seconds", result["seconds"]),
    ]
    lines = [f"{name:<44} {value}" for name, value in rows]
    lines += [f"  ! {problem}" for problem in result["problems"]]
    lines.append("all as expected" if result["ok"] else "NOT as expected")
    return "\n".join(lines)


def parse_options():
    parser = argparse.ArgumentParser(
        prog="./demo",
        description="Installs what is missing, builds, and shows the whole job: while taps pour, a column is added to"
        " PostgreSQL and to the journals, and central, an agent and PostgreSQL are killed. It exits 0 only if the"
        " migrations finish and every pour reaches PostgreSQL exactly once, with the right charge.",
        epilog="./demo --cluster runs a Patroni cluster with two centrals instead; see ./demo --cluster --help.",
    )
    parser.add_argument("--live", action="store_true", help="instead, run a small chain and its web page until Ctrl-C")
    parser.add_argument("--port", type=int, help="the page's port with --live (default: a free one)")
    parser.add_argument("--pours", type=int, default=3000, help="good pours in all, backlog included (default 3000)")
    parser.add_argument("--agents", type=int, default=3, help="controllers, 3 to 32 (default 3)")
    parser.add_argument("--json", action="store_true", help="the verdict as JSON on stdout, progress on stderr")
    parser.add_argument("--keep", action="store_true", help="keep the files and the database")
    parser.add_argument("--seed", type=int, help="repeat a run's ids, cards and volumes")
    options = parser.parse_args()
    if options.live and any(getattr(options, name) != parser.get_default(name) for name in ("pours", "agents")):
        parser.error("--live has a fixed chain; leave out --pours and --agents")
    if options.port is not None and not (options.live and 1 <= options.port <= 65535):
        parser.error("--port takes 1 to 65535, and needs --live")
    if not 3 <= options.agents <= 32 or options.pours < 100:
        parser.error("--agents takes 3 to 32, --pours at least 100")
    return options


def main():
    options = parse_options()
    seed = options.seed if options.seed is not None else random.SystemRandom().randrange(1 << 31)
    interrupt_on_stop_signals()
    site = Site(progress_to_stderr=options.json, on_disk=options.live)
    failed = True
    try:
        site.say(f"seed {seed}, files in {site.directory}")
        if options.live:
            LiveDemo(site, seed, options.port).run(options.json)
        result = Demo(site, seed, options).run()
        failed = not result["ok"]
    except (TimedOut, Finished, RuntimeError, OSError, subprocess.TimeoutExpired, psycopg2.Error) as error:
        site.say(f"failed: {error}")
        return 1
    except KeyboardInterrupt:
        site.say("interrupted; cleaning up")
        failed = False
        return 0 if options.live else 1
    finally:
        site.stop(show_logs=failed, keep=options.keep)
    site.say("to see the web page and try the commands yourself, run ./demo --live")
    print(json.dumps(result, indent=1) if options.json else table(result))
    return 0 if result["ok"] else 1


if __name__ == "__main__":
    sys.exit(main())
