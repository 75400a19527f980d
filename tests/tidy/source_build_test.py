#!/usr/bin/python3
"""What CMake would build without our scripts, and what somebody on another system is told. Nothing is compiled."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
CONTAINER_COMMAND = re.search(r"^docker run .*\n(?: .*\n)+", (ROOT / "README.md").read_text(encoding="utf-8"), re.M)[0]
INSTALL_COMMAND = re.search(r"^sudo env .*", (ROOT / "docs/reference/install.md").read_text(encoding="utf-8"), re.M)[0]
LIBRARY_PROJECT = f"""cmake_minimum_required(VERSION 4.4)
project(sample NONE)
add_library(PkgConfig::PQ INTERFACE IMPORTED)
add_library(Threads::Threads INTERFACE IMPORTED)
include("{ROOT}/cmake/central_libraries.cmake")
include(CMakePrintHelpers)
cmake_print_properties(TARGETS pqxx::pqxx pg_query::pg_query PROPERTIES IMPORTED_LOCATION INTERFACE_INCLUDE_DIRECTORIES)
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline-build-")))
        self.env = dict(os.environ)

    def output(self, *command, code=0):
        result = subprocess.run(command, cwd=ROOT, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                text=True, timeout=500)
        self.assertEqual(result.returncode, code, result.stdout)
        return result.stdout


class Configured(Case):
    def default_commands(self, *options):
        self.output("cmake", "-B", self.work, "-GNinja", *options)
        return self.output("ninja", "-C", self.work, "-t", "commands", "all")

    def test_a_plain_build_makes_every_program_that_ctest_runs(self):
        commands = self.default_commands()
        self.assertIn("-Wno-subobject-linkage", commands, "the first run of CMake knows that this is a unity build")
        programs = (self.work / "wanted_tests.txt").read_text().split()[::2]
        self.assertIn("settle_pg_tests", programs)
        self.assertEqual([name for name in programs if f"-o bin/{name} " not in commands], [])
        labels = set(self.output("ctest", "--test-dir", self.work, "--print-labels").split())
        self.assertEqual(labels & {"unit", "pg", "e2e", "tidy"}, {"unit", "pg"})

    def test_the_long_run_has_its_scripts_after_a_plain_build(self):
        script = 'root=$0; . tests/support/setup.sh; configure_preset release -B "$root/build" -DTAPLINE_LONG=ON'
        for generator in ("Unix Makefiles", "Ninja"):
            self.output("cmake", "--fresh", "-B", self.work / "build", "-G", generator)
            self.output("bash", "-euc", script, self.work)
            labels = self.output("ctest", "--test-dir", self.work / "build", "--print-labels").split()
            self.assertLessEqual({"e2e", "packages"}, set(labels))

    def test_the_manual_installs_hardened_programs_without_test_hooks(self):
        manual = (ROOT / "docs/reference/install.md").read_text(encoding="utf-8")
        commands = self.default_commands(*re.search(r"^cmake (.*?) &&", manual, re.M)[1].split())
        for entry in json.loads((self.work / "compile_commands.json").read_text()):
            self.assertLessEqual({"-O2", "-D_FORTIFY_SOURCE=2", "-fstack-protector-strong", "-fPIE"},
                                 set(entry["command"].split()))
        for program in ("agent", "central"):
            self.assertRegex(commands, rf" -pie .*-z,relro,-z,now.* -o bin/tapline-{program} ")
        self.assertIn("test_hook_disabled.cpp", (self.work / "common/tapline_test_hooks_0.cpp").read_text())


