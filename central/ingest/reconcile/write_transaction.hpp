// The transaction in which differences are accepted, periods closed, and rows archived or erased.
#pragma once

#include <cstddef>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::reconcile {

inline constexpr std::size_t max_justification_bytes = 4'000;

/// Who made a decision, and why.
struct Justification {
    std::string who;
    std::string reason;

    /// Throws Error{usage, "no_reason"} if the reason is blank or too long.
    void validate() const;
};

/// It reads one snapshot and commits durably. Other such transactions and corrections wait for it,
/// but settling goes on.
class WriteTransaction {
  public:
    /// Throws Error{refused, "hold"}, and Error{pg, "lock_timeout"} if another one runs for 30 s.
    explicit WriteTransaction(pg::Session& session);

    void commit() { transaction_.commit(); }

  private:
    pg::Transaction transaction_;
};

}  // namespace tapline::reconcile
