#include "central/ops/change/kinds/phase_watch.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/change/kinds/phases.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/schema/rekey/rollback.hpp"
#include "central/schema/rekey/verify.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view index_sizes_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname), pg_relation_size(c.oid) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind = 'i' AND n.nspname !~ '^(pg_|tapline$|tapline_rekey)'
)sql";
constexpr int connection_tries = 3;

/// One try a second.
pg::Session connect_within(const ChangeContext& context, std::int64_t tries) {
    // A reused connection wouldn't show that the server refuses new ones.
    pg::ConnectOptions fresh = context.connect;
    fresh.idle.reset();
    for (;;) {
        try {
            return pg::Session(fresh);
        } catch (const Error&) {
            if (--tries <= 0) {
                throw;
            }
        }
        std::this_thread::sleep_for(std::chrono::seconds(1));
    }
}

/// An index counts as large as its copy, if that is larger.
std::map<std::string, std::int64_t> index_sizes(
    pg::Session& session, const rekey::Conversion& conversion
) {
    std::map<std::string, std::int64_t> sizes;
    for (const pg::Row row : session.run(index_sizes_sql)) {
        sizes[std::string(row.text(0))] = row.optional_integer(1).value_or(0);
    }
    for (const rekey::Member& member : conversion.members) {
        for (const rekey::Twin& twin : member.twins) {
            std::int64_t& size = sizes[rekey::beside(member.name, twin.old_name)];
            size = std::max(size, sizes[rekey::beside(member.name, twin.new_name)]);
        }
    }
    return sizes;
}

/// Of the first change of this conversion that is still in the database; null: there is none.
Json stored_baseline(const Record& own) {
    const Plan plan = fold(own).planned();
    const auto directory = own.directory().parent_path();
    for (const std::string& id : list_changes(directory)) {
        const Record record(directory, id, {}, Record::Trust::any);
        const Change change = fold(record);
        const auto event = std::ranges::find(record.events(), EventKind::baseline, &Event::kind);
        if (event != record.events().end() && is_of_one_database(change, plan) &&
            change.planned().conversion == plan.conversion && change.state != State::recovered) {
            return event->data;
        }
    }
    return nullptr;
}

}  // namespace

PhaseWatch::PhaseWatch(const ChangeContext& context, Record& record)
    : context_(context), record_(record) {
    pg::Session session(context.connect);
    if (const Json stored = stored_baseline(record); stored.is_null()) {
        baseline_ = Meter().read(measure_counters(session, context_.metrics));
        baseline_.index_bytes = index_sizes(session, {});
        record.add(EventKind::baseline, baseline_);
    } else {
        stored.get_to(baseline_);
    }
    if (!baseline_.seconds.contains(settling_p99_key)) {
        report_lines(
            "warning: this change won't notice if settling becomes slower. That needs the "
            "setting `metrics`, and 500 settled batches between the start of `serve` and "
            "the conversion's first change.\n"
        );
    }
}

Verdict PhaseWatch::observe(Moment moment) {
    pg::Session session = connect_within(context_, connection_tries);
    session.run("SET max_parallel_workers_per_gather = 0; SET lock_timeout = '10s'");
    auto position = rekey::find_position(session);
    if (!position) {
        return {};
    }
    position->running = moment == Moment::beside_steps;
    phase_ = position->half ? position->half->id : position->last_whole();
    Health counters = measure_counters(session, context_.metrics);
    if (moment < Moment::later) {
        counters.calls = 0;  // the mean would be that of our own long statements
    }
    Figures now = meter_.read(counters);
    now.index_bytes = index_sizes(session, position->conversion);
    Verdict verdict = compare(baseline_, now, context_.settings, context_.settings.rekey);
    const auto slice = moment == Moment::after_steps ? std::nullopt : std::optional(polls_++);
    for (const rekey::Remark& finding : rekey::broken_integrity(session, *position, slice)) {
        verdict.add(context_.settings.rekey.broken, finding.table, ": " + finding.message);
    }
    return verdict;
}

