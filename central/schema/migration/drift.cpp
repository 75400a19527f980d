#include "central/schema/migration/drift.hpp"

#include "central/schema/migration/version_mismatch.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/own_tables.hpp"

namespace tapline::migration {

namespace {

Drift read_drift(const Scope& scope, bool with_repairs) {
    Drift drift;
    catalog::CheckOptions check = scope.check_options();
    check.only = scope.only();
    check.stands = [&](const catalog::Finding&) { ++drift.accepted; };
    preflight::RepairSql sql;
    if (with_repairs) {
        sql.attach(check);
    } else {
        check.look = [&](const catalog::Catalog&, const catalog::Catalog& live) {
            drift.owners = live.owners;
        };
    }
    {
        pg::Session session(scope.connect);
        check.accepted = catalog::read_accepted(session);
        drift.only_tapline = !check.directory && check.only != revision::LineageName::app &&
                             revision::keeps_alembic(session);
    }
    drift.findings = catalog::check_database(load_with_dependencies(scope), check);
    drift.repairs = sql.items_for(drift.findings);
    return drift;
}

}  // namespace

Drift check_drift(const Scope& scope, bool with_repairs) {
    return with_repair_hint(scope, [&] { return read_drift(scope, with_repairs); });
}

Drift check_drift_unattended(const Scope& scope) {
    return read_drift(scope, false);
}

}  // namespace tapline::migration
