#include "central/db/pg/errors.hpp"

#include <array>

#include <fmt/format.h>

namespace tapline::pg {

namespace {

struct KnownError {
    std::string_view sqlstate;
    std::string_view code;
    std::string_view hint;
};

// PostgreSQL 15, Appendix A.
constexpr auto known_errors = std::to_array<KnownError>({
    {"55P03",
     "lock_timeout",
     "another session holds the lock; see pg_stat_activity, then run it again"},
    {"57014", "canceled", "the statement exceeded its time limit or was cancelled; run it again"},
    {"40P01", "deadlock", "run it again"},
    {"40001", "serialization", "run it again"},
    {"53100", "disk_full", "make room on the database server's disk"},
    {"25006", "read_only", "the server is a standby or set read-only; connect to the primary"},
    {"42501",
     "insufficient_privilege",
     "connect as a role that has this privilege, or grant the privilege"},
});

/// The server is going away, not ready or full, so nothing is wrong with the statement.
bool is_connection_error(std::string_view sqlstate) noexcept {
    return sqlstate.starts_with("08") || sqlstate.starts_with("57P") || sqlstate == "53300";
}

std::string clipped_message(std::string_view text) {
    constexpr std::size_t max_message_bytes = 4'000;
    while (!text.empty() && (text.back() == '\n' || text.back() == ' ')) {
        text.remove_suffix(1);
    }
    return std::string(text.substr(0, max_message_bytes));
}

bool is_undefined_object(std::string_view sqlstate) noexcept {
    return sqlstate == "42P01" || sqlstate == "42703" || sqlstate == "42883" ||
           sqlstate == "42704" || sqlstate == "3F000";
}

Error stale_plan_error(const std::string& message, const std::string& sqlstate) {
    return {
        ErrorKind::unreachable,
        "stale_plan",
        "a table was altered after a statement on it was prepared: " + message,
        "try again on a new connection, which prepares the statement again",
        sqlstate};
}

Error unfit_error(const std::string& message, const std::string& sqlstate) {
    return {
        ErrorKind::pg,
        "statement_unfit",
        message,
        "the database lacks an object that this program needs, or this role's search_path doesn't "
        "include it; `tapline-central current` shows the database's revision",
        sqlstate};
}

Error server_error(const std::string& message, const std::string& sqlstate) {
    for (const KnownError& known : known_errors) {
        if (known.sqlstate == sqlstate) {
            return {
                ErrorKind::pg, std::string(known.code), message, std::string(known.hint), sqlstate};
        }
    }
    return {
        ErrorKind::pg,
        "statement_failed",
        message,
        "the message above is PostgreSQL's own; the transaction was rolled back",
        sqlstate};
}

Error connection_lost_error(const std::string& message, const std::string& sqlstate) {
    return {
        ErrorKind::unreachable,
        "connection_lost",
        "the connection to PostgreSQL broke: " + message,
        "anything that wasn't committed is rolled back; try again when the server is back",
        sqlstate};
}

}  // namespace

Error connect_error(std::string_view message) {
    return {
        ErrorKind::unreachable,
        "connect_failed",
        fmt::format(
            "can't connect to PostgreSQL: {}", message.substr(0, message.find_last_not_of('\n') + 1)
        ),
        "check that the server is running, and check the address, role and password in "
        "DATABASE_URL or the file database_url. The service reads that file only when it starts"};
}

Error statement_error(const Diagnostics& diagnostics, bool connected) {
    const std::string message = clipped_message(diagnostics.message);
    const std::string& sqlstate = diagnostics.sqlstate;
    // A wrong number of parameters is 08P01, which a pooler also uses for a lost connection.
    if (diagnostics.source_function == "exec_bind_message") {
        return unfit_error(message, sqlstate);
    }
    if (!connected || is_connection_error(sqlstate)) {
        return connection_lost_error(message, sqlstate);
    }
    // See PostgreSQL's plancache.c, which raises nothing else of class 0A.
    if (sqlstate == "0A000" && diagnostics.source_function == "RevalidateCachedQuery") {
        return stale_plan_error(message, sqlstate);
    }
    // A missing object or privilege is the statement's fault, unless a trigger ran into it. Then
    // it may depend on the row.
    if (is_undefined_object(sqlstate) && !diagnostics.has_context) {
        return unfit_error(message, sqlstate);
    }
    Error error = server_error(message, sqlstate);
    if (sqlstate == "42501" && diagnostics.has_context) {
        return {error.kind(), "statement_failed", message, error.hint(), sqlstate};
    }
    return error;
}

void require_no_nul(std::string_view text) {
    if (text.find('\0') != std::string::npos) {
        throw Error(
            ErrorKind::data,
            "nul_byte",
            "a text for PostgreSQL holds a zero byte, which its text types can't store"
        );
    }
}

}  // namespace tapline::pg
