// Builds a new journal from the recovered data.
#pragma once

#include <filesystem>
#include <string>

#include "agent/salvage/found.hpp"
#include "agent/salvage/judge.hpp"
#include "agent/salvage/layout.hpp"

namespace tapline::salvage {

/// What writing needs besides the verdict; the pages are read again for each row.
struct Source {
    Pages& pages;
    const PourLayout& layout;
    const Found& found;
    const Verdict& verdict;
    std::string revision;  ///< of the new file: what the old one was at
    std::string report;    ///< JSON: central's operator reads it
};

/// The revision that the damaged file was at: by its log, else the first journal revision.
/// Throws refused/"newer_revision" when this program doesn't know it.
[[nodiscard]] std::string revision_of(const Found& found);

/// A file of its own at that revision, with page_size of the old one. Everything of it is on the
/// disk's cache only: it is a scratch file until it is copied over the journal. Throws storage*.
void write_journal(const std::filesystem::path& file, const Source& source);

/// Pours that SQLite reads in `seen` and the new journal hasn't got, behind all others: what was
/// poured after a frame broke stands before the older frames behind it, which the pages are read
/// by. `seen` stays as it is, and is read as far as it can be. Tells how many. Throws storage*.
[[nodiscard]] std::int64_t add_pours_seen(
    const std::filesystem::path& file, const std::filesystem::path& seen
);

/// Pours of a journal that write_journal made, which central may not have and the tap's own one
/// hasn't got, go behind all others there: in one transaction, beside the tap. Throws storage*.
[[nodiscard]] std::int64_t add_pours_left(
    const std::filesystem::path& journal, const std::filesystem::path& found
);

}  // namespace tapline::salvage
