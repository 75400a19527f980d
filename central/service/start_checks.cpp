#include "central/service/start_checks.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/settling_heads.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

std::string listed(const std::vector<std::string>& names) {
    return names.empty() ? "none" : joined(names);
}

/// An applied id that no file has; nullptr: there is none.
const std::string* unknown_id(
    const revision::DatabaseLineage& one, const std::vector<std::string>& applied
) {
    const auto found = std::find_if(applied.begin(), applied.end(), [&](const std::string& id) {
        return one.lineage.find(id) == nullptr;
    });
    return found == applied.end() ? nullptr : &*found;
}

bool suffices(const revision::DatabaseLineage& one, const std::vector<std::string>& applied) {
    return revision::suffices_for_settling(applied, one.lineage.real_heads());
}

std::string behind(const revision::DatabaseLineage& one, const std::vector<std::string>& applied) {
    return fmt::format(
        "the lineage {} of this database is at {} and has to be at {}",
        revision::to_string(one.name),
        applied.empty() ? "base" : listed(applied),
        listed(one.lineage.real_heads())
    );
}

}  // namespace

void check_at_head(const revision::LineageSet& set, const revision::AppliedHeads& applied) {
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (suffices(set[i], applied[i])) {
            continue;
        }
        const std::string* unknown = unknown_id(set[i], applied[i]);
        if (unknown != nullptr && set[i].name == revision::LineageName::app) {
            continue;
        }
        if (unknown != nullptr) {
            throw Error(
                ErrorKind::refused,
                "unknown_revision",
                fmt::format(
                    "the lineage {} of this database is at {}, which this program has no file for",
                    revision::to_string(set[i].name),
                    *unknown
                ),
                "run the tapline-central version that applied that revision; `tapline-central "
                "history` lists the revisions that this version knows"
            );
        }
        throw Error(
            ErrorKind::refused,
            "behind_head",
            behind(set[i], applied[i]),
            "run `tapline-central upgrade` (on production, `tapline-central change apply`), then "
            "repeat this command"
        );
    }
}

void check_before_import(const std::string& url) {
    revision::RunOptions options;
    options.connect.url = url;
    pg::Session session(options.connect);
    const auto set = revision::without_foreign_app(revision::load_lineages({}), session);
    revision::Runner runner(set, options);
    check_at_head(set, runner.applied());
    static_cast<void>(bar::choose_rules(runner.session()));
}

std::optional<std::string> obstacle_in_schema(
    const revision::LineageSet& set, pg::Session& session
) {
    revision::Ledger ledger(session);
    for (const revision::DatabaseLineage& one : set) {
        const std::vector<std::string> applied = ledger.heads(one.name);
        if (!suffices(one, applied) && unknown_id(one, applied) == nullptr) {
            return behind(one, applied);
        }
    }
    try {
        bar::forget_rules();
        static_cast<void>(bar::choose_rules(session));
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::refused) {
            throw;
        }
        return fmt::format("{}; {}", error.what(), error.hint());
    }
    return std::nullopt;
}

std::string servable_revisions(pg::Session& session) {
    const auto set = revision::without_foreign_app(revision::load_lineages({}), session);
    revision::Ledger ledger(session);
    revision::AppliedHeads applied;
    std::vector<std::string> heads;
    for (const revision::DatabaseLineage& lineage : set) {
        applied.push_back(ledger.heads(lineage.name));
        heads.insert(heads.end(), applied.back().begin(), applied.back().end());
    }
    check_at_head(set, applied);
    return joined(heads);
}

}  // namespace tapline::cli
