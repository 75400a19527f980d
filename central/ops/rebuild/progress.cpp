#include "central/ops/rebuild/progress.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/ops/backup/store.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::rebuild {

namespace {

constexpr int progress_format = 1;

template <typename Value, typename Visit>
void visit_progress(Value& progress, const Visit& visit) {
    visit("backup", progress.backup);
    visit("database", progress.database);
    visit("taken_at", progress.taken_at);
    visit("restored_at", progress.restored_at);
    visit("old_cluster", progress.old_cluster);
    visit("cluster", progress.cluster);
    visit("database_oid", progress.database_oid);
    visit("kept_database", progress.kept_database);
    visit("roles", progress.roles);
    visit("notes", progress.notes);
}

}  // namespace

std::string Progress::source_text() const {
    return backup::begun_at(backup) ? "the backup " + backup : backup;
}

std::optional<Progress> read_progress(const std::filesystem::path& file) {
    const auto text = read_file_if_exists(file);
    if (!text) {
        return std::nullopt;
    }
    std::string problem = "it was written by another release";
    try {
        const auto json = parse_json<nlohmann::ordered_json>(*text);
        if (json.at("format").get<int>() == progress_format) {
            Progress progress;
            visit_progress(progress, [&](const char* key, auto& value) {
                json.at(key).get_to(value);
            });
            progress.tables = json.value("tables", progress.tables);
            return progress;
        }
    } catch (const nlohmann::ordered_json::exception& failure) {
        problem = failure.what();
    }
    throw Error(
        ErrorKind::data,
        "rebuild_file",
        fmt::format("{} can't be read: {}", file.string(), problem),
        "remove it, and add --keep-database if the database is restored already"
    );
}

void write_progress(const std::filesystem::path& file, const Progress& progress) {
    nlohmann::ordered_json json{{"format", progress_format}, {"tables", progress.tables}};
    visit_progress(progress, [&](const char* key, const auto& value) { json[key] = value; });
    write_secret_file(file, exact_json_text(json, 1) + "\n");
}

}  // namespace tapline::rebuild
