"""A user's directory of revisions."""

from .programs import must


class Migrations:
    def __init__(self, path: str) -> None:
        self.path = path
        must("tapline-central", ["init", path])

    def add(self, lineage: str, revision: str, upgrade: str, downgrade: str, *options: str) -> None:
        must("tapline-central", ["revision", "--dir", self.path, "--lineage", lineage, "--rev-id", revision,
                                 "-m", revision, "--upgrade-sql", "-", *options],
             stdin=f"-- tapline: upgrade\n{upgrade}\n-- tapline: downgrade\n{downgrade}\n")

    def apply_locally(self, journal: str, revision: str) -> None:
        must("tapline-agent", ["journal", "upgrade", journal, revision, "--dir", self.path])
