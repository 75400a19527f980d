// maintainers, grants: which role may do what to the schema.
#include <array>
#include <memory>

#include <fmt/format.h>

#include "central/cli/support/production_hints.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/access/grants.hpp"
#include "central/db/access/maintainers.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::access {
TAPLINE_TO_JSON(Maintainer, role, added_by, added_person, added_at, can_log_in)
}

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

struct AccessOptions {
    std::string role;
    std::string gateway_role;
    std::string page_role;
    std::string reason;
    bool dry_run = false;
    bool revoke = false;
    bool guest_names = false;
    bool no_guest_names = false;
};

Json list_json(const access::MaintainerList& list) {
    return {
        {"maintainers", list.listed},
        {"list_kept", list.kept},
        {"readable", list.readable || !list.kept},
        {"database_owner", list.owner},
        {"you", list.person},
        {"you_may_stamp", list.may_maintain}};
}

std::string list_text(const access::MaintainerList& list) {
    std::string text;
    for (const access::Maintainer& one : list.listed) {
        text += fmt::format(
            "{}  since {}, by {} ({}){}\n",
            one.role,
            one.added_at,
            one.added_by,
            one.added_person,
            one.can_log_in ? "" : "  can no longer log in"
        );
    }
    if (list.kept && !list.readable) {
        text += "there is a list of maintainers, which your role may not read\n";
    } else if (list.listed.empty()) {
        text += fmt::format(
            "nobody is listed{}. While the list is empty, {} (owner of the database) and "
            "superusers may stamp. The first role that stamps or adds somebody becomes a "
            "maintainer\n",
            list.kept ? "" : " (`upgrade --lineage tapline` creates the list)",
            list.owner
        );
    }
    return text +
           fmt::format(
               "you are {}, who {} stamp\n", list.person, list.may_maintain ? "may" : "may not"
           );
}

void show_list(const Context& context) {
    pg::Session session(context.connect_options());
    const access::MaintainerList list = access::read_maintainers(session);
    print(context, list_json(list), list_text(list));
}

void add_to_maintainers(const Context& context, const AccessOptions& options) {
    pg::Session session(context.connect_options());
    const access::Added added = access::add_maintainer(session, options.role, revision::who());
    std::string text = fmt::format("{} is a maintainer\n", options.role);
    Json also = nullptr;
    if (added.caller_too) {
        const std::string person = access::read_maintainers(session).person;
        also = person;
        text += fmt::format("{} created the list and is also a maintainer\n", person);
    }
    for (const std::string& statement : added.left_to_do) {
        text += fmt::format("the table's owner must still run: {};\n", statement);
    }
    print(
        context,
        {{"added", options.role}, {"also_listed", also}, {"left_to_do", added.left_to_do}},
        text
    );
}

void remove(const Context& context, const AccessOptions& options) {
    pg::Session session(context.connect_options());
    const std::string reason = printable(options.reason, 1'000);
    access::remove_maintainer(session, options.role, revision::who(), reason);
    print(
        context,
        {{"removed", options.role}},
        fmt::format("{} is no longer a maintainer\n", options.role)
    );
}

std::string instead_of_grants(pg::Session& session, const AccessOptions& options) {
    if (options.revoke) {
        return "Remove the role from [change] in central.toml, put the SQL that --dry-run prints "
               "into a revision, and run it with `tapline-central change apply`";
    }
    if (options.guest_names || options.no_guest_names) {
        return "GRANT or REVOKE the SELECT on the names' columns yourself; --guest-names --dry-run "
               "prints it last. Later changes keep that choice";
    }
    if (!options.page_role.empty()) {
        return fmt::format(
            "Run `sudo tapline-central settings set change.page_role {}`, then {}",
            in_shell_quotes(options.page_role),
            plan_grants_advice(session, "")
        );
    }
    const bool gateway = !options.gateway_role.empty();
    return fmt::format(
        "Every change applies the grants of app_role and gateway_role. Run `sudo tapline-central "
        "settings set change.{} {}`, then {}",
        gateway ? "gateway_role" : "app_role",
        in_shell_quotes(gateway ? options.gateway_role : options.role),
        plan_grants_advice(session, "")
    );
}

void grant_roles(const Context& context, const AccessOptions& options) {
    if (std::ranges::count(std::array{options.role, options.gateway_role, options.page_role}, "") !=
        2) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "name exactly one role",
            "give --app-role, --gateway-role or --page-role"
        );
    }
    pg::Session session(context.connect_options());
    const bool gateway = !options.gateway_role.empty();
    const bool for_page = !options.page_role.empty();
    const auto names = options.guest_names      ? access::GuestNames::readable
                       : options.no_guest_names ? access::GuestNames::hidden
                                                : access::GuestNames::unchanged;
    const access::GrantPlan plan =
        for_page  ? access::plan_page_grants(session, options.page_role, options.revoke, names)
        : gateway ? access::plan_gateway_grants(session, options.gateway_role, options.revoke)
                  : access::plan_app_grants(session, options.role, options.revoke);
    std::string text;
    for (const std::string& statement : plan.statements) {
        text += statement + ";\n";
    }
    if (!options.dry_run) {
        if (!revision::is_being_connected(session) && access::is_production(session)) {
            access::refuse_in_production(session, "grants", instead_of_grants(session, options));
        }
        access::run_grants(session, plan, options.revoke);
        const char* given = for_page  ? "has only the privileges that the page needs"
                            : gateway ? "has only the privileges that `serve` needs"
                                      : "reads and writes rows, and can't create anything in this "
                                        "database";
        text += fmt::format(
            "-- done: {} {}\n", plan.role, options.revoke ? "no longer has these privileges" : given
        );
    }
    print(
        context,
        {{"role", plan.role}, {"statements", plan.statements}, {"done", !options.dry_run}},
        text
    );
}

