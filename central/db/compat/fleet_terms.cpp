#include "central/db/compat/fleet_terms.hpp"

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/system/shell.hpp"

namespace tapline::compat {

namespace {

struct FleetTerm {
    std::string_view call;
    std::string_view sql;
};

// `hold`, `uninstall`, contracts and the undo of a change use these terms before tapline's schema
// is at its head, so the later columns are read through JSON.
constexpr FleetTerm fleet_terms[] = {
    // It comes first, because it is made of later terms.
    {"@gone(", R"sql(
(NOT @in_use({0}) OR @replaced({0})
    OR EXISTS (SELECT FROM tapline.controller device WHERE device.name = {0}.controller AND NOT @in_service(device)))
)sql"},
    {"@in_service(", "({0}.status NOT IN ('revoked', 'retired'))"},
    {"@in_use(", R"sql(
(to_jsonb({0}) ->> 'retired_at' IS NULL OR {0}.reported_at > (to_jsonb({0}) ->> 'retired_at')::timestamptz)
)sql"},
    {"@silent(", R"sql(
(coalesce({0}.reported_at, {0}.created_at) < now() - interval '{1} seconds'
    - coalesce((to_jsonb({0}) ->> 'heartbeat_s')::int, 0) * interval '{2} seconds')
)sql"},
    {"@replaced(", R"sql(
EXISTS (SELECT FROM tapline.journal later WHERE later.controller = {0}.controller AND later.reported_at > {0}.reported_at
    AND (later.created_at > {0}.reported_at AND (later.fingerprint <> {0}.fingerprint OR {0}.reported_at <
            (SELECT (to_jsonb(owner) ->> 'status_at')::timestamptz FROM tapline.controller owner WHERE owner.name = {0}.controller))
        OR later.reported_at > {0}.reported_at + interval '{3} seconds'
            + greatest((to_jsonb({0}) ->> 'heartbeat_s')::int, {4}) * interval '{2} seconds'))
)sql"},
    {"@waiting(", R"sql(
least(coalesce({0}.depth, 0), greatest(0, coalesce({0}.max_seq, 0) - coalesce(
    (SELECT cursor FROM tapline.cursor WHERE journal_id = {0}.journal_id ORDER BY epoch DESC LIMIT 1), 0)))
)sql"},
};

void expand_term(std::string& text, const FleetTerm& term) {
    for (auto at = text.find(term.call); at != std::string::npos; at = text.find(term.call, at)) {
        const std::size_t first = at + term.call.size();
        const std::size_t close = text.find(')', first);
        TAPLINE_CHECK(close != std::string::npos);
        const std::string alias = text.substr(first, close - first);
        text.replace(
            at,
            close + 1 - at,
            fmt::format(
                fmt::runtime(term.sql),
                alias,
                long_grace_s,
                missed_hellos,
                short_grace_s,
                default_heartbeat_s
            )
        );
    }
}

}  // namespace

std::string fleet_sql(std::string_view sql) {
    std::string text(sql);
    for (const FleetTerm& term : fleet_terms) {
        expand_term(text, term);
    }
    return text;
}

std::string retire_journal_command(const std::string& device, const std::string& journal_id) {
    return fmt::format(
        "tapline-central devices retire {} --journal {} --reason 'card lost'",
        in_shell_quotes(device),
        journal_id
    );
}

}  // namespace tapline::compat
