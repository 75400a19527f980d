#include "central/ops/plan/change.hpp"

#include <tuple>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

std::string_view to_string(State state) noexcept {
    constexpr std::string_view names[] = {
        "planned",
        "rehearsed",
        "approved",
        "running",
        "verifying",
        "closed",
        "failed",
        "recovered",
        "abandoned",
        "split"};
    return names[static_cast<std::size_t>(state)];
}

bool is_over(State state) noexcept {
    return state == State::closed || state >= State::recovered;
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

bool is_undone_by_deploy(const Change& change) {
    return change.plan && change.plan->by_deploy && !change.plan->steps.empty() &&
           change.plan->steps.back().lineage != "tapline" &&
           // Deployments are recorded in tapline's tables.
           (change.plan->begins_at.empty() || !change.plan->begins_at.back().empty());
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

/// While it hasn't begun, the state follows from what is there, in whatever order it came.
State before_the_run(const Change& change) {
    if (!change.rehearsal) {
        return State::planned;
    }
    return change.missing_roles().empty() ? State::approved : State::rehearsed;
}

/// A refused attempt doesn't withdraw the decision behind a rollback that was interrupted.
void follow_rollbacks(Change& change, const Event& event) {
    const EventKind kind = event.kind();
    if (kind == EventKind::stays) {
        if (event.data.contains("interrupted")) {
            change.interrupted = change.rollback;
        } else if (event.data.contains("why")) {
            change.refusal = read<std::string>(event.data.at("why")).value_or("");
        }
    } else if (kind == EventKind::recovering) {
        change.refusal.clear();
        if (change.is_rolling_back()) {
            change.interrupted = change.rollback;
        }
    } else if (kind == EventKind::started || kind == EventKind::stepped_back || kind == EventKind::recovered) {
        change.refusal.clear();
        change.interrupted.reset();
    }
}

void follow_transfer(Change& change, const Event& event) {
    const auto to = read<std::map<std::string, std::string>>(event.data);
    if (!change.plan || !to || !to->contains("cluster") || !to->contains("database")) {
        return;
    }
    Plan& plan = *change.plan;
    plan.planned_for = plan.planned_for.value_or(std::pair(plan.cluster, plan.database));
    plan.cluster = to->at("cluster");
    plan.database = to->at("database");
    // Transaction ids and rehearsals say nothing about another server.
    change.left_at.clear();
    if (change.state < State::running) {
        change.rehearsal.reset();
    }
}

bool take_run(Change& change, const Event& event) {
    const EventKind kind = event.kind();
    if (kind == EventKind::started) {
        if (event.data.contains("host_snapshot")) {
            change.host_snapshot = read<std::string>(event.data.at("host_snapshot")).value_or("");
        }
        change.state = State::running;
        change.is_corrected = false;
        change.failure = {};
        change.taken_back_by = {};
        change.left = Json();
        change.left_at.clear();
    } else if (kind == EventKind::backup) {
        if (event.data.value("from_the_start", false)) {
            change.backup = event.data.at("backup").get<std::string>();
            const Json unverified = event.data.value("unverified", Json());
            change.backup_unverified = unverified.is_string() ? unverified.get<std::string>() : "";
            change.columns = event.data.at("columns");
            change.began = event.data.value("rows", Json());
            change.others_wrote.clear();
        }
    } else if (kind == EventKind::left) {
        change.left = event.data.at("rows");
        change.left_at = event.data.value("snapshot", "");
        change.others_wrote.merge(
            event.data.value("others_wrote", Json::array()).get<std::set<std::string>>()
        );
    } else if (kind == EventKind::recovering) {
        change.taken_back_by = {event.who, event.at};
        change.rollback = read_rollback(event);
        change.before_recovering = {change.state, change.failure};
        change.state = State::failed;
        change.failure = {
            FailureCode::rollback_unfinished, "a rollback was started but didn't finish"};
    } else if (kind == EventKind::stays) {
        change.taken_back_by = {};
        std::tie(change.state, change.failure) = change.before_recovering;
    } else if (kind == EventKind::migrated) {
        change.state = State::verifying;
    } else if (kind == EventKind::failed || kind == EventKind::stepped_back) {
        change.taken_back_by = {};
        change.state = State::failed;
        change.failure = read_failure(event);
    } else if (kind == EventKind::closed) {
        change.state = State::closed;
    } else if (kind == EventKind::recovered) {
        change.state = State::recovered;
        change.taken_back_by = {};
        change.failure = {};
    } else if (kind == EventKind::abandoned && event.data.contains("split")) {
        change.state = State::split;
        change.split_at = event.at;
    } else if (kind == EventKind::abandoned) {
        change.state = State::abandoned;
        if (event.data.contains("rejected") && event.data.contains("reason")) {
            const auto comment = read<std::string>(event.data.at("reason"));
            change.rejection = Rejection{{event.who, event.at}, comment.value_or("")};
        }
    } else {
        return false;
    }
    return true;
}

}  // namespace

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

Change fold(const std::string& id, const std::vector<Event>& events) {
    Change change;
    change.id = id;
    for (const Event& event : events) {
        follow_rollbacks(change, event);
        if (take_run(change, event)) {
            continue;
        }
        if (event.kind() == EventKind::planned) {
            change.is_corrected = change.state >= State::running;
            change.people.clear();
            change.plan = read<Plan>(event.data);
            change.people["author"] = {event.who, event.at};
        } else if (event.kind() == EventKind::rehearsed) {
            change.rehearsal = read<Rehearsal>(event.data);
            change.rehearsal_failure.clear();
            if (change.rehearsal && !change.rehearsal->passed) {
                change.rehearsal_failure = failure_of(*change.rehearsal);
                change.rehearsal.reset();
            }
            change.rehearsed_at = event.at;
        } else if (event.kind() == EventKind::transferred) {
            follow_transfer(change, event);
        } else if (event.kind() == EventKind::approved) {
            change.people[event.data.at("as").get<std::string>()] = {
                event.data.value("by", event.who), event.at};
        }
        if (change.state <= State::approved) {
            change.state = before_the_run(change);
        }
    }
    return change;
}

Change fold(const Record& record) {
    Change change = fold(record.id(), record.events());
    if (change.plan && !change.plan->files.empty() && !record.revisions().empty()) {
        change.plan->files = record.revisions();
    }
    return change;
}

}  // namespace tapline::change
