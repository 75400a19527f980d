#include "common/json_text.hpp"

#include <nlohmann/json.hpp>

namespace tapline {

template <typename Json>
Json parse_json(std::string_view text) {
    return Json::parse(text);
}

template <typename Json>
Json try_parse_json(std::string_view text) {
    return Json::parse(text, nullptr, false);
}

template <typename Json>
std::string json_text(const Json& json, int indent) {
    return json.dump(indent, ' ', false, Json::error_handler_t::replace);
}

template <typename Json>
std::string ascii_json_text(const Json& json) {
    return json.dump(-1, ' ', true, Json::error_handler_t::replace);
}

template <typename Json>
std::string exact_json_text(const Json& json, int indent) {
    return json.dump(indent);
}

template nlohmann::json parse_json(std::string_view);
template nlohmann::json try_parse_json(std::string_view);
template std::string json_text(const nlohmann::json&, int);
template std::string ascii_json_text(const nlohmann::json&);
template std::string exact_json_text(const nlohmann::json&, int);

template nlohmann::ordered_json parse_json(std::string_view);
template nlohmann::ordered_json try_parse_json(std::string_view);
template std::string json_text(const nlohmann::ordered_json&, int);
template std::string ascii_json_text(const nlohmann::ordered_json&);
template std::string exact_json_text(const nlohmann::ordered_json&, int);

}  // namespace tapline
