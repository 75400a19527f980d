"""Turns the text of a program's `help settings` into its page of the manual."""

import itertools
import re

HEAD = """<!-- cmake/packages/manual.py --settings build/bin/{program} >docs/reference/{side}-settings.md -->
# The settings of {program}

This page is generated from `{program} help settings`. A setting whose name ends with a unit also takes a
duration, such as `"48h"`, and a list of one item may be written as that item. An unknown key is an error.
"""
INTRODUCTIONS = {
    "/etc/tapline/central.toml": """These commands show and change `/etc/tapline/central.toml`.
A command-line option, such as `serve --listen`, overrides the setting in that file.

```sh
tapline-central settings get              # all that is set, with URLs and commands hidden
tapline-central settings get page.zone    # one value or its default, even a secret
sudo tapline-central settings set page.zone Europe/Berlin
sudo tapline-central settings set page.listen=0.0.0.0:8444 page.cert=server.pem page.key=server.pem
sudo tapline-central settings set change.contacts 'on call' 'the owner'
sudo tapline-central settings set alerts.ntfy_webhooks -
sudo tapline-central settings unset alerts.ignore
```

- Values need no TOML quotes. A list is replaced as a whole, and `''` empties it.
- `-` keeps a secret out of the shell's history. A terminal asks for one value, and a pipe gives one on each line. The
  package lets every user read the file; see [webhooks](alerts.md#webhooks) for a shared server.
- `set` and `unset` first check the result as `serve` would, but without the database. They keep the file's comments,
  owner and mode, and say whether central must restart.
- They also correct wrong values and remove unknown keys. Exit code 1 means that the change was written, but the file
  has another mistake. Inline tables and repeated lines need an editor.

In an editor, write `page.zone = "UTC"` before the file's first table, or `zone = "UTC"` under `[page]`. Then check the
file with `sudo tapline-central doctor`, and restart central.""",
    "/etc/tapline/agent.toml": """After editing `/etc/tapline/agent.toml`, [reload the service](service.md). A flag
overrides a variable such as `TAPLINE_KEEP_DAYS`, which overrides the file. `TAPLINE_JOURNAL` separates paths with
colons, and `writer_statements` has no variable.""",
    "/etc/tapline/endpoint.toml": "After editing `/etc/tapline/endpoint.toml`, restart [the endpoint](endpoint.md).",
}
EXPLANATIONS = {
    "settle": "[late pours](pour-time.md)",
    "fleet": "[the wire protocol](wire.md)",
    "schema": "[objects of others](hosted.md#objects-of-others)",
    "deploy": "[stages](deploy.md#stages)",
    "tls": "[certificates](trust.md)",
    "page": "[the page](page.md#settings)",
    "backup": "[backups](backups.md)",
    "change": "[changes](changes.md#settings)",
    "alerts": "[alerts](alerts.md)",
}
TUNING = ("gateway.", "change.rekey.", "change.watch.", "change.texts.", "settle.sessions", "fleet.journals_per_s",
          "page.cache_s", "backup.jobs", "alerts.check_s")
TUNING_INTRODUCTION = """Few bars need to change these. See also [the protocol's limits](wire.md#limits),
[capacity](capacity.md) and [key conversions](rekey.md#the-watch)."""
SETTING = re.compile(r"^(\S+) \(default: (.*)\)\n    (.*)$", re.M)
LITERAL = re.compile(r'".*"|\[.*\]|\d+|true|false')


def settings_page(program: str, help_text: str) -> str:
    lines = [HEAD.format(program=program, side=program.removeprefix("tapline-"))]
    for part in help_text.split("\n\n"):
        file, _, settings = part.partition("\n")
        lines += [f"## {file.rpartition('/')[2]}\n", INTRODUCTIONS[file] + "\n"]
        found = sorted(SETTING.findall(settings), key=lambda row: table_of(row[0]) == "tuning")
        for table, rows in itertools.groupby(found, lambda row: table_of(row[0])):
            if table == "tuning":
                lines += ["### Tuning\n", TUNING_INTRODUCTION + "\n"]
            elif table:
                lines += [f"### {table}\n", f"See also {EXPLANATIONS[table]}.\n"]
            lines += ["| Setting | Default | Meaning |", "|---|---|---|"]
            lines += [f"| `{key}` | {f'`{default}`' if LITERAL.fullmatch(default) else default} | {meaning} |"
                      for key, default, meaning in rows]
            lines.append("")
    return "\n".join(lines)


def table_of(key: str) -> str:
    if key.startswith(TUNING):
        return "tuning"
    return key.partition(".")[0] if "." in key else ""
