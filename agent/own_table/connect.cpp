#include "agent/own_table/connect.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/pours/identity.hpp"
#include "agent/journal/schema/repair/manual_triggers.hpp"
#include "agent/own_table/copier.hpp"
#include "agent/own_table/location.hpp"
#include "agent/own_table/move.hpp"
#include "agent/own_table/preview.hpp"
#include "agent/own_table/snapshot.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::own_table {

namespace {

using journal::Database;

constexpr std::size_t source_id_digits = 16;
/// If AUTOINCREMENT has given so many keys, a table with one row or none doesn't keep them.
constexpr std::int64_t telling_sequence = 3;
constexpr std::array<std::string_view, 7> reserved_columns{
    "seq", "client_tx_id", "status", "attempts", "data", "recorded_at", "legacy_status"};

void check_value_names(Database& journal, const Definition& definition) {
    const auto refuse = [](const std::string& what) {
        throw Error(
            ErrorKind::usage,
            "bad_value",
            what,
            "Give --value COLUMN=EXPRESSION for tap_id and volume_ml, and if you have them, for "
            "card_uid, start_ts, end_ts, duration_ms, price_cents and the columns that your "
            "revisions have added."
        );
    };
    for (const auto& [column, expression] : definition.values) {
        if (std::ranges::contains(reserved_columns, column) ||
            !journal::has_column(journal, "pours", column)) {
            refuse(fmt::format("pours has no column {} to fill", printable(column)));
        }
    }
    for (const std::string column : {"tap_id", "volume_ml"}) {
        if (!definition.values.contains(column)) {
            refuse("no expression is given for " + column);
        }
    }
}

void refuse_unkept_rows(TableQuery& query, const std::string& table) {
    const auto keys = query.numbered_keys();
    const bool deletes = keys && keys->sequence >= telling_sequence && !query.row_from_end(1);
    if (deletes || query.is_keyed_by_tap()) {
        throw Error(
            ErrorKind::refused,
            "rows_not_kept",
            fmt::format(
                "the program seems to {} the rows of {}: {}",
                deletes ? "delete" : "overwrite",
                printable(table),
                deletes ? fmt::format("it has written {}, and kept one at most", keys->sequence)
                        : "its key is the tap"
            ),
            fmt::format(
                "Nothing was changed. {}{}",
                write_to_journal_advice,
                deletes ? " If it has only just pruned old rows, connect after two more pours." : ""
            )
        );
    }
}

std::string new_source_id() {
    std::string random = journal::make_uuid();
    std::erase(random, '-');
    return random.substr(random.size() - source_id_digits);
}

class Connector {
  public:
    Connector(Database& journal, const ConnectRequest& request)
        : journal_(journal),
          request_(request),
          file_(program_file_of(journal.file())),
          records_(journal) {}

    ConnectReport run() {
        const Definition& definition = request_.definition;
        check_value_names(journal_, definition);
        records_.create();
        progress_.source = read_source(journal_).value_or(Source());
        const auto before =
            progress_.source.id.empty() ? std::nullopt : std::optional(progress_.source);
        const UtcTime began = system_clock().now_utc();
        in_slice([&](Database& database) { begin(database, before); });
        while (!progress_.is_done) {
            in_slice([this](Database& database) { review_slice(database); });
        }
        refuse_open_rows();
        if (!before || is_redefined_ || is_rewritten_) {
            progress_.preview.check_unit();
        }
        if (!before) {
            Source& source = progress_.source;
            const std::chrono::microseconds now = began.time_since_epoch();
            // AUTOINCREMENT shows that an empty table has had rows.
            const bool is_emptied = progress_.position.empty() && source.top_key > 0;
            source.oldest_us = std::min(is_emptied ? INT64_MAX : records_.oldest_us(), now.count());
            source.first_top_key = source.top_key;
        }
        progress_.source.read_ms = began.time_since_epoch().count();
        store_source(journal_, progress_.source);
        return report();
    }

  private:
    /// A slice that a write has overlapped is taken back as a whole.
    struct Progress {
        Source source;
        Position position;
        bool is_done = false;
        Preview preview;
        ConnectReport report;
        std::int64_t doubtful_rows = 0;
        std::int64_t open_rows = 0;  ///< only --unpaid can say what becomes of these
        std::vector<std::string> open_keys;
    };

