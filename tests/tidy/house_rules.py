#!/usr/bin/python3
"""Rules of CONTRIBUTING.md that a script can judge. Exit 1 with one line per broken rule."""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("agent", "central", "common", "bench")
JOURNAL = ("agent/journal", "agent/journal/file", "agent/journal/pours", "agent/journal/schema")

# What a folder may include of ours, besides itself (ARCHITECTURE.md, "Rooms").
ALLOWED = {
    "common": set(),
    "common/revision": {"common"},
    "agent/journal/file": {"common"},
    "agent/journal/pours": {"common", "agent/journal/file"},
    "agent/journal/schema": {"common", "common/revision", "agent/journal/file", "agent/journal/pours"},
    "agent/journal": {"common", "common/revision", *JOURNAL},
    "agent/salvage": {"common", *JOURNAL},
    "agent/sync": {"common", *JOURNAL},
    "agent/endpoint": {"common", *JOURNAL, "agent/sync"},
    "agent/service": {"common", "common/revision", *JOURNAL, "agent/salvage", "agent/sync", "agent/identity"},
    "agent/identity": {"common", "agent/sync"},
    "agent/doctor": {"common", *JOURNAL, "agent/sync", "agent/endpoint", "agent/identity", "agent/service"},
    "agent/handover": {"common", *JOURNAL, "agent/sync", "agent/endpoint", "agent/service", "agent/doctor"},
    "agent/cli": {"common", "common/revision", *JOURNAL, "agent/salvage", "agent/sync", "agent/identity", "agent/service", "agent/doctor",
                  "agent/endpoint", "agent/handover"},
    "agent": {"common", "agent/cli", "agent/service"},
    "central/db/pg": {"common"},
    "central/db/compat": {"common", "central/db/pg"},
    "central/ingest/trust": {"common"},
    "central/db/settling_rules": {"common", "common/revision", "central/db/pg"},
    "central/db/access": {"common", "central/db/pg", "central/db/settling_rules"},
    "central/schema/revision": {"common", "common/revision", "central/db/pg", "central/db/access", "central/db/compat"},
    "central/schema/catalog": {"common", "common/revision", "central/db/pg", "central/schema/revision"},
    "central/schema/lint": {"common", "common/revision", "central/db/settling_rules"},
    "central/schema/alembic_import": {"common", "common/revision", "central/db/pg", "central/schema/revision", "central/schema/catalog", "central/schema/lint"},
    "central/schema/autogenerate": {"common", "common/revision", "central/db/pg", "central/schema/revision", "central/schema/catalog", "central/schema/lint"},
    "central/ingest/settle": {"common", "central/db/pg", "central/db/settling_rules", "central/db/access", "central/db/compat"},
    "central/ingest/hold": {"common", "central/db/pg"},
    "central/ingest/reconcile": {"common", "central/db/pg", "central/db/settling_rules"},
    "central/ingest/fleet": {"common", "central/db/pg", "central/ingest/trust", "central/ingest/settle", "central/db/compat"},
    "central/ops/backup": {"common", "central/db/pg", "central/schema/revision", "central/schema/catalog", "central/ingest/fleet"},
    "central/schema/preflight": {"common", "common/revision", "central/db/pg", "central/db/settling_rules", "central/db/compat", "central/schema/revision", "central/schema/catalog", "central/schema/lint", "central/schema/autogenerate"},
    "central/schema/rekey": {"common", "common/revision", "central/db/pg", "central/db/settling_rules", "central/schema/revision", "central/schema/lint", "central/schema/autogenerate"},
    "central/ops/change": {"common", "common/revision", "central/db/pg", "central/db/settling_rules", "central/db/access", "central/schema/revision", "central/schema/catalog", "central/schema/lint", "central/ingest/hold", "central/ingest/settle",
                       "central/ingest/fleet", "central/ops/backup", "central/ingest/offline", "central/schema/preflight", "central/schema/rekey"},
    "central/ops/setup": {"common", "central/db/pg", "central/ingest/trust", "central/db/settling_rules", "central/schema/revision", "central/ingest/offline", "central/ops/change"},
    "central/ingest/offline": {"common", "central/db/pg", "central/db/settling_rules", "central/ingest/reconcile", "central/ingest/settle", "central/ingest/fleet"},
    "central/ingest/gateway": {"common", "central/ingest/trust", "central/db/pg", "central/ingest/settle", "central/ingest/fleet"},
    "central/metrics": {"common", "central/db/pg", "central/ingest/settle", "central/ingest/gateway"},
    "central/web": {"common", "common/revision", "central/db/pg", "central/db/settling_rules", "central/db/access", "central/schema/revision",
                     "central/ingest/settle", "central/ingest/hold", "central/ingest/fleet", "central/ops/change", "central/ingest/gateway",
                     "central/metrics"},
    "central/cli": {"common", "common/revision", "central/db/pg", "central/db/settling_rules", "central/db/access", "central/schema/revision", "central/schema/catalog", "central/schema/lint", "central/ingest/hold", "central/db/compat", "central/ops/backup", "central/schema/preflight", "central/ops/change", "central/schema/alembic_import", "central/schema/autogenerate", "central/schema/rekey",
                    "central/ingest/settle", "central/ingest/trust", "central/ingest/reconcile", "central/ingest/fleet", "central/ingest/offline", "central/ingest/gateway", "central/metrics", "central/web", "central/ops/setup"},
    "central": {"common", "central/cli"},
}
for new in ("central/ops/plan", "central/ops/rollback"):
    ALLOWED[new] = set(ALLOWED["central/ops/change"])
    for user in ("central/ops/change", "central/ops/setup", "central/web", "central/cli"):
        ALLOWED[user].add(new)
