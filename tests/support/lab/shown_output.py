"""Compares the output that a guide shows with what a command prints, apart from what differs in each run."""

import re

VARYING = (
    (r"\x1b\[[0-9;]*[mK]", ""),
    (r"(?<!\S)/\S*[\w/]", "PATH"),
    (r"\b\d+\.\d+\.\d+\b(\+\S+)?", "0"),  # a version
    (r"\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun) (\S+ \S+) \S+", "TIME"),
    (r"(?<![0-9A-Za-z])(?=[A-Fa-f-]*\d)[0-9A-Fa-f][0-9A-Fa-f-]{7,}", "0"),  # an id or a date
    (r"\d+(\.\d+)?", "0"),
    (r"\s+", " "),
    (r"0 (ms|s|min)\b", "0 s"),
    (r"0 (pour|row)s\b", r"0 \1"),
)


def normalised(text: str) -> str:
    for pattern, replacement in VARYING:
        text = re.sub(pattern, replacement, text)
    return text.strip()


def assert_shows(shown: str, printed: str) -> None:
    """`...` in `shown` stands for any text, and so do its start and its end."""
    rest = normalised(printed)
    for part in filter(None, map(normalised, shown.split("..."))):
        _, found, after = rest.partition(part)
        if not found:
            raise AssertionError(f"the guide shows\n{part}\nbut that isn't in\n{rest}\nThe whole output:\n{printed}")
        rest = after
