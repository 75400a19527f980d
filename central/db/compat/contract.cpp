#include "central/db/compat/contract.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/db/compat/lock.hpp"
#include "central/db/level/schema_level.hpp"
#include "common/counted.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"

namespace tapline::compat {

namespace {

constexpr std::string_view tables_sql = "SELECT to_regclass($1) IS NOT NULL";
constexpr std::string_view any_controller_sql = "SELECT EXISTS (SELECT FROM tapline.controller)";
constexpr std::string_view take_lock_sql = "SELECT pg_advisory_xact_lock($1::bigint)";
constexpr std::string_view is_fixed_sql =
    "SELECT EXISTS (SELECT FROM {} WHERE lineage = $1 AND contract = $2)";
constexpr std::string_view known_sql =
    "SELECT count(*) FILTER (WHERE revision = $1) = 1, coalesce(string_agg(revision, ', ' ORDER BY "
    "place), 'none') FROM tapline.journal_revision";
constexpr std::string_view fix_sql =
    "INSERT INTO tapline.journal_minimum (lineage, contract, revision, fixed_by) "
    "SELECT $1, $2, r.revision, $4 FROM tapline.journal_revision r WHERE r.revision = $3 "
    "ON CONFLICT (lineage, contract) DO NOTHING";
constexpr std::string_view fix_user_sql = R"sql(
INSERT INTO tapline.user_journal_minimum (lineage, contract, revision, fixed_by) VALUES ($1, $2, $3, $4)
ON CONFLICT (lineage, contract) DO NOTHING
)sql";
constexpr std::string_view give_back_sql = "DELETE FROM {} WHERE lineage = $1 AND contract = $2";

constexpr std::size_t shown_blockers = 5;

std::string some(const std::vector<Blocker>& blockers) {
    std::vector<std::string> parts;
    for (const Blocker& blocker : blockers) {
        parts.push_back(fmt::format("{} ({})", blocker.controller, why(blocker)));
    }
    return first_few(parts, shown_blockers);
}

bool requires_user_revision(const Contract& contract) {
    return !revision::is_builtin_journal_id(contract.journal);
}

std::string_view minimum_table(const Contract& contract) {
    return requires_user_revision(contract) ? "tapline.user_journal_minimum"
                                            : "tapline.journal_minimum";
}

bool has_tables(pg::Session& session, const Contract& contract) {
    return session.query(tables_sql, minimum_table(contract))[0].boolean(0);
}

void write_minimum(pg::Session& session, const Contract& contract, const std::string& who) {
    const std::string_view sql = requires_user_revision(contract) ? fix_user_sql : fix_sql;
    session.query(sql, contract.lineage, contract.id, contract.journal, who);
}

/// False: there is no fleet, nor a place to write the minimum down.
bool has_fleet(pg::Session& session, const Contract& contract) {
    if (has_tables(session, contract)) {
        return true;
    }
    if (level::has(session, level::Feature::settling) &&
        session.run(any_controller_sql)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "fleet_unknown",
            fmt::format(
                "{} waits for the fleet, but journal revisions aren't tracked before {}",
                contract.id,
                requires_user_revision(contract) ? "t0016_rollouts" : "t0006_compat"
            ),
            "run `tapline-central upgrade --lineage tapline` first"
        );
    }
    return false;
}

bool is_fixed(pg::Session& session, const Contract& contract) {
    const std::string sql = fmt::format(is_fixed_sql, minimum_table(contract));
    return session.query(sql, contract.lineage, contract.id)[0].boolean(0);
}

/// A new or scratch database has no controllers, and nothing is published there.
void refuse_unpublished(pg::Session& session, const Contract& contract) {
    if (!std::ranges::contains(published_revisions(session), contract.journal) &&
        session.run(any_controller_sql)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "journal_unknown",
            fmt::format(
                "{} requires journals at {}, which isn't published", contract.id, contract.journal
            ),
            fmt::format(
                "nothing was changed; run `tapline-central deploy`. Or upgrade only to the "
                "revision before {}, then run "
                "`tapline-central rollout start {} --dir DIR --all`",
                contract.id,
                contract.journal
            )
        );
    }
}

