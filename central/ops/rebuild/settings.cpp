#include "central/ops/rebuild/settings.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/setup/config_edit.hpp"
#include "common/strings.hpp"

namespace tapline::rebuild {

namespace {

std::string without_comment_lines(const std::string& text) {
    std::vector<std::string> lines = split_at(text, '\n');
    std::erase_if(lines, [](const std::string& line) { return trimmed(line).starts_with('#'); });
    return joined(lines, "\n");
}

bool is_valid_without(const std::string& text, const std::string& key) {
    try {
        return !ConfigFile::parse(text, "central.toml").has(key);
    } catch (const Error&) {
        return false;
    }
}

/// Several tables have a `dir`, so the parser decides which line is the right one.
std::string without_setting(const std::string& text, const std::string& key) {
    const std::string name = split_at(key, '.').back();
    const std::vector<std::string> lines = split_at(text, '\n');
    for (auto line = lines.begin(); line != lines.end(); ++line) {
        const std::string left = line->substr(0, line->find('='));
        if (!trimmed(left, " \t\"'").ends_with(name)) {
            continue;
        }
        std::vector<std::string> others(lines.begin(), line);
        others.insert(others.end(), std::next(line), lines.end());
        if (std::string rest = joined(others, "\n"); is_valid_without(rest, key)) {
            return rest;
        }
    }
    throw Error(
        ErrorKind::usage,
        "config",
        fmt::format("{} in the backup's central.toml can't be changed for this machine", key),
        "write a central.toml yourself; the backup's is then put beside it"
    );
}

bool is_socket(const pg::Host& host) {
    return host.name.empty() || host.name.starts_with('/');
}

}  // namespace

bool has_settings(const std::string& text) {
    const std::string rest = without_comment_lines(text);
    return !trimmed(rest).empty();
}

std::string replace_setting(
    const std::string& text, const std::string& key, const std::optional<std::string>& value
) {
    const auto present = ConfigFile::parse(text, "central.toml").text(key);
    if (present == value) {
        return text;
    }
    const std::string rest = present ? without_setting(text, key) : text;
    return value ? setup::with_setting(rest, key, setup::toml_string(*value)) : rest;
}

std::string moved_url(
    const pg::DatabaseUrl& stored, const pg::DatabaseUrl& server, const std::string& database
) {
    std::vector<pg::Host> hosts = server.hosts;
    // An administrator comes by the socket, where PostgreSQL usually takes no passwords.
    const bool stays_on_tcp = is_socket(hosts.front()) && !is_socket(stored.hosts.front());
    if (stays_on_tcp) {
        const std::string& old = stored.hosts.front().name;
        hosts = {{old == "127.0.0.1" || old == "::1" ? old : "localhost", hosts.front().port}};
    }
    // A role that was made by hand may have a new password.
    const bool is_same_login = !stays_on_tcp && stored.user == server.user &&
                               (stored.password.empty() || !server.password.empty());
    const pg::DatabaseUrl& login = is_same_login ? server : stored;
    std::string url =
        login.database == database ? login.url : pg::with_database(login.url, database);
    if (login.hosts == hosts) {
        return url;
    }
    std::vector<std::string> names;
    std::vector<std::string> ports;
    for (const pg::Host& host : hosts) {
        names.push_back(host.name);
        ports.push_back(host.port);
    }
    return pg::with_host(url, joined(names, ","), joined(ports, ",")) +
           (hosts.size() > 1 ? " target_session_attrs=read-write" : "");
}

}  // namespace tapline::rebuild
