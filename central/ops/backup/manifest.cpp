#include "central/ops/backup/manifest.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/error.hpp"
#include "common/json_text.hpp"

namespace tapline::backup {

namespace {

using Json = nlohmann::ordered_json;

constexpr int format = 1;

struct Text {
    const char* key;
    std::string Manifest::*member;
};

struct Number {
    const char* key;
    std::int64_t Manifest::*member;
};

constexpr Text texts[] = {
    {"id", &Manifest::id},
    {"database", &Manifest::database},
    {"cluster", &Manifest::cluster},
    {"locale", &Manifest::locale},
    {"heads", &Manifest::heads},
    {"change", &Manifest::change},
    {"taken_by", &Manifest::taken_by},
    {"taken_at", &Manifest::taken_at},
    {"sha256", &Manifest::sha256},
    {"verified_at", &Manifest::verified_at},
    {"verified_by", &Manifest::verified_by},
};

constexpr Number numbers[] = {
    {"took_ms", &Manifest::took_ms},
    {"bytes", &Manifest::bytes},
    {"restore_ms", &Manifest::restore_ms},
};

}  // namespace

std::string manifest_text(const Manifest& manifest) {
    Json json{{"format", format}, {"server_major", manifest.server_major}};
    for (const Text& each : texts) {
        json[each.key] = manifest.*each.member;
    }
    for (const Number& each : numbers) {
        json[each.key] = manifest.*each.member;
    }
    json["properties"] = manifest.properties;
    Json& tables = json["tables"] = Json::object();
    for (const auto& [name, sum] : manifest.tables) {
        tables[name] = {{"rows", sum.rows}, {"hash", sum.hash}};
    }
    return exact_json_text(json, 1) + "\n";
}

Manifest parse_manifest(const std::string& text, const std::string& source) {
    Manifest manifest;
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
        manifest.server_major = json.at("server_major").get<int>();
        for (const Text& each : texts) {
            json.at(each.key).get_to(manifest.*each.member);
        }
        for (const Number& each : numbers) {
            json.at(each.key).get_to(manifest.*each.member);
        }
        json.at("properties").get_to(manifest.properties);
        for (const auto& [name, sum] : json.at("tables").items()) {
            manifest.tables[name] = {
                sum.at("rows").get<std::int64_t>(), sum.at("hash").get<std::string>()};
        }
    } catch (const Json::exception& failure) {
        throw Error(
            ErrorKind::data,
            "backup_manifest",
            fmt::format("{} isn't a valid backup manifest: {}", source, failure.what()),
            "the dump beside it may be intact: pg_restore --list shows what is in it"
        );
    }
    return manifest;
}

}  // namespace tapline::backup
