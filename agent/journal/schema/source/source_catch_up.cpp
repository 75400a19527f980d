#include "agent/journal/schema/source/source_catch_up.hpp"

#include <cstdlib>

#include <fmt/format.h>

#include "agent/journal/pours/identity.hpp"
#include "agent/journal/schema/source/manual_triggers.hpp"
#include "agent/journal/schema/source/source_check.hpp"
#include "agent/journal/schema/source/source_ledger.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

constexpr std::size_t source_id_digits = 16;

// The columns' names can't be mistaken for the program's in an expression.
constexpr std::string_view sql_create_list = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_source_row (
    _tapline_key TEXT PRIMARY KEY, _tapline_values TEXT, _tapline_is_absent INTEGER NOT NULL
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS _tapline_source_values ON _tapline_source_row (_tapline_values))sql";
constexpr std::string_view sql_count_equal =
    "SELECT count(*), sum(_tapline_is_absent = 0) FROM _tapline_source_row WHERE _tapline_values = "
    "?1";
constexpr std::string_view sql_count_doubtful =
    "SELECT count(*) FROM _tapline_source_row WHERE _tapline_values IS NULL";
constexpr std::string_view sql_list_row =
    "INSERT OR REPLACE INTO _tapline_source_row VALUES (?1, ?2, 0)";
constexpr std::string_view sql_free_key = R"sql(
UPDATE _tapline_source_row SET _tapline_key = lower(hex(randomblob(16))), _tapline_is_absent = 2 WHERE _tapline_key = ?1)sql";

std::map<std::string, std::string> installed_triggers(Database& database) {
    std::map<std::string, std::string> triggers;
    auto row = database.prepare(
        "SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND instr(name, ?1) = 1"
    );
    for (row.bind(1, source_trigger_prefix); row.step();) {
        triggers.emplace(row.text(0), row.text(1));
    }
    return triggers;
}

std::vector<std::string> manual_triggers_on(Database& database, const std::string& table) {
    std::vector<std::string> names;
    for (const auto& [name, on_table] : find_manual_triggers(database)) {
        if (on_table == lower_case(table)) {
            names.push_back(name);
        }
    }
    return names;
}

/// Another table has the same keys, so it needs another id. Going back gives the first id again.
std::string next_source_id(
    Database& database, const std::optional<Source>& before, const Source& next
) {
    if (!before) {
        std::string random = make_uuid();
        std::erase(random, '-');
        return random.substr(random.size() - source_id_digits);
    }
    const auto number = [](const std::string& hex) {
        return std::strtoull(hex.substr(0, source_id_digits).c_str(), nullptr, 16);
    };
    const auto hash = [&number](const std::string& table) {
        return number(to_hex(sha256(lower_case(table))));
    };
    return has_table(database, before->table)
               ? fmt::format("{:016x}", number(before->id) ^ hash(before->table) ^ hash(next.table))
               : before->id;
}

/// The ledger knows a waiting pour by its row's key, so it would lose track of it.
void refuse_while_pours_wait(Database& database) {
    if (database.integer("SELECT count(*) FROM pours, tapline_journal WHERE seq > acked_through") >
        0) {
        throw Error(
            ErrorKind::refused,
            "pours_waiting",
            "the key can't change while pours wait to be sent",
            "Nothing was changed. Repeat this once `tapline-agent status` shows no waiting pours."
        );
    }
}

/// The columns of SourceSql::select_open_rows.
struct OpenRow {
    Value key;
    std::string listed_key;
    std::string id_prefix;
    std::string earlier_id_prefix;
    bool is_unpaid = false;
    SourceRowFacts facts;

    explicit OpenRow(const Statement& row)
        : key(row.value(0)),
          listed_key(row.text(1)),
          id_prefix(row.text(2)),
          earlier_id_prefix(row.text(3)),
          is_unpaid(row.integer(4) != 0),
          facts{
              row.text(5),
              row.text(6),
              row.integer(7) != 0,
              row.is_null(8) ? std::nullopt : std::optional(static_cast<RowState>(row.integer(8))),
              row.is_null(9) ? std::nullopt : std::optional(row.text(9))} {}
};

class CatchUp {
  public:
    CatchUp(Database& database, const ConnectRequest& request, const Source& before)
        : database_(database),
          request_(request),
          source_(request.source),
          before_(before),
          sql_(source_),
          ledger_(database.file()),
          has_same_keys_(
              before.id == source_.id && lower_case(before.key) == lower_case(source_.key)
          ) {}

