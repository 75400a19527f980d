#include "central/ops/rollback/edited_pours.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/row_copy.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view settled_pours =
    "ONLY public.pours t JOIN tapline.receipt r ON r.pour_id = t.pour_id";
constexpr std::string_view group_sql = "hashtext(t.pour_id::text) & 65535";

/// SQL about row t; empty: the two tables can't be compared.
std::string checksum_sql(pg::Session& failed, pg::Session& copy, const Columns& base) {
    const auto old = base.find(pours_table);
    if (old == base.end() || !has_receipts(failed) || !has_receipts(copy)) {
        return {};
    }
    pg::SharedTable table = pg::shared_table(failed, copy, pours_table);
    std::erase_if(table.columns, [&](const std::string& column) {
        return !std::ranges::contains(old->second, column) ||
               std::ranges::contains(table.retyped, column);
    });
    if (!std::ranges::contains(table.columns, "pour_id")) {
        return {};
    }
    return fmt::format("hashtextextended(ROW(t.{})::text, 0)", joined(table.columns, ", t."));
}

/// Writers wait meanwhile, so only the rows of groups that differ are compared one by one.
pg::ArrayBuilder differing_groups(
    pg::Session& failed, pg::Session& copy, const std::string& checksum
) {
    const std::string sums_sql =
        fmt::format("SELECT {}, sum({}) FROM {} GROUP BY 1", group_sql, checksum, settled_pours);
    std::map<std::int64_t, std::string> sums;
    for (const pg::Row row : failed.run(sums_sql)) {
        sums.emplace(row.integer(0), row.text(1));
    }
    pg::ArrayBuilder groups;
    for (const pg::Row row : copy.run(sums_sql)) {
        if (sums[row.integer(0)] != row.text(1)) {
            groups.integer(row.integer(0));
        }
    }
    return groups;
}

}  // namespace

std::vector<std::string> edited_pours(
    pg::Session& failed,
    pg::Session& copy,
    const Columns& base,
    const std::string& since,
    std::size_t most
) {
    std::vector<std::string> keys;
    const std::string checksum = checksum_sql(failed, copy, base);
    if (checksum.empty()) {
        return keys;
    }
    pg::ArrayBuilder groups = differing_groups(failed, copy, checksum);
    if (groups.empty()) {
        return keys;
    }
    const std::string edited_sql = fmt::format(
        "SELECT i.id FROM unnest($1::uuid[], $2::bigint[]) AS i(id, sum) "
        "LEFT JOIN ONLY public.pours t ON t.pour_id = i.id WHERE {} <> i.sum "
        "AND ($3 = '' OR age(t.xmin) <= age(nullif($3, '')::xid))",
        checksum
    );
    pg::Params params;
    params.add(groups);
    pg::read_pages(
        copy,
        fmt::format(
            "SELECT t.pour_id, {} FROM {} WHERE {} IN (SELECT unnest($1::int[]))",
            checksum,
            settled_pours,
            group_sql
        ),
        params,
        [&](const pg::Result& page) {
            if (keys.size() >= most) {
                return;
            }
            pg::ArrayBuilder ids, sums;
            for (const pg::Row row : page) {
                ids.text(row.text(0));
                sums.integer(row.integer(1));
            }
            for (const pg::Row row : failed.query(edited_sql, ids, sums, since)) {
                keys.emplace_back(row.text(0));
            }
        }
    );
    keys.resize(std::min(keys.size(), most));
    return keys;
}

}  // namespace tapline::change
