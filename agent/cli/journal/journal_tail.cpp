#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <thread>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/pour_json.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/journal/file/file_key.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/pour_view.hpp"
#include "agent/journal/reading.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

constexpr std::chrono::milliseconds look_again{250};
constexpr std::int64_t max_matches = 20;
constexpr int not_found = 1;

struct TailArguments {
    std::string file;
    std::string id;
    std::int64_t count = 20;
    bool follow = false;
    bool mask_cards = false;
    bool json = false;
};

void print_tail_line(
    const journal::SeenPour& pour, Seq acked, const CardNames& cards, bool as_json
) {
    if (as_json) {
        print_json(pour_json(pour, acked, cards));
    } else {
        print_safely("{}", pour_line(pour, acked, cards));
    }
}

/// New pours as they come, until the reader goes away or Ctrl-C. A pour is printed once; what
/// becomes of it later `show` tells. Gives the last one's seq when the path names another file.
Seq follow(journal::Reading& reading, Seq after, const TailArguments& arguments, CardNames& cards) {
    const auto key = journal::key_of(reading.database.file());
    journal::PourView view(reading.database);
    journal::Cursor cursor(reading.database);
    std::int64_t seen_version = -1;
    while (std::ferror(stdout) == 0) {
        const auto version = journal::data_version(reading);
        if (version == seen_version) {
            const auto now = journal::key_of(reading.database.file());
            if (now && now != key) {
                return after;
            }
            std::this_thread::sleep_for(look_again);
            continue;
        }
        seen_version = version;
        const auto acked = cursor.read().acked_through;
        for (auto fresh = view.after(after, journal::max_seen_pours); !fresh.empty();
             fresh = view.after(after, journal::max_seen_pours)) {
            for (const auto& pour : fresh) {
                print_tail_line(pour, acked, cards, arguments.json);
            }
            after = fresh.back().pour.seq;
        }
        std::fflush(stdout);
    }
    return after;
}

/// An older copy's next pours have numbers that were printed already.
void follow_all(
    journal::Reading& reading, Seq after, const TailArguments& arguments, CardNames& cards
) {
    while (std::ferror(stdout) == 0) {
        after = follow(reading, after, arguments, cards);
        print_safely(
            stderr, "{} was replaced by another file; following the new one.\n", arguments.file
        );
        reading = journal::open_for_reading(arguments.file, true);
        const auto newest = journal::PourView(reading.database).newest(1);
        after = std::min(after, newest.empty() ? 0 : newest.back().pour.seq);
    }
}

int tail(const TailArguments& arguments) {
    auto reading = journal::open_for_reading(arguments.file, arguments.follow);
    const auto acked = journal::Cursor(reading.database).read().acked_through;
    const auto pours = journal::PourView(reading.database).newest(arguments.count);
    CardNames cards(arguments.mask_cards);
    if (arguments.json && !arguments.follow) {
        json list = json::array();
        for (const auto& pour : pours) {
            list.push_back(pour_json(pour, acked, cards));
        }
        print_json({{"pours", list}, {"acked_through", acked}});
        return 0;
    }
    if (!arguments.json) {
        print_safely(
            "{}",
            pours.empty() && arguments.count > 0 && !arguments.follow ? "No pour yet.\n"
                                                                      : pour_heading()
        );
    }
    for (const auto& pour : pours) {
        print_tail_line(pour, acked, cards, arguments.json);
    }
    if (arguments.follow) {
        follow_all(reading, pours.empty() ? 0 : pours.back().pour.seq, arguments, cards);
    }
    return 0;
}

/// What the journal tells of a pour beyond its own columns.
json facts_of(const journal::SeenPour& seen, journal::JournalReader& journal) {
    const auto identity = journal.identity();
    const auto& pour = seen.pour;
    const auto hash = journal.hash_at(pour.seq);
    json facts{
        {"row_hash", hash ? json(to_hex(*hash)) : json(nullptr)},
        {"journal_id", identity.journal_id},
        {"epoch", identity.epoch},
        {"there_at_adoption", pour.seq <= identity.adopted_through},
        {"acked", pour.seq <= identity.acked_through},
        {"prunable", pour.seq <= identity.prunable_through}};
    const auto batch = journal.next_batch(pour.seq - 1, hash.value_or(RowHash{}), {1});
    if (batch && batch->last_seq == pour.seq) {
        facts["revision"] = batch->revision;
        auto boots = batch->boots;
        std::erase_if(boots, [&](const auto& boot) { return boot.first_seq > pour.seq; });
        facts["boot"] = boots.empty() ? json(nullptr) : json(boots.back().boot_id);
        facts["clock_synchronized"] =
            boots.empty() ? json(nullptr) : json(boots.back().synchronized);
        facts["goes_cut"] = batch->truncated;
    }
    const auto verdict = check_pour(pour);
    if (!verdict) {
        const auto& [code, detail] = verdict.error();
        facts["verdict"] = {{"code", code}, {"detail", printable(detail)}};
    } else {
        facts["verdict"] = nullptr;
    }
    return facts;
}

