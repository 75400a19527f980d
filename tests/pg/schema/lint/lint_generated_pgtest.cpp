// Compares lint's verdicts with what a server does, for schemas and statements generated from
// combinations.txt. The tables are empty: the server's counters show a scan all the same.
#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/schema/lint/files.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

class SqlGrammar {
  public:
    explicit SqlGrammar(std::uint64_t seed) : random_(seed) {
        std::string rule;
        for (const std::string& line : split_at(
                 tapline::read_file(TAPLINE_LINT_CASES "/combinations.txt", 1U << 20U), '\n'
             )) {
            if (line.starts_with("== ")) {
                rule = line.substr(3);
            } else if (!line.empty() && !line.starts_with('#')) {
                for (const std::string& choice : split_at(line, '|')) {
                    rules_[rule].emplace_back(trimmed(choice) == "-" ? "" : trimmed(choice));
                }
            }
        }
    }

    std::vector<std::string> next_schema() {
        fixed_.clear();
        return split_at(expand("{{Topic}_schema}"), ';');
    }

    std::string next_change() { return expand("{{Topic}_change}"); }

  private:
    std::string expand(std::string text) {
        for (auto end = text.find('}'); end != std::string::npos; end = text.find('}')) {
            const auto start = text.rfind('{', end);
            const std::string rule = text.substr(start + 1, end - start - 1);
            if (rule == lower_case(rule) || !fixed_.contains(rule)) {
                const auto& choices = rules_.at(rule);
                fixed_[rule] = expand(choices[random_() % choices.size()]);
            }
            text.replace(start, end - start + 1, fixed_[rule]);
        }
        return text;
    }

    std::mt19937_64 random_;
    std::map<std::string, std::vector<std::string>> rules_;
    std::map<std::string, std::string> fixed_;
};

enum class TableWork { none, scan, index_build, rewrite };

struct LockVerdict {
    TableWork work = TableWork::none;  ///< the heaviest while writes are blocked
    std::map<char, lint::Lock> locks;  ///< those that block writes; t_1 counts as its parent t

    void add_lock(std::string_view table, lint::Lock lock) {
        if (lint::stops_writes(lock)) {
            locks[table.front()] = std::max(locks[table.front()], lock);
        }
    }

    [[nodiscard]] bool covers(const LockVerdict& other) const {
        return work >= other.work && std::ranges::all_of(other.locks, [this](const auto& entry) {
                   return locks.contains(entry.first) && locks.at(entry.first) >= entry.second;
               });
    }

    [[nodiscard]] std::string text() const {
        std::string result =
            split_at("brief,scan,index build,rewrite", ',').at(static_cast<std::size_t>(work));
        for (const auto& [table, lock] : locks) {
            result += fmt::format(", {} {}", table, lint::to_string(lock));
        }
        return result;
    }
};

// A rewritten table and a rebuilt index get new files, whose numbers are higher than all before.
constexpr std::string_view prepare_table_states = R"sql(
PREPARE table_states AS
SELECT c.relname, c.relfilenode::int8, pg_stat_get_xact_numscans(c.oid),
    (SELECT coalesce(max(pg_relation_filenode(indexrelid)::int8), 0) FROM pg_index WHERE indrelid = c.oid),
    (SELECT coalesce(max(array_position(ARRAY['AccessShareLock', 'RowShareLock', 'RowExclusiveLock',
        'ShareUpdateExclusiveLock', 'ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock',
        'AccessExclusiveLock'], mode)), 0) FROM pg_locks WHERE pid = pg_backend_pid() AND relation = c.oid)
FROM pg_class c WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'v', 'm', 'f') ORDER BY c.oid
)sql";

bool server_accepts(pg::Session& session, const std::string& sql) {
    try {
        session.run(sql);
        return true;
    } catch (const Error& error) {
        if (error.sqlstate().empty()) {
            throw;
        }
        return false;
    }
}

std::optional<LockVerdict> server_verdict(pg::Session& session, const std::string& sql) {
    const pg::Transaction rolled_back(session);
    const pg::Result before = session.run("EXECUTE table_states");
    if (!server_accepts(session, sql)) {
        return std::nullopt;
    }
    const pg::Result after = session.run("EXECUTE table_states");
    LockVerdict verdict;
    for (int i = 0; i < before.rows(); ++i) {
        const auto grew = [&](int column) {
            return after[i].integer(column) > before[i].integer(column);
        };
        const auto lock = static_cast<lint::Lock>(after[i].integer(4));
        verdict.add_lock(before[i].text(0), lock);
        const TableWork work = grew(1)                                  ? TableWork::rewrite
                               : grew(3) && lint::stops_everybody(lock) ? TableWork::index_build
                               : grew(2) && lint::stops_writes(lock)    ? TableWork::scan
                                                                        : TableWork::none;
        verdict.work = std::max(verdict.work, work);
    }
    return verdict;
}