    void in_slice(const std::function<void(Database&)>& work) {
        const Progress before = progress_;
        journal_.exec("SAVEPOINT slice");
        retry_overlapped(slice_rows_, rows_per_slice, [&] {
            progress_ = before;
            journal_.exec("ROLLBACK TO slice");
            read_snapshot(file_, work);
        });
        journal_.exec("RELEASE slice");
    }

    void begin(Database& database, const std::optional<Source>& before) {
        Source& source = progress_.source;
        const Definition& definition = request_.definition;
        TableQuery query(database, definition);
        for (const auto& condition : {request_.unpaid, request_.resend}) {
            static_cast<void>(query.meets({}, condition.value_or("1")));
        }
        const bool is_other_table =
            !before || (lower_case(before->table) != lower_case(definition.table) &&
                        journal::has_table(database, before->table));
        if (is_other_table || before->is_stopped) {
            refuse_unkept_rows(query, definition.table);
        }
        is_redefined_ =
            before && (before->key != definition.key || before->values != definition.values);
        earlier_ = is_redefined_ && !is_other_table
                       ? usable(database, static_cast<const Definition&>(*before))
                       : std::nullopt;
        asks_for_all_ = is_other_table || before->is_stopped || !before->question.empty() ||
                        before->condition != definition.condition ||
                        (before->key != definition.key && !earlier_);
        is_first_ = !before;
        is_rewritten_ = before && (!before->question.empty() ||
                                   (!earlier_ && looks_rewritten(journal_, query)));
        if (before && lower_case(before->key) != lower_case(definition.key) && earlier_) {
            records_.set_keys_aside();
            key_mark_ = earlier_key_mark;
        }
        const std::int64_t top_key = query.numbered_keys().value_or(NumberedKeys()).top;
        if (is_other_table || (before->key == definition.key && top_key < source.top_key)) {
            records_.mark_gone(is_other_table ? std::nullopt : std::optional(top_key));
        }
        if (is_redefined_) {
            records_.forget_rest();
        }
        if (asks_for_all_ || before->key != definition.key) {
            source.highest_key = top_key;
            source.read_ms = 0;
        }
        static_cast<Definition&>(source) = definition;
        source.id = before ? before->id : new_source_id();
        source.top_key = top_key;
        source.is_stopped = false;
        source.lone_rows = 0;
        source.keyless_rows = query.count_keyless_rows();
        source.missed_keys = source.question = source.failure = source.failure_hint = "";
    }

    /// Returns the earlier definition, if the table still has its columns.
    std::optional<Definition> usable(Database& database, Definition earlier) const {
        earlier.table = request_.definition.table;
        earlier.condition = Definition().condition;
        try {
            const TableQuery query(database, earlier);
            return earlier;
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::usage) {
                throw;
            }
            return std::nullopt;
        }
    }

    void review_slice(Database& database) {
        TableQuery query(database, request_.definition);
        std::optional<TableQuery> earlier;
        if (earlier_) {
            earlier.emplace(database, *earlier_);
        }
        Copier copier(journal_, progress_.source, query, {.is_rewritten = is_rewritten_});
        auto rows = query.rows_after(progress_.position, slice_rows_);
        progress_.is_done = std::ssize(rows) < slice_rows_;
        for (Row& row : rows) {
            progress_.position = row.position;
            if (!row.is_complete || !row.key) {
                continue;
            }
            query.evaluate(row);
            const std::int64_t volume_ml = progress_.preview.add(row);
            progress_.source.has_glass |= volume_ml >= smallest_glass_ml;
            const auto old = earlier ? earlier->row_at(row.position) : std::nullopt;
            const auto record = old && old->key
                                    ? records_.with_stored(key_mark_ + *old->key, old->print.stored)
                                    : std::nullopt;
            const auto verdict = is_first_                    ? Verdict()
                                 : record && !record->is_gone ? Verdict{Fate::known, record}
                                                              : copier.examine(row);
            const bool is_copied = verdict && review(query, copier, row, *verdict);
            if (is_copied || (request_.resend && resend(query, copier, row))) {
                ++progress_.report.copied;
                progress_.report.copied_ml += volume_ml;
            }
        }
    }

