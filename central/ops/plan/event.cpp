#include "central/ops/plan/event.hpp"

#include <algorithm>
#include <array>

#include "central/ops/plan/legacy_record.hpp"

namespace tapline::change {

namespace {

// The stored codes, in the order of the enumerators.
constexpr auto event_codes = std::to_array<std::string_view>(
    {"planned",      "rehearsed",  "approved",    "ahead",    "soon",        "started",
     "baseline",     "held",       "backup",      "step",     "migrated",    "checked",
     "left",         "released",   "watched",     "closed",   "failed",      "recovering",
     "stays",        "lowering",   "left_behind", "restored", "swapping",    "swapped",
     "stepped_back", "recovered",  "abandoned",   "notice",   "sql_notices", "paused",
     "overridden",   "transferred"}
);
static_assert(event_codes.size() == static_cast<std::size_t>(EventKind::unknown));
constexpr std::array<std::string_view, 3> method_codes{"nothing", "downgrade", "restore"};
constexpr std::array<std::string_view, 4> option_codes{
    "none", "restore", "current_phase", "two_phases"};

template <typename Codes, typename Enum>
Enum parse_code(const Codes& codes, std::string_view code, Enum fallback) {
    const auto match = std::ranges::find(codes, code);
    return match == codes.end() ? fallback : static_cast<Enum>(match - codes.begin());
}

template <typename Value = std::string>
Value member_or_default(const Json& data, const char* key) {
    try {
        return data.value(key, Value());
    } catch (const Json::exception&) {
        return {};
    }
}

RollbackOption read_rollback_option(const Event& event) {
    if (event.data.contains("option")) {
        return parse_code(
            option_codes, member_or_default(event.data, "option"), RollbackOption::none
        );
    }
    if (event.kind() == EventKind::stepped_back) {
        return legacy::option_in_message(
            member_or_default(event.data, "message"), member_or_default(event.data, "to")
        );
    }
    return legacy::option_in_reason(member_or_default(event.data, "why"));
}

}  // namespace

std::string to_string(EventKind kind) {
    return std::string(event_codes.at(static_cast<std::size_t>(kind)));
}

EventKind Event::kind() const {
    return parse_code(event_codes, event, EventKind::unknown);
}

std::string to_string(RollbackMethod method) {
    return std::string(method_codes.at(static_cast<std::size_t>(method)));
}

std::string to_cli_flags(RollbackOption option) {
    constexpr std::array flags{
        "", "--restore", "--phases current", "--phases current-and-previous"};
    return flags.at(static_cast<std::size_t>(option));
}

void to_json(Json& json, RollbackOption option) {
    json = option_codes.at(static_cast<std::size_t>(option));
}

void to_json(Json& json, const RollbackStarted& rollback) {
    json = {{"way", to_string(rollback.way)}, {"why", rollback.why}};
    if (rollback.target) {
        json["to"] = *rollback.target;
    }
    if (rollback.charge_again) {
        json["charge_again"] = true;
    }
    if (!rollback.lose.empty()) {
        json["lose"] = rollback.lose;
    }
    json["option"] = rollback.option;
}

RollbackStarted read_rollback(const Event& event) {
    return {
        parse_code(method_codes, member_or_default(event.data, "way"), RollbackMethod::nothing),
        member_or_default(event.data, "why"),
        read_rollback_option(event),
        member_or_default<std::optional<std::string>>(event.data, "to"),
        member_or_default<bool>(event.data, "charge_again"),
        member_or_default<std::vector<std::string>>(event.data, "lose")};
}

Failure read_failure(const Event& event) {
    Failure failure{FailureCode::error, member_or_default(event.data, "message")};
    if (event.kind() == EventKind::stepped_back) {
        failure.code = read_rollback_option(event) == RollbackOption::none
                           ? FailureCode::phases_undone_by_monitoring
                           : FailureCode::phases_undone_by_operator;
    } else if (member_or_default(event.data, "code") == post_checks_code) {
        failure.code = FailureCode::post_checks;
    }
    return failure;
}

}  // namespace tapline::change
