#include "agent/cli/enroll_verb.hpp"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <random>
#include <thread>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/doctor/tap_program.hpp"
#include "agent/identity/address_search.hpp"
#include "agent/identity/boot_file.hpp"
#include "agent/identity/enroll.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/service/settings.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/net/backoff.hpp"
#include "common/parse_integer.hpp"
#include "common/problem_catalog.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/secret_input.hpp"
#include "common/version.hpp"

namespace tapline::cli {

namespace {

constexpr std::size_t max_token_bytes = 512;
constexpr std::int64_t max_enroll_wait_s = 31'536'000;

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
        // The journal of a connected file stays with that file's owner.
        if (!entry.is_directory()) {
            given = ::lchown(entry.path().c_str(), owner.st_uid, owner.st_gid) == 0 && given;
        }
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
    const EnrollArguments& arguments, const identity::Enrollment& enrollment, bool fresh
) {
    const auto& identity = enrollment.identity;
    nlohmann::json result{
        {"name", identity.name},
        {"central", identity.central},
        {"certificate_until", format_utc(identity.not_after)},
        {"enrolled_now", fresh}};
    if (enrollment.pending) {
        result["pending"] = true;
    }
    if (arguments.json) {
        return result;
    }
    print_safely(
        "{} as {} at {}; the certificate is renewed automatically before {}\n",
        fresh ? "enrolled" : "this device is already enrolled",
        identity.name,
        identity.central,
        format_utc(identity.not_after)
    );
    if (!fresh) {
        print_safely("To enrol it with a new token, run `enroll` with --again.\n");
    }
    if (enrollment.pending) {
        print_safely(
            "Its pours wait until an operator runs: tapline-central devices approve {}\n",
            identity.name
        );
    }
    return result;
}

/// The number that the tap's program uses. It falls back to 1 if TAP_ID is missing or malformed.
std::vector<std::int64_t> configured_taps() {
    const auto text = try_read_file(doctor::usual_device_env);
    if (!text) {
        return {};
    }
    const auto tap = parse_integer<int>(doctor::variables_of_file(*text)["TAP_ID"]);
    if (!tap) {
        fmt::print(
            stderr,
            "warning: the tap's program finds no TAP_ID in {}, so it pours as tap 1. For another "
            "tap, write TAP_ID=N on a line of its own, without a comment or a byte order mark.\n",
            doctor::usual_device_env
        );
    }
    return {std::max(tap.value_or(1), 1)};
}

identity::EnrollOptions enroll_options(const std::string& url, const service::Settings& settings) {
    if (!sync::parse_central_url(url).tls) {
        throw Error(
            ErrorKind::usage,
            "central_url",
            "certificates are issued only over https",
            "give https://HOST:PORT"
        );
    }
    identity::EnrollOptions options;
    options.directory = settings.state_dir;
    options.url = url;
    options.agent_version = version;
    options.dates_count = &clock_synchronized;
    options.proxy = settings.proxy;
    options.name = settings.name;
    options.taps = configured_taps();
    return options;
}

/// The addresses that enrolling again at `url` replaces. agent.toml may still name one of them.
std::vector<std::string> replaced_addresses(
    const std::string& url, const service::Settings& settings
) {
    // A lost identity can't tell whether the device had moved from the configured address.
    identity::Identity before;
    before.central = settings.central;
    try {
        before = identity::load(settings.state_dir).value_or(before);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::data) {
            throw;
        }
    }
    identity::move_to(before, url, "");
    return before.previous;
}

Error state_in_memory(const service::Settings& settings) {
    return {
        ErrorKind::refused,
        "state_in_memory",
        settings.state_dir + " is in RAM, so a reboot erases this device's key",
        problem_remedy("state_in_memory")};
}

/// Reads everything afresh, because a person may have corrected a file or enrolled by hand.
nlohmann::json enroll_from_boot_file(const EnrollArguments& arguments) {
    const auto settings =
        service::readable_settings(arguments.flags, process_environment()).settings;
    if (const auto known = identity::load(settings.state_dir)) {
        const journal::AsOwner owner(settings.state_dir);
        identity::forget_enrolling_key(settings.state_dir);
        return report_identity(arguments, {*known}, false);
    }
    const auto boot = identity::read_boot_file(arguments.boot_file);
    auto options = enroll_options(boot.central, settings);
    options.token = boot.token;
    options.name = boot.name.value_or(options.name);
    if (boot.tap) {
        options.taps = {*boot.tap};
    }
    if (std::error_code ignored; !std::filesystem::exists(options.directory, ignored)) {
        make_secret_directory(options.directory);
        give_to_owner(options.directory, settings);
    }
    if (journal::is_in_memory(options.directory)) {
        throw state_in_memory(settings);
    }
    // The running agent must be able to read the identity as soon as it exists.
    const journal::AsOwner owner(options.directory);
    return report_identity(arguments, identity::enroll(options), true);
}

