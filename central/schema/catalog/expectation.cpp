#include "central/schema/catalog/expectation.hpp"

#include <algorithm>
#include <functional>
#include <future>

#include <fmt/format.h>

#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/cache.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/maintenance.hpp"
#include "central/schema/catalog/portability.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/recognise.hpp"
#include "central/schema/catalog/recorded_schema.hpp"
#include "central/schema/catalog/replay.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

using revision::LineageName;

bool at_base(const revision::AppliedHeads& heads) {
    return std::all_of(heads.begin(), heads.end(), [](const auto& ids) { return ids.empty(); });
}

struct Expected {
    std::size_t index;
    std::optional<Snapshot> snapshot;
};

/// Of the lineages that are to be compared.
std::vector<Expected> read_snapshots(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const CheckOptions& options,
    bool own_tables
) {
    std::vector<Expected> expected;
    for (std::size_t i = 0; i < set.size(); ++i) {
        const LineageName name = set[i].name;
        if (!heads[i].empty() && (!options.only || *options.only == name)) {
            const bool has_one = !own_tables || name == LineageName::app;
            expected.push_back(
                {i, has_one ? find_snapshot(options.directory, name, heads[i]) : std::nullopt}
            );
        }
    }
    return expected;
}

/// A snapshot may have been made under other settings than the database has. If that could explain
/// a difference, the revisions decide, provided that this role can run them.
bool snapshot_applies(const Snapshot& snapshot, const Catalog& live, const CheckOptions& options) {
    if (!snapshot.is_for(live.server_major)) {
        return false;
    }
    if (snapshot.lineage == to_string(LineageName::tapline)) {
        return true;
    }
    const std::vector<Finding> findings = compare(snapshot.catalog, live, options.accepted);
    const auto may_be_excluded = [&] {
        pg::Session session(options.connect);
        return !pg::read_exclusions(session).names.empty();
    };
    return findings.empty() || !(may_depend_on_settings(findings) || may_be_excluded()) ||
           !has_scratch_server(options.connect);
}

Catalog replay_once(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const CheckOptions& options,
    bool own_tables
) {
    const auto replay = [&] { return replay_revisions(set, heads, options.connect); };
    if (options.cache == nullptr) {
        return replay();
    }
    std::string key = fmt::format("{}\n{}", describe_scratch_origin(options.connect), own_tables);
    for (std::size_t i = 0; i < set.size(); ++i) {
        for (const std::string& id : set[i].lineage.with_ancestors(heads[i])) {
            key += fmt::format("\n{} {}", id, revision::digest(set[i].lineage.at(id)));
        }
    }
    return options.cache->find_or_make(key, replay);
}

/// Runs the revisions for each lineage that has no snapshot which applies.
void complete_snapshots(
    std::vector<Expected>& expected,
    const revision::LineageSet& set,
    revision::AppliedHeads heads,
    const CheckOptions& options,
    bool own_tables
) {
    if (const auto& ours = expected.back().snapshot; ours && ours->built_in) {
        heads = heads_for_bar_schema(set, std::move(heads), own_tables);
    }
    std::optional<Parts> built;
    for (Expected& each : expected) {
        if (each.snapshot) {
            continue;
        }
        if (!built) {
            built = split(replay_once(set, heads, options, own_tables));
        }
        each.snapshot = Snapshot{{}, {}, std::move(built->of(set[each.index].name))};
    }
}

/// The setting may have changed since the schema was recorded.
void drop_excluded(Catalog& recorded, const Catalog& live, const pg::Exclusions& excluded) {
    ObjectIds names(excluded.names.begin(), excluded.names.end());
    for (std::string_view schema : excluded.names) {
        if (!take_prefix(schema, "schema ")) {
            continue;
        }
        const std::string qualifier = fmt::format(" {}.", schema);
        for (const auto& [name, object] : recorded.objects) {
            if (name.text().find(qualifier) != std::string::npos && !live.objects.contains(name)) {
                names.insert(name);
            }
        }
    }
    drop_with_parts(recorded.objects, std::move(names));
}

