#include "central/ingest/settle/booking/added_values.hpp"

#include <atomic>
#include <cmath>
#include <map>
#include <string_view>
#include <variant>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "common/spdlog.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::settle {

namespace {

// $1 pour_id, $2 values. A stored value never changes, and an erased guest's values don't return.
// The nil UUID is the key of an erased guest.
constexpr pg::Statement upsert_pour_values{"settle_values", R"sql(
INSERT INTO tapline.pour_value AS v (pour_id, added, settled_at)
SELECT i.pour_id::text, i.added, coalesce(r.settled_at, now())
FROM unnest(coalesce($1, ARRAY[(NULL::tapline.receipt).pour_id]), $2::jsonb[]) AS i(pour_id, added)
LEFT JOIN tapline.receipt r ON r.pour_id = i.pour_id
WHERE r.guest_id::text IS DISTINCT FROM '00000000-0000-0000-0000-000000000000'
ON CONFLICT (pour_id) DO UPDATE SET added = excluded.added || v.added WHERE excluded.added || v.added <> v.added
)sql"};

// $1 journal_id, $2 epoch, $3 first seq, $4 last seq
constexpr pg::Statement find_receipt_keys{"settle_receipt_keys", R"sql(
SELECT r.seq, r.pour_id FROM tapline.receipt r
WHERE r.journal_id = $1::uuid AND r.epoch = $2::bigint AND r.seq BETWEEN $3::bigint AND $4::bigint
)sql"};

using ValuesByName = std::map<std::string_view, const Value*>;
/// The order of the keys is also the order in which concurrent transactions lock the rows.
using ValuesByPour = std::map<std::string, ValuesByName>;

void collect_values(ValuesByName& values, const RawPour& row) {
    for (const Column& column : row.more) {
        values.emplace(column.name, &column.value);
    }
}

bool fits_plain_json(const Value& value) {
    if (const auto* text = std::get_if<Text>(&value)) {
        return is_valid_utf8(text->bytes) && text->bytes.find('\0') == std::string::npos;
    }
    const auto* real = std::get_if<double>(&value);
    return real != nullptr && std::isfinite(*real);
}

/// Unlike the wire, jsonb holds every integer exactly, so integers stay numbers.
std::string values_json(const ValuesByName& values, bool lossless) {
    std::string json = "{";
    for (const auto& [name, value] : values) {
        json += json.size() > 1 ? "," : "";
        wire::append_quoted(json, name);
        json += ':';
        if (const auto* integer = std::get_if<std::int64_t>(value)) {
            json += std::to_string(*integer);
        } else if (lossless || fits_plain_json(*value)) {
            wire::append_value(json, *value);
        } else {
            json += "null";
        }
    }
    return json + '}';
}

std::int64_t store_values(
    pg::Session& session, const bar::Rules& rules, const ValuesByPour& values
) {
    if (values.empty()) {
        return 0;
    }
    // The rules are cached, and may be older than an upgrade or a grant.
    if (!rules.has_rollout_tables && !bar::has_rollout_tables(session)) {
        static std::atomic<bool> warned{false};
        if (!warned.exchange(true)) {
            spdlog::warn(
                "settle: the values of added columns aren't stored; upgrade to t0017_pour_values "
                "and repeat `tapline-central grants` (docs/added-values.md)"
            );
        }
        return 0;
    }
    pg::ArrayBuilder pour_ids, objects;
    for (const auto& [pour_id, by_name] : values) {
        pour_ids.text(pour_id);
        objects.text(values_json(by_name, true));
    }
    return session.exec(upsert_pour_values, pour_ids, objects).affected();
}

}  // namespace

std::string added_values_for_rules(const RawPour& row) {
    ValuesByName values;
    collect_values(values, row);
    return values_json(values, false);
}

void settle_added_values(
    pg::Session& session, const bar::Rules& rules, const std::vector<SettleRow>& rows
) {
    ValuesByPour values;
    pg::ArrayBuilder ids, objects;
    for (const SettleRow& row : rows) {
        if (row.raw->more.empty()) {
            continue;
        }
        const auto* duplicate = std::get_if<Duplicate>(&*row.decision);
        if (std::holds_alternative<Charge>(*row.decision) || row.claims_booking) {
            collect_values(values[row.pour_id], *row.raw);
            if (!rules.copy_added.empty()) {
                ids.text(std::get<CleanPour>(*row.pour).client_tx_id);
                objects.text(added_values_for_rules(*row.raw));
            }
        } else if (duplicate != nullptr && !duplicate->pour_id.empty()) {
            // The bar may have edited its row since, so a duplicate isn't copied into it.
            collect_values(values[duplicate->pour_id], *row.raw);
        }
    }
    store_values(session, rules, values);
    if (!ids.empty()) {
        session.exec(rules.copy_added, ids, objects);
    }
}

std::int64_t store_missing_values(pg::Session& session, const wire::Batch& batch, Seq cursor) {
    std::map<Seq, std::string> receipts;
    for (const pg::Row row : session.exec(
             find_receipt_keys, batch.journal_id, batch.epoch, batch.first_seq, batch.last_seq
         )) {
        receipts.emplace(row.integer(0), row.text(1));
    }
    ValuesByPour values;
    std::map<std::string, const RawPour*> without_receipt;
    std::vector<std::string_view> ids;
    for (const RawPour& row : batch.rows) {
        if (row.seq > cursor || row.more.empty()) {
            continue;
        }
        if (const auto receipt = receipts.find(row.seq); receipt != receipts.end()) {
            collect_values(values[receipt->second], row);
        } else {
            ids.emplace_back(without_receipt.emplace(storable_id(row), &row).first->first);
        }
    }
    const bar::Rules& rules = *bar::use_rules(session).rules;
    if (!ids.empty()) {
        for (const auto& [id, existing] : find_pours(session, rules, ids)) {
            const RawPour& row = *without_receipt.at(std::string(id));
            const auto pour = readable_part(row);
            if (pour && std::holds_alternative<Duplicate>(compare_existing(*pour, existing))) {
                collect_values(values[existing.pour_id], row);
            }
        }
    }
    return store_values(session, rules, values);
}

}  // namespace tapline::settle
