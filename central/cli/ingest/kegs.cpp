// The command `kegs`.
#include "central/ingest/pours/kegs.hpp"

#include <algorithm>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/web/data/exports.hpp"
#include "central/web/data/read.hpp"
#include "common/log.hpp"
#include "common/natural_order.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

constexpr std::int64_t max_removed_kegs = 50;

std::string keg_state_text(const page::Keg& keg) {
    if (keg.left_ml <= 0) {
        return "empty";
    }
    return keg.estimate_s ? "empty in about " + span_text(*keg.estimate_s) : "";
}

void print_kegs(const Context& context, pg::Session& session, bool lists_removed) {
    page::DashboardData data = page::read_kegs_on_tap(session);
    std::ranges::sort(data.kegs, natural_less, &page::Keg::tap_id);
    TextTable table(
        {{"TAP", 4},
         {"BEER", 24},
         {"LEFT", 10, TextTable::right},
         {"SIZE", 10, TextTable::right, 2},
         {""}}
    );
    nlohmann::ordered_json json{{"kegs", nlohmann::ordered_json::array()}};
    for (const page::Keg& keg : data.kegs) {
        const std::string size = keg.size_ml > 0 ? bulk_text(keg.size_ml) : "-";
        table.add(
            printable(keg.tap),
            printable(keg.beer),
            bulk_text(keg.left_ml),
            size,
            keg_state_text(keg)
        );
        json["kegs"].push_back(page::keg_json(keg));
    }
    const pours::Store store(session);
    for (const auto& keg :
         pours::list_removed_kegs(session, store.rules(), lists_removed ? max_removed_kegs : 0)) {
        const std::string removed = format_utc(UtcTime(std::chrono::seconds(keg.removed_s)));
        table.add(
            keg.tap_id,
            printable(keg.beer),
            bulk_text(keg.left_ml),
            bulk_text(keg.size_ml),
            "taken off " + removed
        );
        json["removed"].push_back(
            {{"tap", std::to_string(keg.tap_id)},
             {"beer", keg.beer},
             {"size_ml", keg.size_ml},
             {"left_ml", keg.left_ml},
             {"removed_at", removed}}
        );
    }
    const std::string none = pours::keeps_kegs(store.rules())
                                 ? "No tap has a keg. Put one on with:\n  tapline-central kegs tap "
                                   "1 --beer NAME --volume 19l\n"
                                 : "No tap has a keg that the settling rules show.\n";
    print(
        context,
        json,
        data.kegs.empty() && !json.contains("removed") ? none : table.text(terminal_columns())
    );
}

void add_keg_change(
    Command& family,
    Context& context,
    const char* name,
    const char* summary,
    pours::KegAction action
) {
    const auto request = std::make_shared<pours::KegRequest>(pours::KegRequest{action});
    Command& command = *add_verb(family, context, name, summary);
    command.add_option("tap", request->tap_id, "the tap's number")
        ->required()
        ->in_range(0, INT32_MAX);
    if (action != pours::KegAction::remove) {
        command.add_option("--beer", request->beer, "the beer's name (default: as before)")
            ->type_name("NAME");
        command
            .add_option(
                "--volume", request->size, "the keg's size, such as 19l (default: as before)"
            )
            ->type_name("VOLUME");
        command.add_option("--left", request->left, "what is in it now")->type_name("VOLUME");
    }
    command.callback([&context, request] {
        request->units = context.settings().page.units;
        pg::Session session = connect_in_zone(context, "");
        const pours::Store store(session);
        pg::Transaction transaction(session);
        pours::change_keg(session, store.rules(), *request);
        transaction.commit();
        print_kegs(context, session, false);
    });
}

}  // namespace

void add_kegs_commands(Command& app, Context& context) {
    const auto all = std::make_shared<bool>(false);
    Command& family = *add_verb(
        app,
        context,
        "kegs",
        "show what is on each tap and how much is left, and change it",
        {.examples =
             {"tapline-central kegs",
              "tapline-central kegs tap 1 --beer Pilsner --volume 19l",
              "tapline-central kegs correct 1 --left 7.5l",
              "tapline-central kegs remove 1"},
         .notes = "A bar with a backend changes its kegs there (docs/reference/kegs.md)."}
    );
    family.add_flag("--all", *all, "also the last 50 kegs that were taken off");
    family.allow_subcommand();
    using pours::KegAction;
    add_keg_change(
        family, context, "tap", "put a keg on a tap, in place of any other", KegAction::tap
    );
    add_keg_change(
        family, context, "correct", "correct a keg's beer, size or level", KegAction::correct
    );
    add_keg_change(family, context, "remove", "take a keg off its tap", KegAction::remove);
    family.callback([&context, &family, all] {
        if (!family.got_subcommand()) {
            pg::Session session = connect_in_zone(context, "");
            print_kegs(context, session, *all);
        }
    });
}

}  // namespace tapline::cli
