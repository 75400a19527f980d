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
    // The newest rehearsal may be of a correction that was withdrawn, so the earlier ones count
    // too.
    catalog::RecordedSchemas all;
    for (const std::filesystem::path& file : record.versions_of(schemas_file)) {
        const Json json = try_parse_json<Json>(read_record_file(file));
        if (!json.contains("format") || json.at("format") != schemas_format) {
            throw Error(
                ErrorKind::data,
                "record_broken",
                file.string() + " is damaged, or was written by a newer release",
                "`tapline-central audit verify` shows damage; otherwise upgrade this central"
            );
        }
        auto newer = json.at("schemas").get<catalog::RecordedSchemas>();
        newer.merge(all);
        all = std::move(newer);
    }
    return all;
}

}  // namespace tapline::change
