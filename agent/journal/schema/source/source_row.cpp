#include "agent/journal/schema/source/source_row.hpp"

#include <algorithm>
#include <iterator>
#include <set>

#include "common/strings.hpp"

namespace tapline::journal {

namespace {

std::string part_from_end(const std::string& values, std::size_t place) {
    const auto parts = split_at(values, '|');
    return parts.size() < place ? "" : std::string(parts[parts.size() - place]);
}

std::string listed_time(const std::string& values) {
    return part_from_end(values, 3);
}

std::string listed_volume(const std::string& values) {
    return part_from_end(values, 1);
}

bool is_pour(const SentRow& sent) {
    return !sent.pour_id.ends_with('-');
}

bool is_same_row(const SourceRowFacts& row, const std::string& values) {
    return values == row.values || values == row.earlier_values;
}

bool has_same_time(const SourceRowFacts& row, const std::string& values) {
    return !row.has_time || listed_time(values) == listed_time(row.earlier_values);
}

/// A migration may have converted the times, so another time alone proves nothing.
bool is_later_pour(const SourceRowFacts& row, const std::string& values) {
    const std::string time = listed_time(row.values);
    const std::string before = listed_time(values);
    return row.has_time && time > before && time.substr(0, 2) == before.substr(0, 2) &&
           listed_volume(values) != listed_volume(row.values);
}

/// Without a time, a key that has served several pours doesn't tell which of them this is.
std::optional<RowVerdict> find_in_ledger(const SourceRowFacts& row) {
    const auto is_same = [&row](const SentRow& sent) { return is_same_row(row, sent.values); };
    if (std::ranges::none_of(row.sent, is_same)) {
        return std::nullopt;
    }
    // Otherwise only the list has the time in its present form, and any pour of the key may be it.
    const bool time_tells = row.has_time && std::ranges::any_of(row.sent, [&](const SentRow& sent) {
                                return is_pour(sent) && has_same_time(row, sent.values);
                            });
    RowVerdict verdict{RowFate::sent};
    std::set<std::string> pours;
    for (const SentRow& sent : row.sent) {
        if (is_pour(sent) && (!time_tells || has_same_time(row, sent.values))) {
            pours.insert(sent.pour_id);
            verdict = sent.is_acked ? verdict : RowVerdict{RowFate::unacked, sent.pour_id};
        }
    }
    const bool is_sure =
        time_tells || pours.size() <= 1 || (row.has_time && verdict.fate == RowFate::sent);
    return is_sure ? verdict : RowVerdict{RowFate::doubtful};
}

/// Returns nullopt if the entry is that of an earlier pour with this key.
std::optional<RowFate> judge_listed_row(const SourceRowFacts& row) {
    if (!row.listed_values) {
        return RowFate::doubtful;
    }
    const std::string& values = *row.listed_values;
    if (is_same_row(row, values)) {
        return row.has_time || row.state != RowState::vanished ? RowFate::sent : RowFate::doubtful;
    }
    if (has_same_time(row, values)) {
        return row.state == RowState::changed ? RowFate::changed : RowFate::doubtful;
    }
    if (row.state == RowState::replaced || is_later_pour(row, values)) {
        return std::nullopt;
    }
    return RowFate::doubtful;
}

}  // namespace

RowVerdict judge_row(const SourceRowFacts& row) {
    if (const auto fate = row.state ? judge_listed_row(row) : std::nullopt) {
        return {*fate};
    }
    // A list that is up to date has forgotten only the keys whose rows it saw deleted.
    if (!row.has_time && !row.is_list_stale) {
        return {RowFate::fresh};
    }
    if (auto verdict = find_in_ledger(row)) {
        return *verdict;
    }
    const bool may_be_sent = std::ranges::any_of(row.sent, [&row](const SentRow& sent) {
        return has_same_time(row, sent.values) ||
               (row.is_list_stale && !is_later_pour(row, sent.values));
    });
    const bool has_twin = row.has_time && (!row.equal_sent.empty() || row.equal_listed > 0);
    return {may_be_sent || has_twin ? RowFate::doubtful : RowFate::fresh};
}

RowVerdict judge_by_resemblance(const SourceRowFacts& row) {
    const bool has_moved = std::ssize(row.equal_sent) > row.equal_present;
    std::vector<SentRow> similar = has_moved ? row.equal_sent : std::vector<SentRow>();
    std::ranges::copy_if(row.sent, std::back_inserter(similar), [&row](const SentRow& sent) {
        // A pour without a volume waits in quarantine, where somebody may have entered it.
        const std::string volume = listed_volume(sent.values);
        return is_same_row(row, sent.values) ||
               (has_same_time(row, sent.values) && (row.has_time ? volume != "0" : volume.empty()));
    });
    const auto unacked = std::ranges::find(similar, false, &SentRow::is_acked);
    if (unacked != similar.end()) {
        return {RowFate::unacked, unacked->pour_id};
    }
    return {similar.empty() ? RowFate::fresh : RowFate::sent};
}

std::vector<std::string> find_sent_ids(const SourceRowFacts& row) {
    std::vector<std::string> unchanged;
    std::vector<std::string> corrected;
    for (const SentRow& sent : row.sent) {
        if (!is_pour(sent)) {
            continue;
        }
        if (is_same_row(row, sent.values)) {
            unchanged.push_back(sent.pour_id);
        } else if (row.has_time && has_same_time(row, sent.values)) {
            corrected = {sent.pour_id};
        }
    }
    return unchanged.empty() ? corrected : unchanged;
}

}  // namespace tapline::journal
