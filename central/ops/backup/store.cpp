#include "central/ops/backup/store.hpp"

#include <charconv>
#include <functional>
#include <map>
#include <tuple>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/ops/backup/archive.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/system/clock.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

constexpr std::chrono::hours kept_for_a_change{24 * 365};
constexpr std::chrono::hours left_alone{24};

std::optional<int> digits(const std::string& text, std::size_t at, std::size_t count) {
    int number = 0;
    const char* begin = text.data() + at;
    const auto [end, failure] = std::from_chars(begin, begin + count, number);
    return failure == std::errc{} && end == begin + count ? std::optional(number) : std::nullopt;
}

constexpr const char* settings_suffix = ".settings.json";
constexpr int settings_format = 1;

std::map<std::string, std::string> read_settings_file(const fs::path& file) {
    const auto text = read_file_if_exists(file);
    if (!text) {
        return {};
    }
    std::string problem = "it was written by another release";
    try {
        const auto json = parse_json<nlohmann::ordered_json>(*text);
        if (json.at("format").get<int>() == settings_format) {
            return json.at("settings").get<std::map<std::string, std::string>>();
        }
    } catch (const nlohmann::ordered_json::exception& failure) {
        problem = failure.what();
    }
    throw Error(
        ErrorKind::data,
        "backup_manifest",
        fmt::format("{} can't be read: {}", file.string(), problem),
        "move that file away to use the backup with the server's time zone and locales"
    );
}

constexpr const char* copied_suffix = ".copied.json";
constexpr int copied_format = 1;

/// A mark that can't be read counts as none, so the backup is copied again.
void read_copy_mark(const fs::path& file, Manifest& manifest) {
    try {
        const auto json = parse_json<nlohmann::ordered_json>(try_read_file(file).value_or("{}"));
        const bool is_current = json.value("format", 0) == copied_format &&
                                (json.at("verified").get<bool>() || manifest.verified_at.empty());
        manifest.copied_at = is_current ? json.at("copied_at").get<std::string>() : "";
        manifest.has_arrived = is_current && json.value("arrived", false);
    } catch (const nlohmann::ordered_json::exception&) {
        manifest.copied_at.clear();
    }
}

}  // namespace

std::optional<std::chrono::sys_seconds> begun_at(const std::string& id) {
    using namespace std::chrono;
    if (id.size() < 15 || id[8] != 'T') {
        return std::nullopt;
    }
    const auto y = digits(id, 0, 4);
    const auto mo = digits(id, 4, 2);
    const auto d = digits(id, 6, 2);
    const auto h = digits(id, 9, 2);
    const auto mi = digits(id, 11, 2);
    const auto s = digits(id, 13, 2);
    if (!y || !mo || !d || !h || !mi || !s) {
        return std::nullopt;
    }
    const year_month_day date{
        year(*y), month(static_cast<unsigned>(*mo)), day(static_cast<unsigned>(*d))};
    return date.ok()
               ? std::optional<sys_seconds>(sys_days(date) + hours(*h) + minutes(*mi) + seconds(*s))
               : std::nullopt;
}

Store::Store(const fs::path& directory) : directory_(fs::absolute(directory)) {
    if (!fs::exists(directory_)) {
        make_secret_directory(directory_);
        give_to_directory_owner(directory_);
    }
}

fs::path Store::dump(const std::string& id) const {
    return directory_ / (id + ".dump");
}

fs::path Store::catalog(const std::string& id) const {
    return directory_ / (id + ".catalog.json");
}

std::vector<fs::path> Store::parts(const std::string& id) const {
    std::vector<fs::path> found{dump(id)};
    for (const fs::path& path : list_directory(directory_)) {
        const std::string name = path.filename().string();
        if (name.starts_with(id + ".") && name.ends_with(".json") && name != id + ".json" &&
            name != id + copied_suffix) {
            found.push_back(path);
        }
    }
    return found;
}

void Store::mark_copied(const Manifest& copied, bool has_arrived) const {
    const fs::path file = directory_ / (copied.id + copied_suffix);
    const nlohmann::ordered_json json{
        {"format", copied_format},
        {"copied_at", format_utc(system_clock().now_utc())},
        {"verified", !copied.verified_at.empty()},
        {"arrived", has_arrived}};
    write_secret_file(file, exact_json_text(json, 1) + "\n");
    give_to_directory_owner(file);
}

void Store::write(const Manifest& manifest) const {
    if (!manifest.settings.empty()) {
        const fs::path settings = directory_ / (manifest.id + settings_suffix);
        const nlohmann::ordered_json json{
            {"format", settings_format}, {"settings", manifest.settings}};
        write_secret_file(settings, exact_json_text(json, 1) + "\n");
        give_to_directory_owner(settings);
    }
    const fs::path file = directory_ / (manifest.id + ".json");
    write_secret_file(file, manifest_text(manifest));
    for (const fs::path& each : {dump(manifest.id), catalog(manifest.id), file}) {
        give_to_directory_owner(each);
    }
}

