#include "central/ops/plan/rehearsed_schemas.hpp"

#include "common/error.hpp"
#include "common/json_text.hpp"

namespace tapline::change {

namespace {

constexpr const char* schemas_file = "schemas.json";
constexpr int schemas_format = 1;

}  // namespace

TextsByName schema_files(const catalog::RecordedSchemas& schemas) {
    if (schemas.empty()) {
        return {};
    }
    return {
        {schemas_file, json_text(Json{{"format", schemas_format}, {"schemas", schemas}}) + "\n"}};
}

catalog::RecordedSchemas rehearsed_schemas(const Record& record) {
    if (record.versions_of(schemas_file).empty()) {
        return {};
    }
    const Json json = try_parse_json<Json>(read_record_file(record.file(schemas_file)));
    if (!json.contains("format") || json.at("format") != schemas_format) {
        throw Error(
            ErrorKind::data,
            "record_broken",
            record.file(schemas_file).string() + " is damaged, or was written by a newer release",
            "run `tapline-central change rehearse` again"
        );
    }
    return json.at("schemas").get<catalog::RecordedSchemas>();
}

}  // namespace tapline::change
