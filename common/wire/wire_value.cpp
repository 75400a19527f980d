#include "common/wire/wire_value.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <vector>

#include <openssl/evp.h>

#include "common/format.hpp"
#include "common/parse_integer.hpp"
#include "common/wire/row_size.hpp"
#include "common/wire/wire.hpp"
#include "common/wire/wire_json.hpp"

namespace tapline::wire {

namespace {

/// JSON readers that know only doubles keep integers exact up to here (RFC 8259 §6).
constexpr std::int64_t max_json_integer = 1LL << 53;

/// Stands in for a std::string where only the size is needed.
struct ByteCounter {
    std::size_t bytes = 0;

    void operator+=(char /*byte*/) { ++bytes; }

    void operator+=(std::string_view text) { bytes += text.size(); }
};

/// Nearly every name and text is ASCII that needs no escape.
bool is_plain_ascii(std::string_view text) {
    static constexpr auto special = [] {
        std::array<std::uint8_t, 256> table{};
        for (std::size_t byte = 0; byte < table.size(); ++byte) {
            table[byte] = byte < 0x20 || byte >= 0x80 || byte == '"' || byte == '\\' ? 1 : 0;
        }
        return table;
    }();
    unsigned found = 0;
    for (const char byte : text) {
        found |= special[static_cast<unsigned char>(byte)];
    }
    return found == 0;
}

template <typename Output>
void append_string(Output& out, std::string_view utf8, bool plain) {
    if (plain) {
        out += '"';
        out += utf8;
        out += '"';
    } else {
        std::string escaped;
        append_quoted(escaped, utf8);
        out += escaped;
    }
}

template <typename Output>
void append_integer(Output& out, std::int64_t value) {
    const fmt::format_int digits(value);
    out += std::string_view(digits.data(), digits.size());
}

template <typename Output>
struct ValueAppender {
    Output& out;

    void operator()(std::monostate) const { out += "null"; }

    void operator()(std::int64_t value) const {
        if (value >= -max_json_integer && value <= max_json_integer) {
            append_integer(out, value);
        } else {
            out += fmt::format(R"({{"type":"integer","text":"{}"}})", value);
        }
    }

    void operator()(double value) const {
        if (!std::isfinite(value)) {
            std::string bytes(sizeof value, '\0');
            std::memcpy(bytes.data(), &value, sizeof value);
            typed("real", bytes);
            return;
        }
        std::array<char, 32> buffer{};
        const auto end = std::to_chars(buffer.data(), buffer.data() + buffer.size(), value).ptr;
        const std::string_view text(buffer.data(), static_cast<std::size_t>(end - buffer.data()));
        out += text;
        if (text.find_first_of(".e") == std::string_view::npos) {
            out += ".0";
        }
    }

    void operator()(const Text& value) const {
        const bool plain = is_plain_ascii(value.bytes);
        if (plain || (is_valid_utf8(value.bytes) && value.bytes.find('\0') == std::string::npos)) {
            append_string(out, value.bytes, plain);
        } else {
            typed("text", value.bytes);
        }
    }

    void operator()(const Blob& value) const { typed("blob", value.bytes); }

    void typed(std::string_view type, std::string_view bytes) const {
        out += R"({"type":")";
        out += type;
        out += R"(","b64":")";
        out += base64_encode(bytes);
        out += "\"}";
    }
};

const std::string& member_text(const nlohmann::json& json, const char* name) {
    const auto member = json.find(name);
    if (member == json.end() || !member->is_string()) {
        malformed(fmt::format("a typed value lacks the text member {}", name));
    }
    return member->get_ref<const std::string&>();
}

Value read_typed(const nlohmann::json& json) {
    const auto& type = member_text(json, "type");
    if (type == "integer") {
        const auto& text = member_text(json, "text");
        const auto value = parse_integer(text);
        if (!value) {
            malformed("a typed integer isn't a 64-bit number");
        }
        return *value;
    }
    auto bytes = base64_decode(member_text(json, "b64"));
    if (type == "text") {
        return Text{std::move(bytes)};
    }
    if (type == "blob") {
        return Blob{std::move(bytes)};
    }
    if (type == "real" && bytes.size() == sizeof(double)) {
        double value = 0;
        std::memcpy(&value, bytes.data(), sizeof value);
        return value;
    }
    malformed("the type of a typed value isn't integer, real, text or blob");
}

template <typename Output>
void append_columns(Output& out, const std::vector<Column>& columns) {
    out += '{';
    bool first = true;
    for (const auto& column : columns) {
        if (std::holds_alternative<std::monostate>(column.value)) {
            continue;
        }
        if (!first) {
            out += ',';
        }
        first = false;
        append_string(out, column.name, is_plain_ascii(column.name));
        out += ':';
        std::visit(ValueAppender<Output>{out}, column.value);
    }
    out += '}';
}

template <typename Output>
void write_row(Output& out, const RawPour& row) {
    out += R"({"seq":)";
    append_integer(out, row.seq);
    out += R"(,"columns":)";
    append_columns(out, row.columns);
    if (!row.more.empty()) {
        out += R"(,"more":)";
        append_columns(out, row.more);
    }
    out += '}';
}

std::vector<Column> read_columns(const nlohmann::json& json) {
    if (json.size() > max_columns) {
        malformed(fmt::format("a row has more than {} columns", max_columns));
    }
    std::vector<Column> columns;
    columns.reserve(json.size());
    // nlohmann's object is ordered by name, which is the order that the hash wants.
    for (const auto& [name, value] : json.items()) {
        if (name.empty() || name.size() > max_name_bytes) {
            malformed("a column's name is empty or longer than 64 bytes");
        }
        auto read = read_value(value);
        if (!std::holds_alternative<std::monostate>(read)) {
            columns.push_back(Column{name, std::move(read)});
        }
    }
    return columns;
}

}  // namespace

