#include "agent/doctor/journal_mode.hpp"

#include <algorithm>
#include <array>
#include <map>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/doctor/journal_status.hpp"
#include "agent/doctor/looks.hpp"
#include "common/log.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::doctor {

namespace {

constexpr int max_source_entries = 500;  ///< of one directory
constexpr std::size_t max_source_bytes = std::size_t{256} * 1024;
constexpr std::array<std::string_view, 5> other_journal_modes{
    "delete", "truncate", "persist", "memory", "off"};

bool sets_other_mode(std::string_view line) {
    constexpr std::string_view name = "journal_mode";
    line = line.substr(0, line.find('#'));
    const auto at = line.find(name, line.find("pragma"));
    if (at == std::string_view::npos) {
        return false;
    }
    const auto value = trimmed(line.substr(at + name.size()), " \t=('\"\\");
    return std::ranges::any_of(other_journal_modes, [value](std::string_view mode) {
        return value.starts_with(mode);
    });
}

/// Returns the Unix time at which a process started, or 0 if that is unknown.
std::int64_t process_start_s(const Look& look, std::int64_t pid) {
    constexpr std::size_t start_field = 20;  // counted from the command's ')', see proc_pid_stat(5)
    const auto text = look.text(fmt::format("/proc/{}/stat", pid)).value_or("");
    const auto fields = split_at(std::string_view(text).substr(text.rfind(')') + 1), ' ');
    const auto uptime_s = look.number("/proc/uptime");
    if (fields.size() <= start_field || !uptime_s) {
        return 0;
    }
    const auto now_s = system_clock().now_utc().time_since_epoch().count() / 1'000;
    const auto ticks = parse_integer(fields[start_field]).value_or(0);
    // The uptime was rounded down, and a pour right after the start must count.
    return now_s - (*uptime_s + 1) + ticks / ::sysconf(_SC_CLK_TCK);
}

/// A pour proves a source file harmless only if the running program had loaded that version.
std::optional<Check> check_sources(
    const std::filesystem::path& directory, std::int64_t started_s, std::int64_t poured_s
) {
    std::error_code error;
    std::filesystem::directory_iterator entry(directory, error);
    for (int seen = 0; entry != end(entry) && seen < max_source_entries;
         ++seen, entry.increment(error)) {
        const auto& path = entry->path();

        struct stat file {};

        if (path.extension() != ".py" || ::stat(path.c_str(), &file) != 0 ||
            !S_ISREG(file.st_mode) ||
            poured_s >= std::max<std::int64_t>(started_s, file.st_mtime)) {
            continue;
        }
        const auto source = read_file_head(path, max_source_bytes).value_or("");
        if (const auto line = find_journal_mode_line(source)) {
            return fail_if(
                true,
                "journal_mode",
                fmt::format(
                    "line {} of {} sets PRAGMA journal_mode, which fails with \"database is "
                    "locked\" while the agent runs; the tap hasn't poured since",
                    *line,
                    printable(path.string())
                )
            );
        }
    }
    return std::nullopt;
}

}  // namespace

std::optional<int> find_journal_mode_line(std::string_view source) {
    const std::string text = lower_case(source);
    if (text.find("into pours") == std::string::npos) {
        return std::nullopt;
    }
    int number = 0;
    for (const auto& line : split_at(text, '\n')) {
        ++number;
        if (sets_other_mode(line)) {
            return number;
        }
    }
    return std::nullopt;
}

std::optional<Check> check_journal_mode(const Look& look, const JournalStatus& status) {
    if (!status.running || !status.facts) {
        return std::nullopt;
    }
    const auto& facts = *status.facts;
    const Seq poured = std::max(facts.last_tap_seq, facts.identity.pruned_through);
    const Seq marked = facts.left_wal_at.value_or(-1);
    if (status.running->left_wal_mode || (poured <= marked && marked <= facts.max_seq)) {
        return fail_if(true, "journal_mode", std::string(sync::left_wal_text));
    }
    // The journal usually lies beside the source, which also finds a program that keeps crashing.
    std::error_code error;
    const auto file = std::filesystem::weakly_canonical(status.file, error);
    std::map<std::filesystem::path, std::int64_t> directories{{file.parent_path(), 0}};
    for (const auto& program : find_tap_programs(look, file)) {
        auto& started_s = directories[program.directory];
        if (started_s == 0 && program.python) {
            started_s = process_start_s(look, program.pid);
        }
    }
    for (const auto& [directory, started_s] : directories) {
        if (auto found = check_sources(directory, started_s, facts.last_tap_pour_us / 1'000'000)) {
            return found;
        }
    }
    return std::nullopt;
}

}  // namespace tapline::doctor
