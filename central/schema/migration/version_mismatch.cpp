#include "central/schema/migration/version_mismatch.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <tuple>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/ledger_files.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::migration {

namespace {

using revision::LineageName;
using revision::StateHeads;
using revision::VersionState;

/// Of chains that were deleted: nobody has files with these ids.
constexpr std::array<std::string_view, 2> deleted_revision_ids{"57c6ac405ef5", "a04b8900ce88"};

/// More than this are put right, not accepted.
constexpr std::size_t most_accepted = 12;

// The owner of what revisions change; schema public's may be the role pg_database_owner.
constexpr std::string_view owner_sql =
    "SELECT pg_get_userbyid(coalesce("
    "(SELECT c.relowner FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "WHERE n.nspname = 'public' AND c.relname = 'alembic_version'), "
    "(SELECT nspowner FROM pg_namespace WHERE nspname = 'tapline'), d.datdba)), session_user "
    "FROM pg_database d WHERE d.datname = current_database()";
constexpr std::string_view has_tables_sql =
    "SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "WHERE c.relkind IN ('r', 'p') AND n.nspname <> 'tapline' "
    "AND n.nspname <> 'information_schema' AND n.nspname NOT LIKE 'pg\\_%' "
    "AND c.relname <> 'alembic_version')";

std::string shown_heads(const StateHeads& heads) {
    return heads.empty() ? "nothing at all" : joined(heads, " and ");
}

Recognition recognise_one(
    const revision::LineageSet& set,
    std::size_t index,
    const catalog::Catalog& live,
    catalog::LikenessOptions options,
    pg::Session& session
) {
    revision::Ledger ledger(session);
    Recognition one;
    one.lineage = set[index].name;
    one.base = base_of(set[index].lineage);
    one.has_table = ledger.has_table(one.lineage);
    one.rows = ledger.heads(one.lineage);
    options.rows = one.rows;
    std::ranges::copy_if(one.rows, std::back_inserter(one.unknown), [&](const std::string& id) {
        return set[index].lineage.find(id) == nullptr;
    });
    const auto all = catalog::likenesses(set, index, live, options);
    for (const catalog::Likeness& each : all) {
        if (each.equal()) {
            one.equal.push_back(each.heads);
        }
    }
    // A stamp below a revision that has run would make it run again. Only a schema that is exactly
    // an earlier one, under a version table that the files know, proves that it was taken back.
    const revision::Lineage& files = set[index].lineage;
    const revision::IdSet ran = one.lineage == LineageName::app
                                    ? revision::revisions_that_ran(session, files)
                                    : revision::IdSet{};
    const auto rank = [&](const catalog::Likeness& state) {
        const revision::IdSet applied = files.with_ancestors(state.heads);
        const auto repeated = std::ranges::count_if(ran, [&](const std::string& id) {
            return files.find(id) != nullptr && !applied.contains(id);
        });
        return std::tuple(
            one.unknown.empty() ? 0 : repeated,
            !state.equal(),
            state.equal() ? 0 : state.distance,
            repeated
        );
    };
    one.nearest = std::ranges::min(all, {}, rank);
    one.state = revision::judge_version(set[index].lineage, one.has_table, one.rows, one.equal);
    if (one.rows.empty() && one.nearest.heads.empty()) {
        one.state = VersionState::fresh;  // tables of somebody else's at most
    }
    return one;
}

/// The schema tapline beside tables that aren't the bar's: no revision makes it from nothing.
Recognition recognise_beside_own_tables(
    const revision::LineageSet& set, const catalog::LikenessOptions& like, revision::Ledger& ledger
) {
    Recognition one;
    one.lineage = LineageName::tapline;
    one.has_table = true;
    one.rows = ledger.heads(one.lineage);
    catalog::CheckOptions check;
    check.connect = like.connect;
    check.only = one.lineage;
    check.accepted = like.accepted;
    one.nearest.heads = one.rows;
    one.nearest.findings = catalog::check_database(set, check);
    if (one.nearest.findings.empty()) {
        one.equal.push_back(one.rows);
    }
    one.state = one.nearest.findings.empty() ? VersionState::fits : VersionState::wrong;
    return one;
}

