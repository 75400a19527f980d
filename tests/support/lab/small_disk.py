"""A file system that a test can fill. Needs root."""

import os
import subprocess


class SmallDisk:
    def __init__(self, directory, size):
        self.directory = directory
        os.mkdir(directory)
        self.mount("-t", "tmpfs", "-o", f"size={size},mode=0755", "tmpfs")

    def mount(self, *words):
        subprocess.run(["mount", *words, self.directory], check=True, capture_output=True)

    def remove(self):
        subprocess.run(["umount", "-l", self.directory], check=False, capture_output=True)

    def free(self):
        system = os.statvfs(self.directory)
        return system.f_bavail * system.f_frsize

    def fill(self, leave=0):
        with open(os.path.join(self.directory, "filler"), "ab", buffering=0) as filler:
            while self.free() > leave:
                try:
                    filler.write(b"x" * 4096)
                except OSError:
                    return

    def empty(self):
        try:
            os.remove(os.path.join(self.directory, "filler"))
        except FileNotFoundError:
            pass
