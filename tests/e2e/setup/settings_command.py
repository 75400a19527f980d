"""`settings get`, `set` and `unset`, the shipped central.toml, and the settings that the manual shows."""
# ctest: quick

import concurrent.futures
import json
import os
import pty
import re
import shlex
import subprocess
import tempfile
import termios
import tomllib
import unittest
from pathlib import Path

from lab import must, run_command, wait_until
from lab.existing_bar import ExistingBar
from lab.programs import ROOT, clean_environment, program

SHIPPED = Path(ROOT, "systemd/central.toml").read_text(encoding="utf-8")
EXAMPLE = re.compile(r"^# ([\w.]+ = .*)$", re.M)
PAGES = {page.relative_to(ROOT).as_posix(): page.read_text(encoding="utf-8")
         for page in Path(ROOT, "docs").rglob("*.md")}
RESTART = "sudo systemctl restart tapline-central"
SECRET = "https://ntfy.example/s3cret"


def flattened(table, prefix=""):
    return {key: value for name, held in table.items() for key, value in
            (flattened(held, f"{prefix}{name}.") if isinstance(held, dict) else {prefix + name: held}).items()}


def run_settings(config, line, code=0, stdin=None):
    done = run_command("tapline-central", ["settings", *shlex.split(line), "--config", str(config)], stdin=stdin)
    assert done.returncode == code, f"{line}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


class Command(unittest.TestCase):
    def setUp(self):
        self.config = Path(self.enterContext(tempfile.TemporaryDirectory()), "central.toml")
        self.config.write_text(SHIPPED)

    def settings(self, line, **options):
        return run_settings(self.config, line, **options)

    def values(self):
        return flattened(tomllib.loads(self.config.read_text()))

    def test_values_get_their_type_and_only_what_serve_reads_needs_a_restart(self):
        self.assertIn(RESTART, self.settings("set page.currency=100 page.mask_cards=True gateway.idle_ms=2m"))
        self.assertNotIn(RESTART, self.settings("set backup.jobs 04"))
        self.settings("set change.contacts 'on call, \"Zoë\"' a=b")
        self.settings("set change.texts.failed '[{change}, {who}]'")
        self.settings("set change.carry ''")
        self.settings("set deploy.stages=2 deploy.stages=25%")
        self.assertEqual(self.values(), {
            "page.currency": "100", "page.mask_cards": True, "gateway.idle_ms": "2m", "backup.jobs": 4,
            "change.contacts": ['on call, "Zoë"', "a=b"], "change.texts.failed": "[{change}, {who}]",
            "change.carry": [], "deploy.stages": ["2", "25%"]})
        self.assertEqual(self.settings("get change.contacts"), 'on call, "Zoë"\na=b\n')
        self.assertEqual(json.loads(self.settings("get backup.keep_days --json")),
                         {"key": "backup.keep_days", "value": 30, "is_set": False})
        self.assertEqual(json.loads(self.settings("set backup.jobs 4 --json"))["changed"], [])
        self.settings("""set alerts.ignore '["backup", "no_copy_command"]'""")
        self.assertEqual(self.values()["alerts.ignore"], ["backup", "no_copy_command"])
        self.settings("unset " + " ".join(self.values()))
        self.assertEqual(self.config.read_text(), SHIPPED)

    def test_a_wrong_change_leaves_the_file_alone_and_shows_no_secret(self):
        for line, code, kind, advice in (
                ("set page.zone Berlin", 2, "bad_zone", "Europe/Berlin"),
                ("set page.zone Etc/GMT+1", 2, "bad_zone", "Europe/Berlin"),
                ("set page.zome UTC", 2, "unknown_setting", "did you mean page.zone"),
                ("unset mask_cards", 2, "unknown_setting", "page.mask_cards"),
                ("set page.mask_cards maybe", 2, "config", "true or false"),
                ("set settle.sessions 9", 2, "config", "from 1 to 8"),
                ("set page.listen 0.0.0.0:8444", 3, "page_beyond_loopback", "page.cert"),
                ("set listen 0.0.0.0:8443", 3, "listen_beyond_loopback", "tls init"),
                ("set log_level=warn metrics=0.0.0.0:9464", 3, "metrics_beyond_loopback", "127.0.0.1"),
                ("set backup.copy_command 'cp s3cret'", 2, "config", "{file}"),
                ("set backup.copy_command cp {file} s3cret", 2, "usage", "quotes"),
                ("set deploy.stages soon", 2, "config", "25%"),
                ("set alerts.webhooks example/s3cret", 2, "config", "https://"),
                ("set change.webhooks example/s3cret", 2, "config", "https://"),
                ("set database_url mysql://a:s3cret@b/c", 2, "database_url", "postgresql://"),
                (f"set {SECRET} alerts.ping_url", 2, "unknown_setting", "help settings"),
                (f"set log_level=warn {SECRET}", 2, "usage", "KEY=VALUE"),
                ("set alerts.ping_url -", 2, "usage", "empty"),
                ("set page.currency", 2, "usage", "KEY VALUE")):
            with self.subTest(line):
                output = self.settings(line + " --json", code=code)
                self.assertEqual(json.loads(output.splitlines()[0])["error"]["kind"], kind)
                self.assertIn(advice, output)
                self.assertNotIn("s3cret", output)
                self.assertEqual(self.config.read_text(), SHIPPED)

    def test_a_secret_comes_from_standard_input_and_is_shown_only_by_its_key(self):
        output = self.settings("set alerts.ntfy_webhooks -", stdin=f"\ufeff{SECRET}\r\n{SECRET}2\n")
        self.assertIn("every user of this machine can read", output)
        self.assertEqual(self.settings("get alerts.ntfy_webhooks").split(), [SECRET, SECRET + "2"])
        self.config.write_text(self.config.read_text() + f'alerts.ping_ulr = "{SECRET}"\n')
        self.assertNotIn("s3cret", output + self.settings("get") + self.settings("get --json"))

    def test_a_terminal_is_asked_without_echo(self):
        terminal, device = (self.enterContext(open(end, "r+b", buffering=0)) for end in pty.openpty())
        command = [program("tapline-central"), "settings", "set", "alerts.ping_url", "-", "--config", self.config]
        with subprocess.Popen(command, stdin=device, stdout=device, stderr=device, env=clean_environment()) as process:
            self.addCleanup(process.kill)
            wait_until(lambda: not termios.tcgetattr(device)[3] & termios.ECHO, 30, "the input is hidden")
            terminal.write(SECRET.encode() + b"\n")
        shown = terminal.read(4096).decode()
        self.assertTrue(shown.startswith("alerts.ping_url") and "s3cret" not in shown, shown)
        self.assertEqual(self.values(), {"alerts.ping_url": SECRET})

    def test_mistakes_are_corrected_one_at_a_time_and_none_is_added(self):
        self.config.write_text('metrics = "x:y"\n[page]\nmask_cards = True\nzome = 1\ncache_s = 99\n')
        self.settings("set log_level loud", code=2)
        self.assertIn("another mistake", self.settings("set page.cache_s 5", code=1))
        self.assertIn("zome", self.settings("set page.mask_cards true", code=1))
        self.assertNotIn(RESTART, self.settings("unset page.zome", code=1))
        self.assertIn(RESTART, self.settings("unset metrics"))
        self.assertEqual(self.config.read_text(), "[page]\nmask_cards = true\ncache_s = 5\n")

    def test_the_advice_for_a_wrong_file_works(self):
        for text, advice in (("page.mask_cards = True\n", "write it as page.mask_cards = true"),
                             ("[page]\n[page]\n", "remove the lines that repeat it\n.*settings set")):
            self.config.write_text(text)
            done = run_command("tapline-central", ["bars", "list", "--config", str(self.config), "--json"])
            self.assertRegex(json.loads(done.stdout)["error"]["hint"], advice)

    def test_concurrent_runs_keep_all_changes_the_link_the_owner_and_the_mode(self):
        target = self.config.rename(self.config.with_name("real.toml"))
        self.config.symlink_to(target.name)
        target.chmod(0o640)
        owner = (1, 2) if os.getuid() == 0 else (os.getuid(), os.getgid())
        os.chown(target, *owner)
        keys = re.findall(r"^change\.texts\.\w+", must("tapline-central", ["help", "settings"]).stdout, re.M)
        with concurrent.futures.ThreadPoolExecutor(len(keys)) as pool:
            list(pool.map(self.settings, [f"set {key} text" for key in keys]))
        self.assertEqual(self.values(), dict.fromkeys(keys, "text"))
        status = target.stat()
        self.assertEqual((self.config.is_symlink(), status.st_mode & 0o777, status.st_uid, status.st_gid),
                         (True, 0o640, *owner))

    def test_no_page_pastes_toml_for_central(self):
        keys = re.findall(r"^(\S+) \(default", must("tapline-central", ["help", "settings"]).stdout, re.M)
        # The agent has these too.
        names = {name for key in keys for name in (key, key.partition(".")[2])} - {"listen", "log_level"}
        pasting = {page for page, text in PAGES.items() for block in re.findall(r"(?s)```toml\n(.*?)```", text)
                   if names & set(flattened(tomllib.loads(block)))}
        self.assertEqual(pasting, set(), "show `tapline-central settings set` instead")


