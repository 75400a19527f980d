// The checks that ask PostgreSQL themselves, because they are too slow for `status`.
#include <set>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/indexes.hpp"
#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/reporter.hpp"
#include "common/strings.hpp"

namespace tapline::central_doctor {

namespace {

// -> the encoding, and the collations in use whose library has another version now
constexpr std::string_view locale_state_sql = R"sql(
SELECT current_setting('server_encoding'), string_agg(name, ', ' ORDER BY name) FROM (
    SELECT 'the default collation' AS name FROM pg_database
    WHERE datname = current_database() AND datcollversion <> pg_database_collation_actual_version(oid)
    UNION ALL
    SELECT format('the collation %I', collname) FROM (SELECT oid, collname, collversion FROM pg_collation
        WHERE oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass) OFFSET 0) used
    WHERE collversion <> pg_collation_actual_version(oid)) changed
)sql";

}  // namespace

/// Asks each host by itself, because libpq passes over a dead one and a second primary in silence.
void check_hosts(const pg::DatabaseUrl& url, Report& report) {
    const std::string id = "database_hosts";
    if (url.hosts.size() < 2) {
        report.add({id, Verdict::skip, "the URL names one host"});
        return;
    }
    std::vector<std::string> roles;
    std::set<std::string> primaries;  // by their start, since two addresses may lead to one server
    for (const auto& [host, port] : url.hosts) {
        const std::string name = port.empty() ? host : fmt::format("{}:{}", host, port);
        try {
            pg::Session session =
                health::connect_for_checks(pg::with_host(url.url, host, port), doctor_application);
            const pg::Result primary =
                session.run("SELECT pg_postmaster_start_time() WHERE NOT pg_is_in_recovery()");
            roles.push_back(name + (primary.empty() ? " is a standby" : " is primary"));
            if (!primary.empty()) {
                primaries.emplace(primary[0].text(0));
            }
        } catch (const Error& error) {
            report.add_finding(id, "database_host", fmt::format("{}: {}", name, error.what()));
        }
    }
    if (primaries.size() == 1) {
        report.add({id, Verdict::ok, joined(roles, "; ")});
    } else if (!roles.empty()) {
        const char* code = primaries.empty() ? "database_read_only" : "two_primaries";
        report.add_finding(id, code, joined(roles, "; "));
    }
}

void check_locale(pg::Session& session, Report& report) {
    try {
        const pg::Result found = session.run(locale_state_sql);
        const std::string encoding(found[0].text(0));
        const std::string changed(found[0].text(1));
        if (!changed.empty()) {
            report.add_finding(
                "locale", "collation", "The system has another version of " + changed + "."
            );
        }
        if (encoding != "UTF8") {
            report.add_finding(
                "locale", "encoding", "The database's encoding is " + encoding + "."
            );
        } else if (changed.empty()) {
            report.add({"locale", Verdict::ok, "UTF8, and text sorts as when it was indexed"});
        }
    } catch (const Error& error) {
        report.add_error("locale", error);
    }
}

void check_indexes(pg::Session& session, Report& report) {
    // Reading a smaller table whole costs less than the rest of a pour.
    constexpr std::int64_t large_table_rows = 5'000;
    std::vector<bar::MissingIndex> missing;
    try {
        const pg::Transaction rolled_back(session);
        missing = bar::find_missing_indexes(session, *bar::choose_rules(session).rules);
    } catch (const Error& error) {
        report.add({"indexes", Verdict::unknown, error.what(), error.hint()});
        return;
    }
    std::erase_if(missing, [](const bar::MissingIndex& index) {
        return !index.slows_settling ||
               (!index.is_unchecked && index.table_rows < large_table_rows);
    });
    for (const bar::MissingIndex& index : missing) {
        if (index.is_unchecked) {
            report.add(
                {"indexes",
                 Verdict::unknown,
                 bar::missing_index_text(index),
                 "Run the doctor as the owner of the bar's tables."}
            );
        } else {
            report.add_finding("indexes", "missing_index", bar::missing_index_text(index));
        }
    }
    if (missing.empty()) {
        report.add(
            {"indexes", Verdict::ok, "no large table lacks an index that the settling rules name"}
        );
    }
}

}  // namespace tapline::central_doctor
