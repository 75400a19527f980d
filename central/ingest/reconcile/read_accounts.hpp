// Accounts and their trails as the database has them. Blocking; run all of it in one REPEATABLE
// READ transaction, so that every figure is of one moment.
#pragma once

#include <string>
#include <vector>

#include "central/ingest/reconcile/account.hpp"
#include "central/ingest/reconcile/books.hpp"

namespace tapline::reconcile {

/// All of one kind, or the one with this id (empty when there is none); books must have accounts.
/// Reads the open period's receipts once: there is no index by guest or keg, which settling would
/// have to fill for every pour.
[[nodiscard]] std::vector<Account> read_accounts(
    const Books& books, Subject subject, const std::optional<std::string>& id
);

/// The same, with `never_there` filled in for the kegs that need it.
[[nodiscard]] std::vector<Account> read_checked_accounts(
    const Books& books, Subject subject, const std::optional<std::string>& id
);

/// Of one account since its opening.
[[nodiscard]] Trail read_trail(const Books& books, const Account& account);

}  // namespace tapline::reconcile
