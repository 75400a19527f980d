#include "central/schema/catalog/schema_recorder.hpp"

#include <algorithm>

#include "central/schema/catalog/accepted.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/schema_after.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"

namespace tapline::catalog {

namespace {

/// A new object gets the grants of default privileges, which are no part of the revisions.
void drop_default_grants(const ComparedSchemas& before, AcceptedDifferences rules, Catalog& after) {
    std::erase_if(rules, [](const auto& entry) { return !is_rule_name(entry.first); });
    const auto is_default = [](const auto& entry) {
        return is_default_privileges(entry.first.text());
    };
    if (rules.empty() || std::ranges::none_of(before.found.objects, is_default)) {
        return;
    }
    Catalog reduced = after;
    AcceptedRules(rules).apply(before.expected, reduced);
    for (auto& [name, object] : after.objects) {
        if (!before.found.objects.contains(name) && reduced.objects.contains(name)) {
            object = reduced.objects.at(name);
        }
    }
}

}  // namespace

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
        if (std::string key = schema_key(session, set, heads, i);
            key != schema_key(session, set, target_, i)) {
            first_keys_[i] = std::move(key);
        }
    }
    if (!first_keys_.empty()) {
        options_.accepted = read_accepted(session);
        before_ = read_compared_schemas(set, options_);
    }
}

void SchemaRecorder::record(const revision::AppliedHeads& heads) {
    const bool is_last = heads == target_;
    if (first_keys_.empty() || (!is_last && bytes_left_ == 0)) {
        return;
    }
    pg::Session session(options_.connect);
    std::optional<Parts> after;
    AcceptedRules rules(options_.accepted);
    for (const ComparedSchemas& each : before_) {
        const std::size_t index = each.index;
        const std::string key = schema_key(session, set_, heads, index);
        if (!first_keys_.contains(index) || key == first_keys_.at(index) ||
            (!is_last && schemas_.contains(key))) {
            continue;
        }
        if (!after) {
            after =
                split(read_cached_catalog(options_.connect, is_last ? options_.cache : nullptr));
        }
        SchemaStep step{
            each.expected, each.found, std::move(after->of(set_[index].name)), each.found};
        rules.apply(each.expected, *step.uncovered);
        drop_default_grants(each, options_.accepted, step.after);
        Catalog expected = expected_after(std::move(step), options_.accepted, [&] {
            return is_last ? try_replay(set_, heads, index, options_) : std::nullopt;
        });
        const std::string& text = schemas_[key] = snapshot_text(
            {std::string(to_string(set_[index].name)), heads[index], std::move(expected)}
        );
        bytes_left_ -= std::min(bytes_left_, text.size());
        store_recorded_schemas(session, {{key, text}});
    }
}

}  // namespace tapline::catalog
