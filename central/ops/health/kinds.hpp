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

/// The problems of a device, the gravest first. With the first six, its pours aren't charged.
inline constexpr std::array<std::string_view, 17> device_kinds{
    "fork",
    "pending",
    "stuck",
    "silent",
    "unheard",
    "replaced_card",
    "finding",
    "report_overdue",
    "idle",
    "shared_tap",
    "shared_identity",
    "room",
    "certificate",
    "clock",
    "old_root",
    "old_issuer",
    "old_address"};

/// At their worst, these keep guests from pouring or pours from being charged.
inline constexpr std::array<std::string_view, 12> opening_kinds{
    "no_rules",
    "database_read_only",
    "synchronous_standby",
    "open_transaction",
    "server_disk",
    "server_certificate",
    "ca_certificate",
    "table_locked",
    "backend",
    "authorisation",
    "finding",
    "room"};

}  // namespace tapline::health