std::string describe_version_table(const Recognition& one) {
    const std::string rows = joined(one.rows);
    switch (one.state) {
        case VersionState::fits:
            return fmt::format("the version table says {}, and the schema matches", rows);
        case VersionState::fresh:
            return "no revision is applied, and none of the lineage's objects exist";
        case VersionState::missing:
            return "there is no version table";
        case VersionState::empty:
            return "the version table is empty";
        case VersionState::several:
            return fmt::format(
                "the version table has {} rows that conflict: {}", one.rows.size(), rows
            );
        case VersionState::unknown:
            return fmt::format("the version table says {}, and no file has that id", rows);
        case VersionState::ahead:
            return fmt::format("stamped ahead: the version table says {}", rows);
        case VersionState::behind:
            return fmt::format("stamped behind: the version table says {}", rows);
        case VersionState::wrong:
            return fmt::format("stamped incorrectly: the version table says {}", rows);
    }
    return rows;
}

bool has_no_tables(const Scope& scope) {
    pg::Session session(scope.connect);
    return !session.run(has_tables_sql)[0].boolean(0);
}

bool has_unknown(const revision::LineageSet& set, const revision::AppliedHeads& applied) {
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (revision::heads_with_files(set[i].lineage, applied[i]) != applied[i]) {
            return true;
        }
    }
    return false;
}

bool app_is_at_base(const revision::LineageSet& set, const revision::AppliedHeads& applied) {
    return set.front().name == LineageName::app && applied.front().empty();
}

std::string describe_mismatches(const std::vector<Recognition>& all) {
    std::vector<std::string> troubles;
    for (const Recognition& one : all) {
        if (!one.is_fine()) {
            troubles.push_back(fmt::format("{}: {}", to_string(one.lineage), describe(one)));
        }
    }
    return joined(troubles, "; ");
}

/// Tables and columns are left out: renaming them would break the bar's running program.
void find_renames(const Scope& scope, Recognition& one) {
    const auto has = [&one](catalog::Change change) {
        return std::ranges::count(one.nearest.findings, change, &catalog::Finding::change) > 0;
    };
    if (!has(catalog::Change::added) || !has(catalog::Change::removed)) {
        return;
    }
    const std::vector<draft::Item> items = repair_items(scope, one);
    for (const draft::Item& item : items) {
        const catalog::ObjectId& object = item.object;
        if ((object.kind() == "index" || object.part_kind() == "constraint") &&
            !item.renamed_to.empty() &&
            std::ranges::find(items, item.renamed_to, &draft::Item::object) != items.end()) {
            one.renames.push_back(item.up);
        }
    }
}

/// The better way, which is named before repair_command(); empty: there is none.
std::string rename_advice(const std::vector<Recognition>& all, bool on_lines) {
    std::string sql;
    for (const Recognition& one : all) {
        for (const std::string& statement : one.renames) {
            sql += (on_lines ? "\n  " : " ") + statement;
        }
    }
    return sql.empty() ? ""
                       : fmt::format(
                             "first run this in psql:{}{}then run `recognise` again; only if you "
                             "want to keep the other names, ",
                             sql,
                             on_lines ? "\n" : " "
                         );
}

bool suggests_wrong_version(const Error& error) {
    // duplicate and undefined: table, column, object
    constexpr std::array<std::string_view, 6> states{
        "42P07", "42701", "42710", "42P01", "42703", "42704"};
    return std::ranges::contains(states, error.sqlstate());
}

std::optional<std::string> owner_hint(const Scope& scope) {
    try {
        pg::Session session(scope.connect);
        const pg::Result rows = session.run(owner_sql);
        if (rows[0].text(0) != rows[0].text(1)) {
            return fmt::format(
                "{} may not do this: connect as {}, which owns the schema, or as a login that is a "
                "member of it",
                rows[0].text(1),
                rows[0].text(0)
            );
        }
    } catch (const Error&) {
        // The first error is the one that counts.
    }
    return std::nullopt;
}

std::string revert_command(const Scope& scope) {
    return "tapline-central upgrade --revert" + revision::directory_option(scope.directory);
}

