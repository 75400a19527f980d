#include "central/ingest/fleet/devices/retire.hpp"

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::fleet {

namespace {

constexpr std::size_t max_reason_bytes = 1'000;

constexpr std::string_view retire_journal_sql =
    "UPDATE tapline.journal SET retired_at = now() "
    "WHERE controller = $1 AND journal_id::text = lower($2)";

}  // namespace

void retire(
    pg::Session& session,
    const std::string& name,
    const std::string& reason,
    const std::string& who,
    bool dry_run
) {
    pg::Transaction transaction(session);
    const std::string status = lock_controller(session, name);
    if (!compat::is_in_service(status)) {
        throw Error(
            ErrorKind::refused,
            status,
            fmt::format("{} is {} already", name, status),
            "nothing was changed; this controller doesn't block any contract migration"
        );
    }
    const std::string why = printable(reason, max_reason_bytes);
    session.query(set_status_sql, name, "retired", why, who);
    session.query(cancel_all_codes_sql, name);
    session.query(insert_event.sql, name, "retired", who, why);
    if (!dry_run) {
        transaction.commit();
    }
}

void retire_journal(
    pg::Session& session,
    const std::string& name,
    const std::string& journal_id,
    const std::string& reason,
    const std::string& who
) {
    pg::Transaction transaction(session);
    if (session.query(retire_journal_sql, name, journal_id).affected() == 0) {
        throw Error(
            ErrorKind::usage,
            "unknown_journal",
            fmt::format("{} has no journal {}", printable(name, 80), printable(journal_id, 80)),
            "`tapline-central devices` lists each controller's journals"
        );
    }
    const std::string why = printable(reason, max_reason_bytes);
    session.query(
        insert_event.sql, name, "retired", who, fmt::format("journal {}: {}", journal_id, why)
    );
    transaction.commit();
}

std::string complete_journal_id(pg::Session& session, const std::string& text) {
    if (!is_journal_id_start(text)) {
        return text;
    }
    const pg::Result ids = session.query(
        "SELECT journal_id FROM tapline.journal WHERE starts_with(journal_id::text, lower($1)) "
        "LIMIT 2",
        text
    );
    if (ids.rows() != 1) {
        throw Error(
            ErrorKind::usage,
            "unknown_journal",
            fmt::format(
                "{} with {}",
                ids.empty() ? "no journal's id begins" : "several journals' ids begin",
                text
            ),
            "`tapline-central devices --json` has the whole ids"
        );
    }
    return std::string(ids[0].text(0));
}

bool is_journal_id_start(const std::string& text) {
    constexpr std::size_t printed_bytes = 8;
    constexpr std::size_t whole_bytes = 36;
    return text.size() >= printed_bytes && text.size() < whole_bytes &&
           lower_case(text).find_first_not_of("0123456789abcdef-") == std::string::npos;
}

}  // namespace tapline::fleet
