#include "central/ingest/settle/quarantine.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/journal_shapes.hpp"
#include "central/ingest/settle/ladder.hpp"
#include "central/ingest/settle/pour_time.hpp"
#include "central/ingest/settle/prepare.hpp"
#include "central/ingest/settle/repair.hpp"
#include "central/ingest/settle/rows.hpp"
#include "central/ingest/settle/salvaged_twin.hpp"
#include "central/ingest/settle/statements.hpp"
#include "central/ingest/settle/stored_hash.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/salvage_note.hpp"
#include "common/test_pour.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr const char* lock_timeout = "2s";

constexpr std::string_view has_quarantine_sql =
    "SELECT to_regclass('tapline.quarantine_decision') IS NOT NULL";

// {} is the direction of the order.
constexpr std::string_view list_items =
    "SELECT q.quarantine_id, j.controller, q.journal_id, q.epoch, q.seq, q.revision, q.code,"
    " q.detail, q.state, q.client_tx_id,"
    " to_char(q.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"'), q.raw"
    " FROM tapline.quarantine q JOIN tapline.journal j ON j.journal_id = q.journal_id"
    " WHERE ($1::text IN ('', q.code, split_part(q.code, '/', 1)))"
    " AND ($2::text = '' OR q.journal_id::text = $2::text)"
    " AND (q.state = 'waiting' OR $3::boolean) AND q.quarantine_id > $4::bigint"
    " ORDER BY q.quarantine_id {} LIMIT $5::bigint";

constexpr pg::Statement list_decisions{
    "quar_decisions",
    "SELECT d.action, d.who, d.reason, d.outcome,"
    " to_char(d.decided_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"')"
    " FROM tapline.quarantine_decision d WHERE d.quarantine_id = $1::bigint"
    " ORDER BY d.decision_id LIMIT 100"};

// The same columns as list_items, of a row that has left the quarantine.
constexpr pg::Statement find_decided{
    "quar_decided",
    "SELECT d.quarantine_id, coalesce(j.controller, ''), d.journal_id, d.epoch, d.seq, '', d.code,"
    " '', d.outcome, NULL::text,"
    " to_char(d.decided_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"'), d.raw, d.who"
    " FROM tapline.quarantine_decision d"
    " LEFT JOIN tapline.journal j ON j.journal_id = d.journal_id"
    " WHERE d.quarantine_id = $1::bigint ORDER BY d.decision_id DESC LIMIT 1"};

constexpr pg::Statement lock_item{
    "quar_lock",
    "SELECT q.journal_id, q.epoch, q.row_hash, q.revision, q.raw, q.code, q.state,"
    " q.time_quality, (extract(epoch FROM q.recorded_at) * 1000000)::bigint,"
    " (extract(epoch FROM q.corrected_at) * 1000000)::bigint,"
    " (extract(epoch FROM q.created_at) * 1000000)::bigint"
    " FROM tapline.quarantine q WHERE q.quarantine_id = $1::bigint FOR UPDATE"};

constexpr pg::Statement take_out{
    "quar_out", "DELETE FROM tapline.quarantine WHERE quarantine_id = $1::bigint"};

constexpr pg::Statement note_reason{
    "quar_reason",
    "UPDATE tapline.quarantine SET code = $2::text, detail = $3::text"
    " WHERE quarantine_id = $1::bigint"};

constexpr pg::Statement mark_dismissed{
    "quar_dismiss",
    "UPDATE tapline.quarantine SET state = 'dismissed' WHERE quarantine_id = $1::bigint"};

constexpr pg::Statement log_decision{
    "quar_log",
    "INSERT INTO tapline.quarantine_decision (quarantine_id, journal_id, epoch, seq, row_hash, raw,"
    " code, action, who, reason, outcome, pour_id)"
    " VALUES ($1::bigint, $2::uuid, $3::bigint, $4::bigint, $5::bytea, $6::bytea, $7::text,"
    " $8::text, $9::text, $10::text, $11::text, $12)"};

// The journal's row lock orders the releases of a journal: an id is visible only after all below
// it.
constexpr pg::Statement add_release{
    "quar_release",
    "WITH next AS (UPDATE tapline.journal SET last_release = last_release + 1"
    "  WHERE journal_id = $1::uuid RETURNING journal_id, last_release)"
    " INSERT INTO tapline.release (journal_id, id, epoch, seq, outcome)"
    " SELECT n.journal_id, n.last_release, $2::bigint, $3::bigint, $4::text FROM next n"};

