#include "central/schema/catalog/cache.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace tapline::catalog {

namespace {

// The server lists its own catalogs, so that a later version can't add one that is overlooked.
constexpr std::string_view row_versions_sql = R"sql(
SELECT string_agg(format('(SELECT sum(hash_record_extended(ROW(xmin, ctid), 0)) FROM %s)', oid::regclass), ', ' ORDER BY oid)
FROM pg_class
WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND NOT relisshared
    AND relname !~ '^pg_(largeobject|statistic$|statistic_ext_data$)' AND has_table_privilege(oid, 'SELECT')
)sql";
// Shared catalogs also change with other databases, and some are hidden from ordinary roles.
constexpr std::string_view fingerprint_sql = R"sql(
SELECT ROW(pg_postmaster_start_time(), d.oid, d.datdba, current_user, ARRAY[{}],
    ARRAY(SELECT ROW(oid, rolname) FROM pg_roles ORDER BY oid),
    ARRAY(SELECT ROW(oid, spcname) FROM pg_tablespace ORDER BY oid),
    ARRAY(SELECT ROW(oid, subname) FROM pg_subscription ORDER BY oid),
    ARRAY(SELECT umid FROM pg_user_mappings ORDER BY umid))
FROM pg_database d
WHERE d.datname = current_database() AND NOT EXISTS (SELECT FROM pg_index WHERE NOT indisvalid)
)sql";

}  // namespace

Catalog Cache::find_or_make(const std::string& key, const std::function<Catalog()>& make) {
    if (key.empty()) {
        return make();
    }
    const auto known = std::find_if(entries_.begin(), entries_.end(), [&key](const auto& entry) {
        return entry.first == key;
    });
    if (known != entries_.end()) {
        std::rotate(known, known + 1, entries_.end());
    } else {
        entries_.emplace_back(key, make());
    }
    if (entries_.size() > max_entries) {
        entries_.pop_front();
    }
    return entries_.back().second;
}

std::string read_fingerprint(pg::Session& session) {
    const pg::Result row_versions = session.run(row_versions_sql);
    const pg::Result found = session.run(fmt::format(fingerprint_sql, row_versions[0].text(0)));
    return found.empty() ? std::string() : std::string(found[0].text(0));
}

}  // namespace tapline::catalog
