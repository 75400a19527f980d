// The pages of a batch step. It stores no cursor: after a kill, the step's condition tells which
// rows remain.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/journal/revisions/statements.hpp"

namespace tapline::journal {

class BatchPages {
  public:
    BatchPages(Database& database, const revision::BatchStep& step, std::string sql);

    /// The next keys that need work. The search may be long, so call it outside a transaction.
    [[nodiscard]] std::vector<Value> next(std::int64_t rows);
    /// In the caller's transaction. Throws data/"batch_stuck" if a row still needs work afterwards.
    void run(const std::vector<Value>& keys, const StatementLimits& limits);
    /// Moves past a committed page that could have had `rows` keys. Returns false at the end.
    [[nodiscard]] bool advance(const std::vector<Value>& keys, std::int64_t rows);

  private:
    std::vector<Value> select(const std::string& sql, const std::vector<Value>& parameters);

    Database& database_;
    const revision::BatchStep& step_;
    std::string sql_;
    std::vector<Value> cursor_;  ///< the last key, or empty at the start of a pass
    std::int64_t keys_left_ = 0;
    bool rescanned_ = false;
};

}  // namespace tapline::journal
