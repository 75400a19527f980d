#!/usr/bin/python3
"""Rules of docs/development/code.md that a script can judge. Exit 1 with one line per broken rule."""
import pathlib
import re
import sys

from module_rules import check_modules, test_module_rules

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("agent", "central", "common", "bench")

# Which folders may include a library's headers.
FENCES = {
    r"<boost/beast": ("agent/sync/link/https_transport", "agent/endpoint/server", "central/ingest/gateway/server", "common/net/http_stream", "common/net/net_impl"),
    r"<boost/url": ("common/net/url.cpp",),
    r"<libpq-": ("central/db/pg/libpq.cpp", "bench/"),
    r"<pqxx/": ("central/db/pg/",),
    r'"central/db/pg/(connection|libpq).hpp': ("central/db/pg/",),
    r"<SQLiteCpp": ("agent/journal/", "bench/"),
    r"<pg_query.h": ("central/db/sql/parse_tree.cpp",),
    r"<prometheus/": ("central/metrics/",),
    r"<sodium.h": ("central/web/", "central/ops/backup/"),
    r"<qrencode.h": ("central/web/",),
    r"<spdlog/spdlog.h": ("common/spdlog",),
    r"<zlib.h": ("agent/cli/support/whole_file", "central/ingest/offline/export_reader"),
    r"<CLI/": ("common/command_line.cpp", "bench/"),
    r"<nlohmann/json.hpp": ("common/", "agent/cli/", "agent/doctor/", "agent/endpoint/", "agent/service/", "agent/journal/", "agent/salvage/", "central/ops/backup/", "central/schema/catalog/", "central/ops/",
                            "central/cli/", "central/ingest/gateway/", "central/schema/preflight/", "central/ingest/settle/", "central/schema/revision/alone", "central/schema/revision/cluster_wide",
                            "central/db/sql/parse_tree", "central/db/sql/newer_tree", "central/schema/migration/", "central/schema/alembic_import/", "central/web/data/exports", "bench/",
                            "central/ingest/decisions/decision_file"),
}

# The runner creates its own tables, two write scripts that psql runs later, and `setup` reads the settling rules before
# it installs tapline.
MAY_PROBE_LEVEL = ("central/db/level/", "central/schema/revision/ledger.cpp", "central/db/access/environment.cpp",
                   "central/ops/change/impact/money_unit.cpp", "central/db/settling_rules/choose.cpp")
# These run only behind the gate.
ONLY_AT_HEAD = ("central/ingest/settle/", "central/ingest/pours/", "central/ingest/reconcile/", "central/web/",
                "central/metrics/", "central/ops/alerts/", "central/ops/health/")


def strip(text):
    """Comments and strings become blanks of the same length, so that line numbers stay."""
    def blank(match):
        return re.sub(r"[^\n]", "_", match.group())
    return re.sub(r'R"([a-z_]*)\(.*?\)\1"|//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"', blank, text, flags=re.S)


def detached_rule(path, code):
    for match in re.finditer(r"asio::detached|,\s*detached\)", code):
        yield f"{path}:{code.count(chr(10), 0, match.start()) + 1}: detached loses exceptions"


def include_rule(path, text):
    for pattern, homes in FENCES.items():
        if re.search(r"^#include " + pattern, text, flags=re.M) and not str(path).startswith(homes):
            yield f"{path}: {pattern} is included outside its fence"
    if str(path).startswith("central/ops/") and "#include <iostream>" in text:
        yield f"{path}: writes to the terminal; use central/ops/plan/reporter.hpp"


def level_rule(path, text):
    probe = r"""to_regclass\('tapline\.\w+'\)( IS|")|has_table\(\w+, "tapline\."""
    if re.search(probe, text) and not str(path).startswith(MAY_PROBE_LEVEL):
        yield f"{path}: probes for one of tapline's tables; ask central/db/level"
    if "central/db/level/" in text and str(path).startswith(ONLY_AT_HEAD):
        yield f"{path}: runs only with tapline's schema at head, so it mustn't ask what the database has"


