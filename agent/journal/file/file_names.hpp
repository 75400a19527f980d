// The names of the files that lie beside a journal.
#pragma once

#include <filesystem>

namespace tapline::journal {

/// The ledger of a program's own table (source_ledger.hpp).
[[nodiscard]] inline std::filesystem::path ledger_path(const std::filesystem::path& real_journal) {
    return real_journal.string() + ".tapline.source";
}

}  // namespace tapline::journal
