#!/usr/bin/python3 -BS
"""The systemctl of a quick machine. It starts the real units' commands with their users, directories and credentials.

It has no sandbox, timers or restarts. tests/packages runs the same steps under the real systemd.
"""

import glob
import os
import pwd
import select
import shutil
import signal
import socket
import subprocess
import sys
import time

STATE = "/run/systemd/system"
SHORT_WAITS = {"TAPLINE_REVISION_PROBATION_S": "0", "TAPLINE_RETRY_CAP_MS": "2000", "TAPLINE_FIRST_RETRY_SPREAD_S": "0"}


def read_unit(unit: str) -> dict[str, list[str]]:
    settings: dict[str, list[str]] = {}
    for path in glob.glob(f"/lib/systemd/system/{unit}") + glob.glob(f"/etc/systemd/system/{unit}.d/*.conf"):
        with open(path, encoding="utf-8") as file:
            for key, equals, value in (line.strip().partition("=") for line in file):
                if equals and not key.startswith("#"):
                    settings.setdefault(key, []).append(value)
    return settings


def main_pid(unit: str) -> int:
    try:
        with open(f"{STATE}/{unit}.pid", encoding="utf-8") as file:
            pid = int(file.read())
        os.kill(pid, 0)
        return pid
    except OSError:
        return 0


def prepare_files(unit: str, settings: dict[str, list[str]], user: pwd.struct_passwd) -> dict[str, str]:
    """Returns the variables that name them."""
    directories = {"CREDENTIALS_DIRECTORY": f"/run/credentials/{unit}"}
    for key, parent in (("State", "/var/lib"), ("Runtime", "/run")):
        for name in settings.get(f"{key}Directory", []):
            directories[f"{key.upper()}_DIRECTORY"] = f"{parent}/{name}"
    for directory in directories.values():
        os.makedirs(directory, exist_ok=True)
        os.chmod(directory, 0o755 if directory == directories.get("RUNTIME_DIRECTORY") else 0o700)
    for name, source in (line.split(":") for line in settings.get("LoadCredential", [])):
        shutil.copyfile(source if os.path.exists(source) else os.devnull, f"/run/credentials/{unit}/{name}")
    for directory in directories.values():
        if os.stat(directory).st_uid != user.pw_uid or directory.startswith("/run/credentials"):
            subprocess.run(["chown", "-R", f"{user.pw_uid}:{user.pw_gid}", directory], check=True)
    return directories


def start(unit: str) -> int:
    settings = read_unit(unit)
    if not unit.endswith(".service") or main_pid(unit):
        return 0
    user = pwd.getpwnam(settings.get("User", ["root"])[-1])
    notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notify.bind(f"\0notify-{os.getpid()}")
    environment = {"PATH": "/usr/sbin:/usr/bin", "HOME": user.pw_dir, "NOTIFY_SOCKET": f"@notify-{os.getpid()}",
                   **SHORT_WAITS, **prepare_files(unit, settings, user)}
    with open("/etc/default/locale", encoding="utf-8") as locale, open(f"/var/log/{unit}", "ab") as log:
        environment.update(line.strip().split("=") for line in locale)
        for command in settings["ExecStart"]:
            process = subprocess.Popen(command.lstrip("-").split(), env=environment, cwd="/", user=user.pw_uid,
                                       group=user.pw_gid, extra_groups=[], umask=0o077, start_new_session=True,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            if command.startswith("-"):
                process.wait()
    with open(f"{STATE}/{unit}.pid", "w", encoding="utf-8") as file:
        file.write(str(process.pid))
    if settings.get("Type") == ["oneshot"]:
        return int(str(process.wait()) not in ("0", *settings.get("SuccessExitStatus", [])))
    if "Type" not in settings:
        return 0
    while process.poll() is None:
        if select.select([notify], [], [], 0.1)[0] and b"READY=1" in notify.recv(65536):
            return 0
    return 1


def stop(unit: str) -> int:
    if pid := main_pid(unit):
        os.kill(pid, signal.SIGTERM)
    while main_pid(unit):
        time.sleep(0.02)
    return 0


def link(unit: str) -> str:
    target = read_unit(unit).get("WantedBy", ["multi-user.target"])[-1]
    return f"/etc/systemd/system/{target}.wants/{unit}"


def enable(unit: str, starts: bool) -> int:
    os.makedirs(os.path.dirname(link(unit)), exist_ok=True)
    if not os.path.islink(link(unit)):
        os.symlink(f"/lib/systemd/system/{unit}", link(unit))
    if starts and unit.endswith(".timer"):
        os.makedirs("/var/lib/systemd/timers", exist_ok=True)
        os.close(os.open(f"/var/lib/systemd/timers/stamp-{unit}", os.O_CREAT))
    return start(unit) if starts else 0


def properties(unit: str) -> dict[str, str]:
    is_enabled = os.path.islink(link(unit))
    is_active = main_pid(unit) or (is_enabled and not unit.endswith(".service"))
    return {"LoadState": "loaded" if read_unit(unit) else "not-found", "MainPID": str(main_pid(unit)),
            "UnitFileState": "enabled" if is_enabled else "disabled", "NRestarts": "0",
            "ActiveState": "active" if is_active else "inactive", "SubState": "running" if is_active else "dead"}


def main(verb: str, words: list[str]) -> int:
    unit = words[-1] + ("" if "." in words[-1] else ".service") if words else ""
    if verb == "enable":
        return enable(unit, "--now" in words)
    if verb == "show":
        found = properties(unit)
        print(found.get(words[-2], "") if "--value" in words else "\n".join(map("=".join, found.items())))
        return 0
    return int({
        "daemon-reload": lambda: 0,
        "disable": lambda: os.remove(link(unit)) or ("--now" in words and stop(unit)),
        "cat": lambda: not read_unit(unit),
        "start": lambda: start(unit),
        "stop": lambda: stop(unit),
        "restart": lambda: stop(unit) or start(unit),
        "is-active": lambda: properties(unit)["ActiveState"] != "active",
        "is-enabled": lambda: properties(unit)["UnitFileState"] != "enabled",
    }[verb]())


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
