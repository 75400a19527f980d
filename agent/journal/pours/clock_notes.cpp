#include "agent/journal/pours/clock_notes.hpp"

#include <algorithm>
#include <limits>
#include <string>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_boots =
    "SELECT boot_id, first_seq, synchronized FROM tapline_clock ORDER BY first_seq, rowid";
constexpr std::string_view sql_steps =
    "SELECT json_extract(s.value, '$[0]'), json_extract(s.value, '$[1]') "
    "FROM tapline_clock AS c, json_each(c.steps) AS s WHERE c.boot_id = ?1 ORDER BY s.key";
constexpr std::string_view sql_note =
    "INSERT INTO tapline_clock (boot_id, first_seq, synchronized, steps) VALUES (?1, ?2, ?3, ?4) "
    "ON CONFLICT (boot_id) DO UPDATE SET first_seq = excluded.first_seq, synchronized = "
    "excluded.synchronized, "
    "steps = excluded.steps";
constexpr std::string_view sql_newest_times =
    "SELECT seq, recorded_at FROM pours ORDER BY seq DESC LIMIT ?1";
/// A step is seen within 250 ms, or after what the storage thread was at.
constexpr std::int64_t unnoticed_us = 2'000'000;
constexpr std::string_view sql_forget_boot = "DELETE FROM tapline_clock WHERE boot_id = ?1";

std::string steps_text(const std::vector<wire::ClockStep>& steps) {
    std::vector<std::string> pairs;
    for (const auto& step : steps) {
        pairs.push_back(fmt::format("[{},{}]", step.after_seq, step.delta_ms));
    }
    return "[" + joined(pairs, ",") + "]";
}

wire::Boot bounded_boot(wire::Boot boot) {
    while (boot.steps.size() > max_clock_steps) {
        boot.steps[1].delta_ms += boot.steps[0].delta_ms;
        boot.steps.erase(boot.steps.begin());
    }
    return boot;
}

/// What is known of a boot, and the steps that are new.
wire::Boot merged(wire::Boot known, const wire::Boot& noted) {
    known.synchronized = noted.synchronized;
    for (const auto& step : noted.steps) {
        if (!has_item(known.steps, step)) {
            known.steps.push_back(step);
        }
    }
    return known;
}

}  // namespace

std::vector<TimedPour> newest_times(Database& database, std::int64_t limit) {
    std::vector<TimedPour> newest;
    auto row = database.prepare(sql_newest_times);
    row.bind(1, limit);
    while (row.step()) {
        newest.push_back({row.integer(0), parse_timestamp_us(row.text(1))});
    }
    return newest;
}

std::optional<Seq> last_before(
    const std::vector<TimedPour>& newest_first, UtcTime now, std::chrono::milliseconds delta
) {
    const auto now_us = std::chrono::microseconds(now.time_since_epoch()).count();
    const auto delta_us = std::chrono::microseconds(delta).count();
    // By the old clock no pour can be later than this; one that went ahead has pours from "the
    // future", and what was written since stands close to now.
    const auto after_us = delta_us > 0 ? now_us - delta_us : now_us - unnoticed_us;
    const auto until_us = delta_us > 0 ? std::numeric_limits<std::int64_t>::max() : now_us;
    for (const auto& pour : newest_first) {
        const bool since =
            pour.recorded_us && *pour.recorded_us > after_us && *pour.recorded_us <= until_us;
        if (!since) {
            return pour.seq;
        }
    }
    return newest_first.empty() ? std::nullopt : std::optional(newest_first.back().seq - 1);
}

ClockNotes::ClockNotes(Database& database) : database_(database) {
    auto row = database_.prepare(sql_boots);
    while (row.step()) {
        wire::Boot boot;
        boot.boot_id = row.text(0);
        boot.first_seq = row.integer(1);
        boot.synchronized = row.integer(2) != 0;
        boots_.push_back(std::move(boot));
    }
    auto steps = database_.prepare(sql_steps);
    for (auto& boot : boots_) {
        const ResetAtExit at_exit(steps);
        steps.bind(1, boot.boot_id);
        while (steps.step()) {
            boot.steps.push_back({steps.integer(0), steps.integer(1)});
        }
    }
}

void ClockNotes::note(const wire::Boot& noted) {
    const auto known = std::find_if(boots_.begin(), boots_.end(), [&](const wire::Boot& other) {
        return other.boot_id == noted.boot_id;
    });
    const auto boot = bounded_boot(known == boots_.end() ? noted : merged(*known, noted));
    if (known != boots_.end() && *known == boot) {
        return;
    }
    auto boots = boots_;
    std::erase_if(boots, [&](const wire::Boot& other) { return other.boot_id == boot.boot_id; });
    boots.push_back(boot);
    std::stable_sort(boots.begin(), boots.end(), [](const wire::Boot& a, const wire::Boot& b) {
        return a.first_seq < b.first_seq;
    });
    Transaction transaction(database_, Manners::readers_first);
    database_.prepare(sql_note)
        .bind(1, boot.boot_id)
        .bind(2, boot.first_seq)
        .bind(3, std::int64_t{boot.synchronized ? 1 : 0})
        .bind(4, steps_text(boot.steps))
        .run();
    while (boots.size() > max_boots_kept) {
        database_.prepare(sql_forget_boot).bind(1, boots.front().boot_id).run();
        boots.erase(boots.begin());
    }
    transaction.commit();
    boots_ = std::move(boots);
}

std::vector<wire::Boot> ClockNotes::between(Seq first, Seq last) const {
    std::vector<wire::Boot> result;
    for (std::size_t i = 0; i < boots_.size(); ++i) {
        // A boot ends where the next one begins; one without a pour says nothing.
        const bool over = i + 1 < boots_.size() &&
                          boots_[i + 1].first_seq <= std::max(first, boots_[i].first_seq);
        if (!over && boots_[i].first_seq <= last) {
            result.push_back(boots_[i]);
        }
    }
    if (result.size() > max_boots_sent) {
        result.erase(result.begin(), result.end() - static_cast<std::ptrdiff_t>(max_boots_sent));
    }
    return result;
}

}  // namespace tapline::journal
