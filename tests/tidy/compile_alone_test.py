#!/usr/bin/python3
"""compile_alone.py finds the missing includes that a unity build hides, with the real GCC and ccache."""
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().with_name("compile_alone.py")


class CompileAlone(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline alone ")))
        self.write(".gitignore", "/build/\n")
        self.write("lib/size.hpp", "#pragma once\nusing Size = int;\n")
        self.write("lib/keg.hpp", '#pragma once\n#include "lib/size.hpp"\nint keg();\n')
        self.write("lib/keg.cpp", '#include "lib/keg.hpp"\nSize keg() { return LITRES; }\n')
        self.write("build/compile_commands.json", json.dumps(
            [{"command": "g++ -I. -Werror -DLITRES=50 -o keg.o -c lib/keg.cpp", "file": f"{self.tree}/lib/keg.cpp"}]))

    def write(self, path, text):
        (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
        (self.tree / path).write_text(text)

    def check(self, *paths):
        env = {**os.environ, "TAPLINE_COMPILER_LAUNCHER": "ccache", "CCACHE_DIR": f"{self.tree}/build/cache"}
        result = subprocess.run(["/usr/bin/python3", "-B", SCRIPT, "build", *paths], cwd=self.tree, env=env,
                                capture_output=True, text=True, timeout=100)
        return result.returncode, re.findall(r"^(.*) doesn't compile alone$", result.stdout, re.M)

    def test_a_source_that_has_passed_fails_once_its_header_loses_an_include(self):
        self.assertEqual(self.check(), (0, []))
        self.write("lib/keg.hpp", "#pragma once\nint keg();\n")
        self.assertEqual(self.check(), (1, ["lib/keg.cpp"]))

    def test_a_header_that_relies_on_an_earlier_include_fails(self):
        self.write("lib/tap.hpp", "#pragma once\nSize tap();\n")
        self.write("lib/tap.cpp", '#include "lib/size.hpp"\n#include "lib/tap.hpp"\n')
        self.assertEqual(self.check(), (1, ["lib/tap.hpp"]))

    def test_only_the_named_files_are_checked_and_each_failure_is_listed(self):
        for name in ("a", "b", "c"):
            self.write(f"lib/{name}.cpp", "Size size;\n")
        self.assertEqual(self.check("lib/a.cpp", "lib/c.cpp", "lib/keg.hpp"), (1, ["lib/a.cpp", "lib/c.cpp"]))


if __name__ == "__main__":
    unittest.main()
