"""Stands in for a container engine, which tests can't count on.

Buildah builds the image on a freshly bootstrapped Debian. bubblewrap runs it in the network of a booted machine, with
the user, environment, volumes and read-only root that the image and the compose file ask for.
"""

import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path

import yaml

from container import PATIENCE_S, RELEASE, bootstrap, output
from lab import wait_until


class Service:
    """A service of a compose file. Its images and volumes are kept in `work`."""

    def __init__(self, file, name, machine, work):
        self.file, self.machine, self.work = file, machine, Path(work)
        self.settings = yaml.safe_load(file.read_text(encoding="utf-8"))["services"][name]
        self.root = self.image = self.process = None

    def buildah(self, *words):
        return output("buildah", f"--root={self.work}/images", f"--runroot={self.work}/run", "--storage-driver=vfs",
                      *words)

    def build(self):
        if self.image:
            return
        bootstrap(f"{self.work}/base.tar")
        base = self.buildah("from", "scratch")
        self.buildah("add", "--quiet", base, f"{self.work}/base.tar", "/")
        self.buildah("commit", "--quiet", "--rm", base, f"docker.io/library/debian:{RELEASE}")
        context = (self.file.parent / self.settings["build"]["context"]).resolve()
        self.buildah("build", "--isolation=chroot", "--pull-never", f"--build-arg=DEBIAN={RELEASE}", "--tag=built",
                     f"--file={context / self.settings['build']['dockerfile']}", context)
        self.image = json.loads(self.buildah("inspect", "--type=image", "built"))["OCIv1"]["config"]
        self.root = self.buildah("mount", self.buildah("from", "--pull-never", "built"))
        for volume, path in self.volumes():
            output("cp", "--archive", self.root + path, volume)
        Path(self.root, "etc/hosts").write_text("127.0.0.1 localhost postgres\n", encoding="utf-8")

    def volumes(self):
        return [f"{self.work}/{entry}".split(":") for entry in self.settings["volumes"]]

    def command(self, *words):
        """The command line that runs a program of the image."""
        mounts = ["--ro-bind" if self.settings.get("read_only") else "--bind", self.root, "/"]
        for volume in self.volumes():
            mounts += ["--bind", *volume]
        for path in self.settings["tmpfs"]:
            mounts += ["--perms", "1777", "--tmpfs", path]
        user, group = self.image["User"].split(":")
        return ["nsenter", f"--target={self.machine.pid}", "--net",
                "bwrap", *mounts, "--proc", "/proc", "--dev", "/dev", "--unshare-pid", "--unshare-ipc", "--unshare-uts",
                "--hostname", self.settings["hostname"], "--die-with-parent", "--chdir", self.image["WorkingDir"],
                "/usr/bin/setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups", "--inh-caps=-all",
                "--bounding-set=-all", "--no-new-privs", "/usr/bin/env", "-i", *self.image["Env"], *words]

    def is_healthy(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"the service ended with {self.process.returncode}")
        check = self.command(*self.settings["healthcheck"]["test"][1:])
        return subprocess.run(check, stdout=subprocess.DEVNULL, timeout=PATIENCE_S, check=False).returncode == 0

    def restart(self):
        self.stop()
        self.process = subprocess.Popen(self.command(*self.image["Entrypoint"], *self.image["Cmd"]))
        wait_until(self.is_healthy, PATIENCE_S, "the service is healthy")

    def stop(self):
        if not self.process or self.process.poll() is not None:
            return
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(self.process.kill)
            # bubblewrap passes no signal on. Its child is the init process, whose child is the program.
            os.kill(first_child(first_child(self.process.pid)), signal.SIGTERM)
            if code := self.process.wait(PATIENCE_S):
                raise RuntimeError(f"the service ended with {code}")


def first_child(pid):
    return int(Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="utf-8").split()[0])
