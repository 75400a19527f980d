// A message from the server that isn't an error.
#pragma once

#include <functional>
#include <string_view>

namespace tapline::pg {

/// The texts are valid only while the handler runs.
struct Notice {
    std::string_view severity;  ///< WARNING, NOTICE, INFO, LOG or DEBUG; never translated
    std::string_view message;
    std::string_view detail;
    std::string_view hint;
};

/// Runs inside libpq while a statement runs, so it must neither throw nor use the session.
using NoticeHandler = std::function<void(const Notice&)>;

}  // namespace tapline::pg
