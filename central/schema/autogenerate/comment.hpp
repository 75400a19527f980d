// SQL and words as comments of a draft.
#pragma once

#include <string>

namespace tapline::draft {

/// One line, and no directive whatever the object is called.
[[nodiscard]] std::string plain(std::string text);
/// Comment lines of at most 96 columns.
[[nodiscard]] std::string wrapped(const std::string& text);
/// Each line behind `-- | `.
[[nodiscard]] std::string commented(const std::string& sql);
/// `-- DECIDE: …` and the SQL behind `-- | `.
[[nodiscard]] std::string proposal(
    const std::string& object, const std::string& decide, const std::string& sql
);

}  // namespace tapline::draft
