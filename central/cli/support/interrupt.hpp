// Handles Ctrl-C, SIGTERM and a closed terminal for verbs that work in steps. The first signal
// requests a stop, and the second exits immediately.
#pragma once

#include <atomic>

namespace tapline::cli {

/// Installs the handlers at the first call. True once one of the signals came.
[[nodiscard]] const std::atomic<bool>& stop_requested();

}  // namespace tapline::cli
