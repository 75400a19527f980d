"""The contents of the package with which a Pi joins a wave."""

from typing import NamedTuple

# It restarts the timer, which would otherwise keep its old time until the next boot.
RELOAD_SCRIPT = """#!/bin/sh
set -e
if [ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart apt-daily-upgrade.timer
fi
"""


class Membership(NamedTuple):
    wave: str
    url: str
    time_of_day: str

    @property
    def package_name(self) -> str:
        return f"tapline-wave-{self.wave}"


def package_files(membership: Membership, keyring: bytes, version: str) -> dict[str, bytes]:
    """By their paths. None is a conffile, so removing the package leaves the wave, and nothing asks at night."""
    wave, url, time_of_day = membership
    texts = {
        "DEBIAN/control": f"""Package: {membership.package_name}
Version: {version}
Architecture: all
Maintainer: tapline maintainers <maintainers@tapline.invalid>
Depends: unattended-upgrades
Provides: tapline-wave
Conflicts: tapline-wave
Replaces: tapline-wave
Description: upgrades tapline-agent at night, with the wave {wave}
 It holds the key and the address of the repository, and the time of the upgrades.
""",
        "DEBIAN/postinst": RELOAD_SCRIPT,
        "DEBIAN/postrm": RELOAD_SCRIPT,
        "etc/apt/sources.list.d/tapline.sources": f"""Types: deb
URIs: {url}
Suites: {wave}
Components: main
Signed-By: /etc/apt/keyrings/tapline.gpg
""",
        "etc/apt/apt.conf.d/52tapline": """APT::Periodic::Unattended-Upgrade "always";
Unattended-Upgrade::Origins-Pattern { "origin=tapline"; };
Unattended-Upgrade::Package-Blacklist { "tapline-central"; };
""",
        "etc/systemd/system/apt-daily-upgrade.timer.d/tapline.conf": f"""[Timer]
OnCalendar=
OnCalendar={time_of_day}
RandomizedDelaySec=30m
# A missed upgrade must not run in the evening.
Persistent=false
""",
        "etc/systemd/system/apt-daily-upgrade.service.d/tapline.conf": """[Service]
ExecStartPre=-/usr/bin/apt-get -q update
""",
    }
    return {"etc/apt/keyrings/tapline.gpg": keyring, **{path: text.encode() for path, text in texts.items()}}