std::string base64_encode(std::string_view bytes) {
    // EVP_EncodeBlock ends its output with a NUL of its own.
    std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');
    EVP_EncodeBlock(
        reinterpret_cast<unsigned char*>(text.data()),
        reinterpret_cast<const unsigned char*>(bytes.data()),
        static_cast<int>(bytes.size())
    );
    text.pop_back();
    return text;
}

std::string base64_decode(std::string_view text) {
    const auto padding = text.size() - std::min(text.find_last_not_of('=') + 1, text.size());
    if (text.size() % 4 != 0 || padding > 2) {
        malformed("a b64 member isn't base64");
    }
    std::string bytes(text.size() / 4 * 3 + 1, '\0');
    const int written = EVP_DecodeBlock(
        reinterpret_cast<unsigned char*>(bytes.data()),
        reinterpret_cast<const unsigned char*>(text.data()),
        static_cast<int>(text.size())
    );
    if (written < static_cast<int>(padding)) {
        malformed("a b64 member isn't base64");
    }
    bytes.resize(static_cast<std::size_t>(written) - padding);
    return bytes;
}

void append_quoted(std::string& out, std::string_view utf8) {
    out.push_back('"');
    std::size_t clean_from = 0;
    for (std::size_t i = 0; i < utf8.size(); ++i) {
        const auto byte = static_cast<unsigned char>(utf8[i]);
        if (byte >= 0x20 && byte != '"' && byte != '\\') {
            continue;
        }
        out.append(utf8, clean_from, i - clean_from);
        clean_from = i + 1;
        if (byte < 0x20) {
            fmt::format_to(std::back_inserter(out), "\\u{:04x}", byte);
        } else {
            out.push_back('\\');
            out.push_back(utf8[i]);
        }
    }
    out.append(utf8, clean_from);
    out.push_back('"');
}

void append_value(std::string& out, const Value& value) {
    std::visit(ValueAppender<std::string>{out}, value);
}

void append_row(std::string& out, const RawPour& row) {
    write_row(out, row);
}

std::size_t encoded_size(const RawPour& row) {
    ByteCounter counter;
    write_row(counter, row);
    return counter.bytes;
}

Value read_value(const nlohmann::json& json) {
    using Type = nlohmann::json::value_t;
    switch (json.type()) {
        case Type::null:
            return std::monostate{};
        case Type::number_integer:
            return json.get<std::int64_t>();
        case Type::number_unsigned:
            if (json.get<std::uint64_t>() > INT64_MAX) {
                malformed("an integer is larger than 64 bits");
            }
            return json.get<std::int64_t>();
        case Type::number_float:
            return json.get<double>();
        case Type::string:
            return Text{json.get<std::string>()};
        case Type::object:
            return read_typed(json);
        case Type::array:
        case Type::boolean:
        case Type::binary:
        case Type::discarded:
            break;
    }
    malformed("a column's value is an array or a boolean");
}

RawPour read_row(const nlohmann::json& json) {
    if (!json.is_object()) {
        malformed("a row isn't an object");
    }
    const auto seq = json.find("seq");
    const auto columns = json.find("columns");
    if (seq == json.end() || !seq->is_number_integer() || columns == json.end() ||
        !columns->is_object()) {
        malformed("a row lacks seq or columns");
    }
    const auto more = json.find("more");
    if (more != json.end() && !more->is_object()) {
        malformed("the member 'more' of a row isn't an object");
    }
    RawPour row;
    row.seq = seq->get<std::int64_t>();
    row.columns = read_columns(*columns);
    if (more != json.end()) {
        row.more = read_columns(*more);
    }
    return row;
}

}  // namespace tapline::wire
