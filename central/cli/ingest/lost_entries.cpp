#include "central/cli/ingest/lost_entries.hpp"

#include <chrono>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/ingest/settle/core/decision.hpp"
#include "central/ops/health/columns.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

std::string lost_entry_text(
    pg::Session& session, const QuarantinePrinter& printer, const settle::LostEntry& entry
) {
    const bool is_guest = entry.kind == settle::LostKind::guest;
    const std::string& current = entry.current_key;
    std::string text = fmt::format(
        "{} {}, {} to {}: {}, {} ml, first charged {}.",
        is_guest ? "A guest with the card" : "A keg on tap",
        is_guest ? printable(joined(entry.cards), 200) : joined(entry.tap_ids),
        health::read_time(session, entry.from_us / 1'000'000).local(),
        health::read_time(session, entry.until_us / 1'000'000).clock(),
        counted(entry.ids.size(), "pour"),
        entry.volume_ml,
        settle::money_text(entry.amount_cents)
    );
    if (const std::string& named = entry.named_key; !named.empty()) {
        text += fmt::format(
            " Decided: {}. To change that:",
            is_guest ? printer.guest_text(named) : printer.keg_text(named)
        );
    } else if (!current.empty()) {
        text += is_guest ? fmt::format(" {} has the card now.", printer.guest_text(current))
                         : fmt::format(
                               " The tap has {} now, whose key is {}.",
                               printer.keg_text(current),
                               printable(current)
                           );
    }
    const char* command =
        is_guest ? "tapline-central quarantine resolve {} --all --guest GUEST --reason WHY"
                 : "tapline-central quarantine resolve {} --all --keg KEY --reason WHY";
    return wrapped(text, "- ") + "    " + fmt::format(fmt::runtime(command), entry.ids.front()) +
           "\n";
}

}  // namespace

nlohmann::ordered_json lost_entries_json(const std::vector<settle::LostEntry>& entries) {
    const auto utc = [](std::int64_t time_us) {
        return format_utc(UtcTime(std::chrono::milliseconds(time_us / 1'000)));
    };
    auto json = nlohmann::ordered_json::array();
    for (const settle::LostEntry& entry : entries) {
        json.push_back(
            {{"kind", entry.kind == settle::LostKind::guest ? "guest" : "keg"},
             {"key", entry.key},
             {"new_key",
              entry.named_key.empty() ? nlohmann::ordered_json()
                                      : nlohmann::ordered_json(entry.named_key)},
             {"ids", entry.ids},
             {"cards", entry.cards},
             {"taps", entry.tap_ids},
             {"from", utc(entry.from_us)},
             {"until", utc(entry.until_us)},
             {"volume_ml", entry.volume_ml},
             {"amount", settle::money_text(entry.amount_cents)}}
        );
    }
    return json;
}

std::string lost_entries_text(
    pg::Session& session,
    const QuarantinePrinter& printer,
    const std::vector<settle::LostEntry>& entries
) {
    std::string text = wrapped(
        "The database has lost these kegs and guests. Enter them in the bar's program again, with "
        "their cards and top-ups. One command then decides on all pours of each."
    );
    for (const settle::LostEntry& entry : entries) {
        text += lost_entry_text(session, printer, entry);
    }
    return text;
}

}  // namespace tapline::cli
