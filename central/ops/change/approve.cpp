#include "central/ops/change/approve.hpp"

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::change {

void require_waiting(const Change& change) {
    if (change.state > State::approved) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format(
                "{} is {}, so it can't be approved or abandoned any more",
                change.id,
                to_string(change.state)
            ),
            "`tapline-central change status` shows the possible next steps"
        );
    }
}

void check_approval(
    const Change& change, const std::string& role, const std::string& who, const Settings& settings
) {
    require_waiting(change);
    const std::string& author = change.people.at("author").who;
    if (role == "reviewer" && person_of(author) == person_of(who) && !settings.one_person) {
        throw Error(
            ErrorKind::refused,
            "own_review",
            fmt::format("{} planned {} and can't review their own plan", author, change.id),
            "another person must approve it; if you work alone, set one_person = true in [change]"
        );
    }
    if (role == "reviewer" && !change.rehearsal) {
        throw Error(
            ErrorKind::refused,
            "not_rehearsed",
            fmt::format(
                "no rehearsal of {} has passed, so there is nothing to review yet", change.id
            ),
            fmt::format("run `tapline-central change rehearse {}` first", change.id)
        );
    }
}

void approve(Record& record, const Change& change, const std::string& role) {
    record.add(EventKind::approved, {{"as", role}, {"plan", change.planned().digest}});
}

void refuse_finished_change(const Change& change, std::string_view wanted) {
    if (is_over(change.state)) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format("{} is {}, so it can't be {}", change.id, to_string(change.state), wanted),
            "start a new change with `tapline-central change apply`"
        );
    }
}

}  // namespace tapline::change
