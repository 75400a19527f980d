#include "central/ingest/settle/times/given_parts.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "common/error.hpp"

namespace tapline::settle {

namespace {

/// The columns of the section `payer`.
struct GivenPayer {
    Holder holder;
    std::optional<std::string> visit_id;
};

class GivenParts {
  public:
    GivenParts(
        pg::Session& session,
        const bar::Rules& rules,
        const SettleRow& row,
        std::vector<Stretch>& stretches
    )
        : session_(session),
          rules_(rules),
          row_(row),
          given_(row.given),
          stretches_(stretches),
          today_{
              stretches.back().facts.card_uid.value_or(""),
              row.pour->value().tap_id,
              std::nullopt} {}

    std::optional<Rejection> apply_guest(bool needs_visit) {
        if (given_.guest_id.empty()) {
            return std::nullopt;
        }
        const bool held_card = keep_if_any([this](const Facts& facts) { return is_payer(facts); });
        const auto has_visit = [this](const Facts& facts) {
            return facts.visit_id == given_.visit_id;
        };
        if (held_card && (!given_.visit_id || keep_if_any(has_visit) || rules_.payer.empty())) {
            return std::nullopt;
        }
        const auto payer = rules_.payer.empty() ? find_payer_by_card() : find_payer_by_key();
        if (!payer) {
            return Rejection{
                std::string(unknown_guest_code),
                rules_.payer.empty() ? fmt::format(
                                           "guest {} didn't hold the card, and the settling rules "
                                           "have no section `payer` to look up another guest",
                                           given_.guest_id
                                       )
                                     : fmt::format("no guest {} is known", given_.guest_id)};
        }
        if (needs_visit && given_.visit_id && !payer->visit_id && !rules_.lock_visits.empty()) {
            return Rejection{
                std::string(unknown_visit_code),
                fmt::format("guest {} has no visit for this pour", given_.guest_id)};
        }
        for (Stretch& stretch : stretches_) {
            stretch.facts.holder = payer->holder;
            stretch.facts.visit_id = payer->visit_id;
        }
        return std::nullopt;
    }

    std::optional<Rejection> apply_keg() {
        if (given_.keg_id.empty() ||
            keep_if_any([this](const Facts& facts) { return is_keg(facts); })) {
            return std::nullopt;
        }
        for (Stretch& stretch : stretches_) {
            auto& keg = stretch.facts.keg;
            keg = rules_.keg.empty()
                      ? find_keg_on_tap()
                      : find_keg(session_, rules_, given_.keg_id, stretch.interval.until_us);
            if (!keg) {
                return Rejection{
                    std::string(
                        given_.basis == Basis::by_operator ? "tap_without_keg" : unknown_keg_code
                    ),
                    fmt::format("the settling rules find no keg {}", given_.keg_id)};
            }
        }
        return std::nullopt;
    }

    void apply_price() {
        if (!given_.price_cents_per_liter) {
            return;
        }
        for (Stretch& stretch : stretches_) {
            auto& keg = stretch.facts.keg;
            keg = keg ? keg : stretch.facts.unpriced_keg;
            if (keg) {
                keg->price_cents_per_liter = *given_.price_cents_per_liter;
            }
        }
    }

  private:
    [[nodiscard]] bool is_payer(const Facts& facts) const {
        return facts.holder && facts.holder->guest_id == given_.guest_id;
    }

    [[nodiscard]] bool is_keg(const Facts& facts) const {
        const auto& keg = facts.keg ? facts.keg : facts.unpriced_keg;
        return keg && keg->keg_id == given_.keg_id;
    }

    bool keep_if_any(const auto& agrees) {
        if (std::ranges::none_of(stretches_, agrees, &Stretch::facts)) {
            return false;
        }
        std::erase_if(stretches_, [&](const Stretch& stretch) { return !agrees(stretch.facts); });
        return true;
    }

    std::optional<GivenPayer> find_payer_by_key() {
        pg::ArrayBuilder at;
        at.timestamp_us(row_.time->lookup_us());
        const std::string visit_id = given_.visit_id.value_or("");
        try {
            pg::Savepoint savepoint(session_);
            const pg::Result found = bar::ask(
                session_, rules_.payer, pg::column_count<GivenPayer>, given_.guest_id, visit_id, at
            );
            savepoint.release();
            const bool is_usable = !found.empty() && !found[0].is_null(1) && !found[0].is_null(2);
            return is_usable ? std::optional(pg::decode<GivenPayer>(found[0])) : std::nullopt;
        } catch (const Error& error) {
            // A data exception: the text isn't a value of the key's type.
            if (error.sqlstate().starts_with("22")) {
                return std::nullopt;
            }
            throw;
        }
    }

    /// Finds today's holder of the card, and a prepaid card that is its own payer.
    std::optional<GivenPayer> find_payer_by_card() {
        const Probe as_card{given_.guest_id, today_.tap_id, std::nullopt};
        for (const Facts& facts : probe_facts(session_, rules_, {today_, as_card})) {
            if (is_payer(facts)) {
                return GivenPayer{*facts.holder, facts.visit_id};
            }
        }
        return std::nullopt;
    }

    std::optional<Keg> find_keg_on_tap() {
        const Facts facts = probe_facts(session_, rules_, {today_}).front();
        if (is_keg(facts)) {
            return facts.keg;
        }
        if (given_.basis != Basis::by_operator) {
            return std::nullopt;
        }
        // `draw` refuses a key that no keg has.
        if (given_.price_cents_per_liter) {
            return Keg{given_.keg_id, "in_use", INT32_MAX, 0};
        }
        throw Error(
            ErrorKind::usage,
            "no_keg_section",
            fmt::format(
                "the settling rules {} have no section `keg`, so the price of another keg isn't "
                "known",
                rules_.name
            ),
            "give --price too, with the price per litre"
        );
    }

    pg::Session& session_;
    const bar::Rules& rules_;
    const SettleRow& row_;
    const Assignment& given_;
    std::vector<Stretch>& stretches_;
    Probe today_;
};

}  // namespace

std::optional<Rejection> apply_given_parts(
    pg::Session& session,
    const bar::Rules& rules,
    const SettleRow& row,
    const DecideOptions& options,
    std::vector<Stretch>& stretches
) {
    const Assignment& given = row.given;
    if (given.empty()) {
        return std::nullopt;
    }
    const bool was_incomplete = std::ranges::any_of(stretches, &Stretch::is_unexamined);
    GivenParts parts(session, rules, row, stretches);
    if (auto rejection = parts.apply_guest(!options.operator_decided)) {
        return rejection;
    }
    if (auto rejection = parts.apply_keg()) {
        return rejection;
    }
    parts.apply_price();
    const bool leaves_parts_open = given.guest_id.empty() || given.keg_id.empty() ||
                                   !(given.price_cents_per_liter || given.amount_cents);
    for (Stretch& stretch : stretches) {
        stretch.is_unexamined = was_incomplete && leaves_parts_open;
    }
    return std::nullopt;
}

}  // namespace tapline::settle
