// Decisions follow the codes in a record, and records of 0.1.0 keep their meaning. That release
// wrote the files in records_0_1_0; status.json has what its `change status` said along the way.
#include "central/ops/plan/event.hpp"

#include <catch2/catch.hpp>

#include "central/ingest/hold/owner.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/plan/legacy_record.hpp"
#include "common/json_text.hpp"

namespace tapline::change {

namespace {

Record old_record(const std::string& name) {
    return {std::filesystem::path(TAPLINE_OLD_RECORDS) / name, "c0001", {}, Record::Trust::any};
}

std::string advice_after(EventKind kind, const Json& data) {
    return next_of(fold("c0001", {{1, "t", "anna@pi", "", to_string(kind), data, {}}}), false);
}

TEST_CASE("Records of 0.1.0 give the state and advice that 0.1.0 gave", "[change]") {
    const Record record = old_record(GENERATE("restore", "phases"));
    const auto statuses = parse_json<Json>(read_record_file(record.directory() / "../status.json"));
    REQUIRE(statuses.size() >= 4);
    for (const Json& status : statuses) {
        std::vector<Event> events = record.events();
        events.resize(status.at("events").get<std::size_t>());
        const Change change = fold("c0001", events);
        CHECK(to_string(change.state) == status.value("state", ""));
        CHECK(change.failure.message == status.value("failure", ""));
        CHECK(next_of(change, false, Audience::script) == status.value("next", ""));
    }
}

TEST_CASE("The events of 0.1.0 are read whole", "[change]") {
    const Record record = old_record(GENERATE("restore", "phases"));
    const Change change = fold(record);
    CHECK(digest_of(change.planned()) == change.planned().digest);
    for (const Event& event : record.events()) {
        CHECK(to_string(event.kind()) == event.event);
        if (event.kind() == EventKind::rehearsed) {
            CHECK(json_text(Json(change.rehearsal)) == json_text(event.data));
        } else if (event.kind() == EventKind::recovering) {
            Json written = read_rollback(event);
            written.erase("option");
            CHECK(json_text(written) == json_text(event.data));
        }
    }
}

TEST_CASE("A plan of 0.1.0 keeps its lock warnings and allowances", "[change]") {
    const Record record = old_record("restore");
    const LockWarnings expected{{"kegs"}, {"kegs"}, {}, {"table kegs"}};
    CHECK(lock_warnings(record) == expected);
    CHECK(
        legacy::lock_warnings(read_record_file(record.directory() / "../status.txt")) == expected
    );
    CHECK(review_text(record, fold(record)).find(": kegs is small\nrollback") != std::string::npos);
}

TEST_CASE("Reworded or imitated sentences don't change the advice", "[change]") {
    const std::string text = GENERATE(
        "reworded",
        "asked for by --restore",
        "every step ran, but afterwards: x",
        "it was rolled back to a: asked for by --phases current"
    );
    const auto after_rollback = [&](RollbackOption option) {
        return advice_after(
            EventKind::recovering, RollbackStarted{RollbackMethod::restore, text, option}
        );
    };
    CHECK(after_rollback(RollbackOption::restore).starts_with("`change recover c0001 --restore`"));
    CHECK(after_rollback(RollbackOption::none).starts_with("`change recover c0001` finishes"));

    const auto after_failure = [&](const char* code) {
        return advice_after(EventKind::failed, {{"code", code}, {"message", text}});
    };
    CHECK(after_failure("checks").ends_with("skips a failing smoke check)"));
    CHECK(after_failure("step_failed").ends_with("resumes it"));

    const auto after_phases = [&](RollbackOption option) {
        return advice_after(
            EventKind::stepped_back, {{"to", "a"}, {"message", text}, {"option", option}}
        );
    };
    CHECK(after_phases(RollbackOption::current_phase).ends_with("resumes the change"));
    CHECK(after_phases(RollbackOption::none).ends_with("resumes it"));
}

TEST_CASE("Damaged and unknown events leave a rollback possible", "[change]") {
    const Json damaged{{"way", 1}, {"option", false}, {"lose", "x"}};
    CHECK(advice_after(EventKind::recovering, damaged).starts_with("`change recover c0001`"));
    CHECK(Event{1, "t", "anna@pi", "", "newer", {}, {}}.kind() == EventKind::unknown);
}

TEST_CASE("No reason makes an operator's hold that of a change", "[hold]") {
    const std::string reason = GENERATE("change c0001", "change c0001 ", "change cables ", " ");
    const auto decoded = hold::decode_reason(hold::encode_reason({}, reason));
    CHECK_FALSE(decoded.owner.change_id);
    CHECK(decoded.reason == reason);
    CHECK(hold::encode_reason({"c0001"}) == "change c0001");
    CHECK(hold::decode_reason("change c10000").owner.change_id == "c10000");
}

}  // namespace

}  // namespace tapline::change
