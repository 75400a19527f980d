#include "central/cli/web/page_options.hpp"

#include <cerrno>

#include <unistd.h>

#include <fmt/format.h>

#include "central/cli/support/credentials.hpp"
#include "central/ingest/gateway/server_tls.hpp"
#include "central/service/service.hpp"
#include "central/web/text/base_path.hpp"
#include "common/system/files.hpp"

namespace tapline::cli {

namespace {

std::string read_page_file(const Context& context, const char* setting, const std::string& name) {
    if (name.empty()) {
        return {};
    }
    const std::filesystem::path path = page_file(context, name);
    std::string text = try_read_file(path).value_or("");
    if (text.empty()) {
        throw Error(
            ErrorKind::usage,
            "tls_files",
            fmt::format(
                "{}: {} under [page] names {}, which is missing, empty or unreadable",
                context.config_file(),
                setting,
                path.string()
            ),
            "correct cert, key or proxy_ca under [page]"
        );
    }
    return text;
}

void read_page_files(const Context& context, page::Options& options) {
    const page::Settings& settings = options.settings;
    options.tls_chain = read_page_file(context, "cert", settings.certificate);
    options.tls_key = read_page_file(context, "key", settings.key);
    options.certificate_file = page_file(context, settings.certificate);
    options.key_file = page_file(context, settings.key);
    options.proxy_roots = read_page_file(context, "proxy_ca", settings.proxy_ca);
    try {
        static_cast<void>(
            gateway::make_context({options.tls_key, options.tls_chain, options.proxy_roots})
        );
    } catch (const Error& error) {
        throw Error(
            error.kind(),
            error.code(),
            fmt::format("{}: under [page], {}", settings.file, error.what()),
            "cert, key and proxy_ca must name PEM files, and the key must be the certificate's"
        );
    }
}

void check_page_settings(const page::Settings& settings) {
    const auto require = [&settings](bool holds, const char* what) {
        if (!holds) {
            throw Error(
                ErrorKind::usage,
                "config",
                settings.file + ": under [page], " + what,
                "correct the configuration file; docs/reference/page.md has examples"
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
    const std::string where = flag.empty() ? all.page.file + ": listen under [page]" : "--page";
    const ListenAddress address = parse_listen(listen, true, where);
    if (!is_loopback(address) && all.page.key.empty()) {
        throw Error(
            ErrorKind::refused,
            "page_beyond_loopback",
            where + ": '" + listen + "' can be reached from other machines, without TLS",
            "listen on 127.0.0.1, or name a certificate too: `sudo tapline-central settings set "
            "page.listen=" +
                listen + " page.cert=server.pem page.key=server.pem`"
        );
    }
    return address;
}

}  // namespace

bool is_only_for_service(const Context& context, const std::string& name) {
    const std::filesystem::path path = page_file(context, name);
    return !name.empty() && ::access(path.c_str(), R_OK) != 0 &&
           (errno == EACCES || path.is_relative());
}

std::optional<page::Options> page_options(
    const Context& context, const std::string& flag, bool only_check
) {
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
    const auto is_hidden = [&](const std::string& name) {
        return only_check && is_only_for_service(context, name);
    };
    if (!all.page.key.empty() && !is_hidden(all.page.certificate) && !is_hidden(all.page.key) &&
        !is_hidden(all.page.proxy_ca)) {
        read_page_files(context, options);
    }
    if (const auto handed = credential_database(context.environment, "page_database_url")) {
        options.settings.database_url = handed->url;
    } else if (!all.page.database_url.empty()) {
        options.settings.database_url =
            pg::parse_database_url(
                all.page.database_url, all.page.file + ": database_url under [page]"
            )
                .url;
    }
    return options;
}

}  // namespace tapline::cli
