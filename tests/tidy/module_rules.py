"""Checks the picture and the table of modules in ARCHITECTURE.md against the tree and its includes."""
import posixpath
import re

MAX_BOXES = 10


def read_arrows(page):
    """Maps each box of the picture to the boxes that it points at."""
    picture = re.search(r"```mermaid\n(.*?)```", page, flags=re.S)[1]
    folders = dict(re.findall(r'(\w+)\["([/\w]+)', picture))
    arrows = {folder: set() for folder in folders.values()}
    for source, targets in re.findall(r"(\w+) --> (.*)", picture):
        arrows[folders[source]] |= {folders[target] for target in targets.split(" & ")}
    return arrows


def read_modules(page):
    """The folders, the lowest first. A row lists its subfolders as `name/`; its own files stand at `./`, or last."""
    modules = []
    for folder, text in re.findall(r"^\| `((?:common|agent|central)[/\w]*)` \|(.*)", page, flags=re.M):
        parts = dict.fromkeys([*re.findall(r"`(\w+|\.)/`", text), "."])
        modules += [posixpath.normpath(f"{folder}/{part}") for part in parts]
    return modules


def reachable(arrows, box):
    boxes = set(arrows.get(box, ()))
    for _ in arrows:
        boxes = boxes.union(*(arrows[target] for target in boxes))
    return boxes


def box_of(path):
    return re.match(r"central/\w+|\w+", path)[0]


def module_of(path):
    # These three subfolders only sort the files of one library.
    return re.sub(r"^common/(wire|net|system)$", "common", posixpath.dirname(path))


def check_modules(page, includes):
    """Yields each broken rule. includes: the project's headers that each product file includes."""
    arrows = read_arrows(page)
    modules = read_modules(page)
    includes = {path: headers for path, headers in includes.items() if not path.endswith("/main.cpp")}
    if len(arrows) > MAX_BOXES:
        yield f"ARCHITECTURE.md: the picture has more than {MAX_BOXES} boxes"
    for box in sorted(set(arrows) ^ set(map(box_of, includes))):
        yield f"ARCHITECTURE.md: the picture and the tree differ in {box}"
    for module in sorted(set(modules) ^ set(map(module_of, includes))):
        yield f"ARCHITECTURE.md: the table of modules and the tree differ in {module}"
    rank = {module: number for number, module in enumerate(modules)}
    unused = {(source, target) for source, targets in arrows.items() for target in targets}
    for path, headers in includes.items():
        allowed = reachable(arrows, box_of(path)) | {box_of(path)}
        for header in headers:
            unused.discard((box_of(path), box_of(header)))
            if box_of(header) not in allowed:
                yield f"{path}: may not include {header}: no arrow of ARCHITECTURE.md leads there"
            elif rank.get(module_of(header), 0) > rank.get(module_of(path), len(rank)):
                yield f"{path}: may not include {header}: ARCHITECTURE.md lists its module later"
    for source, target in sorted(unused):
        yield f"ARCHITECTURE.md: no include follows the arrow from {source} to {target}"


def test_module_rules():
    assert read_modules("| `agent/a` | `low/`, `./`, `high/` |\n| `agent/b` | `low/` |") == [
        "agent/a/low", "agent/a", "agent/a/high", "agent/b/low", "agent/b"]
    tree = {"common/x.hpp": [], "central/a/low/x.cpp": ["common/x.hpp"], "central/a/high/x.cpp": [],
            "central/b/x.cpp": ["common/x.hpp"]}
    page = '```mermaid\na["central/a"]\nb["central/b"]\nc["common"]\na --> c\nb --> c\n```\n'
    page += "".join(f"| `{module_of(path)}` |\n" for path in tree)
    assert not list(check_modules(page, tree))
    for path, headers, expected in (("central/b/y.cpp", ["central/a/low/x.hpp"], "no arrow"),
                                    ("central/a/low/y.cpp", ["central/a/high/x.hpp"], "later"),
                                    ("central/b/x.cpp", [], "no include follows"),
                                    ("central/new/x.cpp", [], "the picture and the tree"),
                                    ("central/a/new/x.cpp", [], "the table of modules")):
        assert expected in next(check_modules(page, {**tree, path: headers}))
