#include "central/schema/revision/step.hpp"

#include <exception>
#include <optional>

#include <fmt/format.h>

#include "central/schema/revision/exclusion_guard.hpp"
#include "central/schema/revision/new_objects.hpp"
#include "central/schema/revision/row_guard.hpp"
#include "central/schema/revision/rules_table.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/errors.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::revision {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

/// raise_exception and object_in_use: what a revision's author raises in a DO block to stop it.
bool raised_on_purpose(std::string_view sqlstate) {
    return sqlstate == "P0001" || sqlstate == "55006";
}

std::string hint_for(const Error& error, SqlSettings settings) {
    if (error.code() == "statement_unfit") {
        return fmt::format(
            "check the name, and that an earlier revision creates the object; this revision runs "
            "with {}",
            settings == SqlSettings::database
                ? "the database's search_path"
                : "the search_path public (docs/reference/revision-file.md#settings)"
        );
    }
    // duplicate_table, duplicate_object
    if (error.sqlstate() == "42P07" || error.sqlstate() == "42710") {
        return "the object already exists; if another tool made the schema, `tapline-central "
               "recognise` identifies its revision and prints the command that records it";
    }
    return error.hint().empty() ? "the database is as it was before this revision" : error.hint();
}

std::string notice_text(const pg::Notice& notice) {
    std::string text(notice.message);
    if (!notice.detail.empty()) {
        text += fmt::format(" DETAIL: {}", notice.detail);
    }
    if (!notice.hint.empty()) {
        text += fmt::format(" HINT: {}", notice.hint);
    }
    return text;
}

}  // namespace

StepRunner::StepRunner(
    pg::Session& session,
    const RunOptions& options,
    const DatabaseLineage& lineage,
    const Step& step,
    const std::vector<std::string>& heads,
    RunState& state
)
    : session_(session),
      options_(options),
      lineage_(lineage),
      step_(step),
      heads_(heads),
      state_(state),
      revision_(lineage.lineage.at(step.id)),
      section_(revision_.section(step.direction)),
      pieces_(pieces_of(revision_, step.direction)),
      contract_(contract_of(lineage.name, revision_)),
      sql_settings_(settings_of(lineage.name, revision_)),
      ledger_(session),
      half_done_(session),
      retry_(options, state.watch) {}

void StepRunner::tell(std::size_t index, bool executed) const {
    test_stop_at("revision.statement");
    // A check may replay the revisions in a scratch database first. This point doesn't count those.
    if (state_.scratch && state_.scratch->is_live()) {
        test_stop_at("revision.live_statement");
    }
    if (options_.progress) {
        options_.progress({revision_, step_.direction, index, section_.statements.size(), executed}
        );
    }
}

bool StepRunner::announce(const Piece& piece) const {
    return options_.company != nullptr && options_.company->before_piece(step_.id, piece.first);
}

void StepRunner::run() {
    state_.notices = {};
    if (lineage_.name == LineageName::app && !state_.scratch) {
        state_.scratch.emplace(session_, lineage_.lineage);
    }
    const bool whole = pieces_.size() == 1 && pieces_.front().kind == Piece::Kind::together;
    // Even a single piece has a row in the ledger where a half-done upgrade was turned around.
    if (whole && (section_.transaction || !half_done_.find(lineage_.name, step_.id))) {
        announce(pieces_.front());
        run_whole();
    } else {
        run_pieces();
    }
}

std::string StepRunner::settings() const {
    return fmt::format(
        "SET LOCAL lock_timeout = {}; SET LOCAL statement_timeout = {}; "
        "SET LOCAL idle_in_transaction_session_timeout = {}; SET LOCAL search_path = public",
        section_.lock_timeout.value_or(options_.lock_timeout).count(),
        section_.statement_timeout.value_or(milliseconds(0)).count(),
        options_.silence_limit.count()
    );
}

void StepRunner::bootstrap() {
    ledger_.bootstrap(lineage_.name);
    half_done_.bootstrap();
}

void StepRunner::create_early_tables() {
    const std::string tables = lineage_.name == LineageName::app ? early_tables_sql(section_) : "";
    if (!tables.empty()) {
        session_.run(tables);
    }
}

void StepRunner::report(int line, std::string_view severity, std::string message) {
    // The notices of our own revisions only say that IF EXISTS had nothing to do.
    if ((lineage_.name != LineageName::app && severity != "WARNING") ||
        !state_.notices.add({revision_.file, line, std::string(severity), std::move(message)})) {
        return;
    }
    const Notice& notice = state_.notices.all().back();
    say("  " + to_string(notice));
    if (options_.on_notice) {
        options_.on_notice(notice);
    } else if (options_.reporter.is_silent() && (severity == "SKIPPED" || severity == undone_severity)) {
        // Even a quiet run must not hide that its result is incomplete.
        fmt::print(stderr, "{}\n", to_string(notice));
    }
}

