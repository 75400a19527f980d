// Looks after a hold whose command has ended or died: releases its frozen role at the deadline, and
// keeps logging a pause (docs/reference/hold.md).
#pragma once

#include <chrono>
#include <string>

#include "central/db/pg/connect_options.hpp"

namespace tapline::cli {

class HoldMonitor {
  public:
    static constexpr std::chrono::seconds period{10};

    explicit HoldMonitor(const std::string& database_url);

    /// Call it once per period. It blocks on PostgreSQL, and logs its errors.
    void check();

  private:
    pg::ConnectOptions connect_;
    int paused_checks_ = 0;
    int frozen_checks_ = 0;
    int failed_checks_ = 0;
};

}  // namespace tapline::cli
