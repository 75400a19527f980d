#include "central/cli/support/production_hints.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/ops/backup/restore.hpp"
#include "central/ops/backup/take.hpp"
#include "central/schema/migration/version_mismatch.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

bool suggests_stamp(const Error& error) {
    constexpr std::string_view codes[] = {"half_done", "digest_changed", "not_at_head"};
    return std::ranges::contains(codes, error.code()) ||
           dynamic_cast<const revision::VersionTableError*>(&error) != nullptr;
}

bool may_want_grants(const Context& context, const Error& error) {
    if (error.code() != "nothing_to_do") {
        return false;
    }
    const change::Settings& settings = context.settings().change;
    return !settings.app_role.empty() || !settings.gateway_role.empty() ||
           !settings.page_role.empty();
}

std::string instead_of_stamp(
    const Context& context, const std::string& directory, const Error& error
) {
    if (error.code() == "half_done") {
        return "`tapline-central change apply` finishes the interrupted change, and "
               "`tapline-central "
               "change undo` rolls it back";
    }
    if (error.code() == "digest_changed") {
        return "restore the file as it was applied (version control has it) and put the change "
               "into a new revision";
    }
    const migration::Scope scope{{"", directory}, context.connect_options()};
    std::string advice = migration::repair_advice(migration::recognise(scope), scope, "`");
    if (!advice.empty()) {
        return advice;
    }
    return fmt::format(
        "production is migrated by a change: `tapline-central change apply{}`{}",
        revision::directory_option(directory),
        error.code() == "not_at_head"
            ? "; or name another --head, or compare a file with --from-schema schema.sql"
            : ", with --stamp REVISION if the schema matches that revision already"
    );
}

/// Whether the server answers, and lacks a database or table of which this machine has backups.
bool has_lost_data(const Context& context, const Error& error) {
    const std::filesystem::path backups = context.settings().backup.directory;
    const bool lacks_table = error.sqlstate() == "42P01" || error.code() == "unknown_schema";
    std::error_code unreadable;
    if ((!lacks_table && error.kind() != ErrorKind::unreachable) ||
        !std::filesystem::exists(backups, unreadable)) {
        return false;
    }
    const auto backup = backup::newest_verified_by_name(backup::Store(backups), context.database());
    pg::ConnectOptions options = context.connect_options();
    options.admit = nullptr;
    options.connect_timeout = std::chrono::seconds(2);
    pg::Session session(backup::reachable_database(options));
    if (!lacks_table) {
        return session.query("SELECT FROM pg_database WHERE datname = $1", backup.database).empty();
    }
    return backup::heads_of(session) == backup.heads &&
           std::ranges::any_of(backup.tables, [&session](const auto& table) {
               return session.boolean("SELECT to_regclass($1) IS NULL", table.first);
           });
}

}  // namespace

std::string stamp_by_change(const revision::LineageSet& set, const RevisionOptions& options) {
    std::string arguments;
    // By ids, because a change has no --lineage and `heads` would mean both.
    std::vector<revision::StampPart> parts;
    try {
        parts = revision::plan_set_stamp(
            set, revision::AppliedHeads(set.size()), options.targets, true
        );
    } catch (const Error&) {
        // An unknown or relative name; the refusal comes first.
        arguments = " REVISION";
    }
    for (std::size_t i = 0; i < parts.size(); ++i) {
        if (parts[i].named && parts[i].plan.heads_after.empty()) {
            arguments += " " + migration::base_of(set[i].lineage);
        }
        for (const std::string& id : parts[i].plan.heads_after) {
            arguments += " " + id;
        }
    }
    for (const std::string& difference : options.accept) {
        arguments += " --accept " + in_shell_quotes(difference);
    }
    arguments += revision::directory_option(options.directory);
    return fmt::format("`{}` starts a change", migration::plan_stamp_command(arguments));
}

std::string plan_grants_advice(pg::Session& session, const std::string& directory) {
    revision::Ledger ledger(session);
    std::vector<std::string> heads;
    if (!revision::keeps_alembic(session)) {
        heads = ledger.heads(revision::LineageName::app);
    }
    const revision::LineageSet built_in = RevisionOptions().load();
    // A recording bar needn't have a checkout, and stamping tapline's own head does as well.
    if (directory.empty() && heads == std::vector<std::string>{"0001_pour_log"}) {
        heads.clear();
    }
    const bool needs_files = std::ranges::any_of(heads, [&built_in](const std::string& id) {
        return built_in.front().lineage.find(id) == nullptr;
    });
    if (heads.empty()) {
        heads = ledger.heads(revision::LineageName::tapline);
    }
    if (heads.empty()) {
        return "onboard the database (docs/runbooks/onboarding.md)";
    }
    return fmt::format(
        "run `tapline-central change apply --title grants --stamp {} --to {}{}`",
        joined(heads, " "),
        heads.front(),
        needs_files && directory.empty() ? " --dir DIR" : revision::directory_option(directory)
    );
}

std::optional<std::string> production_hint(
    const Context& context, const std::string& directory, const Error& error
) {
    try {
        if (has_lost_data(context, error)) {
            return "the database or one of its tables is gone. `sudo tapline-central rebuild` "
                   "restores it (docs/runbooks/restore.md)";
        }
        if (error.code() == "unknown_revision" ||
            dynamic_cast<const revision::VersionTableError*>(&error) != nullptr) {
            if (auto found =
                    migration::find_vanished({{"", directory}, context.connect_options()})) {
                return std::move(found->advice);
            }
        }
        const bool grants = may_want_grants(context, error);
        if (!grants && !suggests_stamp(error)) {
            return std::nullopt;
        }
        pg::Session session(context.connect_options());
        if (!access::is_production(session)) {
            return std::nullopt;
        }
        return grants ? error.hint() + "; to apply only the grants, " +
                            plan_grants_advice(session, directory)
                      : instead_of_stamp(context, directory, error);
    } catch (const Error&) {
        // The first error is the one that counts.
        return std::nullopt;
    }
}

}  // namespace tapline::cli
