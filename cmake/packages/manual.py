#!/usr/bin/python3 -B
"""Makes the man page and the bash completion of a program from what its --help prints.

manual.py PROGRAM OUTPUT_DIR writes OUTPUT_DIR/man1/<program>.1 and
OUTPUT_DIR/bash-completion/completions/<program>. The date is that of SOURCE_DATE_EPOCH, else there is none.

manual.py --reference PROGRAM... prints docs/reference/commands.md.
manual.py --settings PROGRAM prints its page of settings, from `help settings`.
"""

import os
import pathlib
import re
import subprocess
import sys
import time
from dataclasses import dataclass

from settings_page import settings_page

COLUMN = 30  # where the help begins the texts of its tables
CHOICES = re.compile(r":?\{(.*?)\}")


@dataclass
class Entry:
    """A line of a table: `-o,--output TEXT REQUIRED   The file`."""

    names: list
    value: str  # TEXT REQUIRED
    text: str


@dataclass
class Verb:
    path: str  # tapline-agent journal adopt; the program itself is the first verb
    about: str
    usage: str
    places: list
    options: list
    verbs: list  # the entries of those below it
    footer: str


def ask(program, path, option):
    # The name in place of the file's path: some programs print how they were called.
    command = [*path.split(), *option.split()]
    done = subprocess.run(command, executable=program, capture_output=True, encoding="utf-8", check=False)
    if done.returncode != 0:
        sys.exit(f"manual.py: `{path} {option}` ended with {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def read_tables(lines, fail):
    """Takes the tables off the lines: places, options and verbs. The footer is left."""
    tables = {"Positionals:": [], "Options:": [], "Subcommands:": []}
    table = None
    while lines:
        line = re.sub(r"^Commands to .*:$", "Subcommands:", lines[0])
        if line.strip() in tables:
            table = tables[line.strip()]
        elif not line.strip():
            table = None
        elif table is not None and re.match(r"  \S", line):
            more = []
            while len(lines) > 1 and lines[1].startswith(" " * COLUMN):
                more.append(lines.pop(1).strip())
            # A name too long for its column has its text below, and may have a blank where the column ends.
            fits = line[COLUMN - 2 : COLUMN] == "  " or (line[COLUMN - 1 : COLUMN] == " " and not more)
            head, text = (line[:COLUMN], line[COLUMN:]) if fits else (line, "")
            names, _, value = head.strip().partition(" ")
            table.append(Entry(names.split(","), value.strip(), " ".join([text, *more]).strip()))
        elif table is not None or line.startswith(" ") or re.fullmatch(r".*(?<!Example)(?<!Examples):", line):
            fail(f"has a section that isn't known here: {line!r}")
        else:
            break
        lines.pop(0)
    return tables.values()


def read_help(program, path):
    """The verb of that path and, by asking again, all below it."""

    def fail(what):
        sys.exit(f"manual.py: `{path} --help` {what}")

    text = ask(program, path, "--help")
    if "`help --all`" in text:
        text = ask(program, path, "help --all")
    parts = re.fullmatch(r"(.+?)\nUsage: ([^\n]+)\n(.*)", text, re.DOTALL)
    if not parts:
        fail("doesn't begin with a text and its usage")
    about, usage, lines = " ".join(parts[1].split()), parts[2].removeprefix(path), parts[3].splitlines()
    places, options, below = read_tables(lines, fail)
    footer = "\n".join(lines).rstrip()

    # Usage is a second witness: a table that was missed would make a thin page.
    promised = sorted(re.sub(r"[][]|\.\.\.|\(\d+x\)", "", word) for word in usage.split())
    found = [place.names[0] for place in places]
    found = sorted(found + ["OPTIONS"] * bool(options) + ["SUBCOMMAND"] * bool(below))
    if promised != found:
        fail(f"has {promised} in its usage, but tables of {found}")

    verbs = [Verb(path, about, usage, places, options, below, footer)]
    for entry in below:
        verbs += read_help(program, f"{path} {entry.names[0]}")
    return verbs


def troff(text):
    """As it stands, also for who copies it: groff would make typographer's signs of these."""
    signs = {"\\": r"\(rs", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "^": r"\(ha", "~": r"\(ti", '"': r"\(dq"}
    text = "".join(signs.get(c, c if c.isascii() else f"\\[u{ord(c):04X}]") for c in text)
    return re.sub(r"^\.", r"\\&.", text, flags=re.MULTILINE)


def page_usage(verb):
    return rf"\fB{troff(verb.path)}\fR{troff(verb.usage.replace('SUBCOMMAND', 'VERB'))}"


def page_footer(verb):
    return [f".PP\n.nf\n{troff(verb.footer)}\n.fi"] if verb.footer else []


def page_entries(entries):
    for entry in entries:
        value, text = entry.value, entry.text
        if choices := CHOICES.search(value):  # may be longer than a line, and a name isn't broken
            value = value.replace(choices[0], "")
            text += f" ({choices[1].replace(',', ', ')})"
        names = ", ".join(rf"\fB{troff(name)}\fR" for name in entry.names)
        yield f".TP\n{names} {troff(value)}".rstrip()
        yield troff(text) or r"\&"


def man_page(root, verbs, version):
    epoch = os.environ.get("SOURCE_DATE_EPOCH")
    date = time.strftime("%Y-%m-%d", time.gmtime(int(epoch))) if epoch else ""
    yield f'.TH "{troff(root.path.upper())}" 1 "{date}" "{troff(version)}" "User Commands"'
    yield ".nh\n.ad l"  # words are searched for and copied
    yield f".SH NAME\n{troff(root.path)} \\- {troff(root.about[0].lower() + root.about[1:].rstrip('.'))}"
    yield f".SH SYNOPSIS\n{page_usage(root)}\n.SH DESCRIPTION\n{troff(root.about)}"
    yield from page_footer(root)
    yield ".SH OPTIONS"
    yield from page_entries(root.places + root.options)
    if not verbs:
        return
    names = [troff(verb.path.removeprefix(root.path).strip()) for verb in verbs]
    yield ".SH VERBS\nEach verb has \\fB\\-\\-help\\fR too.\n.PP\n.PD 0"
    for name, verb in zip(names, verbs):
        yield f".TP 25n\n{name}\n{troff(verb.about)}"
    yield ".PD"
    for name, verb in zip(names, verbs):
        yield f'.SS "{name}"\n{troff(verb.about)}\n.PP\n{page_usage(verb)}'
        yield from page_entries(verb.places + [o for o in verb.options if "--help" not in o.names])
        yield from page_footer(verb)
    if any("docs/" in verb.footer for verb in verbs):
        yield f".SH FILES\n.TP\n/usr/share/doc/{troff(root.path)}/docs\nwhat this page and messages name as docs/..."


def value_kind(entry):
    """What completes its value: a,b,c, PATH, DEVICE, BAR or REVISION; TEXT for what only the user knows; nothing for a flag."""
    if choices := CHOICES.search(entry.value):
        return choices[1]
    if re.match(r"$|\(|Excludes:|Needs:", entry.value):
        return ""
    if re.match(r"(the|these) (devices?|controllers)$", entry.text):
        return "DEVICE"
    if entry.names[-1] == "--bar" or entry.text.startswith("the bar's name"):
        return "BAR"
    if entry.names[-1] == "revision" or re.match(r"REV\b", entry.value):
        return "REVISION"
    # Many paths are plain TEXT in help: there only the name or the text tells.
    path = r"\b(FILE|DIR|PATH|PROGRAM)\b|(\bfile|-journal|-config|-sql|-json|\bdir|directory) TEXT"
    named = re.search(path, f"{entry.names[-1]} {entry.value}")
    return "PATH" if named or re.match(r"(A|The) (\w+ )?file\b", entry.text) else "TEXT"


COMPLETION = r"""# bash completion of PROGRAM, made from its --help
# Offers one member of a command's JSON. The names are quoted, and never expanded.
_FUNCTION_names()
{
    local name
    while IFS= read -r name; do
        [[ $name != "${cur//\\/}"* || $name == t0[0-9][0-9][0-9]_* ]] || COMPREPLY+=("$(printf %q "$name")")
    done < <(timeout 2 PROGRAM "${@:2}" --json 2>/dev/null | grep -o "\"$1\":\"[^\"\\]*\"" | cut -d '"' -f 4)
}

_FUNCTION()
{
    # What may follow each verb: =KIND its own place, --option=KIND one with a value.
    local -A grammar=(
GRAMMAR
    )
    local IFS=$' \t\n' cur=${COMP_WORDS[COMP_CWORD]} verb=PROGRAM kind="" word known
    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        known=" ${grammar[$verb]} "
        if [[ $word == = ]]; then
            continue # readline makes three words of --option=value
        elif [[ $kind ]]; then
            kind=""
        elif [[ $known == *" $word="* ]]; then
            kind=${known#*" $word="} kind=${kind%% *}
        elif [[ $known == *" $word "* && $word != -* ]]; then
            verb+=" $word"
        fi
    done
    known=${grammar[$verb]}
    [[ ! $kind && $known == =* ]] && kind=${known%% *} kind=${kind#=}
    [[ $cur == -* ]] && kind=""
    [[ $cur == = ]] && cur=""
    COMPREPLY=()
    case $kind in
        PATH) compopt -o default ;; # readline itself knows quotes, blanks and ~
        TEXT) ;;
        DEVICE) _FUNCTION_names controller devices list ;;
        BAR) _FUNCTION_names name bars list ;;
        REVISION) _FUNCTION_names id history ;;
        "") mapfile -t COMPREPLY < <(compgen -W "$known" -- "$cur") ;;
        *) mapfile -t COMPREPLY < <(compgen -W "${kind//,/ }" -- "$cur") ;;
    esac
    COMPREPLY=("${COMPREPLY[@]%%=*}")
}
complete -F _FUNCTION PROGRAM
"""


def completion(program, verbs):
    grammar = []
    for verb in verbs:
        places = [kind for place in verb.places if (kind := value_kind(place)) != "TEXT"]
        words = ["=" + kind for kind in places[:1]] + [entry.names[0] for entry in verb.verbs]
        for option in verb.options:
            kind = value_kind(option)
            words += [f"{name}={kind}" if kind else name for name in option.names]
        grammar.append(f'        ["{verb.path}"]="{" ".join(words)}"')
    text = COMPLETION.replace("PROGRAM", program).replace("FUNCTION", program.replace("-", "_"))
    return text.replace("GRAMMAR", "\n".join(grammar))


REFERENCE = """<!-- cmake/packages/manual.py --reference build/bin/tapline-{central,agent,tap-sim} >docs/reference/commands.md -->
# Commands

This index is generated from `--help`. For a command's options and examples, run it with `--help`, or read
`man tapline-central` and `man tapline-agent`. Brackets mark what is optional."""


def synopsis(entry):
    """Such as `--reason=TEXT`, `--name=HOST...` or `[FILE]`."""
    name = entry.names[-1]
    if not name.startswith("-"):
        name = name.upper()
    elif choices := CHOICES.search(entry.value):
        name += "=" + choices[1].replace(",", "|")
    elif value_kind(entry):
        # Help appends a validator with a colon, and a default with an equals sign.
        name += "=" + re.sub(r":(U?INT|FLOAT|FILE|DIR|POSITIVE|NONNEGATIVE)\b.*|=(?![A-Z]+$).*", "", entry.value.split()[0])
    return (name if "REQUIRED" in entry.value else f"[{name}]") + "..." * ("..." in entry.value)


def short_usage(verb, parent):
    """The verb's name below its parent, with its places and required options."""
    required = [option for option in verb.options if "REQUIRED" in option.value]
    name = verb.path.removeprefix(parent.path + " ")
    return f"`{' '.join([name, *map(synopsis, verb.places + required)])}`"


def reference_section(root, verbs):
    yield f"\n## {root.path}\n"
    if root.footer and verbs:
        yield f"```\n{root.footer}\n```\n"
    runnable = [verb for verb in verbs if not verb.usage.endswith(" SUBCOMMAND")]
    for verb in [verb for verb in verbs if verb.path.count(" ") == 1] or [root]:
        yield f"- {short_usage(verb, root)}: {verb.about}"
        if below := [short_usage(one, verb) for one in runnable if one.path.startswith(verb.path + " ")]:
            yield "  - " + ", ".join(below)


def print_reference(programs):
    lines = [REFERENCE]
    for program in map(pathlib.Path, programs):
        root, *verbs = read_help(str(program.absolute()), program.name)
        lines += reference_section(root, verbs)
    sys.stdout.buffer.write("\n".join([*lines, ""]).encode())


def main():
    if sys.argv[1:2] == ["--reference"] and sys.argv[2:]:
        print_reference(sys.argv[2:])
        return
    if len(sys.argv) != 3:
        sys.exit("usage: manual.py PROGRAM OUTPUT_DIR | --reference PROGRAM... | --settings PROGRAM")
    if sys.argv[1] == "--settings":
        program = pathlib.Path(sys.argv[2]).absolute()
        page = settings_page(program.name, ask(str(program), program.name, "help settings"))
        sys.stdout.buffer.write(page.encode())
        return
    program, output = pathlib.Path(sys.argv[1]).absolute(), pathlib.Path(sys.argv[2])
    root, *verbs = read_help(str(program), program.name)
    version = program.name
    if any("--version" in option.names for option in root.options):
        version += " " + ask(str(program), program.name, "--version").strip()
    for file, text in (
        (output / "man1" / f"{program.name}.1", "\n".join(man_page(root, verbs, version)) + "\n"),
        (output / "bash-completion" / "completions" / program.name, completion(program.name, [root, *verbs])),
    ):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(f"manual.py: {error}")