std::optional<Mismatch> find_vanished_in(
    pg::Session& session, const Scope& scope, const revision::LineageSet& set
) {
    if (scope.directory.empty() || set.front().name != LineageName::app) {
        return std::nullopt;
    }
    const revision::Lineage& files = set.front().lineage;
    std::vector<std::string> ids = revision::Ledger(session).heads(LineageName::app);
    std::erase_if(ids, [&files](const std::string& id) { return files.find(id) != nullptr; });
    if (ids.empty() || !std::ranges::includes(revision::revisions_that_ran(session, files), ids)) {
        return std::nullopt;
    }
    // Files that share nothing with the database are another project's.
    const auto logged = revision::Ledger(session).digests(LineageName::app);
    if (std::ranges::none_of(logged, [&](const auto& row) { return files.find(row.first); })) {
        return std::nullopt;
    }
    const auto stored = revision::find_stale_revisions(session, set);
    if (stored) {
        ids = stored->ids(revision::StaleRevision::Kind::vanished);
    }
    Mismatch found{
        VersionState::unknown,
        fmt::format("app: this database has run {}, and no file here has that id", joined(ids)),
        {},
        {},
        true};
    if (access::environment_of(session).environment != access::Environment::dev) {
        found.advice = fmt::format(
            "your checkout may just be old: pull, and try again. If the revision was withdrawn on "
            "purpose, {}`tapline-central deploy --undo{}` reverts its deployment. If a restore has "
            "brought back a revision that you had deleted, take its file from version control",
            stored ? "" : "take its file from version control for now; then ",
            revision::directory_option(scope.directory)
        );
    } else if (stored) {
        found.command = revert_command(scope);
        found.files_first = false;
        found.advice = fmt::format(
            "`{}` reverts it with the downgrade that the database has stored, and applies your "
            "files",
            found.command
        );
    } else {
        found.advice =
            "the database has no copy of it: check out the commit that has its file, and run "
            "`tapline-central downgrade` there";
    }
    return found;
}

/// An id whose file is probably elsewhere isn't worth a replay of all revisions.
std::optional<Mismatch> find_foreign(
    const Scope& scope, const revision::LineageSet& set, const revision::AppliedHeads& applied
) {
    for (std::size_t i = 0; i < set.size(); ++i) {
        Recognition one;
        one.rows = one.unknown = applied[i];
        std::erase_if(one.unknown, [&](const auto& id) { return set[i].lineage.find(id); });
        if (!has_files_elsewhere({one})) {
            continue;
        }
        one.state = revision::judge_version(set[i].lineage, true, one.rows, {});
        one.other_files = true;  // Without a look at the schema, no stamp can be advised.
        return Mismatch{
            one.state,
            fmt::format("{}: {}", to_string(set[i].name), describe_version_table(one)),
            {},
            fmt::format(
                "{}; `tapline-central recognise{}` compares the schema with these files",
                set[i].name == LineageName::app ? repair_advice({one}, scope, "")
                                                : "a newer tapline has migrated it: install that",
                revision::directory_option(scope.directory)
            ),
            true};
    }
    return std::nullopt;
}

/// A corrected downgrade counts only beside the upgrade that ran, which its author may have lost.
std::optional<std::string> failed_copy_hint(const Scope& scope, const Error& error) {
    const auto* failure = dynamic_cast<const revision::StatementError*>(&error);
    if (failure == nullptr || scope.directory.empty()) {
        return std::nullopt;
    }
    try {
        pg::Session session(scope.connect);
        const auto applied = revision::find_stale_revisions(session, load_with_dependencies(scope));
        if (!applied) {
            return std::nullopt;
        }
        for (const revision::StaleRevision& stale : applied->stale) {
            if (stale.copy.name == failure->file() &&
                stale.kind != revision::StaleRevision::Kind::downgrade_corrected) {
                return fmt::format(
                    "the stored downgrade of {} has failed. Use this as its file for now, correct "
                    "only the downgrade, and run `tapline-central downgrade`:\n{}",
                    stale.id,
                    stale.copy.bytes
                );
            }
        }
    } catch (const Error&) {
        // The first error is the one that counts.
    }
    return std::nullopt;
}

/// Returns nothing unless this is a dev database that can revert its edited revisions.
std::optional<std::string> edited_draft_hint(const Scope& scope, const Error& error) {
    pg::Session session(scope.connect);
    if (scope.directory.empty() ||
        access::environment_of(session).environment != access::Environment::dev ||
        !revision::find_stale_revisions(session, load_with_dependencies(scope))) {
        return std::nullopt;
    }
    return fmt::format(
        "if it is a draft, `{}` reverts it as it ran, and applies the edited file. Otherwise {}",
        revert_command(scope),
        error.hint()
    );
}

}  // namespace

bool is_about_stale_files(const Error& error) {
    return error.code() == "unknown_revision" || error.code() == "digest_changed";
}

