#include <algorithm>
#include <cstdlib>
#include <string_view>

#include <fmt/format.h>

#include "central/cli/ingest/pours_output.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli::pours_output {

namespace {

using pours::Explanation;

constexpr pg::Statement local_time_sql{
    "pours_local_time",
    "SELECT to_char(to_timestamp($1::bigint / 1000000), 'Dy YYYY-MM-DD HH24:MI:SS TZ')"};

constexpr std::size_t weekday_chars = 4;
constexpr std::size_t minute_chars = 16;  // of YYYY-MM-DD HH24:MI

std::string local_time(pg::Session& session, std::int64_t time_us) {
    return std::string(session.exec(local_time_sql, time_us)[0].text(0));
}

std::string label(const std::string& key, const std::string& name) {
    if (key == pours::erased_guest_id) {
        return "(erased)";
    }
    return printable(
        name.empty()         ? key
        : terminal_columns() ? name
                             : fmt::format("{} ({})", name, key)
    );
}

std::string label(const std::string& key, const pours::NamesByKey& names) {
    const auto name = names.find(key);
    return label(key, name == names.end() ? std::string() : name->second);
}

std::string tap_text(const pours::SettledPour& pour) {
    return pour.tap_id ? std::to_string(*pour.tap_id) : "?";
}

std::string card_text(const pours::SettledPour& pour) {
    return pour.card_uid.empty() ? "?" : printable(pour.card_uid, 50);
}

std::string headline(pg::Session& session, const pours::SettledPour& pour) {
    return fmt::format(
        "Pour {} at tap {}{}, {}\n",
        printable(pour.pour_id),
        tap_text(pour),
        pour.card_uid.empty() && local_style().only_records ? "" : " with card " + card_text(pour),
        local_time(session, pour.shown_time_us())
    );
}

std::string charge_text(const pours::ChargeValues& charge, const Explanation& explanation) {
    if (charge.guest_id.empty()) {
        return (local_style().only_records ? "" : "nothing for ") + serving_text(charge.volume_ml);
    }
    return fmt::format(
        "{} to guest {} for {} from keg {}",
        amount_text(charge.amount_cents),
        label(charge.guest_id, explanation.guest_names),
        serving_text(charge.volume_ml),
        label(charge.keg_id, explanation.beer_names)
    );
}

std::string time_sentences(pg::Session& session, const Explanation& explanation) {
    const std::string& quality = explanation.pour.time_quality;
    std::string text = "Its time is unknown, so it is listed by the time of settling.\n";
    if (explanation.pour.receipt.epoch == settle::interrupted_epoch) {
        text =
            "It was interrupted, so its time is that of the tap's first report to the backend.\n";
    } else if (explanation.pour.device_time_us) {
        return "It is from the device's history, so only the device vouches for its time.\n";
    } else if (quality == "exact") {
        text = "Its time comes from the device's synchronised clock.\n";
    } else if (quality == "corrected") {
        text = "Its time was corrected by the measured error of the device's clock.\n";
    } else if (quality == "bounded") {
        text = "Its time is an estimate, because the device's clock couldn't be trusted.\n";
    }
    if (quality != "exact" && explanation.recorded_us) {
        text += fmt::format(
            "The device's clock said {}.\n", local_time(session, *explanation.recorded_us)
        );
    }
    if (explanation.latest_us) {
        const std::string latest = local_time(session, *explanation.latest_us);
        if (!explanation.earliest_us) {
            text += fmt::format("It began no later than {}.\n", latest);
        } else if (const auto earliest = local_time(session, *explanation.earliest_us);
                   earliest != latest) {
            text += fmt::format("It began between {} and {}.\n", earliest, latest);
        }
    }
    return text;
}

std::string basis_sentence(const Explanation& explanation) {
    const page::Translations words = english_view().translate;
    const std::string key = "basis." + explanation.shown_basis;
    return words(words.has(key) ? key : "basis.none").plain_text();
}

std::string first_charge_sentence(pg::Session& session, const Explanation& explanation) {
    const std::string charge = charge_text(explanation.first_charge, explanation);
    if ((explanation.pour.flags & settle::flag_booked_by_staff) != 0) {
        return fmt::format("Staff booked by hand {}.", charge);
    }
    if ((explanation.pour.flags & settle::flag_booked_by_backend) != 0) {
        return fmt::format("The backend charged {}.", charge);
    }
    return fmt::format(
        "Central {} {}{}.",
        local_style().only_records ? "recorded" : "charged",
        charge,
        explanation.settled_us ? " on " + local_time(session, *explanation.settled_us) : ""
    );
}

std::string tenure_sentence(
    pg::Session& session, std::string subject, const pours::Tenure& tenure
) {
    if (tenure.since_us) {
        subject += " from " + local_time(session, *tenure.since_us);
    }
    if (tenure.until_us) {
        subject += " until " + local_time(session, *tenure.until_us);
    }
    return tenure.since_us || tenure.until_us ? subject + ".\n" : "";
}

std::string price_sentence(const Explanation& explanation) {
    const pours::ChargeValues& first = explanation.first_charge;
    const std::int64_t price = explanation.first_price_cents_per_liter;
    const std::int64_t computed = settle::amount_cents(first.volume_ml, price);
    return fmt::format(
        "At {} a litre, {} cost {}{}.\n",
        amount_text(price),
        serving_text(first.volume_ml),
        amount_text(computed),
        computed == first.amount_cents ? "" : "; the tap or a person set the amount instead"
    );
}

std::string flag_sentences(pg::Session& session, const Explanation& explanation) {
    std::string text;
    for (const std::string& name : pours::flag_names(explanation.pour.flags)) {
        const settle::Flags flag = pours::parse_flag(name);
        text += fmt::format("Flag {}: {}.", page_word("flag.", name), pours::flag_meaning(flag));
        const auto mark = std::ranges::find(explanation.seen, flag, &pours::SeenMark::flag);
        if (mark != explanation.seen.end()) {
            text += fmt::format(
                " Seen by {} on {}.", printable(mark->who), local_time(session, mark->at_us)
            );
        } else if ((explanation.pour.unseen_flags & flag) != 0) {
            text += " Nobody has marked it as seen.";
        }
        text += '\n';
    }
    return text;
}

std::string history_sentences(pg::Session& session, const Explanation& explanation) {
    std::string text;
    if (const auto& decision = explanation.resolution) {
        text += fmt::format(
            "It waited in quarantine as {} until {} settled it on {}: {}\n",
            decision->code,
            printable(decision->who),
            local_time(session, decision->at_us),
            printable(decision->reason, pours::max_reason_bytes)
        );
    }
    for (const pours::PastCorrection& correction : explanation.corrections) {
        text += fmt::format(
            "On {}, {} {}: {}\n",
            local_time(session, correction.at_us),
            printable(correction.who),
            correction.kind == "void"
                ? "voided it"
                : (local_style().only_records ? "made it " : "made the charge ") +
                      charge_text(correction.after, explanation),
            printable(correction.reason, pours::max_reason_bytes)
        );
    }
    return text;
}

std::string remarks(const pours::SettledPour& pour) {
    std::vector<std::string> notes;
    if (pour.corrections > 0) {
        notes.emplace_back(pour.voided ? "voided" : "amended");
    }
    if (pour.time_quality != "exact" && pour.time_quality != "corrected") {
        notes.push_back(pour.device_time_us ? "device's time" : "time " + pour.time_quality);
    }
    for (const std::string& name : pours::flag_names(pour.flags & pours::reported_flags)) {
        const bool is_unseen = (pour.unseen_flags & pours::parse_flag(name)) != 0;
        notes.push_back(page_word("flag.", name) + (is_unseen ? " (unseen)" : ""));
    }
    return notes.empty() ? "" : fmt::format("  [{}]", joined(notes));
}

}  // namespace

