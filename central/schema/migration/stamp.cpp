#include "central/schema/migration/stamp.hpp"

#include "central/schema/migration/version_mismatch.hpp"

namespace tapline::migration {

StampResult stamp(
    const Scope& scope,
    const revision::LineageSet& set,
    revision::Runner& runner,
    const StampOptions& options
) {
    StampResult result;
    revision::StampRequest request{options.targets, options.purge, {}, {}};
    request.look = [&](const std::vector<revision::StampPart>& parts) {
        result.parity = preflight::compare_before_stamp(
            set, parts, scope.connect, scope.directory, options.accept
        );
        return result.parity.blocking.empty();
    };
    request.beside = [&](pg::Session& session) {
        catalog::write_accepted(session, result.parity.accepted, revision::who());
    };
    result.report = with_repair_hint(scope, [&] { return runner.stamp_if(request); });
    return result;
}

revision::AppliedHeads ensure_version_tables(
    pg::Session& session, const revision::LineageSet& set
) {
    if (!access::is_empty(session)) {
        access::refuse_in_production(session, "ensure-version");
    }
    revision::Ledger ledger(session);
    pg::Transaction transaction(session);
    revision::AppliedHeads applied;
    for (const revision::DatabaseLineage& lineage : set) {
        ledger.bootstrap(lineage.name);
        applied.push_back(ledger.heads(lineage.name));
    }
    transaction.commit();
    return applied;
}

void set_environment(pg::Session& session, access::Environment environment) {
    if (!access::set_environment(session, environment)) {
        revision::Ledger(session).bootstrap(revision::LineageName::tapline);
        static_cast<void>(access::set_environment(session, environment));
    }
}

}  // namespace tapline::migration
