#include "central/ops/change/approve.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/change/notices/notice.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::size_t max_rejection_bytes = 2'000;

/// The page's accounts have no capitals, and the author may have used `sudo -u`.
bool is_same_person(const std::string& author, const std::string& reviewer) {
    const std::string name = lower_case(person_of(reviewer));
    // What follows a comma is the CI job that named the author.
    const std::string account = lower_case(author.substr(0, author.find(',')));
    return name == lower_case(person_of(author)) || account.ends_with(" (" + name + ")");
}

void refuse_rejected(const Change& change) {
    if (change.rejection) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format("{} was {}", change.id, rejection_text(*change.rejection)),
            "address the comment, then start a new change with `tapline-central change apply`"
        );
    }
}

}  // namespace

void require_waiting(const Change& change) {
    refuse_rejected(change);
    if (change.state > State::approved) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format(
                "{} is {}, so it can't be approved, rejected or abandoned any more",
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
    if (!change.is_corrected || is_over(change.state)) {
        require_waiting(change);
    }
    const std::string& author = change.people.at("author").who;
    if (role == "reviewer" && is_same_person(author, who) && !settings.one_person &&
        !(change.plan && is_own_upgrade(*change.plan))) {
        throw Error(
            ErrorKind::refused,
            "own_review",
            fmt::format("{} planned {} and can't review their own plan", author, change.id),
            "another person must approve it; if you work alone, run `sudo tapline-central settings "
            "set change.one_person true`"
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

void inherit_approvals(Record& record, const Change& whole) {
    const Change change = fold(record);
    const Plan& plan = change.planned();
    const auto is_approved = [&whole](const PlannedStep& step) {
        return std::ranges::contains(whole.planned().steps, step);
    };
    if (change.state >= State::running || change.missing_roles().empty() ||
        whole.state != State::split || plan.settings != whole.planned().settings ||
        !std::ranges::all_of(plan.steps, is_approved)) {
        return;
    }
    for (const auto& [role, person] : whole.people) {
        record.add(
            EventKind::approved,
            {{"as", role}, {"plan", plan.digest}, {"by", person.who}, {"in", whole.id}}
        );
    }
}

void reject(pg::Session& session, Record& record, const std::string& comment) {
    const std::string text(trimmed(comment));
    if (text.empty() || text.size() > max_rejection_bytes) {
        throw Error(
            ErrorKind::usage,
            "bad_comment",
            "the comment is blank or too long",
            fmt::format("tell the author in at most {} bytes what to change", max_rejection_bytes)
        );
    }
    const Change change = fold(record);
    require_waiting(change);
    // The window goes first, so that a missing privilege leaves everything as it was.
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    if (!change.planned().window.from.empty()) {
        withdraw_window(session);
    }
    record.add(
        EventKind::abandoned, {{"reason", printable(text, max_rejection_bytes)}, {"rejected", true}}
    );
    transaction.commit();
}

std::string rejection_text(const Rejection& rejection) {
    return fmt::format("rejected by {}: {}", rejection.by.who, rejection.comment);
}

void refuse_finished_change(const Change& change, std::string_view wanted) {
    refuse_rejected(change);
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
