#!/usr/bin/python3
"""clang_tidy.py finds planted faults in a small project that is built with our CMake functions."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
from unittest import mock

import compile_commands

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = f"""cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_COMPILER_FORCED ON)
project(sample CXX)
add_library(tapline_warnings INTERFACE)
include("{ROOT}/cmake/tapline_library.cmake")
tapline_library(sample SOURCES common/old.cpp common/new.cpp tests/new.cpp)
"""
FREED = "int* %s() {\n    int* value = new int;\n    delete value;\n    return value;\n}\n"
CALLER = '#include "common/old.hpp"\nint* fresh() {\n    int* value = new int;\n    use(value);\n    return value;\n}\n'


class ClangTidy(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline tidy ")))
        shutil.copy(ROOT / ".clang-tidy", self.tree)
        self.write(".gitignore", "/build/\n")
        self.write("CMakeLists.txt", PROJECT)
        self.write("tests/tidy/before_lint.txt", "common/old.cpp\ncommon/old.hpp\n")
        self.write("common/old.cpp", FREED % "old")
        self.write("common/old.hpp", "inline void use(int*) {}\nvoid BadName();\n")
        self.write("common/new.cpp", CALLER)
        self.write("tests/new.cpp", "")
        self.configure()

    def configure(self):
        subprocess.run(["cmake", "-GNinja", "-Bbuild", "-DTAPLINE_JOINED=128", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON"],
                       cwd=self.tree, check=True, capture_output=True)

    def write(self, path, text):
        (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
        (self.tree / path).write_text(text)

    def add_agent_targets(self, **sources):
        self.write("CMakeLists.txt", PROJECT + "".join(f"add_subdirectory(agent/{name})\n" for name in sources))
        for name, text in sources.items():
            self.write(f"agent/{name}/new.cpp", text)
            self.write(f"agent/{name}/CMakeLists.txt", f"tapline_library({name} SOURCES new.cpp)\n"
                       f"target_compile_definitions({name} PRIVATE {name.upper()}={name})\n")
        self.configure()

    def tidy(self, *paths):
        """Returns the exit code, the findings' locations and how many units weren't cached."""
        result = subprocess.run(["/usr/bin/python3", "-B", ROOT / "tests/tidy/clang_tidy.py", "build", *paths],
                                cwd=self.tree, env={**os.environ, "XDG_CACHE_HOME": f"{self.tree}/build"},
                                capture_output=True, text=True, timeout=100)
        locations = sorted(line.split(": ")[0] for line in result.stdout.splitlines() if line.endswith("]"))
        return result.returncode, locations, result.stderr.count("checking ")

    def test_faults_are_found_in_sources_tests_headers_and_unbuilt_files(self):
        for number, path in enumerate(("common/new.cpp", "common/unbuilt.cpp", "tests/new.cpp")):
            self.write(path, FREED % f"freed{number}")
        self.write("common/unused.hpp", "void BadName();\n")
        expected = ["common/new.cpp:4", "common/unbuilt.cpp:4", "common/unused.hpp:1", "tests/new.cpp:4"]
        self.assertEqual(self.tidy(), (1, expected, 2))
        self.assertEqual(self.tidy(), (1, expected, 0))

    def test_only_the_named_files_and_folders_are_checked(self):
        self.write("common/new.cpp", FREED % "one")
        self.write("tests/new.cpp", FREED % "two")
        self.assertEqual(self.tidy("common/new.cpp"), (1, ["common/new.cpp:4"], 1))
        self.assertEqual(self.tidy("tests/"), (1, ["tests/new.cpp:4"], 1))
        self.assertEqual(self.tidy("common/old.cpp"), (0, [], 0))
        self.assertEqual(self.tidy("common/mistyped.cpp"), (2, [], 0))
        self.assertEqual(self.tidy(ROOT / "common"), (2, [], 0))

    def test_a_result_is_cached_until_an_included_file_changes(self):
        self.assertEqual(self.tidy(), (0, [], 1))
        self.write("common/new.cpp", CALLER)
        self.assertEqual(self.tidy(), (0, [], 0))
        self.write("common/old.hpp", "inline void use(int* value) { delete value; }\n")
        self.assertEqual(self.tidy(), (1, ["common/new.cpp:5"], 1))

    def test_the_targets_of_an_area_are_checked_together_with_the_macros_of_each(self):
        self.add_agent_targets(one=FREED % "one" + "const auto first = &ONE;\n",
                               two=FREED % "two" + "const auto second = &TWO;\n")
        self.assertEqual(self.tidy(), (1, ["agent/one/new.cpp:4", "agent/two/new.cpp:4"], 2))

    def test_targets_that_use_the_same_name_are_still_checked(self):
        self.add_agent_targets(one=FREED % "same", two=FREED % "same")
        self.assertEqual(self.tidy()[:2], (1, ["agent/one/new.cpp:4", "agent/two/new.cpp:4"]))

    def test_a_broken_target_hides_no_finding_of_its_neighbour(self):
        self.add_agent_targets(one="no such type;\n", two=FREED % "two")
        self.assertEqual(self.tidy()[0], 2)
        self.assertIn("agent/two/new.cpp:4", self.tidy()[1])

    def test_a_fault_is_found_on_a_path_that_no_caller_takes(self):
        self.add_agent_targets(one="int ratio(int n) { if (n == 0) { return 1 / n; } return 1; }\n",
                               two="int ratio(int n);\nint caller() { return ratio(1); }\n")
        self.assertEqual(self.tidy(), (1, ["agent/one/new.cpp:1"], 2))

    def test_a_source_outside_the_joined_targets_keeps_its_macros_to_itself(self):
        self.add_agent_targets(one=f"#ifndef ALONE\n{FREED % 'one'}#endif\n")
        self.write("agent/one/alone.cpp", "#define ALONE\n")
        self.assertEqual(self.tidy(), (1, ["agent/one/new.cpp:5"], 3))

    def test_a_timeout_is_reported_like_any_other_failure(self):
        with mock.patch.object(compile_commands, "UNIT_TIMEOUT_S", 0.1):
            result = compile_commands.run("sleep", "60")
        self.assertEqual((result.returncode, result.stderr), (1, "sleep timed out after 0.1 s"))

    def test_code_that_cannot_be_parsed_fails_every_time(self):
        self.write("common/old.hpp", "no such type;\n")
        self.assertEqual([self.tidy()[0], self.tidy()[0]], [2, 2])


if __name__ == "__main__":
    unittest.main()
