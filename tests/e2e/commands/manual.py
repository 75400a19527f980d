"""Man pages and completions are made from --help: what help shows stands in both, and help of a shape that
isn't known makes neither."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lab import must, program, run_command
from lab.programs import ROOT

PROGRAMS = ("tapline-agent", "tapline-central", "tapline-tap-sim")
DOCS = Path(ROOT, "docs").resolve()
PAGES = list(DOCS.rglob("*.md"))

# Outside of a real completion bash refuses compopt; here it tells what it was asked for.
COMPLETE = """
. "$1"; shift
compopt() { COMPREPLY=("$*"); }
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
registered=($(complete -p "$1"))
"${registered[2]}" && printf '%s\\n' "${COMPREPLY[@]}"
"""


def make(path, directory, **env):
    script = os.path.join(ROOT, "cmake", "packages", "manual.py")
    inherited = {key: value for key, value in os.environ.items() if key != "SOURCE_DATE_EPOCH"}
    return subprocess.run([sys.executable, "-B", script, path, directory], env={**inherited, **env},
                          capture_output=True, text=True, check=False)


def shown_by_help(name, words=()):
    """{words of a verb: (its options, the verbs below it)}, read in another way than the script does."""
    text = must(name, [*words, "--help", *["--all"] * (name == "tapline-central")]).stdout
    options = [option for names in re.findall(r"^  (-\S+)", text, re.M) for option in names.split(",")]
    below = re.findall(r"^  (\w\S*)", "".join(re.findall(r"^(?:Subcommands|Commands to .*):\n((?:.+\n)+)", text, re.M)), re.M)
    found = {words: (options, below)}
    for verb in below:
        found.update(shown_by_help(name, (*words, verb)))
    return found


class Manual(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = tempfile.mkdtemp(prefix="tapline-manual-")
        cls.addClassCleanup(shutil.rmtree, cls.directory)
        for name in PROGRAMS:
            done = make(program(name), cls.directory)
            if done.returncode != 0 or done.stdout + done.stderr:
                raise AssertionError(f"{name}: exit {done.returncode}: {done.stdout}{done.stderr}")
        cls.shown = {name: shown_by_help(name) for name in PROGRAMS}

    def page(self, name):
        return os.path.join(self.directory, "man1", f"{name}.1")

    def offers(self, *words):
        file = os.path.join(self.directory, "bash-completion", "completions", words[0])
        done = subprocess.run(["bash", "--norc", "-c", COMPLETE, "bash", file, *words],
                              capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""), words)
        return done.stdout.split("\n")[:-1] if done.stdout.strip() else []

    def test_every_verb_of_central_is_in_a_group(self):
        self.assertNotIn("Subcommands:", must("tapline-central", ["help", "--all"]).stdout)
        self.assertIn(("change", "run"), self.shown["tapline-central"])

    def test_every_verb_and_option_of_help_stands_in_its_section_of_the_page(self):
        for name in PROGRAMS:
            with open(self.page(name), encoding="utf-8") as file:
                page = re.sub(r"\\f[BR]", "", file.read().replace(r"\-", "-"))
            own, *rest = re.split(r'^\.SS "', page, flags=re.M)
            sections = {(): own, **{tuple(text.partition('"')[0].split()): text for text in rest}}
            self.assertEqual(list(sections), list(self.shown[name]), name)
            for words, (options, _) in self.shown[name].items():
                tags = re.split(r"[ ,\n]+", " ".join(re.findall(r"^\.TP\n(.*)", sections[words], re.M)))
                missing = set(options) - set(tags) - ({"-h", "--help"} if words else set())
                self.assertEqual(missing, set(), f"{name} {words}")

    def test_every_verb_and_option_of_help_is_offered(self):
        for name in PROGRAMS:
            for words, (options, below) in self.shown[name].items():
                self.assertEqual(sorted(self.offers(name, *words, "-")), sorted(options), f"{name} {words}")
                if below:
                    self.assertEqual(self.offers(name, *words, "")[: len(below)], below, f"{name} {words}")

    def test_a_value_is_completed_by_what_it_is(self):
        files = ["-o default"]
        for line, expected in (
            ("tapline-agent journal ad", ["adopt"]),
            ("tapline-agent journal adopt ", files),
            ("tapline-agent run --journal ", files),
            ("tapline-agent run --name journal --sta", ["--status-file", "--state-dir"]),
            ("tapline-central hold open --reason ", []),
            ("tapline-central serve --tls-cert = /e", files),
            ("tapline-central serve --tls-cert =", files),
            ("tapline-tap-sim --on-busy ", ["retry", "fail"]),
            ("tapline-tap-sim --on-busy retry --cr", ["--create"]),
        ):
            self.assertEqual(self.offers(*line.split(" ")), expected, line)

    @unittest.skipUnless(shutil.which("groff"), "groff isn't installed")
    def test_groff_has_no_warning(self):
        for name in PROGRAMS:
            done = subprocess.run(["groff", "-man", "-ww", "-z", self.page(name)],
                                  capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, done.stderr), (0, ""), name)

    def test_the_date_is_that_of_the_source_or_none(self):
        for env, date in (({}, ""), ({"SOURCE_DATE_EPOCH": "86400"}, "1970-01-02")):
            make(program("tapline-tap-sim"), self.directory, **env)
            with open(self.page("tapline-tap-sim"), encoding="utf-8") as file:
                self.assertIn(f' 1 "{date}" ', file.readline())

    def test_help_of_an_unknown_shape_makes_no_page(self):
        odd = os.path.join(self.directory, "odd")
        options = "Does it\nUsage: odd [OPTIONS]{}\n\nOptions:\n  -h,--help                   Help\n"
        for text, complaint in (
            (options.format("") + "\nNetwork:\n  --port INT                  Where\n", "'Network:'"),
            (options.format(" file"), "['OPTIONS', 'file']"),
            ("odd: no help today\n", "usage"),
        ):
            with open(odd, "w", encoding="utf-8") as file:
                file.write(f"#!/bin/sh\ncat <<'END'\n{text}END\n")
            os.chmod(odd, 0o755)
            done = make(odd, self.directory)
            self.assertEqual(done.returncode, 1, done.stderr)
            self.assertIn(complaint, done.stderr)
            self.assertFalse(os.path.exists(self.page("odd")))


class Reference(unittest.TestCase):
    def test_the_list_of_commands_is_current(self):
        programs = [program(f"tapline-{name}") for name in ("central", "agent", "tap-sim")]
        made = subprocess.check_output([f"{ROOT}/cmake/packages/manual.py", "--reference", *programs], encoding="utf-8")
        self.assertRegex(made, r"- `devices`: \w.*\n  - .*`revoke NAME --reason=WHY`, .*`token list`")
        self.assertRegex(made, r"- `setup URL \[FILE\]`: \w")
        self.assertEqual((DOCS / "reference/commands.md").read_text(encoding="utf-8").splitlines(), made.splitlines(),
                         "run the command in the first line of docs/reference/commands.md")

    def test_the_pages_of_settings_are_current_and_their_defaults_are_accepted(self):
        for side, check in (("central", ["doctor"]), ("agent", ["status"])):
            made = subprocess.check_output([f"{ROOT}/cmake/packages/manual.py", "--settings", program(f"tapline-{side}")],
                                           encoding="utf-8")
            self.assertEqual((DOCS / f"reference/{side}-settings.md").read_text(encoding="utf-8"), made,
                             "run the command in the page's first line")
            defaults = re.findall(r"^\| `(\S+)` \| `(.*?)` \|", made.partition("## endpoint.toml")[0], re.M)
            self.assertIn(("log_level", '"info"'), defaults)
            with tempfile.NamedTemporaryFile("w") as file:
                print(*(f"{key} = {value}" for key, value in defaults), "unknown = 1", sep="\n", file=file, flush=True)
                done = run_command(f"tapline-{side}", [*check, "--config", file.name])
            lines = re.findall(rf"{file.name}:(\d+)", done.stdout + done.stderr)
            self.assertEqual(set(lines), {str(len(defaults) + 1)}, done.stdout + done.stderr)


def prose(page):
    return re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text(encoding="utf-8"))


def links(page):
    """The file and the anchor of each link that isn't a URL."""
    return [(Path(os.path.normpath(page.parent / path)) if path else page, anchor)
            for path, anchor in re.findall(r"\]\(([^):#]*)(?:#([^)]*))?\)", prose(page))]


