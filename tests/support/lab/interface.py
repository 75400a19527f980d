"""The interface that a release offered, as tests/releases/interface.txt lists it, and how a build is asked for its own.

Both are dictionaries from a subject, such as "flags tapline-central upgrade", to a set of words."""

import json
import pathlib
import re
import sys
from collections import defaultdict

from .programs import ROOT, program, run_command

sys.path.insert(0, f"{ROOT}/cmake/packages")
from manual import read_help  # noqa: E402  # the path comes first

RECORD = pathlib.Path(ROOT, "tests/releases/interface.txt")
# The command that reads each file of settings, up to the file's name.
READERS = {
    "central.toml": ("tapline-central", "backup", "list", "--config"),
    "agent.toml": ("tapline-agent", "run", "--check", "--config"),
    "endpoint.toml": ("tapline-agent", "endpoint", "--config"),
    "tapline.toml": ("tapline-agent", "enroll", "--unattended", "--file"),
}


def read_record():
    record = defaultdict(set)
    for line in RECORD.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            subject, _, words = line.partition(":")
            record[subject].update(words.split())
    return dict(record)


def missing(record, kind, found):
    """One line for each subject of that kind which has lost words or is gone."""
    subjects = [subject for subject in record if subject.startswith(kind + " ")]
    assert subjects, f"the record has no {kind}"
    return [f"{subject}: {' '.join(sorted(record[subject] - found.get(subject, set())))}" for subject in subjects
            if subject not in found or not record[subject] <= found[subject]]


def find_flags():
    found = {}
    for name in ("tapline-agent", "tapline-central", "tapline-tap-sim"):
        for command in read_help(program(name), name):
            flags = {flag for option in command.options
                     for flag in option.names + re.findall(r"formerly (--[\w-]+)", option.text)}
            # The tour runs these commands by their older names.
            for noun in (" devices", " controllers", " fleet"):
                found[f"flags {command.path.replace(' devices', noun)}"] = flags
    return found


def find_settings(directory):
    """The error about an unknown key lists the known ones."""
    def known(name, table):
        path = pathlib.Path(directory, name)
        path.write_text(f"{table}nonsense = 1\n", encoding="utf-8")
        done = run_command(READERS[name][0], [*READERS[name][1:], str(path)])
        listed = re.search(r"(?:known names are|\] has) (.*)", done.stderr)
        assert listed, done.stderr
        return listed[1].split(", ")

    found = defaultdict(set)
    for name in READERS:
        for key in known(name, ""):
            table = key[1:-1] + "." if key.startswith("[") else ""
            found[f"settings {name}"].update([table + inner for inner in known(name, table)] if table else [key])
    return found


def find_names():
    """The string literals of the product, and the members that its JSON macros write."""
    names = set()
    for folder in ("agent", "central", "common"):
        for path in pathlib.Path(ROOT, folder).rglob("*.[ch]pp"):
            text = path.read_text(encoding="utf-8")
            names.update(re.findall(r'"(\w+)(?=")', text))
            for members in re.findall(r"^TAPLINE_\w*JSON\w*\(([^)]*)\)", text, re.M):
                names.update(re.findall(r"\w+", members))
    return names


def find_in_sources(root=ROOT):
    """The JSON keys in each program's sources, and the error codes of each kind, which decides the exit code."""
    found = defaultdict(set)
    for folder in ("agent", "central", "common"):
        for path in pathlib.Path(root, folder).rglob("*.[ch]pp"):
            text = path.read_text(encoding="utf-8")
            for kind, code in re.findall(r'ErrorKind::(\w+),\s*"(\w+)"', text):
                found[f"errors {kind}"].add(code)
            if re.search(r"Json|nlohmann|_json\(|_JSON", text):
                keys = found[f"keys {folder}"]
                keys.update(re.findall(r'(?:[{,]\s*\{|\[|\(json, )"([a-z]\w*)"[],]', text))
                for members in re.findall(r"^TAPLINE_\w*JSON\w*\([^,]*([^)]*)\)", text, re.M):
                    keys.update(re.findall(r"\w+", members))
    return found


def lost_keys(record, found):
    """A key may move to any file of its program, and between a program and common."""
    agent, central, common = (found[f"keys {folder}"] for folder in ("agent", "central", "common"))
    return missing(record, "keys", {"keys agent": agent | common, "keys central": central | common,
                                    "keys common": agent | central | common})


def member_paths(value, prefix=""):
    """Yields "gates" and "gates.open" for {"gates": [{"open": true}]}. Keys that are data, such as ids, become *."""
    if isinstance(value, list):
        for item in value:
            yield from member_paths(item, prefix)
    elif isinstance(value, dict):
        for key, item in value.items():
            path = prefix + (key if re.fullmatch(r"[a-z_][a-z_0-9]*", key) else "*")
            yield path
            yield from member_paths(item, path + ".")


def json_documents(output):
    """A command prints one document, or one on each line."""
    try:
        return [json.loads(output)]
    except json.JSONDecodeError:
        return [json.loads(line) for line in output.splitlines()]
