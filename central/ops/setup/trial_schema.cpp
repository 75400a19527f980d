#include "central/ops/setup/trial_schema.hpp"

#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"

namespace tapline::setup {

namespace {

constexpr std::string_view has_card_holder_sql =
    "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('public.cards') AND "
    "attname = 'guest_id')";

}  // namespace

void create_trial_schema(pg::Session& session) {
    constexpr auto lineage = revision::LineageName::tapline;
    if (!revision::Ledger(session).heads(lineage).empty() ||
        !revision::has_standard_tables(session)) {
        return;
    }
    // Our first revision names this column. In production, the bar drops it after that has run.
    const bool has_card_holder = session.boolean(has_card_holder_sql);
    if (!has_card_holder) {
        session.run("ALTER TABLE public.cards ADD COLUMN guest_id uuid");
    }
    session.run(revision::bootstrap_script(lineage));
    const revision::LineageSet set = revision::load_lineages({std::nullopt, lineage});
    for (const revision::Revision& step : set.front().lineage.revisions()) {
        for (const revision::Statement& statement : step.upgrade.statements) {
            session.run(statement.text);
        }
    }
    if (!has_card_holder) {
        session.run("ALTER TABLE public.cards DROP COLUMN guest_id");
    }
}

}  // namespace tapline::setup
