// accepted: the differences that maintainers let stand, and taking that back.
#include "central/schema/catalog/accepted.hpp"

#include <memory>

#include <fmt/format.h>

#include "central/cli/support/revision_options.hpp"
#include "central/db/access/maintainers.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"

namespace tapline::catalog {
TAPLINE_TO_JSON(Kept, object, reason, who, accepted_at)
}

namespace tapline::cli {

namespace {

struct WithdrawOptions {
    std::string object;
    std::string reason;
};

void show_accepted(const Context& context) {
    pg::Session session(context.connect_options());
    access::require_maintainer(session, "see the accepted differences of");
    const std::vector<catalog::Kept> list = catalog::list_accepted(session);
    std::string text;
    for (const catalog::Kept& one : list) {
        text += fmt::format(
            "{}  since {}, by {}: {}\n", one.object, one.accepted_at, one.who, one.reason
        );
    }
    print(context, {{"accepted", list}}, text.empty() ? "nothing is accepted\n" : text);
}

void withdraw(const Context& context, const WithdrawOptions& options) {
    pg::Session session(context.connect_options());
    access::require_maintainer(session, "withdraw accepted differences of");
    const std::string reason = printable(options.reason, 1'000);
    const std::size_t count =
        catalog::withdraw_accepted(session, options.object, revision::who(), reason);
    if (count == 0) {
        throw Error(
            ErrorKind::usage,
            "not_accepted",
            fmt::format("no difference of '{}' is accepted", printable(options.object, 100)),
            "`tapline-central accepted` lists them"
        );
    }
    print(
        context,
        {{"withdrawn", options.object}, {"differences", count}},
        fmt::format("{} is no longer accepted: `check` reports it\n", options.object)
    );
}

}  // namespace

void add_accepted_verb(Command& app, Context& context) {
    Command* family =
        add_verb(app, context, "accepted", "list or withdraw accepted schema differences");
    family->allow_subcommand();
    family->footer(
        {.examples =
             {"tapline-central accepted",
              "tapline-central accepted withdraw 'table notes' --reason 'the report is gone'"}}
    );
    family->callback([&context, family] {
        if (!family->got_subcommand()) {
            show_accepted(context);
        }
    });

    Command* list =
        add_verb(*family, context, "list", "list them, with who accepted each, when and why");
    list->callback([&context] { show_accepted(context); });

    const auto options = std::make_shared<WithdrawOptions>();
    Command* verb = add_verb(
        *family,
        context,
        "withdraw",
        "stop accepting an object's differences, so that `check` reports them again"
    );
    verb->add_option("object", options->object, "the object's name, as shown in the list")
        ->required();
    add_reason_option(*verb, options->reason);
    verb->callback([&context, options] { withdraw(context, *options); });
}

}  // namespace tapline::cli
