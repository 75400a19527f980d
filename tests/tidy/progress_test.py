#!/usr/bin/python3
"""tests/support/progress.sh over a real terminal and real pipes.

cmake, ctest and apt-get are one script here that prints what the test orders. The clock is a file, so that
nothing depends on how fast this machine is; the deadline only ends a test that hangs.
"""
import fcntl
import os
import pathlib
import pty
import re
import select
import signal
import struct
import subprocess
import tempfile
import termios
import time
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEADLINE = 60

FAKE_PROGRAM = """#!/bin/bash
case " $* " in *" -N "*) exec cat "$FAKE/plan" ;; esac
while IFS= read -r order; do
    case $order in
    "exit "*) exit "${order#exit }" ;;
    "figure "*) printf '%s\\n' "${order#figure }" >"$TAPLINE_REPORT" ;;
    "stderr "*) printf '%s\\n' "${order#stderr }" >&2 ;;
    *) printf '%s\\n' "$order" ;;
    esac
done <"$FAKE/orders"
"""

# Every look at the clock is noted, which tells the test that a round has passed.
CALLER = """set -euo pipefail
root=$1
. "$root/tests/support/setup.sh"
progress_now() { read -r now <"$FAKE/clock"; echo "$now" >>"$FAKE/looks"; }
shift
"$@"
"""


def rows_of(text, columns):
    """What a terminal shows after it got this text."""
    rows, column = [""], 0
    for part in re.findall(r"\x1b\[K|.", text, re.DOTALL):
        if part == "\x1b[K":
            rows[-1] = rows[-1][:column]
        elif part == "\r":
            column = 0
        elif part == "\n":
            rows.append("")
        else:
            if column == columns:
                rows.append("")
                column = 0
            rows[-1] = rows[-1][:column].ljust(column) + part + rows[-1][column + 1:]
            column += 1
    return rows


