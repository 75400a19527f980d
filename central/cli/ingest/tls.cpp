// tls: the certificates of central and of the fleet's authority.
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/tls_guards.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/trust/address.hpp"
#include "central/ingest/trust/files.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr int negative = 1;

struct TlsFlags {
    std::string directory;
    trust::NameChanges names;
    std::string url;
    bool finish = false;
    bool remove_old = false;
    bool force = false;
    bool clear = false;
};

struct TlsResult {
    trust::Material material;
    std::string next_step{};
};

constexpr const char* reload_step =
    "Next, run `systemctl restart tapline-central`, or send SIGHUP to a central that you "
    "started.\n";

Json describe(const pki::Certificate& certificate) {
    return {
        {"name", certificate.common_name()},
        {"names", certificate.names()},
        {"serial", certificate.serial()},
        {"sha256", to_hex(certificate.fingerprint())},
        {"not_before", format_utc(certificate.not_before())},
        {"not_after", format_utc(certificate.not_after())}};
}

std::string sentence(const std::string& what, const pki::Certificate& certificate) {
    return fmt::format(
        "{:<10} {}\n           SHA-256 {}\n           until {}\n",
        what,
        certificate.names().empty() ? certificate.common_name() : joined(certificate.names()),
        to_hex(certificate.fingerprint()),
        format_utc(certificate.not_after())
    );
}

void show_certificates(Context& context, const std::string& directory, const TlsResult& result) {
    const trust::Material& material = result.material;
    const auto server = pki::Certificate::from_pem(material.server_chain);
    const auto roots = pki::Certificate::all_from_pem(material.roots);
    Json trusted = Json::array();
    std::string text = sentence("server", server);
    for (const auto& root : roots) {
        const bool signs =
            material.authority && material.authority->root.fingerprint() == root.fingerprint();
        trusted.push_back(describe(root));
        trusted.back()["signs"] = signs;
        text += sentence("authority", root);
        text += signs && roots.size() > 1 ? "           signs new certificates\n" : "";
    }
    const UtcTime now = SystemClock().now_utc();
    const bool renews_itself = trust::renews_itself(material, now);
    if (renews_itself && server.not_after() - now <= trust::server_renewal_margin) {
        text +=
            "central serves a renewed copy of this certificate; `tls renew` also updates the "
            "file\n";
    } else if (server.not_after() <= now) {
        text += "the server's certificate has expired: run `tapline-central tls renew`\n";
        context.exit_code = negative;
    }
    if (!material.authority) {
        text += "devices can't be enrolled here, because the authority's key is missing\n";
    }
    const Json json{
        {"directory", directory},
        {"server", describe(server)},
        {"authorities", trusted},
        {"can_enroll", material.authority.has_value()},
        {"renews_itself", renews_itself},
        {"next_step", result.next_step}};
    print(context, json, text + result.next_step);
}

TlsResult init_tls(const Context& context, const TlsFlags& flags) {
    const UtcTime now = SystemClock().now_utc();
    trust::check_server_names(flags.names.add, now);
    const std::string recovery = restore_lost_root(context, flags.directory);
    return {trust::init(flags.directory, flags.names.add, now), recovery};
}

TlsResult renew_tls(const Context& context, const TlsFlags& flags) {
    if (!flags.force) {
        require_unused_names(context, flags.directory, flags.names);
    }
    return {
        trust::renew_server(flags.directory, flags.names, SystemClock().now_utc()), reload_step};
}

TlsResult rotate_tls(const Context& context, const TlsFlags& flags) {
    const UtcTime now = SystemClock().now_utc();
    if (flags.remove_old) {
        if (trust::old_roots(flags.directory).empty()) {
            return {
                trust::load(trust::paths_in(flags.directory)), "There is no old root to remove.\n"};
        }
        if (!flags.force) {
            require_new_certificates(context, flags.directory);
        }
        return {
            trust::remove_old_roots(flags.directory, now),
            fmt::format(
                "{}Enrolment tokens from before `--finish` then stop working.\n", reload_step
            )};
    }
    constexpr const char* then =
        "When `tapline-central devices` shows no device behind, run `tls rotate";
    if (flags.finish) {
        const std::string warning = flags.force ? "" : require_new_root(context, flags.directory);
        return {
            trust::finish_rotation(flags.directory, now),
            fmt::format("{}{}{} --remove-old`.\n", warning, reload_step, then)};
    }
    return {
        trust::begin_rotation(flags.directory, now),
        fmt::format(
            "{}Then take a backup: a server that is rebuilt from an earlier one lacks the new "
            "CA.\n{} --finish`.\n",
            reload_step,
            then
        )};
}

TlsResult load_tls(const Context& /*context*/, const TlsFlags& flags) {
    return {trust::load(trust::paths_in(flags.directory))};
}