class AfterSetup(ExistingBar):
    def test_the_shipped_examples_and_the_commands_of_the_manual_work(self):
        self.config.write_text(SHIPPED)
        run_settings(self.config, f"set backup.dir={self.home}/backups change.dir={self.home}/changes")
        self.central("setup", "--name", "127.0.0.1", "--listen", f"0.0.0.0:{self.port}", "--contact", "on call",
                     "--one-person", "--charge", "--no-copy")
        written = self.config.read_text()
        run_settings(self.config, "set page.zone=Europe/Berlin settle.sessions=3 alerts.check_s=20")
        for text in (SHIPPED, written, self.config.read_text()):
            lines = [example[0] for example in EXAMPLE.finditer(text)]
            self.assertGreater(len(lines), 7)
            for edited in (*(text.replace("\n" + line, "\n" + line[2:]) for line in lines), EXAMPLE.sub(r"\1", text)):
                self.config.write_text(edited)
                self.assertIn("Nothing to change", run_settings(self.config, "unset page.url"))
        self.follow_the_manual(written)

    def follow_the_manual(self, written):
        """Each page starts from the file that `setup` wrote. A command with KEY only shows the syntax."""
        count = 0
        for page, text in PAGES.items():
            self.config.write_text(written)
            for line in re.findall(r"tapline-central settings ((?:get|set|unset) [^`\n]*)", text.replace("\\\n", "")):
                words = shlex.split(line, comments=True)
                if "KEY" not in line and "--help" not in words:
                    is_database = re.search("(database|scratch)_url", line)
                    value = "postgresql://a:b@127.0.0.1/c" if is_database else SECRET + "?chat_id=1"
                    with self.subTest(page=page):
                        run_settings(self.config, shlex.join(words), stdin=value + "\n")
                    count += 1
        self.assertGreater(count, 5)
        self.config.write_text(written)


if __name__ == "__main__":
    unittest.main(verbosity=2)
