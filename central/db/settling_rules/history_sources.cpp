#include "central/db/settling_rules/history_sources.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"

namespace tapline::bar {

namespace {

/// An alias and a column. What can't be followed has neither.
using ColumnRef = sql::Name;

/// The section `facts`, if it joins plain tables to the unnest of its parameters.
class FactsQuery {
  public:
    explicit FactsQuery(const std::string& text) : tree_(sql::Tree::parse(text)) {
        for (const sql::Node item : tree_.statement()["fromClause"].items()) {
            add_from(item, {});
        }
    }

    /// Returns nullopt if the subject needs no history, and a reference without a name if its
    /// source is unknown.
    [[nodiscard]] std::optional<ColumnRef> source_of(std::string_view subject) const {
        const bool is_payer = subject == "cards";
        const auto columns = columns_of_result(is_payer ? 7 : subject == "kegs" ? 11 : 14);
        if (columns.size() != 1) {
            return columns.empty() ? std::nullopt : std::optional(ColumnRef{});
        }
        const ColumnRef& result = *columns.begin();
        const ColumnRef found_by = input(is_payer ? 1 : 2);
        const auto [key, other] = join_of(result.schema);
        if (subject == "prices") {
            const auto keg = columns_of_result(11);
            const bool is_of_keg = other == source_of("kegs") ||
                                   (keg.size() == 1 && other.schema == keg.begin()->schema);
            return !key.name.empty() && (other == found_by || is_of_keg) ? result : ColumnRef{};
        }
        if (other == found_by) {
            return result == key ? std::nullopt : std::optional(result);
        }
        return result == key && join_of(other.schema).second == found_by ? other : ColumnRef{};
    }

    void describe(HistorySource& source, const ColumnRef& column) const {
        if (const auto table = tables_.find(column.schema);
            table != tables_.end() && tree_.statement()["withClause"] == sql::Node()) {
            source.table = table->second.first;
            source.alias = column.schema;
            source.key = join_of(column.schema).first.name;
            source.column = column.name;
            source.time = sql::quote(input(3));
            const ColumnRef link = join_of(column.schema).second;
            if (source.subject == "prices" && tables_.contains(link.schema) &&
                link != source_of("kegs")) {
                source.link_table = tables_.at(link.schema).first;
                source.link_column = link.name;
            }
        }
    }

  private:
    void add_from(sql::Node item, sql::Node condition) {
        const std::string alias = item["alias"]["aliasname"].text();
        if (item.is("JoinExpr")) {
            add_from(item["larg"], {});
            add_from(item["rarg"], item["quals"]);
        } else if (item.is("RangeVar")) {
            const sql::Name table = sql::table_name(item);
            tables_.try_emplace(alias.empty() ? table.name : alias, table, condition);
        } else if (item.is("RangeFunction") && inputs_.empty()) {
            for (const std::string& name : item["alias"]["colnames"].strings()) {
                inputs_.push_back({alias, name});
            }
        }
    }

    [[nodiscard]] ColumnRef input(std::size_t parameter) const {
        return parameter < inputs_.size() ? inputs_[parameter] : ColumnRef{"", "?"};
    }

    [[nodiscard]] static std::set<ColumnRef> columns_in(sql::Node expression) {
        constexpr std::array<std::string_view, 10> plain_functions{
            "btrim",
            "ceil",
            "extract",
            "floor",
            "lower",
            "replace",
            "round",
            "timezone",
            "trunc",
            "upper"};
        std::set<ColumnRef> columns;
        sql::walk(expression, [&](std::string_view key, sql::Node node) {
            if (key == "ColumnRef") {
                const auto names = node["fields"].strings();
                columns.insert(names.size() == 2 ? ColumnRef{names[0], names[1]} : ColumnRef{});
            } else if (key == "SubLink" || (key == "FuncCall" &&
                       !std::ranges::contains(plain_functions, sql::function_name(node).name))) {
                columns.emplace();
            }
            return true;
        });
        return columns;
    }

