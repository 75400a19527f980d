#include "central/change/losses.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "central/backup/take.hpp"
#include "central/change/others.hpp"
#include "common/error.hpp"

namespace tapline::change {

void Losses::go_on_from(const std::string& heads) {
    const Json* last = nullptr;
    for (const Event& event : record_.events()) {
        if (event.kind == "left") {
            last = nullptr;
        } else if (event.kind == "lowering" && event.data.at("heads") != heads) {
            last = &event.data;  // its step is down: the heads have moved on
        }
    }
    if (last != nullptr) {
        left_ = last->at("rows").get<Fingerprint>();
        last->at("newer").get_to(newer_before_);
    }
}

void Losses::note_step(pg::Session& session, const std::string& step) {
    if (change_.columns.is_null()) {
        return;
    }
    ++steps_down_;
    std::set<std::string> newer;
    for (const auto& [name, sum] : newer_) {
        newer.insert(name);
    }
    // What the step itself did to the change's own tables is nobody's loss.
    left_ = fingerprint(session, change_.columns.get<Columns>());
    record_.add(
        "lowering",
        {{"id", step}, {"heads", backup::heads_of(session)}, {"newer", newer}, {"rows", left_}}
    );
}

/// Whether others wrote into what was there before the change: since it ended, or meanwhile.
bool Losses::is_newer(const std::string& name, const std::string& sum, bool same) const {
    if (!same || newer_before_.contains(name) || change_.others_wrote.contains(name)) {
        return true;
    }
    const auto began = began_.find(name);
    return began != began_.end() && began->second != sum &&
           !is_written(change_.planned().writes, name);
}

void Losses::look_before_step(pg::Session& session) {
    if (change_.columns.is_null()) {
        return;
    }
    const auto base = change_.columns.get<Columns>();
    lock_writers_out(session, read_columns(session));
    const Fingerprint now = fingerprint(session, base, [&](const auto& name) {
        return !looked_ || !was_there(base, name) || newer_.contains(name);
    });
    std::vector<std::string> lost;
    for (const auto& [name, sum] : now) {
        const auto known = left_.find(name);
        const bool same = known != left_.end() ? known->second == sum : sum == no_rows;
        if (!was_there(base, name)) {
            if (!same || (change_.others_wrote.contains(name) && sum != no_rows)) {
                lost.push_back(name);
            }
        } else if (looked_ || is_newer(name, sum, same)) {
            newer_[name] = sum;
        }
    }
    looked_ = true;
    refuse(lost);
}

Fingerprint Losses::newer_now(pg::Session& session) const {
    if (newer_.empty()) {
        return {};
    }
    return fingerprint(session, change_.columns.get<Columns>(), [this](const auto& name) {
        return newer_.contains(name);
    });
}

/// Neither as others wrote it nor as it was before the change.
std::vector<std::string> Losses::cut(const Fingerprint& now, const std::string& step) const {
    std::vector<std::string> lost;
    for (const auto& [name, sum] : now) {
        const auto began = began_.find(name);
        if (newer_.at(name) != sum && (began == began_.end() || began->second != sum)) {
            lost.push_back(fmt::format("{} (taking down {} changes its rows)", name, step));
        }
    }
    return lost;
}

void Losses::note_trial(pg::Session& session, const std::string& step) {
    tried_[step] = newer_now(session);
    last_tried_ = step;
}

void Losses::judge_trial(bool whole) {
    if (!whole) {
        tried_.clear();
    } else if (!tried_.empty()) {
        refuse(cut(tried_.at(last_tried_), last_tried_));
    }
}

void Losses::look_after_step(pg::Session& session, const std::string& step) {
    const Fingerprint now = newer_now(session);
    const auto tried = tried_.find(step);
    if (tried == tried_.end() || tried->second != now) {
        refuse(cut(now, step));
    }
}

void Losses::look_at_restored(
    pg::Session& failed, pg::Session& copy, const std::map<std::string, std::string>& reasons
) {
    const auto base = change_.columns.get<Columns>();
    const Fingerprint now = fingerprint(failed, base);
    // A column that the change has dropped can't be compared.
    const Columns both = common(base, read_columns(failed));
    const auto differs =
        changed(fingerprint(copy, both), both == base ? now : fingerprint(failed, both));
    std::set<std::string> lost;
    if (!change_.left.is_null()) {
        // Since the taps came back, and didn't come along.
        for (const std::string& name : changed(left_, now)) {
            if (std::binary_search(differs.begin(), differs.end(), name)) {
                lost.insert(name);
            }
        }
    }
    // While it ran, or all the time where it was killed.
    for (const std::string& name : differs) {
        const bool by_steps =
            !change_.left.is_null() && !change_.others_wrote.contains(name) &&
            (!was_there(base, name) || is_written(change_.planned().writes, name));
        if (!by_steps) {
            lost.insert(name);
        }
    }
    std::vector<std::string> lines;
    for (const std::string& name : lost) {
        const auto reason = reasons.find(name);
        lines.push_back(
            reason == reasons.end() ? name : fmt::format("{} ({})", name, reason->second)
        );
    }
    for (const std::string& each : not_sent_again(failed, copy)) {
        lines.push_back("pours (" + each + ")");
    }
    if (const std::string amounts = charged_otherwise(failed, copy); !amounts.empty()) {
        lines.push_back("amounts (" + amounts + ")");
    }
    if (const auto decisions = decisions_since(failed, copy); decisions > 0) {
        lines.push_back(fmt::format(
            "quarantine ({} decisions since the backup would have to be made again)", decisions
        ));
    }
    refuse(lines);
}

void Losses::refuse(const std::vector<std::string>& lost) {
    std::vector<std::string> refused;
    for (const std::string& name : lost) {
        const std::string word = name.substr(0, name.find(" ("));
        const bool signed_off =
            std::find(signed_off_.begin(), signed_off_.end(), word) != signed_off_.end();
        if (told_.insert(name).second) {
            record_.add("left_behind", {{"what", name}, {"signed_off", signed_off}});
        }
        if (!signed_off) {
            refused.push_back(name);
        }
    }
    if (refused.empty()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "would_be_lost",
        fmt::format(
            "data written since then, other than by taps, would be lost by this rollback: {}",
            fmt::join(refused, "; ")
        ),
        fmt::format(
            "{}. Review the rows, then accept each loss separately: --lose '{}'",
            steps_down_ == 0
                ? "nothing was taken back"
                : fmt::format("{} steps were reverted, but this one wasn't", steps_down_),
            refused.front().substr(0, refused.front().find(" ("))
        )
    );
}

}  // namespace tapline::change
