// Where changes and rollbacks put warnings and findings, also when their progress isn't shown.
#pragma once

#include <string_view>

#include "common/reporter.hpp"

namespace tapline::change {

/// Like the log, the reporter belongs to the process, because destructors and background threads
/// report too. It must outlive its use. With nullptr, the default, each line is logged as a
/// warning.
void set_reporter(const Reporter* reporter);

/// Takes whole lines with their line ends, from any thread.
void report_lines(std::string_view lines);

}  // namespace tapline::change
