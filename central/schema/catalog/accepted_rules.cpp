#include "central/schema/catalog/accepted_rules.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/catalog/names.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::catalog {

namespace {

constexpr std::string_view role_prefix = "role ";
constexpr std::string_view partitions_prefix = "partitions of ";
constexpr std::string_view table_prefix = "table ";
constexpr std::string_view defaults_prefix = "default privileges of ";
constexpr std::string_view key_prefix = "covers ";
constexpr const char* privileges_attribute = "privileges";

bool is_privileges(const std::string& attribute) {
    return attribute.ends_with(privileges_attribute);
}

std::string swap_prefix(std::string_view name, std::string_view from, std::string_view to) {
    return fmt::format("{}{}", to, name.substr(from.size()));
}

/// Returns "" for an object that is no table's partition or child.
std::string parent_of(const ObjectId& name, const Attributes& attributes) {
    const std::string parent =
        value_of(attributes, "partition of") + value_of(attributes, "inherits");
    return parent.empty() || name.kind() == "index"
               ? ""
               : fmt::format("{}{}", table_prefix, without_public(parent));
}

/// The tables that only `side` has below `parent`, at every level.
ObjectIds extra_children(const Objects& side, const Objects& other, const std::string& parent) {
    ObjectIds children;
    for (const auto& [name, object] : side) {
        std::string above = other.contains(name) ? "" : parent_of(name, object.attributes);
        while (above != parent && side.contains(above)) {
            const auto& [id, table] = *side.find(above);
            above = parent_of(id, table.attributes);
        }
        if (above == parent) {
            children.insert(name);
        }
    }
    return children;
}

/// What `found` grants beyond `expected`.
Grants extra_grants(const Object& expected, const Object& found, const std::string& attribute) {
    Grants extra = parse_grants(value_of(found.attributes, attribute));
    const std::string text = expected.attributes.contains(attribute)
                                 ? expected.attributes.at(attribute)
                                 : value_of(found.details, "standard " + attribute);
    for (const auto& [role, words] : parse_grants(text)) {
        for (const std::string& word : words) {
            extra[role].erase(word);
        }
    }
    return extra;
}

/// Removes from `grants` what both others have. Returns whether that was anything.
bool revoke_common(const Grants& covered, Grants extra, Grants& grants) {
    std::size_t revoked = 0;
    for (const auto& [role, words] : covered) {
        for (const std::string& word : words) {
            revoked += extra[role].contains(word) ? grants[role].erase(word) : 0;
        }
    }
    return revoked > 0;
}

const Object& object_or_none(const Catalog& catalog, const std::string& name) {
    static const Object none;
    const auto found = catalog.objects.find(name);
    return found == catalog.objects.end() ? none : found->second;
}

}  // namespace

bool is_rule_name(std::string_view object) {
    return object.starts_with(role_prefix) || object.starts_with(partitions_prefix);
}

bool is_default_privileges(std::string_view object) {
    return object.starts_with(defaults_prefix);
}

std::optional<Finding> find_rule(const std::string& name, const Catalog& live) {
    if (name.starts_with(partitions_prefix)) {
        return live.objects.contains(swap_prefix(name, partitions_prefix, table_prefix))
                   ? std::optional(Finding{ObjectId(name), Change::added, {}, {}})
                   : std::nullopt;
    }
    std::set<std::string> words;
    for (const auto& [object_name, object] : live.objects) {
        for (const auto& [attribute, value] : object.attributes) {
            if (is_privileges(attribute)) {
                words.merge(extra_grants({}, object, attribute)[name.substr(role_prefix.size())]);
            }
        }
    }
    if (words.empty()) {
        return std::nullopt;
    }
    return Finding{ObjectId(name), Change::added, {}, {{privileges_attribute, joined(words)}}};
}

std::string rule_key(const Finding& rule) {
    return std::string(key_prefix) + value_of(rule.found, privileges_attribute);
}

std::string rule_advice(const std::vector<Finding>& findings) {
    std::set<std::string> rules;
    for (const Finding& finding : findings) {
        const Grants expected = parse_grants(value_of(finding.expected, privileges_attribute));
        for (const auto& [role, words] :
             parse_grants(value_of(finding.found, privileges_attribute))) {
            if (!expected.contains(role) && role != owner_word && role != "public" &&
                !value_of(finding.found, "owner").starts_with(role) && !role.starts_with("pg_")) {
                rules.insert(std::string(role_prefix) + role);
            }
        }
        const std::string parent = parent_of(finding.object, finding.found);
        if (finding.change == Change::added && !parent.empty()) {
            rules.insert(swap_prefix(parent, table_prefix, partitions_prefix));
        }
    }
    std::string flags;
    for (const std::string& rule : rules) {
        flags += " --accept " + in_shell_quotes(printable(rule) + "=WHY");
    }
    return flags.empty() ? ""
                         : "\n  One decision covers a role's grants or a table's partitions, also "
                           "later ones. Give it to `change apply`, or to `stamp` outside "
                           "production:" +
                               flags;
}

