// StepRunner for a revision that commits in pieces.
#include <optional>
#include <thread>

#include <fmt/format.h>

#include "central/schema/revision/alone_run.hpp"
#include "central/schema/revision/blockers.hpp"
#include "central/schema/revision/step.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/errors.hpp"
#include "common/sha256.hpp"

namespace tapline::revision {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

/// In HalfDone::before: the batch step has failed after some pages. One that was only interrupted
/// has to finish with the statement that it began with.
constexpr const char* batch_failed = "batch failed";
constexpr milliseconds report_pause{1'000};
/// Writers may add rows faster than a batch step catches up with them.
constexpr int most_late_pages = 100;
// Beside writers, parallel workers would take the cores that those need.
constexpr const char* one_core_sql = "; SET LOCAL max_parallel_workers_per_gather = 0";
constexpr std::string_view index_on_one_core_sql = "SET max_parallel_maintenance_workers = 0";

/// Settings for a statement that runs outside a transaction; back to the session's own at the end.
class SessionSettings {
  public:
    SessionSettings(
        pg::Session& session, SqlSettings settings, milliseconds lock, milliseconds statement
    )
        : session_(session) {
        session_.run(user_settings_sql(settings));
        session_.run(fmt::format(
            "SET lock_timeout = {}; SET statement_timeout = {}", lock.count(), statement.count()
        ));
    }

    ~SessionSettings() {
        try {
            session_.reset_settings();
        } catch (const Error&) {  // NOLINT(bugprone-empty-catch): a session that broke is not used
        }
    }

    SessionSettings(const SessionSettings&) = delete;
    SessionSettings& operator=(const SessionSettings&) = delete;

  private:
    pg::Session& session_;
};

/// Tells now and then how far a batch step is.
class Rate {
  public:
    Rate(std::int64_t done_before, std::int64_t to_do)
        : done_before_(done_before), to_do_(to_do), begin_(steady_clock::now()), told_(begin_) {}

    /// Empty unless it is time for a line.
    [[nodiscard]] std::string line(std::int64_t done, bool now) {
        const auto moment = steady_clock::now();
        if (!now && moment - told_ < report_pause) {
            return {};
        }
        told_ = moment;
        const double seconds = std::chrono::duration<double>(moment - begin_).count();
        const auto here = static_cast<double>(done - done_before_);
        const double rate = seconds > 0 ? here / seconds : 0;
        const double left = static_cast<double>(to_do_) - here;
        std::string text = fmt::format("  {} rows, {:.0f} rows/s", done, rate);
        if (rate > 0 && left > 0) {
            text += fmt::format(", about {:.0f} s left", left / rate);
        }
        return text;
    }

  private:
    std::int64_t done_before_;
    std::int64_t to_do_;
    steady_clock::time_point begin_;
    steady_clock::time_point told_;
};

/// Returns "whole:piece,piece,".
std::string digest_by_pieces(
    const Revision& revision, const Section& section, const std::vector<Piece>& pieces
) {
    std::string all = digest(revision) + ":";
    for (const Piece& piece : pieces) {
        std::string text;
        for (std::size_t i = piece.first; i < piece.end; ++i) {
            text += section.statements[i].text + ";\n";
        }
        if (piece.batch != nullptr) {
            const BatchStep& batch = *piece.batch;
            text += fmt::format("{} {} {} {}", batch.table, batch.key, batch.rows, batch.until);
        }
        all += to_hex(sha256(text)).substr(0, 16) + ",";
    }
    return all;
}

/// What was done is the same in both, and nothing of the next piece is there.
bool may_be_corrected(const HalfDone& begun, const std::string& now) {
    constexpr std::size_t piece_size = 17;
    const std::size_t old_pieces = begun.digest.find(':');
    const std::size_t new_pieces = now.find(':');
    const std::size_t size = static_cast<std::size_t>(begun.pieces) * piece_size;
    if (old_pieces == std::string::npos || begun.started ||
        (begun.rows > 0 && begun.before != batch_failed) || now.size() - new_pieces - 1 < size) {
        return false;
    }
    return begun.digest.compare(old_pieces + 1, size, now, new_pieces + 1, size) == 0;
}

std::string_view whole(std::string_view digest) {
    return digest.substr(0, digest.find(':'));
}

}  // namespace

void require_resumable(const HalfDone& begun, const Revision& revision) {
    const std::string now = digest_by_pieces(
        revision, revision.section(begun.direction), pieces_of(revision, begun.direction)
    );
    if (whole(begun.digest) != whole(now) && !may_be_corrected(begun, now)) {
        throw Error(
            ErrorKind::refused,
            "half_done_changed",
            fmt::format(
                "{} is partly applied (since {}), and that part of the file was changed",
                revision.file,
                begun.began_at
            ),
            "restore the file as it was when the run began (version control has it), finish "
            "it, and put the change into a new revision"
        );
    }
}

void StepRunner::run_pieces() {
    session_statements_ = session_statements(section_);
    // A refusal here leaves nothing half done.
    if (options_.company != nullptr && !pieces_.empty() &&
        !half_done_.find(lineage_.name, step_.id)) {
        announce(pieces_.front());
    }
    HalfDone at;
    retry_.run(step_.id, [&] { at = begin_or_resume(); });
    try {
        while (at.pieces < static_cast<std::int64_t>(pieces_.size())) {
            stop_if_asked(options_, step_.id);
            run_piece(pieces_[static_cast<std::size_t>(at.pieces)], at);
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::pg || error.kind() == ErrorKind::usage ||
            error.code() == "table_locked") {
            forget_if_untouched(at);
        }
        throw;
    }
    tell(section_.statements.size());
    retry_.run(step_.id, [&] { finish(at); });
}

void StepRunner::run_piece(const Piece& piece, HalfDone& at) {
    const bool beside_writers = announce(piece);
    switch (piece.kind) {
        case Piece::Kind::together:
            retry_.run(step_.id, [&] { run_together(piece, at); });
            break;
        case Piece::Kind::alone:
            if (beside_writers) {
                session_.run(index_on_one_core_sql);  // until run_alone resets it
            }
            run_alone(piece, at);
            break;
        case Piece::Kind::batch:
            run_batch(piece, at, beside_writers);
            break;
    }
}

/// A piece that failed and left nothing may be corrected in the file. Where it was the first one,
/// nothing is half done.
void StepRunner::forget_if_untouched(HalfDone& at) {
    if (!session_.is_open() || at.pieces >= static_cast<std::int64_t>(pieces_.size())) {
        return;
    }
    try {
        const Piece& failed = pieces_[static_cast<std::size_t>(at.pieces)];
        if (failed.kind == Piece::Kind::alone && at.started) {
            const SessionSettings path(session_, sql_settings_, options_.lock_timeout, {});
            AloneProbe probe(session_, failed.alone);
            if (probe.happened(at.before) || probe.is_half_detached()) {
                return;
            }
        }
        pg::Transaction transaction(session_, settings());
        if (at.pieces > 0 || at.rows > 0) {
            at.started = false;
            at.before = at.rows > 0 ? batch_failed : "";
            half_done_.write(at);
        } else {
            half_done_.remove(at);
            if (contract_ && step_.direction == Direction::upgrade) {
                compat::give_back(session_, *contract_);
            }
        }
        transaction.commit();
    } catch (const Error& error) {
        say(fmt::format("  the revision stays marked as half done: {}", error.what()));
    }
}

HalfDone StepRunner::begin_or_resume() {
    HalfDone at;
    at.lineage = lineage_.name;
    at.id = step_.id;
    at.direction = step_.direction;
    at.digest = digest_by_pieces(revision_, section_, pieces_);
    if (auto known = half_done_.find(lineage_.name, step_.id)) {
        require_resumable(*known, revision_);
        if (known->before == batch_failed) {
            known->before.clear();
            if (known->digest != at.digest) {
                known->last_key.clear();
                say(fmt::format(
                    "  the file was corrected; {} rows keep the values that the batch step wrote "
                    "earlier",
                    known->rows
                ));
            }
        }
        known->digest = at.digest;
        say(fmt::format("  resuming: {} of {} pieces are done", known->pieces, pieces_.size()));
        return *known;
    }
    pg::Transaction transaction(session_, settings());
    bootstrap();
    create_early_tables();
    // Before any piece: from the first one on nothing of an older shape may be settled.
    if (contract_ && step_.direction == Direction::upgrade) {
        compat::fix_minimum(session_, *contract_, who());
    }
    half_done_.write(at);
    transaction.commit();
    return at;
}

/// In the caller's transaction; `at` counts only once that committed.
void StepRunner::advance(HalfDone& at) {
    HalfDone next = at;
    ++next.pieces;
    next.started = false;
    next.before.clear();
    next.last_key.clear();
    next.rows = 0;
    half_done_.write(next);
    ledger_.write_notices(step_, state_.notices);
    at = std::move(next);
}

void StepRunner::run_together(const Piece& piece, HalfDone& at) {
    HalfDone next = at;
    pg::Transaction transaction(session_, settings());
    run_statements(piece);
    advance(next);
    transaction.commit();
    at = std::move(next);
}

void StepRunner::run_alone(const Piece& piece, HalfDone& at) {
    AloneProbe probe(session_, piece.alone);
    const milliseconds lock = section_.lock_timeout.value_or(options_.lock_timeout);
    const SessionSettings settings(
        session_,
        sql_settings_,
        probe.builds_index() ? milliseconds(0) : lock,
        section_.statement_timeout.value_or(milliseconds(0))
    );
    if (!at.started || !probe.happened(at.before)) {
        probe.clear_leftovers(options_.reporter);
        if (!at.started) {
            at.started = true;
            at.before = probe.before();
            half_done_.write(at);
        }
        tell(piece.first);
        // Each try by itself: a DETACH that ran out of time is half done, and only FINALIZE ends
        // it.
        try {
            retry_.run(step_.id, [&] {
                const std::string sql = probe.sql_now(section_.statements[piece.first].text);
                execute_alone(piece, sql, probe.builds_index());
            });
        } catch (const Error& error) {
            if (!session_.is_open() || !probe.is_half_detached()) {
                throw;
            }
            throw Error(
                error.kind(),
                "half_detached",
                fmt::format(
                    "{} is half detached from {}, whose queries don't see its rows any more: {}",
                    piece.alone.partition,
                    piece.alone.relation,
                    error.what()
                ),
                "end the sessions that block it, then run the same command again to finish "
                "detaching",
                error.sqlstate()
            );
        }
        tell(piece.first, true);
    } else {
        say(fmt::format(
            "  line {}: the previous run already completed this statement",
            section_.statements[piece.first].line
        ));
        // A REINDEX that was cut off at its end leaves the old index, which every write pays for.
        probe.clear_leftovers(options_.reporter);
    }
    advance(at);
}

void StepRunner::execute_alone(const Piece& piece, const std::string& sql, bool builds_index) {
    const Statement& one = section_.statements[piece.first];
    AloneProbe probe(session_, piece.alone);
    try {
        const BuildWatch watch(options_.connect, session_.backend_pid(), options_.reporter);
        with_notices(one.line, [&] { session_.run(sql); });
    } catch (const Error& error) {
        if (error.code() == "lock_timeout") {
            throw;
        }
        // What a failed build leaves would be paid for by every write until the next run.
        if (session_.is_open()) {
            probe.clear_leftovers(options_.reporter);
        }
        throw StatementError(
            revision_.file,
            one.line,
            with_hint(
                error,
                "the earlier statements stay applied; fix the cause and run the same command again "
                "to "
                "continue here"
            )
        );
    }
    if (builds_index && piece.alone.kind == AloneKind::create_index && !probe.happened({})) {
        const Error missing(
            ErrorKind::pg,
            "index_missing",
            fmt::format(
                "PostgreSQL reported success, but there is no valid index {} on {}",
                piece.alone.name,
                piece.alone.relation
            ),
            "check whether another table has an index of that name; if so, give the new index "
            "another name"
        );
        throw StatementError(revision_.file, one.line, missing);
    }
}

std::int64_t StepRunner::run_page(
    BatchPages& pages, std::size_t index, HalfDone& at, bool may_end
) {
    HalfDone next = at;
    pg::Transaction transaction(session_, settings() + (may_end ? "" : one_core_sql));
    BatchPages::Page page;
    as_user(index, [&] {
        with_notices(section_.statements[index].line, [&] { page = pages.run(at.last_key); });
    });
    next.rows += page.rows;
    next.last_key = page.last_key;
    if (may_end && page.rows == 0 && at.last_key.empty()) {
        advance(next);
    } else {
        half_done_.write(next);
        ledger_.write_notices(step_, state_.notices);
    }
    if (page.rows > 0) {
        tell(index, true);
    }
    transaction.commit();
    at = std::move(next);
    return page.rows;
}

void StepRunner::run_batch(const Piece& piece, HalfDone& at, bool beside_writers) {
    const Statement& one = section_.statements[piece.first];
    const std::int64_t mine = at.pieces;
    std::optional<BatchPages> pages;
    std::int64_t to_do = 0;
    {
        pg::Transaction transaction(session_, settings() + (beside_writers ? one_core_sql : ""));
        as_user(piece.first, [&] {
            pages.emplace(session_, *piece.batch, one);
            to_do = pages->remaining();
        });
    }
    Rate rate(at.rows, to_do);
    say(fmt::format("  {}: {} to do", piece.batch->table, counted(to_do, "row")));
    std::optional<int> late_pages;  // since the first pass over the keys ended
    while (at.pieces == mine) {
        const auto begun = steady_clock::now();
        stop_if_asked(options_, step_.id);
        tell(piece.first);
        std::int64_t rows = 0;
        try {
            retry_.run(step_.id, [&] {
                rows = run_page(*pages, piece.first, at, !beside_writers);
            });
        } catch (const Error& error) {
            throw StatementError(
                revision_.file,
                one.line,
                with_hint(
                    error,
                    error.hint() +
                        "; finished pages are kept, and the same command resumes from there"
                )
            );
        }
        if (const std::string line = rate.line(at.rows, false); !line.empty()) {
            say(line);
        }
        if (rows > 0) {
            std::this_thread::sleep_for(piece.batch->pause);
        }
        if (!beside_writers) {
            continue;
        }
        if (late_pages && (rows < piece.batch->rows || ++*late_pages == most_late_pages)) {
            options_.company->before_last_pages();
            beside_writers = false;
            continue;
        }
        options_.company->after_page(
            std::chrono::duration_cast<std::chrono::microseconds>(steady_clock::now() - begun)
        );
        if (!late_pages && rows < piece.batch->rows) {
            late_pages = 0;
            pages->take_in_any_order();
        }
    }
    say(fmt::format("  {}: done", piece.batch->table));
}

void StepRunner::finish(const HalfDone& at) {
    pg::Transaction transaction(session_, settings());
    ledger_.lock_heads(lineage_.name, heads_);
    if (contract_ && step_.direction == Direction::downgrade) {
        compat::give_back(session_, *contract_);
    }
    write_version_and_log();
    half_done_.remove(at);
    transaction.commit();
}

}  // namespace tapline::revision
