#include "central/ingest/settle/core/problems.hpp"

#include <utility>

#include <fmt/format.h>

#include "common/wire/make_problem.hpp"

namespace tapline::settle::problems {

namespace {

using wire::make_problem;

constexpr std::chrono::seconds retry_soon{2};
constexpr std::chrono::seconds retry_after_hold{10};
/// Often enough that a device that waits still counts as alive.
constexpr std::chrono::seconds retry_contested{15};

}  // namespace

wire::Problem bad_request(std::string code, std::string detail) {
    auto made = make_problem(400, std::move(code), "The batch contradicts itself", "resync");
    made.detail = std::move(detail);
    return made;
}

wire::Problem foreign_journal(const std::string& journal_id) {
    auto made =
        make_problem(403, "not_yours", "This journal belongs to another controller", "wait");
    made.detail = fmt::format(
        "journal {} was registered by another controller; an operator can move it if that is "
        "intended",
        journal_id
    );
    return made;
}

wire::Problem unknown_journal(const std::string& journal_id) {
    auto made = make_problem(409, "unknown_journal", "Central doesn't know this journal", "resync");
    made.detail = fmt::format("the agent must say hello for journal {} first", journal_id);
    return made;
}

wire::Problem gap(Seq expected_seq) {
    auto made = make_problem(409, "gap", "Pours before this batch are missing", "resync");
    made.detail = fmt::format("the next pour that central needs is {}", expected_seq);
    made.expected_seq = expected_seq;
    return made;
}

wire::Problem fork(Seq cursor) {
    auto made =
        make_problem(409, "fork", "The journal's history differs from central's record", "fork");
    made.detail = fmt::format(
        "the journal's pours up to seq {} differ from the pours that central has settled", cursor
    );
    return made;
}

wire::Problem epoch_closed(std::int64_t epoch) {
    auto made = make_problem(409, "epoch_closed", "This epoch has ended", "fork");
    made.detail = fmt::format("an operator decided on a fork; epoch {} takes no more pours", epoch);
    return made;
}

wire::Problem two_alive(const std::string& journal_id) {
    auto made = make_problem(409, "two_alive", "Two devices report this journal at once", "wait");
    made.detail = fmt::format(
        "journal {}: keep the pours. Switch one of the two devices off, or ask an operator to "
        "choose one with `tapline-central devices forks`. If both came from an SD card image "
        "that held identity.pem, give one its own name with `sudo tapline-agent enroll URL "
        "--again`",
        journal_id
    );
    made.retry_after = retry_contested;
    return made;
}

wire::Problem hold(std::string reason) {
    auto made =
        make_problem(503, "hold", "Central asks agents to keep their pours for a while", "hold");
    made.detail = std::move(reason);
    made.retry_after = retry_after_hold;
    return made;
}

wire::Problem try_later(std::string code, std::string detail) {
    auto made = make_problem(503, std::move(code), "Central can't settle this batch now", "retry");
    made.detail = std::move(detail);
    made.retry_after = retry_soon;
    return made;
}

}  // namespace tapline::settle::problems
