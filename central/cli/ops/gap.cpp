// The commands `gap` and `gap close`.
#include <algorithm>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/gap_answers.hpp"
#include "central/cli/ingest/gap_losses.hpp"
#include "central/cli/ingest/gap_output.hpp"
#include "central/cli/ops/backup_offsite.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/decisions/repeat.hpp"
#include "central/ingest/settle/quarantine/lost_entries.hpp"
#include "central/ingest/settle/recovery/gap_close.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/health/history_watch.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

constexpr int max_answer_tries = 5;

struct GapCloseOptions : Confirmation {
    std::vector<std::string> answers;
    std::string rest;
    std::vector<std::string> unknown;
    bool confirms_history = false;
};

std::string next_gap_step(const settle::GapReview& review) {
    if (!review.can_be_closed()) {
        return review.waiting.empty()
                   ? ""
                   : "\n`tapline-central gap close` charges those that are known by now. The "
                     "others need a decision each:\n  tapline-central quarantine list\n";
    }
    const char* first =
        !review.gap ? "Confirm what hasn't changed:"
        : review.subjects.empty()
            ? "Repeat what you changed about devices, bars and accounts in that period. Then run:"
            : "Enter that period's handovers, kegs and prices again, in their order. Then run:";
    return fmt::format(
        "\n{}\n  tapline-central gap close{}\n", first, review.gap ? "" : " --history"
    );
}

void show_gap(const Context& context) {
    pg::Session session = connect_in_zone(context, "");
    health::watch_histories(session);
    const pours::Store store(session);
    const auto review = settle::review_gap(session, store.rules());
    auto json = review_json(store, review);
    json.update(losses_json(context, store));
    print(context, json, review_text(review, json) + losses_text(json) + next_gap_step(review));
    std::cerr << settle::describe_unheard_devices(session);
}

/// Asks until `use` accepts what is typed.
void ask_about_gap(
    const std::string& question, const std::function<void(const std::string&)>& use
) {
    std::string line;
    for (int tries = 0; tries < max_answer_tries && std::cout << question << ' ' << std::flush &&
                        std::getline(std::cin, line);
         ++tries) {
        try {
            use(line);
            return;
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::usage) {
                throw;
            }
            std::cout << error.what() << '\n';
        }
    }
    throw Error(
        ErrorKind::refused,
        "not_confirmed",
        "there was no answer, so nothing was done",
        "repeat the command"
    );
}

/// Adds the answers that `times` lacks.
std::vector<std::optional<settle::Interval>> collect_times(
    const Context& context,
    const pours::Store& store,
    const settle::GapReview& review,
    const GapCloseOptions& options,
    std::vector<std::optional<settle::Interval>> times
) {
    std::map<std::string, std::string> given;
    for (const std::string& answer : times.empty() ? options.answers : std::vector<std::string>()) {
        const auto equals = std::min(answer.find('='), answer.size());
        given[answer.substr(0, equals)] = answer.substr(std::min(equals + 1, answer.size()));
    }
    while (times.size() < review.changes.size()) {
        const settle::EnteredChange& change = review.changes[times.size()];
        const std::string number = std::to_string(times.size() + 1);
        const auto take = [&](const std::string& text) {
            times.push_back(
                parse_gap_answer(store.session(), text, {review.period.from_us, change.entered_us})
            );
        };
        if (auto answer = given.extract(number); answer || !options.rest.empty()) {
            take(answer ? answer.mapped() : options.rest);
        } else if (options.asks(context)) {
            ask_about_gap(
                fmt::format("{}. {}. When?", number, entered_change_text(store, change)), take
            );
        } else {
            throw Error(
                ErrorKind::usage,
                "answer_missing",
                fmt::format(
                    "change {} has no answer: {}", number, entered_change_text(store, change)
                ),
                fmt::format(
                    "add --answer {}=WHEN, with {}; `tapline-central gap` lists all changes",
                    number,
                    gap_answer_forms
                )
            );
        }
    }
    if (!given.empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_answer",
            fmt::format("there is no change '{}'", printable(given.begin()->first, 40)),
            "write --answer NUMBER=WHEN, with a number that `tapline-central gap` lists"
        );
    }
    return times;
}