    ConnectReport run() {
        const auto own = read_stored_source(database_);
        is_list_stale_ = !has_same_keys_ || !has_table(database_, source_rows_table) || !own ||
                         own->catch_ups != before_.catch_ups;
        report_.replaced_triggers = manual_triggers_on(database_, source_.table);
        database_.exec(sql_create_list);
        if (!has_same_keys_ || !own || own->id != source_.id || own->key != before_.key) {
            database_.exec("DELETE FROM _tapline_source_row");
        }
        // While rows are doubtful, `status` names only those, so nobody has seen the changed ones.
        accepts_changes_ = request_.accepts_changes && database_.integer(sql_count_doubtful) == 0;
        database_.exec(sql_.mark_missing_rows());
        const bool has_doubts = !before_.id.empty() && review_open_rows(false);
        if (request_.unpaid) {
            if (has_doubts) {
                review_open_rows(true);
            }
            if (!has_refused_row_) {
                database_.exec("DELETE FROM _tapline_source_row WHERE _tapline_values IS NULL");
            }
            database_.exec(sql_.forget_missing_rows());
        }
        // If known rows have changed, the keys may have too, which only their times would show.
        if (!are_unlisted_rows_new() || (has_doubts && !sql_.has_time())) {
            database_.exec(
                request_.unpaid ? sql_.skip_unlisted_rows(*request_.unpaid)
                                : sql_.doubt_unlisted_rows()
            );
        }
        report_.copied += database_.prepare(sql_.copy_unlisted_rows()).run();
        database_.exec(sql_.list_copied_rows());
        if (request_.resend) {
            resend_rows(*request_.resend);
        }
        install_triggers();
        return report_;
    }

  private:
    /// A manual trigger may have copied any row.
    bool are_unlisted_rows_new() {
        return has_same_keys_ && lower_case(before_.table) == lower_case(source_.table) &&
               !before_.is_stopped && before_.condition == source_.condition &&
               report_.replaced_triggers.empty() && (!is_list_stale_ || ledger_.is_complete());
    }

    /// Returns whether any row is doubtful. The answer needs a second round, in which the list says
    /// which of the sent rows are still in the table.
    bool review_open_rows(bool applies_answer) {
        Source earlier = before_;
        earlier.table = source_.table;
        const bool fits = before_.id == source_.id && misfit_of(database_, earlier).empty();
        bool has_doubts = false;
        auto select = database_.prepare(sql_.select_open_rows(
            SourceSql(fits ? earlier : source_), request_.unpaid.value_or("0")
        ));
        while (select.step()) {
            OpenRow row(select);
            read_facts(row);
            const RowVerdict verdict = judge_row(row.facts);
            has_doubts = has_doubts || verdict.fate == RowFate::doubtful;
            if (verdict.fate == RowFate::doubtful && applies_answer) {
                decide(row);
            } else {
                apply(row, verdict);
            }
        }
        return has_doubts;
    }

    void read_facts(OpenRow& row) {
        SourceRowFacts& facts = row.facts;
        facts.is_list_stale = is_list_stale_;
        facts.sent = ledger_.find(row.earlier_id_prefix);
        if (facts.has_time) {
            facts.equal_sent = ledger_.find_equal(facts.values);
            auto equal = database_.cached(sql_count_equal);
            equal.bind(1, facts.values).step();
            facts.equal_listed = equal.integer(0);
            facts.equal_present = equal.integer(1);
        }
    }

    void apply(const OpenRow& row, const RowVerdict& verdict) {
        switch (verdict.fate) {
            case RowFate::unacked:
                report_.copied += copy(row.key, verdict.pour_id);
                [[fallthrough]];
            case RowFate::sent:
                list(row, Text{row.facts.values});
                break;
            case RowFate::changed:
                if (accepts_changes_) {
                    list(row, Text{row.facts.values});
                }
                break;
            case RowFate::fresh:
                database_.cached(sql_free_key).bind(1, row.listed_key).run();
                break;
            case RowFate::doubtful:
                list(row, std::monostate{});
                break;
        }
    }