/// Another major version prints some objects differently, and only a replay can tell how.
void respell(
    Catalog& recorded, const Catalog& live, const std::function<std::optional<Catalog>()>& replay
) {
    std::vector<Finding> findings = compare(recorded, live);
    std::erase_if(findings, std::not_fn(may_depend_on_version));
    const Catalog replayed = findings.empty() ? Catalog() : replay().value_or(Catalog());
    for (const Finding& finding : findings) {
        if (const auto there = replayed.objects.find(finding.object);
            there != replayed.objects.end()) {
            recorded.objects[finding.object] = there->second;
        }
    }
}

/// Returns the version rows. Throws unless a lineage that is to be compared is at a known revision.
revision::AppliedHeads compared_heads(
    const revision::LineageSet& set, const CheckOptions& options, revision::Runner& runner
) {
    revision::AppliedHeads heads = options.heads ? *options.heads : runner.applied();
    if (at_base(heads)) {
        throw revision::VersionTableError(
            ErrorKind::refused,
            "no_revision",
            "the database is at no revision, so there is no schema to compare it with",
            "run `tapline-central upgrade`, or `tapline-central stamp` with the revision that the "
            "schema matches"
        );
    }
    revision::AppliedHeads compared = heads;
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (options.only && *options.only != set[i].name) {
            compared[i].clear();
        }
    }
    if (at_base(compared)) {
        throw Error(
            ErrorKind::refused,
            "no_revision",
            fmt::format(
                "the lineage {} isn't applied to this database, so there is no schema to compare "
                "it with",
                to_string(options.only.value_or(LineageName::app))
            ),
            "run `tapline-central upgrade`, or leave --lineage out to check the other lineage"
        );
    }
    runner.refuse_unknown(compared);
    return heads;
}

}  // namespace

std::optional<Catalog> try_replay(
    const revision::LineageSet& set,
    revision::AppliedHeads heads,
    std::size_t index,
    const CheckOptions& options
) {
    pg::Session session(options.connect);
    const bool own_tables = revision::has_own_tables(session);
    if (set[index].name == LineageName::app) {
        heads = heads_for_bar_schema(set, std::move(heads), own_tables);
    }
    try {
        return split(replay_once(set, heads, options, own_tables)).of(set[index].name);
    } catch (const ReplayError&) {
        return std::nullopt;
    } catch (const revision::StatementError&) {
        return std::nullopt;
    }
}

std::vector<Snapshot> make_snapshots(
    const revision::LineageSet& set, const pg::ConnectOptions& server
) {
    revision::AppliedHeads heads;
    for (const revision::DatabaseLineage& one : set) {
        heads.push_back(one.lineage.heads());
    }
    std::string undone;
    const auto on_notice = [&](const revision::Notice& notice) {
        if (notice.severity == revision::undone_severity) {
            undone = to_string(notice);
        }
        if (notice.severity == revision::undone_severity || notice.severity == "SKIPPED" ||
            notice.severity == revision::failed_write_severity) {
            fmt::print(stderr, "{}\n", to_string(notice));
        }
    };
    Parts parts = split(replay_revisions(set, heads, server, on_notice));
    if (!undone.empty()) {
        throw Error(
            ErrorKind::refused,
            "cluster_wide",
            "the snapshot would lack changes to the schema: " + undone,
            "change roles in a statement of their own (docs/reference/revision-file.md#roles)"
        );
    }
    std::vector<Snapshot> snapshots;
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (!heads[i].empty()) {
            snapshots.push_back(
                {std::string(to_string(set[i].name)), heads[i], std::move(parts.of(set[i].name))}
            );
        }
    }
    return snapshots;
}