std::string page_text(pg::Session& session, const pours::SearchPage& page) {
    if (page.pours.empty()) {
        return "No settled pour matches.\n";
    }
    const auto width = terminal_columns();
    const bool is_utc = local_time(session, 0).ends_with("UTC");
    const bool charges = !local_style().only_records;
    const bool has_cards = charges || std::ranges::any_of(page.pours, [](const auto& pour) {
                               return !pour.card_uid.empty();
                           });
    TextTable table(
        {{"ID", std::max<std::size_t>(page.pours.front().pour_id.size(), 2), TextTable::left, 2},
         {width && is_utc ? "TIME (UTC)" : "TIME", 28},
         {"TAP", 3, TextTable::right, 2},
         {.title = has_cards ? "CARD" : "", .width = has_cards ? 14U : 0U, .drop_order = 1},
         {local_style().units == Units::metric ? "ML" : "FL OZ", 5, TextTable::right},
         {charges ? "AMOUNT" : "", charges ? 8U : 0U, TextTable::right, 2},
         {charges ? "GUEST" : ""}}
    );
    for (const pours::SettledPour& pour : page.pours) {
        const std::string guest = pour.guest_name.empty()
                                      ? label(pour.charge.guest_id, pour.guest_name)
                                      : printable(pour.guest_name);
        const std::string time = local_time(session, pour.shown_time_us());
        table.add(
            printable(width ? pours::short_key(pour.pour_id) : pour.pour_id),
            width ? time.substr(weekday_chars, minute_chars) : time,
            tap_text(pour),
            charges ? card_text(pour) : printable(pour.card_uid, 50),
            serving_measure(pour.charge.volume_ml, local_style().units).number(),
            charges ? amount_text(pour.charge.amount_cents) : "",
            guest + remarks(pour)
        );
    }
    const std::string text = table.text(width);
    return page.next.empty() ? text
                             : text +
                                   "Older pours match too. Raise --limit, or narrow the search "
                                   "with --day or --until.\n";
}

