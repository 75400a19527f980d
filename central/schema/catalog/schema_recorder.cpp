#include "central/schema/catalog/schema_recorder.hpp"

#include "central/schema/catalog/accepted.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/schema_after.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"

namespace tapline::catalog {

SchemaRecorder::SchemaRecorder(
    const revision::LineageSet& set, CheckOptions options, revision::AppliedHeads target
)
    : set_(set), options_(std::move(options)), target_(std::move(target)) {
    pg::Session session(options_.connect);
    revision::AppliedHeads heads;
    for (const revision::DatabaseLineage& part : set) {
        heads.push_back(revision::Ledger(session).heads(part.name));
    }
    const bool own_tables = revision::has_own_tables(session);
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (heads[i].empty() ||
            (!own_tables && has_built_in_snapshot(options_.directory, set[i].name, target_[i]))) {
            continue;
        }
        if (std::string key = schema_key(session, set, target_, i);
            key != schema_key(session, set, heads, i)) {
            keys_[i] = std::move(key);
        }
    }
    if (!keys_.empty()) {
        options_.accepted = read_accepted(session);
        before_ = read_compared_schemas(set, options_);
    }
}

RecordedSchemas SchemaRecorder::record() {
    RecordedSchemas schemas;
    if (keys_.empty()) {
        return schemas;
    }
    Parts after = split(read_cached_catalog(options_.connect, options_.cache));
    AcceptedRules rules(options_.accepted);
    for (ComparedSchemas& each : before_) {
        const revision::LineageName name = set_[each.index].name;
        rules.apply(each.expected, each.found);
        if (!keys_.contains(each.index)) {
            continue;
        }
        rules.apply(each.expected, after.of(name));
        Catalog expected = expected_after(
            {std::move(each.expected), std::move(each.found), std::move(after.of(name))},
            options_.accepted,
            [&] { return try_replay(set_, target_, each.index, options_); }
        );
        schemas[keys_.at(each.index)] =
            snapshot_text({std::string(to_string(name)), target_[each.index], std::move(expected)});
    }
    pg::Session session(options_.connect);
    store_recorded_schemas(session, schemas);
    return schemas;
}

}  // namespace tapline::catalog