    /// An answer that wasn't meant for this row must not send it twice.
    void decide(const OpenRow& row) {
        const bool is_named = has_same_keys_ && request_.unpaid != all_rows;
        const RowVerdict verdict = is_named ? RowVerdict() : judge_by_resemblance(row.facts);
        if (row.is_unpaid && verdict.fate != RowFate::fresh) {
            const bool is_copied =
                verdict.fate == RowFate::unacked && copy(row.key, verdict.pour_id) > 0;
            ++(is_copied ? report_.copied : report_.sent_before);
        } else if (row.is_unpaid) {
            if (copy(row.key, fmt::format("{}{}", row.id_prefix, source_.catch_ups)) == 0) {
                has_refused_row_ = true;
                return;
            }
            ++report_.copied;
        }
        list(row, Text{row.facts.values});
    }

    /// Central recognises a pour that it still has by its id.
    void resend_rows(const std::string& condition) {
        const std::string find_pour = "SELECT 1 FROM pours WHERE " + has_id_prefix("client_tx_id");
        for (auto row = database_.prepare(sql_.select_rows(condition)); row.step();) {
            SourceRowFacts facts;
            facts.sent = ledger_.find(row.text(1));
            facts.values = facts.earlier_values = row.text(2);
            facts.has_time = row.integer(3) != 0;
            const std::vector<std::string> pour_ids = find_sent_ids(facts);
            for (const std::string& pour_id : pour_ids) {
                report_.copied += copy(row.value(0), pour_id);
            }
            // The agent resends a pour that is still in the journal by itself.
            if (pour_ids.empty() && !database_.cached(find_pour).bind(1, row.text(1)).step()) {
                report_not_resent(row.text(0));
            }
        }
    }

    void report_not_resent(std::string key) {
        ++report_.not_resent;
        std::vector<std::string>& keys = report_.not_resent_keys;
        keys.push_back(std::move(key));
        if (keys.size() > max_named_keys) {
            keys.erase(keys.begin());
        }
    }

    std::int64_t copy(const Value& key, const std::string& pour_id) {
        return database_.prepare(sql_.copy_one_row()).bind(1, pour_id).bind(2, key).run();
    }

    void list(const OpenRow& row, const Value& values) {
        database_.cached(sql_list_row).bind(1, row.listed_key).bind(2, values).run();
    }

    void install_triggers() {
        for (const std::string& name : report_.replaced_triggers) {
            database_.exec("DROP TRIGGER " + quote_name(name));
        }
        forget_manual_triggers(database_, source_.table);
        drop_source_triggers(database_);
        database_.exec(sql_drop_relay);
        // The program's own triggers may need functions that only it has.
        const bool could_compile = !trigger_error(database_, source_.table);
        database_.exec(sql_.create_relay());
        for (const auto& [name, text] : sql_.triggers()) {
            database_.exec(text);
        }
        if (const auto error = trigger_error(database_, source_.table); error && could_compile) {
            throw Error(ErrorKind::storage, "sqlite", *error, "");
        }
        store_source(database_, source_);
    }

    Database& database_;
    const ConnectRequest& request_;
    const Source& source_;
    const Source& before_;  ///< without an id if there was none
    SourceSql sql_;
    SourceLedger ledger_;
    bool has_same_keys_;
    bool is_list_stale_ = false;
    bool accepts_changes_ = false;
    bool has_refused_row_ = false;  ///< by a constraint; it stays doubtful
    ConnectReport report_;
};

}  // namespace

ConnectReport catch_up(
    Database& database, ConnectRequest request, const std::optional<Source>& before
) {
    request.source.id = next_source_id(database, before, request.source);
    request.source.catch_ups = before ? before->catch_ups + 1 : 0;
    request.source.is_stopped = false;
    const Source earlier = before.value_or(Source());
    if (earlier.id == request.source.id &&
        lower_case(earlier.key) != lower_case(request.source.key)) {
        refuse_while_pours_wait(database);
    }
    ConnectReport report = CatchUp(database, request, earlier).run();
    test_stop_at("source.caught_up");
    return report;
}

void drop_source_triggers(Database& database) {
    for (const auto& [name, sql] : installed_triggers(database)) {
        database.exec("DROP TRIGGER " + quote_name(name));
    }
}

bool is_connected(Database& database, const Source& source) {
    const auto own = read_stored_source(database);
    return own && own->catch_ups == source.catch_ups &&
           installed_triggers(database) == SourceSql(source).triggers() &&
           has_table(database, source_rows_table) &&
           database.integer("SELECT count(*) FROM pragma_index_info('_tapline_source_values')") >
               0 &&
           manual_triggers_on(database, source.table).empty();
}

}  // namespace tapline::journal