std::optional<Mismatch> find_vanished(const Scope& scope) {
    pg::Session session(scope.connect);
    return find_vanished_in(session, scope, load_with_dependencies(scope));
}

std::string plan_stamp_command(const std::string& arguments) {
    return "tapline-central change plan --title 'record the revision' --stamp" + arguments;
}

std::string base_of(const revision::Lineage& lineage) {
    const auto& heads = lineage.heads();
    return heads.empty() ? "base" : *heads.begin() + "@base";
}

std::vector<draft::Item> repair_items(const Scope& scope, const Recognition& one) {
    if (one.is_fine() || one.nearest.heads.empty() || one.nearest.findings.empty()) {
        return {};
    }
    const revision::LineageSet set = load_with_dependencies(scope);
    catalog::CheckOptions check = scope.check_options();
    revision::AppliedHeads heads(set.size());
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (set[i].name == one.lineage) {
            heads[i] = one.nearest.heads;
        }
    }
    check.heads = heads;
    preflight::RepairSql sql;
    sql.attach(check);
    (void)catalog::check_database(set, check);
    return sql.items_for(one.nearest.findings);
}

std::vector<Recognition> recognise(const Scope& scope) {
    const revision::LineageSet set = load_with_dependencies(scope);
    catalog::LikenessOptions like;
    like.connect = scope.connect;
    like.directory = scope.root();
    pg::Session session(like.connect);
    revision::Ledger ledger(session);
    like.accepted = catalog::read_accepted(session);
    const bool own_tables = revision::has_own_tables(session) || revision::keeps_alembic(session);
    catalog::Parts live = catalog::split(catalog::read_catalog(like.connect));
    std::vector<Recognition> all;
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (scope.only().value_or(set[i].name) == set[i].name) {
            if (own_tables && set[i].name == LineageName::tapline) {
                all.push_back(recognise_beside_own_tables(set, like, ledger));
                continue;
            }
            Recognition one = recognise_one(set, i, live.of(set[i].name), like, session);
            if (!one.is_fine() && one.nearest.heads.empty() && !one.nearest.equal()) {
                one.other_files = !catalog::left_behind(set, i, scope.check_options()).empty();
            }
            all.push_back(std::move(one));
        }
    }
    for (Recognition& one : all) {
        if (const auto vanished = one.lineage == LineageName::app
                                      ? find_vanished_in(session, scope, set)
                                      : std::nullopt) {
            one.vanished_advice = vanished->advice;
        }
        one.production = access::is_production(session);
        find_renames(scope, one);
    }
    return all;
}

std::string repair_command(const std::vector<Recognition>& all, const Scope& scope) {
    std::string targets;
    std::string extra;
    bool to_base = false;
    for (const Recognition& one : all) {
        if (one.is_fine() || to_base || one.other_files) {
            continue;
        }
        if (one.nearest.heads.empty()) {
            // `base` alone would mean every lineage.
            if (one.production) {
                targets += " " + one.base;
            } else if (targets.empty()) {
                targets = fmt::format(" base --lineage {}", to_string(one.lineage));
                to_base = true;
            }
            continue;
        }
        targets += " " + joined(one.nearest.heads, " ");
        if (one.nearest.findings.size() <= most_accepted) {
            for (const catalog::Finding& finding : one.nearest.findings) {
                extra += " --accept " + in_shell_quotes(finding.object.text() + "=WHY");
            }
        }
    }
    if (targets.empty()) {
        return {};
    }
    if (all.front().production) {
        return plan_stamp_command(targets + extra + revision::directory_option(scope.directory));
    }
    if (!scope.lineage.empty() && !to_base) {
        extra += " --lineage " + scope.lineage;
    }
    return "tapline-central stamp --purge" + targets + extra +
           revision::directory_option(scope.directory);
}

bool has_files_elsewhere(const std::vector<Recognition>& all) {
    return std::ranges::any_of(all, [](const Recognition& one) {
        return std::ranges::any_of(one.unknown, [](const std::string& id) {
            return !std::ranges::contains(deleted_revision_ids, id);
        });
    });
}

