// An adopted journal and a chain of user revisions, for tests.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/revisions/migrate.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "common/revision/user_revisions.hpp"
#include "tests/sqlite/files.hpp"

namespace tapline::test {

inline constexpr const char* add_glass = "ALTER TABLE pours ADD COLUMN glass TEXT;\n";
inline constexpr const char* drop_glass = "ALTER TABLE pours DROP COLUMN glass;\n";
inline constexpr const char* add_and_fill_glass =
    "ALTER TABLE pours ADD COLUMN glass TEXT;\n"
    "-- tapline: batch table=pours key=seq rows=5 while=\"glass IS NULL\"\n"
    "UPDATE pours SET glass = 'g' || volume_ml WHERE seq IN (:keys);\n";

/// Its methods return the code of their error, or "ok".
struct UserJournal {
    TempDir dir;
    std::filesystem::path file = dir / "local_journal.db";
    std::vector<revision::Revision> chain;
    journal::UserMigrateOptions options;
    journal::UserMigrateReport report;
    std::string message;  ///< of the last error
    std::string hint;
    bool waiting = false;
    int poured = 1'000'000;

    explicit UserJournal(int pours = 12) {
        make_journal(file, "gen8", pours);
        journal::Database database(file);
        journal::upgrade(database, "j0001");
        options.backup = false;
        options.migrate.steps->pause = {};
    }

    /// Appends rev1, rev2, … to the chain.
    void write(std::string_view up, std::string_view down = "", std::string_view headers = "") {
        const auto id = fmt::format("rev{}", chain.size() + 1);
        chain.push_back(revision::parse_user_revision(
            {id + ".sql",
             fmt::format(
                 "-- Revision ID: {}\n-- Revises: {}\n{}\n\n-- tapline: upgrade\n{}\n-- tapline: "
                 "downgrade\n{}\n",
                 id,
                 chain.empty() ? "j0001" : chain.back().id,
                 headers,
                 up,
                 down
             )}
        ));
    }

    std::string outcome_of(const std::function<void()>& action) {
        try {
            action();
        } catch (const Error& error) {
            message = error.what();
            hint = error.hint();
            waiting = journal::is_waiting(error);
            return error.code();
        }
        return "ok";
    }

    std::string upgrade(std::string_view target = "head") {
        return migrate(revision::Direction::upgrade, target);
    }

    std::string downgrade(std::string_view target = "-1") {
        return migrate(revision::Direction::downgrade, target);
    }

    std::string migrate(revision::Direction direction, std::string_view target) {
        return outcome_of([&] {
            report = journal::migrate_user_file(file, chain, direction, target, options);
        });
    }

    /// Writes and applies a revision, and takes it out of the chain again if it fails.
    std::string attempt(std::string_view up, std::string_view down = "") {
        write(up, down);
        auto outcome = upgrade();
        if (outcome != "ok") {
            chain.pop_back();
        }
        return outcome;
    }

    void pour(std::string_view column = "short_id", std::string_view value = "NULL") {
        exec(fmt::format(
            "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml, {}) VALUES ('{}', 'ab', "
            "1, 300, {})",
            column,
            id_of(++poured),
            value
        ));
    }

    void pour_without_values(int count = 20) {
        for (int i = 0; i < count; ++i) {
            pour();
        }
    }

    void acknowledge() const {
        exec("UPDATE tapline_journal SET acked_through = (SELECT max(seq) FROM pours)");
    }

    void exec(std::string_view sql) const { Plain(file).exec(sql); }

    [[nodiscard]] std::string one(std::string_view sql) const { return Plain(file).one(sql); }

    [[nodiscard]] bool has_column(std::string_view name) const {
        return one(fmt::format(
                   "SELECT count(*) FROM pragma_table_info('pours') WHERE name = '{}'", name
               )) == "1";
    }

    [[nodiscard]] journal::UserRevisionState state() const {
        return journal::read_user_state(file);
    }
};

}  // namespace tapline::test
