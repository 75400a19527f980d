#include "agent/doctor/tap_program.hpp"

#include <algorithm>
#include <array>
#include <sstream>
#include <string_view>

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/own_table/location.hpp"
#include "common/log.hpp"
#include "common/net/url.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace fs = std::filesystem;

namespace tapline::doctor {

namespace {

constexpr const char* interval_name = "SYNC_INTERVAL_SECONDS";
constexpr const char* server_name = "SERVER_URL";
constexpr const char* file_name_name = "DEVICE_ENV_PATH";
constexpr const char* phase_file_name = "DISPLAY_RUNTIME_PATH";
constexpr std::array<std::string_view, 5> wanted{
    interval_name, server_name, file_name_name, phase_file_name, "TAP_ID"};
constexpr std::array<std::string_view, 4> shells{
    "sqlite3", "sqlitebrowser", "litecli", "sqlitestudio"};
constexpr std::size_t max_programs = 8;
constexpr std::size_t max_value_bytes = 512;
constexpr std::int64_t longest_interval_s = 10'000'000'000;

std::string_view unquoted(std::string_view value) {
    const bool quoted = value.size() >= 2 && (value.front() == '"' || value.front() == '\'') &&
                        value.back() == value.front();
    return quoted ? value.substr(1, value.size() - 2) : value;
}

void take(Variables& variables, std::string_view name, std::string_view value) {
    if (std::ranges::contains(wanted, name)) {
        variables[std::string(name)] = std::string(value.substr(0, max_value_bytes));
    }
}

std::optional<Variable> one_of(
    const std::string& name,
    const Variables& process,
    const std::optional<Variables>& file,
    const std::string& file_name
) {
    if (const auto found = process.find(name); found != process.end()) {
        return Variable{std::string(unquoted(found->second)), "its environment"};
    }
    if (!file) {
        return std::nullopt;
    }
    const auto found = file->find(name);
    return found == file->end() ? std::nullopt : std::optional(Variable{found->second, file_name});
}

/// tapline-tap-sim stands for a tap's program.
bool is_ours(const std::string& program) {
    return program.starts_with("tapline-") && program != "tapline-tap-sim";
}

/// argv[0] without its directory.
std::string program_name(const Look& look, std::int64_t pid) {
    const auto command = look.text(fmt::format("/proc/{}/cmdline", pid)).value_or("");
    return fs::path(command.substr(0, command.find('\0'))).filename().string();
}

bool has_argument(
    const Look& look, std::int64_t pid, const fs::path& directory, const fs::path& file
) {
    std::istringstream words(look.text(fmt::format("/proc/{}/cmdline", pid)).value_or(""));
    for (std::string word; std::getline(words, word, '\0');) {
        if (std::error_code missing; fs::equivalent(directory / word, file, missing)) {
            return true;
        }
    }
    return false;
}

/// The last part of its control group that is a service (systemd's naming, cgroups(7)).
std::string unit_of(const Look& look, std::int64_t pid) {
    std::istringstream lines(look.text(fmt::format("/proc/{}/cgroup", pid)).value_or(""));
    for (std::string line; std::getline(lines, line);) {
        std::string unit;
        for (const auto& part : split_at(line, '/')) {
            unit = part.ends_with(".service") ? part : unit;
        }
        if (!unit.empty()) {
            return printable(unit, 100);
        }
    }
    return {};
}

/// A container's processes are visible too, and it may run a tap's service of its own. Returns
/// false if the process's root can't be read.
bool lacks_file(const Look& look, std::int64_t pid, const fs::path& file) {
    const fs::path root = look.at(fmt::format("/proc/{}/root", pid));
    std::error_code error;
    return file.is_absolute() && fs::is_directory(root, error) &&
           fs::status(root / file.relative_path(), error).type() == fs::file_type::not_found;
}

std::string user_of(const Look& look, std::int64_t pid) {
    struct stat process {};

    if (::stat(look.at(fmt::format("/proc/{}", pid)).c_str(), &process) != 0) {
        return "?";
    }
    const auto* entry =
        ::getpwuid(process.st_uid);  // NOLINT(concurrency-mt-unsafe): checks run in one thread
    return entry == nullptr ? fmt::format("{}", process.st_uid) : std::string(entry->pw_name);
}

SyncSettings sync_settings_of(const Look& look, std::int64_t pid, const fs::path& directory) {
    const auto process =
        variables_of_process(look.text(fmt::format("/proc/{}/environ", pid)).value_or(""));
    const auto named = process.find(file_name_name);
    const auto file = named == process.end() ? std::string(usual_device_env)
                                             : (directory / named->second).string();
    const auto text = look.text(file);
    return combine(
        process, text ? std::optional(variables_of_file(*text)) : std::nullopt, printable(file, 200)
    );
}

}  // namespace

Variables variables_of_process(const std::string& environ) {
    Variables variables;
    for (const auto& word : split_at(environ, '\0')) {
        const auto equals = word.find('=');
        if (equals != std::string::npos) {
            take(variables, word.substr(0, equals), std::string_view(word).substr(equals + 1));
        }
    }
    return variables;
}

Variables variables_of_file(const std::string& text) {
    Variables variables;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        auto rest = trimmed(line);
        if (take_prefix(rest, "export ")) {
            rest = trimmed(rest);
        }
        const auto equals = rest.find('=');
        if (equals != std::string_view::npos && !rest.starts_with('#')) {
            take(
                variables,
                trimmed(rest.substr(0, equals)),
                unquoted(trimmed(rest.substr(equals + 1)))
            );
        }
    }
    return variables;
}