std::string fate_of(const journal::SeenPour& seen, const json& facts) {
    if (!facts.at("acked").get<bool>()) {
        return seen.status == "new" ? "central doesn't have it yet; the agent hasn't picked it up"
                                    : "central doesn't have it yet; it is queued for sending";
    }
    if (seen.status == "quarantined") {
        return "central has it in quarantine; run `tapline-central quarantine list` on central to "
               "see why";
    }
    return "central has it";
}

void print_pour(const journal::SeenPour& seen, const json& facts, const CardNames& cards) {
    const auto line = [](std::string_view name, const std::string& value) {
        if (!value.empty()) {
            print_safely("{}", TextTable({{"", 22}, {}}, 2).row(name, value));
        }
    };
    print_safely("pour {}\n", seen.pour.seq);
    for (const auto& column : seen.pour.columns) {
        const bool card = column.name == "card_uid" || column.name == "data";
        const auto value = card ? cards.shown(column.value) : column.value;
        line(column.name, cell_text(&value));
    }
    line(
        "status", fmt::format("{}, {}", printable(seen.status), counted(seen.attempts, "attempt"))
    );
    line("row hash", facts.at("row_hash").is_null() ? "unknown" : facts.at("row_hash"));
    line("revision", facts.value("revision", ""));
    line(
        "adoption",
        facts.at("there_at_adoption") ? "the pour was in the journal before adoption" : ""
    );
    if (!facts.at("verdict").is_null()) {
        const auto& verdict = facts.at("verdict");
        line(
            "quarantine reason",
            fmt::format(
                "{}: {}",
                verdict.at("code").get<std::string>(),
                verdict.at("detail").get<std::string>()
            )
        );
    }
    line("delivery", fate_of(seen, facts));
}

int show(const TailArguments& arguments) {
    const auto pours = [&] {
        auto reading = journal::open_for_reading(arguments.file);
        return journal::PourView(reading.database).named(arguments.id, max_matches);
    }();
    const auto journal = journal::JournalReader::look(arguments.file);
    const auto acked = journal->identity().acked_through;
    const CardNames cards(arguments.mask_cards);
    json list = json::array();
    for (const auto& pour : pours) {
        const auto facts = facts_of(pour, *journal);
        if (arguments.json) {
            auto one = pour_json(pour, acked, cards);
            one.update(facts);
            list.push_back(std::move(one));
        } else {
            print_pour(pour, facts, cards);
        }
    }
    if (arguments.json) {
        print_json({{"pours", list}});
    } else if (pours.empty()) {
        print_safely(
            "No pour has {} as its seq, client_tx_id or short_id.\n", printable(arguments.id)
        );
    }
    return pours.empty() ? not_found : 0;
}

}  // namespace

void add_journal_tail(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<TailArguments>();
    auto* verb = journal_verbs.add_subcommand("tail", "List the newest pours and their status");
    add_optional_journal(*verb, arguments->file);
    verb->add_option("-n", arguments->count, "Number of pours (default 20)")
        ->in_range(std::int64_t{0}, journal::max_seen_pours);
    verb->add_flag("-f,--follow", arguments->follow, "Keep printing new pours until Ctrl-C");
    verb->add_flag("--mask-cards", arguments->mask_cards, "Replace card numbers with pseudonyms");
    verb->add_flag("--json", arguments->json, "Print one JSON object; with --follow, one per pour");
    verb->footer(
        {.examples =
             {"tapline-agent journal tail",
              "tapline-agent journal tail local_journal.db -n 5 --follow"},
         .notes = "Only reads; works while the agent runs."}
    );
    verb->callback([arguments, &exit_code] {
        exit_code = run_verb(arguments->json, [&] {
            arguments->file = journal_to_read(arguments->file);
            return tail(*arguments);
        });
    });

    const auto shown = std::make_shared<TailArguments>();
    verb = journal_verbs.add_subcommand("show", "Show all details of one pour");
    add_journal_file(*verb, shown->file);
    verb->add_option("id", shown->id, "The pour's seq, client_tx_id or short_id")->required();
    verb->add_flag("--mask-cards", shown->mask_cards, "Replace card numbers with pseudonyms");
    verb->add_flag("--json", shown->json, "Print one JSON object");
    verb->footer(
        {.examples = {"tapline-agent journal show local_journal.db 41"},
         .notes = "If several pours share a short_id, up to 20 are shown. Exit code 1 means that "
                  "no pour matches."}
    );
    verb->callback(verb_callback(shown, exit_code, show));
}

}  // namespace tapline::cli
