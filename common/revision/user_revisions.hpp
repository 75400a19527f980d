// User revisions: the journal revisions that the tap's developer writes, in DIR/journal. Both
// programs validate the files here. Only the agent can check their SQL, because that needs SQLite.
#pragma once

#include <cstddef>
#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/revision/file.hpp"
#include "common/revision/lineage.hpp"

namespace tapline::revision {

/// The name of the lineage, and of its sub-directory in the migrations directory.
inline constexpr std::string_view user_lineage_name = "journal";
/// The built-in revision below the first user revision.
inline constexpr std::string_view user_base_revision = "j0001";

/// The limits let an agent hold the whole parsed chain in a few MiB.
inline constexpr std::size_t max_user_revisions = 200;
inline constexpr std::size_t max_user_file_bytes = 64U << 10U;
inline constexpr std::size_t max_user_total_bytes = 512U << 10U;

/// Whether the id is reserved for built-in journal revisions: j0001, j0002_x, gen8, empty.
[[nodiscard]] bool is_builtin_journal_id(std::string_view id) noexcept;

/// Parses one file. Use this instead of parse(): it reads `Revises: j0001` as no parent, so both
/// spellings have one digest. Throws the errors of parse(), and Error{usage} with the codes
/// revision_too_large, reserved_revision_id and not_a_chain.
[[nodiscard]] Revision parse_user_revision(const SourceFile& file);

/// The digest of a chain, from the previous chain's digest and digest() of its newest revision.
/// The empty chain's digest is "". Frozen, because agents and central compare the results.
[[nodiscard]] std::string chain_digest(std::string_view previous, std::string_view revision_digest);
/// The same for a whole chain, oldest revision first.
[[nodiscard]] std::string chain_digest(std::span<const std::string> revision_digests);

/// A validated chain. Both members are in the same order, oldest first.
struct UserRevisions {
    Lineage lineage;
    std::vector<SourceFile> files;
};

/// Throws the errors of parse_user_revision() and Lineage, and Error{usage} with the codes
/// multiple_heads and too_many_revisions.
[[nodiscard]] UserRevisions load_user_revisions(std::vector<SourceFile> files);

/// Reads and validates DIR/journal. The chain is empty if that sub-directory doesn't exist.
[[nodiscard]] UserRevisions read_user_revisions(const std::filesystem::path& migrations_directory);

/// Whether the path names DIR/journal itself instead of DIR.
[[nodiscard]] bool is_user_lineage_directory(const std::filesystem::path& directory);

/// How many revisions of the chain are applied at `target`: an id or its prefix, head, base or
/// j0001 (both 0), or +N or -N from `applied`. Throws not_found, ambiguous and too_many_steps.
[[nodiscard]] std::size_t resolve_user_target(
    std::span<const std::string> ids, std::size_t applied, std::string_view target
);

/// The chain's ids, oldest first.
[[nodiscard]] std::vector<std::string> ids_of(const UserRevisions& chain);

}  // namespace tapline::revision
