#include "central/ops/rollback/carry_page.hpp"

#include "central/db/pg/row_copy.hpp"
#include "central/ops/plan/steps.hpp"

namespace tapline::change {

namespace {

// As the downgrade of t0009_page has it.
constexpr std::string_view has_people_sql =
    "SELECT EXISTS (SELECT FROM tapline.page_account)"
    " OR EXISTS (SELECT FROM tapline.page_event WHERE who <> '')";
// What was begun may have got its outcome since.
constexpr std::string_view forget_people_sql =
    "DELETE FROM tapline.page_session; DELETE FROM tapline.page_account;"
    " DELETE FROM tapline.page_event WHERE outcome = 'begun'";

// $1 the bars of the failed database
constexpr std::string_view upsert_bars_sql = R"sql(
INSERT INTO tapline.bar (name, time_zone, opening_hours)
SELECT name, time_zone, opening_hours FROM json_populate_recordset(NULL::tapline.bar, $1::json)
ON CONFLICT (name) DO UPDATE SET time_zone = excluded.time_zone, opening_hours = excluded.opening_hours
)sql";
constexpr std::string_view delete_removed_bars_sql = R"sql(
DELETE FROM tapline.bar b WHERE b.name NOT IN (SELECT name FROM json_populate_recordset(NULL::tapline.bar, $1::json))
AND NOT EXISTS (SELECT FROM tapline.controller c WHERE c.bar = b.name)
)sql";

void carry_bars(pg::Session& failed, pg::Session& copy) {
    // A trigger creates the record of a bar that the copy lacks.
    const pg::SharedTable controllers = pg::shared_table(failed, copy, "tapline.controller");
    pg::update_rows(failed, copy, controllers, "bar = r.bar", "t.bar IS DISTINCT FROM r.bar");
    if (has_table(failed, "tapline.bar") && has_table(copy, "tapline.bar")) {
        const pg::Result bars = failed.run("SELECT coalesce(json_agg(b), '[]') FROM tapline.bar b");
        copy.query(upsert_bars_sql, bars[0].text(0));
        copy.query(delete_removed_bars_sql, bars[0].text(0));
    }
}

}  // namespace

bool loses_people(pg::Session& failed, pg::Session& copy) {
    return has_table(failed, "tapline.page_account") && !has_table(copy, "tapline.page_account") &&
           failed.run(has_people_sql)[0].boolean(0);
}

void carry_page(pg::Session& failed, pg::Session& copy) {
    if (!has_table(failed, "tapline.page_account") || !has_table(copy, "tapline.page_account")) {
        return;
    }
    copy.run(forget_people_sql);
    for (const char* name : {"tapline.page_account", "tapline.page_event"}) {
        static_cast<void>(pg::add_new_rows(failed, copy, pg::shared_table(failed, copy, name)));
        pg::pass_sequences(copy, name);
    }
    carry_bars(failed, copy);
}

}  // namespace tapline::change