Manifest Store::read(const std::string& id) const {
    const fs::path file = directory_ / (id + ".json");
    const auto text = begun_at(id) && id.find('/') == std::string::npos ? read_file_if_exists(file)
                                                                        : std::nullopt;
    if (!text) {
        throw Error(
            ErrorKind::usage,
            "unknown_backup",
            fmt::format("there is no backup {} in {}", printable(id, 80), directory_.string()),
            "`tapline-central backup list` lists the backups"
        );
    }
    Manifest manifest = parse_manifest(*text, file.string());
    manifest.settings = read_settings_file(directory_ / (id + settings_suffix));
    read_copy_mark(directory_ / (id + copied_suffix), manifest);
    return manifest;
}

std::vector<Manifest> Store::list(std::vector<std::string>* unreadable) const {
    // An id is exact to a second, then random: of two in one second, the later dump is the newer.
    using Age = std::tuple<std::chrono::sys_seconds, fs::file_time_type, std::string>;
    std::map<Age, Manifest, std::greater<>> by_age;
    for (const fs::path& path : list_directory(directory_)) {
        const std::string name = path.filename().string();
        const std::string id = name.substr(0, name.find('.'));
        const auto begun = begun_at(id);
        if (name != id + ".json" || !begun) {
            continue;
        }
        try {
            std::error_code gone;
            by_age.emplace(Age(*begun, fs::last_write_time(dump(id), gone), id), read(id));
        } catch (const Error& failure) {
            if (unreadable != nullptr) {
                unreadable->emplace_back(failure.what());
            }
        }
    }
    std::vector<Manifest> found;
    for (auto& [age, manifest] : by_age) {
        found.push_back(std::move(manifest));
    }
    return found;
}

bool Store::has_dump(const Manifest& manifest) const {
    std::error_code gone;
    return static_cast<std::int64_t>(fs::file_size(dump(manifest.id), gone)) == manifest.bytes;
}

std::optional<Manifest> Store::newest_verified(
    const std::string& cluster, const std::string& database, const std::optional<std::string>& heads
) const {
    for (Manifest& each : list()) {
        if (each.cluster == cluster && each.database == database && !each.verified_at.empty() &&
            (!heads || each.heads == *heads) && has_dump(each)) {
            return std::move(each);
        }
    }
    return std::nullopt;
}

void Store::remove(const std::string& id) const {
    fs::remove(directory_ / (id + ".json"));
    for (const fs::path& part : parts(id)) {
        fs::remove(part);
    }
    fs::remove(directory_ / (id + copied_suffix));
}

void Store::sweep() const {
    for (const fs::directory_entry& entry : fs::directory_iterator(directory_)) {
        const std::string name = entry.path().filename().string();
        const std::string id = name.substr(0, name.find('.'));
        std::error_code gone;
        const auto written = fs::last_write_time(entry.path(), gone);
        const bool old = !gone && fs::file_time_type::clock::now() - written > left_alone;
        // An archive that somebody has fetched into this directory is a whole backup.
        const bool is_archive = name.ends_with(archive_suffix);
        if (old && !is_archive && begun_at(id) && !fs::exists(directory_ / (id + ".json"))) {
            fs::remove(entry.path(), gone);
        }
    }
}

std::map<std::string, KeepReason> needed_backups(
    const std::vector<Manifest>& all, const Retention& retention, std::chrono::sys_seconds now
) {
    std::map<std::pair<std::string, std::string>, std::size_t> verified;
    std::map<std::string, KeepReason> needed;
    for (const Manifest& each : all) {
        const auto age = now - begun_at(each.id).value_or(now);
        if (!each.verified_at.empty() &&
            verified[{each.cluster, each.database}]++ < retention.least) {
            needed[each.id] = KeepReason::newest_verified;
        } else if (retention.until_copied && each.copied_at.empty()) {
            needed[each.id] = KeepReason::awaits_copy;
        } else if (!each.change.empty() && age <= kept_for_a_change) {
            needed[each.id] = KeepReason::rollback;
        }
    }
    return needed;
}

std::vector<std::string> expired(
    const std::vector<Manifest>& all, const Retention& retention, std::chrono::sys_seconds now
) {
    const auto needed = needed_backups(all, retention, now);
    std::vector<std::string> ids;
    for (const Manifest& each : all) {
        if (!needed.contains(each.id) && now - begun_at(each.id).value_or(now) > retention.keep) {
            ids.push_back(each.id);
        }
    }
    return ids;
}

}  // namespace tapline::backup
