#include "central/change/matrix.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace tapline::change {

namespace {

constexpr std::int64_t fewest_attempts = 100;
constexpr std::int64_t fewest_batches = 500;
constexpr std::int64_t fewest_statements = 1'000;
constexpr std::int64_t small_index_bytes = 1 << 20;

std::int64_t batches_in(const Health& health) {
    return health.settled_within.empty() ? 0 : health.settled_within.rbegin()->second;
}

/// Each bucket's bound is at least twice the last, so bounds alone can't tell 20 % from 50 %.
double interpolated_p99(Health from, const Health& to) {
    const double rank = 0.99 * static_cast<double>(batches_in(to) - batches_in(from));
    double lower = 0;
    double below = 0;
    for (const auto& [bound, total] : to.settled_within) {
        const auto within = static_cast<double>(total - from.settled_within[bound]);
        if (within >= rank) {
            return lower + (bound - lower) * (rank - below) / (within - below);
        }
        lower = bound;
        below = within;
    }
    return lower;
}

}  // namespace

Figures Meter::read(const Health& now) {
    Figures figures;
    const auto window =
        [&now](Health& from, std::int64_t events, std::int64_t fewest, const auto& take) {
            if (events >= fewest) {
                take(static_cast<double>(events));
            }
            if (events >= fewest || events < 0) {  // a restart resets the counters
                from = now;
            }
        };
    window(
        transactions_,
        now.transactions - transactions_.transactions,
        fewest_attempts,
        [&](double all) {
            figures.failing_percent["transactions"] =
                static_cast<double>(now.rolled_back - transactions_.rolled_back) * 100 / all;
        }
    );
    window(requests_, now.requests - requests_.requests, fewest_attempts, [&](double all) {
        figures.failing_percent["requests to central"] =
            static_cast<double>(now.failed_requests - requests_.failed_requests) * 100 / all;
    });
    window(settling_, batches_in(now) - batches_in(settling_), fewest_batches, [&](double) {
        figures.seconds["settling (p99)"] = interpolated_p99(settling_, now);
    });
    window(statements_, now.calls - statements_.calls, fewest_statements, [&](double all) {
        figures.seconds["the mean statement"] = (now.calls_ms - statements_.calls_ms) / 1'000 / all;
    });
    return figures;
}

void Verdict::add(Reaction wanted, const std::string& subject, const std::string& rest) {
    reaction = std::max(reaction, wanted);
    subjects.push_back(subject);
    reasons.push_back(subject + rest);
}

Verdict compare(const Figures& baseline, const Figures& now, const Settings& settings) {
    const RekeyMatrix& matrix = settings.rekey;
    const auto usual = [](const auto& figures, const std::string& what) {
        return figures.contains(what) ? figures.at(what) : 0;
    };
    Verdict verdict;
    for (const auto& [what, share] : now.failing_percent) {
        const double before = usual(baseline.failing_percent, what);
        const auto limit = static_cast<double>(settings.failing_percent);
        // Some programs end every read by a rollback, and then the share proves nothing.
        if (share - before >= limit) {
            verdict.add(
                before < limit ? matrix.failing : Reaction::warn,
                what,
                fmt::format(" fail at a rate of {:.0f} %, up from {:.0f} %", share, before)
            );
        }
    }
    for (const auto& [what, took] : now.seconds) {
        const double before = usual(baseline.seconds, what);
        const double more = before > 0 ? (took - before) * 100 / before : 0;
        const bool much = more > static_cast<double>(settings.slower_ask_percent);
        if (much || more > static_cast<double>(settings.slower_warn_percent)) {
            verdict.add(
                much ? matrix.much_slower : matrix.slower,
                what,
                fmt::format(" is {:.0f} % slower than before", more)
            );
        }
    }
    for (const auto& [index, bytes] : now.index_bytes) {
        const std::int64_t before = usual(baseline.index_bytes, index);
        if (before > 0 && bytes > small_index_bytes && bytes >= before * matrix.index_times) {
            verdict.add(
                matrix.large_index,
                "the index " + index,
                fmt::format(" or its copy has grown to {} times its former size", bytes / before)
            );
        }
    }
    return verdict;
}

}  // namespace tapline::change
