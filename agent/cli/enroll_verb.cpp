#include "agent/cli/enroll_verb.hpp"

#include <cstdio>
#include <memory>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/journal_output.hpp"
#include "agent/identity/enroll.hpp"
#include "agent/service/settings.hpp"
#include "agent/sync/https_transport.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/system/secret_input.hpp"
#include "common/version.hpp"

namespace tapline::cli {

namespace {

constexpr std::size_t max_token_bytes = 512;

/// Root enrols, but the service runs as the journal's owner, who renews.
void give_to_owner(const std::filesystem::path& directory, const service::Settings& settings) {
    // Before a journal is named, the service may have run once: then the directory is its user's.
    const std::string whose =
        settings.journals.empty() ? directory.string() : settings.journals.front();

    struct stat owner {};

    if (::geteuid() != 0 || ::stat(whose.c_str(), &owner) != 0 || owner.st_uid == 0) {
        return;
    }
    bool given = ::chown(directory.c_str(), owner.st_uid, owner.st_gid) == 0;
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
        given = ::lchown(entry.path().c_str(), owner.st_uid, owner.st_gid) == 0 && given;
    }
    if (!given) {
        throw Error(
            ErrorKind::storage,
            "write_file",
            fmt::format("can't change the owner of {} to the journal's owner", directory.string()),
            "chown it by hand to the owner of the journal"
        );
    }
}

nlohmann::json report_identity(
    const EnrollArguments& arguments, const identity::Identity& identity, bool fresh
) {
    nlohmann::json result{
        {"name", identity.name},
        {"central", identity.central},
        {"certificate_until", format_utc(identity.not_after)},
        {"enrolled_now", fresh}};
    if (arguments.json) {
        return result;
    }
    fmt::print(
        "{} as {} at {}; the certificate is renewed automatically before {}\n",
        fresh ? "enrolled" : "this device is already enrolled",
        identity.name,
        identity.central,
        format_utc(identity.not_after)
    );
    if (!fresh) {
        fmt::print("To enrol it with a new token, run `enroll` with --again.\n");
    }
    if (fresh && arguments.again) {
        fmt::print(
            "A running agent still uses the old key. Restart it: sudo systemctl restart "
            "tapline-agent\n"
        );
    }
    return result;
}

int enroll(const EnrollArguments& arguments) {
    const auto result = run_enroll(arguments);
    if (arguments.json) {
        print_json(result);
    }
    return 0;
}

}  // namespace

nlohmann::json run_enroll(const EnrollArguments& arguments) {
    const auto settings = service::load_settings(arguments.flags, process_environment(), false);
    const std::filesystem::path directory = settings.state_dir;
    if (!sync::parse_central_url(arguments.url).tls) {
        throw Error(
            ErrorKind::usage,
            "central_url",
            "certificates are issued only over https",
            "give https://HOST:PORT"
        );
    }
    const auto known = arguments.again ? std::nullopt : identity::load(directory);
    if (known && known->central == arguments.url) {
        identity::forget_enrolling_key(directory);
        return report_identity(arguments, *known, false);
    }
    if (known) {
        throw Error(
            ErrorKind::refused,
            "enrolled_elsewhere",
            fmt::format("this device is enrolled as {} at {}", known->name, known->central),
            "use --again to enrol it again with a new key"
        );
    }
    identity::EnrollOptions options;
    options.directory = directory;
    options.url = arguments.url;
    options.token =
        identity::parse_token(read_secret_line("Token (it isn't shown): ", max_token_bytes));
    options.agent_version = version;
    options.dates_count = &clock_synchronized;
    const auto made = identity::enroll(options);
    give_to_owner(directory, settings);
    return report_identity(arguments, made, true);
}

void add_enroll_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<EnrollArguments>();
    auto* verb = app.add_subcommand("enroll", "Get this device's certificate from central");
    verb->add_option("url", arguments->url, "central: https://HOST:PORT")->required();
    verb->add_option("--config", arguments->flags.config, "Settings (/etc/tapline/agent.toml)");
    verb->add_option(
        "--state-dir", arguments->flags.state_dir, "Directory for the key and certificate"
    );
    verb->add_flag("--again", arguments->again, "Enrol with a new key even if already enrolled");
    verb->add_flag("--json", arguments->json, "Print JSON");
    verb->footer(
        "Asks for the token that `tapline-central controllers enroll NAME` printed, or reads it\n"
        "from stdin. The token can't be an argument, because every user of this machine could read "
        "it.\n"
        "If the command is interrupted, run it again with the same token.\n"
        "Example:\n"
        "  tapline-agent enroll https://central.example:8443\n"
        "Exit codes: 0 enrolled, 2 usage, 3 refused by central, 4 unreachable or not trusted."
    );
    verb->callback(verb_callback(arguments, exit_code, enroll));
}

}  // namespace tapline::cli
