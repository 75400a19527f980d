#include "tests/sim/charge_oracle.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/flags.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/recovery/gap_close.hpp"
#include "common/strings.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

namespace {

/// Without this limit, a central that knows no times at all would pass.
constexpr std::chrono::seconds widest_interval_without_faults{5};

/// From the start of a pour until the backend gets it.
constexpr std::chrono::seconds longest_booking{11};

// The ledger checks what a salvage leaves in quarantine.
constexpr std::string_view waiting_pours_sql = R"sql(
SELECT quarantine_id, client_tx_id, code,
    floor(extract(epoch FROM earliest_at) * 1000)::bigint, ceil(extract(epoch FROM latest_at) * 1000)::bigint
FROM tapline.quarantine WHERE state = 'waiting' AND code <> 'salvaged' ORDER BY journal_id, epoch, seq
)sql";

constexpr std::string_view charged_pours_sql = R"sql(
SELECT p.client_tx_id, r.pour_id, r.guest_id, r.keg_id, (r.amount * 100)::bigint, r.flags,
    concat_ws(' ', 'seq', r.seq, r.time_quality, r.basis, tapline.flag_names(r.flags)),
    floor(extract(epoch FROM r.earliest_at) * 1000)::bigint, ceil(extract(epoch FROM r.latest_at) * 1000)::bigint
FROM tapline.receipt r JOIN pours p USING (pour_id) ORDER BY r.journal_id, r.epoch, r.seq
)sql";

struct StoredInterval {
    std::optional<std::int64_t> earliest_ms;
    std::optional<std::int64_t> latest_ms;

    [[nodiscard]] UtcTime from() const {
        return UtcTime(std::chrono::milliseconds(earliest_ms.value_or(0)));
    }

    [[nodiscard]] UtcTime until() const {
        return UtcTime(std::chrono::milliseconds(latest_ms.value_or(0)));
    }
};

struct WaitingRow {
    std::int64_t id = 0;
    std::string client_tx_id;
    std::string code;
    StoredInterval interval;
};

struct ChargedRow {
    std::string client_tx_id;
    std::string pour_id;
    std::string guest_id;
    std::string keg_id;
    std::int64_t amount_cents = 0;
    std::int64_t flags = 0;
    std::string explanation;
    StoredInterval interval;
};

template <typename Charge>
bool is_true_charge(const Charge& charge, const PourTry& pour) {
    return charge.guest_id == guest_id(pour.guest) && charge.keg_id == keg_id(pour.keg) &&
           charge.amount_cents == pour.amount_cents();
}

std::string describe_time(const PourTry& pour, const StoredInterval& interval) {
    return fmt::format(
        "{} of device {} at {}, interval {:+} to {:+} ms",
        pour.id,
        pour.device,
        format_utc(pour.started),
        (interval.from() - pour.started).count(),
        (interval.until() - pour.started).count()
    );
}

std::string describe_charge(const PourTry& pour, const ChargedRow& row) {
    return fmt::format(
        "{}, {}: {} guest, {} keg, {} cents for {}",
        describe_time(pour, row.interval),
        row.explanation,
        row.guest_id == guest_id(pour.guest) ? "right" : "wrong",
        row.keg_id == keg_id(pour.keg) ? "right" : "wrong",
        row.amount_cents,
        pour.amount_cents()
    );
}

}  // namespace

std::string ChargeReport::summary() const {
    const auto share = [this](std::int64_t count) {
        const double percent = 100.0 * static_cast<double>(count) / static_cast<double>(charged);
        return fmt::format("{} ({:.2f}%)", count, percent);
    };
    std::vector<std::string> codes;
    codes.reserve(waited_by_code.size());
    for (const auto& [code, count] : waited_by_code) {
        codes.push_back(fmt::format("{} {}", code, count));
    }
    return fmt::format(
        "{} charged, {} of them by the backend, {} resent; {} waited for a gap to close; {} waited "
        "for a person [{}]; {} wrong, and {} of the backend's",
        charged,
        booked_by_backend,
        resent,
        share(waited_for_gap),
        share(waited),
        joined(codes, ", "),
        wrong,
        wrong_by_backend
    );
}

