// people add, role, password, remove, list, log.
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/confirm.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/password_input.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/web/data/people.hpp"
#include "central/web/views/view_audit.hpp"
#include "common/command_line.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::access {
TAPLINE_TO_JSON(AuditEntry, at, who, address, action, detail, outcome, person, amount_cents)
}  // namespace tapline::access

namespace tapline::cli {

namespace {

struct PeopleFlags : Confirmation {
    std::string name;
    std::string role = "see";
    std::string server_user;
    bool by_proxy = false;
    bool shows_previews = false;
    std::int64_t limit = 100;
};

std::string new_password_hash(const PeopleFlags& flags) {
    return flags.by_proxy ? "" : read_password_hash();
}

void print_role(const Context& context, const PeopleFlags& flags) {
    print(
        context,
        {{"name", flags.name}, {"role", flags.role}},
        fmt::format("{} has the role {}\n", flags.name, flags.role)
    );
}

void add_person(const Context& context, pg::Session& session, const PeopleFlags& flags) {
    page::add_account(
        session,
        {flags.name, page::role_of(flags.role), new_password_hash(flags), "", flags.server_user},
        revision::who()
    );
    print_role(context, flags);
}

void change_role(const Context& context, pg::Session& session, const PeopleFlags& flags) {
    page::set_role(session, flags.name, page::role_of(flags.role), revision::who());
    print_role(context, flags);
}

void change_password(const Context& context, pg::Session& session, const PeopleFlags& flags) {
    page::set_password(session, flags.name, new_password_hash(flags), revision::who());
    print(
        context,
        {{"name", flags.name}},
        fmt::format("the old password and the sessions of {} no longer work\n", flags.name)
    );
}

void remove_person(const Context& context, pg::Session& session, const PeopleFlags& flags) {
    const auto effect = [&] {
        const auto accounts = page::list_accounts(session);
        if (std::ranges::count(accounts, flags.name, &page::Account::name) == 0) {
            return fmt::format("No account is spelled {}.\n", printable(flags.name));
        }
        return fmt::format(
            "This would remove the account {}.{}\n",
            flags.name,
            accounts.size() == 1
                ? " It is the last, so a page on the loopback address would need no login."
                : ""
        );
    };
    if (!flags.allows(context, effect)) {
        return;
    }
    page::remove_account(session, flags.name, revision::who());
    const char* open =
        page::has_accounts(session)
            ? ""
            : "; no account is left, so a page on the loopback address needs no login";
    print(context, {{"removed", flags.name}}, fmt::format("{} is removed{}\n", flags.name, open));
}

void list_people(const Context& context, pg::Session& session, const PeopleFlags& /*flags*/) {
    auto json = nlohmann::ordered_json::array();
    const TextTable table({{.width = 30}, {}});
    std::string text;
    for (const page::Account& one : page::list_accounts(session)) {
        const bool by_proxy = one.password_hash.empty();
        json.push_back(
            {{"name", one.name},
             {"role", to_string(one.role)},
             {"by_proxy", by_proxy},
             {"server_user", one.server_user}}
        );
        text += table.row(
            one.name,
            to_string(one.role) +
                (one.server_user.empty() ? "" : ", server login " + one.server_user) +
                (by_proxy ? ", logs in only through the proxy" : "")
        );
    }
    print(context, {{"people", json}}, text.empty() ? "no accounts\n" : text);
}

void print_audit_log(const Context& context, pg::Session& session, const PeopleFlags& flags) {
    use_bar_wording(session);
    const auto entries =
        access::read_audit_log(session, {0, flags.limit, flags.shows_previews || context.json});
    const TextTable table({{.gap = 2}, {"", 16}, {"", 15}, {"", 20}, {"", 16}, {}});
    std::string text;
    for (const access::AuditEntry& one : entries) {
        const std::string line =
            terminal_columns()
                ? health::when_of(one.at).iso_utc() + "  " + page::audit_line(english_view(), one) +
                      '\n'
                : table.row(one.at, one.who, one.address, one.action, one.outcome, one.detail);
        text += terminal_text(terminal_columns() ? with_local_times(line, false) : line);
    }
    print(context, {{"events", entries}}, text.empty() ? "nothing is recorded\n" : text);
}

}  // namespace

void add_people_verbs(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("people", "manage the accounts of the page, and read the audit log");
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central people add anna --role approve",
              "tapline-central people password anna",
              "tapline-central people remove anna",
              "tapline-central people role anna settle"},
         .notes = "Passwords are asked for, or read from standard input."}
    );
    const auto flags = std::make_shared<PeopleFlags>();
    const auto add = [&](const char* name, const char* help, decltype(&add_person) run) {
        Command* verb = add_verb(*family, context, name, help);
        verb->callback([&context, flags, run] {
            pg::Session session(context.connect_options());
            run(context, session, *flags);
        });
        return verb;
    };
    Command* adding = add("add", "add an account", add_person);
    Command* role = add("role", "change the role of an account", change_role);
    Command* password =
        add("password", "set a new password and end the account's sessions", change_password);
    Command* removing = add("remove", "remove an account", remove_person);
    flags->add_to(*removing);
    for (Command* verb : {adding, role, password, removing}) {
        verb->add_option("name", flags->name, "the person's name or e-mail address")->required();
    }
    for (Command* verb : {adding, password}) {
        verb->add_flag(
            "--by-proxy",
            flags->by_proxy,
            "no password: this person logs in through a trusted proxy"
        );
    }
    const std::vector<std::string> roles{"see", "settle", "approve"};
    adding->add_option("--role", flags->role, "each role includes those before it; default: see")
        ->one_of(roles);
    adding
        ->add_option(
            "--server-user",
            flags->server_user,
            "this person's login on the server, if it differs from the account's name. Central "
            "links the two names, so that nobody can review their own change"
        )
        ->type_name("NAME");
    role->add_option("role", flags->role, "the new role")->required()->one_of(roles);
    add("list", "list the accounts", list_people);
    Command* log = add("log", "list decisions, logins and refusals, newest first", print_audit_log);
    log->add_flag(
        "--previews", flags->shows_previews, "also list the page's previews, as --json does"
    );
    log->add_option("--limit", flags->limit, "show at most N lines")
        ->in_range(1, 100'000)
        ->type_name("N");
}

}  // namespace tapline::cli
