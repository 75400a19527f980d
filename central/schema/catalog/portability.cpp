#include "central/schema/catalog/portability.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

namespace tapline::catalog {

namespace {

/// The catalog prints dates as 2026-01-31 and times as 18:00:00.
bool has_date_or_time(std::string sql) {
    std::ranges::replace_if(
        sql, [](char c) { return c >= '0' && c <= '9'; }, '0'
    );
    return sql.find("0000-00-00") != std::string::npos || sql.find("00:00:00") != std::string::npos;
}

bool changes_setting_dependent_value(const Finding& finding) {
    const auto names = attribute_names(finding.expected, finding.found);
    return std::ranges::any_of(names, [&](const std::string& name) {
        return name == "schema" || name == "tablespace" || name == "access method" ||
               (is_sql_attribute(name) && has_date_or_time(value_of(finding.expected, name)) &&
                has_date_or_time(value_of(finding.found, name)));
    });
}

/// Returns "price" for "function shop.price(integer)".
std::string_view last_name_part(std::string_view object) {
    object = object.substr(0, object.find('('));
    return object.substr(object.find_last_of(" .") + 1);
}

}  // namespace

bool may_depend_on_version(const Finding& finding) {
    if (finding.change != Change::changed) {
        return false;
    }
    const auto names = attribute_names(finding.expected, finding.found);
    return std::ranges::all_of(names, [&](const std::string& name) {
        // Versions before 18 discard the name of a NOT NULL constraint.
        if (name == "not null name" ||
            (name == "comment" && finding.object.kind() == "extension")) {
            return true;
        }
        // 16 prints queries differently, and 17 has added the privilege MAINTAIN.
        return finding.expected.contains(name) && finding.found.contains(name) &&
               (is_sql_attribute(name) || name == "privileges");
    });
}

bool may_depend_on_settings(const std::vector<Finding>& findings) {
    std::set<std::string_view> removed;
    for (const Finding& finding : findings) {
        if (finding.change == Change::removed) {
            removed.insert(last_name_part(finding.object.text()));
        }
    }
    return std::ranges::any_of(findings, [&](const Finding& finding) {
        if (finding.change == Change::added) {
            return removed.contains(last_name_part(finding.object.text()));
        }
        return finding.change == Change::changed && changes_setting_dependent_value(finding);
    });
}

}  // namespace tapline::catalog
