#include "central/ops/change/monitoring/matrix.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace tapline::change {

namespace {

constexpr std::int64_t fewest_attempts = 100;
constexpr std::int64_t fewest_batches = 500;
constexpr std::int64_t fewest_statements = 1'000;
constexpr std::int64_t small_index_bytes = 1 << 20;
constexpr const char* metrics_unread_text =
    "central's metrics couldn't be read with curl, so its failed requests and settling time "
    "weren't checked";

}  // namespace

Figures Meter::read(const Health& now) {
    Figures figures;
    figures.metrics_unread = now.metrics_unread;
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
        figures.seconds[settling_p99_key] = interpolated_p99(settling_, now);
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

Verdict compare(
    const Figures& baseline, const Figures& now, const Settings& settings, const RekeyMatrix& matrix
) {
    const auto usual = [](const auto& figures, const std::string& what) {
        return figures.contains(what) ? figures.at(what) : 0;
    };
    Verdict verdict;
    for (const Fault& fault : now.faults) {
        if (is_new(fault, baseline.faults)) {
            verdict.add(fault.is_serious() ? matrix.broken : Reaction::warn, fault.text());
        }
    }
    if (baseline.metrics_unread || now.metrics_unread) {
        verdict.add(Reaction::warn, metrics_unread_text);
    }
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
