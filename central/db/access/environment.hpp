// Determines whether a database is production. This is stored in the database, so no flag, variable
// or file can override it. The sources are checked in this order:
//   1. tapline.setting 'environment', which goes into backups: a copy of production is production
//   2. ALTER DATABASE … SET tapline.environment, for one that tapline hasn't adopted; and a line of
//      tapline.revision_log, of an owner who may not do that: the stricter one of the two
//   3. ALTER ROLE ALL SET tapline.environment, for a developer's whole server
//   4. production
// The server's are read where they were written (pg_db_role_setting), never as a setting of the
// session, which PGOPTIONS could change.
#pragma once

#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::access {

enum class Environment { dev, staging, production };

[[nodiscard]] std::string_view to_string(Environment environment) noexcept;
/// Throws Error{usage, "environment"}.
[[nodiscard]] Environment parse_environment(const std::string& text);

struct FoundEnvironment {
    Environment environment = Environment::production;
    std::string source;  ///< for people; empty: nobody said anything
};

/// A word that isn't one of the three is production.
[[nodiscard]] FoundEnvironment environment_of(pg::Session& session);

[[nodiscard]] inline bool is_production(pg::Session& session) {
    return environment_of(session).environment == Environment::production;
}

/// Nothing of anybody's is in it: no table, view or function but an extension's.
[[nodiscard]] bool is_empty(pg::Session& session);

/// Throws Error{refused, "production"}. doing: "upgrade", for the message. instead: how a change
/// does the same.
void refuse_in_production(
    pg::Session& session,
    std::string_view doing,
    std::string_view instead = "`tapline-central change apply` (--stamp too) starts a change"
);

/// SQL that raises where refuse_in_production would throw and the database isn't empty: a script
/// can't ask for itself who runs it where.
[[nodiscard]] std::string production_guard();

/// For a database that is made by this run. Never changes one that says what it is. Whoever may not
/// alter the database needs revision::Ledger::bootstrap before, or nothing is written.
void mark_as_dev(pg::Session& session);

/// The same as SQL, for a script that has made the log.
[[nodiscard]] std::string mark_as_dev_script();

/// At each place that the role may write. false: there is none before revision::Ledger::bootstrap.
/// Throws as pg::Session, and Error{refused, "said_by_superuser"}.
[[nodiscard]] bool set_environment(pg::Session& session, Environment environment);

}  // namespace tapline::access
