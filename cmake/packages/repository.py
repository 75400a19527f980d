"""./package repository: a signed apt repository with one suite for each wave of Pis (docs/reference/install.md).

    tapline.gpg                                          the public key
    tapline-wave-WAVE.deb                                with it, a Pi joins that wave
    pool/NAME_VERSION_ARCHITECTURE.deb                   never changed or deleted
    dists/WAVE/main/binary-*/by-hash/SHA256/DIGEST       the indexes; never changed or deleted
    dists/WAVE/InRelease                                 names the indexes by their digests

Renaming InRelease into place is the only step that changes what apt sees, and it comes last.
"""
import argparse
import email
import email.utils
import fcntl
import hashlib
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from wave_package import Membership, package_files

DIST = Path(__file__).resolve().parents[2] / "dist"
ARCHITECTURES = ("amd64", "arm64", "armhf")
KEYRING = "tapline.gpg"
EXIT_REFUSED = 3
DEFAULT_TIME = "06:00"


class Refused(Exception):
    """What is wrong, and what to do about it."""


class Package(NamedTuple):
    name: str
    version: str
    architecture: str
    control: str
    content: bytes

    @property
    def filename(self) -> str:
        return f"pool/{self.name}_{self.version}_{self.architecture}.deb"

    @property
    def index_entry(self) -> str:
        return (f"{self.control}\nFilename: {self.filename}\n"
                f"Size: {len(self.content)}\nSHA256: {sha256(self.content)}\n\n")


def sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def run(*command: str | Path, failure: str, stdin: bytes = b"") -> bytes:
    try:
        done = subprocess.run(command, input=stdin, capture_output=True, check=False)
    except FileNotFoundError:
        raise Refused(f"{command[0]} is missing; run: apt install dpkg gpg gpg-agent gpgv") from None
    if done.returncode:
        raise Refused(f"{failure}\n{done.stderr.decode(errors='replace').strip()}")
    return done.stdout


def fingerprints(listing: bytes) -> list[str]:
    """Of the primary keys in the output of gpg --with-colons."""
    return re.findall(r"^(?:sec|pub):.*\nfpr:+(\w+):", listing.decode(errors="replace"), re.M)


def signing_key(name: str) -> str:
    found = fingerprints(run("gpg", "--with-colons", "--list-secret-keys", "--", name,
                             failure=f"gpg has no secret key {name}; `gpg --list-secret-keys` shows yours"))
    if len(found) != 1:
        raise Refused(f"{name} matches {len(found)} keys; give --key one fingerprint: {', '.join(found)}")
    return found[0]


def read_package(file: Path) -> Package:
    failure = f"{file} isn't a whole Debian package; remove it or build it again"
    run("dpkg-deb", "--contents", file, failure=failure)
    control = run("dpkg-deb", "--field", file, failure=failure).decode().strip()
    fields = email.message_from_string(control)
    name, version, architecture = (fields.get(field, "") for field in ("Package", "Version", "Architecture"))
    if not all(re.fullmatch(r"\w[\w.+~:-]*", word) for word in (name, version)):
        raise Refused(failure)
    if architecture not in (*ARCHITECTURES, "all"):
        raise Refused(f"{file} is for {architecture}, not for one of {', '.join(ARCHITECTURES)}; remove it")
    return Package(name, version, architecture, control, file.read_bytes())


def built_packages(directory: Path, version: str | None) -> list[Package]:
    packages = sorted({read_package(file) for file in directory.glob("*.deb")})
    versions = sorted({package.version for package in packages})
    if not packages:
        raise Refused(f"there are no packages in {directory}; `./package all` builds them")
    chosen = [package for package in packages if version in (None, package.version)]
    if len({package.version for package in chosen}) != 1:
        raise Refused(f"{directory} has {', '.join(versions)}; choose one of these with --version")
    for one, following in zip(chosen, chosen[1:]):
        if one.filename == following.filename:
            raise Refused(f"{directory} has two builds of {one.name} {one.version} for {one.architecture}; remove one")
    return chosen


def require_digest(file: Path, content: bytes, digest: str) -> None:
    if sha256(content) != digest:
        raise Refused(f"{file} was changed after it was published; remove it and publish its version again")


def sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write_whole(file: Path, content: bytes) -> None:
    """Readers see the old file or the new one, also after a power cut. Needs the repository's lock."""
    modified = int(time.time())
    if file.exists():
        if file.read_bytes() == content:
            return
        # apt and web servers take a file for unchanged if its time is the same to the second.
        modified = max(modified, int(file.stat().st_mtime) + 1)
    for directory in reversed(file.parents):
        if not directory.exists():
            directory.mkdir()
            sync_directory(directory.parent)
    partial = file.with_name(".partial")
    with partial.open("wb") as output:
        output.write(content)
        output.flush()
        os.utime(partial, (modified, modified))
        os.fsync(output.fileno())
    partial.replace(file)
    sync_directory(file.parent)


def release_text(wave: str, indexes: dict[str, bytes]) -> bytes:
    # No Valid-Until: a wave may stay as it is for years.
    lines = ["Origin: tapline", "Label: tapline", f"Suite: {wave}", f"Codename: {wave}",
             f"Date: {email.utils.formatdate(usegmt=True)}", f"Architectures: {' '.join(ARCHITECTURES)}",
             "Components: main", "Acquire-By-Hash: yes", "SHA256:"]
    lines += [f" {sha256(index)} {len(index)} {folder}/Packages" for folder, index in indexes.items()]
    return "\n".join([*lines, ""]).encode()


