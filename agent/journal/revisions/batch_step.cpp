#include "agent/journal/revisions/batch_step.hpp"

#include <iterator>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

/// Allows for the rows that the tap adds while the step runs.
constexpr std::int64_t spare_keys = 10'000;

[[noreturn]] void refuse_stuck(const revision::BatchStep& step, std::string_view why) {
    throw Error(
        ErrorKind::data,
        "batch_stuck",
        fmt::format("the batch step {} rows that match `{}`", why, printable(step.until)),
        "The statement must make the `while` condition false for every key that it receives."
    );
}

}  // namespace

BatchPages::BatchPages(Database& database, const revision::BatchStep& step, std::string sql)
    : database_(database), step_(step), sql_(std::move(sql)) {
    const auto count = select("SELECT count(*) FROM " + step_.table, {});
    keys_left_ = 2 * std::get<std::int64_t>(count.front()) + spare_keys;
}

std::vector<Value> BatchPages::select(
    const std::string& sql, const std::vector<Value>& parameters
) {
    std::vector<Value> values;
    sandboxed(database_, analyze_statement(sql), 1, [&] {
        auto row = database_.prepare(sql);
        int place = 0;
        for (const auto& value : parameters) {
            row.bind(++place, value);
        }
        while (std::ssize(values) < step_.rows && row.step()) {
            values.push_back(row.value(0));
        }
    });
    return values;
}

std::vector<Value> BatchPages::next(std::int64_t rows) {
    return select(
        fmt::format(
            "SELECT {0} FROM {1} WHERE {0} {2} AND ({3}\n) ORDER BY {0} LIMIT {4}",
            step_.key,
            step_.table,
            cursor_.empty() ? "IS NOT NULL" : "> ?1",
            step_.until,
            rows
        ),
        cursor_
    );
}

void BatchPages::run(const std::vector<Value>& keys, const StatementLimits& limits) {
    // SQLite takes quadratic time to compile numbered parameters.
    const auto list = joined(std::vector<std::string>(keys.size(), "?"));
    // It runs even without keys, so that a mistake in it shows on every journal.
    run_user_sql(database_, replace_keys(sql_, list), keys, limits);
    const auto remaining = fmt::format(
        "SELECT 1 FROM {} WHERE {} IN ({}) AND ({}\n) LIMIT 1",
        step_.table,
        step_.key,
        list,
        step_.until
    );
    if (!select(remaining, keys).empty()) {
        refuse_stuck(step_, "leaves");
    }
}

bool BatchPages::advance(const std::vector<Value>& keys, std::int64_t rows) {
    keys_left_ -= std::ssize(keys);
    if (keys_left_ < 0) {
        refuse_stuck(step_, "keeps creating");
    }
    if (std::ssize(keys) >= rows) {
        cursor_ = {keys.back()};
        return true;
    }
    // A second pass finds keys that appeared behind the cursor. There is no third, because a
    // pouring tap would never let the step end.
    const bool had_one_page = cursor_.empty();
    cursor_.clear();
    return !had_one_page && !std::exchange(rescanned_, true);
}

}  // namespace tapline::journal