/// The row under its lock.
struct Item {
    std::int64_t id = 0;
    std::string journal_id;
    std::int64_t epoch = 0;
    std::string revision;
    RowHash hash{};
    pg::Bytes raw_bytes;
    RawPour raw;
    std::string code;
    PourTime time;
    std::int64_t received_us = 0;
};

/// The last row that a salvage writes. It holds no pour, so dismissing it costs nobody anything.
bool is_salvage_report(const Item& item) {
    const auto* note = std::get_if<Text>(item.raw.find(salvage_column));
    return item.code == salvaged_code && note != nullptr &&
           note->bytes.starts_with(fmt::format(R"({{"why":"{}")", salvage_report_reason)) &&
           item.raw.find("volume_ml") == nullptr;
}

/// `more` receives the columns that follow those of list_items.
QuarantineItem decode_item(const pg::Row& row, auto&... more) {
    QuarantineItem item;
    pg::Bytes raw;
    pg::decode_into(
        row,
        item.id,
        item.controller,
        item.journal_id,
        item.epoch,
        item.seq,
        item.revision,
        item.code,
        item.detail,
        item.state,
        item.client_tx_id,
        item.created_at,
        raw,
        more...
    );
    item.raw = std::move(raw.value);
    return item;
}

[[noreturn]] void not_there(pg::Session& session, std::int64_t id) {
    const auto decided = session.exec(find_decided, id);
    if (!decided.empty()) {
        std::string who;
        const QuarantineItem item = decode_item(decided[0], who);
        throw Error(
            ErrorKind::refused,
            "decided",
            fmt::format(
                "pour {} has left the quarantine: {} by {} at {}",
                id,
                item.state,
                who,
                item.created_at
            ),
            fmt::format(
                "nothing was changed; `tapline-central quarantine show {}` shows the details", id
            )
        );
    }
    throw Error(
        ErrorKind::usage,
        "not_in_quarantine",
        fmt::format("no pour {} is in quarantine", id),
        "`tapline-central quarantine list` shows the waiting pours"
    );
}

void begin_move(pg::Session& session) {
    const auto begun = session.exec(sql::begin, lock_timeout);
    const auto reason = begun[0].optional_text(1);
    if (reason || !begun[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "hold",
            fmt::format("central is on hold: {}", reason.value_or("it is being changed")),
            "try again when the hold is over"
        );
    }
}

Item lock(pg::Session& session, std::int64_t id) {
    const auto found = session.exec(lock_item, id);
    if (found.empty()) {
        not_there(session, id);
    }
    Item item;
    pg::Bytes hash;
    std::string_view state;
    std::string_view quality;
    pg::decode_into(
        found[0],
        item.journal_id,
        item.epoch,
        hash,
        item.revision,
        item.raw_bytes,
        item.code,
        state,
        quality,
        item.time.recorded_us,
        item.time.corrected_us,
        item.received_us
    );
    if (state != "waiting") {
        throw Error(
            ErrorKind::refused,
            "dismissed",
            fmt::format("pour {} was dismissed", id),
            "`tapline-central quarantine show` shows who dismissed it and why"
        );
    }
    item.id = id;
    item.hash = stored_hash(hash.value);
    item.raw = wire::decode_row(item.raw_bytes.value);
    item.time.quality = time_quality(quality);
    item.time.poured_us = item.time.corrected_us.value_or(item.received_us);
    return item;
}

void log(
    pg::Session& session,
    const Item& item,
    const std::string& action,
    const OperatorWord& word,
    const MoveResult& result
) {
    std::optional<std::string> pour_id;
    if (!result.pour_id.empty()) {
        pour_id = result.pour_id;
    }
    session.exec(
        log_decision,
        item.id,
        item.journal_id,
        item.epoch,
        item.raw.seq,
        bytea_of(item.hash),
        "\\x" + hex_of(item.raw_bytes.value),
        item.code,
        action,
        word.who,
        word.reason,
        result.outcome,
        pour_id
    );
}

void tell_journal(pg::Session& session, const Item& item, const std::string& outcome) {
    session.exec(add_release, item.journal_id, item.epoch, item.raw.seq, outcome);
}

/// An uncertain time was told by the row itself; what the row says may have been mended since.
PourTime time_for(const Item& item, const CleanPour& pour) {
    if (item.time.corrected_us) {
        return item.time;
    }
    ClockView view;
    view.received_us = item.received_us;
    return pour_time(pour, view);
}

