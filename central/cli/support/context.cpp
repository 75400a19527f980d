#include "central/cli/support/context.hpp"

#include <fmt/format.h>

#include "central/cli/support/credentials.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/idle_connections.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

const Settings& Context::settings() const {
    if (!kept_settings) {
        kept_settings = config_path.empty() ? read_settings(default_config_path, false)
                                            : read_settings(config_path, true);
        const page::Settings& page = kept_settings->page;
        local_style() = {
            page.zone, page.currency, page.units, local_style().only_records, zone_offset};
    }
    return *kept_settings;
}

std::string Context::config_file() const {
    return config_path.empty() ? default_config_path : config_path;
}

alerts::Settings Context::alert_settings() const {
    std::vector<Error> mistakes;
    ConfigFile file = ConfigFile::read_around(config_file(), false, mistakes);
    alerts::Settings read = alerts::read_settings(file, webhook::read_receivers(file, "change"));
    // A URL without https:// would send its secret in the clear.
    std::erase_if(read.receivers, [](const webhook::Receiver& receiver) {
        try {
            webhook::check_receivers({receiver}, "alerts");
            return false;
        } catch (const Error&) {
            return true;
        }
    });
    read.state_directory = environment("STATE_DIRECTORY").value_or("");
    return read;
}

std::optional<pg::DatabaseUrl> Context::find_database(const Settings& settings) const {
    if (!database_url_flag.empty()) {
        return pg::database_url_from_flag(database_url_flag);
    }
    std::optional<pg::DatabaseUrl> url = pg::database_url_from(environment);
    if (!url) {
        url = credential_database(environment);
    }
    if (!url && !settings.database_url.empty()) {
        url =
            pg::parse_database_url(settings.database_url, "database_url in the configuration file");
    }
    return url;
}

std::filesystem::path Context::beside_config(const std::string& name) const {
    return std::filesystem::path(config_file()).replace_filename(name);
}

std::string Context::tls_directory() const {
    if (const std::string configured = settings().tls.directory; !configured.empty()) {
        return configured;
    }
    std::error_code missing;
    const std::filesystem::path beside = beside_config("tls");
    return exists(beside, missing) ? beside.string() : default_tls_directory;
}

std::optional<pg::DatabaseUrl> Context::stored_database() const {
    const std::string file = beside_config("database_url");
    const auto url = try_read_file(file);
    if (!url && errno != ENOENT && errno != ENOTDIR) {
        throw Error(
            ErrorKind::usage,
            "no_database",
            fmt::format("the database is named in {}, which you can't read", file),
            "run this command with sudo, or set DATABASE_URL"
        );
    }
    return url && !trimmed(*url).empty() ? std::optional(pg::parse_database_url(*url, file))
                                         : std::nullopt;
}

pg::DatabaseUrl Context::database() const {
    std::optional<pg::DatabaseUrl> url = find_database(settings());
    if (!url) {
        url = stored_database();
    }
    if (!url) {
        throw Error(
            ErrorKind::usage,
            "no_database",
            "no database is named",
            "set DATABASE_URL=postgresql://user:password@host:5432/database, or store it with "
            "`sudo tapline-central setup`. The URL of the private database of `serve "
            "--embedded DIR` is in DIR/database_url"
        );
    }
    return std::move(*url);
}

pg::ConnectOptions Context::connect_options() const {
    pg::ConnectOptions options;
    options.url = database().url;
    options.application_name = program_name;
    options.unlimited = true;
    options.idle = idle_connections;
    options.admit = is_gated ? access::require_current_schema : nullptr;
    return pg::excluding(options, settings().exclude);
}

void Context::reuse_connections() const {
    if (!idle_connections) {
        idle_connections = std::make_shared<pg::IdleConnections>();
    }
}

pg::ConnectOptions server_or_private(
    const Context& context, std::optional<pg::PrivateServer>& server
) {
    pg::ConnectOptions connect;
    connect.application_name = program_name;
    if (const auto database = context.find_database(context.settings())) {
        connect.url = database->url;
    } else {
        connect.url = server.emplace().url();
    }
    return pg::excluding(connect, context.settings().exclude);
}

}  // namespace tapline::cli
