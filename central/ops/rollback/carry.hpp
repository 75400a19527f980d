// Tracks the data of the bar's own programs, so that a rollback can report what it would lose. Data
// written by settling doesn't count, because agents resend those pours.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Columns of the bar's tables, by the table's name as SQL has it ("public.kegs").
using Columns = std::map<std::string, std::vector<std::string>>;
[[nodiscard]] Columns read_columns(pg::Session& session);

/// Whether settling writes that column of the bar's: a balance, a volume.
[[nodiscard]] bool is_settled(const std::string& table, const std::string& column);

/// A checksum for each table of `base` over the columns that it had then, but those that settling
/// writes; of what has come since, apart: "public.kegs.note", "public.more". Guests' balances and
/// kegs' volumes count by what receipts don't explain: a top-up, a refilled keg. The states of kegs
/// and taps don't count, since settling sets them, too.
using Fingerprint = std::map<std::string, std::string>;
/// The checksum of nothing.
inline constexpr std::string_view no_rows = "0:0";
/// Names to look at; empty: all.
using Wanted = std::function<bool(const std::string& name)>;
[[nodiscard]] Fingerprint fingerprint(
    pg::Session& session, const Columns& base, const Wanted& wanted = {}
);

/// The rows and values that a name of a Fingerprint stands for.
struct Subject {
    enum class Kind { table, new_table, new_column, account };
    Kind kind = Kind::table;
    std::string table;
    std::string column;          ///< of a new column or an account
    std::string where = "true";  ///< SQL about row t
    std::string settled = "0";   ///< SQL: what settling has taken from the account in row t
    std::string join{};          ///< which `settled` needs
};

/// nullopt: the database has nothing of that name.
[[nodiscard]] std::optional<Subject> subject_of(
    pg::Session& session, const Columns& base, const std::string& name
);

/// Whether the name was there when `base` was read: a table, or an account of one.
[[nodiscard]] bool was_there(const Columns& base, const std::string& name);

/// What is still there of `base`: a dropped column can't be compared.
[[nodiscard]] Columns common(const Columns& base, const Columns& now);

/// Names that differ between two of them, or are in one only and not empty there. Pure.
[[nodiscard]] std::vector<std::string> changed(const Fingerprint& before, const Fingerprint& now);

/// Checksums add up over rows, so the same edit moves a table's checksum by the same amount,
/// whatever its other rows are. The amount is taken modulo 2^64. Pure.
[[nodiscard]] std::uint64_t checksum_shift(std::string_view from, std::string_view to);

/// Pours of the failed database that agents can't send again to its restored copy: their devices
/// may have deleted them since, or are retired. One line each.
[[nodiscard]] std::vector<std::string> not_sent_again(pg::Session& failed, pg::Session& copy);

/// Devices send pours since the backup again, and those are charged by what the copy knows of kegs
/// and prices. Empty: that is the same.
[[nodiscard]] std::string charged_otherwise(pg::Session& failed, pg::Session& copy);

/// Whether tapline is installed, and at its head. That holds for both databases of a restore,
/// unless it undoes tapline's installation.
[[nodiscard]] bool has_tapline(pg::Session& session);

/// Whether receipts are there and refer to public.pours.
[[nodiscard]] bool has_receipts(pg::Session& session);

/// Whether settling goes into tables of the bar's own design, whatever their names.
[[nodiscard]] bool has_own_tables(pg::Session& session);

/// Those of such tables that the rules' writing statements name. If pours are sent again after a
/// restore, newer rows of these would count them twice.
[[nodiscard]] std::set<std::string> own_settled_tables(pg::Session& session);

/// The same tables, or none if the copy has every charge of the failed database.
[[nodiscard]] std::set<std::string> tables_with_resent_pours(
    pg::Session& failed, pg::Session& copy
);

/// Besides receipts, the rows of these tables move money or beer.
inline constexpr const char* adjustment_tables[] = {"tapline.correction", "tapline.write_off"};

/// Returns the sum of all receipts.
[[nodiscard]] std::int64_t charged_cents(pg::Session& session);

/// What people decided about quarantined pours and the copy doesn't know.
[[nodiscard]] std::int64_t decisions_since(pg::Session& failed, pg::Session& copy);

/// Nobody else writes into the bar's tables until the session ends or its transaction does.
/// Readers are kept out of the tables in `exclusive` too.
void lock_writers_out(
    pg::Session& session, const Columns& tables, const std::vector<std::string>& exclusive = {}
);

}  // namespace tapline::change
