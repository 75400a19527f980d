"""The reference bar, which only the manual's commands make.

It has the page, alerts, the nightly backup with an off-site copy, a recovery key and a deployed column. Its machines
keep Berlin's time and a German locale, and its operator is an ordinary user whose sudo asks for a password. Two taps
pour during every step, and guests top up if it charges them. The first Pi also keeps the off-site copy.
"""

import http.cookiejar
import json
import re
import ssl
import subprocess
import time
import unittest
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from typing import Any

from .bar import Bar
from .login import PROMPT_SETTING, Login, with_answer
from .machine import Machine, QuickMachine
from .manual_page import Step, answers_of, read_page, steps_of
from .network import possible
from .oracle import Oracle
from .reference_trade import TOP_UP_CENTS, Phone, Tap, Till, connect
from .shown_output import assert_shows
from .waiting import wait_until

OPERATOR, PASSWORD, HOME = "anna", "Kanarienvogel7", "/home/anna"
ADDRESSES = {"spare.example": "192.0.2.50", "town.example": "192.0.2.51", "central.example": "192.0.2.10"}
LOCALE = "de_DE.UTF-8"
RCLONE_CONF = "[offsite]\ntype = webdav\nurl = http://spare.example:8080\n"
SETUP_ANSWERS = answers_of(read_page("guides/new-bar.md"))
DATABASE_URL, PAGE_PASSWORD = dict(SETUP_ANSWERS)["Database URL"], dict(SETUP_ANSWERS)["Password"]
ACCOUNT_QUESTION = "Your name for the web page's first account"
# What Debian's installer leaves. The questions stay English, as the manual has them.
INSTALL_DEBIAN = f"""
hostname $1
ln -sf /usr/share/zoneinfo/$2 /etc/localtime && echo $2 >/etc/timezone
printf 'LANG={LOCALE}\\nLANGUAGE=en\\n' >/etc/default/locale
[ $1 != central ] || localedef -i de_DE -f UTF-8 {LOCALE}
[ $1 = central ] || echo LANG=C.UTF-8 >/etc/default/locale
useradd --create-home --shell /bin/bash --groups sudo {OPERATOR} && chmod 700 {HOME}
echo {OPERATOR}:{PASSWORD} | chpasswd
"""
INSTALL_POSTGRESQL = f"""
major=$(ls /usr/lib/postgresql | head -n 1)
[ ! -d /etc/postgresql/$major/main ] || pg_dropcluster --stop $major main
pg_createcluster --locale {LOCALE} --port 5432 $major main
pg_ctlcluster $start_option $major main start
"""
# They report what they find with their exit code.
MAY_REPORT = re.compile(r"tapline-central (status|quarantine)")


