#include "agent/journal/pours/held_copies.hpp"

#include <string>
#include <string_view>

#include "agent/journal/file/first_column.hpp"
#include "common/error.hpp"
#include "common/salvage_note.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_create_held = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_held (seq INTEGER PRIMARY KEY, client_tx_id TEXT, pour TEXT)
)sql";
constexpr std::string_view sql_has_held =
    "SELECT count(*) FROM sqlite_schema WHERE name = '_tapline_held'";

}  // namespace

void save_held_copies(Database& database, Rows& rows, std::span<const Seq> seqs) {
    if (seqs.empty() || !has_guards(database)) {
        return;  // a rebuilt table may have reused the numbers of the pours that it left out
    }
    const Seq too_old = rows.max_seq() - max_held_copies;
    database.exec(sql_create_held);
    delete_held_copies(database, too_old);
    auto insert = database.prepare("INSERT OR REPLACE INTO _tapline_held VALUES (?1, ?2, ?3)");
    const auto save = [&](RawPour&& pour) {
        std::string json = wire::encode_row(pour);
        if (json.size() > max_held_copy_bytes) {
            pour.more.clear();
            json = wire::encode_row(pour);
        }
        // A damaged pour must not return as a sound one.
        const Value* id = pour.find("client_tx_id");
        if (id != nullptr && pour.find(salvage_column) == nullptr &&
            json.size() <= max_held_copy_bytes) {
            insert.bind(1, pour.seq).bind(2, *id).bind(3, std::string_view(json)).run();
        }
        return false;
    };
    try {
        for (const Seq seq : seqs) {
            if (seq > too_old) {
                rows.read_whole(seq - 1, seq, save);
            }
        }
    } catch (const Error& error) {
        // If the tap has just dropped a column, the repair makes the copies.
        if (error.code() != "sqlite") {
            throw;
        }
    }
}

void delete_held_copies(Database& database, Seq through) {
    if (first_integer(database.cached(sql_has_held)) != 0) {
        database.cached("DELETE FROM _tapline_held WHERE seq <= ?1").bind(1, through).run();
    }
}

}  // namespace tapline::journal
