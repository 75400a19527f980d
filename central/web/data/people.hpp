// Accounts and sessions. All of it is in the database, so every
// central knows the same people. Blocking.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/access/audit_log.hpp"
#include "central/db/pg/session.hpp"

namespace tapline::page {

/// Each includes those before it.
enum class Role { see, settle, approve };

inline constexpr std::size_t min_password_chars = 12;
inline constexpr std::size_t max_password_bytes = 256;
inline constexpr std::int64_t max_sessions_per_account = 10;

[[nodiscard]] std::string to_string(Role role);
/// Error{usage, "bad_role"}.
[[nodiscard]] Role role_of(std::string_view word);

struct Account {
    std::string name;
    Role role = Role::see;
    std::string password_hash;  ///< empty: only a proxy can name this person
    std::string form_key;
    std::string server_user{};  ///< the same person at the terminal; empty: as `name`
};

/// Argon2id. Error{usage, "bad_password"} if it is too short or too long.
[[nodiscard]] std::string hash_password(const std::string& password);
/// Takes as long with an empty hash, so that the time doesn't tell who has an account.
[[nodiscard]] bool is_password(const std::string& hash, const std::string& password);

/// Names are compared in lower case. Empty if this can't be a name.
[[nodiscard]] std::string account_name(std::string_view typed);

/// Throws Error{usage, "bad_account_name"}.
void check_account_name(const std::string& name);

// Each of these is one transaction with its line in the record.
// Error{usage, "bad_account_name" | "unknown_account"}; Error{refused, "account_exists"}.
void add_account(pg::Session& session, const Account& account, const std::string& who);
void set_role(pg::Session& session, const std::string& name, Role role, const std::string& who);
/// Ends the account's sessions.
void set_password(
    pg::Session& session, const std::string& name, const std::string& hash, const std::string& who
);
void remove_account(pg::Session& session, const std::string& name, const std::string& who);

/// Stores the account's hash and ends its sessions. Returns false, and does neither, if somebody
/// has replaced `old_hash` meanwhile.
[[nodiscard]] bool replace_password(
    pg::Session& session, const Account& account, const std::string& old_hash
);

[[nodiscard]] bool has_accounts(pg::Session& session);
[[nodiscard]] std::vector<Account> list_accounts(pg::Session& session);
[[nodiscard]] std::optional<Account> find_account(pg::Session& session, std::string_view name);

/// Returns the cookie's value. Beyond max_sessions_per_account, the oldest session ends.
[[nodiscard]] std::string begin_session(
    pg::Session& session, const Account& account, std::int64_t minutes
);
[[nodiscard]] std::optional<Account> account_of_session(
    pg::Session& session, const std::string& cookie
);
void end_session(pg::Session& session, const std::string& cookie);

using access::AuditEntry;

}  // namespace tapline::page
