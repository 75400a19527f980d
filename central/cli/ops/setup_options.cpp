#include "central/cli/ops/setup_options.hpp"

#include "central/cli/ingest/bars.hpp"
#include "central/cli/support/typed_word.hpp"
#include "common/quantity.hpp"

namespace tapline::cli {

namespace {

void add_new_bar_options(Command& command, SetupOptions& options) {
    setup::Answers& answers = options.answers;
    command.add_flag(
        "--charge", options.charges, "in an empty database: charge guests by their cards"
    );
    command
        .add_flag("--record-only", options.only_records, "in an empty database: only record pours")
        ->excludes("--charge");
    command.add_option("--currency", answers.currency, "is shown after each amount, such as EUR")
        ->type_name("TEXT");
    command.add_option("--units", answers.units, "of displayed volumes: metric, us or imperial")
        ->type_name("UNITS")
        ->check([](const std::string& value) {
            return parse_units(value) ? "" : "must be metric, us or imperial";
        });
    command.add_option("--account", answers.account, "turn the page on, with this first account")
        ->type_name("NAME");
    command.add_flag(
        "--nightly-backup", answers.backs_up_nightly, "take a backup now and every night"
    );
    command
        .add_option(
            "--copy-command", answers.copy_command, "copies each backup, {file}, off this server"
        )
        ->type_name("COMMAND");
    command
        .add_flag("--no-copy", answers.accepts_no_copy, "accept that backups stay on this server")
        ->excludes("--copy-command");
}

}  // namespace

void add_setup_options(Command& command, SetupOptions& options) {
    setup::Answers& answers = options.answers;
    command
        .add_option("--name", answers.names, "name or address that agents connect to; repeatable")
        ->type_name("HOST");
    command.add_option("--listen", answers.listen, "local address, default 0.0.0.0:8443")
        ->type_name("HOST:PORT");
    command.add_option(
        "--contact", answers.contacts, "whom to call if a migration fails; repeatable"
    );
    command.add_flag("--one-person", options.one_person, "one person holds all roles of a change");
    command.add_flag("--team", options.team, "stop after the rehearsal until others approve")
        ->excludes("--one-person");
    command.add_option("--device", options.controller, "the name of the Pi to invite")
        ->type_name("NAME")
        ->capture_default_str();
    add_new_bar_options(command, options);
    add_bar_option(command, options.bar);
    command.add_option("--tap", options.taps, "a tap that this Pi may report; default: any")
        ->in_range(0, 2147483647)
        ->type_name("N");
    command
        .add_option("--accept", options.accept, "a schema difference to accept, with the reason")
        ->type_name("OBJECT=REASON");
    command
        .add_option(
            "--recovery-key", options.recovery_key, "where to write the recovery key of backups"
        )
        ->type_name("FILE");
    command.add_flag("--no-start", options.no_start, "only print the command that starts central");
    command.add_option("--root", options.root, "where /etc and systemd are, for tests")->hidden();
    add_confirm_option(command, options.change.confirm);
}

}  // namespace tapline::cli