class Toolchain(Case):
    def test_an_older_gcc_is_refused_with_the_command_that_installs_ours(self):
        (self.work / "g++").write_text('#!/bin/sh\nexec g++ -U__GNUC_MINOR__ -D__GNUC_MINOR__=1 "$@"\n')
        (self.work / "g++").chmod(0o755)
        printed = self.output("cmake", "-B", self.work, "-GNinja", f"-DCMAKE_CXX_COMPILER={self.work}/g++", code=1)
        self.assertRegex(printed, r"needs GCC 16.2 or later, and\s+\S+\s+is\s+16.1")
        self.assertIn(INSTALL_COMMAND, printed)

    def test_clang_refuses_the_library_of_an_older_gcc(self):
        older = self.work / "g++"
        older.write_text('#!/bin/sh\n[ "$1" != -dumpfullversion ] || exec echo 12.2.0\nexec g++ "$@"\n')
        older.chmod(0o755)
        printed = self.output("cmake", "--preset", "quick", "-B", self.work, f"-DTAPLINE_GCC={older}", code=1)
        self.assertIn(INSTALL_COMMAND, printed)
        self.output("cmake", "--preset", "quick", "-B", self.work, "-DTAPLINE_TESTS=OFF")

    def test_the_scripts_start_afresh_when_the_tools_of_a_build_have_moved(self):
        script = 'root=$0; . tests/support/setup.sh; configure_preset quick -B "$root/build/quick" "$@"'
        self.output("bash", "-euc", script, self.work, "-DTAPLINE_TESTS=OFF", f"-DCMAKE_AR={self.work}/moved/ar")
        self.output("bash", "-euc", script, self.work, "-DTAPLINE_TESTS=OFF")
        self.assertNotIn("moved/ar", (self.work / "build/quick/CMakeCache.txt").read_text())

    def test_the_scripts_replace_the_settings_of_an_older_commit(self):
        script = 'root=$0; . tests/support/setup.sh; configure_preset "$1" -B "$root/$2" -DTAPLINE_TESTS=OFF'
        for preset, directory in (("release", "build"), ("asan", "build/asan")):
            self.output("cmake", "-B", self.work / directory, "-DTAPLINE_TESTS=OFF", "-DTAPLINE_SCRIPT_TESTS=ON",
                        "-DCMAKE_CXX_FLAGS=-DSTALE")
            self.output("bash", "-euc", script, self.work, preset, directory)
            flag = "-fsanitize=address,undefined" if preset == "asan" else "-fstack-protector-strong"
            commands = (self.work / directory / "compile_commands.json").read_text()
            self.assertEqual((flag in commands, "-DSTALE" in commands), (True, False))

    def test_a_build_directory_keeps_its_settings_when_another_compiler_comes_first_on_the_path(self):
        for compiler in ("g++", "clang++-22"):
            (self.work / compiler).write_text(f'#!/bin/sh\nexec {shutil.which(compiler)} "$@"\n')
            (self.work / compiler).chmod(0o755)
        for preset, flag in (("asan", "-fsanitize="), ("install", "-D_FORTIFY_SOURCE=2"), ("quick", "-Werror ")):
            with self.subTest(preset):
                build = self.work / preset
                configure = ("cmake", "--preset", preset, "-B", build, "-DTAPLINE_TESTS=OFF")
                self.env["PATH"] = os.environ["PATH"]
                self.output(*configure)
                self.output(*configure)
                self.env["PATH"] = f"{self.work}:{os.environ['PATH']}"
                for command in (("cmake", "--build", build, "--target", "rebuild_cache"), configure):
                    self.output(*command)
                    self.assertTrue(flag in (build / "compile_commands.json").read_text(), command)

    def test_the_scripts_refuse_an_old_toolchain_with_the_command_that_installs_ours(self):
        script = ('. tests/support/setup.sh; cmake() { echo "cmake version $0"; }; gcc=$1; g++() { echo "$gcc"; }; '
                  "require_toolchain")
        for cmake, gcc, refusal in (("3.25.1", "16.2.0", "CMake 4.4 or later (found: 3.25.1)"),
                                    ("4.3.9", "16.2.0", "CMake 4.4 or later (found: 4.3.9)"),
                                    ("4.4.0", "12.2.0", "GCC 16.2 or later (found: 12.2.0)"),
                                    ("4.4.0", "", "GCC 16.2 or later (found: none)")):
            printed = self.output("bash", "-euc", script, cmake, gcc, code=1)
            self.assertIn(refusal, printed)
            self.assertIn(INSTALL_COMMAND, printed)
        for cmake, gcc in (("4.4.0", "16.2.0"), ("4.10.1", "17.1.0")):
            self.output("bash", "-euc", script, cmake, gcc)


class OtherSystem(Case):
    def setUp(self):
        super().setUp()
        release = self.write("os-release", 'PRETTY_NAME="Ubuntu 24.04 LTS"\nID_LIKE=debian\nVERSION_CODENAME=noble\n')
        sources = self.write("apt.conf", 'Dir::Etc::SourceList "/dev/null";\nDir::Etc::SourceParts "/dev/null";\n')
        self.env.update(TAPLINE_OS_RELEASE=str(release), APT_CONFIG=str(sources))

    def write(self, path, text=""):
        (self.work / path).parent.mkdir(parents=True, exist_ok=True)
        (self.work / path).write_text(text)
        return self.work / path

    def configure_with(self, pqxx, pg_query, code=0):
        self.write("CMakeLists.txt", LIBRARY_PROJECT)
        self.write("include/pqxx/version.hxx", f'#  define PQXX_VERSION "{pqxx}"\n')
        self.write("include/pg_query.h", f'#define PG_MAJORVERSION "{pg_query}"\n')
        self.write("include/prometheus/registry.h")
        self.write("lib/libprometheus-cpp-core.so")
        self.write("lib/libpqxx.so")
        self.write("lib/libpg_query.a")
        return self.output("cmake", "-S", self.work, "-B", self.work / "build", f"-DCMAKE_PREFIX_PATH={self.work}",
                           code=code)

    def test_each_script_begins_by_refusing_and_prints_the_container_command_of_the_readme(self):
        # In a copy without sources, a script that doesn't refuse can't build anything.
        self.output("cp", "-r", "--parents", "demo", "test", "package", ".ci", "cmake", "tests/support", self.work)
        for command in ("demo", "demo --live", "demo --cluster", "test", "package all", ".ci/run", ".ci/full",
                        ".ci/tidy", ".ci/alone", "cmake/install_packages", "cmake/install_toolchain toolchain"):
            with self.subTest(command):
                script, *arguments = command.split()
                printed = self.output(self.work / script, *arguments, code=1)
                self.assertRegex(printed, r"\AThese scripts need Debian 12 or 13, and this is Ubuntu 24.04 LTS")
                self.assertTrue(printed.endswith(CONTAINER_COMMAND), printed)
        self.assertFalse((self.work / "build").exists())

    def test_libraries_that_are_new_enough_are_taken(self):
        for pqxx, pg_query in (("7.10.0", 17), ("7.11.2", 18), ("7.20.0", 19)):
            printed = self.configure_with(pqxx, pg_query)
            for path in ("lib/libpqxx.so", "lib/libpg_query.a", "include"):
                self.assertIn(f'"{self.work}/{path}', printed)
            self.assertEqual("CMake Warning" in printed, pg_query > 18)

    def test_libraries_that_do_not_fit_are_named(self):
        for pqxx, pg_query in (("7.8.1", 17), ("7.10.0", 16), ("8.0.2", 17)):
            printed = self.configure_with(pqxx, pg_query, code=1)
            self.assertIn(CONTAINER_COMMAND, printed)
            self.assertEqual(re.findall(r"\(found:\s+(\S+)\)", printed), [pqxx, str(pg_query)])


if __name__ == "__main__":
    unittest.main()
