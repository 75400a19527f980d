"""The reference bar, for the pages whose commands run in root's checkout."""

from pathlib import Path

from .manual_page import Step
from .reference_bar import ReferenceBar
from .shown_output import assert_shows

CHECKOUT = "/root/bar"
FINDING, REFUSED, NEEDS_ATTENTION, WAITS, KILLED = 1, 3, 5, 6, 137


class CheckoutBar(ReferenceBar):
    def type_until_it_stops(self, command: str, code: int) -> str:
        outcome = self.operator.type(command)
        self.assertEqual(outcome.code, code, f"{command}\n{outcome.text}")
        return outcome.text

    def take_step_until_it_stops(self, step: Step, code: int) -> str:
        """For a step whose last command refuses or waits, as the page says."""
        *first, last = step.commands
        printed = "".join(map(self.type, first)) + self.type_until_it_stops(last, code)
        assert_shows(step.shown, printed)
        return printed

    def in_checkout(self, file: str) -> Path:
        return Path(self.server.path(str(Path(CHECKOUT, file))))

    def fill_in(self, file: str, sections: str) -> None:
        """Does what the operator's editor does to a new revision."""
        path = self.in_checkout(file)
        path.write_text(path.read_text("utf-8").partition("-- tapline: upgrade")[0] + sections, "utf-8")

    def head(self) -> str:
        [(revision,)] = self.rows("SELECT version_num FROM alembic_version")
        return str(revision)