ALLOWED["central/service"] = set(ALLOWED["central/cli"])
ALLOWED["central/cli"].add("central/service")
# Which folders may include a library's headers.
FENCES = {
    r"<boost/beast": ("agent/sync/https_transport", "agent/endpoint/server", "central/ingest/gateway/server", "common/net/http_stream", "common/net/net_impl"),
    r"<libpq-fe.h": ("central/db/pg/", "bench/"),
    r"<pqxx/": ("central/metrics/",),
    r"<SQLiteCpp": ("agent/journal/", "bench/"),
    r"<pg_query.h": ("central/schema/revision/parse_tree", "central/schema/lint/node"),
    r"<prometheus/": ("central/metrics/",),
    r"<(sodium|qrencode).h": ("central/web/",),
    r"<spdlog/spdlog.h": ("common/spdlog",),
    r"<zlib.h": ("agent/cli/whole_file", "central/ingest/offline/export_reader"),
    r"<CLI/": ("common/command_line.cpp", "bench/"),
    r"<nlohmann/json.hpp": ("common/", "agent/cli/", "agent/doctor/", "agent/endpoint/", "agent/service/", "agent/journal/", "agent/salvage/", "central/ops/backup/", "central/schema/catalog/", "central/ops/",
                            "central/cli/", "central/ingest/gateway/", "central/schema/preflight/", "central/ingest/settle/", "central/schema/revision/alone", "central/schema/revision/cluster_wide",
                            "central/schema/lint/node", "bench/"),
}


def strip(text):
    """Comments and strings become blanks of the same length, so that line numbers stay."""
    def blank(match):
        return re.sub(r"[^\n]", "_", match.group())
    return re.sub(r'R"([a-z_]*)\(.*?\)\1"|//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"', blank, text, flags=re.S)


def co_await_rule(path, code):
    """GCC 12 destroys temporaries of a co_await expression twice: name it, then await it."""
    for match in re.finditer(r"co_await\b[^;]*;", code):
        line = code.count("\n", 0, match.start()) + 1
        start = max(code.rfind(c, 0, match.start()) for c in ";{}") + 1
        if "{" in match.group() or "?" in code[start:match.start()]:
            yield f"{path}:{line}: co_await with braces, a lambda or ?: in one statement; name it first"
    for match in re.finditer(r"asio::detached|,\s*detached\)", code):
        yield f"{path}:{code.count(chr(10), 0, match.start()) + 1}: detached loses exceptions"


def module_of(path):
    """A subfolder without a library of its own belongs to its parent."""
    return re.sub(r"^(central/cli)/\w+$|^(common)/(?:wire|net|system)$", r"\1\2", str(pathlib.PurePosixPath(path).parent))


def include_rule(path, text):
    folder = module_of(path)
    for match in re.finditer(r'^#include "([^"]+)"', text, flags=re.M):
        target = module_of(match.group(1))
        if folder.startswith(("bench", "tests")) or target == folder:
            continue
        if target not in ALLOWED.get(folder, set()):
            yield f"{path}: may not include {match.group(1)} (ARCHITECTURE.md, Rooms)"
    for pattern, homes in FENCES.items():
        if re.search(r"^#include " + pattern, text, flags=re.M) and not str(path).startswith(homes):
            yield f"{path}: {pattern} is included outside its fence"


