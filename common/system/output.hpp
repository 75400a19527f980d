// Finishes a program's standard output and reports write errors.
#pragma once

namespace tapline {

/// What main returns: a verb whose output was lost, on a full disk say, didn't succeed. Says so on
/// stderr.
[[nodiscard]] int exit_code_after_output(const char* program, int exit_code);

}  // namespace tapline
