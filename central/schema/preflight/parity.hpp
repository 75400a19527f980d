// Checks that the schema matches a revision before that revision is stamped.
#pragma once

#include <set>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/autogenerate/draft.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"

namespace tapline::preflight {

/// Listens to check_database. Lives as long as the options that it is put into.
class RepairSql {
  public:
    void attach(catalog::CheckOptions& options);
    /// Items about the findings, lineage by lineage.
    [[nodiscard]] std::vector<draft::Item> items_for(const std::vector<catalog::Finding>& findings
    ) const;

  private:
    std::vector<std::pair<catalog::Catalog, catalog::Catalog>> sides_;  ///< expected, live
};

/// [{"object", "sql", "decide"}]; decide is null where the SQL only adds.
[[nodiscard]] nlohmann::ordered_json repair_json(const std::vector<draft::Item>& items);
/// A heading and the SQL; "" for none.
[[nodiscard]] std::string repair_text(const std::vector<draft::Item>& items);

struct Parity {
    std::vector<catalog::Finding> blocking;
    std::vector<catalog::Finding> comments;     ///< reported, but not blocking
    std::vector<catalog::Acceptance> accepted;  ///< by this call, to be stored with the stamp
    bool public_creates = false;                ///< reported; `grants` revokes it
    std::vector<draft::Item> reconcile;         ///< what would take the blocking ones away
};

/// The objects of "OBJECT=REASON". Throws Error{usage, "accept"} for one that isn't of that form or
/// has no reason (or the word WHY of a printed command).
[[nodiscard]] std::set<std::string> accepted_objects(const std::vector<std::string>& accept);

/// Compares the live catalog with what the revisions make that the stamp would claim; a stamp of
/// base claims that nothing of the lineage is there. accept:
/// "OBJECT=REASON", as --accept gives them. The tables that the stamp itself makes don't count.
/// Throws as accepted_objects, Error{usage, "accept"} for an object that doesn't differ; else as
/// check_database.
[[nodiscard]] Parity compare_before_stamp(
    const revision::LineageSet& set,
    const std::vector<revision::StampPart>& parts,
    const pg::ConnectOptions& connect,
    const std::string& directory,
    const std::vector<std::string>& accept
);

}  // namespace tapline::preflight
