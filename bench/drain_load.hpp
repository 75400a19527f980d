// The state in which each run of the drain starts: a database, and journals with a backlog.
#pragma once

#include <filesystem>
#include <vector>

#include "bench/drain.hpp"

namespace tapline::bench {

class DrainLoad {
  public:
    /// Both are made by the programs of `lab`, which must outlive this.
    DrainLoad(const Lab& lab, const DrainOptions& options);

    /// Only one copy of each may exist at a time.
    [[nodiscard]] Database copy_database() const;
    [[nodiscard]] std::vector<std::filesystem::path> copy_backlog() const;

  private:
    void observe_clock() const;

    const Lab& lab_;
    Database database_;
    std::vector<std::filesystem::path> journals_;
};

}  // namespace tapline::bench
