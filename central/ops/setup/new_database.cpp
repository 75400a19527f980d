#include "central/ops/setup/new_database.hpp"

#include "central/db/access/environment.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/revision/directory.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::setup {

namespace {

constexpr std::string_view has_other_tables_sql = R"sql(
SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^pg_' AND n.nspname NOT IN ('information_schema', 'tapline')
    AND c.relname <> 'alembic_version'
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e'))
)sql";

void upgrade_all(const revision::LineageSet& set, const pg::ConnectOptions& connect) {
    revision::Runner(set, {.connect = connect}).upgrade("heads");
}

}  // namespace

bool lacks_tables(pg::Session& session) {
    return access::is_empty(session) ||
           (revision::is_being_connected(session) && !session.boolean(has_other_tables_sql));
}

void create_tables(const pg::ConnectOptions& connect, bool charges) {
    using revision::LineageName;
    pg::Session session(connect);
    if (charges) {
        upgrade_all(revision::load_lineages({}), connect);
    } else {
        if (revision::has_own_tables(session)) {
            upgrade_all(revision::load_lineages({std::nullopt, LineageName::tapline}), connect);
        } else {
            revision::begin_with_own_tables({.connect = connect});
        }
        test_stop_at("setup.own_schema");
        const auto files = revision::from_embedded(revision::embedded_recording());
        upgrade_all(
            {{LineageName::app, revision::load(files, revision::Dialect::postgres)}}, connect
        );
    }
    if (access::environment_of(session).source.empty()) {
        static_cast<void>(access::set_environment(session, access::Environment::production));
    }
}

}  // namespace tapline::setup