bool is_temporary_failure(const Error& error) {
    return error.kind() == ErrorKind::unreachable || error.kind() == ErrorKind::protocol ||
           error.code() == "too_many_attempts";
}

nlohmann::json enroll_unattended(const EnrollArguments& arguments) {
    const SystemClock clock;
    const auto deadline = clock.now_mono() + std::chrono::seconds(arguments.wait_s);
    Backoff backoff({}, std::random_device()());
    std::string logged_code;
    while (true) {
        try {
            return enroll_from_boot_file(arguments);
        } catch (const Error& error) {
            if (!is_temporary_failure(error) || clock.now_mono() >= deadline) {
                throw;
            }
            // A line for each attempt would wear the card.
            if (error.code() != logged_code) {
                logged_code = error.code();
                print_safely(stderr, "{}  Trying again.\n", render_error("tapline-agent", error));
            }
        }
        std::this_thread::sleep_for(
            std::min<std::chrono::milliseconds>(backoff.next(), deadline - clock.now_mono())
        );
    }
}

int enroll(const EnrollArguments& arguments) {
    if (!arguments.unattended && arguments.url.empty()) {
        throw Error(
            ErrorKind::usage, "usage", "url is required", "give https://HOST:PORT, or --unattended"
        );
    }
    const auto result = arguments.unattended ? enroll_unattended(arguments) : run_enroll(arguments);
    if (arguments.json) {
        print_json(result);
    }
    return 0;
}

}  // namespace

nlohmann::json run_enroll(const EnrollArguments& arguments) {
    const auto settings = service::load_settings(arguments.flags, process_environment(), false);
    const std::filesystem::path directory = settings.state_dir;
    auto options = enroll_options(arguments.url, settings);
    const auto known = arguments.again ? std::nullopt : identity::load(directory);
    if (known && known->central == arguments.url) {
        identity::forget_enrolling_key(directory);
        return report_identity(arguments, {*known}, false);
    }
    if (known) {
        throw Error(
            ErrorKind::refused,
            "enrolled_elsewhere",
            fmt::format("this device is enrolled as {} at {}", known->name, known->central),
            "use --again to enrol it again with a new key"
        );
    }
    if (journal::is_on_memory_overlay(directory)) {
        throw state_in_memory(settings);
    }
    if (arguments.again) {
        options.previous = replaced_addresses(arguments.url, settings);
    }
    options.token =
        identity::parse_token(read_secret_line("Token (it isn't shown): ", max_token_bytes));
    const auto made = identity::enroll(options);
    give_to_owner(directory, settings);
    // A plain tmpfs is somebody's choice, for a trial perhaps.
    if (journal::is_in_memory(directory)) {
        print_safely(stderr, "Warning: {}\n", state_in_memory(settings).what());
    }
    const bool is_proxy_from_shell = process_environment()(settings.proxy.source).has_value();
    if (is_proxy_from_shell && !arguments.json) {
        print_safely(
            "The service doesn't see this shell's {}. If it needs that proxy, set `proxy` in "
            "agent.toml.\n",
            settings.proxy.source
        );
    }
    return report_identity(arguments, made, true);
}

void add_enroll_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<EnrollArguments>();
    auto* verb = app.add_subcommand("enroll", "Get this device's certificate from central");
    const auto* url = verb->add_option("url", arguments->url, "central: https://HOST:PORT");
    verb->add_option("--config", arguments->flags.config, "Settings (/etc/tapline/agent.toml)")
        ->type_name("FILE");
    verb->add_option(
            "--state-dir", arguments->flags.state_dir, "Directory for the key and certificate"
    )
        ->type_name("DIR");
    verb->add_flag("--again", arguments->again, "Enrol with a new key even if already enrolled");
    auto* unattended = verb->add_flag(
        "--unattended", arguments->unattended, "Take the address and token from the boot partition"
    );
    unattended->excludes(url)->excludes("--again");
    verb->add_option("--file", arguments->boot_file, "Instead of /boot/firmware/tapline.toml")
        ->needs(unattended);
    verb->add_option(
            "--timeout", arguments->wait_s, "How long to keep trying while central is away"
    )
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{0}, max_enroll_wait_s)
        ->needs(unattended);
    verb->add_flag("--json", arguments->json, "Print JSON");
    verb->footer(
        {.examples = {"tapline-agent enroll https://central.example:8443"},
         .notes = "Asks for the token that `tapline-central devices enroll NAME` printed, or reads "
                  "it from stdin. The token can't be an argument, because every user of this "
                  "machine could read it. If the command is interrupted, run it again with the "
                  "same token. tapline-enroll.service runs it with --unattended at boot "
                  "(docs/guides/images.md).\nExit codes: 0 enrolled, 2 usage, 3 refused by "
                  "central, 4 unreachable or not trusted."}
    );
    verb->callback(verb_callback(arguments, exit_code, enroll));
}

}  // namespace tapline::cli
