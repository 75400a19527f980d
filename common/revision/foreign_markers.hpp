// The comments with which dbmate and goose keep both directions of a migration in one file. To a
// database they are only comments, so such a file would undo itself if it ran whole.
#pragma once

#include <optional>
#include <string>

#include "common/revision/file.hpp"

namespace tapline::revision {

/// The same SQL with tapline's markers in place of theirs; nullopt if it has no up marker.
/// Throws revision_syntax for goose's ENVSUB, because tapline replaces no variables.
[[nodiscard]] std::optional<std::string> with_own_markers(const SourceFile& file, Dialect dialect);

/// The SQL without what follows a down marker. The other lines keep their numbers.
[[nodiscard]] std::string without_down_parts(std::string_view sql, Dialect dialect);

/// Throws revision_syntax if a section of this revision file has SQL that such a marker gives to
/// the other direction. It isn't part of parse, because text that a database has stored must stay
/// readable.
void refuse_mixed_directions(const SourceFile& file);

}  // namespace tapline::revision
