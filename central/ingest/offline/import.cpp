#include "central/ingest/offline/import.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"
#include "central/ingest/fleet/registry.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/settle/booking/added_values.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/hold_guard.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "central/ingest/settle/recovery/twins.hpp"
#include "central/ingest/settle/settler.hpp"
#include "common/error.hpp"

namespace asio = boost::asio;

namespace tapline::offline {

namespace {

/// A lock or a restart of PostgreSQL; after that a person looks.
constexpr int max_tries = 10;
constexpr std::chrono::milliseconds try_pause{500};

struct JournalCursorRow {
    std::string controller;
    std::optional<Seq> cursor;
    pg::Bytes hash;
    bool closed = false;
    bool contested = false;
};

constexpr pg::Statement find_place{
    "import_place",
    "SELECT j.controller, c.cursor, c.hash, c.closed_at IS NOT NULL, j.contested_at IS NOT NULL"
    " FROM tapline.journal j"
    " LEFT JOIN tapline.cursor c ON c.journal_id = j.journal_id AND c.epoch = $2::bigint"
    " WHERE j.journal_id = $1::uuid"};

// As after a hello, settling then knows that a batch isn't the end of the backlog.
constexpr pg::Statement raise_max_seq{
    "import_max_seq",
    "UPDATE tapline.journal SET max_seq = greatest(max_seq, $2::bigint)"
    " WHERE journal_id = $1::uuid"};

constexpr pg::Statement find_controller{
    "import_controller", "SELECT 1 FROM tapline.controller WHERE name = $1::text"};

// $1 journal_id, $2 row_hash: whatever epoch brought them
constexpr pg::Statement count_waiting{
    "import_waiting",
    "SELECT q.code, count(*) FROM tapline.quarantine q"
    " WHERE q.journal_id = $1::uuid AND q.row_hash = ANY($2::bytea[]) AND q.state = 'waiting'"
    " GROUP BY q.code"};

/// Where central stands with the journal of the file.
struct Place {
    std::string controller;
    bool known = false;
    Seq cursor = 0;
    RowHash hash{};
};

Error refuse(const char* code, const std::string& what, const std::string& hint) {
    return {ErrorKind::refused, code, what, hint};
}

Place new_place(pg::Session& session, const ImportOptions& options, const Verified& file) {
    const auto& id = file.header.journal_id;
    if (options.controller.empty()) {
        throw refuse(
            "unknown_journal",
            fmt::format("central doesn't know journal {}", id),
            "give --device NAME, with the name under which the device is or will be enrolled"
        );
    }
    if (session.exec(find_controller, options.controller).empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_controller",
            fmt::format("there is no controller {}", options.controller),
            "`tapline-central devices list` lists the controllers; `devices enroll` adds "
            "one"
        );
    }
    return {options.controller, false, 0, {}};
}

Place find(pg::Session& session, const ImportOptions& options, const Verified& file) {
    const auto& header = file.header;
    const auto found = session.exec(find_place, header.journal_id, header.epoch);
    if (found.empty()) {
        return new_place(session, options, file);
    }
    const auto row = pg::decode<JournalCursorRow>(found[0]);
    if (!options.controller.empty() && options.controller != row.controller) {
        throw refuse(
            "not_yours",
            fmt::format("journal {} belongs to {}", header.journal_id, row.controller),
            "leave --device out, or see `tapline-central devices move`"
        );
    }
    if (!row.cursor) {
        throw refuse(
            "unknown_epoch",
            fmt::format("central never granted epoch {} to this journal", header.epoch),
            "let the device connect to central first, so that it gets an epoch that central knows"
        );
    }
    if (row.closed) {
        throw refuse(
            "epoch_closed",
            fmt::format(
                "epoch {} of this journal is closed: another side of its fork was chosen",
                header.epoch
            ),
            "`tapline-central devices forks` shows the details"
        );
    }
    if (row.contested) {
        throw refuse(
            "two_alive",
            "two devices report this journal at once",
            "decide with `tapline-central devices forks` first"
        );
    }
    return {row.controller, true, *row.cursor, settle::stored_hash(row.hash.value)};
}

void check_gap(const Place& place, const Verified& file) {
    if (file.header.first_seq - 1 > place.cursor) {
        throw Error(
            ErrorKind::data,
            "gap",
            fmt::format(
                "the file begins with pour {}, but central needs {} next",
                file.header.first_seq,
                place.cursor + 1
            ),
            fmt::format(
                "at the device: tapline-agent journal export FILE -o OUT --from-seq {}",
                place.cursor + 1
            )
        );
    }
}

Error fork_at(Seq seq) {
    return {
        ErrorKind::data,
        "fork",
        fmt::format("the file's pour {} isn't the one that central has under that number", seq),
        "nothing was settled. If the tap's program has migrated its table, export again without "
        "--all. Otherwise the file comes from a restored or copied SD card: let the device connect "
        "to central, which gives it a new epoch (docs/reference/forks.md)"};
}

/// A batch of which central has a part: what it has must be the same. Rows that were duplicates
/// left nothing to compare.
void compare(pg::Session& session, const wire::Batch& batch, const Place& place) {
    if (const auto seq = settle::find_archived_mismatch(session, batch)) {
        throw fork_at(*seq);
    }
    std::map<Seq, std::string> kept;
    for (const auto row : session.exec(
             settle::sql::find_hashes,
             batch.journal_id,
             batch.epoch,
             batch.first_seq,
             std::min(batch.last_seq, place.cursor)
         )) {
        kept[row.integer(0)] = row.bytes(1);
    }
    RowHash hash = batch.prev_hash;
    for (const auto& row : batch.rows) {
        if (row.seq > place.cursor) {
            break;
        }
        hash = batch.truncated ? batch.hash : next_hash(hash, row);
        const auto found = kept.find(row.seq);
        const bool differs = found != kept.end() && found->second != settle::hash_bytes(hash);
        if (differs || (row.seq == place.cursor && hash != place.hash)) {
            throw fork_at(row.seq);
        }
    }
}

[[noreturn]] void give_up(const wire::Problem& problem) {
    if (problem.code == "hold") {
        throw refuse(
            "hold",
            fmt::format("central is on hold: {}", problem.detail),
            "run this again when the hold is over; it resumes where it stopped"
        );
    }
    const bool later = problem.action == "retry";
    throw Error(
        later ? ErrorKind::unreachable : ErrorKind::data,
        problem.code,
        fmt::format("{}: {}", problem.title, problem.detail),
        "the pours settled so far are kept; run this again to resume"
    );
}

settle::Outcome settle_one(
    settle::Settler& settler, const std::string& controller, const wire::Batch& batch
) {
    asio::io_context io;
    auto answer = asio::co_spawn(io, settler.settle(controller, batch), asio::use_future);
    io.run();
    return answer.get();
}

wire::Ack settle_patiently(
    settle::Settler& settler, const std::string& controller, const wire::Batch& batch
) {
    for (int left = max_tries;; --left) {
        auto outcome = settle_one(settler, controller, batch);
        if (outcome) {
            return std::move(*outcome);
        }
        const auto& problem = outcome.error();
        if (problem.action != "retry" || left == 1) {
            give_up(problem);
        }
        std::this_thread::sleep_for(try_pause);
    }
}

/// For a dry run: not settled by this journal, nor in `pours` by way of another.
std::int64_t count_new(pg::Session& session, const wire::Batch& batch, Seq cursor) {
    std::int64_t rows = 0;
    std::vector<std::string> ids;
    for (const auto& row : batch.rows) {
        if (row.seq > cursor) {
            ++rows;
            ids.push_back(settle::storable_id(row));
        }
    }
    std::erase(ids, "");
    if (ids.empty()) {
        return rows;
    }
    const pours::Scope reading(session);
    const auto& rules = *bar::use_rules(session).rules;
    const auto known = settle::find_pours(session, rules, {ids.begin(), ids.end()});
    return rows - std::count_if(ids.begin(), ids.end(), [&known](const std::string& id) {
               return known.contains(id);
           });
}

void add_waiting(pg::Session& session, const wire::Batch& batch, ImportResult& result) {
    pg::ArrayBuilder hashes;
    RowHash hash = batch.prev_hash;
    for (const auto& row : batch.rows) {
        hash = batch.truncated ? batch.hash : next_hash(hash, row);
        hashes.bytes(settle::hash_bytes(hash));
    }
    for (const auto row : session.exec(count_waiting, batch.journal_id, hashes)) {
        result.quarantined[std::string(row.text(0))] += row.integer(1);
    }
}

/// Stores the added values that known rows lack. Call it once the whole file has been compared.
void complete_known_rows(
    const std::filesystem::path& file,
    pg::Session& session,
    const ImportOptions& options,
    ImportResult& result
) {
    ExportReader reader(file);
    for (auto batch = reader.next(); batch && batch->first_seq <= result.cursor;
         batch = reader.next()) {
        const auto has_values = [](const RawPour& row) { return !row.more.empty(); };
        if (std::ranges::none_of(batch->rows, has_values)) {
            continue;
        }
        pg::Transaction transaction(session);
        if (!options.dry_run) {
            settle::begin_writing(session);
        }
        result.completed_rows += settle::store_missing_values(session, *batch, result.cursor);
        if (!options.dry_run) {
            transaction.commit();
        }
    }
}

/// Before the first pour, and not before all that can be compared was: a refusal leaves no trace.
void begin(
    pg::Session& session, const Place& place, const Verified& file, const ImportOptions& options
) {
    const auto& header = file.header;
    pg::Transaction transaction(session);
    if (!place.known) {
        fleet::register_journal(session, place.controller, header.journal_id, header.epoch);
    }
    session.exec(raise_max_seq, header.journal_id, file.end.last_seq);
    session.exec(
        fleet::insert_event,
        place.controller,
        "imported",
        options.who,
        fmt::format(
            "journal {} epoch {}, pours {} to {}, sha256 {}",
            header.journal_id,
            header.epoch,
            header.first_seq,
            file.end.last_seq,
            to_hex(file.end.sha256)
        )
    );
    transaction.commit();
}

/// Reads the file again: what was settled meanwhile, here or by the device, the cursor tells.
void settle_rest(
    ExportReader& reader,
    pg::Session& session,
    const Place& place,
    ImportResult& result,
    const ImportOptions& options
) {
    std::atomic<std::int64_t> taken{0};
    std::optional<settle::Settler> settler;
    while (const auto batch = reader.next()) {
        if (batch->first_seq <= place.cursor) {
            compare(session, *batch, place);
        }
        if (options.dry_run) {
            taken += count_new(session, *batch, place.cursor);
        } else if (batch->last_seq > place.cursor) {
            if (!settler) {
                begin(session, place, result.file, options);
                settle::SettleOptions settling;
                settling.database_url = options.database_url;
                settling.price_from_journal = options.price_from_journal;
                settling.guess_uncertain = options.guess_uncertain;
                settling.taken = &taken;
                settler.emplace(settling);
            }
            const auto ack = settle_patiently(*settler, place.controller, *batch);
            result.acked_through = std::max(result.acked_through, ack.acked_through);
        }
        add_waiting(session, *batch, result);
    }
    result.fresh_rows = taken;
    result.known_rows = result.file.end.rows - result.fresh_rows;
}

}  // namespace

ImportResult import_pours(const std::filesystem::path& file, const ImportOptions& options) {
    ImportResult result;
    result.file = verify_export(file);
    pg::Session session({.url = options.database_url, .application_name = "tapline import"});
    const auto place = find(session, options, result.file);
    check_gap(place, result.file);
    constexpr auto revoked_sql =
        "SELECT FROM tapline.controller WHERE name = $1 AND status = 'revoked'";
    if (options.on_revoked && !session.query(revoked_sql, place.controller).empty()) {
        options.on_revoked(place.controller);
    }
    result.controller = place.controller;
    result.new_journal = !place.known;
    result.cursor = place.cursor;
    result.acked_through = place.cursor;
    ExportReader reader(file);
    settle_rest(reader, session, place, result, options);
    complete_known_rows(file, session, options, result);
    return result;
}

}  // namespace tapline::offline