def long_rule(scripts):
    """What only `./test --long` runs names a case that keeps its claim in every run. scripts: text by name."""
    case = re.compile(r'^(?:    @only_long\("([^"]*)"\)\n)?    def test_(\w+)\(', flags=re.M)
    found = {f"{name}.{each[2]}": each[1] for name, text in scripts.items() for each in case.finditer(text)}
    for name, short in found.items():
        if short is not None and found.get(short, "") is not None:
            yield f"tests/e2e/{name}: only_long names {short}, which no usual run has"


def map_rule(page, rooms):
    """ARCHITECTURE.md lists each folder with a library, below all that it may include."""
    listed = re.findall(r"^\| `((?:common|agent|central)[/\w]*)` \|", page, flags=re.M)
    for room in sorted(rooms ^ set(listed)):
        yield f"ARCHITECTURE.md: its list of rooms and the tree differ in {room}"
    for place, room in enumerate(listed):
        for later in sorted(ALLOWED.get(room, set()) & set(listed[place + 1:])):
            yield f"ARCHITECTURE.md: {room} may include {later}, which stands below it"


def path_rule(name, page):
    for path in re.findall(r"`((?:common|agent|central|tests)/[/\w]+\.\w+)`", page):
        if not (ROOT / path).exists():
            yield f"{name}: there is no file {path}"


def main():
    broken, notes = [], []
    for folder in FOLDERS:
        for file in sorted((ROOT / folder).rglob("*.[ch]pp")):
            path = file.relative_to(ROOT)
            text = file.read_text(encoding="utf-8")
            broken += co_await_rule(path, strip(text))
            broken += include_rule(path, text)
            lines = text.count("\n")
            if lines > 400:
                notes.append(f"note: {path} has {lines} lines; can it be two concepts?")
    for file in sorted((ROOT / "tests").rglob("*.[ch]pp")):
        broken += co_await_rule(file.relative_to(ROOT), strip(file.read_text(encoding="utf-8")))
    broken += long_rule({file.stem: file.read_text(encoding="utf-8") for file in (ROOT / "tests/e2e").glob("*.py")})
    rooms = {module_of(file.relative_to(ROOT)) for top in ("agent", "central", "common") for file in (ROOT / top).rglob("*.hpp")}
    broken += map_rule((ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8"), rooms)
    for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/*.md")]:
        broken += path_rule(page.name, page.read_text(encoding="utf-8"))
    print("\n".join(notes + broken))
    print(f"{len(broken)} broken rules")
    return 1 if broken else 0


def self_test():
    """The check must see what it is for, or it proves nothing."""
    bad = ["void f() { co_await g(Agg{1}); }", "x = c ? a : co_await g();", "co_await run(p, [s] { h(); });"]
    good = ["auto a = Agg{1};\nco_await g(a);", 'co_await g("{");', "auto x = c ? 1 : 2;\nco_await g(x);"]
    assert all(list(co_await_rule("x", strip(text))) for text in bad)
    assert not any(list(co_await_rule("x", strip(text))) for text in good)
    assert list(include_rule(pathlib.PurePosixPath("common/x.cpp"), '#include "agent/sync/syncer.hpp"\n'))
    assert list(include_rule(pathlib.PurePosixPath("agent/sync/x.cpp"), "#include <libpq-fe.h>\n"))
    assert list(include_rule(pathlib.PurePosixPath("agent/journal/file/x.cpp"), '#include "agent/journal/pours/rows.hpp"\n'))
    assert list(map_rule("| `common` |", {"common", "central/db/pg"}))
    assert list(map_rule("| `central/db/pg` |\n| `common` |", {"common", "central/db/pg"}))
    assert list(path_rule("x", "`agent/gone.cpp`"))
    cases = "    def test_a(self):\n\n    @only_long(\"x.{}\")\n    def test_b(self):\n"
    assert not list(long_rule({"x": cases.format("a")}))
    assert list(long_rule({"x": cases.format("b")})) and list(long_rule({"x": cases.format("c")}))


if __name__ == "__main__":
    self_test()
    sys.exit(main())
