#include "central/web/data/people.hpp"

#include <algorithm>
#include <array>
#include <functional>

#include <sodium.h>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

constexpr std::array<std::string_view, 3> role_names{"see", "settle", "approve"};
constexpr std::size_t max_name_bytes = 100;

constexpr std::string_view add_account_sql = R"sql(
INSERT INTO tapline.page_account (name, role, password_hash, form_key, server_user)
VALUES ($1, $2, nullif($3, ''), $4, nullif($5, '')) ON CONFLICT DO NOTHING
)sql";
constexpr std::string_view set_role_sql =
    "UPDATE tapline.page_account SET role = $2 WHERE name = $1";
constexpr std::string_view set_password_sql = R"sql(
WITH ended AS (DELETE FROM tapline.page_session WHERE name = $1)
UPDATE tapline.page_account SET password_hash = nullif($2, '') WHERE name = $1
)sql";
constexpr std::string_view replace_password_sql = R"sql(
WITH changed AS (UPDATE tapline.page_account SET password_hash = $2 WHERE name = $1 AND password_hash = $3 RETURNING name),
    ended AS (DELETE FROM tapline.page_session WHERE name IN (SELECT name FROM changed))
SELECT name FROM changed
)sql";
constexpr std::string_view remove_account_sql = "DELETE FROM tapline.page_account WHERE name = $1";
constexpr std::string_view any_account_sql = "SELECT FROM tapline.page_account LIMIT 1";
constexpr std::string_view accounts_sql = R"sql(
SELECT name, role, password_hash, form_key, server_user
FROM tapline.page_account WHERE $1::text IS NULL OR name = $1 ORDER BY name
)sql";
constexpr std::string_view session_account_sql = R"sql(
SELECT a.name, a.role, a.password_hash, a.form_key, a.server_user
FROM tapline.page_session s JOIN tapline.page_account a ON a.name = s.name WHERE s.token_hash = $1 AND s.ends_at > now()
)sql";
// $5: the password may have been changed while the old one was being checked.
constexpr std::string_view begin_session_sql = R"sql(
WITH ended AS (DELETE FROM tapline.page_session WHERE ends_at <= now() OR token_hash IN (
    SELECT token_hash FROM tapline.page_session WHERE name = $2 ORDER BY ends_at DESC OFFSET $4::bigint - 1))
INSERT INTO tapline.page_session (token_hash, name, ends_at)
SELECT $1, name, now() + make_interval(mins => $3) FROM tapline.page_account WHERE name = $2 AND password_hash = $5
)sql";
constexpr std::string_view end_session_sql =
    "DELETE FROM tapline.page_session WHERE token_hash = $1";

std::string random_secret() {
    TAPLINE_CHECK(sodium_init() >= 0);
    std::string bytes(32, '\0');
    randombytes_buf(bytes.data(), bytes.size());
    return hex_of(bytes);
}

Account account_in(const pg::Row& row) {
    Account account;
    std::string_view role;
    pg::decode_into(
        row, account.name, role, account.password_hash, account.form_key, account.server_user
    );
    account.role = role_of(role);
    return account;
}

std::optional<Account> first_account(const pg::Result& rows) {
    return rows.empty() ? std::nullopt : std::optional(account_in(rows[0]));
}

/// False, and nothing is recorded, if the statement changed no row.
template <typename... Values>
bool change_recorded(
    pg::Session& session, const AuditEntry& entry, std::string_view sql, const Values&... values
) {
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    if (session.query(sql, values...).affected() == 0) {
        return false;
    }
    record_audit_entry(session, entry);
    transaction.commit();
    return true;
}

[[noreturn]] void unknown_account(const std::string& name) {
    throw Error(
        ErrorKind::usage,
        "unknown_account",
        "there is no account " + printable(name),
        "`tapline-central people list` lists the accounts"
    );
}

}  // namespace

std::string to_string(Role role) {
    return std::string(role_names.at(static_cast<std::size_t>(role)));
}

Role role_of(std::string_view word) {
    const auto found = std::ranges::find(role_names, word);
    if (found == role_names.end()) {
        throw Error(
            ErrorKind::usage,
            "bad_role",
            "there is no role " + printable(std::string(word)),
            "use see, settle or approve"
        );
    }
    return static_cast<Role>(found - role_names.begin());
}

