// Acceptances that also cover later objects: `role NAME` for a role's grants, and
// `partitions of TABLE` for those that a job makes (docs/reference/drift.md). Pure.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/privileges.hpp"

namespace tapline::catalog {

[[nodiscard]] bool is_rule_name(std::string_view object);

[[nodiscard]] bool is_default_privileges(std::string_view object);

/// What the rule would cover in this database, as a finding that can be accepted. There is none if
/// the role has no privilege, or if the table doesn't exist.
[[nodiscard]] std::optional<Finding> find_rule(const std::string& name, const Catalog& live);

/// What is stored for a rule in place of a finding's digest.
[[nodiscard]] std::string rule_key(const Finding& rule);

/// Text to append to a hint. It names the rules that would cover some of the findings, or is empty.
[[nodiscard]] std::string rule_advice(const std::vector<Finding>& findings);

class AcceptedRules {
  public:
    /// `accepted` must outlive it.
    explicit AcceptedRules(const AcceptedDifferences& accepted);

    /// Removes from `found` what the rules cover, and what follows from accepted default privileges
    /// and partitioned tables. Returns the rules that covered something. Pass the lineage app
    /// first, because its default privileges also reach tapline's tables.
    std::set<std::string> apply(const Catalog& expected, Catalog& found);

  private:
    struct CoveredGrants {
        Grants grants;
        std::string rule;      ///< empty: they follow from default privileges
        std::string schema{};  ///< of those; empty: all
        std::string kinds{};   ///< of those: "tables"

        [[nodiscard]] bool reaches(const std::string& name, const Object& found, bool is_new) const;
    };

    void remove_grants(
        const std::string& name, const Catalog& expected, Object& found, std::set<std::string>& used
    ) const;

    const AcceptedDifferences& accepted_;
    std::vector<CoveredGrants> covered_;
    std::set<std::string> parents_;  ///< as objects: "table events"
};

}  // namespace tapline::catalog