std::string repair_advice(
    const std::vector<Recognition>& all, const Scope& scope, const char* quote
) {
    const std::string command = repair_command(all, scope);
    std::string text;
    if (has_files_elsewhere(all)) {
        if (scope.directory.empty()) {
            return "name your files with --dir DIR, or keep your own Alembic "
                   "(docs/reference/own-alembic.md). If "
                   "the files are lost, see docs/reference/revisions.md#the-project";
        }
        text = all.front().vanished_advice;
        if (text.empty()) {
            text = "name the right files with --dir DIR, or pull if your checkout is old";
        }
        text += command.empty()
                    ? ""
                    : "; if that revision's file is lost for good and its changes are to stay, ";
    }
    if (!command.empty()) {
        text += rename_advice(all, *quote == '\0');
        text += fmt::format("fix it with: {1}{0}{1}", command, quote);
    }
    return text;
}

std::string describe(const Recognition& one) {
    std::string text = describe_version_table(one);
    if (one.is_fine()) {
        return text;
    }
    if (one.equal.empty()) {
        text += fmt::format(
            "; the schema matches no revision, the nearest is {} with {}",
            shown_heads(one.nearest.heads),
            counted(one.nearest.findings.size(), "difference")
        );
        return one.other_files ? text +
                                     "; the bar's tables exist, so the database isn't at base "
                                     "either; are these the right files (--dir DIR)?"
                               : text;
    }
    text += fmt::format("; the schema is {}", shown_heads(one.equal.front()));
    for (std::size_t i = 1; i < one.equal.size(); ++i) {
        text += fmt::format(" or {}", shown_heads(one.equal[i]));
    }
    return text + (one.equal.size() > 1 ? ", which differ in data only" : "");
}

std::optional<Mismatch> find_mismatch(
    const Scope& scope, const revision::LineageSet& set, const revision::AppliedHeads& applied
) {
    const bool unknown = has_unknown(set, applied);
    if (!unknown && (!app_is_at_base(set, applied) || has_no_tables(scope))) {
        return std::nullopt;
    }
    if (unknown) {
        pg::Session session(scope.connect);
        if (auto vanished = find_vanished_in(session, scope, set)) {
            return vanished;
        }
        if (auto foreign = find_foreign(scope, set, applied)) {
            return foreign;
        }
    }
    const std::vector<Recognition> all = recognise(scope);
    const std::string words = describe_mismatches(all);
    if (words.empty()) {
        return std::nullopt;
    }
    const auto first = std::ranges::find_if_not(all, &Recognition::is_fine);
    return Mismatch{
        first->state,
        words,
        repair_command(all, scope),
        repair_advice(all, scope, ""),
        has_files_elsewhere(all)};
}

void refuse_unstamped(
    const Scope& scope, const revision::LineageSet& set, const revision::AppliedHeads& applied
) {
    if (!app_is_at_base(set, applied) || has_no_tables(scope)) {
        return;
    }
    // An interrupted first revision has tables but no version yet.
    pg::Session session(scope.connect);
    if (!revision::HalfDoneLedger(session).all(revision::LineageName::app).empty()) {
        return;
    }
    Scope app = scope;
    app.lineage = "app";
    const std::vector<Recognition> all = recognise(app);
    if (all.empty() || all.front().is_fine()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "unstamped",
        fmt::format("nothing was run: {}", describe(all.front())),
        fmt::format(
            "{}record the revision with `{}`, and run this again",
            rename_advice(all, false),
            repair_command(all, scope)
        )
    );
}

std::optional<std::string> repair_hint(const Scope& scope, const Error& error) {
    if (error.code() == "insufficient_privilege") {
        return owner_hint(scope);
    }
    if (auto hint = failed_copy_hint(scope, error)) {
        return hint;
    }
    if (!is_about_stale_files(error) && !suggests_wrong_version(error)) {
        return std::nullopt;
    }
    try {
        if (error.code() == "digest_changed") {
            return edited_draft_hint(scope, error);
        }
        if (const auto vanished = find_vanished(scope)) {
            return vanished->advice;
        }
        const std::vector<Recognition> all = recognise(scope);
        const std::string advice = repair_advice(all, scope, "`");
        std::string message = describe_mismatches(all);
        if (message.empty()) {
            return std::nullopt;
        }
        if (advice.empty()) {
            return message;
        }
        return has_files_elsewhere(all) ? fmt::format("{}; {}", advice, message)
                                        : fmt::format("{}; {}", message, advice);
    } catch (const Error& why) {
        // The first error is the one that counts; its own hint names `recognise`.
        return fmt::format("{} (`recognise` was tried and failed: {})", error.hint(), why.what());
    }
}

}  // namespace tapline::migration
