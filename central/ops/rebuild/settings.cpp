#include "central/ops/rebuild/settings.hpp"

#include <algorithm>

#include "central/ops/setup/config_edit.hpp"
#include "common/strings.hpp"

namespace tapline::rebuild {

namespace {

std::string without_comment_lines(const std::string& text) {
    std::vector<std::string> lines = split_at(text, '\n');
    std::erase_if(lines, [](const std::string& line) { return trimmed(line).starts_with('#'); });
    return joined(lines, "\n");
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
    return setup::with_setting(text, key, value);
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
