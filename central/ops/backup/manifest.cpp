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

}  // namespace

std::string manifest_text(const Manifest& manifest) {
    Json json{{"format", format}};
    to_json(json, manifest);
    // Optional, and ignored by older programs.
    if (!manifest.restore_needs.empty()) {
        json["restore_needs"] = manifest.restore_needs;
    }
    return exact_json_text(json, 1) + "\n";
}

Manifest parse_manifest(const std::string& text, const std::string& source) {
    try {
        const Json json = parse_json<Json>(text);
        if (json.at("format").get<int>() != format) {
            throw Error(
                ErrorKind::data,
                "backup_manifest",
                fmt::format("{} was written by another release", source),
                "use the tapline-central that wrote it"
            );
        }
        auto manifest = json.get<Manifest>();
        manifest.restore_needs = json.value("restore_needs", std::vector<std::string>());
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
