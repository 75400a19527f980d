#include "central/cli/web/page_options.hpp"

#include "central/cli/support/credentials.hpp"
#include "central/service/service.hpp"
#include "central/web/data/people.hpp"
#include "central/web/text/base_path.hpp"
#include "common/system/files.hpp"

namespace tapline::cli {

namespace {

/// A relative name is one of systemd's credentials, where there are any.
std::string page_file(const Context& context, const std::string& name) {
    if (name.empty()) {
        return {};
    }
    const auto path =
        std::filesystem::path(context.environment("CREDENTIALS_DIRECTORY").value_or("")) / name;
    std::string text = read_file_if_exists(path).value_or("");
    if (text.empty()) {
        throw Error(
            ErrorKind::usage,
            "tls_files",
            path.string() + " is missing or empty",
            "correct cert, key or proxy_ca under [page]"
        );
    }
    return text;
}

void check_page_settings(const page::Settings& settings) {
    const auto require = [](bool holds, const char* what) {
        if (!holds) {
            throw Error(
                ErrorKind::usage,
                "config",
                std::string("under [page], ") + what,
                "correct the configuration file; docs/page.md has examples"
            );
        }
    };
    require(
        settings.certificate.empty() == settings.key.empty(), "cert and key must be set together"
    );
    require(
        settings.proxy_ca.empty() == settings.proxy_name.empty(),
        "proxy_ca and proxy_name must be set together"
    );
    require(settings.proxy_ca.empty() || !settings.key.empty(), "proxy_ca needs cert and key");
    require(
        settings.url.empty() || page::is_public_url(settings.url),
        "url must be like https://taps.example or https://bar.example/taps: the host in lower case "
        "and without :443, and only letters, digits and - _ . ~ in the path"
    );
}

/// nullopt: there is no page.
std::optional<ListenAddress> page_address(const Settings& all, const std::string& flag) {
    const std::string& listen = flag.empty() ? all.page.listen : flag;
    if (listen.empty()) {
        return std::nullopt;
    }
    check_page_settings(all.page);
    const std::string where = flag.empty() ? "listen under [page]" : "--page";
    const ListenAddress address = parse_listen(listen, true, where);
    if (!is_loopback(address) && all.page.key.empty()) {
        throw Error(
            ErrorKind::refused,
            "page_beyond_loopback",
            where + ": '" + listen + "' can be reached from other machines, without TLS",
            "set cert and key under [page], or listen on 127.0.0.1"
        );
    }
    return address;
}

}  // namespace

std::optional<page::Options> page_options(const Context& context, const std::string& flag) {
    const Settings& all = context.settings();
    const auto address = page_address(all, flag);
    if (!address) {
        return std::nullopt;
    }
    page::Options options;
    options.settings = all.page;
    options.change = all.change;
    options.policy = all.alerts.policy;
    options.price_from_journal = all.price_from_journal;
    options.guess_uncertain = all.guess_uncertain;
    options.host = address->host;
    options.port = address->port;
    options.loopback = is_loopback(*address);
    options.tls_chain = page_file(context, all.page.certificate);
    options.tls_key = page_file(context, all.page.key);
    options.proxy_roots = page_file(context, all.page.proxy_ca);
    if (const auto handed = credential_database(context.environment, "page_database_url")) {
        options.settings.database_url = handed->url;
    } else if (!all.page.database_url.empty()) {
        options.settings.database_url =
            pg::parse_database_url(all.page.database_url, "database_url under [page]").url;
    }
    return options;
}

void check_page(const Context& context, const std::string& flag) {
    const Settings& all = context.settings();
    if (page_address(all, flag)) {
        pg::Session session(context.connect_options());
        page::require_page_tables(session);
        page::require_zone(session, all.page.zone);
    }
}

}  // namespace tapline::cli
