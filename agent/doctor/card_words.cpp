#include <fmt/format.h>

#include "agent/doctor/card_bench.hpp"

namespace tapline::doctor {

namespace {

// A tap's program of the field waits 5 s for a lock at most, and writes once a pour; a guest
// notices half a second.
constexpr std::int64_t good_us = 50'000;
constexpr std::int64_t slow_us = 500'000;
constexpr std::int64_t stall_us = 2'000'000;
/// Half of what the slowest speed class (C2) promises.
constexpr std::int64_t poor_kib_per_s = 1'024;

std::string milliseconds_text(std::int64_t us) {
    return us < 10'000 ? fmt::format("{}.{} ms", us / 1000, us / 100 % 10)
                       : fmt::format("{} ms", us / 1000);
}

}  // namespace

CardVerdict judge(const CardFigures& figures) noexcept {
    if (figures.memory) {
        return CardVerdict::memory;
    }
    const auto& commit = figures.commit;
    if (commit.max_us >= stall_us || figures.sync.max_us >= stall_us || commit.p99_us >= slow_us) {
        return CardVerdict::stalls;
    }
    const bool slow = commit.p99_us >= good_us || figures.sequential_kib_per_s < poor_kib_per_s;
    return slow ? CardVerdict::slow : CardVerdict::good;
}

std::string_view name_of(CardVerdict verdict) noexcept {
    switch (verdict) {
        case CardVerdict::good:
            return "good";
        case CardVerdict::slow:
            return "slow";
        case CardVerdict::stalls:
            return "stalls";
        case CardVerdict::memory:
            return "memory";
    }
    return "memory";
}

std::vector<std::string> in_words(const CardFigures& figures) {
    const auto& commit = figures.commit;
    std::vector<std::string> words{
        fmt::format(
            "Saving a pour on this card takes {} usually, {} for one in a hundred, {} at worst.",
            milliseconds_text(commit.p50_us),
            milliseconds_text(commit.p99_us),
            milliseconds_text(commit.max_us)
        ),
        fmt::format(
            "The card can commit {} pours a second. A tap needs less than one a second.",
            figures.commits_per_s
        )};
    switch (judge(figures)) {
        case CardVerdict::good:
            words.emplace_back("Nobody at the tap will notice a delay.");
            break;
        case CardVerdict::slow:
            words.emplace_back(
                "The card is slow, but fast enough for a bar. If it was faster before, it is "
                "wearing out: keep a spare."
            );
            break;
        case CardVerdict::stalls:
            words.emplace_back(
                "The card stalls, so guests have to wait. Such cards fail soon. Replace it, and "
                "copy the journal with its -wal to the new one."
            );
            break;
        case CardVerdict::memory:
            words.emplace_back(
                "This directory is in memory, so these figures don't describe a card. Name a "
                "directory on the card."
            );
            break;
    }
    return words;
}

}  // namespace tapline::doctor