AcceptedRules::AcceptedRules(const AcceptedDifferences& accepted) : accepted_(accepted) {
    for (const auto& [name, key] : accepted) {
        if (name.starts_with(partitions_prefix)) {
            parents_.insert(swap_prefix(name, partitions_prefix, table_prefix));
        } else if (name.starts_with(role_prefix) && key.starts_with(key_prefix)) {
            const std::string text = fmt::format(
                "{}: {}", name.substr(role_prefix.size()), key.substr(key_prefix.size())
            );
            covered_.push_back({parse_grants(text), name});
        }
    }
}

/// The bar's own objects have such grants in their recorded schema, so a further one is a hand
/// edit.
bool AcceptedRules::CoveredGrants::reaches(
    const std::string& name, const Object& found, bool is_new
) const {
    constexpr std::pair<std::string_view, std::string_view> kinds_by_prefix[] = {
        {"table ", "tables"},
        {"view ", "tables"},
        {"materialized view ", "tables"},
        {"sequence ", "sequences"},
        {"function ", "functions"},
        {"procedure ", "functions"},
        {"type ", "types"},
        {"domain ", "types"},
        {"schema ", "schemas"}};
    const auto has_kind = [&](const auto& entry) {
        return name.starts_with(entry.first) && kinds == entry.second;
    };
    return !rule.empty() ||
           ((is_new || found.home == "tapline") && (schema.empty() || schema == found.home) &&
            std::ranges::any_of(kinds_by_prefix, has_kind));
}

void AcceptedRules::remove_grants(
    const std::string& name, const Catalog& expected, Object& found, std::set<std::string>& used
) const {
    for (const auto& [attribute, text] : Attributes(found.attributes)) {
        if (!is_privileges(attribute)) {
            continue;
        }
        Grants grants = parse_grants(text);
        const Grants extra = extra_grants(object_or_none(expected, name), found, attribute);
        for (const CoveredGrants& covered : covered_) {
            if (covered.reaches(name, found, !expected.objects.contains(name)) &&
                revoke_common(covered.grants, extra, grants) && !covered.rule.empty()) {
                used.insert(covered.rule);
            }
        }
        std::erase_if(grants, [](const auto& entry) { return entry.second.empty(); });
        if (grants == parse_grants(value_of(found.details, "standard " + attribute))) {
            found.attributes.erase(attribute);
        } else if (grants != parse_grants(text)) {
            found.attributes[attribute] = grants_text(grants);
        }
    }
}

std::set<std::string> AcceptedRules::apply(const Catalog& expected, Catalog& found) {
    std::set<std::string> used;
    // Objects that were accepted as they are must keep their digests.
    std::set<std::string> exact;
    for (const Finding& finding :
         accepted_.empty() ? std::vector<Finding>() : compare(expected, found)) {
        if (!is_accepted(accepted_, finding)) {
            continue;
        }
        const std::string& name = finding.object;
        const Object& object = object_or_none(found, name);
        exact.insert(name);
        for (const auto& [part, attributes] : finding.parts) {
            exact.insert(part);
        }
        if (is_default_privileges(name)) {
            covered_.push_back(
                {extra_grants(object_or_none(expected, name), object, privileges_attribute),
                 "",
                 object.home,
                 name.substr(name.rfind(' ') + 1)}
            );
        }
    }
    for (const auto& [name, key] : accepted_) {
        if (!expected.objects.contains(name) &&
            object_or_none(found, name).attributes.contains("partition key")) {
            drop_with_parts(found.objects, extra_children(found.objects, expected.objects, name));
        }
    }
    for (const std::string& parent : parents_) {
        const auto made = extra_children(found.objects, expected.objects, parent);
        const auto gone = extra_children(expected.objects, found.objects, parent);
        if (found.objects.contains(parent) && !(made.empty() && gone.empty())) {
            used.insert(swap_prefix(parent, table_prefix, partitions_prefix));
            drop_with_parts(found.objects, made);
            found.objects.merge(with_parts(expected.objects, gone));
        }
    }
    for (auto& [name, object] : found.objects) {
        if (!covered_.empty() && !exact.contains(name)) {
            remove_grants(name, expected, object, used);
        }
    }
    std::erase_if(found.objects, [](const auto& entry) {
        return is_default_privileges(entry.first.text()) && entry.second.attributes.empty();
    });
    return used;
}

}  // namespace tapline::catalog