void PhaseWatch::inspect(Moment moment) {
    verdict_ = {};
    try {
        verdict_ = observe(moment);
    } catch (const Error& error) {
        // The change must not close without its one full check, or without its last poll.
        const Reaction blind = moment == Moment::after_steps || moment == Moment::last
                                   ? Reaction::ask
                                   : Reaction::warn;
        verdict_.add(
            error.code() == "connect_failed" ? std::max(context_.settings.rekey.refused, blind)
                                             : blind,
            "the database can't be queried",
            ": " + strip_error_detail(error.what())
        );
    }
    halt_ = verdict_.reaction >= Reaction::ask;
    const std::lock_guard lock(record_mutex_);
    if (hourly_.is_due()) {
        reported_.clear();
        notify(context_.settings, record_, "progress", phase_);
    }
    const std::size_t known = reported_.size();
    reported_.insert(verdict_.subjects.begin(), verdict_.subjects.end());
    if (halt_ || reported_.size() > known) {
        const char* word = reaction_words[static_cast<int>(verdict_.reaction)];
        const std::string text = fmt::format("{}: {}", word, joined(verdict_.reasons, "; "));
        record_.add(EventKind::watched, {{"advice", word}, {"reasons", verdict_.reasons}});
        report_lines(text + "\n");
        notify(context_.settings, record_, "watch", text);
    }
}

void PhaseWatch::poll_until(Moment moment, const std::function<bool()>& over) {
    auto last = std::chrono::steady_clock::now();
    while (!halt_ && !over()) {
        if (std::chrono::steady_clock::now() - last >=
            std::chrono::seconds(context_.settings.rekey.every_s)) {
            inspect(moment);
            last = std::chrono::steady_clock::now();
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
        halt_ = halt_ || *context_.run.stop;
    }
}

std::jthread PhaseWatch::beside_steps() {
    pg::Session session(context_.connect);
    meter_ = Meter(measure_counters(session, context_.metrics));
    return std::jthread([this](const std::stop_token& over) {
        try {
            poll_until(Moment::beside_steps, [&over] { return over.stop_requested(); });
        } catch (const std::exception& error) {
            verdict_.add(
                Reaction::ask, "monitoring has failed: ", strip_error_detail(error.what())
            );
            halt_ = true;
        }
    });
}

void PhaseWatch::record_step(const Json& step) {
    const std::lock_guard lock(record_mutex_);
    record_.add(EventKind::step, step);
}

void PhaseWatch::verify() {
    if (!objection()) {
        inspect(Moment::after_steps);
    }
    if (const auto error = objection()) {
        throw Error(*error);
    }
}

bool PhaseWatch::watch(std::chrono::seconds length) {
    {
        pg::Session session(context_.connect);
        meter_ = Meter(measure_counters(session, context_.metrics));
    }
    report_lines(
        fmt::format("monitoring the bar for {} s; Ctrl-C closes the change now\n", length.count())
    );
    const auto end = std::chrono::steady_clock::now() + length;
    poll_until(Moment::later, [end] { return std::chrono::steady_clock::now() >= end; });
    if (!halt_) {
        inspect(Moment::last);
    }
    if (const auto error = objection()) {
        throw Error(*error);
    }
    if (halt_) {
        record_.add(EventKind::watched, {{"advice", "fine"}, {"stopped_early", true}});
    }
    return true;
}

std::optional<Error> PhaseWatch::objection() const {
    if (verdict_.reaction < Reaction::ask) {
        return std::nullopt;
    }
    const bool asks = verdict_.reaction == Reaction::ask;
    return Error(
        ErrorKind::data,
        asks ? "decide" : "taken_back",
        "monitoring stopped the conversion: " + joined(verdict_.reasons, "; "),
        asks ? "`change run` resumes the conversion, and `change recover --phases current` rolls "
               "the phase back"
             : "the conversion is being rolled back; `tapline-central rekey status` shows the "
               "progress"
    );
}

void PhaseWatch::react(std::chrono::seconds patience) {
    if (verdict_.reaction < Reaction::back_phase) {
        return;
    }
    pg::Session session = connect_within(context_, patience.count());
    if (const auto position = rekey::find_position(session)) {
        const std::size_t phases = verdict_.reaction == Reaction::back_all ? position->whole : 1;
        roll_back_phases(
            context_,
            record_,
            {RollbackMethod::downgrade,
             joined(verdict_.reasons, "; "),
             RollbackOption::none,
             rekey::step_before(*position, phases)}
        );
    }
}

}  // namespace tapline::change