def long_rule(scripts):
    """What only `./test --long` runs names a case that keeps its claim in every run. scripts: text by name."""
    case = re.compile(r'^(?:    @only_long\("([^"]*)"\)\n)?    def test_(\w+)\(', flags=re.M)
    found = {f"{name}.{each[2]}": each[1] for name, text in scripts.items() for each in case.finditer(text)}
    for name, short in found.items():
        if short is not None and found.get(short, "") is not None:
            yield f"tests/e2e/{name}: only_long names {short}, which no usual run has"


def script_rule(scripts):
    """Each feature has a script in the quick run, and each script has a name of its own. scripts: text by path."""
    quick = {path.parent for path, text in scripts.items() if re.search(r"^# ctest:.* quick\b", text, flags=re.M)}
    for folder in sorted({path.parent for path in scripts} - quick):
        yield f"{folder}: no script there has the line `# ctest: quick`; scripts belong in a feature's folder"
    for path in scripts:
        if [other.name for other in scripts].count(path.name) > 1:
            yield f"{path}: another script has this name"


def path_rule(name, page):
    for path in re.findall(r"`((?:common|agent|central|tests)/[/\w]+\.\w+)`", page):
        if not (ROOT / path).exists():
            yield f"{name}: there is no file {path}"


def main():
    broken, notes, includes = [], [], {}
    for folder in FOLDERS:
        for file in sorted((ROOT / folder).rglob("*.[ch]pp")):
            path = file.relative_to(ROOT)
            text = file.read_text(encoding="utf-8")
            broken += detached_rule(path, strip(text))
            broken += include_rule(path, text)
            if folder != "bench":
                broken += level_rule(path, text)
                includes[str(path)] = re.findall(r'^#include "([^"]+)"', text, flags=re.M)
            lines = text.count("\n")
            if lines > 400:
                notes.append(f"note: {path} has {lines} lines; can it be two concepts?")
    for file in sorted((ROOT / "tests").rglob("*.[ch]pp")):
        broken += detached_rule(file.relative_to(ROOT), strip(file.read_text(encoding="utf-8")))
    scripts = {file.relative_to(ROOT): file.read_text(encoding="utf-8") for file in (ROOT / "tests/e2e").rglob("*.py")}
    broken += script_rule(scripts)
    broken += long_rule({path.stem: text for path, text in scripts.items()})
    broken += check_modules((ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8"), includes)
    for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), ROOT / "tests/README.md"]:
        broken += path_rule(page.name, page.read_text(encoding="utf-8"))
    print("\n".join(notes + broken))
    print(f"{len(broken)} broken rules")
    return 1 if broken else 0


def self_test():
    """The check must see what it is for, or it proves nothing."""
    assert list(detached_rule("x", strip("co_spawn(io, f(), asio::detached);")))
    assert not list(detached_rule("x", strip("co_spawn(io, f(), rethrow);  // not asio::detached")))
    assert list(include_rule(pathlib.PurePosixPath("agent/sync/x.cpp"), "#include <libpq-fe.h>\n"))
    assert list(level_rule("x", "to_regclass('tapline.gap') IS NULL")) and list(level_rule("x", 'has_table(s, "tapline.gap")'))
    assert list(level_rule("central/web/x.cpp", '#include "central/db/level/schema_level.hpp"'))
    assert not list(level_rule("x", "has_table_privilege(to_regclass('tapline.gap'), 'SELECT')"))
    assert list(include_rule(pathlib.PurePosixPath("central/ops/x.cpp"), "#include <iostream>\n"))
    test_module_rules()
    assert list(path_rule("x", "`agent/gone.cpp`"))
    a, b = pathlib.Path("e2e/one/a.py"), pathlib.Path("e2e/two/a.py")
    assert not list(script_rule({a: "# ctest: busy quick\n"})) and list(script_rule({a: "# ctest: busy\n"}))
    assert list(script_rule(dict.fromkeys((a, b), "# ctest: quick\n")))
    cases = "    def test_a(self):\n\n    @only_long(\"x.{}\")\n    def test_b(self):\n"
    assert not list(long_rule({"x": cases.format("a")}))
    assert list(long_rule({"x": cases.format("b")})) and list(long_rule({"x": cases.format("c")}))


if __name__ == "__main__":
    self_test()
    sys.exit(main())
