// Formats findings as text and as JSON.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/catalog/compare.hpp"

namespace tapline::catalog {

/// [{"object":…,"kind":"added"|"removed"|"changed","expected":…,"found":…}].
/// expected and found are objects of attributes, null where the object isn't there; an attribute
/// that is null is at its default on that side.
[[nodiscard]] nlohmann::ordered_json findings_json(const std::vector<Finding>& findings);

/// A line per object, indented lines per attribute that differs.
[[nodiscard]] std::string findings_text(const std::vector<Finding>& findings);

/// The same on one printable line, for gates and records.
[[nodiscard]] std::string finding_line(const Finding& finding);

}  // namespace tapline::catalog