    [[nodiscard]] std::set<ColumnRef> columns_of_result(std::size_t place) const {
        constexpr std::size_t result_columns = 16;
        const auto results = tree_.statement()["targetList"].items();
        if (results.size() != result_columns) {
            return {ColumnRef{}};
        }
        auto columns = columns_in(results[place]);
        std::erase_if(columns, [this](const ColumnRef& column) {
            return std::ranges::contains(inputs_, column);
        });
        return columns;
    }

    /// Returns a table's key and the column that it is joined to, if that is its whole condition.
    [[nodiscard]] std::pair<ColumnRef, ColumnRef> join_of(const std::string& alias) const {
        const auto table = tables_.find(alias);
        const sql::Node condition = table == tables_.end() ? sql::Node() : table->second.second;
        const auto left = columns_in(condition["lexpr"]);
        const auto right = columns_in(condition["rexpr"]);
        if (condition["name"].strings() != std::vector<std::string>{"="} || left.size() != 1 ||
            right.size() != 1) {
            return {};
        }
        return left.begin()->schema == alias ? std::pair(*left.begin(), *right.begin())
                                             : std::pair(*right.begin(), *left.begin());
    }

    sql::Tree tree_;
    std::vector<ColumnRef> inputs_;
    std::map<std::string, std::pair<sql::Name, sql::Node>> tables_;  ///< by alias, with their ON
};

}  // namespace

std::string history_table(std::string_view subject) {
    return subject == "cards"  ? "card_guest_history"
           : subject == "kegs" ? "tap_keg_history"
                               : "price_history";
}

std::vector<HistorySource> unread_histories(const Rules& rules) {
    std::vector<HistorySource> sources{{"cards"}, {"kegs"}, {"prices"}};
    std::erase_if(sources, [&rules](const HistorySource& source) {
        return !rules.charges() || !built_in_text(rules.name).empty() ||
               std::ranges::contains(rules.needs_no_history, source.subject) ||
               analysis_of(rules.facts).reads.contains({"tapline", history_table(source.subject)});
    });
    if (sources.empty()) {
        return sources;
    }
    const FactsQuery query(rules.written_facts);
    std::vector<HistorySource> needed;
    for (HistorySource& source : sources) {
        const auto column = query.source_of(source.subject);
        // The section `keg` has a price too, which must be rewritten in the same way.
        if (column && (source.subject != "prices" || rules.keg.empty() ||
                       sql::mentions(rules.keg.sql, *column))) {
            query.describe(source, *column);
        }
        if (column) {
            needed.push_back(std::move(source));
        }
    }
    return needed;
}

void read_history(Rules& rules, const HistorySource& source, const std::string& type) {
    const bool is_price = source.subject == "prices";
    const auto [key, value] = is_price ? std::pair("beverage_id", "old_price_per_liter")
                              : source.subject == "kegs" ? std::pair("tap_id", "old_keg_id")
                                                         : std::pair("card_uid", "old_guest_id");
    const ColumnRef column{source.alias, source.column};
    const auto rewrite = [&](SqlStatement& section, std::string_view time) {
        // The arrays tell an old value of NULL from no change.
        const std::string past_value = fmt::format(
            "((coalesce((SELECT ARRAY[tapline_h.{0}::text::{1}] FROM tapline.{2} tapline_h"
            " WHERE tapline_h.{3}{4} = {5}{4} AND tapline_h.changed_at > {6}"
            " ORDER BY tapline_h.changed_at, tapline_h.change_id LIMIT 1), ARRAY[{7}]))[1])",
            value,
            type,
            history_table(source.subject),
            key,
            source.subject == "kegs" ? "::int" : "::text",
            sql::quote(ColumnRef{source.alias, source.key}),
            time,
            sql::quote(column)
        );
        section =
            make_statement(section.section, sql::replace_name(section.sql, column, past_value));
    };
    rewrite(rules.facts, source.time);
    if (is_price && !rules.keg.empty()) {
        rewrite(rules.keg, "($2::timestamptz[])[1]");
    }
}

}  // namespace tapline::bar
