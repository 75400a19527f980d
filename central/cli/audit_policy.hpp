// Which commands get an entry in the audit log, and why the others don't. Pure.
#pragma once

#include <span>
#include <string_view>

namespace tapline::cli {

/// CommandAudit writes its entry.
struct AuditedCommand {
    std::string_view path;  ///< without the program's name
    /// The options and arguments that the entry repeats, with spaces between them. None may hold a
    /// secret, a guest or a card.
    std::string_view recorded{};
    std::string_view only_with{};  ///< without this option or argument, the command only reads
};

struct ExemptCommands {
    std::string_view reason;
    std::string_view paths;  ///< with commas between them
};

/// Each command that runs must be in exactly one of these two lists. A unit test checks that.
[[nodiscard]] std::span<const AuditedCommand> audited_commands();
[[nodiscard]] std::span<const ExemptCommands> exempt_commands();

}  // namespace tapline::cli
