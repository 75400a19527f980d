#include "agent/doctor/removed.hpp"

#include <fmt/format.h>

#include "common/shell.hpp"

namespace tapline::doctor {

std::optional<RemovedJournal> find_removed(const Look& look, const std::filesystem::path& journal) {
    for (const auto pid : look.holders_of_another(journal)) {
        const auto main = look.removed_file(pid, journal);
        if (!main || look.process(pid).find("tapline-agent") != std::string::npos) {
            continue;
        }
        const auto saved = journal.string() + ".saved";
        RemovedJournal found{pid, fmt::format("sudo cp -p {} {}", *main, in_shell_quotes(saved))};
        if (const auto wal = look.removed_file(pid, journal.string() + "-wal")) {
            found.save +=
                fmt::format(" && sudo cp -p {} {}", *wal, in_shell_quotes(saved + "-wal"));
        }
        return found;
    }
    return std::nullopt;
}

}  // namespace tapline::doctor
