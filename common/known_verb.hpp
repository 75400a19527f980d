// Reports a mistyped command and lists the valid ones.
#pragma once

namespace CLI {
class App;
}

namespace tapline {

/// CLI11 says of a mistyped verb only that one is required. Looks at verbs of verbs, too. Throws
/// Error{usage, "usage"}.
void check_verbs(const CLI::App& app, int argc, char** argv);

}  // namespace tapline