Option* add_role(Command& verb, AccessOptions& options) {
    return verb.add_option("role", options.role, "a PostgreSQL login role")->required();
}

void add_maintainers_verb(Command& app, Context& context) {
    Command* family = add_verb(app, context, "maintainers", "manage the roles that may stamp");
    family->allow_subcommand();
    family->footer(
        {.examples =
             {"tapline-central maintainers",
              "tapline-central maintainers add anna",
              "tapline-central maintainers remove anna --reason 'left the bar'"}}
    );
    family->callback([&context, family] {
        if (!family->got_subcommand()) {
            show_list(context);
        }
    });

    Command* list =
        add_verb(*family, context, "list", "list the maintainers, with who added each and when");
    list->callback([&context] { show_list(context); });

    const auto added = std::make_shared<AccessOptions>();
    Command* verb =
        add_verb(*family, context, "add", "add a role, with the privileges needed to stamp");
    add_role(*verb, *added);
    verb->callback([&context, added] { add_to_maintainers(context, *added); });

    const auto removed = std::make_shared<AccessOptions>();
    verb =
        add_verb(*family, context, "remove", "remove a role; the last maintainer can't be removed");
    add_role(*verb, *removed);
    add_reason_option(*verb, removed->reason);
    verb->callback([&context, removed] { remove(context, *removed); });
}

void add_grants_verb(Command& app, Context& context) {
    const auto options = std::make_shared<AccessOptions>();
    Command* verb = add_verb(
        app,
        context,
        "grants",
        "set the privileges of the role that the application, `serve` or the page uses"
    );
    verb->add_option("--app-role", options->role, "the login role of the bar's application")
        ->type_name("ROLE");
    verb->add_option("--gateway-role", options->gateway_role, "the role with which `serve` logs in")
        ->type_name("ROLE");
    const Option* page_role =
        verb->add_option("--page-role", options->page_role, "the role with which the page logs in")
            ->type_name("ROLE");
    verb->add_flag(
            "--guest-names",
            options->guest_names,
            "from now on, let the page read the guests' names"
    )
        ->needs(page_role);
    verb->add_flag(
            "--no-guest-names", options->no_guest_names, "hide the names from the page again"
    )
        ->needs(page_role)
        ->excludes("--guest-names");
    verb->add_flag("--dry-run", options->dry_run, "print the SQL without running it");
    verb->add_flag("--revoke", options->revoke, "revoke the privileges that this command grants");
    verb->footer(
        {.examples =
             {"tapline-central grants --app-role bar_app --dry-run",
              "tapline-central grants --app-role bar_app",
              "tapline-central grants --gateway-role tapline_gateway"}}
    );
    verb->callback([&context, options] { grant_roles(context, *options); });
}

}  // namespace

void add_access_verbs(Command& app, Context& context) {
    add_maintainers_verb(app, context);
    add_grants_verb(app, context);
}

}  // namespace tapline::cli
