// devices: which devices there are, and who let them in.
#include "central/ingest/fleet/devices/controllers.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/actions/device_actions.hpp"
#include "central/ingest/fleet/devices/code.hpp"
#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/fleet/devices/image_tokens.hpp"
#include "central/ingest/fleet/devices/retire.hpp"
#include "central/ingest/fleet/devices/token_placement.hpp"
#include "central/ingest/fleet/shared_taps.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ingest/trust/address.hpp"
#include "central/ingest/trust/files.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/service/service.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::fleet {

TAPLINE_TO_JSON(SharedTap, tap, controller)
TAPLINE_TO_JSON(ImageToken, id, state, used_devices, max_devices, expires_at, created_by, bar)

}  // namespace tapline::fleet

namespace tapline::cli {

namespace {

constexpr std::int64_t default_minutes = 60;
constexpr std::int64_t max_minutes = 7 * 24 * 60;
constexpr std::int64_t default_token_days = 30;
constexpr std::int64_t max_token_days = 730;
constexpr std::int64_t max_token_devices = 10'000;

struct ControllerFlags : Confirmation {
    std::string name;
    std::vector<std::int64_t> taps;
    std::string reason;
    std::string bar;
    std::string journal;
    std::string tls_directory;
    std::string ca;
    std::int64_t minutes = default_minutes;
    std::vector<std::string> names;
    bool all = false;
    std::string url;
    std::string token_id;
    std::int64_t devices = 0;
    std::int64_t days = default_token_days;
};

std::string taps_text(const std::vector<std::int64_t>& taps) {
    return taps.empty() ? "every tap" : fmt::format("taps {}", joined(taps));
}

std::string shared_taps_text(const std::string& name, const std::vector<fleet::SharedTap>& shared) {
    std::string text;
    for (const auto& [tap, controller] : shared) {
        text += fmt::format("Warning: {} also uses tap {}.\n", controller, tap);
    }
    if (!shared.empty()) {
        text += fmt::format(
            "Pours with the same tap number get the same price and keg. Unless {} replaces that "
            "device, correct TAP_ID on it and assign it that number.\n",
            name
        );
    }
    return text;
}

/// The server's chain, which ends with the root that agents shall pin. It must cover the URL, if
/// one is given.
std::vector<pki::Certificate> chain_of(const Context& context, const ControllerFlags& flags) {
    const TlsSettings tls = context.settings().tls;
    if (!flags.ca.empty()) {
        const auto text = read_file_if_exists(flags.ca);
        return {pki::Certificate::from_pem(text.value_or(""))};
    }
    trust::Paths paths{tls.certificate, tls.key, tls.ca, {}};
    if (!flags.tls_directory.empty() || tls.certificate.empty()) {
        const std::string& named = flags.tls_directory;
        paths = trust::paths_in(named.empty() ? context.tls_directory() : named);
    }
    auto chain = pki::Certificate::all_from_pem(trust::load(paths).server_chain);
    const auto address = trust::parse_address(flags.url);
    if (address && !chain.front().covers(address->host)) {
        throw Error(
            ErrorKind::refused,
            "wrong_host",
            fmt::format(
                "the server's certificate is for {}, not for {}",
                joined(chain.front().names()),
                address->host
            ),
            "use one of these names, or add this one with `tapline-central tls renew --name HOST`"
        );
    }
    return chain;
}

void enroll(const Context& context, const ControllerFlags& flags) {
    const auto chain = chain_of(context, flags);
    const auto hosts = chain.front().names();
    const std::string host = hosts.empty() ? "HOST" : hosts.front();
    const std::string& listen = context.settings().listen;
    pg::Session session(context.connect_options());
    const actions::TokenRequest request{
        {flags.name, flags.taps, flags.bar},
        std::chrono::minutes(flags.minutes),
        chain.back().fingerprint(),
        listen.empty() ? "https://" + host + ":PORT"
                       : trust::https_url(host, parse_listen(listen, true).port)};
    const bool is_taken = fleet::is_working(session, flags.name);
    const std::string taken = fmt::format(
        "{} is a working device. Nothing changes for it until the token is used; then it is locked "
        "out. For an additional device, give another name.\n",
        flags.name
    );
    if (is_taken) {
        flags.require(context, [&taken] { return std::string(taken); });
    }
    const std::string note = confirm_new_bar(flags.asks(context), session, flags.bar);
    const auto [token, command, made, shared] =
        actions::make_token(session, request, revision::who());
    std::cerr << (!is_taken ? note : flags.asks(context) ? "" : taken);
    print(
        context,
        {{"controller", flags.name},
         {"token", token},
         {"expires_at", made.expires_at},
         {"taps", made.taps},
         {"shared_taps", shared}},
        fmt::format(
            "{}\n"
            "This token is for {} ({}) and is valid for one use within {}.\nIt isn't shown again.\n"
            "On the Pi, run this and paste the token:\n  {}\n{}",
            token,
            flags.name,
            taps_text(made.taps),
            span_text(flags.minutes * 60),
            command,
            shared_taps_text(flags.name, shared)
        )
    );
}

bool confirm_removal(const Context& context, const ControllerFlags& flags, const char* effect) {
    pg::Session session(context.connect_options());
    std::cerr << settle::describe_unheard_devices(session, flags.name, flags.journal);
    return flags.allows(context, [&] {
        const auto [status, waiting] = actions::preview_removal(session, flags.name, flags.journal);
        const std::string name = printable(
            flags.journal.empty() ? flags.name
                                  : fmt::format("journal {} of {}", flags.journal, flags.name)
        );
        return fmt::format(
            "{} is {}, and last reported {}.\n{}\n",
            name,
            status,
            counted(waiting, "unsent pour"),
            effect
        );
    });
}

void revoke_controller(const Context& context, const ControllerFlags& flags) {
    if (!confirm_removal(
            context, flags, "It would send nothing more until somebody enrols it again."
        )) {
        return;
    }
    pg::Session session(context.connect_options());
    const bool fresh = fleet::revoke(session, flags.name, flags.reason, revision::who());
    print(
        context,
        {{"revoked", flags.name}, {"already", !fresh}},
        flags.name + (fresh ? " is revoked; its journal stays on the device\n"
                            : " is revoked already; the original reason is kept\n")
    );
}

void retire_journal(const Context& context, ControllerFlags flags) {
    pg::Session session(context.connect_options());
    flags.journal = fleet::complete_journal_id(session, flags.journal);
    if (!confirm_removal(context, flags, "Migrations would no longer wait for this journal.")) {
        return;
    }
    fleet::retire_journal(session, flags.name, flags.journal, flags.reason, revision::who());
    print(
        context,
        {{"controller", flags.name}, {"retired_journal", flags.journal}},
        fmt::format(
            "journal {} of {} is retired. It no longer blocks a contract migration, unless the "
            "device reports it again\n",
            flags.journal,
            flags.name
        )
    );
}

void retire(const Context& context, const ControllerFlags& flags) {
    if (!flags.journal.empty()) {
        retire_journal(context, flags);
        return;
    }
    pg::Session session(context.connect_options());
    fleet::retire(session, flags.name, flags.reason, revision::who(), /*dry_run=*/true);
    if (!confirm_removal(
            context,
            flags,
            "It would be retired for good, and its late pours would wait in quarantine."
        )) {
        return;
    }
    fleet::retire(session, flags.name, flags.reason, revision::who());
    print(
        context,
        {{"retired", flags.name}},
        fmt::format(
            "{} is retired and no longer blocks a contract migration. Any pours that it still "
            "sends are kept in quarantine (`tapline-central quarantine list`).\nKeep its SD card "
            "until the next backup is off-site. If a restore loses its pours, only `tapline-agent "
            "journal export --all` from that card brings them back\n",
            flags.name
        )
    );
}

void approve_controllers(Context& context, const ControllerFlags& flags) {
    if (!flags.all && flags.names.empty()) {
        throw Error(ErrorKind::usage, "usage", "no device is named", "give names, or --all");
    }
    pg::Session session(context.connect_options());
    const actions::Approval plan = actions::plan_approval(session, flags.names);
    const std::set<std::string>& approved = plan.approved;
    std::vector<std::string> skipped;
    std::string warnings;
    for (const fleet::WaitingDevice& device : plan.skipped) {
        skipped.push_back(device.name);
        const auto& [tap, other] = device.shared_taps.front();
        warnings += fmt::format("{} is skipped: {} also uses tap {}\n", device.name, other, tap);
    }
    for (const fleet::WaitingDevice& device : plan.sharing) {
        warnings += shared_taps_text(device.name, device.shared_taps);
    }
    const std::string note =
        approved.empty() ? "" : confirm_new_bar(flags.asks(context), session, flags.bar);
    fleet::approve(session, approved, revision::who(), flags.bar);
    std::cerr << note;
    std::string text =
        approved.empty() && skipped.empty() ? "no device with an image token is waiting\n" : "";
    for (const std::string& name : approved) {
        text += name + " may send pours, and will start within about a minute\n";
    }
    if (!skipped.empty()) {
        warnings +=
            "Correct TAP_ID on the device and run `devices taps NAME --tap N`. If the number "
            "is "
            "right, approve the device by name.\n";
        context.exit_code = 1;
    }
    nlohmann::ordered_json result{{"controllers", approved}, {"skipped", skipped}};
    if (flags.names.size() == 1) {
        result["approved"] = flags.names.front();
    }
    print(context, result, text + warnings);
}

/// The text is the device's tapline.toml.
void create_token(const Context& context, const ControllerFlags& flags) {
    const auto root = chain_of(context, flags).back();
    pg::Session session(context.connect_options());
    const std::string note = confirm_new_bar(flags.asks(context), session, flags.bar);
    const auto made =
        fleet::create_image_token(session, flags.devices, flags.days, revision::who(), flags.bar);
    std::cerr << note;
    const std::string token = fleet::token_of(root.fingerprint(), made.code);
    const std::string id = fleet::code_id(made.code);
    print(
        context,
        {{"id", id},
         {"central", flags.url},
         {"token", token},
         {"max_devices", flags.devices},
         {"expires_at", made.expires_at}},
        fmt::format(
            "# Save this as tapline.toml on each SD card's boot partition.\n"
            "# Token {} enrols up to {} until {}.\n"
            "central = \"{}\"\n"
            "token = \"{}\"\n"
            "# name = \"bar-3\"    # default: the host name\n",
            id,
            counted(flags.devices, "device"),
            made.expires_at,
            flags.url,
            token
        )
    );
}

void print_tokens(const Context& context) {
    pg::Session session(context.connect_options());
    const auto tokens = fleet::list_image_tokens(session);
    TextTable table(
        {{"id", 9},
         {"state", 8},
         {"devices", 12},
         {"expires", 21},
         {.title = "by", .width = 20, .drop_order = 1},
         {"bar"}}
    );
    for (const auto& token : tokens) {
        const auto devices = fmt::format("{} of {}", token.used_devices, token.max_devices);
        table.add(
            token.id,
            token.state,
            devices,
            token.expires_at,
            token.created_by,
            token.bar.value_or("-")
        );
    }
    const std::string text = tokens.empty() ? "no image tokens\n" : table.text(terminal_columns());
    print(context, {{"tokens", tokens}}, text);
}

void revoke_token(const Context& context, const std::string& id) {
    pg::Session session(context.connect_options());
    fleet::revoke_image_token(session, id, revision::who());
    print(
        context,
        {{"revoked", id}},
        fmt::format("token {} is revoked; devices that have used it keep their status\n", id)
    );
}

void set_taps(const Context& context, const ControllerFlags& flags) {
    pg::Session session(context.connect_options());
    fleet::set_taps(session, flags.name, flags.taps, revision::who());
    const auto shared = fleet::find_shared_taps(session, flags.name, flags.taps);
    print(
        context,
        {{"controller", flags.name}, {"taps", flags.taps}, {"shared_taps", shared}},
        fmt::format(
            "{} may report for {}\n{}"
            "To settle pours that are in quarantine as tap_not_yours, run `tapline-central "
            "quarantine retry --all`. If they have the wrong number, use `quarantine resolve ID "
            "--tap N` instead.\n",
            flags.name,
            taps_text(flags.taps),
            shared_taps_text(flags.name, shared)
        )
    );
}

void mark_clock_seen(const Context& context, const ControllerFlags& flags) {
    pg::Session session(context.connect_options());
    actions::mark_clock_seen(session, flags.name, revision::who());
    print(context, {{"controller", flags.name}}, "The wrong clock is marked as seen.\n");
}

void add_taps(Command& verb, ControllerFlags& flags) {
    verb.add_option("--tap", flags.taps, "a tap that the device may report for; repeatable")
        ->in_range(std::int64_t{0}, std::int64_t{INT32_MAX})
        ->type_name("N");
}

void add_root_options(Command& verb, ControllerFlags& flags) {
    verb.add_option("--tls", flags.tls_directory, "the directory that `tls init` wrote")
        ->type_name("DIR");
    verb.add_option("--tls-ca", flags.ca, "the CA certificate")->type_name("FILE");
}

void add_enroll_options(Command& verb, ControllerFlags& flags) {
    add_taps(verb, flags);
    add_bar_option(verb, flags.bar);
    verb.add_option("--minutes", flags.minutes, "how long the token can be used")
        ->duration(std::chrono::minutes(1))
        ->in_range(std::int64_t{1}, max_minutes)
        ->capture_default_str();
    add_root_options(verb, flags);
    verb.add_flag("-y,--yes", flags.yes, "don't ask if a working device has this name");
}

std::string check_token_url(const std::string& url) {
    return trust::parse_address(url) ? "" : "write it as https://HOST:PORT";
}

void add_token_commands(Command& controllers, Context& context) {
    const auto flags = std::make_shared<ControllerFlags>();
    Command* family =
        add_verb(controllers, context, "token", "manage tokens for many devices from one SD image");
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central devices token create https://central.example:8443 --devices 20",
              "tapline-central devices token revoke 3f9a1c07"},
         .notes = "Devices that enrol with such a token wait for `devices approve` "
                  "(docs/guides/images.md)."}
    );
    Command* verb = add_verb(*family, context, "create", "print a tapline.toml with a new token");
    verb->add_option("url", flags->url, "central's address for the devices: https://HOST:PORT")
        ->required()
        ->check(check_token_url);
    verb->add_option("--devices", flags->devices, "how many devices may enrol")
        ->required()
        ->in_range(std::int64_t{1}, max_token_devices);
    verb->add_option("--days", flags->days, "how long the token can be used")
        ->duration(std::chrono::days(1))
        ->in_range(std::int64_t{1}, max_token_days)
        ->capture_default_str();
    add_bar_option(*verb, flags->bar);
    add_root_options(*verb, *flags);
    verb->callback([&context, flags] { create_token(context, *flags); });

    verb = add_verb(*family, context, "list", "list the tokens and how many devices used each");
    verb->callback([&context] { print_tokens(context); });

    verb = add_verb(*family, context, "revoke", "let no more devices enrol with a token");
    verb->add_option("id", flags->token_id, "the id that `token list` shows")->required();
    flags->add_to(*verb);
    verb->callback([&context, flags] {
        if (flags->allows(context, [&] {
                pg::Session session(context.connect_options());
                fleet::revoke_image_token(
                    session, flags->token_id, revision::who(), /*dry_run=*/true
                );
                return "SD cards with this token could never enrol.\n";
            })) {
            revoke_token(context, flags->token_id);
        }
    });
}

}  // namespace

