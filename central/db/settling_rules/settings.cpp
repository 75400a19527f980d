#include "central/db/settling_rules/settings.hpp"

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::bar {

namespace {

constexpr std::string_view current_settings_sql =
    "SELECT current_setting('TimeZone'), current_setting('DateStyle'), "
    "current_setting('bytea_output')";

constexpr std::string_view restore_settings_sql = R"sql(
SELECT set_config('TimeZone', $1, true), set_config('DateStyle', $2, true), set_config('bytea_output', $3, true)
)sql";

}  // namespace

void apply_settings(pg::Session& session) {
    TAPLINE_CHECK(session.in_transaction());
    session.run(fmt::format("SELECT {}", settings_sql));
}

void with_settings(pg::Session& session, const std::function<void()>& work) {
    if (!session.in_transaction()) {
        pg::Transaction transaction(session);
        apply_settings(session);
        work();
        transaction.commit();
        return;
    }
    const pg::Result before = session.run(current_settings_sql);
    apply_settings(session);
    work();
    session.query(restore_settings_sql, before[0].text(0), before[0].text(1), before[0].text(2));
}

}  // namespace tapline::bar
