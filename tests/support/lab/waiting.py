"""Waiting with a limit, free ports, and a place for files."""

import os
import random
import shutil
import signal
import socket
import tempfile
import threading
import time

# The long run has more data, and storms beside it. Its limits for commands and waits are this many times as long.
PATIENCE = 5 if os.environ.get("TAPLINE_LONG") else 1


class TimedOut(Exception):
    pass


class KeptOpen(threading.local):
    """What a condition that is asked again and again keeps open meanwhile: to connect to PostgreSQL takes more of the
    machine than most queries do. None while nothing is waited for."""

    connections = None


kept_open = KeptOpen()


def wait_until(condition, timeout_s, what, pause_s=0.05):
    """Returns the condition's first true result; TimedOut names what didn't happen (text or a function)."""
    timeout_s *= PATIENCE
    deadline = time.monotonic() + timeout_s
    outer, kept_open.connections = kept_open.connections, {}
    try:
        while True:
            result = condition()
            if result:
                return result
            if time.monotonic() > deadline:
                raise TimedOut(f"not within {timeout_s} s: {what() if callable(what) else what}")
            time.sleep(pause_s)
    finally:
        for connection in kept_open.connections.values():
            connection.close()
        kept_open.connections = outer


def freeze(pid: int) -> None:
    """Stops a child of this process until SIGCONT. Its threads run on after SIGSTOP until one of them has had the CPU
    to take the signal, so this waits until all have stopped."""
    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: os.waitid(os.P_PID, pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT), 60, f"process {pid} stops", 0.001)


def free_port(ports=range(15000, 32000)):
    """A loopback port that stays free for its server, also while that server is dead between two kills. Outgoing
    connections don't use this range, and no other test gets the port until this process has ended."""
    for port in random.SystemRandom().sample(ports, min(len(ports), 200)):
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0tapline-test-port-{port}")  # an abstract name, which ends with its process
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            claim.close()
            continue
        claim.detach()  # it stays open
        return port
    raise TimedOut(f"no free port between {ports[0]} and {ports[-1]}")


def work_directory(prefix="tapline-lab-", on_disk=False):
    """On /dev/shm when it has 2 GiB free: fsync costs nothing there and no test here measures it. TAPLINE_WORK_IN
    names another place, a real disk say. Traversable, because PostgreSQL runs as another user when we are root.
    on_disk: for what has to look as on a healthy machine, where no journal is in memory."""
    parent = os.environ.get("TAPLINE_WORK_IN", "/var/tmp" if on_disk else None)
    try:
        if parent is None and shutil.disk_usage("/dev/shm").free > 2 << 30 and os.access("/dev/shm", os.W_OK):
            parent = "/dev/shm"
    except OSError:
        pass
    path = tempfile.mkdtemp(prefix=prefix, dir=parent)
    os.chmod(path, 0o755)
    return path


def report(text):
    """A figure that a person wants to see although the test passed. CTest keeps a passing test's output
    to itself, so ./test gives a file to write to."""
    print(text, flush=True)
    pipe = os.environ.get("TAPLINE_REPORT")
    if pipe:
        try:
            descriptor = os.open(pipe, os.O_WRONLY | os.O_APPEND)
        except OSError:
            return  # nobody reads any more
        with os.fdopen(descriptor, "w", encoding="utf-8") as out:
            out.write(text + "\n")
