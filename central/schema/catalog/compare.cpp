#include "central/schema/catalog/compare.hpp"

#include <algorithm>
#include <string_view>

#include "central/schema/catalog/normalise.hpp"
#include "common/row_hash.hpp"

namespace tapline::catalog {

bool is_sql_attribute(std::string_view attribute) noexcept {
    constexpr std::string_view names[] = {
        "definition",
        "default",
        "generated",
        "using",
        "with check",
        "arguments",
        "sql body",
        "partition key",
        "partition bound",
        "where",
    };
    // "constraint NAME" of a domain, "column NAME default" of a view, "where of TABLE" of a
    // publication.
    if (attribute.ends_with(" comment")) {
        return false;
    }
    return std::ranges::contains(names, attribute) || attribute.starts_with("constraint ") ||
           attribute.starts_with("where of ") ||
           (attribute.starts_with("column ") && attribute.ends_with(" default"));
}

namespace {

using Findings = std::map<ObjectId, Finding>;

bool same_value(const std::string& attribute, const std::string& a, const std::string& b) {
    return a == b || (is_sql_attribute(attribute) && same_definition(a, b));
}

/// What `one` says and `other` doesn't say the same way.
Attributes difference(const Attributes& one, const Attributes& other) {
    Attributes left;
    for (const auto& [name, value] : one) {
        const auto there = other.find(name);
        if (there == other.end() || !same_value(name, value, there->second)) {
            left.emplace(name, value);
        }
    }
    return left;
}

Findings all_differences(const Objects& expected, const Objects& found) {
    Findings findings;
    for (const auto& [name, object] : expected) {
        const auto there = found.find(name);
        if (there == found.end()) {
            findings.emplace(name, Finding{name, Change::removed, object.attributes, {}, {}});
        } else if (object.attributes != there->second.attributes) {
            Finding finding{
                name,
                Change::changed,
                difference(object.attributes, there->second.attributes),
                difference(there->second.attributes, object.attributes),
                {}};
            if (!finding.expected.empty() || !finding.found.empty()) {
                findings.emplace(name, std::move(finding));
            }
        }
    }
    for (const auto& [name, object] : found) {
        if (!expected.contains(name)) {
            findings.emplace(name, Finding{name, Change::added, {}, object.attributes, {}});
        }
    }
    return findings;
}

std::set<std::string> attributes_of(const Finding& finding) {
    return attribute_names(finding.expected, finding.found);
}

/// Adding a table adds its columns; making a column an identity makes its sequence.
bool follows_from_container(const Findings& all, const Finding& finding, const Object& object) {
    const auto container = all.find(object.of);
    if (container == all.end() || finding.change == Change::changed) {
        return false;
    }
    if (container->second.change == finding.change) {
        return true;
    }
    return finding.object.kind() == "sequence" && container->second.change == Change::changed &&
           attributes_of(container->second).contains("identity");
}

/// With lengths, so that no value can look like the next attribute.
void append(std::string& text, const std::string& name, const std::string& value) {
    text += std::to_string(name.size()) + ':' + name;
    text += std::to_string(value.size()) + ':' + value;
}

bool is_within(const Objects& objects, const Object& object, const std::string& container) {
    for (const ObjectId* of = &object.of; !of->empty();) {
        if (*of == container) {
            return true;
        }
        const auto next = objects.find(*of);
        if (next == objects.end()) {
            return false;
        }
        of = &next->second.of;
    }
    return false;
}

std::map<std::string, Attributes> parts_within(
    const Objects& objects, const std::string& container
) {
    std::map<std::string, Attributes> parts;
    for (const auto& [name, object] : objects) {
        if (is_within(objects, object, container)) {
            parts.emplace(name, object.attributes);
        }
    }
    return parts;
}

std::string parts_digest(const Finding& finding) {
    std::string text;
    for (const auto& [name, attributes] : finding.parts) {
        append(text, name, std::to_string(attributes.size()));
        for (const auto& [attribute, value] : attributes) {
            append(text, attribute, value);
        }
    }
    return to_hex(sha256(text));
}

void normalise_values(Attributes& attributes) {
    for (auto& [name, value] : attributes) {
        if (std::string tree = is_sql_attribute(name) ? normalised(value) : ""; !tree.empty()) {
            value = std::move(tree);
        }
    }
}

bool follows_from_parent(const Findings& all, const Finding& finding, const Object& object) {
    const auto parent = all.find(object.follows);
    if (parent == all.end() || parent->second.change != finding.change) {
        return false;
    }
    const std::set<std::string> said = attributes_of(parent->second);
    const std::set<std::string> names = attributes_of(finding);
    return finding.change != Change::changed ||
           std::includes(said.begin(), said.end(), names.begin(), names.end());
}

}  // namespace

std::string_view to_string(Change change) noexcept {
    switch (change) {
        case Change::added:
            return "added";
        case Change::removed:
            return "removed";
        case Change::changed:
            return "changed";
    }
    return "changed";
}

std::string digest(const Finding& finding) {
    std::string text(to_string(finding.change));
    for (const Attributes* attributes : {&finding.expected, &finding.found}) {
        text += '\n';
        for (const auto& [name, value] : *attributes) {
            append(text, name, value);
        }
    }
    text += finding.parts.empty() ? "" : '\n' + parts_digest(finding);
    return to_hex(sha256(text));
}

std::string parsed_digest(const Finding& finding) {
    Finding parsed = finding;
    normalise_values(parsed.expected);
    normalise_values(parsed.found);
    for (auto& [name, attributes] : parsed.parts) {
        normalise_values(attributes);
    }
    return (parsed == finding ? "" : "parsed ") + digest(parsed);
}

bool is_accepted(const AcceptedDifferences& accepted, const Finding& finding) {
    const auto first = accepted.lower_bound({finding.object, ""});
    return first != accepted.end() && first->first == finding.object &&
           (accepted.contains({finding.object, digest(finding)}) ||
            accepted.contains({finding.object, parsed_digest(finding)}));
}

bool is_comment_only(const Finding& finding) {
    const auto only = [](const Attributes& attributes) {
        return std::all_of(attributes.begin(), attributes.end(), [](const auto& each) {
            return each.first == "comment" || each.first.ends_with(" comment");
        });
    };
    return finding.change == Change::changed && only(finding.expected) && only(finding.found);
}

std::vector<Finding> compare(
    const Catalog& expected, const Catalog& found, const AcceptedDifferences& accepted
) {
    Findings all = all_differences(expected.objects, found.objects);
    std::vector<Finding> findings;
    for (auto& [name, finding] : all) {
        const Objects& side = finding.change == Change::added ? found.objects : expected.objects;
        const Object& object = side.at(name);
        if (follows_from_container(all, finding, object) ||
            follows_from_parent(all, finding, object)) {
            continue;
        }
        if (finding.change == Change::added) {
            finding.parts = parts_within(found.objects, name);
        }
        if (!is_accepted(accepted, finding)) {
            findings.push_back(finding);
        }
    }
    return findings;
}

std::size_t distance(const Catalog& expected, const Catalog& found) {
    return all_differences(expected.objects, found.objects).size();
}

}  // namespace tapline::catalog
