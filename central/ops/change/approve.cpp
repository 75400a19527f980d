#include "central/ops/change/approve.hpp"

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::change {

void require_waiting(const Change& found) {
    if (found.state > State::approved) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format(
                "{} is {}, so it can't be approved or abandoned any more",
                found.id,
                to_string(found.state)
            ),
            "`tapline-central change status` shows the possible next steps"
        );
    }
}

void check_approval(
    const Change& found, const std::string& role, const std::string& who, const Settings& settings
) {
    require_waiting(found);
    const std::string& author = found.people.at("author").who;
    if (role == "reviewer" && person_of(author) == person_of(who) && !settings.one_person) {
        throw Error(
            ErrorKind::refused,
            "own_review",
            fmt::format("{} planned {} and can't review their own plan", author, found.id),
            "another person must approve it; if you work alone, set one_person = true in [change]"
        );
    }
    if (role == "reviewer" && !found.rehearsal) {
        throw Error(
            ErrorKind::refused,
            "not_rehearsed",
            fmt::format(
                "no rehearsal of {} has passed, so there is nothing to review yet", found.id
            ),
            fmt::format("run `tapline-central change rehearse {}` first", found.id)
        );
    }
}

void approve(Record& record, const Change& found, const std::string& role) {
    record.add(EventKind::approved, {{"as", role}, {"plan", found.planned().digest}});
}

void refuse_finished_change(const Change& found, std::string_view wanted) {
    if (is_over(found.state)) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format("{} is {}, so it can't be {}", found.id, to_string(found.state), wanted),
            "start a new change with `tapline-central change plan`"
        );
    }
}

}  // namespace tapline::change
