"""with_release.py RELEASE SCRIPT: runs the script's cases of mixed versions with that release's programs."""

import os
import pathlib
import subprocess
import sys
import unittest

release, script = sys.argv[1:]
programs = subprocess.check_output([pathlib.Path(__file__).with_name("old_release"), release], text=True)
os.environ.update(TAPLINE_OLD_BIN=programs.strip(), TAPLINE_OLD_RELEASE=release)
sys.path.insert(0, os.path.dirname(script))
module = __import__(pathlib.Path(script).stem)
cases = [case for suite in unittest.defaultTestLoader.loadTestsFromModule(module) for case in suite
         if any(hasattr(owner, "runs_with_every_release") for owner in (case, getattr(case, case._testMethodName)))]
result = unittest.TextTestRunner(verbosity=2).run(unittest.TestSuite(cases))
sys.exit(0 if cases and result.wasSuccessful() else 1)
