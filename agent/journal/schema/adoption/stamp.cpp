#include <fmt/format.h>

#include "agent/journal/schema/ledger.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/schema_run.hpp"
#include "agent/journal/schema/sql/compare_texts.hpp"
#include "agent/journal/schema/sql/totals.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/resolve.hpp"
#include "common/version.hpp"

namespace tapline::journal {

namespace {

/// Tables of ours stay behind when a journal goes down, with what hangs on them alone.
bool may_stay_behind(const std::string& object) {
    return object.starts_with("table ") || object.starts_with("index ");
}

std::vector<Difference> own_differences(Database& database, const std::string& revision) {
    const auto expected = expected_objects(revision);
    auto found = own_objects(database);
    if (expected.empty()) {
        std::erase_if(found, [](const auto& object) { return may_stay_behind(object.first); });
    }
    return compare_texts(expected, found);
}

}  // namespace

MigrateResult stamp(Database& database, std::string_view target) {
    Transaction transaction(database);
    const auto& lineage = journal_lineage();
    const auto ids = revision::resolve(lineage, target);
    if (ids.size() != 1) {
        throw Error(
            ErrorKind::usage,
            "not_found",
            fmt::format("'{}' doesn't identify exactly one revision", target),
            "Name one revision, e.g. gen8."
        );
    }
    auto differences = differences_of_pours(database, ids.front(), Beside::free_name);
    const auto own = own_differences(database, ids.front());
    differences.insert(differences.end(), own.begin(), own.end());
    if (!differences.empty()) {
        refuse_unknown(database, {Recognised::Kind::unknown, ids.front(), differences});
    }
    const auto& revision = lineage.at(ids.front());
    const auto before = ledger_revision(database).value_or("");
    LogEntry entry;
    entry.revision = revision.id;
    entry.revises = revision.revises.empty() ? std::string{} : revision.revises.front();
    entry.direction = "stamp";
    entry.found = before;
    entry.current_after = revision.id;
    entry.digest = revision::digest(revision);
    entry.agent_version = version;
    entry.downgrade_sql = revision.irreversible ? std::string{} : revision.downgrade.raw;
    append_ledger(database, entry);
    transaction.commit();
    return {before, revision.id, read_totals(database).per_status, {}, before != revision.id};
}

}  // namespace tapline::journal