Decision settle_item(
    pg::Session& session,
    const Item& item,
    const std::variant<CleanPour, Rejection>& pour,
    const std::string& keg_id,
    const DecideOptions& options,
    std::string& pour_id
) {
    const auto* clean = std::get_if<CleanPour>(&pour);
    const auto time = clean != nullptr ? time_for(item, *clean) : item.time;
    std::vector<SettleRow> rows(1);
    rows[0].journal_id = &item.journal_id;
    rows[0].epoch = item.epoch;
    rows[0].revision = &item.revision;
    rows[0].raw = &item.raw;
    rows[0].hash = &item.hash;
    rows[0].pour = &pour;
    rows[0].time = &time;
    rows[0].keg_id = keg_id;
    try {
        pg::Savepoint savepoint(session);
        settle_rows(session, rows, options);
        savepoint.release();
    } catch (const Error& error) {
        if (classify(error) != Fault::row) {
            throw;
        }
        const auto& name = error.sqlstate().empty() ? error.code() : error.sqlstate();
        return Rejection{fmt::format("settle_error/{}", name), one_line(error.what())};
    }
    pour_id = rows[0].pour_id;
    return *rows[0].decision;
}

/// is_as_recorded: none of the pour's values was replaced. Otherwise the replacement may be what
/// failed, and the row keeps its own cause.
MoveResult conclude(
    pg::Session& session,
    const Item& item,
    const Decision& decision,
    const std::string& pour_id,
    bool is_as_recorded
) {
    MoveResult result;
    result.id = item.id;
    if (const auto* rejection = std::get_if<Rejection>(&decision)) {
        result.outcome = "waiting";
        result.code = rejection->code;
        result.detail = printable(rejection->detail);
        if (is_as_recorded) {
            session.exec(note_reason, item.id, result.code, result.detail);
        }
        if (result.code == test_pour_code) {
            result.outcome = "dismissed";
            session.exec(mark_dismissed, item.id);
            // "settled": its row in the journal ends as it would have if it had come here at once.
            tell_journal(session, item, "settled");
        }
        return result;
    }
    const auto* duplicate = std::get_if<Duplicate>(&decision);
    result.outcome = duplicate != nullptr ? "duplicate" : "settled";
    result.pour_id = duplicate != nullptr ? duplicate->pour_id : pour_id;
    session.exec(take_out, item.id);
    tell_journal(session, item, "settled");
    return result;
}

/// If a booking is the sum of several pours, giving it to one of them charges the others twice.
void refuse_booked_sum(const RawPour& row, const Override& instead) {
    const auto recorded = check_pour(row);
    const auto* pour = std::get_if<CleanPour>(&recorded);
    if (pour != nullptr && !instead.separate && instead.volume_ml > pour->volume_ml) {
        throw Error(
            ErrorKind::refused,
            std::string(booking_ambiguous_code),
            fmt::format(
                "the tap measured {} ml, and the booking by hand may include other pours",
                pour->volume_ml
            ),
            "resolve each waiting pour without a volume; the guest then pays once for each"
        );
    }
}

Preview resolve_in_transaction(
    pg::Session& session, std::int64_t id, const Override& instead, const OperatorWord& word
) {
    begin_move(session);
    const auto item = lock(session, id);
    DecideOptions options;
    options.price_from_journal = word.price_from_journal;
    options.operator_decided = true;
    options.separate_from_booking = instead.separate;
    options.was_ambiguous = item.code == booking_ambiguous_code;
    std::string pour_id;
    auto words = instead;
    words.new_id = words.new_id || item.code == "conflict";
    RawPour scratch;
    const auto& row = translated(item.revision, item.raw, scratch);
    refuse_settled_twin(session, id, row);
    if (options.was_ambiguous) {
        refuse_booked_sum(row, instead);
    }
    const auto pour = repair(row, item.hash, words);
    const auto decision = settle_item(session, item, pour, instead.keg_id, options, pour_id);
    const bool is_as_recorded =
        instead.card_uid.empty() && !instead.tap_id && !instead.volume_ml && instead.keg_id.empty();
    const auto result = conclude(session, item, decision, pour_id, is_as_recorded);
    log(session, item, "resolve", word, result);
    if (const auto* charge = std::get_if<Charge>(&decision)) {
        return {
            result, charge->guest_id, charge->card_uid, charge->volume_ml, charge->amount_cents};
    }
    return {result, "", ""};
}

}  // namespace

void require_quarantine(pg::Session& session) {
    if (!session.run(has_quarantine_sql)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "behind_head",
            "this database has no quarantine, because the schema tapline is missing",
            "check which database DATABASE_URL names; if it is the right one, run "
            "`tapline-central upgrade`"
        );
    }
}

