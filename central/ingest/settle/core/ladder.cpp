#include "central/ingest/settle/core/ladder.hpp"

#include <algorithm>
#include <array>

namespace tapline::settle {

Fault classify(std::string_view sqlstate) noexcept {
    // 26, 34 and XX are about our own statements and the server's health.
    static constexpr std::array<std::string_view, 11> session_states{
        "08", "25", "26", "28", "34", "3D", "53", "57P", "58", "F0", "XX"};
    static constexpr std::array<std::string_view, 5> wait_states{
        "40", "55006", "55P03", "57", "72"};
    const auto matches = [sqlstate](std::string_view start) { return sqlstate.starts_with(start); };
    if (sqlstate.empty() || std::ranges::any_of(session_states, matches)) {
        return Fault::session;
    }
    return std::ranges::any_of(wait_states, matches) ? Fault::wait : Fault::row;
}

Fault classify(const Error& error) noexcept {
    // ON CONFLICT without its unique index, which somebody has dropped.
    if (error.sqlstate() == "42P10" || error.code() == "unknown_schema" ||
        error.code() == "missing_grants" || error.code() == "bad_rules" ||
        error.code() == "every_pour_fails") {
        return Fault::schema;
    }
    if (error.code() == "insufficient_privilege" || error.code() == "statement_unfit") {
        return Fault::session;
    }
    if (error.kind() == ErrorKind::pg) {
        return classify(error.sqlstate());
    }
    // A value that can't even be sent (a zero byte in text) is the row's.
    return error.kind() == ErrorKind::data ? Fault::row : Fault::session;
}

}  // namespace tapline::settle
