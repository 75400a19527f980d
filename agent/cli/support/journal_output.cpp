#include "agent/cli/support/journal_output.hpp"

#include <cstdio>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "common/counted.hpp"
#include "common/json_text.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

int report(bool as_json, const Error& error, const std::vector<journal::Difference>& differences) {
    if (as_json) {
        json body{{"kind", error.code()}, {"message", error.what()}, {"hint", error.hint()}};
        if (!differences.empty()) {
            body["differences"] = differences;
        }
        print_json({{"error", body}});
    } else {
        std::fflush(stdout);
        fmt::print(stderr, "{}", render_error("tapline-agent", error));
        print_differences(differences);
    }
    return exit_code(error.kind());
}

}  // namespace

void print_json(const json& value) {
    fmt::print("{}\n", json_text(value));
}

void print_differences(const std::vector<journal::Difference>& differences) {
    for (const auto& difference : differences) {
        print_safely(
            stderr,
            "  {} {}: expected {}, found {}\n",
            difference.object,
            difference.kind,
            difference.expected.value_or("nothing"),
            difference.found.value_or("nothing")
        );
    }
}

void print_extras(const std::vector<journal::Extra>& extras) {
    for (const auto& extra : extras) {
        print_safely(
            "  kept: {} {} ({}){}\n",
            extra.type,
            extra.name,
            extra.name.starts_with("_tapline_") ? "tapline's own"
                                                : "added by hand or by your revision",
            extra.works ? "" : ", already broken before this migration"
        );
    }
}

void print_locks(std::int64_t steps, std::chrono::milliseconds longest_lock) {
    if (steps == 0) {
        print_safely("  in one transaction");
    } else {
        print_safely("  in {}", counted(steps, "step"));
    }
    print_safely("; the tap's program was kept waiting {} ms at most\n", longest_lock.count());
}

std::function<void(std::string_view)> progress_printer(bool as_json) {
    if (as_json || ::isatty(STDERR_FILENO) == 0) {
        return {};
    }
    return [](std::string_view stage) { print_safely(stderr, "  … {}\n", stage); };
}

int report_usage(bool as_json, const std::string& what) {
    return report(as_json, {ErrorKind::usage, "usage", what, "Run the command with --help."}, {});
}

int run_verb(bool as_json, const std::function<int()>& verb) {
    try {
        return verb();
    } catch (const journal::FileError& error) {
        return report(as_json, error, error.differences());
    } catch (const Error& error) {
        return report(as_json, error, {});
    } catch (const std::filesystem::filesystem_error& failure) {
        return report(as_json, journal::disk_error(failure), {});
    }
}

}  // namespace tapline::cli