class Progress(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="tapline-progress-")
        self.addCleanup(folder.cleanup)
        self.fake = pathlib.Path(folder.name)
        for name in ("bin", "tmp", "build/Testing/Temporary"):
            (self.fake / name).mkdir(parents=True)
        for name in ("cmake", "ctest", "apt-get"):
            (self.fake / "bin" / name).write_text(FAKE_PROGRAM)
            (self.fake / "bin" / name).chmod(0o755)
        (self.fake / "plan").write_text("")
        (self.fake / "looks").write_text("")
        self.set_clock(1000)
        os.mkfifo(self.fake / "orders")
        # Open for both directions, so that neither side waits for the other.
        self.orders = os.open(self.fake / "orders", os.O_RDWR)
        self.addCleanup(os.close, self.orders)
        self.text = {}

    def start(self, *command, columns=None, term="xterm"):
        """On a terminal of that many columns, or with two pipes."""
        environment = dict(os.environ, FAKE=str(self.fake), TMPDIR=str(self.fake / "tmp"), TERM=term,
                           PATH=f"{self.fake / 'bin'}:{os.environ['PATH']}")
        self.columns = columns
        if columns:
            self.terminal, inside = pty.openpty()
            fcntl.ioctl(inside, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
            outputs, ours = (inside, inside), {self.terminal: "err"}
        else:
            (out, out_inside), (err, err_inside) = os.pipe(), os.pipe()
            outputs, ours = (out_inside, err_inside), {out: "out", err: "err"}
        self.process = subprocess.Popen(
            ["/bin/bash", "-c", CALLER, "caller", str(ROOT), *command], env=environment, start_new_session=True,
            stdin=outputs[0] if columns else subprocess.DEVNULL, stdout=outputs[0], stderr=outputs[1],
            preexec_fn=self.own_terminal)
        for descriptor in set(outputs):
            os.close(descriptor)
        self.open = ours
        self.text = {name: "" for name in ours.values()}
        self.addCleanup(self.end, self.process, self.open)

    def own_terminal(self):
        # Whoever runs this test in the background may ignore SIGINT, which is inherited.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        # Ctrl-C reaches only the processes whose terminal this is.
        if self.columns:
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)

    @staticmethod
    def end(process, descriptors):
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait(DEADLINE)
        for descriptor in descriptors:
            os.close(descriptor)

    def order(self, *lines):
        os.write(self.orders, "".join(line + "\n" for line in lines).encode())

    def set_clock(self, seconds):
        (self.fake / "clock.new").write_text(f"{seconds}\n")
        (self.fake / "clock.new").rename(self.fake / "clock")

    def read(self):
        for descriptor in select.select(list(self.open), [], [], 0.05)[0]:
            try:
                data = os.read(descriptor, 65536)
            except OSError:  # how a terminal ends
                data = b""
            if data:
                self.text[self.open[descriptor]] += data.decode()
            else:
                del self.open[descriptor]
                os.close(descriptor)

    def wait_until(self, what, is_so):
        deadline = time.monotonic() + DEADLINE
        while not is_so():
            self.assertLess(time.monotonic(), deadline, f"{what} never came; {self.text}")
            self.read()

    def wait_for(self, text):
        """In the last row of a terminal, or anywhere in what came through the pipes."""
        self.wait_until(text, lambda: text in (self.rows()[-1] if self.columns else "".join(self.text.values())))

    def wait_for_rounds(self, clock):
        self.wait_until("a look at the clock",
                        lambda: (self.fake / "looks").read_text().split().count(str(clock)) >= 2)

    def rows(self):
        return rows_of(self.text["err"], self.columns)

    def exit_code(self):
        self.wait_until("the end of the output", lambda: not self.open)
        return self.process.wait(DEADLINE)

    def test_a_build_on_a_terminal_is_one_line_cut_to_its_width(self):
        self.start("build_preset", "release", "tapline-agent", columns=60)
        self.wait_for("building preset release")
        self.order("@step 1 200 Building a.o", "@step 2 200 Building b.o")
        self.wait_for("2 of 200 files")
        self.assertNotIn("left", self.text["err"])
        self.order(*(f"@step {n} 200 Building {n}.o" for n in range(3, 51)))
        self.set_clock(1100)
        self.wait_for("building preset release (1:40): 50 of 200 files, about 5 m")
        self.assertEqual([59], [len(row) for row in self.rows()])
        self.assertEqual([], os.listdir(self.fake / "tmp"), "the output's file has no name that could stay behind")
        self.order("@step 51 51 Linking", "exit 0")
        self.assertEqual(0, self.exit_code())
        self.assertEqual(["built 51 files in 100 s", ""], self.rows())

    def test_time_left_follows_the_last_minutes_and_not_what_ccache_gave_at_once(self):
        self.start("build_preset", "release", columns=100)
        self.wait_for("building")
        self.order(*(f"@step {n} 240 Building {n}.o" for n in range(1, 201)))
        self.wait_for("200 of 240")
        for minute in range(1, 4):
            self.set_clock(1000 + 60 * minute)
            self.order(*(f"@step {200 + 5 * minute - n} 240 Building x.o" for n in range(4, -1, -1)))
            self.wait_for(f"({minute}:00): {200 + 5 * minute} of 240")
        self.wait_for("215 of 240 files, about 5 min left")
        self.order("exit 0")
        self.assertEqual(0, self.exit_code())

    def test_a_log_gets_a_line_at_once_then_every_30_seconds_and_a_closing_one(self):
        for term, columns in (("xterm", None), ("dumb", 100)):
            with self.subTest(term=term):
                self.set_clock(1000)
                (self.fake / "looks").write_text("")
                self.start("build_preset", "release", columns=columns, term=term)
                self.wait_until("the first line", lambda: "building preset release" in self.text["err"])
                self.order("@step 1 4 Building a.o", "@step 2 4 Building b.o")
                self.set_clock(1029)
                self.wait_for_rounds(1029)
                self.set_clock(1030)
                self.wait_until("the second line", lambda: "2 of 4" in self.text["err"])
                self.order("@step 3 3 Linking", "exit 0")
                self.assertEqual(0, self.exit_code())
                self.assertEqual(["building preset release",
                                  "building preset release (0:30): 2 of 4 files, about 40 s left",
                                  "built 3 files in 30 s"], self.text["err"].replace("\r", "").split("\n")[:-1])

    def test_a_failed_build_shows_the_output_of_its_failed_step_alone(self):
        self.start("build_preset", "release")
        self.order("@step 1 9 Building a.o", "a warning", "@step 2 9 Building b.o",
                   "FAILED: common/CMakeFiles/tapline_common.dir/b.cpp.o ", "g++ b.cpp",
                   "b.cpp:3: error: no \\such $(thing)",
                   "@step 3 9 Building c.o", "stderr another warning",
                   "ninja: build stopped: subcommand failed.", "exit 7")
        self.assertEqual(7, self.exit_code())
        self.assertEqual(["building preset release",
                          "FAILED: common/CMakeFiles/tapline_common.dir/b.cpp.o ", "g++ b.cpp",
                          "b.cpp:3: error: no \\such $(thing)",
                          "building preset release failed at common/b.cpp; the messages stand above", ""],
                         self.text["err"].split("\n"))

    def test_a_build_that_fails_without_a_step_shows_why(self):
        self.start("build_preset", "release", "nonsense")
        self.order("stderr ninja: error: unknown target 'nonsense'", "exit 1")
        self.assertEqual(1, self.exit_code())
        self.assertIn("unknown target 'nonsense'\nbuilding preset release failed;", self.text["err"])

    def test_ctrl_c_ends_the_caller_and_leaves_a_clean_line(self):
        for command in (("build_preset", "release"), ("run_ctest", str(self.fake / "build"))):
            with self.subTest(command=command[0]):
                self.start(*command, columns=80)
                self.wait_for("ing")
                os.write(self.terminal, b"\x03")
                self.assertEqual(-signal.SIGINT, self.exit_code())
                self.assertEqual([""], self.rows())
                self.assertEqual([], os.listdir(self.fake / "tmp"))
                self.assertEqual(set(), set(os.listdir(self.fake / "build/Testing/Temporary")) - {"seconds"})

    SUMMARY = ["67% tests passed, 1 tests failed out of 3", "", "Label Time Summary:",
               "pg      =   0.02 sec*proc (3 tests)", "",
               "Total Test time (real) =   1.07 sec", "", "The following tests FAILED:", "\t  2 - pg.b c (Failed)"]

    def order_tests(self):
        self.order("Test project /somewhere", "      Start  1: pg.a", "      Start  2: pg.b c",
                   "1/4 Test  #1: pg.a .......................   Passed    0.01 sec", "figure 7 kills survived",
                   "2/4 Test  #2: pg.b c .....................***Failed    0.02 sec",
                   "  expected 1 % of \\n µl", "", "  got 2", "",
                   "      Start  3: pg.d", "3/4 Test  #3: pg.d .......................***Skipped   0.00 sec",
                   "      Start  4: pg.e")

    def test_run_ctest_tells_failures_figures_and_the_summary_word_for_word(self):
        self.start("run_ctest", str(self.fake / "build"), "--parallel", "2")
        self.order_tests()
        self.wait_for("not run: pg.d (skipped)\n")
        self.order("4/4 Test  #4: pg.e .......................   Passed    0.01 sec", "figure the last figure", "",
                   *self.SUMMARY, "stderr Errors while running CTest", "exit 8")
        self.assertEqual(8, self.exit_code())
        out = self.text["out"].split("\n")
        # A figure takes another way than CTest's lines, so only its place before the summary is certain.
        out.remove("7 kills survived")
        self.assertEqual(["failed: pg.b c (Failed 0.02 sec)", "  expected 1 % of \\n µl", "", "  got 2", "",
                          "not run: pg.d (skipped)", "the last figure", *self.SUMMARY, ""], out)
        self.assertEqual(["testing", "ran 4 tests in 0 s, 1 failed", "Errors while running CTest", ""],
                         self.text["err"].split("\n"))

    def test_what_tests_print_does_not_tear_the_line_on_a_terminal(self):
        self.start("run_ctest", str(self.fake / "build"), columns=70)
        self.wait_for("testing")
        self.order_tests()
        self.wait_for("testing: 3 of 4, 1 failed, now pg.e")
        self.assertEqual(sorted(["failed: pg.b c (Failed 0.02 sec)", "  expected 1 % of \\n µl", "", "  got 2", "",
                                 "not run: pg.d (skipped)", "7 kills survived",
                                 "testing: 3 of 4, 1 failed, now pg.e"]),
                         sorted(self.rows()))

    def test_time_left_of_tests_comes_from_their_last_run_and_not_from_the_costs_that_ctest_noted(self):
        (self.fake / "plan").write_text("  Test  #1: short\n  Test  #2: long one\n  Test  #3: new\n\nTotal Tests: 3\n")
        (self.fake / "build/Testing/Temporary/CTestCostData.txt").write_text("short 9 10\nlong one 9 10\n---\n")
        notes = self.fake / "build/Testing/Temporary/seconds"
        notes.write_text("7.00 long one\n20.00 short\n9000.00 not chosen\n400.50 long one\n")
        self.start("run_ctest", str(self.fake / "build"), columns=100)
        self.wait_for("testing: 0 of 3")
        self.order("      Start 1: short", "      Start 2: long one")
        self.wait_for("now short, long one")
        self.order("1/3 Test #1: short ......   Passed   21.00 sec")
        self.set_clock(1100)
        # 120 s of work are done in 100 s; 300 s of the long one and the average of 210 s remain.
        self.wait_for("testing (1:40): 1 of 3, about 8 min left, now long one")
        self.assertEqual(notes.read_text(), "400.50 long one\n9000.00 not chosen\n20.00 short\n21.00 short\n")

    def test_apt_tells_downloads_packages_and_who_holds_its_lock(self):
        self.start("with_progress", "apt", "installing packages", "apt-get", columns=100)
        for line, shown in (
                ("Waiting for cache lock: Could not get lock /var/lib/dpkg/lock. It is held by process 63 (apt)...",
                 "waiting for another installation to end, process 63 (apt)"),
                ("@stage lists", ""),
                ("dlstatus:1:0.0000:Retrieving file 1 of 3", "package lists, retrieving file 1 of 3"),
                ("@stage install", ""),
                ("dlstatus:9:55.2000:Retrieving file 9 of 60", "55% downloaded, retrieving file 9 of 60"),
                ("Reading...pmstatus:hello:43.3333:Configuring hello (amd64)", ": 43%, configuring hello (amd64)")):
            self.order(line)
            self.wait_for(shown)
        self.order("E: no room", "exit 100")
        self.assertEqual(100, self.exit_code())
        self.assertEqual("E: no room", self.rows()[-3])
        self.assertEqual("installing packages failed; apt-get's messages stand above", self.rows()[-2])

    def test_on_a_busy_machine_the_word_that_ends_it_may_come_in_two_parts(self):
        script = f""". '{ROOT}/tests/support/progress.sh'
            kind=ninja title='building preset x' mode=log
            exec 8</dev/null 9<> <(:)
            owner=$BASHPID
            progress_watch &
            printf en >&9; sleep 0.5; printf 'd 0\\n' >&9
            wait $!"""
        done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=DEADLINE, check=True)
        self.assertIn("nothing to build: preset x is up to date", done.stderr)

    def test_time_left_is_never_negative_or_absurd(self):
        for arguments, expected in (("9 5 5", ""), ("10 5 5", ", about 20 s left"), ("10 0 5", ""), ("10 5 0", ""),
                                    ("10 5 -3", ""), ("100 1 51", ""), ("100 1 50", ", about 84 min left"),
                                    ("10000 1 2", ", about 6 h left"), ("90000 1 2", ""),
                                    ("60 60 1 120", ", about 2 min left")):
            with self.subTest(arguments=arguments):
                script = f'. "{ROOT}/tests/support/progress.sh"; time_left {arguments}; printf %s "$left"'
                told = subprocess.run(["/bin/bash", "-euc", script], capture_output=True, text=True, timeout=DEADLINE,
                                      check=True)
                self.assertEqual(expected, told.stdout)


if __name__ == "__main__":
    unittest.main()