LockVerdict lint_verdict(lint::Catalog catalog, const std::string& sql) {
    using enum lint::Hazard;
    const lint::Report report = lint::lint_file(catalog, {"x.sql", sql + ";"}, "x.sql", true);
    LockVerdict verdict;
    for (const lint::Finding& finding : report.findings) {
        const lint::Hazard hazard = finding.hazard;
        CHECK(hazard != cannot_be_checked);
        // A statement that is certain to fail starts a scan too, and stops at the first row.
        const bool scans =
            hazard == full_scan_under_lock || hazard == blocks_writes ||
            hazard == validate_in_same_transaction ||
            (hazard == fails_on_existing_rows && finding.severity == lint::Severity::block);
        const TableWork work = hazard == table_rewrite            ? TableWork::rewrite
                               : hazard == index_build_under_lock ? TableWork::index_build
                               : scans                            ? TableWork::scan
                                                                  : TableWork::none;
        verdict.work = std::max(verdict.work, work);
    }
    for (const auto& entry : report.locks.at(0).locks) {
        verdict.add_lock(entry.table, entry.lock);
    }
    return verdict;
}

struct VerdictCounts {
    std::map<TableWork, int> by_work;
    int compared = 0;
    int overstated = 0;
};

void compare_on_next_schema(pg::Session& session, SqlGrammar& grammar, VerdictCounts& counts) {
    session.run("DROP SCHEMA public CASCADE; CREATE SCHEMA public");
    std::string schema;
    for (const std::string& statement : grammar.next_schema()) {
        if (!trimmed(statement).empty() && server_accepts(session, statement)) {
            schema += statement + ";";
        }
    }
    lint::Catalog catalog;
    lint::apply_file(catalog, {"schema.sql", schema}, "schema.sql");
    for (int i = 0; i < 10; ++i) {
        const std::string change = grammar.next_change();
        const auto actual = server_verdict(session, change);
        if (!actual) {
            continue;
        }
        INFO(schema << "\n" << change);
        const LockVerdict claimed = lint_verdict(catalog, change);
        ++counts.compared;
        ++counts.by_work[actual->work];
        if (claimed.text() != actual->text()) {
            const bool is_safe = claimed.covers(*actual);
            counts.overstated += is_safe ? 1 : 0;
            std::cout << fmt::format(
                "{}: {} -- lint: {}; server: {} -- after {}\n",
                is_safe ? "overstated" : "missed",
                change,
                claimed.text(),
                actual->text(),
                schema
            );
        }
        CHECK(claimed.covers(*actual));
    }
}

}  // namespace

TEST_CASE("LintGenerated.NoLockScanOrRewriteIsMissed") {
    const char* const given = std::getenv("TAPLINE_TEST_SEED");
    const std::uint64_t seed = given != nullptr ? std::stoull(given) : 1;
    std::cout << "TAPLINE_TEST_SEED=" << seed << '\n';
    SqlGrammar grammar(seed);
    const TestDatabase database(TestDatabase::Schema::empty);
    pg::Session session = database.connect();
    // With these plans, the check of a foreign key shows as a scan of the table.
    session.run(
        "SET TimeZone = 'Europe/Berlin'; SET enable_indexonlyscan = off; SET enable_mergejoin = off"
    );
    session.run(
        "CREATE FOREIGN DATA WRAPPER nothing; CREATE SERVER nowhere FOREIGN DATA WRAPPER nothing"
    );
    session.run(prepare_table_states);
    const int schemas = is_long_run() ? 1'000 : 100;
    VerdictCounts counts;
    for (int i = 0; i < schemas; ++i) {
        compare_on_next_schema(session, grammar, counts);
        if (i % 50 == 49) {
            session.run("VACUUM pg_class, pg_index, pg_depend, pg_attribute, pg_type, pg_constraint"
            );
        }
    }
    std::cout << counts.compared << " statements compared, " << counts.overstated
              << " overstated\n";
    CHECK(counts.compared > schemas * 4);
    CHECK(counts.by_work.size() == 4);
    CHECK(counts.overstated * 100 < counts.compared * 5);
}

}  // namespace tapline::test