void add_controllers_verbs(Command& app, Context& context) {
    Command* family = add_verb(app, context, "devices", "list, add and manage the Pis");
    add_fleet_verbs(*family, context);
    family->footer(
        {.examples =
             {"tapline-central devices enroll bar-3 --tap 3 --tap 4 --bar 'Old Town'",
              "tapline-central devices list",
              "tapline-central devices revoke bar-3 --reason 'stolen on Saturday'"}}
    );
    const auto flags = std::make_shared<ControllerFlags>();
    const auto add = [&](const char* name, const char* help, auto run) {
        Command* verb = add_verb(*family, context, name, help);
        verb->add_option("name", flags->name, "the device")->required();
        verb->callback([&context, flags, run] { run(context, *flags); });
        return verb;
    };
    Command* verb =
        add("enroll", "add a Pi: print its token, and the command to run on it", enroll);
    add_enroll_options(*verb, *flags);
    verb = add("revoke", "revoke a device's access", revoke_controller);
    flags->add_to(*verb, add_reason_option(*verb, flags->reason));

    verb = add("retire", "remove a device for good", retire);
    flags->add_to(*verb, add_reason_option(*verb, flags->reason));
    verb->add_option(
            "--journal", flags->journal, "retire only this journal, after its SD card was replaced"
    )
        ->type_name("UUID");
    verb->footer(
        {.examples = {"tapline-central devices retire bar-3 --reason 'drowned in the cellar'"},
         .notes = "This is permanent: the name can't be enrolled again. Late pours of the device "
                  "are kept in quarantine. With --journal the device stays active, and central "
                  "stops waiting for that journal."}
    );

    verb = add_verb(*family, context, "approve", "let devices that wait for approval send pours");
    const Option* names = verb->add_option("name", flags->names, "the devices");
    verb->add_flag("--all", flags->all, "every waiting device that enrolled with an image token")
        ->excludes(names);
    add_bar_option(*verb, flags->bar);
    verb->footer(
        {.examples = {"tapline-central devices approve bar-3"},
         .notes = "--all skips a device that shares its tap number with another, and then exits 1."}
    );
    verb->callback([&context, flags] { approve_controllers(context, *flags); });

    verb = add("taps", "set the taps that a device may report for", set_taps);
    add_taps(*verb, *flags);
    verb->footer(
        {.examples = {"tapline-central devices taps bar-3 --tap 3"},
         .notes = "Without --tap the device may report for every tap."}
    );

    add("clock-seen", "stop reporting a device's wrong clock", mark_clock_seen)
        ->footer({.examples = {"tapline-central devices clock-seen bar-3"}});
    add_token_commands(*family, context);
    add_assign_bar_command(*family, context);
    add_forks_verbs(*family, context);
}

}  // namespace tapline::cli
