#include "central/ops/plan/change.hpp"

#include <tuple>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

std::string_view to_string(State state) noexcept {
    switch (state) {
        case State::planned:
            return "planned";
        case State::rehearsed:
            return "rehearsed";
        case State::approved:
            return "approved";
        case State::running:
            return "running";
        case State::verifying:
            return "verifying";
        case State::closed:
            return "closed";
        case State::failed:
            return "failed";
        case State::recovered:
            return "recovered";
        case State::abandoned:
            return "abandoned";
    }
    return "";
}

bool is_over(State state) noexcept {
    return state == State::closed || state == State::recovered || state == State::abandoned;
}

const Plan& Change::planned() const {
    if (!plan) {
        throw Error(
            ErrorKind::data,
            "record_broken",
            fmt::format("the plan of {} can't be read any more", id),
            "`tapline-central audit verify` shows what was changed"
        );
    }
    return *plan;
}

std::string Change::several_roles() const {
    std::map<std::string, std::vector<std::string>> held;
    for (const auto& [role, person] : people) {
        held[person_of(person.who)].push_back(role);
    }
    std::string text;
    for (const auto& [person, several] : held) {
        if (several.size() > 1) {
            text += fmt::format("{} is {}\n", person, joined(several));
        }
    }
    return text;
}

std::size_t Change::persons() const {
    std::set<std::string> all;
    for (const auto& [role, person] : people) {
        all.insert(person_of(person.who));
    }
    return all.size();
}

std::string person_of(const std::string& who) {
    const std::size_t open = who.find('(');
    if (who.starts_with("root@") && open != std::string::npos) {
        return who.substr(open + 1, who.find(')', open) - open - 1);
    }
    return who.substr(0, who.find('@'));
}

std::vector<std::string> Change::missing_roles() const {
    std::vector<std::string> missing;
    for (const std::string_view role : roles) {
        if (!people.contains(role)) {
            missing.emplace_back(role);
        }
    }
    return missing;
}

namespace {

/// nullopt: what stands there was changed by hand.
template <typename Value>
std::optional<Value> read(const Json& json) {
    try {
        return json.get<Value>();
    } catch (const Json::exception&) {
        return std::nullopt;
    }
}

std::string failure_of(const Rehearsal& rehearsal) {
    if (!rehearsal.error.empty()) {
        return rehearsal.error;
    }
    if (!rehearsal.drift.empty()) {
        return "drift: " + rehearsal.drift.front();
    }
    return rehearsal.smoke.empty() ? "real pours couldn't be settled into the new schema"
                                   : "smoke: " + rehearsal.smoke.front();
}

/// While it hasn't begun, the state follows from what is there, in whatever order it came.
State before_the_run(const Change& change) {
    if (!change.rehearsal) {
        return State::planned;
    }
    return change.missing_roles().empty() ? State::approved : State::rehearsed;
}

/// A refused attempt doesn't withdraw the decision behind a rollback that was interrupted.
void follow_rollbacks(Change& change, const Event& event) {
    if (event.kind == "stays") {
        if (event.data.contains("interrupted")) {
            change.interrupted = change.rollback;
        } else if (event.data.contains("why")) {
            change.refusal = read<std::string>(event.data.at("why")).value_or("");
        }
    } else if (event.kind == "recovering") {
        change.refusal.clear();
        if (!change.taken_back_by.who.empty()) {
            change.interrupted = change.rollback;
        }
    } else if (event.kind == "started" || event.kind == "stepped_back" || event.kind == "recovered") {
        change.refusal.clear();
        change.interrupted = Json();
    }
}

bool take_run(Change& change, const Event& event) {
    if (event.kind == "started") {
        change.state = State::running;
        change.failure.clear();
        change.taken_back_by = {};
        change.left = Json();
        change.left_at.clear();
    } else if (event.kind == "backup") {
        if (event.data.value("from_the_start", false)) {
            change.backup = event.data.at("backup").get<std::string>();
            change.columns = event.data.at("columns");
            change.began = event.data.value("rows", Json());
            change.others_wrote.clear();
        }
    } else if (event.kind == "left") {
        change.left = event.data.at("rows");
        change.left_at = event.data.value("snapshot", "");
        change.others_wrote.merge(
            event.data.value("others_wrote", Json::array()).get<std::set<std::string>>()
        );
    } else if (event.kind == "recovering") {
        change.taken_back_by = {event.who, event.at};
        change.rollback = event.data.is_object() ? event.data : Json::object();
        change.before_recovering = {change.state, change.failure};
        change.state = State::failed;
        change.failure = "a rollback was started but didn't finish";
    } else if (event.kind == "stays") {
        change.taken_back_by = {};
        std::tie(change.state, change.failure) = change.before_recovering;
    } else if (event.kind == "migrated") {
        change.state = State::verifying;
    } else if (event.kind == "failed" || event.kind == "stepped_back") {
        change.taken_back_by = {};
        change.state = State::failed;
        change.failure = event.data.at("message").get<std::string>();
    } else if (event.kind == "closed") {
        change.state = State::closed;
    } else if (event.kind == "recovered") {
        change.state = State::recovered;
        change.taken_back_by = {};
        change.failure.clear();
    } else if (event.kind == "abandoned") {
        change.state = State::abandoned;
    } else {
        return false;
    }
    return true;
}

}  // namespace

Change fold(const std::string& id, const std::vector<Event>& events) {
    Change change;
    change.id = id;
    for (const Event& event : events) {
        follow_rollbacks(change, event);
        if (take_run(change, event)) {
            continue;
        }
        if (event.kind == "planned") {
            change.plan = read<Plan>(event.data);
            change.people["author"] = {event.who, event.at};
        } else if (event.kind == "rehearsed") {
            change.rehearsal = read<Rehearsal>(event.data);
            change.rehearsal_failure.clear();
            if (change.rehearsal && !change.rehearsal->passed) {
                change.rehearsal_failure = failure_of(*change.rehearsal);
                change.rehearsal.reset();
            }
            change.rehearsed_at = event.at;
        } else if (event.kind == "approved") {
            change.people[event.data.at("as").get<std::string>()] = {event.who, event.at};
        }
        if (change.state <= State::approved) {
            change.state = before_the_run(change);
        }
    }
    return change;
}

}  // namespace tapline::change