std::string url_to_announce(const TlsFlags& flags) {
    const auto address = trust::parse_address(flags.url);
    if (!address) {
        throw Error(
            ErrorKind::usage,
            "central_url",
            "this isn't an address of central",
            "use the form https://HOST:PORT"
        );
    }
    if (!flags.force &&
        !pki::Certificate::from_pem(trust::load(trust::paths_in(flags.directory)).server_chain)
             .covers(address->host)) {
        throw Error(
            ErrorKind::refused,
            "wrong_host",
            fmt::format("the server's certificate lacks the name {}", address->host),
            fmt::format(
                "run `tapline-central tls renew --name {}` and restart central. Use --force if "
                "another certificate is served there",
                address->host
            )
        );
    }
    return address->url;
}

void announce_central(const Context& context, const TlsFlags& flags) {
    const std::string wanted = flags.url.empty() ? "" : url_to_announce(flags);
    pg::Session session(context.connect_options());
    if (flags.clear || !wanted.empty()) {
        fleet::announce_address(session, wanted);
    }
    const std::string url = fleet::announced_address(session);
    if (url.empty()) {
        print(context, Json{{"announced", nullptr}}, "No address is announced.\n");
        return;
    }
    print(
        context,
        Json{{"announced", url}},
        fmt::format(
            "Central announces {}.\n"
            "Keep the old address until `tapline-central devices` shows no device behind.\n",
            url
        )
    );
}

void add_tls_directory(Command& verb, TlsFlags& flags) {
    verb.add_option("--tls", flags.directory, "the directory of the certificates and keys")
        ->type_name("DIR")
        ->show_default(fmt::format("tls.dir, or {}", default_tls_directory));
}

const TlsFlags& with_directory(const Context& context, TlsFlags& flags) {
    if (flags.directory.empty()) {
        flags.directory = context.tls_directory();
    }
    return flags;
}

void add_announce_command(
    Command& family, Context& context, const std::shared_ptr<TlsFlags>& flags
) {
    Command* verb =
        family.add_subcommand("announce", "move the devices to a new address of central");
    add_common_options(*verb, context);
    add_tls_directory(*verb, *flags);
    const Option* url = verb->add_option(
        "url", flags->url, "https://HOST:PORT; leave it out to see the announced one"
    );
    verb->add_flag("--clear", flags->clear, "stop announcing; devices stay where they are")
        ->excludes(url);
    verb->add_flag("--force", flags->force, "don't check the certificate's names");
    verb->callback([&context, flags] { announce_central(context, with_directory(context, *flags)); }
    );
}

}  // namespace

void add_tls_verbs(Command& app, Context& context) {
    Command* family = app.add_subcommand(
        "tls", "manage central's certificate and its certificate authority (CA)"
    );
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central tls init --name central.example --name 10.0.0.5",
              "tapline-central serve --listen 0.0.0.0:8443 --tls /etc/tapline/tls"}}
    );
    const auto flags = std::make_shared<TlsFlags>();
    const auto add = [&](const char* name, const char* help, auto run) {
        Command* verb = family->add_subcommand(name, help);
        add_json_option(*verb, context);
        add_tls_directory(*verb, *flags);
        verb->callback([&context, flags, run] {
            const TlsResult result = run(context, with_directory(context, *flags));
            show_certificates(context, flags->directory, result);
        });
        return verb;
    };
    Command* init = add("init", "create a CA and a server certificate", init_tls);
    add_database_options(*init, context);
    init->add_option(
            "--name", flags->names.add, "name or address that agents connect to; repeatable"
    )
        ->type_name("HOST")
        ->required();
    Command* renew = add("renew", "issue a new server certificate", renew_tls);
    renew->add_option("--name", flags->names.add, "add a name; repeatable")->type_name("HOST");
    renew
        ->add_option(
            "--remove-name", flags->names.remove, "remove a name that no device uses; repeatable"
        )
        ->type_name("HOST");
    Command* rotate = add("rotate", "replace the CA, in three steps", rotate_tls);
    rotate->add_flag("--finish", flags->finish, "start signing with the new CA");
    rotate->add_flag("--remove-old", flags->remove_old, "stop trusting the old CA")
        ->excludes("--finish");
    rotate->footer(
        {.notes = "Run `tls rotate`, then `tls rotate --finish`, then `tls rotate --remove-old`. "
                  "After each step, run `systemctl restart tapline-central`, or send SIGHUP to a "
                  "central that you started. A step is refused while `devices` shows a device that "
                  "is behind. No device has to enrol again."}
    );
    for (Command* verb : {renew, rotate}) {
        add_database_options(*verb, context);
        verb->add_flag("--force", flags->force, "go ahead even if devices may be cut off");
    }
    add_announce_command(*family, context, flags);
    add_database_options(
        *add("show", "show names, fingerprints and expiry dates", load_tls), context
    );
}

}  // namespace tapline::cli
