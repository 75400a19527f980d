#include "tests/sim/database_clock.hpp"

#include <cstdint>
#include <string_view>

#include "central/schema/revision/execute.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

// PostgreSQL calls a built-in function by its OID, so it can't be replaced, only renamed. Defaults
// and triggers store that OID too, which is why this runs before the revisions. The time is kept in
// a sequence because sequences ignore transactions.
constexpr std::string_view virtual_time_sql = R"sql(
CREATE SCHEMA sim;
CREATE SEQUENCE sim.time_ms;
SELECT setval('sim.time_ms', extract(epoch FROM timestamptz '2026-06-01 00:00Z')::bigint * 1000);
ALTER FUNCTION pg_catalog.clock_timestamp() RENAME TO real_clock_timestamp;
ALTER FUNCTION pg_catalog.statement_timestamp() RENAME TO real_statement_timestamp;
ALTER FUNCTION pg_catalog.now() RENAME TO real_now;
CREATE FUNCTION pg_catalog.clock_timestamp() RETURNS timestamptz LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    RETURN timestamptz 'epoch' + pg_sequence_last_value('sim.time_ms') * interval '1 millisecond';
END $$;
CREATE FUNCTION pg_catalog.statement_timestamp() RETURNS timestamptz LANGUAGE plpgsql STABLE AS $$ BEGIN
    RETURN clock_timestamp();
END $$;
CREATE FUNCTION pg_catalog.now() RETURNS timestamptz LANGUAGE plpgsql STABLE AS $$ BEGIN
    RETURN coalesce(nullif(current_setting('sim.began_at', true), '')::timestamptz, clock_timestamp());
END $$;
)sql";

constexpr pg::Statement set_time{"sim_set_time", "SELECT setval('sim.time_ms', $1::bigint)"};

struct VirtualTimeTemplate {
    VirtualTimeTemplate() {
        database.connect().run(virtual_time_sql);
        const revision::LineageSet lineages = revision::load_lineages({});
        revision::RunOptions options;
        options.connect.url = database.url();
        revision::Runner(lineages, options).upgrade("heads");
    }

    TestDatabase database{TestDatabase::Schema::empty};
};

}  // namespace

const std::string& template_with_virtual_time() {
    static const VirtualTimeTemplate shared;
    return shared.database.name();
}

void set_database_time(pg::Session& session, UtcTime time) {
    session.exec(set_time, std::int64_t{time.time_since_epoch().count()});
}

void begin_long_transaction(pg::Session& session) {
    session.run("BEGIN");
    session.run("SELECT set_config('sim.began_at', clock_timestamp()::text, true)");
}

}  // namespace tapline::test