SyncSettings combine(
    const Variables& process, const std::optional<Variables>& file, const std::string& file_name
) {
    SyncSettings settings;
    settings.file = file_name;
    settings.file_read = file.has_value();
    settings.interval = one_of(interval_name, process, file, file_name);
    settings.server = one_of(server_name, process, file, file_name);
    if (settings.server) {
        settings.server->value = shown_url(settings.server->value);
    }
    if (const auto phase_file = one_of(phase_file_name, process, file, file_name)) {
        settings.phase_file = phase_file->value;
    }
    return settings;
}

std::optional<std::chrono::seconds> interval_of(const SyncSettings& settings) {
    if (!settings.interval) {
        return std::nullopt;
    }
    const auto text = trimmed(settings.interval->value, " \t\r\v\f");
    const auto seconds = parse_integer(text).value_or(0);
    if (seconds <= 0 || seconds > longest_interval_s) {
        return std::nullopt;
    }
    return std::chrono::seconds(seconds);
}

std::optional<ServerAddress> server_address(const std::string& url) {
    const bool tls = url.starts_with("https://");
    if (!tls && !url.starts_with("http://")) {
        return std::nullopt;
    }
    const UrlParts parts = split_url(url);
    ServerAddress address{parts.host, parts.port.value_or(tls ? "443" : "80")};
    const bool lacks_brackets =
        parts.host.contains(':') && !parts.server.starts_with('[' + parts.host + ']');
    const bool digits = !address.port.empty() && address.port.size() <= 5 &&
                        address.port.find_first_not_of("0123456789") == std::string::npos;
    if (address.host.empty() || lacks_brackets || !digits) {
        return std::nullopt;
    }
    return address;
}

std::string shown_url(const std::string& url) {
    const auto address = server_address(url);
    if (!address) {
        return "(unreadable)";
    }
    const bool v6 = address->host.find(':') != std::string::npos;
    return fmt::format(
        "{}://{}{}{}:{}",
        url.substr(0, url.find(':')),
        v6 ? "[" : "",
        printable(address->host, 100),
        v6 ? "]" : "",
        address->port
    );
}

std::vector<TapProgram> find_tap_programs(const Look& look, const fs::path& named) {
    const fs::path journal = own_table::program_file_of(named);

    struct stat file {};

    const bool there = ::stat(journal.c_str(), &file) == 0;
    std::vector<TapProgram> found;
    for (const auto pid : look.processes()) {
        const auto program = program_name(look, pid);
        if (program.empty() || is_ours(program) || pid == ::getpid()) {
            continue;
        }
        std::error_code unreadable;
        const auto directory =
            fs::read_symlink(look.at(fmt::format("/proc/{}/cwd", pid)), unreadable);
        TapProgram one;
        one.pid = pid;
        one.unit = unit_of(look, pid);
        one.shell = std::ranges::contains(shells, program);
        one.opened = there && look.has_open(pid, file);
        one.directory = directory;
        one.python = program.starts_with("python");
        const bool python_there = one.python && directory == journal.parent_path();
        // Like the real program, it has the journal open only while it pours.
        const bool simulates =
            program == "tapline-tap-sim" && has_argument(look, pid, directory, journal);
        const bool is_service = one.unit == tap_unit && !(there && lacks_file(look, pid, journal));
        if (!one.opened && !is_service && !python_there && !simulates) {
            continue;
        }
        one.name = look.process(pid);
        one.user = user_of(look, pid);
        one.settings = sync_settings_of(look, pid, directory);
        found.push_back(std::move(one));
        if (found.size() == max_programs) {
            break;
        }
    }
    return found;
}

bool runs_endpoint_for(const Look& look, const fs::path& journal) {
    return std::ranges::any_of(look.processes(), [&](std::int64_t pid) {
        const auto words =
            split_at(look.text(fmt::format("/proc/{}/cmdline", pid)).value_or(""), '\0');
        return words.size() > 1 && fs::path(words[0]).filename() == "tapline-agent" &&
               words[1] == "endpoint" &&
               has_argument(look, pid, look.at(fmt::format("/proc/{}/cwd", pid)), journal);
    });
}

std::vector<std::string> find_tap_journals(const Look& look) {
    std::vector<std::string> journals;
    for (const auto pid : look.processes()) {
        if (!program_name(look, pid).starts_with("python") && unit_of(look, pid) != tap_unit) {
            continue;
        }
        std::error_code error;
        const auto file =
            fs::read_symlink(look.at(fmt::format("/proc/{}/cwd", pid)), error) / "local_journal.db";
        if (!error && fs::is_regular_file(file, error) &&
            !std::ranges::contains(journals, file.string())) {
            journals.push_back(file.string());
        }
    }
    return journals;
}

std::string describe(const TapProgram& program) {
    return fmt::format(
        "{}, {}, user {}",
        program.name,
        program.unit.empty() ? "started by hand" : program.unit,
        program.user
    );
}

std::string describe(const SyncSettings& settings) {
    const auto told = [](const char* name, const std::optional<Variable>& variable) {
        return variable ? fmt::format(
                              "{} {} ({})", name, printable(variable->value, 100), variable->from
                          )
                        : fmt::format("{} isn't set", name);
    };
    return fmt::format(
        "{}; {}{}",
        told(interval_name, settings.interval),
        told(server_name, settings.server),
        settings.file_read ? "" : fmt::format("; there is no {}", settings.file)
    );
}

}  // namespace tapline::doctor
