#include "central/cli/ingest/gap_losses.hpp"

#include <algorithm>
#include <iostream>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/gap_output.hpp"
#include "central/ingest/decisions/repeat.hpp"
#include "central/ingest/settle/recovery/damaged_database.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

/// Only the damaged database has the names of new guests and kegs, but it may have lost them.
std::string lost_change_text(
    const pours::Store& damaged, const pours::Store& live, const settle::EnteredChange& change
) {
    const std::string time = gap_time_text(live.session(), change.entered_us) + "  ";
    try {
        return time + entered_change_text(damaged, change);
    } catch (const Error&) {
        return time + entered_change_text(live, change);
    }
}

auto identity_of(const settle::EnteredChange& change) {
    return std::tie(change.entered_us, change.subject, change.key, change.value);
}

std::vector<std::string> describe_lost_changes(
    const Context& context, const pours::Store& store, const settle::Gap& gap
) {
    std::vector<std::string> lines;
    const auto kept = settle::read_lost_changes(store.session(), gap);
    for (const std::string& name : settle::list_damaged_databases(store.session())) {
        pg::ConnectOptions options = context.connect_options();
        options.url = pg::with_database(options.url, name);
        options.admit = nullptr;
        try {
            pg::Session session(options);
            const pours::Store damaged(session, store.rules());
            auto changes = settle::read_lost_changes(session, gap);
            std::erase_if(changes, [&kept](const settle::EnteredChange& change) {
                return std::ranges::contains(kept, identity_of(change), identity_of);
            });
            if (!lines.empty() && !changes.empty()) {
                lines.push_back(fmt::format(
                    "In the older {}; those above may be the same ones, entered again:", name
                ));
            }
            for (const settle::EnteredChange& change : changes) {
                lines.push_back(lost_change_text(damaged, store, change));
            }
        } catch (const Error& error) {
            std::cerr << fmt::format("note: {} can't be read: {}\n", printable(name), error.what());
        }
    }
    return lines;
}

}  // namespace

nlohmann::ordered_json losses_json(const Context& context, const pours::Store& store) {
    pg::Session& session = store.session();
    std::vector<std::string> changes;
    std::vector<std::string> pruned;
    for (const settle::Gap& gap : settle::list_gaps(session, settle::GapFilter::unseen)) {
        if (store.rules().charges()) {
            changes = describe_lost_changes(context, store, gap);
        }
        for (const auto& [device, first, last] : settle::list_pruned_pours(session, gap)) {
            pruned.push_back(fmt::format("pours {} to {} of {}", first, last, printable(device)));
        }
    }
    return {
        {"lost_changes", changes},
        {"pruned_pours", pruned},
        {"lost_decisions", decisions::describe_lost_decisions(session)}};
}

std::string losses_text(const nlohmann::ordered_json& json) {
    std::string text;
    for (const auto& [member, heading] :
         {std::pair{"lost_changes", "The replaced database has these entries, which are lost:"},
          {"pruned_pours", "Taps had deleted these, so only a later backup has them:"},
          {"lost_decisions", "These decisions are kept, and not repeated yet:"}}) {
        const auto lines = json.value(member, std::vector<std::string>());
        text += lines.empty() ? "" : fmt::format("\n{}\n", heading);
        for (const std::string& line : lines) {
            text += fmt::format("  {}\n", printable(line, 500));
        }
    }
    return text;
}

}  // namespace tapline::cli