def anchors(page):
    """As GitHub derives them from the headings."""
    names = [re.sub(r"\]\(.*?\)|[^\w -]", "", heading.lower()).replace(" ", "-")
             for heading in re.findall(r"^#+ +(.*?) *$", prose(page), re.M)]
    return {f"{name}-{earlier}" if (earlier := names[:at].count(name)) else name for at, name in enumerate(names)}


def exists(file, anchor):
    return file.exists() and (not anchor or anchor in anchors(file))


class Links(unittest.TestCase):
    maxDiff = None

    def test_docs_link_only_to_files_that_are_packaged_with_them(self):
        packaged = set(DOCS.rglob("*"))
        self.assertEqual([f"{page.name}: {file}" for page in PAGES
                          for file, _ in links(page) if file not in packaged], [])

    def test_every_link_leads_to_a_file_and_its_heading(self):
        pages = [*PAGES, *DOCS.parent.glob("*.md"), DOCS.parent / "bench/README.md"]
        self.assertEqual([f"{page.name}: {file.name}#{anchor}" for page in pages
                          for file, anchor in links(page) if not exists(file, anchor)], [])

    def test_the_index_lists_every_page_or_the_index_of_its_folder(self):
        listed = {DOCS / "README.md", *(file for file, _ in links(DOCS / "README.md"))}
        listed |= {file for index in listed if index.name == "README.md" for file, _ in links(index)}
        self.assertEqual(set(PAGES) - listed, set())

    def test_the_pages_that_the_sources_name_exist(self):
        folders = ("agent", "central", "common", "systemd", "monitoring", "migrations", "cmake", "examples")
        files = [file for folder in folders for file in Path(ROOT, folder).rglob("*") if file.is_file()]
        named = {(file.name, *link) for file in [*files, Path(ROOT, "Containerfile")] for link in
                 re.findall(r"docs/([\w/-]+\.(?:md|yaml))(?:#([\w-]+))?", file.read_text("utf-8", "replace"))}
        self.assertTrue(named)
        # Released revisions and their snapshots are frozen, so cmake/packages/install.cmake links the names in them.
        named = {(file, f"reference/{page.removeprefix('reference/')}" if re.match(r"t\d{4}_", file) else page, anchor)
                 for file, page, anchor in named}
        self.assertEqual([f"{file}: {page}#{anchor}" for file, page, anchor in sorted(named)
                          if not exists(DOCS / page, anchor)], [])

    def test_the_sources_have_no_links(self):
        self.assertEqual([file for file in DOCS.rglob("*") if file.is_symlink()], [])


class Workflow(unittest.TestCase):
    @unittest.skipUnless(shutil.which("actionlint"), "actionlint isn't installed; conda-forge has it")
    def test_actionlint_accepts_it(self):
        subprocess.run(["actionlint", f"{ROOT}/.github/workflows/ci.yml"], check=True, timeout=60)


class RemovalWarning(unittest.TestCase):
    def test_it_says_to_install_the_agent_before_it_names_a_command_of_the_agent(self):
        root = self.enterContext(tempfile.TemporaryDirectory())
        drop_ins = f"{root}/etc/systemd/system/tapline-agent.service.d"
        os.makedirs(drop_ins)
        open(f"{drop_ins}/journal.conf", "wb").close()
        with open(f"{ROOT}/cmake/packages/agent/prerm", encoding="utf-8") as file:
            script = re.sub(" /(etc|run)/", rf" {root}/\1/", file.read())
        done = subprocess.run(["sh", "-c", script, "prerm", "remove"], capture_output=True, text=True, check=True)
        self.assertRegex(done.stderr, "(?s)for good.*Install this package again.*journal downgrade")


if __name__ == "__main__":
    unittest.main(verbosity=2)