    /// Returns whether the row is sent. No answer makes a doubtful row a new pour, because the same
    /// condition may be given again and again. It then waits at central.
    bool review(TableQuery& query, Copier& copier, const Row& row, const Verdict& verdict) {
        const bool is_doubtful = verdict.is_doubtful();
        const bool is_asked =
            verdict.fate != Fate::known &&
            (asks_for_all_ || (is_doubtful && (is_redefined_ || is_rewritten_ ||
                                               progress_.doubtful_rows >= max_doubtful_rows)));
        if (is_asked && request_.unpaid) {
            const bool is_unpaid = query.meets(row.position, *request_.unpaid);
            if (!is_unpaid || (is_doubtful && request_.unpaid == all_rows)) {
                progress_.report.sent_before += is_unpaid ? 1 : 0;
                copier.skip(row);
                return false;
            }
        }
        if ((is_asked && !request_.unpaid) ||
            (is_doubtful && progress_.doubtful_rows >= max_doubtful_rows)) {
            if (++progress_.open_rows <= std::int64_t{max_named_keys}) {
                progress_.open_keys.push_back(printable(*row.key));
            }
            return false;
        }
        progress_.doubtful_rows += is_doubtful ? 1 : 0;
        copier.apply(row, verdict);
        return verdict.fate != Fate::known;
    }

    bool resend(TableQuery& query, Copier& copier, const Row& row) {
        if (!query.meets(row.position, *request_.resend)) {
            return false;
        }
        const auto record = records_.with_stored(*row.key, row.print.stored);
        if (record && record->delivery == Delivery::sent && !record->pour_id.empty()) {
            return copier.resend(row, *record);
        }
        ++progress_.report.not_resent;
        std::vector<std::string>& keys = progress_.report.not_resent_keys;
        keys.push_back(*row.key);
        if (keys.size() > max_named_keys) {
            keys.erase(keys.begin());
        }
        return false;
    }

    void refuse_open_rows() const {
        if (progress_.open_rows > 0) {
            throw Error(
                ErrorKind::usage,
                "unpaid_unknown",
                fmt::format(
                    "the table {} has {} ({} {}{}) that central may or may not need",
                    printable(request_.definition.table),
                    counted(progress_.open_rows, "row"),
                    printable(request_.definition.key),
                    joined(progress_.open_keys),
                    progress_.open_rows > std::ssize(progress_.open_keys) ? " and more" : ""
                ),
                "Nothing was changed. Say which are to be sent. Add --unpaid all, --unpaid none, "
                "or --unpaid with an SQL condition such as 'id > 120'. A condition may name only "
                "500 "
                "rows that resemble an earlier pour."
            );
        }
    }

    [[nodiscard]] ConnectReport report() const {
        ConnectReport report = progress_.report;
        progress_.preview.fill(report, request_.definition);
        if (const std::int64_t rows = progress_.doubtful_rows; rows > 0) {
            report.warnings.push_back(
                counted(rows, "row resembles", "rows resemble") +
                " an earlier pour, and will wait in central's quarantine."
            );
        }
        if (report.not_resent > 0) {
            report.warnings.push_back(fmt::format(
                "{} can't be resent ({} {}{}). Such a row was never sent, or has changed since.",
                counted(report.not_resent, "row"),
                request_.definition.key,
                report.not_resent > std::ssize(report.not_resent_keys) ? "..., " : "",
                printable(joined(report.not_resent_keys))
            ));
        }
        return report;
    }

    Database& journal_;
    const ConnectRequest& request_;
    std::filesystem::path file_;
    Records records_;
    std::optional<Definition> earlier_;  ///< by which the records were made, if that has changed
    bool is_redefined_ = false;
    bool asks_for_all_ = false;  ///< a row without a record needn't be new
    bool is_first_ = false;
    bool is_rewritten_ = false;
    std::string key_mark_;  ///< stands before the keys of the earlier records
    std::int64_t slice_rows_ = rows_per_slice;
    Progress progress_;
};

}  // namespace

ConnectReport connect(Database& journal, const ConnectRequest& request) {
    // If a power cut undid this, another id would send the same pours again.
    journal.exec("PRAGMA synchronous=FULL; PRAGMA cache_size=-16384");
    journal::Transaction transaction(journal);
    ConnectReport report = Connector(journal, request).run();
    test_stop_at("source.caught_up");
    if (!request.is_trial) {
        transaction.commit();
    }
    return report;
}

void disconnect(Database& journal, const std::string& table) {
    journal.exec("PRAGMA synchronous=FULL");
    journal::Transaction transaction(journal);
    const auto source = read_source(journal);
    if (source && (table.empty() || lower_case(table) == lower_case(source->table))) {
        journal.exec("UPDATE _tapline_source SET value = '1' WHERE name = 'stopped'");
        drop_triggers(journal, "_tapline_source_on_*");
    }
    journal::forget_manual_triggers(journal, table);
    transaction.commit();
}

}  // namespace tapline::own_table
