#include "central/schema/revision/exclusion_guard.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

constexpr std::string_view describe_excluded_sql = R"sql(
SELECT array_agg(pg_describe_object(classid, objid, 0) ORDER BY n) FROM unnest($1::oid[], $2::oid[]) WITH ORDINALITY AS x (classid, objid, n)
)sql";

// The lock tells this transaction's drops from those of the objects' own program.
constexpr std::string_view dropped_excluded_sql = R"sql(
SELECT x.name FROM unnest($1::oid[], $2::oid[], $3::text[]) WITH ORDINALITY AS x (classid, objid, name, n)
WHERE x.objid IN (SELECT coalesce(relation, objid) FROM pg_locks WHERE pid = pg_backend_pid() AND mode = 'AccessExclusiveLock')
    AND pg_describe_object(x.classid, x.objid, 0) IS NULL ORDER BY n
)sql";

}  // namespace

void refuse_if_touched(const std::string& step, const std::vector<std::string>& objects) {
    if (!objects.empty()) {
        throw Error(
            ErrorKind::refused,
            "excluded_object",
            fmt::format(
                "{} touches what schema.exclude leaves out: {}", step, first_few(objects, 3, "; ")
            ),
            "no backup holds such an object, so leave it to its owner or take it out of that "
            "setting"
        );
    }
}

ExclusionGuard::ExclusionGuard(pg::Session& session)
    : session_(session), before_(pg::read_exclusions(session)) {
    if (!before_.names.empty()) {
        descriptions_ = session.text(describe_excluded_sql, before_.catalogs, before_.objects);
    }
}

void ExclusionGuard::check(const std::string& step, bool is_live) {
    if (!is_live) {
        std::vector<std::string> created = pg::read_exclusions(session_).names;
        // CREATE EXTENSION IF NOT EXISTS does nothing in the live database.
        std::erase_if(created, [this](const std::string& name) {
            return std::ranges::contains(before_.names, name) || name.starts_with("extension ");
        });
        refuse_if_touched(step, created);
    } else if (!before_.names.empty()) {
        const pg::Result dropped =
            session_.query(dropped_excluded_sql, before_.catalogs, before_.objects, descriptions_);
        refuse_if_touched(step, pg::first_column(dropped));
    }
}

}  // namespace tapline::revision