void ChargeOracle::close_gap(pg::Session& session) {
    settle::watch_for_restore(session);
    const auto& rules = *bar::choose_rules(session).rules;
    const auto review = settle::review_gap(session, rules);
    if (!review.gap) {
        return;
    }
    pg::Transaction transaction(session);
    static_cast<void>(settle::close_gap(session, rules, review, bar_.answers_for(review)));
    transaction.commit();
    for (const settle::WaitingPour& pour : review.waiting) {
        waited_for_gap_ +=
            settle::retry_quarantined(session, pour.id, {"simulation", "gap close"}).outcome !=
                    "waiting"
                ? 1
                : 0;
    }
}

void ChargeOracle::resolve_waiting(pg::Session& session) {
    close_gap(session);
    for (const auto& row : pg::decode_all<WaitingRow>(session.query(waiting_pours_sql))) {
        const PourTry* pour = ledger_.find(row.client_tx_id);
        if (pour == nullptr) {
            continue;  // the ledger reports it
        }
        waited_[pour->id] = row.code;
        if (!faults_ && !bar_.changed_within(*pour, row.interval.from(), row.interval.until())) {
            findings_.add(
                "waits without a change",
                fmt::format("{}: {}", describe_time(*pour, row.interval), row.code)
            );
        }
        resolve(session, row.id, *pour);
    }
}

void ChargeOracle::resolve(pg::Session& session, std::int64_t id, const PourTry& pour) {
    const auto candidates = settle::candidates_of(session, id);
    const auto right = std::find_if(candidates.begin(), candidates.end(), [&](const auto& option) {
        return is_true_charge(option, pour);
    });
    const settle::OperatorWord word{"simulation", "the truth"};
    settle::Override truth;
    if (right != candidates.end()) {
        truth.given = right->assignment();
    } else {
        truth.given = {guest_id(pour.guest), std::nullopt, keg_id(pour.keg), pour.cents_per_liter};
        // A pour that waited for another reason may have come to lie in a lapse since.
        if (!bar_.is_lost(pour.started) && waited_.at(pour.id) != settle::history_lapse_code &&
            settle::preview_resolving(session, id, {}, word).result.code !=
                settle::history_lapse_code) {
            findings_.add(
                "the truth is no candidate",
                fmt::format("{} has {}: {}", pour.id, candidates.size(), waited_.at(pour.id))
            );
        }
    }
    const auto result = test::resolve_quarantined(session, id, truth, word);
    if (result.outcome != "settled" || !is_true_charge(result, pour)) {
        findings_.add(
            "not resolved to the truth",
            fmt::format("{}: {} {} {}", pour.id, result.outcome, result.code, result.detail)
        );
    }
}

ChargeReport ChargeOracle::audit(pg::Session& session) const {
    ChargeReport report;
    Findings findings = findings_;
    report.waited_for_gap = waited_for_gap_;
    for (const auto& row : pg::decode_all<ChargedRow>(session.query(charged_pours_sql))) {
        const PourTry* pour = ledger_.find(row.client_tx_id);
        if (pour == nullptr) {
            continue;  // the ledger reports it
        }
        const auto fail_if = [&](bool condition, const char* kind) {
            if (condition) {
                findings.add(kind, describe_charge(*pour, row));
            }
        };
        const bool booked = (row.flags & settle::flag_booked_by_backend) != 0;
        const bool resent = (row.flags & settle::flag_resent) != 0;
        // It makes no difference who gets an empty session.
        const bool wrong = pour->volume_ml > 0 && !is_true_charge(row, *pour);
        const UtcTime from = row.interval.from();
        const UtcTime until = row.interval.until();
        ++report.charged;
        report.resent += resent ? 1 : 0;
        report.booked_by_backend += booked ? 1 : 0;
        // The backend takes the keg of the moment at which it books.
        const bool by_backend =
            bar_.has_booked(*pour) &&
            bar_.changed_within(*pour, pour->started, pour->started + longest_booking);
        report.wrong += wrong && !by_backend ? 1 : 0;
        report.wrong_by_backend += wrong && by_backend ? 1 : 0;
        fail_if(wrong && !by_backend, "charged wrongly");
        fail_if(pour->started < from || pour->started > until, "outside its interval");
        fail_if(
            !faults_ && (row.flags & settle::flag_assignment_uncertain) != 0,
            "flagged without a fault"
        );
        fail_if(!faults_ && until - from > widest_interval_without_faults, "wide interval");
    }
    for (const auto& [id, code] : waited_) {
        ++report.waited;
        ++report.waited_by_code[code];
    }
    report.findings = findings.list();
    return report;
}

}  // namespace tapline::test
