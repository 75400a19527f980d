"""The commands of a guide or runbook, as a reader meets them."""

import re
from dataclasses import dataclass
from pathlib import Path

from .programs import ROOT

BLOCK = re.compile(r"^```sh\n(.*?)^```$(?:\n```text\n(.*?)^```$)?", re.S | re.M)
TITLE = re.compile(r"^\*\*(.+?)\*\*|^#+ (?:\d+\. )?(.+)$", re.M)


@dataclass(frozen=True)
class Step:
    title: str  # the bold words that begin its paragraph, or else its heading
    commands: list[str]
    shown: str  # the output that the page shows


def read_page(page: str) -> str:
    return Path(ROOT, "docs", page).read_text(encoding="utf-8")


def steps_of(text: str) -> list[Step]:
    steps = []
    for block in BLOCK.finditer(text):
        title = "".join(TITLE.findall(BLOCK.sub("", text[:block.start()]))[-1]).rstrip(".:")
        steps.append(Step(title, block[1].replace("\\\n", " ").splitlines(), block[2] or ""))
    return steps


def answers_of(text: str) -> list[tuple[str, str]]:
    """The rows of the table of questions and answers."""
    return re.findall(r"^\| (.+) \| (?:`(.+)`|nothing, .*) \|$", text, re.M)
