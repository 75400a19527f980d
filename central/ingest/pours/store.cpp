#include "central/ingest/pours/store.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/error.hpp"

namespace tapline::pours {

namespace {

constexpr const char* grants_hint =
    "connect as the database's owner, or have the owner run `tapline-central grants --page-role "
    "ROLE`";

const bar::Rules& readable_rules(pg::Session& session) {
    const bar::Situation situation = bar::inspect_schema(session);
    const bar::Rules* rules = bar::readable(situation.rules, situation.schema);
    if (rules == nullptr) {
        throw Error(
            ErrorKind::refused,
            "unknown_schema",
            "no settling rules fit the tables of this database",
            "`tapline-central rules list` says why; check which database DATABASE_URL names"
        );
    }
    return *rules;
}

}  // namespace

Store::Store(pg::Session& session) : Store(session, readable_rules(session)) {}

Store::Store(pg::Session& session, const bar::Rules& rules) : session_(&session), rules_(&rules) {}

void Store::require_allowed(std::string_view section) const {
    if (std::ranges::contains(rules_->denied_operator_sections, section)) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            fmt::format(
                "this role lacks the privileges for the section `{}` of the settling rules", section
            ),
            section == "guests" ? "give the guest's key or card instead of the name" : grants_hint
        );
    }
}

void Store::require(
    const bar::SqlStatement& statement, std::string_view section, std::string_view purpose
) const {
    require_allowed(section);
    if (statement.empty()) {
        throw Error(
            ErrorKind::refused,
            "rules_lack_section",
            fmt::format(
                "the settling rules {} have no section `{}` for these tables, which is needed to "
                "{}",
                rules_->name,
                section,
                purpose
            ),
            fmt::format(
                "add `-- tapline: {}` to the rules (docs/reference/pours.md); `tapline-central "
                "rules show "
                "bar_0001` has an example. Settling goes on without it",
                section
            )
        );
    }
}

Scope::Scope(pg::Session& session) {
    if (session.in_transaction()) {
        savepoint_.emplace(session);
    } else {
        transaction_.emplace(session);
    }
}

void Scope::commit() {
    if (savepoint_) {
        savepoint_->release();
    } else {
        transaction_->commit();
    }
}

std::string column_type(pg::Session& session, std::string_view relation, std::string_view column) {
    const pg::Result type =
        session.query(fmt::format("SELECT pg_typeof((SELECT {} FROM {} LIMIT 0))", column, relation)
        );
    return std::string(type[0].text(0));
}

std::string key_equals(std::string_view column, std::string_view type, std::string_view value) {
    if (type == "uuid") {
        return fmt::format(
            "{0} = CASE WHEN translate(lower({1}), '123456789abcdef', '000000000000000')"
            " = '00000000-0000-0000-0000-000000000000' THEN ({1})::uuid END",
            column,
            value
        );
    }
    if (type == "smallint" || type == "integer" || type == "bigint") {
        return fmt::format(
            "{0} = CASE WHEN {1} !~ '^-?[0-9]{{1,19}}$' THEN NULL"
            " WHEN abs(({1})::numeric) <= 9223372036854775807 THEN ({1})::bigint END",
            column,
            value
        );
    }
    return fmt::format("{}::text = {}", column, value);
}

}  // namespace tapline::pours