std::string explanation_text(pg::Session& session, const Explanation& explanation) {
    const pours::SettledPour& pour = explanation.pour;
    std::string text = headline(session, pour);
    if (pour.voided) {
        text += local_style().only_records ? "It is struck from the figures.\n"
                                           : "It is void, so nobody pays for it.\n";
    } else if (pour.corrections > 0) {
        text += fmt::format(
            "The {} is now {}.\n",
            local_style().only_records ? "volume" : "charge",
            charge_text(pour.charge, explanation)
        );
    }
    text += fmt::format(
        "\nThe device {} {} it{} (receipt {}).\n",
        printable(pour.controller),
        pour.receipt.epoch == settle::interrupted_epoch ? "reported" : "recorded",
        pour.client_tx_id.empty() ? "" : " as " + printable(pour.client_tx_id),
        pours::to_string(pour.receipt)
    );
    text += time_sentences(session, explanation);
    for (const pours::AddedValue& value : explanation.added_values) {
        text +=
            fmt::format("Added column {}: {}\n", printable(value.column), printable(value.json));
    }
    text += fmt::format("\n{}\n", first_charge_sentence(session, explanation));
    if (!explanation.first_charge.guest_id.empty()) {
        text += fmt::format("{}\n", basis_sentence(explanation));
        text += tenure_sentence(session, "The guest had the card", explanation.card_tenure);
        text += tenure_sentence(session, "The keg was on the tap", explanation.keg_tenure);
        text += price_sentence(explanation);
    }
    const std::string rest =
        flag_sentences(session, explanation) + history_sentences(session, explanation);
    return rest.empty() ? text : text + '\n' + rest;
}

std::string effect_text(pg::Session& session, const pours::Effect& effect) {
    std::string text = headline(session, effect.pour);
    if (!effect.changed) {
        return text;
    }
    const auto values = [](const pours::ChargeValues& charge) {
        return serving_text(charge.volume_ml) +
               (local_style().only_records ? "" : " for " + amount_text(charge.amount_cents));
    };
    text +=
        fmt::format("  Before: {}. After: {}.\n", values(effect.pour.charge), values(effect.after));
    for (const pours::BalanceEffect& guest : effect.balances) {
        text += fmt::format(
            "  Guest {} {} {}{}.\n",
            label(guest.name.empty() ? guest.guest_id : guest.name, ""),
            guest.change_cents > 0 ? "gets back" : "pays",
            amount_text(std::abs(guest.change_cents)),
            guest.balance_cents ? "; the balance becomes " + amount_text(*guest.balance_cents) : ""
        );
    }
    for (const pours::KegEffect& keg : effect.kegs) {
        if (keg.keg_id.empty()) {
            continue;
        }
        text += fmt::format(
            "  Keg {} {} {}{}.{}\n",
            label(keg.keg_id, keg.name),
            keg.change_ml > 0 ? "gets back" : "loses",
            serving_text(std::abs(keg.change_ml)),
            keg.left_ml ? " and then holds " + (local_style().units == Units::metric
                                                    ? serving_text
                                                    : bulk_text)(*keg.left_ml)
                        : "",
            keg.marked_empty ? " It is marked as empty; staff must reopen it if it isn't." : ""
        );
    }
    if (effect.earlier_refund_cents != 0) {
        text += fmt::format(
            "  This allows for an earlier refund of {} by `reconcile --correct`.\n",
            amount_text(effect.earlier_refund_cents)
        );
    }
    if (effect.in_z_report) {
        text += "  The Z report of that shift has been made, and keeps its totals.\n";
    }
    return text;
}

std::string unseen_text(const pours::UnseenFlags& flags, const std::vector<settle::Gap>& gaps) {
    std::string text;
    for (const pours::FlagCount& count : flags.by_flag) {
        if (count.pours > 0) {
            text += fmt::format(
                "  {}, {}: {}\n",
                page_word("flag.", count.name),
                counted(count.pours, "pour"),
                pours::flag_meaning(count.flag)
            );
        }
    }
    if (!text.empty()) {
        text = "Unseen flags (`pours list --unseen` lists their pours):\n" + text;
    }
    for (const settle::Gap& gap : gaps) {
        text += fmt::format("Gap {}: {}\n", gap.id, settle::describe_gap(gap));
    }
    return text.empty() ? "All flags and gaps have been seen.\n" : text;
}

}  // namespace tapline::cli::pours_output
