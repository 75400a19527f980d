// change sync: shares the change records now, and resolves a conflict between two versions.
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct SyncOptions {
    ChangeOptions common;
    std::string keep;
};

void sync_changes(Context& context, const SyncOptions& options) {
    const change::Keep keep = options.keep.empty()      ? change::Keep::both
                              : options.keep == "local" ? change::Keep::local
                                                        : change::Keep::shared;
    const auto lock = options.common.lock(context, "sync", keep);
    const change::SyncResult& result = lock.synced();
    if (result.failure) {
        throw Error(*result.failure);
    }
    std::string text = fmt::format(
        "fetched {} and sent {}\n", counted(result.fetched_lines, "event"), result.sent_lines
    );
    if (!result.damaged.empty()) {
        text += fmt::format(
            "damaged here, and left alone: {}. `audit verify` shows the damage; `--keep shared` "
            "repairs a record that was shared before\n",
            joined(result.damaged)
        );
        context.exit_code = 1;
    }
    print(
        context,
        {{"origin", result.origin},
         {"fetched", result.fetched_lines},
         {"sent", result.sent_lines},
         {"damaged", result.damaged},
         {"replaced", result.replaced},
         {"other_origins", result.other_origins}},
        text
    );
}

}  // namespace

void add_change_sync(Command& family, Context& context) {
    const auto options = std::make_shared<SyncOptions>();
    Command* verb = add_verb(
        family, context, "sync", "exchange change records with the other centrals, via PostgreSQL"
    );
    options->common.add_to(*verb, false);
    verb->add_option("--keep", options->keep, "which version wins where a record differs")
        ->one_of({"shared", "local"});
    verb->footer(
        {.notes = "Every `change` command syncs by itself. This one fails if that isn't possible."}
    );
    verb->callback([&context, options] { sync_changes(context, *options); });
}

}  // namespace tapline::cli