std::vector<QuarantineItem> list_quarantine(pg::Session& session, const QuarantineFilter& filter) {
    std::vector<QuarantineItem> items;
    for (const auto row : session.query(
             fmt::format(list_items, filter.newest_first ? "DESC" : "ASC"),
             filter.code,
             filter.journal_id,
             filter.dismissed,
             filter.after_id,
             std::clamp<std::int64_t>(filter.limit, 0, max_listed)
         )) {
        items.push_back(decode_item(row));
    }
    return items;
}

QuarantineItem find_quarantined(pg::Session& session, std::int64_t id) {
    QuarantineFilter filter;
    filter.dismissed = true;
    filter.after_id = id - 1;
    filter.limit = 1;
    auto items = list_quarantine(session, filter);
    if (!items.empty() && items.front().id == id) {
        return std::move(items.front());
    }
    const auto decided = session.exec(find_decided, id);
    if (decided.empty()) {
        not_there(session, id);
    }
    std::string who;
    return decode_item(decided[0], who);
}

std::vector<PastDecision> decisions_on(pg::Session& session, std::int64_t id) {
    return pg::decode_all<PastDecision>(session.exec(list_decisions, id));
}

MoveResult retry_quarantined(pg::Session& session, std::int64_t id, const OperatorWord& word) {
    pg::Transaction transaction(session);
    begin_move(session);
    const auto item = lock(session, id);
    RawPour scratch;
    std::variant<CleanPour, Rejection> pour =
        check_pour(translated(item.revision, item.raw, scratch));
    if (item.code == "row_too_large") {
        // The row was cut: what is left may look whole and isn't.
        pour = Rejection{item.code, "the row arrived truncated; resolve it by hand"};
    }
    DecideOptions options;
    options.price_from_journal = word.price_from_journal;
    options.was_ambiguous = item.code == booking_ambiguous_code;
    std::string pour_id;
    const auto decision = settle_item(session, item, pour, "", options, pour_id);
    auto result = conclude(session, item, decision, pour_id, true);
    log(session, item, "retry", word, result);
    transaction.commit();
    return result;
}

void retry_all(
    pg::Session& session,
    QuarantineFilter filter,
    const OperatorWord& word,
    const std::function<void(const MoveResult&)>& use
) {
    // Pages by ascending id; what comes in meanwhile is left for the next call, so there is an end.
    for (auto page = list_quarantine(session, filter); !page.empty();
         page = list_quarantine(session, filter)) {
        for (const auto& item : page) {
            try {
                use(retry_quarantined(session, item.id, word));
            } catch (const Error& error) {
                if (error.code() != "decided" && error.code() != "dismissed") {
                    throw;
                }
            }
        }
        filter.after_id = page.back().id;
        if (static_cast<std::int64_t>(page.size()) < filter.limit) {
            break;
        }
    }
}

MoveResult resolve_quarantined(
    pg::Session& session, std::int64_t id, const Override& instead, const OperatorWord& word
) {
    pg::Transaction transaction(session);
    auto result = resolve_in_transaction(session, id, instead, word).result;
    transaction.commit();
    return result;
}

Preview preview_resolving(
    pg::Session& session, std::int64_t id, const Override& instead, const OperatorWord& word
) {
    const pg::Transaction rolled_back(session);
    return resolve_in_transaction(session, id, instead, word);
}

std::optional<Preview> resolve_if(
    pg::Session& session,
    std::int64_t id,
    const Override& instead,
    const OperatorWord& word,
    const std::function<bool(const Preview&)>& agrees
) {
    pg::Transaction transaction(session);
    Preview done = resolve_in_transaction(session, id, instead, word);
    if (!agrees(done)) {
        return std::nullopt;
    }
    transaction.commit();
    return done;
}

MoveResult dismiss_quarantined(pg::Session& session, std::int64_t id, const OperatorWord& word) {
    pg::Transaction transaction(session);
    begin_move(session);
    const auto item = lock(session, id);
    if (access::environment_of(session).environment == access::Environment::production &&
        !is_salvage_report(item)) {
        throw Error(
            ErrorKind::refused,
            "production",
            "this is a production database: pours can't be dismissed here",
            "resolve it with a reason, or leave it waiting; nothing is lost"
        );
    }
    MoveResult result;
    result.id = id;
    result.outcome = "dismissed";
    session.exec(mark_dismissed, id);
    tell_journal(session, item, result.outcome);
    log(session, item, "dismiss", word, result);
    transaction.commit();
    return result;
}

}  // namespace tapline::settle