void StepRunner::with_notices(int line, const std::function<void()>& work) {
    std::exception_ptr failure;
    session_.on_notice([&](const pg::Notice& notice) {
        try {
            report(line, notice.severity, notice_text(notice));
        } catch (...) {
            failure = std::current_exception();  // It can't pass through libpq.
        }
    });
    try {
        work();
    } catch (...) {
        failure = std::current_exception();
    }
    session_.on_notice({});
    if (failure) {
        std::rethrow_exception(failure);
    }
}

void StepRunner::as_user(std::size_t first, const std::function<void()>& work) {
    session_.run(user_settings_sql(sql_settings_));
    for (const std::size_t index : session_statements_) {
        if (index < first) {
            run_sql(section_.statements[index]);
        }
    }
    work();
    // Deferred triggers are the user's SQL too, so they can't wait for our COMMIT.
    run_sql({"SET CONSTRAINTS ALL IMMEDIATE", section_.line});
    session_.run(fmt::format("{}; {}", session_.reset_sql(), settings()));
}

void StepRunner::run_statements(const Piece& piece) {
    const bool is_app = lineage_.name == LineageName::app;
    NewObjects made(session_, lineage_.name, is_app ? state_.scratch->object_owner() : "");
    std::optional<ExclusionGuard> guard;
    if (is_app && options_.guards_exclusions) {
        guard.emplace(session_);
    }
    as_user(piece.first, [&] {
        for (std::size_t i = piece.first; i < piece.end; ++i) {
            stop_if_asked(options_, step_.id);
            tell(i);
            run_sql(section_.statements[i]);
            tell(i, true);
        }
    });
    if (guard) {
        guard->check(step_.id, state_.scratch->is_live());
    }
    made.transfer_ownership();
}

void StepRunner::run_sql(const Statement& statement) {
    try {
        with_notices(statement.line, [&] {
            if (lineage_.name != LineageName::app) {
                session_.run(statement.text);
            } else if (auto skipped =
                           state_.scratch->run(statement.text, options_.skips_failing_writes);
                       !skipped.message.empty()) {
                report(statement.line, skipped.severity, std::move(skipped.message));
            }
        });
    } catch (const Error& error) {
        const bool guard = raised_on_purpose(error.sqlstate());
        const Error cause(
            guard ? ErrorKind::refused : error.kind(),
            guard ? "refused_by_revision" : error.code(),
            error.what(),
            hint_for(error, sql_settings_),
            error.sqlstate()
        );
        throw StatementError(revision_.file, statement.line, cause);
    }
}

void StepRunner::write_version_and_log() {
    LogEntry entry;
    entry.lineage = lineage_.name;
    entry.id = step_.id;
    entry.action = std::string(to_string(step_.direction));
    entry.digest = digest(revision_);
    entry.heads_after = step_.heads_after;
    entry.duration = std::chrono::duration_cast<milliseconds>(steady_clock::now() - begun_);
    entry.downgrade_sql = revision_.downgrade.raw;
    ledger_.write_notices(step_, state_.notices);
    ledger_.record(entry);
}

void StepRunner::run_whole() {
    std::set<std::string> may_drop;
    for (bool again = true; again;) {
        retry_.run(step_.id, [&] {
            auto lost = attempt_whole(may_drop);
            again = !lost.empty();
            may_drop.merge(lost);
        });
    }
}

std::set<std::string> StepRunner::attempt_whole(const std::set<std::string>& may_drop) {
    begun_ = steady_clock::now();
    state_.notices = {};
    // The version is locked first: another tool that moves it is met before the work, not after.
    const bool ready = state_.ready.contains(lineage_.name);
    const std::string begin =
        ready ? fmt::format("{}; {}", settings(), Ledger::lock_heads_sql(lineage_.name))
              : settings();
    pg::Transaction transaction(session_, begin);
    if (ready) {
        Ledger::check_heads(lineage_.name, heads_, transaction.begun());
    } else {
        bootstrap();
        ledger_.lock_heads(lineage_.name, heads_);
    }
    if (contract_ && step_.direction == Direction::upgrade) {
        compat::fix_minimum(session_, *contract_, who());
    }
    std::optional<RowGuard> guard;
    if (step_.direction == Direction::downgrade && lineage_.name == LineageName::app &&
        !options_.discard_rows) {
        guard.emplace(session_, may_drop, step_.id);
    }
    if (options_.inside) {
        options_.inside(session_, step_.id, false);
    }
    create_early_tables();
    run_statements(pieces_.front());
    tell(section_.statements.size());
    if (options_.inside) {
        options_.inside(session_, step_.id, true);
    }
    if (auto lost = guard ? guard->unseen_losses() : std::set<std::string>{}; !lost.empty()) {
        return lost;
    }
    if (contract_ && step_.direction == Direction::downgrade) {
        compat::give_back(session_, *contract_);
    }
    write_version_and_log();
    transaction.commit();
    // A downgrade may have dropped them.
    if (step_.direction == Direction::upgrade) {
        state_.ready.insert(lineage_.name);
    } else {
        state_.ready.clear();
    }
    return {};
}

}  // namespace tapline::revision
