#include "central/ingest/settle/booking/added_values.hpp"

#include <map>
#include <string_view>
#include <variant>

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/booking/column_value.hpp"
#include "central/ingest/settle/booking/copy_values.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "common/one_line.hpp"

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

// $1 names, $2 kinds, $3 pours, $4 examples, $5 the most rows. Values that no rule copies may come
// with every pour, so their row is locked only once a minute.
constexpr pg::Statement note_value_problems{"settle_value_problems", R"sql(
INSERT INTO tapline.value_problem AS v (name, kind, pours, example_pour_id)
SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::text[]) AS i(name, kind, pours, example)
WHERE i.kind = 'misfit' OR coalesce(
    (SELECT k.last_at < now() - interval '1 minute' FROM tapline.value_problem k WHERE (k.name, k.kind) = (i.name, i.kind)),
    (SELECT count(*) < $5 FROM tapline.value_problem))
ON CONFLICT (name, kind) DO UPDATE SET pours = v.pours + excluded.pours, example_pour_id = excluded.example_pour_id, last_at = now()
)sql"};
/// Devices choose the names.
constexpr std::int64_t max_value_problems = 200;

/// The order of the keys is also the order in which concurrent transactions lock the rows.
using ValuesByPour = std::map<std::string, ValuesByName>;

std::int64_t store_values(pg::Session& session, const ValuesByPour& values) {
    if (values.empty()) {
        return 0;
    }
    pg::ArrayBuilder pour_ids, objects;
    for (const auto& [pour_id, by_name] : values) {
        pour_ids.text(pour_id);
        objects.text(stored_values_json(by_name));
    }
    return session.exec(upsert_pour_values, pour_ids, objects).affected();
}

void record_value_problems(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<PourValues>& booked,
    const CopyResult& copied
) {
    pg::ArrayBuilder names, kinds, counts, examples;
    const auto add = [&](const std::string& name,
                         std::string_view kind,
                         std::int64_t pours,
                         const std::string& example) {
        names.text(name);
        kinds.text(kind);
        counts.integer(pours);
        examples.text(example);
    };
    for (const auto& [column, pour_ids] : copied.misfits) {
        add(column, "misfit", std::ssize(pour_ids), pour_ids.back());
    }
    std::map<std::string, std::string> without_rule;
    for (const PourValues& pour : booked) {
        for (const Column& value : pour.values) {
            if (!rules.read_values.contains(value.name)) {
                without_rule[value.name] = pour.pour_id;
            }
        }
    }
    for (const auto& [name, pour_id] : without_rule) {
        add(name, "no_rule", 0, pour_id);
    }
    if (!names.empty()) {
        session.exec(note_value_problems, names, kinds, counts, examples, max_value_problems);
    }
}

void refuse_required_misfits(const bar::Rules& rules, const CopyResult& copied) {
    for (const auto& [column, pour_ids] : copied.misfits) {
        const auto type = rules.pour_columns.find(column);
        if (type != rules.pour_columns.end() && type->second.is_required) {
            throw Error(
                ErrorKind::pg,
                "statement_failed",
                fmt::format(
                    "the column {} is NOT NULL, and the pour's value doesn't fit it", column
                ),
                "`tapline-central quarantine resolve` leaves the column at its default",
                pg::sqlstate::invalid_text_representation
            );
        }
    }
}

}  // namespace

void settle_added_values(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    bool operator_decided
) {
    ValuesByPour values;
    std::vector<PourValues> booked;
    for (const SettleRow& row : rows) {
        const auto* duplicate = std::get_if<Duplicate>(&row.outcome.decision);
        const bool is_booked =
            std::holds_alternative<Charge>(row.outcome.decision) || row.outcome.claims_booking;
        if (is_booked && !row.added_values().empty()) {
            booked.push_back(
                {row.pour->value().client_tx_id, row.outcome.pour_id, row.added_values()}
            );
        }
        if (row.raw->more.empty()) {
            continue;
        }
        if (is_booked) {
            collect_values(values[row.outcome.pour_id], row.raw->more);
        } else if (duplicate != nullptr && !duplicate->pour_id.empty()) {
            // The bar may have edited its row since, so a duplicate isn't copied into it.
            collect_values(values[duplicate->pour_id], row.raw->more);
        }
    }
    store_values(session, values);
    const CopyResult copied = copy_values(session, rules, booked);
    if (!operator_decided) {
        refuse_required_misfits(rules, copied);
    }
    record_value_problems(session, rules, booked, copied);
}

Rejection rejection_for(const Error& error, const bar::Rules& rules, const SettleRow& row) {
    const std::string& name = error.sqlstate().empty() ? error.code() : error.sqlstate();
    std::string detail = one_line(error.what());
    // PostgreSQL's message about a failed cast names no column.
    for (const Column& given : row.added_values()) {
        const auto type = rules.pour_columns.find(given.name);
        if (name.starts_with("22") && type != rules.pour_columns.end() &&
            (type->second.is_required || !rules.added_columns.contains(given.name)) &&
            !convert_value(given.value, type->second.kind)) {
            detail = fmt::format("{} doesn't fit: {}", added_values_for_rules({given}), detail);
        }
    }
    return {"settle_error/" + name, detail};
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
            collect_values(values[receipt->second], row.more);
        } else {
            ids.emplace_back(without_receipt.emplace(storable_id(row), &row).first->first);
        }
    }
    if (!ids.empty()) {
        const bar::Rules& rules = *bar::use_rules(session).rules;
        for (const auto& [id, existing] : find_pours(session, rules, ids)) {
            const RawPour& row = *without_receipt.at(std::string(id));
            const auto pour = readable_part(row);
            if (pour && std::holds_alternative<Duplicate>(compare_existing(*pour, existing))) {
                collect_values(values[existing.pour_id], row.more);
            }
        }
    }
    return store_values(session, values);
}

}  // namespace tapline::settle
