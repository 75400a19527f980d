// controllers forks, forks grant, move: journals that two devices show, and whose a journal is.
#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "central/cli/support/confirm.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/fleet/forks.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/json_mapping.hpp"

namespace tapline::fleet {

TAPLINE_TO_JSON(ListedEpoch, epoch, start_seq, cursor, closed, granted_by, granted_at, reason)

}  // namespace tapline::fleet

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

struct ForkFlags : Confirmation {
    bool all = false;
    std::string journal;
    std::vector<std::int64_t> sides;
    std::string to;
    std::string reason;
};

/// Enough of a fingerprint to tell two devices apart by eye.
std::string shortened(const std::string& text) {
    constexpr std::size_t shown = 12;
    return text.empty() ? "unknown" : text.substr(0, shown);
}

std::string what_now(const fleet::ListedFork& fork) {
    if (fork.state == "two_alive") {
        return fmt::format(
            "two devices report it at once; both keep their pours. Switch one off, or run: "
            "tapline-central devices forks grant {} --side N --reason WHY (give --side twice "
            "to let both continue). If both came from an SD card image that held identity.pem, "
            "give one its own name with `sudo tapline-agent enroll URL --again`",
            fork.journal_id
        );
    }
    if (fork.state == "shown_elsewhere") {
        return fmt::format(
            "another controller has the SD card. If that is intended, run: tapline-central "
            "devices move {} --device NAME --reason WHY",
            fork.journal_id
        );
    }
    if (fork.state == "refused") {
        return fmt::format(
            "a device that wasn't chosen is still connecting; its pours stay in its journal. To "
            "admit that device too, run: tapline-central devices forks grant {} --side N "
            "--reason WHY",
            fork.journal_id
        );
    }
    return "the fork was repaired automatically";
}

Json side_json(const fleet::ListedSide& side) {
    return {
        {"side", side.id},
        {"controller", side.controller},
        {"fingerprint", side.fingerprint},
        {"boot_id", side.boot_id},
        {"epoch", side.epoch},
        {"acked", side.acked},
        {"max_seq", side.max_seq},
        {"depth", side.depth},
        {"since", side.since},
        {"last_seen", side.last_seen},
        {"alive", side.alive},
        {"verdict", side.verdict},
        {"verdict_by", side.verdict_by},
        {"verdict_reason", side.verdict_reason}};
}

std::string side_text(const fleet::ListedSide& side) {
    return fmt::format(
        "  side {}: {} hardware {} boot {} epoch {}; pours {}, {} of them not settled; seen {} to "
        "{}{}{}\n",
        side.id,
        side.controller,
        shortened(side.fingerprint),
        shortened(side.boot_id),
        side.epoch,
        side.max_seq,
        side.depth,
        side.since,
        side.last_seen,
        side.alive ? ", alive" : "",
        side.verdict.empty() ? "" : fmt::format("; {} by {}", side.verdict, side.verdict_by)
    );
}

std::string epoch_text(const fleet::ListedEpoch& epoch) {
    return fmt::format(
        "  epoch {}: pours {} to {} settled{}{}\n",
        epoch.epoch,
        epoch.start_seq + 1,
        epoch.cursor,
        epoch.granted_by.empty()
            ? ""
            : fmt::format(
                  "; granted {} by {} ({})", epoch.granted_at, epoch.granted_by, epoch.reason
              ),
        epoch.closed ? "; closed" : ""
    );
}

void print_forks(Context& context, const ForkFlags& flags) {
    pg::Session session(context.connect_options());
    Json json = Json::array();
    std::string text;
    for (const auto& fork : fleet::list_forks(session, flags.all)) {
        Json sides = Json::array();
        text +=
            fmt::format("journal {} of {}: {}\n", fork.journal_id, fork.controller, what_now(fork));
        for (const auto& side : fork.sides) {
            sides.push_back(side_json(side));
            text += side_text(side);
        }
        for (const auto& epoch : fork.epochs) {
            text += epoch_text(epoch);
        }
        context.exit_code = fork.state == "repaired" ? context.exit_code : 1;
        json.push_back(
            {{"journal", fork.journal_id},
             {"controller", fork.controller},
             {"state", fork.state},
             {"since", fork.since},
             {"sides", std::move(sides)},
             {"epochs", fork.epochs}}
        );
    }
    print(
        context, {{"forks", json}}, text.empty() ? "no journal is reported by two devices\n" : text
    );
}

