#include "central/cli/ingest/change_charges.hpp"

#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>

#include "central/cli/ingest/reconcile_output.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct GuestCharges {
    std::string guest_id;
    std::string name;
    std::int64_t pours = 0;
    std::int64_t charged_cents = 0;
    std::int64_t right_cents = 0;
};

std::vector<GuestCharges> sum_by_guest(const std::vector<reconcile::MispricedPour>& pours) {
    std::vector<GuestCharges> guests;
    for (const auto& pour : pours) {
        if (guests.empty() || guests.back().guest_id != pour.guest_id) {
            guests.push_back({pour.guest_id, pour.guest});
        }
        ++guests.back().pours;
        guests.back().charged_cents += pour.charged_cents;
        guests.back().right_cents += pour.right_cents;
    }
    std::ranges::sort(guests, std::greater(), [](const GuestCharges& guest) {
        return std::abs(guest.charged_cents - guest.right_cents);
    });
    return guests;
}

std::string guest_charges_text(
    const std::vector<reconcile::MispricedPour>& pours, std::int64_t max_guests
) {
    std::string text;
    std::int64_t guests = 0;
    std::int64_t refund_cents = 0;
    std::int64_t debt_cents = 0;
    for (const GuestCharges& guest : sum_by_guest(pours)) {
        const std::int64_t difference = guest.charged_cents - guest.right_cents;
        (difference < 0 ? debt_cents : refund_cents) += std::abs(difference);
        if (++guests <= max_guests) {
            text += fmt::format(
                "  {} ({}): {}, paid {} instead of {}, {} {}\n",
                guest.name.empty() ? "guest" : printable(guest.name, 40),
                printable(guest.guest_id, 40),
                counted(guest.pours, "pour"),
                settle::money_text(guest.charged_cents),
                settle::money_text(guest.right_cents),
                difference < 0 ? "owes" : "gets back",
                settle::money_text(std::abs(difference))
            );
        }
    }
    if (guests > max_guests) {
        text += fmt::format(
            "  and {}; `reconcile --correct --change ID --limit N` shows more\n",
            counted(guests - max_guests, "more guest")
        );
    }
    return text + fmt::format(
                      "{} charged at these prices; guests get back {} and owe {}\n",
                      counted(pours.size(), "pour was", "pours were"),
                      settle::money_text(refund_cents),
                      settle::money_text(debt_cents)
                  );
}

}  // namespace

std::string change_charges_text(
    const std::string& change_id, const change::ChangeCharges& charges, std::int64_t max_guests
) {
    if (charges.prices.empty()) {
        return fmt::format("no price of {} was withdrawn, so the charges stand\n", change_id);
    }
    std::vector<std::string> prices;
    for (const auto& price : charges.prices) {
        const std::string pair = fmt::format(
            "{} instead of {}",
            settle::money_text(price.wrong_cents_per_liter),
            settle::money_text(price.right_cents_per_liter)
        );
        if (!std::ranges::contains(prices, pair)) {
            prices.push_back(pair);
        }
    }
    std::string text = fmt::format("under {}, a litre cost {}\n", change_id, first_few(prices, 5));
    text += charges.correctable.empty() ? "no pour that has arrived so far needs a correction\n"
                                        : guest_charges_text(charges.correctable, max_guests);
    if (!charges.doubtful.empty()) {
        text += fmt::format(
            "check {} at these prices by hand, with `pours show`: {}\n",
            counted(charges.doubtful.size(), "other pour"),
            printable(first_few(charges.doubtful, 5), 400)
        );
    }
    for (const std::string& warning : charges.warnings) {
        text += fmt::format("warning: {}\n", warning);
    }
    return text;
}

change::Json change_charges_json(const change::ChangeCharges& charges, bool booked) {
    change::Json json = mispriced_pours_json(charges.correctable, booked);
    json["prices"] = change::Json::array();
    for (const auto& price : charges.prices) {
        json["prices"].push_back(
            {{"item", price.item},
             {"wrong_cents_per_liter", price.wrong_cents_per_liter},
             {"right_cents_per_liter", price.right_cents_per_liter}}
        );
    }
    json["doubtful"] = charges.doubtful;
    json["warnings"] = charges.warnings;
    return json;
}

}  // namespace tapline::cli