/// A question may remind somebody of a change, so those entered meanwhile are added to `review`.
settle::GapAnswers collect_answers(
    const Context& context,
    const pours::Store& store,
    settle::GapReview& review,
    const GapCloseOptions& options
) {
    const bool asks = options.asks(context);
    if (asks) {
        std::cout << review_text(review, review_json(store, review))
                  << losses_text(losses_json(context, store)) << '\n'
                  << (review.changes.empty()
                          ? ""
                          : wrapped(fmt::format(
                                "Say when each change really happened: {}.", gap_answer_forms
                            )));
    }
    settle::GapAnswers answers{
        collect_times(context, store, review, options, {}), {}, operator_name()};
    for (const settle::LostEntry& lost : settle::list_lost_entries(store.session())) {
        answers.lost_keys.insert(lost.key);
    }
    const auto add_unknown = [&](const std::string& list) {
        for (const std::string& word : split_at(list, ',')) {
            if (!trimmed(word).empty()) {
                std::ranges::copy(
                    parse_unknown_part(store, std::string(trimmed(word))),
                    std::back_inserter(answers.unknown)
                );
            }
        }
    };
    std::ranges::for_each(options.unknown, add_unknown);
    if (asks && options.unknown.empty() && !review.subjects.empty()) {
        ask_about_gap(
            "What else may have changed? List it (card:UID, tap:N, cards, kegs, prices), or press "
            "Enter:",
            add_unknown
        );
        review = settle::review_gap(store.session(), store.rules());
        answers.times = collect_times(context, store, review, options, answers.times);
    }
    return answers;
}

std::string closing_text(
    pg::Session& session,
    const settle::GapReview& review,
    const settle::GapAnswers& answers,
    const std::vector<settle::Lapse>& contradicted
) {
    if (review.subjects.empty()) {
        return "This confirms that you have repeated what the database lost.\n";
    }
    std::string text;
    for (const settle::Lapse& lapse : answers.unknown) {
        text += fmt::format("Stays unknown: {}.\n", lapse_text(lapse));
    }
    for (const settle::Lapse& lapse : contradicted) {
        text += wrapped(fmt::format(
            "Stays unknown: {}, because a resent pour was charged otherwise. A change may be "
            "missing, or an answer wrong.",
            lapse_text(lapse)
        ));
    }
    return text + wrapped(fmt::format(
                      "This confirms that today's {0} are right, and that no other {0} have "
                      "changed since {1}.",
                      joined(review.subjects),
                      gap_time_text(session, review.period.from_us)
                  ));
}

/// Each pour has a transaction of its own, so a killed run leaves the rest to the next one.
void charge_known_pours(const Context& context, pg::Session& session) {
    const settle::OperatorWord word{
        operator_name(),
        "gap close",
        context.settings().price_from_journal,
        context.settings().guess_uncertain};
    for (const settle::WaitingPour& pour : settle::read_waiting_pours(session)) {
        try {
            settle::retry_quarantined(session, pour.id, word);
        } catch (const Error& error) {
            if (error.code() != "decided" && error.code() != "dismissed") {
                throw;
            }
        }
    }
}

/// Repeats the lost decisions, and takes a backup if the bar has none since its last gap.
void finish_recovery(Context& context, pg::Session& session) {
    constexpr std::string_view needs_backup_sql = R"sql(
SELECT (SELECT coalesce(max(begun_at), '-infinity') FROM tapline.backup WHERE verified_at IS NOT NULL)
    < (SELECT max(seen_at) FROM tapline.gap WHERE cause IN ('restore', 'device')) IS TRUE
)sql";
    const std::filesystem::path backups = context.settings().backup.directory;
    std::error_code unreadable;
    const bool has_backups = std::filesystem::exists(backups, unreadable);
    decisions::repeat_lost_decisions(session, decisions::Retry::now);
    std::cerr << losses_text({{"lost_decisions", decisions::describe_lost_decisions(session)}});
    if (has_backups && session.boolean(needs_backup_sql) && !take_closing_backup(context)) {
        context.exit_code = 1;
    }
}

