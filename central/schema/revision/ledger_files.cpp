#include "central/schema/revision/ledger_files.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/revision/digest.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

// Not to_regclass: that fails for a role without USAGE on the schema.
constexpr std::string_view copy_tables_sql = R"sql(
SELECT c.relname, has_table_privilege(c.oid, 'INSERT') AND current_setting('transaction_read_only') = 'off',
    NOT EXISTS (SELECT FROM aclexplode(c.relacl) a WHERE a.grantee <> c.relowner AND a.privilege_type IN ('INSERT', 'UPDATE'))
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = 'tapline' AND c.relname IN ('revision_log', 'setting')
    AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
ORDER BY c.relname
)sql";
constexpr std::string_view had_our_lineage_sql =
    "SELECT FROM tapline.revision_log WHERE lineage = 'tapline' AND outcome = 'done' LIMIT 1";
constexpr std::string_view app_log_sql = R"sql(
SELECT revision_id, action, coalesce(digest, ''), array_to_string(heads_after, ',') FROM tapline.revision_log
WHERE lineage = 'app' AND outcome = 'done' ORDER BY log_id
)sql";

/// The statements on the copies, which are found by their digests.
struct CopySql {
    std::string_view list;
    std::string_view read;
    std::string_view write;
};

constexpr CopySql copies_in_settings{
    "SELECT substr(key, length('revision_file.') + 1) FROM tapline.setting "
    "WHERE starts_with(key, 'revision_file.')",
    "SELECT value FROM tapline.setting WHERE key = 'revision_file.' || $1",
    "INSERT INTO tapline.setting (key, value) SELECT 'revision_file.' || digest, file "
    "FROM unnest($1::text[], $2::text[]) AS f (digest, file) ON CONFLICT DO NOTHING"};
constexpr CopySql copies_in_log{
    "SELECT digest FROM tapline.revision_log WHERE lineage = 'revision_file'",
    "SELECT downgrade_sql FROM tapline.revision_log WHERE lineage = 'revision_file' AND digest = "
    "$1",
    R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, digest, heads_after, duration_ms, system_user_name, downgrade_sql)
SELECT 'revision_file', '*', 'stamp', 'done', digest, '{}', 0, '', file FROM unnest($1::text[], $2::text[]) AS f (digest, file)
)sql"};

struct CopyTable {
    bool has_log = false;
    const CopySql* sql = nullptr;  ///< Null if there is no table that only its owner can write.
    bool may_write = false;
};

CopyTable find_copy_table(pg::Session& session) {
    const pg::Result tables = session.run(copy_tables_sql);
    if (tables.empty() || tables[0].text(0) != "revision_log") {
        return {};
    }
    const bool has_settings = tables.rows() == 2;
    const pg::Row table = tables[has_settings ? 1 : 0];
    if (!table.boolean(2) || (!has_settings && !session.run(had_our_lineage_sql).empty())) {
        return {.has_log = true};
    }
    return {true, has_settings ? &copies_in_settings : &copies_in_log, table.boolean(1)};
}

/// Returns the digest with which each revision ran, or "" if a stamp has accepted another since.
std::map<std::string, std::string> read_runs(pg::Session& session, const Lineage& files) {
    std::map<std::string, std::string> runs;
    for (const pg::Row row : session.run(app_log_sql)) {
        const std::string id(row.text(0));
        if (row.text(1) == "upgrade") {
            runs[id] = row.text(2);
            continue;
        }
        if (row.text(1) == "downgrade") {
            runs.erase(id);
            continue;
        }
        if (const auto run = runs.find(id); run != runs.end() && run->second != row.text(2)) {
            run->second.clear();
        }
        std::vector<std::string> heads = split_at(row.text(3), ',');
        std::erase(heads, "");
        if (heads_with_files(files, heads) == heads) {
            const IdSet stamped = files.with_ancestors(heads);
            std::erase_if(runs, [&](const auto& run) { return !stamped.contains(run.first); });
        }
    }
    return runs;
}

std::string text_of_copy(const Revision& revision) {
    std::string text = fmt::format(
        "-- {}\n-- Revision ID: {}\n-- Revises: {}\n-- Phase: {}\n",
        revision.message,
        revision.id,
        joined(revision.revises),
        to_string(revision.phase)
    );
    const auto add = [&text](std::string_view header, const std::string& value) {
        text += value.empty() ? "" : fmt::format("-- {}: {}\n", header, value);
    };
    add("Requires Journal", revision.requires_journal);
    add("Branch Labels", joined(revision.branch_labels));
    add("Depends On", joined(revision.depends_on));
    add("Irreversible", revision.irreversible.value_or(""));
    text += "\n" + revision.upgrade.raw;
    return text + (text.ends_with('\n') ? "" : "\n") + revision.downgrade.raw;
}

/// Collects the applied revisions of app, from the heads down, each as it ran.
class AppliedWalk {
  public:
    AppliedWalk(pg::Session& session, const CopySql& sql, const Lineage& files)
        : session_(session),
          sql_(sql),
          files_(files),
          logged_(Ledger(session).digests(LineageName::app)) {}

    /// Returns false if a revision has neither its file nor a copy.
    bool collect(std::vector<std::string> waiting) {
        IdSet seen;
        while (!waiting.empty()) {
            const std::string id = id_of(waiting.back());
            waiting.pop_back();
            if (!seen.insert(id).second) {
                continue;
            }
            if (!add(id)) {
                return false;
            }
            const Revision& added = revisions.back();
            // A label is resolved last, when more of the revisions that may carry it are known.
            waiting.insert(waiting.begin(), added.depends_on.begin(), added.depends_on.end());
            waiting.insert(waiting.end(), added.revises.begin(), added.revises.end());
        }
        return true;
    }

