// change transfer: tells the change records that their database has moved.
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/ops/change/transfer.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct TransferOptions {
    ChangeOptions common;
    std::string reason;
};

void transfer_changes(const Context& context, const TransferOptions& options) {
    const std::string directory = options.common.changes(context);
    const auto lock = options.common.lock(context, "transfer");
    pg::Session session(context.connect_options());
    const change::DatabaseIdentity here = change::identify(session);
    Json json{{"database", here.name}, {"cluster", here.cluster}, {"changes", Json::array()}};
    auto transfer = change::plan_transfer(session, directory, options.common.id);
    if (!transfer) {
        return print(
            context,
            json,
            "there is nothing to transfer. If the database had another name, add the id of a "
            "change "
            "that `change list` shows under that name\n"
        );
    }
    transfer->reason = options.reason;
    require_word(
        here.name,
        options.common.confirm,
        fmt::format(
            "{} on server {} takes over the changes of {} on server {}, which must be out of use. "
            "Don't confirm this for a test copy.",
            here.name,
            here.cluster,
            transfer->from.name,
            transfer->from.cluster
        )
    );
    const auto ids = change::transfer_identity(
        directory, *transfer, change::change_author(context.settings().change)
    );
    json["changes"] = ids;
    print(
        context,
        json,
        fmt::format(
            "transferred {} to {} on server {}\nnext: tapline-central backup take\n",
            first_few(ids, 10),
            here.name,
            here.cluster
        )
    );
}

}  // namespace

void add_change_transfer(Command& family, Context& context) {
    const auto options = std::make_shared<TransferOptions>();
    Command* verb = add_verb(
        family,
        context,
        "transfer",
        "after pg_upgrade, a move or a rename: record that this database replaces the old one"
    );
    verb->add_option(
        "change", options->common.id, "any change of the old database, if that had another name"
    );
    options->common.add_to(*verb, false);
    verb->add_option("--reason", options->reason, "why the database has moved, for the record")
        ->type_name("WHY");
    add_confirm_option(*verb, options->common.confirm);
    verb->footer(
        {.examples = {"tapline-central change transfer --reason 'upgraded to PostgreSQL 18'"}}
    );
    verb->callback([&context, options] { transfer_changes(context, *options); });
}

}  // namespace tapline::cli
