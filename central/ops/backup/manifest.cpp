#include "central/ops/backup/manifest.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"

namespace tapline::backup {

TAPLINE_JSON(TableSum, rows, hash)
TAPLINE_JSON(
    Manifest,
    server_major,
    id,
    database,
    cluster,
    locale,
    heads,
    change,
    taken_by,
    taken_at,
    sha256,
    verified_at,
    verified_by,
    took_ms,
    bytes,
    restore_ms,
    properties,
    tables
)

namespace {

using Json = nlohmann::ordered_json;

constexpr int format = 1;
/// The dump isn't the whole database.
constexpr int format_with_exclusions = 2;

}  // namespace

std::string manifest_text(const Manifest& manifest) {
    Json json{{"format", format}};
    to_json(json, manifest);
    if (!manifest.restore_needs.empty()) {
        json["restore_needs"] = manifest.restore_needs;
    }
    if (!manifest.excluded.empty()) {
        json["format"] = format_with_exclusions;
        json["excluded"] = manifest.excluded;
        json["skipped_entries"] = manifest.skipped_entries;
    }
    return exact_json_text(json, 1) + "\n";
}

Manifest parse_manifest(const std::string& text, const std::string& source) {
    try {
        const Json json = parse_json<Json>(text);
        const int version = json.at("format").get<int>();
        if (version != format && version != format_with_exclusions) {
            throw Error(
                ErrorKind::data,
                "backup_manifest",
                fmt::format("{} was written by another release", source),
                "use the tapline-central that wrote it"
            );
        }
        auto manifest = json.get<Manifest>();
        manifest.restore_needs = json.value("restore_needs", std::vector<std::string>());
        if (version == format_with_exclusions) {
            json.at("excluded").get_to(manifest.excluded);
            json.at("skipped_entries").get_to(manifest.skipped_entries);
        }
        return manifest;
    } catch (const Json::exception& failure) {
        throw Error(
            ErrorKind::data,
            "backup_manifest",
            fmt::format("{} isn't a valid backup manifest: {}", source, failure.what()),
            "the dump beside it may be intact: pg_restore --list shows what is in it"
        );
    }
}

}  // namespace tapline::backup
