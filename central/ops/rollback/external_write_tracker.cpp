#include "central/ops/rollback/external_write_tracker.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::change {

namespace {

/// Nobody else can have written there since the step has them.
constexpr std::string_view own_tables_sql = R"sql(
SELECT DISTINCT format('%I.%I', n.nspname, c.relname)
FROM pg_locks l JOIN pg_class c ON c.oid = l.relation AND c.relkind = 'r' JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE l.pid = pg_backend_pid() AND l.granted AND l.mode IN ('ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
)sql";

/// "public.guests.balance" is of "public.guests".
bool is_of(const std::set<std::string>& tables, const std::string& name) {
    return is_written({{"", tables}}, name);
}

}  // namespace

ExternalWriteTracker::ExternalWriteTracker(
    const Writes& writes, Columns base, const std::vector<Event>& earlier
)
    : writes_(writes), base_(std::move(base)) {
    bool ended = true;
    for (const Event& event : earlier) {
        if (event.kind() == EventKind::started) {
            if (!ended) {
                suspect_all();
            }
            ended = false;
        } else if (event.kind() == EventKind::left) {
            ended = true;
            last_ = event.data.at("rows").get<Fingerprint>();
        }
    }
    std::erase_if(last_, [this](const auto& sum) {
        return !is_written(writes_, sum.first) && !is_new(sum.first);
    });
}

void ExternalWriteTracker::suspect_all() {
    suspect_ = true;
    for (const auto& [step, tables] : writes_) {
        wrote_.insert(tables.begin(), tables.end());
    }
}

bool ExternalWriteTracker::is_new(const std::string& name) const {
    return !was_there(base_, name);
}

void ExternalWriteTracker::compare(const Fingerprint& now) {
    for (const auto& [name, sum] : now) {
        const auto [known, first] = last_.emplace(name, sum);
        if (first ? suspect_ && sum != no_rows
                  : known->second != sum &&
                        !(blind_ && is_new(name) && (blind_->empty() || is_of({*blind_}, name)))) {
            wrote_.insert(name);
        }
        known->second = sum;
    }
    blind_.reset();
    suspect_ = false;
}

bool ExternalWriteTracker::is_watched(const std::string& name) const {
    return !wrote_.contains(name) && (is_written(writes_, name) || is_new(name));
}

void ExternalWriteTracker::inspect(pg::Session& session) {
    compare(fingerprint(session, base_, [this](const std::string& name) {
        return is_watched(name);
    }));
}

Fingerprint ExternalWriteTracker::inspect_all(pg::Session& session, const Columns& base) {
    Fingerprint all = fingerprint(session, base);
    if (base != base_) {  // somebody altered a table between the first look and the backup
        inspect(session);
        return all;
    }
    Fingerprint watched = all;
    std::erase_if(watched, [this](const auto& sum) { return !is_watched(sum.first); });
    compare(watched);
    return all;
}

void ExternalWriteTracker::inspect_new(pg::Session& session) {
    compare(fingerprint(session, base_, [this](const std::string& name) {
        return !wrote_.contains(name) && is_new(name);
    }));
}

void ExternalWriteTracker::in_pieces(const std::string& table) {
    blind_ = table;
}

void ExternalWriteTracker::inside(pg::Session& session, const std::string& step, bool done) {
    const auto written = writes_.find(step);
    const auto tables = written == writes_.end() ? std::set<std::string>() : written->second;
    const auto wanted = [&](const std::string& name) {
        return is_of(tables, name) || is_new(name);
    };
    if (!done) {
        // The plan can't list tables that its own steps make. One that isn't there has no others.
        std::vector<std::string> there;
        for (const auto& [table, columns] : read_columns(session)) {
            if (is_of(tables, table) || is_new(table)) {
                there.push_back(table);
            }
        }
        if (!there.empty()) {
            session.run(fmt::format("LOCK TABLE {} IN SHARE ROW EXCLUSIVE MODE", joined(there)));
        }
        compare(fingerprint(session, base_, wanted));
        return;
    }
    std::set<std::string> ours;
    for (const pg::Row row : session.run(own_tables_sql)) {
        ours.emplace(row.text(0));
    }
    for (const auto& [name, sum] : fingerprint(session, base_, wanted)) {
        if (!last_.contains(name) || is_of(tables, name) || is_of(ours, name)) {
            last_[name] = sum;
        }
    }
}

}  // namespace tapline::change