std::string hash_password(const std::string& password) {
    const auto chars = std::ranges::count_if(password, std::not_fn(continues_character));
    if (static_cast<std::size_t>(chars) < min_password_chars ||
        password.size() > max_password_bytes || printable(password) != password) {
        throw Error(
            ErrorKind::usage,
            "bad_password",
            "the password is too short, too long, or not printable UTF-8",
            fmt::format(
                "use at least {} characters and at most {} bytes",
                min_password_chars,
                max_password_bytes
            )
        );
    }
    TAPLINE_CHECK(sodium_init() >= 0);
    std::array<char, crypto_pwhash_argon2id_STRBYTES> hash{};
    if (crypto_pwhash_argon2id_str(
            hash.data(),
            password.data(),
            password.size(),
            crypto_pwhash_argon2id_OPSLIMIT_INTERACTIVE,
            crypto_pwhash_argon2id_MEMLIMIT_INTERACTIVE
        ) != 0) {
        throw Error(
            ErrorKind::unreachable,
            "no_memory",
            "hashing a password needs 64 MiB, which aren't free",
            "free some memory and try again"
        );
    }
    return hash.data();
}

bool is_password(const std::string& hash, const std::string& password) {
    static const std::string of_nobody = hash_password(random_secret());
    const std::string& compared = hash.empty() ? of_nobody : hash;
    return crypto_pwhash_argon2id_str_verify(compared.c_str(), password.data(), password.size()) ==
           0;
}

std::string account_name(std::string_view typed) {
    const std::string name = lower_case(typed);
    const bool fits =
        name.size() <= max_name_bytes && !name.starts_with('@') &&
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-+@") == std::string::npos;
    return fits ? name : "";
}

void check_account_name(const std::string& name) {
    if (account_name(name).empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_account_name",
            fmt::format("'{}' can't be the name of an account", printable(name)),
            fmt::format("use 1 to {} of a-z 0-9 . _ - + @", max_name_bytes)
        );
    }
}

void add_account(pg::Session& session, const Account& account, const std::string& who) {
    const std::string& name = account.name;
    const std::string& user = account.server_user;
    if (!user.empty() && account_name(user).empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_account_name",
            fmt::format("'{}' can't be a user of the server", printable(user)),
            "give the name that `id -un` prints for this person"
        );
    }
    check_account_name(name);
    const AuditEntry entry{
        who,
        "",
        "people add",
        name + " " + to_string(account.role) + (user.empty() ? "" : " as " + user),
        "done"};
    if (!change_recorded(
            session,
            entry,
            add_account_sql,
            account_name(name),
            to_string(account.role),
            account.password_hash,
            random_secret(),
            user
        )) {
        throw Error(
            ErrorKind::refused,
            "account_exists",
            fmt::format("the account {} exists already", name),
            "`tapline-central people role` and `people password` change it"
        );
    }
}

void set_role(pg::Session& session, const std::string& name, Role role, const std::string& who) {
    const AuditEntry entry{who, "", "people role", name + " " + to_string(role), "done"};
    if (!change_recorded(session, entry, set_role_sql, account_name(name), to_string(role))) {
        unknown_account(name);
    }
}

void set_password(
    pg::Session& session, const std::string& name, const std::string& hash, const std::string& who
) {
    const AuditEntry entry{who, "", "people password", name, "done"};
    if (!change_recorded(session, entry, set_password_sql, account_name(name), hash)) {
        unknown_account(name);
    }
}

void remove_account(pg::Session& session, const std::string& name, const std::string& who) {
    const AuditEntry entry{who, "", "people remove", name, "done"};
    if (!change_recorded(session, entry, remove_account_sql, account_name(name))) {
        unknown_account(name);
    }
}

bool replace_password(pg::Session& session, const Account& account, const std::string& old_hash) {
    return !session.query(replace_password_sql, account.name, account.password_hash, old_hash)
                .empty();
}

bool has_accounts(pg::Session& session) {
    return !session.run(any_account_sql).empty();
}

std::vector<Account> list_accounts(pg::Session& session) {
    std::vector<Account> accounts;
    for (const pg::Row row : session.query(accounts_sql, nullptr)) {
        accounts.push_back(account_in(row));
    }
    return accounts;
}

std::optional<Account> find_account(pg::Session& session, std::string_view name) {
    return first_account(session.query(accounts_sql, account_name(name)));
}

std::string begin_session(pg::Session& session, const Account& account, std::int64_t minutes) {
    std::string cookie = random_secret();
    session.query(
        begin_session_sql,
        to_hex(sha256(cookie)),
        account.name,
        minutes,
        max_sessions_per_account,
        account.password_hash
    );
    return cookie;
}

std::optional<Account> account_of_session(pg::Session& session, const std::string& cookie) {
    return first_account(session.query(session_account_sql, to_hex(sha256(cookie))));
}

void end_session(pg::Session& session, const std::string& cookie) {
    session.query(end_session_sql, to_hex(sha256(cookie)));
}

}  // namespace tapline::page
