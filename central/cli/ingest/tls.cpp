// tls: the certificates of central and of the fleet's authority.
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/ingest/trust/files.hpp"
#include "common/command_line.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr int negative = 1;

struct TlsFlags {
    std::string directory = default_tls_directory;
    std::vector<std::string> names;
    bool finish = false;
};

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

void show_certificates(
    Context& context, const std::string& directory, const trust::Material& material
) {
    const auto server = pki::Certificate::from_pem(material.server_chain);
    const auto roots = pki::Certificate::all_from_pem(material.roots);
    Json trusted = Json::array();
    std::string text = sentence("server", server);
    for (const auto& root : roots) {
        trusted.push_back(describe(root));
        text += sentence("authority", root);
    }
    if (server.not_after() <= SystemClock().now_utc()) {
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
        {"can_enroll", material.authority.has_value()}};
    print(context, json, text);
}

trust::Material init_tls(const TlsFlags& flags) {
    return trust::init(flags.directory, flags.names, SystemClock().now_utc());
}

trust::Material renew_tls(const TlsFlags& flags) {
    return trust::renew_server(flags.directory, flags.names, SystemClock().now_utc());
}

trust::Material rotate_tls(const TlsFlags& flags) {
    const auto step = flags.finish ? &trust::finish_rotation : &trust::begin_rotation;
    return step(flags.directory, SystemClock().now_utc());
}

trust::Material load_tls(const TlsFlags& flags) {
    return trust::load(trust::paths_in(flags.directory));
}

}  // namespace

void add_tls_verbs(Command& app, Context& context) {
    Command* family = app.add_subcommand(
        "tls", "manage central's certificate and its certificate authority (CA)"
    );
    family->require_subcommand();
    family->footer(
        "Examples:\n  tapline-central tls init --name central.example --name 10.0.0.5\n"
        "  tapline-central serve --listen 0.0.0.0:8443 --tls /etc/tapline/tls"
    );
    const auto flags = std::make_shared<TlsFlags>();
    const auto add = [&](const char* name, const char* help, auto run) {
        Command* verb = family->add_subcommand(name, help);
        add_json_option(*verb, context);
        verb->add_option("--dir", flags->directory, "the directory of the certificates and keys")
            ->type_name("DIR")
            ->capture_default_str();
        verb->callback([&context, flags, run] {
            show_certificates(context, flags->directory, run(*flags));
        });
        return verb;
    };
    add("init", "create a CA and a server certificate", init_tls)
        ->add_option("--name", flags->names, "name or address that agents connect to; repeatable")
        ->type_name("HOST")
        ->required();
    add("renew", "issue a new server certificate", renew_tls)
        ->add_option("--name", flags->names, "replace the certificate's names; repeatable")
        ->type_name("HOST");
    Command* verb = add("rotate", "replace the CA, in two steps", rotate_tls);
    verb->add_flag("--finish", flags->finish, "start signing with the new CA");
    verb->footer(
        "First run `tls rotate` and send SIGHUP. Each device gets the new root when it renews. "
        "When all have it\n(see `controllers list`), run `tls rotate --finish` and send SIGHUP. No "
        "device has to enrol again.\nWith the packaged service, run `systemctl restart "
        "tapline-central` instead of sending SIGHUP."
    );
    add("show", "show names, fingerprints and expiry dates", load_tls);
}

}  // namespace tapline::cli