std::vector<ComparedSchemas> read_compared_schemas(
    const revision::LineageSet& set, const CheckOptions& options
) {
    revision::Runner runner(set, {.connect = options.connect});
    const revision::AppliedHeads heads = compared_heads(set, options, runner);
    const pg::Exclusions excluded = checked_exclusions(runner.session());
    // While the server prints, this side reads the files.
    const bool own_tables = revision::has_own_tables(runner.session());
    std::future<std::vector<Expected>> reading = std::async(std::launch::async, [&] {
        return read_snapshots(set, heads, options, own_tables);
    });
    Parts live = split(read_cached_catalog(options.connect, options.cache));
    std::vector<Expected> expected = reading.get();
    for (Expected& each : expected) {
        const Catalog& found = live.of(set[each.index].name);
        if (auto recorded = find_recorded_schema(runner.session(), set, heads, each.index)) {
            drop_excluded(recorded->catalog, found, excluded);
            if (!recorded->is_for(found.server_major)) {
                respell(recorded->catalog, found, [&] {
                    return try_replay(set, heads, each.index, options);
                });
            }
            each.snapshot = std::move(recorded);
        } else if (each.snapshot && !snapshot_applies(*each.snapshot, found, options)) {
            each.snapshot.reset();
        }
    }
    complete_snapshots(expected, set, heads, options, own_tables);
    std::vector<ComparedSchemas> sides;
    sides.reserve(expected.size());
    for (auto& [index, snapshot] : expected) {
        sides.push_back({index, std::move(snapshot->catalog), std::move(live.of(set[index].name))});
    }
    return sides;
}

std::vector<Finding> check_database(const revision::LineageSet& set, const CheckOptions& options) {
    std::vector<Finding> findings;
    AcceptedRules rules(options.accepted);
    std::set<std::string> used_rules;
    for (auto& [index, expected, found] : read_compared_schemas(set, options)) {
        used_rules.merge(rules.apply(expected, found));
        ignore_maintenance(expected, found);
        if (options.look) {
            options.look(expected, found);
        }
        for (Finding& finding : compare(expected, found)) {
            if (is_version_table(finding)) {
                continue;
            }
            if (!is_accepted(options.accepted, finding)) {
                findings.push_back(std::move(finding));
            } else if (options.stands) {
                options.stands(finding);
            }
        }
    }
    for (const std::string& rule : options.stands ? used_rules : std::set<std::string>()) {
        options.stands({ObjectId(rule), Change::added, {}, {}});
    }
    std::sort(findings.begin(), findings.end(), [](const Finding& a, const Finding& b) {
        return a.object < b.object;
    });
    return findings;
}

std::vector<Finding> left_behind(
    const revision::LineageSet& set, std::size_t index, const CheckOptions& options
) {
    const LineageName name = set[index].name;
    Parts live = split(read_catalog(options.connect));
    const Catalog& found = live.of(name);
    std::vector<Finding> there = compare(nothing_made(found), found);
    std::erase_if(there, [](const Finding& finding) {
        return is_bookkeeping(finding) || finding.object.kind() == "schema" ||
               finding.object.kind() == "extension";
    });
    if (there.empty()) {
        return there;
    }
    revision::AppliedHeads heads(set.size());
    heads[index] = set[index].lineage.heads();
    std::optional<Snapshot> made = find_snapshot(options.directory, name, heads[index]);
    if (!made || !made->is_for(found.server_major)) {
        Parts built = split(replay_revisions(set, heads, options.connect));
        made = Snapshot{{}, {}, std::move(built.of(name))};
    }
    // With a directory of other files the bar's tables are still the bar's.
    const revision::LineageSet ours = revision::load_lineages({std::nullopt, name});
    const std::optional<Snapshot> built_in =
        find_snapshot(std::nullopt, name, ours.front().lineage.heads());
    std::erase_if(there, [&](const Finding& finding) {
        return !made->catalog.objects.contains(finding.object) &&
               !(built_in && built_in->catalog.objects.contains(finding.object));
    });
    return there;
}

}  // namespace tapline::catalog
