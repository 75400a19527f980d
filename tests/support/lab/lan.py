"""Two networks for the machines of a cluster: the loopback, and namespaces on a bridge."""

import contextlib
import ctypes
import os
import random
import threading

from .network import Network

CLONE_NEWNET = 0x40000000
ip = Network.ip


class Loopback:
    """Each machine has a loopback address of its own. This needs no root, but nothing can be disconnected."""

    subnet = "127.0.0.0/8"

    def __init__(self, machines):
        block = random.SystemRandom().randrange(1, 255)
        self.addresses = {name: f"127.77.{block}.{number}" for number, name in enumerate(machines, 11)}

    @staticmethod
    def at(_machine):
        return []


class Bridge:
    """Each machine has a network namespace. Inside `with`, the calling thread and its children are in the namespace of
    the bridge, so they reach these machines and nothing else."""

    subnet = "10.203.8.0/24"

    def __init__(self, machines):
        self.name = f"tapline-lan-{threading.get_native_id()}"
        self.addresses = {name: f"10.203.8.{number}" for number, name in enumerate(machines, 11)}
        self.cleanup = contextlib.ExitStack()

    def __enter__(self):
        with contextlib.ExitStack() as cleanup:
            for namespace in (self.name, *map(self.namespace, self.addresses)):
                ip("netns", "add", namespace)
                cleanup.callback(ip, "netns", "delete", namespace)
                ip("-n", namespace, "link", "set", "lo", "up")
            # Without a fixed hardware address, a bridge changes its own when a port leaves.
            ip("-n", self.name, "link", "add", "lan", "address", "02:00:00:00:00:01", "up", "type", "bridge")
            ip("-n", self.name, "address", "add", "10.203.8.1/24", "dev", "lan")
            for machine, address in self.addresses.items():
                namespace = self.namespace(machine)
                ip("-n", self.name, "link", "add", "name", machine, "type", "veth", "peer", "eth0", "netns", namespace)
                ip("-n", namespace, "address", "add", f"{address}/24", "dev", "eth0")
                ip("-n", namespace, "link", "set", "eth0", "up")
                self.connect(machine)
            cleanup.callback(enter, cleanup.enter_context(open("/proc/thread-self/ns/net", "rb")))
            with open(f"/run/netns/{self.name}", "rb") as bridge:
                enter(bridge)
            self.cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self.cleanup.close()

    def namespace(self, machine):
        return f"{self.name}-{machine}"

    def at(self, machine):
        """The prefix of a command that runs on this machine. The process keeps its pid."""
        return ["nsenter", f"--net=/run/netns/{self.namespace(machine)}",
                "unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', machine]

    def disconnect(self, machine):
        """Its link stays up, so packets vanish and neither side gets an error."""
        ip("-n", self.name, "link", "set", "dev", machine, "nomaster")

    def connect(self, machine):
        ip("-n", self.name, "link", "set", "dev", machine, "master", "lan", "up")


def enter(namespace):
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), namespace.name)
