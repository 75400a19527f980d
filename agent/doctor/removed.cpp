#include "agent/doctor/removed.hpp"

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

std::optional<RemovedJournal> find_removed(const Look& look, const std::filesystem::path& journal) {
    for (const auto pid : look.holders_of_another(journal)) {
        const auto main = look.removed_file(pid, journal);
        if (!main || look.process(pid).find("tapline-agent") != std::string::npos) {
            continue;
        }
        const auto saved = journal.string() + ".saved";
        // An earlier copy may hold pours that are nowhere else.
        RemovedJournal found{
            pid,
            fmt::format("sudo test ! -e {1} && sudo cp -p {0} {1}", *main, in_shell_quotes(saved))};
        // The newest pours are in the -wal, whether or not it was removed too.
        const auto beside = journal::JournalPaths(journal).wal();
        const auto removed_wal = look.removed_file(pid, beside);
        std::error_code unreadable;
        if (removed_wal || std::filesystem::exists(beside, unreadable)) {
            found.save += fmt::format(
                " && sudo cp -p {} {}",
                removed_wal.value_or(in_shell_quotes(beside)),
                in_shell_quotes(journal::JournalPaths(saved).wal())
            );
        }
        found.save += " || echo NOT saved: move any earlier .saved files away";
        return found;
    }
    return std::nullopt;
}

std::string swapped_advice(const std::optional<RemovedJournal>& removed) {
    return "Don't restart that program yet. First save its pours, then stop the program and run "
           "`status` again. To save the pours, " +
           (removed ? "run this while nobody pours: " + removed->save
                    : "copy the old file and its -wal from /proc/PID/fd.");
}

}  // namespace tapline::doctor
