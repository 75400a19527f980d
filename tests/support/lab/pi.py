"""A Raspberry Pi for `--root`: a planted tree whose systemctl runs the agent, the endpoint and the tap's program."""

import json
import shlex
import subprocess
import sys
import uuid
from pathlib import Path

from planting.trees import TREES, write

from .programs import program
from .waiting import wait_until

OLD_TAP = str(Path(__file__).resolve().with_name("old_tap.py"))
TAP_UNIT = "beer-tap-controller.service"
AGENT_UNIT = "tapline-agent.service"
ENDPOINT_UNIT = "tapline-endpoint.service"


class CardReader:
    """The guest's side of an old_tap.py that runs in `directory`."""

    def __init__(self, directory, phase_file):
        self.card = Path(directory, "card")
        self.phase_file = Path(phase_file)

    def state(self):
        try:
            return json.loads(self.phase_file.read_text(encoding="utf-8"))
        except FileNotFoundError:
            return {}

    def wait_for(self, *phases):
        old = self.state()
        wait_until(lambda: (state := self.state()) != old and state.get("phase") in phases, 30,
                   lambda: f"the tap is {phases}, not {self.state()}")

    def insert(self, card_uid, volume_ml):
        """Returns the pour's id once the valve is open."""
        pour = {"id": str(uuid.uuid4()), "card_uid": card_uid, "volume_ml": volume_ml}
        self.card.with_suffix(".new").write_text(json.dumps(pour), encoding="utf-8")
        self.card.with_suffix(".new").rename(self.card)
        self.wait_for("pouring")
        return pour["id"]

    def remove(self):
        """Returns once the pour is written."""
        self.card.unlink()
        self.wait_for("idle", "blocked")


class Pi:
    def __init__(self, root, config):
        self.root = root
        self.units = Path(root, "run/units")
        self.phase_file = f"{root}/run/display-runtime.json"
        self.journal = None
        TREES["bare"](root)
        Path(root, "etc/systemd/system").mkdir(parents=True, exist_ok=True)
        write(root, "usr/bin/systemctl", Path(__file__).with_name("systemctl.sh").read_text(encoding="utf-8"), 0o755)
        write(self.units, "changes", "")
        agent = program("tapline-agent")
        self.define(AGENT_UNIT, agent, "run", "--config", config)
        self.define(ENDPOINT_UNIT, agent, "endpoint", "--config", f"{root}/etc/tapline/endpoint.toml")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for start in self.units.glob("*.start"):
            self.systemctl("stop", start.stem)

    def define(self, unit, *command):
        write(self.units, f"{unit}.start", f"exec {shlex.join(command)}\n")

    def systemctl(self, *arguments):
        subprocess.run([f"{self.root}/usr/bin/systemctl", *arguments], check=True, timeout=60)

    def changes(self):
        """The calls of systemctl that change something."""
        return (self.units / "changes").read_text(encoding="utf-8").splitlines()

    def pid(self, unit):
        file = self.units / f"{unit}.MainPID"
        return int(file.read_text(encoding="utf-8")) if file.exists() else None

    def set_backend(self, url):
        """The tap's timer is set to a year, so only its own pours wake its sender."""
        text = f"SERVER_URL={url}\nSYNC_INTERVAL_SECONDS=31536000\nDISPLAY_RUNTIME_PATH={self.phase_file}\n"
        # The tap reads the real path, and a command with --root reads the same path below the root.
        for root in (self.root, self.root + self.root):
            write(root, "device.env", text)

    def start_tap(self, journal, backend_url, release="gen8"):
        self.journal = journal
        self.set_backend(backend_url)
        directory, setting = str(Path(journal).parent), f"DEVICE_ENV_PATH={self.root}/device.env"
        write(self.units, f"{TAP_UNIT}.WorkingDirectory", directory)
        write(self.units, f"{TAP_UNIT}.Environment", f'"{setting}"')
        self.define(TAP_UNIT, "env", "-C", directory, setting, sys.executable, OLD_TAP, "--release", release,
                    Path(journal).name)
        self.restart_tap()

    def restart_tap(self):
        log = self.units / f"{TAP_UNIT}.log"
        log.write_bytes(b"")
        self.systemctl("restart", TAP_UNIT)
        wait_until(lambda: b"ready" in log.read_bytes(), 30, "the tap's program starts")

    @property
    def reader(self):
        return CardReader(Path(self.journal).parent, self.phase_file)

    def pour(self, card_uid, volume_ml):
        pour = self.reader.insert(card_uid, volume_ml)
        self.reader.remove()
        return pour