class ReferenceBar(unittest.TestCase):
    """The quick form. tests/packages/recovery.py boots the same bar with the packages."""

    zone, setup_options = "Europe/Berlin", ""
    is_town_away = False
    keeps_keg = False  # These taps empty it within seconds, which is a problem for `status`.

    def setUp(self) -> None:
        if not possible():
            self.skipTest("needs root and namespaces")

    def start_machine(self) -> Machine:
        return self.enterContext(QuickMachine())

    def add_machine(self, name: str) -> tuple[Machine, Login]:
        machine = self.start_machine()
        machine.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(
            f"{address} {host} {host.split('.')[0]}\n" for host, address in ADDRESSES.items()))
        machine.run("sh", "-ec", INSTALL_DEBIAN, "sh", name, self.zone)
        for file in ("/etc/profile.d/prompt.sh", f"{HOME}/.bashrc", "/root/.bashrc"):
            machine.write(file, PROMPT_SETTING)
        machine.bring_packages(HOME)
        self.plug_in(machine, ADDRESSES[f"{name}.example"])
        shell = machine.command(["setsid", "--ctty", "--wait", "su", "--login", OPERATOR], env={"TERM": "dumb"})
        return machine, self.enterContext(closing(Login(shell, name, PASSWORD)))

    def plug_in(self, machine: Machine, address: str) -> None:
        link = "lan"
        if address == ADDRESSES["spare.example"]:
            self.switch = machine
            machine.ip("link add lan type bridge")
        else:
            machine.ip(f"link add lan type veth peer name port{machine.pid} netns {self.switch.pid}")
            self.switch.ip(f"link set port{machine.pid} master lan up")
        # A new server has the old one's hardware address too, or the Pis would go on using that for a while.
        machine.ip(f"link set {link} address 02:00:00:00:00:{address[-2:]} up")
        machine.ip(f"address add {address}/24 dev {link}")

    def set_town_away(self, is_away: bool) -> None:
        self.is_town_away = is_away
        self.pis[1][0].ip(f"link set lan {'down' if is_away else 'up'}")

    def add_server(self) -> None:
        self.server, self.operator = self.add_machine("central")
        start_option = "--skip-systemctl-redirect" if isinstance(self.server, QuickMachine) else ""
        self.server.run("sh", "-ec", INSTALL_POSTGRESQL, env={"start_option": start_option})
        self.put_in_home("rclone.conf", RCLONE_CONF)

    def put_in_home(self, name: str, text: str) -> None:
        self.server.write(f"{HOME}/{name}", text, 0o600)
        self.server.run("chown", f"{OPERATOR}:", f"{HOME}/{name}")

    def type(self, command: str, login: Login | None = None, answers: list[tuple[str, str]] | None = None) -> str:
        outcome = (login or self.operator).type(command, answers)
        self.assertIn(outcome.code, (0, 1, 5) if MAY_REPORT.search(command) else (0,), f"{command}\n{outcome.text}")
        self.transcript += outcome.text
        return outcome.text

    def take_step(self, step: Step, login: Login | None = None, answers: Iterable[tuple[str, str]] = ()) -> str:
        """Types its commands, and compares what they print with the page."""
        waiting = list(answers)
        printed = "".join(self.type(command, login, waiting) for command in step.commands)
        self.assertEqual(waiting, [], "these questions were never asked")
        assert_shows(step.shown, printed)
        return printed

    def follow(self, page: str, until: str = "", instead: Mapping[str, Callable[[Step], object]] | None = None) -> None:
        """Takes the page's steps before the one named `until`. `instead` has functions for steps that need more."""
        special = dict(instead or {})
        for step in steps_of(read_page(page)):
            if step.title == until:
                break
            special.pop(step.title, self.take_step)(step)
        self.assertEqual(list(special), [], f"{page} lacks these steps")

    def open_bar(self, charges: bool) -> None:
        self.transcript, self.charges, self.taps = "", charges, []
        self.bar = Bar(7, taps=10)
        self.pis = [self.add_machine("spare"), self.add_machine("town")]
        self.start_services()
        self.add_server()
        self.till = Till(self.server, DATABASE_URL, self.bar)
        self.addCleanup(self.till.stop)
        on_server, on_pi, tap_keg, add_column, _write_column = steps_of(read_page("guides/new-bar.md"))
        answers = with_answer(SETUP_ANSWERS, "Charge guests", "charge" if charges else "record")
        shown = on_server.shown.partition("\n")[2] if charges else on_server.shown
        if charges:
            answers.insert([question for question, _ in answers].index(ACCOUNT_QUESTION), ("Currency", "EUR"))
        commands = [*on_server.commands[:-1], f"{on_server.commands[-1]} {self.setup_options}"]
        printed = self.take_step(Step(on_server.title, commands, shown.replace("Europe/Berlin", self.zone)),
                                 answers=answers)
        if not charges:
            self.take_step(tap_keg)
            self.type("true" if self.keeps_keg else "sudo tapline-central kegs remove 1")
        if charges:
            with closing(connect(self.server, DATABASE_URL)) as connection:
                self.bar.seed(connection)
            self.till.start()
        # The only concession to the test's length: Pis would otherwise hear of a rollout within a minute.
        self.type("sudo tapline-central settings set fleet.heartbeat_s 5 && sudo systemctl restart tapline-central")
        self.add_pi(0, 1, on_pi, printed)
        self.add_pi(1, 10, on_pi, self.take_step(steps_of(read_page("guides/new-pi.md"))[0]))
        self.open_page_and_alerts()
        self.follow("guides/backups.md")
        self.recovery_key = self.server.read(f"{HOME}/recovery.key")
        self.type("rm -f recovery.key")
        self.take_step(add_column)
        self.type("exit")
        for tap in self.taps:
            tap.write_column("pulses")

    def start_services(self) -> None:
        """Starts the off-site storage and the receiver of alerts, which aren't tapline's."""
        spare = self.pis[0][0]
        spare.run("mkdir", "-p", "/var/lib/offsite")
        storage = subprocess.Popen(spare.command(["rclone", "--config=", "serve", "webdav", "--addr", ":8080",
                                                  "--dir-cache-time=0", "--quiet", "/var/lib/offsite"]))
        self.addCleanup(lambda: (storage.kill(), storage.wait()))
        self.phone = self.enterContext(closing(Phone(spare, 8090)))

    def add_pi(self, index: int, tap: int, step: Step, invitation: str) -> None:
        """The test's own tap program stands in for the example, which needs a flow meter."""
        pi, login = self.pis[index]
        without_example = [command for command in step.commands if "example-tap" not in command]
        self.take_step(Step(step.title, without_example, step.shown), login,
                       [("Token", re.findall(r"TAP1-\S+", invitation)[0])])
        self.taps.append(Tap(pi, tap, list(self.bar.cards) if self.charges else []))
        self.addCleanup(self.taps[-1].stop)

    def open_page_and_alerts(self) -> None:
        page, webhook, people, restart = steps_of(read_page("guides/staff.md"))
        self.take_step(page)
        self.take_step(webhook, answers=[("alerts.ntfy_webhooks", "http://spare.example:8090/topic")])
        self.take_step(people, answers=[("Password", PAGE_PASSWORD), ("Repeat", PAGE_PASSWORD)] * 2)
        self.take_step(restart)
        self.assertEqual(len(self.phone.messages), 1)

    def add_column(self, name: str) -> None:
        """In root's checkout, as the guide to columns does it."""
        self.type("sudo -i")
        self.type("cd bar")
        for command in steps_of(read_page("guides/add-a-column.md"))[1].commands:
            self.type(command.replace("foam_ml", name))
        self.type("exit")
        for tap in self.taps:
            tap.write_column(name)

    def lose_server(self) -> None:
        """A new machine takes its place, to which the operator brings the recovery key."""
        self.wait_for_trade()
        self.server.cut_power()
        self.till.stop()
        self.add_server()
        self.till.server = self.server
        self.put_in_home("recovery.key", self.recovery_key)
        self.begin_recovery()

    def begin_recovery(self) -> None:
        self.transcript, self.recovery_began, self.lost_top_ups = "", time.monotonic(), 0

    def wait_for_trade(self) -> None:
        """Returns once each tap has delivered a pour that is newer than everything before."""
        newest = {tap: len(tap.pours) + 1 for tap in self.taps[:1 if self.is_town_away else None]}
        wait_until(lambda: all(len(tap.pours) > n for tap, n in newest.items()), 60, "the taps pour")
        ids = [tap.pours[n]["client_tx_id"] for tap, n in newest.items()]
        settled = (f"SELECT FROM {self.pours_table()} WHERE client_tx_id = ANY(ARRAY{ids}) UNION ALL SELECT"
                   f" FROM tapline.quarantine WHERE code = 'history_lapse' AND client_tx_id = ANY(ARRAY{ids})")
        wait_until(lambda: len(self.rows(settled)) == len(ids), 360, "their pours settle", 0.2)

    def rows(self, statement: str) -> list[tuple[Any, ...]]:
        with closing(connect(self.server, DATABASE_URL)) as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall()

    def pours_table(self) -> str:
        return "pours" if self.charges else "pour_log"

    def stored(self, column: str) -> dict[str, Any]:
        return dict(self.rows(f"SELECT client_tx_id, {column} FROM {self.pours_table()}"))

    def status(self, options: str = "") -> Any:
        return json.loads(self.server.run("sh", "-c", f"tapline-central status --json {options} || true"))

    def look_and_enter_again(self, step: Step) -> None:
        self.wait_for_trade()
        self.take_step(step)
        if self.charges:
            self.lost_top_ups = self.till.enter_again()
            self.till.start()

    def close_gap(self, step: Step) -> None:
        self.take_step(step, answers=[("What else may have changed", "")] if self.charges else [])

    def finish_with_all_well(self, step: Step) -> None:
        """The page allows the checks some minutes."""
        self.recovery_s = time.monotonic() - self.recovery_began
        self.set_town_away(False)
        self.wait_for_trade()
        self.wait_until_all_is_well()
        self.take_step(step)

    def wait_until_all_is_well(self) -> None:
        def is_well() -> bool:
            for pi, _ in self.pis:
                pi.report()
            return "All is well" in self.server.run("sh", "-c", "tapline-central status || true")

        wait_until(is_well, 45, lambda: self.type("sudo tapline-central status"), 1)

    def recovery_steps(self) -> dict[str, Callable[[Step], object]]:
        """For follow(), in each runbook that fills a gap."""
        return {"Look": self.look_and_enter_again, "Close": self.close_gap, "Check": self.finish_with_all_well}

    def read_page_as_staff(self, path: str) -> str:
        url = "https://127.0.0.1:8444"
        tls = ssl.create_default_context(cafile=self.server.path("/etc/tapline/tls/ca.pem"))
        tls.check_hostname = False
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls),
                                              urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
        form = urllib.parse.urlencode({"name": "ben", "password": PAGE_PASSWORD}).encode()
        with self.server.network():
            browser.open(urllib.request.Request(url + "/login", form, {"Origin": url}), timeout=60).close()
            with browser.open(url + path, timeout=60) as answer:
                return str(answer.read().decode())

    def close_with_exact_books(self, *columns: str) -> None:
        """Compares the database with what the taps and the till have printed."""
        self.wait_for_trade()
        self.till.stop()
        self.assertEqual([tap.stop() for tap in self.taps], [0, 0], "no write of a tap has failed")
        pours = [pour for tap in self.taps for pour in tap.pours]
        wait_until(lambda: len(self.stored("volume_ml")) >= len(pours), 60, "the last pours settle")
        for column in ("volume_ml", *columns):
            self.assertTrue(any(column in pour for pour in pours), column)
            self.assertEqual(self.stored(column), {pour["client_tx_id"]: pour.get(column) for pour in pours}, column)
        self.type("sudo tapline-central reconcile --journal all")
        if self.charges:
            for _, guest in self.till.receipts:
                self.bar.balances[guest] += TOP_UP_CENTS
            oracle = Oracle(self.bar)
            oracle.add_lines({"id": pour["client_tx_id"], "card": pour["card_uid"], "tap": pour["tap_id"],
                              "volume_ml": pour["volume_ml"], "kind": "good"} for pour in pours)
            with closing(connect(self.server, DATABASE_URL)) as connection:
                verdict = oracle.compare(connection)
            self.assertTrue(verdict["ok"], verdict)
