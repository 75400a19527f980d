// Result, Row and the checks of decode.hpp.
#include <charconv>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/libpq.hpp"
#include "central/db/pg/session.hpp"
#include "common/error.hpp"

namespace tapline::pg {

namespace {

Error result_type_error(const std::string& message) {
    return {ErrorKind::bug, "result_type", message, "report this; it is a bug in tapline"};
}

template <typename Number>
Number parse_cell(const Row& row, int column, std::string_view text, std::string_view expected) {
    Number value{};
    const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (failure != std::errc{} || end != text.data() + text.size()) {
        decoding::throw_wrong_type(row, column, expected);
    }
    return value;
}

}  // namespace

void decoding::throw_wrong_type(const Row& row, int column, std::string_view expected) {
    const std::string_view value = row.is_null(column) ? "NULL" : row.text(column).substr(0, 40);
    throw result_type_error(
        fmt::format("column {} of a result should be {} but is '{}'", column + 1, expected, value)
    );
}

void decoding::require_columns(const Row& row, int expected) {
    if (row.columns() != expected) {
        throw result_type_error(
            fmt::format("a result should have {} columns but has {}", expected, row.columns())
        );
    }
}

Result::Result(std::shared_ptr<const pg_result> data)
    : data_(std::move(data)),
      rows_(libpq::row_count(data_.get())),
      columns_(libpq::column_count(data_.get())),
      affected_(libpq::affected_rows(data_.get())) {}

std::optional<std::string_view> Result::cell(int row, int column) const {
    TAPLINE_CHECK(row >= 0 && row < rows_ && column >= 0 && column < columns_);
    return libpq::cell(data_.get(), row, column);
}

std::string_view Result::column_name(int column) const {
    TAPLINE_CHECK(column >= 0 && column < columns_);
    return libpq::column_name(data_.get(), column);
}

int Row::columns() const noexcept {
    return result_->columns();
}

bool Row::is_null(int column) const {
    return !result_->cell(row_, column);
}

std::string_view Row::text(int column) const {
    return result_->cell(row_, column).value_or(std::string_view{});
}

std::optional<std::string> Row::optional_text(int column) const {
    return std::optional<std::string>(result_->cell(row_, column));
}

std::int64_t Row::integer(int column) const {
    return parse_cell<std::int64_t>(*this, column, text(column), "an integer");
}

std::optional<std::int64_t> Row::optional_integer(int column) const {
    const std::optional<std::string_view> value = result_->cell(row_, column);
    if (!value) {
        return std::nullopt;
    }
    return parse_cell<std::int64_t>(*this, column, *value, "an integer");
}

double Row::real(int column) const {
    return parse_cell<double>(*this, column, text(column), "a number");
}

bool Row::boolean(int column) const {
    const std::string_view value = text(column);
    if (value != "t" && value != "f") {
        decoding::throw_wrong_type(*this, column, "a boolean");
    }
    return value == "t";
}

std::string Row::bytes(int column) const {
    const std::string_view value = text(column);
    if (value.empty()) {
        return {};
    }
    if (!libpq::is_bytea(result_->data_.get(), column)) {
        decoding::throw_wrong_type(*this, column, "a bytea");
    }
    return libpq::unescape_bytea(std::string(value));
}

}  // namespace tapline::pg
