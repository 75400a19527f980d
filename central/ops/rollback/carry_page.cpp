#include "central/ops/rollback/carry_page.hpp"

#include "central/db/level/schema_level.hpp"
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

}  // namespace

bool loses_people(pg::Session& failed, pg::Session& copy) {
    return level::has(failed, level::Feature::page) && !level::has(copy, level::Feature::page) &&
           failed.run(has_people_sql)[0].boolean(0);
}

void carry_page(pg::Session& failed, pg::Session& copy) {
    if (!level::has(failed, level::Feature::page) || !level::has(copy, level::Feature::page)) {
        return;
    }
    copy.run(forget_people_sql);
    for (const char* name : {"tapline.page_account", "tapline.page_event"}) {
        static_cast<void>(pg::add_new_rows(failed, copy, pg::shared_table(failed, copy, name)));
        pg::pass_sequences(copy, name);
    }
}

}  // namespace tapline::change
