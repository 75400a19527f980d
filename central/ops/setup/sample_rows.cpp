#include "central/ops/setup/sample_rows.hpp"

#include <map>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::setup {

namespace {

using Values = std::map<std::string, std::string>;

/// How many required foreign keys are followed in a row; they may form a cycle.
constexpr int max_reference_depth = 4;
constexpr const char* sample_card = "7a911e0c4ec0ffee";

struct SampleColumn {
    std::string name;
    std::string quoted_name;
    bool is_required = false;  ///< an INSERT must give a value
    std::string placeholder;
    std::optional<std::string> parent_table;
    std::string parent_column;
};

// $1 table
constexpr std::string_view sample_columns_sql = R"sql(
SELECT a.attname, quote_ident(a.attname), a.attnotnull AND NOT a.atthasdef AND a.attidentity = '',
    CASE WHEN t.typname = 'uuid' THEN gen_random_uuid()::text
        WHEN t.typname IN ('json', 'jsonb') OR t.typcategory = 'A' THEN '{}'
        WHEN t.typcategory = 'E' THEN (SELECT enumlabel::text FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder LIMIT 1)
        WHEN t.typcategory = 'S' THEN left(md5(random()::text), CASE WHEN a.atttypmod > 4 THEN a.atttypmod - 4 ELSE 32 END)
        WHEN t.typcategory = 'D' THEN 'now'
        WHEN t.typcategory = 'B' THEN 'false'
        ELSE '1' END,
    parent.relation, parent.attname
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
LEFT JOIN LATERAL (
    SELECT c.confrelid::regclass::text AS relation, p.attname
    FROM pg_constraint c JOIN pg_attribute p ON p.attrelid = c.confrelid AND p.attnum = c.confkey[1]
    WHERE c.conrelid = a.attrelid AND c.contype = 'f' AND c.conkey = ARRAY[a.attnum] LIMIT 1) parent ON true
WHERE a.attrelid = $1::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum
)sql";
constexpr std::string_view free_tap_sql = "SELECT coalesce(max(tap_id), 0) + 1 FROM taps";

/// Ignores values for columns that the table lacks. Returns the stored row.
Values insert_row(pg::Session& session, const std::string& table, Values values, int depth = 0) {
    const auto columns = pg::decode_all<SampleColumn>(session.query(sample_columns_sql, table));
    std::vector<std::string> names;
    std::vector<std::string> expressions;
    pg::Params parameters;
    for (const SampleColumn& column : columns) {
        const std::string& name = column.name;
        if (column.is_required && !values.contains(name)) {
            const auto& parent = column.parent_table;
            values[name] = parent && depth < max_reference_depth
                               ? insert_row(session, *parent, {}, depth + 1)[column.parent_column]
                               : column.placeholder;
        }
        names.emplace_back(column.quoted_name);
        if (values.contains(name)) {
            parameters.add(std::string_view(values[name]));
            expressions.push_back(fmt::format("${}", parameters.count()));
        } else {
            expressions.emplace_back("DEFAULT");
        }
    }
    const pg::Result stored = session.exec_params(
        fmt::format(
            "INSERT INTO {0} ({1}) OVERRIDING SYSTEM VALUE VALUES ({2}) RETURNING {1}",
            table,
            joined(names),
            joined(expressions)
        ),
        parameters
    );
    Values row;
    for (std::size_t i = 0; i < columns.size() && !stored.empty(); ++i) {
        row.emplace(columns[i].name, stored[0].text(static_cast<int>(i)));
    }
    return row;
}

/// Returns the keg's key.
std::string insert_tap(pg::Session& session, const std::string& tap_id) {
    Values beverage = insert_row(session, "beverages", {{"sell_price_per_liter", "450"}});
    Values keg = insert_row(
        session,
        "kegs",
        {{"beverage_id", beverage["beverage_id"]},
         {"initial_volume_ml", "50000"},
         {"current_volume_ml", "50000"},
         {"status", "in_use"}}
    );
    insert_row(
        session, "taps", {{"tap_id", tap_id}, {"keg_id", keg["keg_id"]}, {"status", "active"}}
    );
    return keg["keg_id"];
}

void insert_guest(pg::Session& session, const std::string& tap_id, const std::string& keg_id) {
    const auto columns = bar::inspect_schema(session).schema.columns;
    const std::string guest_id = insert_row(
        session,
        "guests",
        {{"balance", "1000"}, {"is_active", "true"}, {"date_of_birth", "1990-01-01"}}
    )["guest_id"];
    if (columns.contains("visits.operational_status")) {
        insert_row(session, "cards", {{"card_uid", sample_card}, {"status", "assigned_to_visit"}});
    } else {
        insert_row(
            session,
            "cards",
            {{"card_uid", sample_card}, {"status", "active"}, {"guest_id", guest_id}}
        );
    }
    if (!columns.contains("visits.visit_id")) {
        return;
    }
    Values visit = insert_row(
        session,
        "visits",
        {{"guest_id", guest_id},
         {"card_uid", sample_card},
         {"status", "active"},
         {"operational_status", "active_assigned"},
         {"card_returned", "false"},
         {"active_tap_id", tap_id},
         {"lock_set_at", "now"}}
    );
    if (columns.contains("pours.sync_status")) {
        insert_row(
            session,
            "pours",
            {{"guest_id", guest_id},
             {"card_uid", sample_card},
             {"visit_id", visit["visit_id"]},
             {"tap_id", tap_id},
             {"keg_id", keg_id},
             {"volume_ml", "0"},
             {"amount_charged", "0"},
             {"price_per_ml_at_pour", "0.45"},
             {"sync_status", "pending_sync"},
             {"authorized_at", "now"}}
        );
    }
}

}  // namespace

offline::TrialPour insert_sample_rows(pg::Session& session, std::int64_t volume_ml) {
    try {
        const std::int64_t tap_id = session.integer(free_tap_sql);
        const std::string tap = std::to_string(tap_id);
        insert_guest(session, tap, insert_tap(session, tap));
        return {sample_card, tap_id, volume_ml};
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
        throw Error(
            ErrorKind::refused,
            "no_sample_rows",
            fmt::format(
                "settling wasn't tested, because a sample row was rejected: {}", error.what()
            ),
            "insert a card that can pay and a tap with a keg, and name them with --card and --tap"
        );
    }
}

}  // namespace tapline::setup