void close_lapse(Context& context, const GapCloseOptions& options) {
    pg::Session session = connect_in_zone(context, "");
    health::watch_histories(session);
    const pours::Store store(session);
    auto review = settle::review_gap(
        session,
        store.rules(),
        !std::ranges::contains(options.unknown, "all") || !options.answers.empty()
    );
    std::string text = "No gap is open.\n";
    // Repeating the command for a gap must not confirm another lapse.
    const bool closes = review.gap || (options.confirms_history && review.can_be_closed());
    if (review.gap) {
        // Closing would charge the waiting pours by a revision that was undone.
        deploy::refuse_lost_undo(session, context.settings().change.directory);
    }
    if (closes) {
        const auto answers = collect_answers(context, store, review, options);
        const auto close = [&] {
            return closing_text(
                session, review, answers, settle::close_gap(session, store.rules(), review, answers)
            );
        };
        const auto preview = [&] {
            const pg::Transaction rolled_back(session);
            return close();
        };
        if (!options.yes && !options.dry_run && !options.asks(context)) {
            std::cerr << preview();
            throw Error(
                ErrorKind::refused,
                "not_confirmed",
                "it was not confirmed, so nothing was done",
                "add --yes if that is true, or name what may have changed with --unknown"
            );
        }
        if (!options.allows(context, preview)) {
            return;
        }
        pg::Transaction transaction(session);
        text = close();
        text = (options.asks(context) ? "" : text) +
               (review.gap ? "The gap is closed.\n" : "The lapse is closed.\n");
        transaction.commit();
    } else if (options.dry_run) {
        print(context, {{"dry_run", true}, {"effect", text}}, text);
        return;
    }
    const std::int64_t waited = std::ssize(settle::read_waiting_pours(session));
    charge_known_pours(context, session);
    const std::int64_t waiting = std::ssize(settle::read_waiting_pours(session));
    const std::int64_t charged = std::max<std::int64_t>(waited - waiting, 0);
    text += fmt::format("Settled {}.\n", counted(charged, "waiting pour"));
    if (waiting > 0) {
        text += fmt::format(
            "Still waiting: {}. Next: tapline-central {}\n",
            counted(waiting, "pour"),
            review.histories.empty() ? "quarantine list" : "gap"
        );
    }
    print(context, {{"closed", closes}, {"settled", charged}, {"waiting", waiting}}, text);
    finish_recovery(context, session);
    std::cerr << settle::describe_unheard_devices(session);
}

}  // namespace

void add_gap_commands(Command& app, Context& context) {
    Command& family = *add_verb(
        app,
        context,
        "gap",
        "show what a restore has lost, what was entered again, and which pours wait",
        {.examples = {"tapline-central gap", "tapline-central gap close"},
         .notes = "It also shows history that wasn't recorded (docs/reference/gaps.md)."}
    );
    family.allow_subcommand();
    family.callback([&context, &family] {
        if (!family.got_subcommand()) {
            show_gap(context);
        }
    });
    const auto options = std::make_shared<GapCloseOptions>();
    Command& close = *add_verb(
        family,
        context,
        "close",
        "say when each change really happened, and charge the pours that are then known",
        {.examples =
             {"tapline-central gap close",
              "tapline-central gap close --answer 1=20:15 --answer 2=20:00..20:30 --rest unknown "
              "--yes"},
         .notes = "WHEN is a time, a span, `unknown`, or `entered`. A script needs --yes, which "
                  "confirms that nothing else has changed."}
    );
    close
        .add_option("--answer", options->answers, "when a change that `gap` lists really happened")
        ->type_name("N=WHEN")
        ->one_value_per_use();
    close.add_option("--rest", options->rest, "the answer for all other changes")
        ->type_name("WHEN");
    close
        .add_option(
            "--unknown",
            options->unknown,
            "what else may have changed: card:UID, tap:N, cards, kegs, prices or all"
        )
        ->type_name("WHAT")
        ->one_value_per_use();
    close.add_flag(
        "--history", options->confirms_history, "close a lapse in which history wasn't recorded"
    );
    options->add_to(close);
    close.callback([&context, options] { close_lapse(context, *options); });
}

}  // namespace tapline::cli