def build_wave_package(membership: Membership, keyring: bytes) -> bytes:
    # apt installs a later file over an earlier one only if its version is higher.
    version = str(time.time_ns() // 1_000_000)
    with tempfile.TemporaryDirectory() as directory:
        tree, package = Path(directory, "tree"), Path(directory, "wave.deb")
        for path, content in package_files(membership, keyring, version).items():
            file = tree / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
            file.chmod(0o755 if content.startswith(b"#!") else 0o644)
        run("dpkg-deb", "--root-owner-group", "--build", tree, package,
            failure="dpkg-deb can't build the wave's package; nothing was published")
        return package.read_bytes()


class Repository:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.keyring = root / KEYRING

    def release_file(self, wave: str) -> Path:
        return self.root / "dists" / wave / "InRelease"

    def wave_package(self, wave: str) -> Path:
        return self.root / f"tapline-wave-{wave}.deb"

    def index_file(self, wave: str, folder: str, digest: str) -> Path:
        return self.root / "dists" / wave / folder / "by-hash/SHA256" / digest

    def waves(self) -> list[str]:
        return sorted(file.parent.name for file in self.root.glob("dists/*/InRelease"))

    def packages(self, wave: str) -> list[Package]:
        """Verified as apt would, so that --from never signs what somebody has changed."""
        if wave not in self.waves():
            raise Refused(f"{self.root} has no wave {wave}; it has: {', '.join(self.waves()) or 'none'}")
        release = run("gpgv", "--keyring", self.keyring, "--output", "-", self.release_file(wave),
                      failure=f"the signature of wave {wave} isn't valid; publish that wave again").decode()
        packages = []
        for index_digest, folder in re.findall(r"^ (\w+) \d+ (\S+)/Packages$", release, re.M):
            file = self.index_file(wave, folder, index_digest)
            index = file.read_bytes()
            require_digest(file, index, index_digest)
            for name, digest in re.findall(r"^Filename: (.+)\n.+\nSHA256: (\w+)$", index.decode(), re.M):
                package = read_package(self.root / name)
                require_digest(self.root / name, package.content, digest)
                packages.append(package)
        return sorted(set(packages))  # A package for all architectures is in each index.

    def require_key(self, key: str) -> None:
        if not self.keyring.exists():
            return
        known = fingerprints(run("gpg", "--with-colons", "--show-keys", self.keyring,
                                 failure=f"{self.keyring} isn't a key; remove it and publish again"))
        if known != [key]:
            raise Refused(f"the Pis trust the key {', '.join(known)} and would refuse {key}; "
                          "use that key, or start another --repository and give every Pi the new one")

    def publish(self, wave: str, packages: list[Package], key: str, membership: Membership | None) -> None:
        self.root.mkdir(parents=True, exist_ok=True)
        with (self.root / ".lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise Refused(f"another run is publishing into {self.root}; try again when it has ended") from None
            self.require_key(key)
            files = self.prepare(wave, packages, key)
            if membership:
                files = {self.wave_package(wave): build_wave_package(membership, files[self.keyring]), **files}
            for file, content in files.items():
                write_whole(file, content)

    def prepare(self, wave: str, packages: list[Package], key: str) -> dict[Path, bytes]:
        """Every file of the wave, in the order in which they must be written."""
        files = {self.root / package.filename: package.content for package in packages}
        for file, content in files.items():
            if file.exists() and file.read_bytes() != content:
                raise Refused(f"{file} is already published with other contents; give the new build a new version "
                              "in CMakeLists.txt, or pass on the published one with --from WAVE")
        indexes = {}
        for architecture in ARCHITECTURES:
            folder = f"main/binary-{architecture}"
            indexes[folder] = "".join(one.index_entry for one in packages
                                      if one.architecture in (architecture, "all")).encode()
            files[self.index_file(wave, folder, sha256(indexes[folder]))] = indexes[folder]
        files[self.keyring] = run("gpg", "--no-armor", "--export", key, failure=f"gpg can't export {key}")
        files[self.release_file(wave)] = run(
            "gpg", "--local-user", key, "--digest-algo", "SHA512", "--clearsign", stdin=release_text(wave, indexes),
            failure=f"gpg can't sign with {key}; nothing was published")
        return files


def describe(wave: str, packages: list[Package]) -> None:
    for name, version in sorted({(package.name, package.version) for package in packages}):
        print(f"{wave:<12} {name:<16} {version:<10}", *(one.architecture for one in packages if one.name == name))
    served = {package.architecture for package in packages if package.name == "tapline-agent"}
    for architecture in sorted({"arm64", "armhf"} - served):
        print(f"warning: {wave} has no agent for Pis with {architecture}; `./package all` builds it", file=sys.stderr)


def wave_name(text: str) -> str:
    if not re.fullmatch(r"[a-z0-9][a-z0-9-]{0,39}", text):
        raise argparse.ArgumentTypeError("a wave's name has up to 40 lower-case letters, digits and hyphens")
    return text


def repository_url(text: str) -> str:
    if not re.fullmatch(r"(https?://|file:/)[!-~]+", text):
        raise argparse.ArgumentTypeError("give a URL without spaces, such as http://central.example/tapline")
    return text


def time_of_day(text: str) -> str:
    if not re.fullmatch(r"([01]?[0-9]|2[0-3]):[0-5][0-9]", text):
        raise argparse.ArgumentTypeError("give a time such as 06:00")
    return text


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./package repository",
        epilog="Exit codes: 0 done, 2 usage, 3 refused or failed. See docs/reference/install.md.",
        description="Gives a version to one wave of Pis, in a signed apt repository. Without --wave, lists the waves.")
    parser.add_argument("--wave", type=wave_name, help="the wave (apt suite) to create or replace")
    parser.add_argument("--key", help="your gpg key: its address or fingerprint")
    parser.add_argument("--url", type=repository_url,
                        help="where the Pis reach the repository; builds the package with which they join the wave")
    parser.add_argument("--at", metavar="HH:MM", type=time_of_day,
                        help=f"with --url: when they upgrade, by their own clocks (default {DEFAULT_TIME})")
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--version", help="which of the built versions, if there are several")
    source.add_argument("--from", dest="source", metavar="WAVE", type=wave_name, help="publish what this wave has")
    parser.add_argument("--packages", metavar="DIR", type=Path, default=DIST, help="default: dist")
    parser.add_argument("--repository", metavar="DIR", type=Path, default=DIST / "repository",
                        help="default: dist/repository")
    options = parser.parse_args()
    is_publishing = any((options.wave, options.key, options.version, options.source, options.url))
    if is_publishing and not (options.wave and options.key):
        parser.error("publishing needs both --wave and --key")
    if options.at and not options.url:
        parser.error("--at goes into the wave's package, so it needs --url")
    return options


def main() -> None:
    options = parse_arguments()
    repository = Repository(options.repository.resolve())
    if not options.wave:
        if not repository.waves():
            raise Refused(f"{repository.root} has no waves yet; publish one with --wave NAME --key KEY")
        for wave in repository.waves():
            describe(wave, repository.packages(wave))
        return
    os.umask(0o022)  # a web server has to read it
    if os.isatty(0):
        # gpg reads a pipe here, and wouldn't know where to ask for the passphrase.
        os.environ.setdefault("GPG_TTY", os.ttyname(0))
    key = signing_key(options.key)
    if options.source:
        packages = repository.packages(options.source)
    else:
        packages = built_packages(options.packages.resolve(), options.version)
    membership = Membership(options.wave, options.url, options.at or DEFAULT_TIME) if options.url else None
    repository.publish(options.wave, packages, key, membership)
    describe(options.wave, packages)
    print(f"published in {repository.root}, signed by {key}")
    if (package := repository.wave_package(options.wave)).exists():
        print(f"To join this wave, a Pi installs {package}")
    else:
        print("Repeat this with --url URL to build the package with which a Pi joins this wave.")


if __name__ == "__main__":
    try:
        main()
    except (Refused, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(EXIT_REFUSED)
