#include "agent/journal/schema/repair/omitted_pours.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/pours/held_copies.hpp"
#include "agent/journal/pours/salvage_notes.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/shape.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_count_omitted = R"sql(
SELECT count(*) FROM _tapline_held WHERE seq > (SELECT acked_through FROM tapline_journal)
    AND client_tx_id NOT IN (SELECT p.client_tx_id FROM pours AS p WHERE p.client_tx_id IS NOT NULL)
)sql";
constexpr std::string_view sql_last_of_copies =
    "SELECT max(seq) FROM (SELECT seq FROM _tapline_held ORDER BY seq LIMIT ?1)";
constexpr std::string_view sql_read_omitted = R"sql(
SELECT pour FROM _tapline_held AS h
WHERE seq > (SELECT acked_through FROM tapline_journal) AND seq <= ?1
    AND NOT EXISTS (SELECT 1 FROM pours AS p WHERE p.client_tx_id = h.client_tx_id)
ORDER BY seq)sql";
// A rebuild that changed the ids has kept the pour, which must not be charged twice.
constexpr std::string_view sql_similar_pour = R"sql(
SELECT json_object('why', 'restored after a rebuild, which may have kept it under another id',
                   'similar_id', CAST(kept.client_tx_id AS TEXT))
FROM pours AS restored CROSS JOIN pours AS kept
WHERE restored.seq = ?1 AND kept.seq > (SELECT acked_through FROM tapline_journal)
    AND kept.seq <= ?2 AND kept.card_uid IS restored.card_uid
    AND kept.volume_ml IS restored.volume_ml AND coalesce(kept.duration_ms = restored.duration_ms, 1)
LIMIT 1)sql";

/// Returns false if a constraint of the new table refuses the row.
bool insert_held_pour(Database& database, const std::vector<Column>& columns) {
    std::string names;
    std::string places;
    for (const auto& column : columns) {
        names += ", " + quote_name(column.name);
        places += ", ?";
    }
    auto insert = database.prepare(
        fmt::format("INSERT OR IGNORE INTO pours (status{}) VALUES ('held'{})", names, places)
    );
    int place = 0;
    for (const auto& column : columns) {
        insert.bind(++place, column.value);
    }
    return insert.run() != 0;
}

bool restore_pour(Database& database, RawPour pour) {
    if (pour.find("recorded_at") == nullptr) {
        pour.columns.push_back({"recorded_at", {}});  // its default would be today
    }
    auto whole = pour.columns;
    for (const auto& column : read_column_info(database, "pours")) {
        const auto added = std::ranges::find(pour.more, column.name, [](const Column& value) {
            return lower_case(value.name);
        });
        if (added != pour.more.end() && column.kind == ColumnInfo::Kind::ordinary) {
            whole.push_back(*added);
        }
    }
    return insert_held_pour(database, whole) || insert_held_pour(database, pour.columns);
}

/// One unusable copy must not stop the repair, which all other pours wait for.
bool try_restore_pour(Database& database, const std::string& json) {
    RawPour pour;
    try {
        pour = wire::decode_row(json);
    } catch (const Error&) {
        return false;
    }
    try {
        return restore_pour(database, pour);
    } catch (const Error& error) {
        if (error.code() != "sqlite" && error.code() != "constraint") {
            throw;
        }
        return false;
    }
}

}  // namespace

std::int64_t count_omitted_pours(Database& database) {
    const bool comparable =
        !has_guards(database) && !compile_error(database, std::string(sql_count_omitted));
    return comparable ? database.integer(sql_count_omitted) : 0;
}

bool restore_omitted_pours(Database& database, Seq last_kept, std::int64_t limit) {
    if (!has_table(database, "_tapline_held")) {
        return false;
    }
    const Seq through = first_integer(database.prepare(sql_last_of_copies).bind(1, limit));
    for (const auto& json : all_texts(database.prepare(sql_read_omitted).bind(1, through))) {
        if (!try_restore_pour(database, json)) {
            spdlog::error(
                "{}: this unsent pour can't be restored, so book it by hand: {}",
                database.file().string(),
                printable(json, max_held_copy_bytes)
            );
            continue;
        }
        const Seq seq = database.integer("SELECT max(seq) FROM pours");
        for (const auto& note :
             all_texts(database.prepare(sql_similar_pour).bind(1, seq).bind(2, last_kept))) {
            SalvageNotes(database).add_row(seq, note);
        }
    }
    delete_held_copies(database, through);
    return through != 0;
}

}  // namespace tapline::journal
