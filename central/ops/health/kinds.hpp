// The kinds of problems that central finds. Their severities and remedies are in
// common/problem_catalog.hpp, and their translations in central/web/text/i18n.
#pragma once

#include <array>
#include <span>
#include <string_view>

namespace tapline::health {

struct Kind {
    std::string_view name;  ///< stable: it appears in JSON, in metrics and in the page's addresses
    std::string_view part;  ///< that must be read to find it; a key of State::unread
    std::string_view summary;      ///< {0} is a problem's subject, {1} its detail, {2} its length
    std::string_view code = name;  ///< in the catalogue
};

[[nodiscard]] std::span<const Kind> all_kinds() noexcept;

/// Returns nullptr for an unknown name.
[[nodiscard]] const Kind* find_kind(std::string_view name) noexcept;

/// The problems of a device, the gravest first. With the first five, its pours aren't charged.
inline constexpr std::array<std::string_view, 15> device_kinds{
    "fork",
    "pending",
    "stuck",
    "silent",
    "unheard",
    "finding",
    "idle",
    "shared_tap",
    "shared_identity",
    "room",
    "certificate",
    "clock",
    "old_root",
    "old_issuer",
    "old_address"};

}  // namespace tapline::health
