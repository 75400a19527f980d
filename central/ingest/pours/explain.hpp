// Everything that is recorded about one charge. Times are microseconds since 1970 UTC.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/pours/names.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"

namespace tapline::pours {

struct PastCorrection {
    std::int64_t number = 0;
    std::string kind;  ///< void, amend or price
    ChargeValues before;
    ChargeValues after;
    std::string who;
    std::string reason;
    std::int64_t at_us = 0;
};

/// The decision that took the pour out of quarantine.
struct Resolution {
    std::string code;    ///< why it waited
    std::string action;  ///< retry or resolve
    std::string who;
    std::string reason;
    std::int64_t at_us = 0;
};

struct SeenMark {
    settle::Flags flag = 0;
    std::string who;
    std::int64_t at_us = 0;
};

/// The recorded changes just before and after the pour. An end is empty if there is none, or if a
/// restore may have lost the true one.
struct Tenure {
    std::optional<std::int64_t> since_us;
    std::optional<std::int64_t> until_us;
};

struct AddedValue {
    std::string column;
    std::string json;  ///< as tapline.pour_value has it
};

struct Explanation {
    SettledPour pour;
    ChargeValues first_charge;  ///< as on the receipt
    std::int64_t first_price_cents_per_liter = 0;
    std::optional<std::int64_t> recorded_us;  ///< by the device's own clock
    std::optional<std::int64_t> earliest_us;
    std::optional<std::int64_t> latest_us;
    std::optional<std::int64_t> settled_us;
    std::string basis;  ///< a settle::Basis as stored; empty on receipts of earlier releases
    /// The basis to tell a person. It is "by_operator" if somebody has resolved the pour, and
    /// "history_lost" if the stored one rests on history that a restore may have lost.
    std::string shown_basis;
    bool payer_held_card = false;  ///< false if the history doesn't vouch for it
    Tenure card_tenure;            ///< when the first payer had the card
    Tenure keg_tenure;             ///< when the first keg was on the tap
    std::optional<Resolution> resolution;
    std::vector<PastCorrection> corrections;  ///< the oldest first
    std::vector<SeenMark> seen;
    std::vector<AddedValue> added_values;
    NamesByKey guest_names;  ///< of all guests above, as far as they can be read
    NamesByKey beer_names;   ///< by keg
};

/// Only reads. Throws as find_pour.
[[nodiscard]] Explanation explain(const Store& store, const std::string& id);

/// Returns the guest and amount of the first void at or after `since`, an ISO 8601 time.
[[nodiscard]] std::optional<ChargeValues> find_refund(
    pg::Session& session, const ReceiptId& receipt, const std::string& since
);

}  // namespace tapline::pours
