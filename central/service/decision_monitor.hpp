// Keeps the file of decisions current while central serves, and repeats the lost ones.
#pragma once

#include <chrono>
#include <filesystem>
#include <string>

#include "central/ingest/decisions/decision_file.hpp"

namespace tapline::cli {

class DecisionMonitor {
  public:
    static constexpr std::chrono::seconds period{5};

    DecisionMonitor(std::string database_url, const std::filesystem::path& backups)
        : database_url_(std::move(database_url)), keeper_(backups) {}

    /// Never throws. It logs the first of a series of failures.
    void check();

  private:
    std::string database_url_;
    decisions::DecisionKeeper keeper_;
    bool has_warned_ = false;
};

}  // namespace tapline::cli
