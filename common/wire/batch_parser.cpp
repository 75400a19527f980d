#include "common/wire/batch_parser.hpp"

#include <utility>

#include "common/wire/wire.hpp"

namespace tapline::wire {

namespace {

/// A handler for nlohmann's SAX parser. Returning false stops the parser.
class BatchHandler {
  public:
    BatchHandler(Json& root, std::vector<std::vector<Column>>& columns)
        : root_(root), columns_(columns) {}

    bool null() { return add_to_tree(nullptr); }

    bool boolean(bool value) { return add_to_tree(value); }

    bool number_integer(std::int64_t value) { return add_column(value) || add_to_tree(value); }

    bool number_unsigned(std::uint64_t value) {
        return (value <= INT64_MAX && add_column(static_cast<std::int64_t>(value))) ||
               add_to_tree(value);
    }

    bool number_float(double value, const std::string& /*text*/) {
        return add_column(value) || add_to_tree(value);
    }

    bool string(const std::string& value) { return add_column(Text{value}) || add_to_tree(value); }

    static bool binary(const Json::binary_t& /*bytes*/) { return false; }

    bool key(const std::string& name) {
        key_ = name;
        if (open_.size() == 1) {
            in_rows_ = name == "rows";
        }
        return true;
    }

    bool start_object(std::size_t /*size*/) {
        const bool is_columns = in_rows_ && open_.size() == 3 && open_[1]->is_array() &&
                                open_[1]->size() <= max_batch_rows && open_[2]->is_object() &&
                                key_ == "columns";
        if (is_columns) {
            columns_.resize(open_[1]->size());
        }
        const bool within_depth = open(Json::value_t::object);
        collecting_ = is_columns;
        if (collecting_) {
            columns_.back().clear();  // Of two members with one name, the last counts.
            columns_.back().reserve(columns_.front().size());
        }
        return within_depth;
    }

    bool start_array(std::size_t /*size*/) { return open(Json::value_t::array); }

    bool end_object() {
        collecting_ = false;
        open_.pop_back();
        return true;
    }

    bool end_array() { return end_object(); }

    static bool parse_error(
        std::size_t /*byte*/, const std::string& /*token*/, const Json::exception& /*error*/
    ) {
        return false;
    }

  private:
    /// Returns false unless the value is the next valid column in name order.
    bool add_column(Value&& value) {
        if (!collecting_ || key_.empty() || key_.size() > max_name_bytes) {
            return false;
        }
        std::vector<Column>& row = columns_.back();
        if (row.size() == max_columns || (!row.empty() && row.back().name >= key_)) {
            return false;
        }
        row.emplace_back().name = key_;
        row.back().value = std::move(value);
        return true;
    }

    void move_columns_to_tree() {
        for (const Column& column : std::exchange(columns_.back(), {})) {
            Json& member = (*open_.back())[column.name];
            if (const auto* text = std::get_if<Text>(&column.value)) {
                member = text->bytes;
            } else if (const auto* real = std::get_if<double>(&column.value)) {
                member = *real;
            } else {
                member = std::get<std::int64_t>(column.value);
            }
        }
    }

    Json& next_node() {
        if (std::exchange(collecting_, false)) {
            move_columns_to_tree();
        }
        if (open_.empty()) {
            return root_;
        }
        Json& parent = *open_.back();
        return parent.is_array() ? parent.emplace_back() : parent[key_];
    }

    bool add_to_tree(Json value) {
        next_node() = std::move(value);
        return true;
    }

    bool open(Json::value_t type) {
        Json& node = next_node();
        node = Json(type);
        open_.push_back(&node);
        return std::cmp_less_equal(open_.size(), max_depth);
    }

    Json& root_;
    std::vector<std::vector<Column>>& columns_;
    std::vector<Json*> open_;  ///< The unfinished objects and arrays, outermost first.
    std::string key_;
    bool in_rows_ = false;
    bool collecting_ = false;  ///< Values go to columns_.back().
};

}  // namespace

Json parse_batch(std::string_view text, std::vector<std::vector<Column>>& columns) {
    Json json;
    BatchHandler handler(json, columns);
    if (Json::sax_parse(text, &handler) && json.is_object()) {
        return json;
    }
    columns.clear();
    return parse_object(text);  // It tells what is wrong.
}

}  // namespace tapline::wire