void grant_epoch(const Context& context, const ForkFlags& flags) {
    pg::Session session(context.connect_options());
    const auto journal = fleet::find_journal_id(session, flags.journal);
    const auto effect = [&] {
        fleet::check_fork(session, journal, flags.sides);
        std::string text;
        for (const auto& fork : fleet::list_forks(session, false)) {
            for (const auto& side : fork.sides) {
                const char* fate = std::ranges::contains(flags.sides, side.id)
                                       ? "would be charged:\n"
                                       : "would be refused:\n";
                text += fork.journal_id == journal ? fate + side_text(side) : "";
            }
        }
        return text;
    };
    if (!flags.allows(context, effect)) {
        return;
    }
    const auto decided =
        fleet::decide_fork(session, journal, flags.sides, flags.reason, revision::who());
    print(
        context,
        {{"journal", journal},
         {"chosen", decided.chosen},
         {"refused", decided.refused},
         {"closed_epochs", decided.closed_epochs}},
        fmt::format(
            "journal {}: {} chosen, {} refused. Each chosen side continues in its own epoch within "
            "a minute\n",
            journal,
            decided.chosen,
            decided.refused
        )
    );
}

void move(const Context& context, const ForkFlags& flags) {
    pg::Session session(context.connect_options());
    const auto journal = fleet::find_journal_id(session, flags.journal);
    const auto from =
        fleet::move_journal(session, journal, flags.to, flags.reason, revision::who());
    print(
        context,
        {{"journal", journal}, {"from", from}, {"to", flags.to}},
        fmt::format(
            "journal {} belongs to {} now; {} can't send it any more\n", journal, flags.to, from
        )
    );
}

void add_journal(Command& verb, ForkFlags& flags) {
    verb.add_option("journal", flags.journal, "the journal's id, or a prefix of it")->required();
}

}  // namespace

void add_forks_verbs(Command& family, Context& context) {
    const auto flags = std::make_shared<ForkFlags>();
    Command* forks = add_verb(family, context, "forks", "list journals that two devices report");
    forks->allow_subcommand();
    forks->add_flag("--all", flags->all, "include forks that were repaired automatically");
    forks->footer(
        {.examples =
             {"tapline-central devices forks",
              "tapline-central devices forks grant 6f0c --side 3 --reason 'side 4 is a copy'"},
         .notes = "Exit code 1 means that a fork needs an operator's decision."}
    );
    forks->callback([&context, flags, forks] {
        if (!forks->got_subcommand()) {
            print_forks(context, *flags);
        }
    });
    Command* verb = add_verb(
        *forks,
        context,
        "grant",
        "choose which devices (sides of the fork) may continue to send the journal"
    );
    add_journal(*verb, *flags);
    verb->add_option("--side", flags->sides, "a side's number from `devices forks`; repeatable")
        ->required()
        ->type_name("N");
    flags->add_to(*verb, add_reason_option(*verb, flags->reason));
    verb->footer(
        {.notes = "Each side that you choose continues in its own epoch (a separate part of the "
                  "journal's history). The other sides are refused; they keep their pours, and a "
                  "later grant can admit them."}
    );
    verb->callback([&context, flags] { grant_epoch(context, *flags); });

    const auto moved = std::make_shared<ForkFlags>();
    verb = add_verb(
        family, context, "move", "assign a journal to another device; `devices bar` moves a device"
    );
    add_journal(*verb, *moved);
    verb->add_option("bar", moved->to)->hidden()->check([](const std::string&) {
        return "to move a device to a bar, run `tapline-central devices bar BAR DEVICE`";
    });
    verb->add_option("--device", moved->to, "the device that has the journal's SD card now")
        ->required()
        ->type_name("NAME");
    add_reason_option(*verb, moved->reason);
    verb->footer(
        {.examples = {"tapline-central devices move cb2b33fe --device bar-4 --reason 'new Pi'"}}
    );
    verb->callback([&context, moved] { move(context, *moved); });
}

}  // namespace tapline::cli
