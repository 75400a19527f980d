#include "central/ingest/settle/booking/copy_values.hpp"

#include <algorithm>
#include <optional>

#include "central/db/settling_rules/added_columns.hpp"
#include "central/ingest/settle/booking/column_value.hpp"
#include "central/ingest/settle/core/ladder.hpp"
#include "common/error.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::settle {

namespace {

class ValueCopier {
  public:
    ValueCopier(pg::Session& session, const bar::Rules& rules, std::span<const PourValues> pours)
        : session_(session), rules_(rules), pours_(pours), converted_(pours.size()) {}

    /// Finds most misfits before PostgreSQL sees them, so that they cost no extra statement.
    void convert(const std::string& column) {
        const auto source = bar::copied_value(rules_.added_columns.at(column));
        const auto type = rules_.pour_columns.find(column);
        for (std::size_t i = 0; source && i < pours_.size(); ++i) {
            const auto found = std::ranges::find(pours_[i].values, *source, &Column::name);
            if (found == pours_[i].values.end()) {
                continue;
            }
            const auto kind = type == rules_.pour_columns.end() ? bar::ColumnType::Kind::other
                                                                : type->second.kind;
            if (const auto json = convert_value(found->value, kind)) {
                converted_[i] += converted_[i].empty() ? "" : ",";
                wire::append_quoted(converted_[i], column);
                converted_[i] += ':' + *json;
            } else {
                result_.misfits[column].push_back(pours_[i].pour_id);
            }
        }
    }

    /// Returns false if PostgreSQL refuses a value. Nothing has then changed.
    bool try_copy(const pg::Statement& statement, std::size_t first, std::size_t end) {
        pg::ArrayBuilder ids, added, converted;
        for (std::size_t i = first; i < end; ++i) {
            ids.text(pours_[i].client_tx_id);
            added.text(added_values_for_rules(pours_[i].values));
            converted.text('{' + converted_[i] + '}');
        }
        pg::Savepoint savepoint(session_);
        try {
            const pg::Result copied = statement.name.empty()
                                          ? session_.query(statement.sql, ids, added, converted)
                                          : session_.exec(statement, ids, added, converted);
            savepoint.release();
            result_.changed_pours += copied.affected();
            return true;
        } catch (const Error& error) {
            // A rule that PostgreSQL can't run at all is a fault of the rules, and pours wait.
            if (classify(error) != Fault::row) {
                throw;
            }
            savepoint.rollback();
            return false;
        }
    }

    /// Halves the pours until it has found those whose value PostgreSQL refuses.
    void copy_column(const std::string& column, bool only_empty) {
        const std::string sql = bar::copy_columns_sql(rules_, {column}, only_empty);
        std::vector<std::pair<std::size_t, std::size_t>> spans{{0, pours_.size()}};
        while (!spans.empty()) {
            const auto [first, end] = spans.back();
            spans.pop_back();
            if (try_copy({"", sql}, first, end)) {
                continue;
            }
            if (end - first > 1) {
                spans.emplace_back((first + end) / 2, end);
                spans.emplace_back(first, (first + end) / 2);
            } else if (auto& misfits = result_.misfits[column];
                       !std::ranges::contains(misfits, pours_[first].pour_id)) {
                misfits.push_back(pours_[first].pour_id);
            }
        }
    }

    [[nodiscard]] const CopyResult& result() const { return result_; }

  private:
    pg::Session& session_;
    const bar::Rules& rules_;
    std::span<const PourValues> pours_;
    std::vector<std::string> converted_;  ///< the members of each pour's JSON object
    CopyResult result_;
};

}  // namespace

CopyResult copy_values(
    pg::Session& session, const bar::Rules& rules, std::span<const PourValues> pours
) {
    if (pours.empty() || rules.copy_added.empty()) {
        return {};
    }
    ValueCopier copier(session, rules, pours);
    for (const auto& [column, expression] : rules.added_columns) {
        copier.convert(column);
    }
    if (!copier.try_copy(rules.copy_added, 0, pours.size())) {
        for (const auto& [column, expression] : rules.added_columns) {
            copier.copy_column(column, false);
        }
    }
    return copier.result();
}

CopyResult fill_column(
    pg::Session& session,
    const bar::Rules& rules,
    const std::string& column,
    std::span<const PourValues> pours
) {
    if (pours.empty()) {
        return {};
    }
    ValueCopier copier(session, rules, pours);
    copier.convert(column);
    copier.copy_column(column, true);
    return copier.result();
}

}  // namespace tapline::settle
