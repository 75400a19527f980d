// Tests settling rules on a database, and stores those that pass.
#pragma once

#include <optional>
#include <string>

#include "central/ingest/offline/rules_trial.hpp"

namespace tapline::setup {

struct RulesCheck {
    std::string file;  ///< empty: the rules that the database has
    offline::TrialPour pour;
    std::optional<std::int64_t> tap_id;  ///< replaces the pour's; without it, sample rows are used
    bool store = false;
};

/// Changes nothing unless `store` is set and the trial has no faults. Throws Error{usage,
/// "rules_file" | "rules_name"} and Error{data, "bad_rules"}.
[[nodiscard]] offline::Trial check_rules(pg::Session& session, const RulesCheck& options);

/// Throws Error{usage, "unknown_rules"}.
[[nodiscard]] std::string stored_rules_text(pg::Session& session, const std::string& name);

struct HistoryReport {
    std::vector<std::string> lines;
    bool is_complete = true;
};

/// Starts to record the history that the rules in use need, in the caller's transaction.
[[nodiscard]] HistoryReport record_history(pg::Session& session);

}  // namespace tapline::setup