    std::vector<Revision> revisions;
    std::vector<StaleRevision> stale;

  private:
    [[nodiscard]] std::string id_of(const std::string& name) const {
        if (logged_.contains(name)) {
            return name;
        }
        const auto carrier = std::ranges::find_if(revisions, [&name](const Revision& revision) {
            return std::ranges::contains(revision.branch_labels, name);
        });
        if (carrier != revisions.end()) {
            return carrier->id;
        }
        const auto label = files_.labels().find(name);
        return label == files_.labels().end() ? name : label->second;
    }

    bool add(const std::string& id) {
        const Revision* file = files_.find(id);
        const auto logged = logged_.find(id);
        if (file != nullptr && (logged == logged_.end() || logged->second == digest(*file))) {
            revisions.push_back(*file);
            return true;
        }
        if (runs_.empty()) {
            runs_ = read_runs(session_, files_);
        }
        const pg::Result copy = session_.query(sql_.read, runs_[id]);
        if (copy.empty()) {
            return false;
        }
        StaleRevision found{id, StaleRevision::Kind::vanished, {id + ".sql", {}}};
        found.copy.bytes = copy[0].text(0);
        Revision ran = parse(found.copy, Dialect::postgres);
        if (ran.id != id || digest(ran) != runs_[id]) {
            return false;
        }
        if (file != nullptr) {
            Revision uncorrected = *file;
            uncorrected.downgrade = ran.downgrade;
            found.kind = StaleRevision::Kind::edited;
            if (digest(uncorrected) == runs_[id]) {
                found.kind = StaleRevision::Kind::downgrade_corrected;
                ran = *file;
            }
        }
        stale.push_back(std::move(found));
        revisions.push_back(std::move(ran));
        return true;
    }

    pg::Session& session_;
    const CopySql& sql_;
    const Lineage& files_;
    std::map<std::string, std::string> logged_;
    std::map<std::string, std::string> runs_;
};

}  // namespace

void store_files(
    pg::Session& session,
    const LineageSet& set,
    const AppliedHeads& heads,
    const std::vector<PartStep>& steps
) {
    if (set.front().name != LineageName::app) {
        return;
    }
    const Lineage& files = set.front().lineage;
    const IdSet applied = applied_with_files(files, heads.front());
    IdSet ids = applied;
    bool changes_ours = false;
    for (const PartStep& step : steps) {
        changes_ours |= step.part != 0;
        if (step.part == 0) {
            ids.insert(step.step.id);
        }
    }
    std::erase_if(ids, [&files](const std::string& id) {
        return is_built_in(LineageName::app, files.at(id));
    });
    const CopyTable table = ids.empty() ? CopyTable{} : find_copy_table(session);
    if (!table.may_write || (changes_ours && table.sql == &copies_in_log)) {
        return;
    }
    const std::vector<std::string> listed = pg::first_column(session.run(table.sql->list));
    const IdSet stored(listed.begin(), listed.end());
    pg::ArrayBuilder digests;
    pg::ArrayBuilder texts;
    const std::map<std::string, std::string> logged = Ledger(session).digests(LineageName::app);
    bool any = false;
    for (const std::string& id : ids) {
        // Most have their copies already, and the log shows that without hashing the files again.
        const auto run = logged.find(id);
        if (applied.contains(id) && (run == logged.end() || stored.contains(run->second))) {
            continue;
        }
        if (const std::string key = digest(files.at(id)); !stored.contains(key)) {
            digests.text(key);
            texts.text(text_of_copy(files.at(id)));
            any = true;
        }
    }
    if (any) {
        session.query(table.sql->write, digests.literal(), texts.literal());
    }
}

std::vector<std::string> AppliedFiles::ids(StaleRevision::Kind kind) const {
    std::vector<std::string> found;
    for (const StaleRevision& revision : stale) {
        if (revision.kind == kind) {
            found.push_back(revision.id);
        }
    }
    return found;
}

std::string AppliedFiles::describe() const {
    std::string text;
    for (const StaleRevision& revision : stale) {
        const Revision& ran = set.front().lineage.at(revision.id);
        text += fmt::format(
            "{} is applied, but {}; {}:\n",
            revision.id,
            revision.kind == StaleRevision::Kind::vanished ? "has no file here"
                                                           : "its file was edited since",
            revision.kind == StaleRevision::Kind::downgrade_corrected
                ? "its corrected downgrade is"
                : "the database has stored this downgrade"
        );
        for (const Statement& statement : ran.downgrade.statements) {
            text += fmt::format("    {};\n", joined(split_at(statement.text, '\n'), "\n    "));
        }
        text += ran.downgrade.statements.empty() ? "    (no statements)\n" : "";
    }
    return text;
}

std::optional<AppliedFiles> find_stale_revisions(pg::Session& session, const LineageSet& set) {
    const CopySql* sql =
        set.front().name == LineageName::app ? find_copy_table(session).sql : nullptr;
    if (sql == nullptr) {
        return std::nullopt;
    }
    AppliedWalk walk(session, *sql, set.front().lineage);
    if (!walk.collect(Ledger(session).heads(LineageName::app)) || walk.stale.empty()) {
        return std::nullopt;
    }
    AppliedFiles found{std::move(walk.stale), set};
    const Lineage& applied = found.set.front().lineage = Lineage(std::move(walk.revisions));
    std::ranges::sort(found.stale, std::greater{}, [&applied](const StaleRevision& revision) {
        return applied.position(revision.id);
    });
    return found;
}

IdSet revisions_that_ran(pg::Session& session, const Lineage& files) {
    IdSet ids;
    if (find_copy_table(session).has_log) {
        for (const auto& run : read_runs(session, files)) {
            ids.insert(run.first);
        }
    }
    return ids;
}

}  // namespace tapline::revision