void ask(pg::Session& session, const Contract& contract) {
    refuse_unknown(session, contract);
    if (auto found = blockers(session, contract.journal); !found.empty()) {
        throw Blocked(contract, std::move(found));
    }
    if (const std::string column = published_retirement(session, contract.journal);
        !column.empty() && !are_taps_updated(session, contract.journal)) {
        throw Error(
            ErrorKind::refused,
            "taps_not_updated",
            fmt::format("{} drops {}, which a tap's program may still write", contract.id, column),
            "nothing was changed; update the program on every tap, and run `tapline-central deploy "
            "--taps-updated`"
        );
    }
}

}  // namespace

Blocked::Blocked(const Contract& contract, std::vector<Blocker> blockers)
    : Error(
          ErrorKind::refused,
          "fleet_behind",
          fmt::format(
              "{} requires journals at {}, but the fleet has {}: {}",
              contract.id,
              contract.journal,
              counted(blockers.size(), "blocker"),
              some(blockers)
          ),
          fmt::format(
              "nothing was changed. `tapline-central devices compat {}` shows when the controllers "
              "are ready. `tapline-central devices retire NAME --reason WHY` retires a "
              "controller. To apply only the revisions before {}, name an earlier revision as the "
              "target, or run `tapline-central deploy`",
              contract.journal,
              contract.id
          )
      ),
      blockers_(std::move(blockers)) {}

void refuse_unknown(pg::Session& session, const Contract& contract) {
    if (requires_user_revision(contract)) {
        refuse_unpublished(session, contract);
        return;
    }
    const auto known = session.query(known_sql, contract.journal);
    if (!known[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "journal_unknown",
            fmt::format(
                "{} requires journals at {}, which this central can't settle; it can settle: {}",
                contract.id,
                contract.journal,
                known[0].text(1)
            ),
            "nothing was changed; upgrade tapline-central first, or correct `Requires Journal`"
        );
    }
}

void check_fleet(pg::Session& session, const Contract& contract, bool ours_follow) {
    // No revision of ours publishes a user revision.
    ours_follow = ours_follow && !requires_user_revision(contract);
    if (ours_follow && !has_tables(session, contract)) {
        return;
    }
    if (!has_fleet(session, contract) || is_fixed(session, contract)) {
        return;
    }
    const bool known = session.query(known_sql, contract.journal)[0].boolean(0);
    if (known || !ours_follow) {
        ask(session, contract);
    }
}

void fix_minimum(pg::Session& session, const Contract& contract, const std::string& who) {
    if (!has_fleet(session, contract)) {
        return;
    }
    session.query(take_lock_sql, lock_key);
    if (is_fixed(session, contract)) {
        return;
    }
    ask(session, contract);
    write_minimum(session, contract, who);
}

void give_back(pg::Session& session, const Contract& contract) {
    if (has_tables(session, contract)) {
        session.query(
            fmt::format(give_back_sql, minimum_table(contract)), contract.lineage, contract.id
        );
    }
}

void note_applied(
    pg::Session& session, const std::vector<Contract>& contracts, const std::string& who
) {
    for (const Contract& contract : contracts) {
        if (has_tables(session, contract)) {
            write_minimum(session, contract, who);
        }
    }
}

void refuse_removal(pg::Session& session, const std::vector<std::string>& removed) {
    if (const auto dependent = find_dependent(session, removed)) {
        throw Error(
            ErrorKind::refused,
            "required_by_journal",
            why(*dependent),
            fmt::format(
                "nothing was changed; undo a deployment with `tapline-central deploy --undo`. "
                "Otherwise run `tapline-central rollout rollback {} --wait` first, and "
                "retire the controllers that won't return",
                dependent->parent
            )
        );
    }
}

}  // namespace tapline::compat
