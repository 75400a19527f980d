#include "central/schema/catalog/schema_after.hpp"

#include <algorithm>

#include "central/schema/catalog/maintenance.hpp"
#include "central/schema/catalog/recognise.hpp"

namespace tapline::catalog {

namespace {

bool is_altered(const Objects& before, const Objects& after, const ObjectId& name) {
    const auto equal = [](const auto& left, const auto& right) {
        return left.first == right.first && left.second.attributes == right.second.attributes;
    };
    return !std::ranges::equal(with_parts(before, {name}), with_parts(after, {name}), equal);
}

bool is_named(const AcceptedDifferences& accepted, const std::string& object) {
    const auto first = accepted.lower_bound({object, ""});
    return first != accepted.end() && first->first == object;
}

/// Gives the attributes that the revisions have left alone their values from `reference`.
void restore_attributes(
    const Finding& finding, const Object& before, const Object& reference, Object& after
) {
    for (const std::string& name : attribute_names(finding.expected, finding.found)) {
        if (value_of(before.attributes, name) != value_of(after.attributes, name)) {
            continue;
        }
        after.attributes.erase(name);
        if (const auto value = reference.attributes.find(name);
            value != reference.attributes.end()) {
            after.attributes.insert(*value);
        }
    }
}

}  // namespace

Catalog expected_after(
    SchemaStep step,
    const AcceptedDifferences& accepted,
    const std::function<std::optional<Catalog>()>& replay
) {
    const Objects before = step.before.objects;
    Objects& result = step.after.objects;
    ignore_maintenance(step.expected, step.before);
    ObjectIds rotated;
    for (const auto& [name, object] : before) {
        if (!step.before.objects.contains(name)) {
            rotated.insert(name);
        }
    }
    drop_with_parts(result, rotated);

    const std::vector<Finding> findings = compare(step.expected, step.before);
    std::vector<Finding> open = findings;
    if (step.uncovered) {
        Catalog expected = step.expected;
        ignore_maintenance(expected, *step.uncovered);
        open = compare(expected, *step.uncovered);
    }
    std::erase_if(open, [](const Finding& finding) {
        return is_bookkeeping(finding) || is_comment_only(finding) || is_public_create(finding);
    });
    const std::optional<Catalog> replayed = open.empty() ? std::nullopt : replay();
    const auto has_vanished = [&](const Finding& finding) {
        const ObjectId& place = finding.change == Change::removed
                                    ? step.expected.objects.at(finding.object).of
                                    : finding.object;
        return !place.empty() && !result.contains(place) && !is_named(accepted, finding.object);
    };
    if (replayed && std::ranges::any_of(open, has_vanished)) {
        return *replayed;
    }
    const Objects& reference = replayed ? replayed->objects : step.expected.objects;
    for (const Finding& finding : findings) {
        const ObjectId& name = finding.object;
        if (finding.change == Change::added) {
            if (result.contains(name) &&
                !(is_named(accepted, name) && is_altered(before, result, name))) {
                drop_with_parts(result, {name});
                result.merge(with_parts(reference, {name}));
            }
        } else if (!reference.contains(name)) {
            continue;
        } else if (finding.change == Change::changed && result.contains(name)) {
            restore_attributes(finding, before.at(name), reference.at(name), result.at(name));
        } else if (const ObjectId& container = reference.at(name).of;
                   finding.change == Change::removed && !result.contains(name) &&
                   (container.empty() || result.contains(container))) {
            result.merge(with_parts(reference, {name}));
        }
    }
    return std::move(step.after);
}

}  // namespace tapline::catalog
