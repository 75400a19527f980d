#include "central/schema/preflight/parity.hpp"

#include <algorithm>
#include <iterator>
#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/schema/autogenerate/repair.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/recognise.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::preflight {

namespace {

std::map<std::string, std::string> parse_accept_options(const std::vector<std::string>& accept) {
    std::map<std::string, std::string> reasons;
    for (const std::string& entry : accept) {
        const std::size_t at = entry.find('=');
        const std::string reason = at == std::string::npos ? "" : entry.substr(at + 1);
        const std::string_view stripped = trimmed(reason, " \t");
        if (at == 0 || stripped.empty()) {
            throw Error(
                ErrorKind::usage,
                "accept",
                fmt::format("--accept '{}' isn't OBJECT=REASON", printable(entry, 100)),
                "write --accept 'table pours column note=added by hand for the pilot'"
            );
        }
        if (stripped == "WHY") {
            throw Error(
                ErrorKind::usage,
                "accept",
                fmt::format("--accept '{}' gives no reason", printable(entry, 100)),
                "in place of WHY, write why the difference may stay; the reason is stored with "
                "your name"
            );
        }
        reasons[entry.substr(0, at)] = reason;
    }
    return reasons;
}

/// Takes the reasons that it uses out.
Parity classify_findings(
    std::vector<catalog::Finding> findings, std::map<std::string, std::string>& reasons
) {
    Parity parity;
    for (catalog::Finding& finding : findings) {
        if (catalog::is_bookkeeping(finding)) {
            continue;
        }
        const auto reason = reasons.find(finding.object);
        if (reason != reasons.end()) {
            parity.accepted.push_back({std::move(finding), reason->second});
            reasons.erase(reason);
        } else if (catalog::is_comment_only(finding)) {
            parity.comments.push_back(std::move(finding));
        } else if (catalog::is_public_create(finding)) {
            parity.public_creates = true;
        } else {
            parity.blocking.push_back(std::move(finding));
        }
    }
    return parity;
}

}  // namespace

std::set<std::string> accepted_objects(const std::vector<std::string>& accept) {
    std::set<std::string> objects;
    for (const auto& [object, reason] : parse_accept_options(accept)) {
        objects.insert(object);
    }
    return objects;
}

Parity compare_before_stamp(
    const revision::LineageSet& set,
    const std::vector<revision::StampPart>& parts,
    const pg::ConnectOptions& connect,
    const std::string& directory,
    const std::vector<std::string>& accept
) {
    auto reasons = parse_accept_options(accept);
    catalog::CheckOptions check;
    check.connect = connect;
    if (!directory.empty()) {
        check.directory = directory;
    }
    revision::AppliedHeads heads(set.size());
    std::vector<std::size_t> at_base;
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (parts[i].named) {
            heads[i] = parts[i].plan.heads_after;
            if (heads[i].empty()) {
                at_base.push_back(i);
            }
        }
    }
    {
        pg::Session session(connect);
        check.accepted = catalog::read_accepted(session);
    }
    // Accepted already and named again: taken, with the new reason.
    std::erase_if(check.accepted, [&](const auto& entry) { return reasons.contains(entry.first); });
    check.heads = heads;
    RepairSql sql;
    sql.attach(check);
    std::vector<catalog::Finding> findings =
        catalog::accept_rules(accepted_objects(accept), connect, check.accepted);
    if (std::any_of(heads.begin(), heads.end(), [](const auto& ids) { return !ids.empty(); })) {
        std::ranges::move(catalog::check_database(set, check), std::back_inserter(findings));
    }
    for (const std::size_t index : at_base) {
        std::ranges::move(catalog::left_behind(set, index, check), std::back_inserter(findings));
    }
    Parity parity = classify_findings(std::move(findings), reasons);
    parity.reconcile = sql.items_for(parity.blocking);
    if (!reasons.empty()) {
        throw Error(
            ErrorKind::usage,
            "accept",
            fmt::format(
                "--accept names '{}', but that object isn't among the schema differences",
                reasons.begin()->first
            ),
            "name the object exactly as in the list of differences"
        );
    }
    return parity;
}

void RepairSql::attach(catalog::CheckOptions& options) {
    options.look = [this](const catalog::Catalog& expected, const catalog::Catalog& live) {
        sides_.emplace_back(expected, live);
    };
}

std::vector<draft::Item> RepairSql::items_for(const std::vector<catalog::Finding>& findings) const {
    std::vector<draft::Item> items;
    if (findings.empty()) {
        return items;
    }
    for (const auto& [expected, live] : sides_) {
        std::ranges::move(draft::repair_items(findings, expected, live), std::back_inserter(items));
    }
    return items;
}

nlohmann::ordered_json repair_json(const std::vector<draft::Item>& items) {
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    for (const draft::Item& item : items) {
        nlohmann::ordered_json decide = nullptr;
        if (item.proposed()) {
            decide = item.decide;
        }
        list.push_back({{"object", item.object}, {"sql", item.up}, {"decide", decide}});
    }
    return list;
}

std::string repair_text(const std::vector<draft::Item>& items) {
    const std::string script = draft::script_of(items);
    return script.empty() ? ""
                          : "SQL that would make the schema match the revisions (review it before "
                            "you run it):\n" +
                                script;
}

}  // namespace tapline::preflight
