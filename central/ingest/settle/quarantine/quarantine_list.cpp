// Reads the quarantine and its decisions (quarantine.hpp).
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "common/error.hpp"

namespace tapline::settle {

namespace {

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

}  // namespace

void throw_not_waiting(pg::Session& session, std::int64_t id) {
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
        throw_not_waiting(session, id);
    }
    std::string who;
    return decode_item(decided[0], who);
}

std::vector<PastDecision> decisions_on(pg::Session& session, std::int64_t id) {
    return pg::decode_all<PastDecision>(session.exec(list_decisions, id));
}

}  // namespace tapline::settle
