// One run of `deploy`: its files, what it found in the database, and what its parts share.
#pragma once

#include "central/db/access/environment.hpp"
#include "central/ops/deploy/gates.hpp"
#include "central/ops/deploy/stages.hpp"

namespace tapline::deploy {

/// It keeps no session, because an undo may replace the database.
struct Deployment {
    Request request;
    Operator& person;
    /// Only a dry run can do without a database.
    std::optional<change::ChangeContext> site{};

    rollout::Publication files{};
    revision::LineageSet lineages{};  ///< those that tapline migrates
    State state{};                    ///< before the first step
    std::vector<Step> steps{};
    std::vector<StageSize> stages{};
    std::string database{};
    access::Environment environment = access::Environment::dev;

    std::vector<std::string> not_rehearsed{};  ///< PostgreSQL revisions
    bool has_begun_postgresql = false;
    bool has_published = false;  ///< devices can now get journal revisions that backups may lack
    std::vector<std::string> journal_changes{};  ///< as sentences
    std::vector<std::string> own_changes{};      ///< to tapline's own schema, as sentences

    /// Reads the files, and the state of the database if there is one.
    void read();

    [[nodiscard]] const change::ChangeContext& context() const;

    [[nodiscard]] pg::Session connect() const { return pg::Session(context().connect); }

    [[nodiscard]] bool is_production() const {
        return environment == access::Environment::production;
    }

    [[nodiscard]] bool is_interrupted() const;

    [[nodiscard]] std::string plan_text() const;
    /// What this run has changed, as sentences. It asks the database, and throws nothing of that.
    [[nodiscard]] std::vector<std::string> read_changed() const;

    /// All facts but `is_attended`.
    [[nodiscard]] Facts read_facts(const Step& step) const;
    /// This database's changes, the oldest first, also those of other centrals. None outside
    /// production.
    [[nodiscard]] std::vector<change::Change> read_changes() const;
    /// Runs `upgrade`.
    void migrate_directly(const migration::Request& migration);
};

}  // namespace tapline::deploy
