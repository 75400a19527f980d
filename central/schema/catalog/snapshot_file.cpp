#include "central/schema/catalog/snapshot_file.hpp"

#include <algorithm>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/schema/catalog/embedded_snapshots.hpp"
#include "central/schema/revision/lineages/selection.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/strings.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::catalog {

namespace {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;
// For reading: an ordered_json looks through all its members at each new one.
using ReadJson = nlohmann::json;

// Attributes never have these names.
constexpr const char* of_key = "of";
constexpr const char* follows_key = "follows";

[[noreturn]] void bad_snapshot(const std::string& source, const std::string& why) {
    throw Error(
        ErrorKind::usage,
        "snapshot",
        fmt::format("{} can't be used as a snapshot: {}", source, why),
        "regenerate it with `tapline-central snapshot`"
    );
}

Json object_json(const std::string& name, const Object& object) {
    Json json = Json::object();
    // A column says in its own name what it is a part of.
    if (!object.of.empty() && !name.starts_with(object.of.text() + " ")) {
        json[of_key] = object.of.text();
    }
    if (!object.follows.empty()) {
        json[follows_key] = object.follows.text();
    }
    for (const auto& [attribute, value] : object.attributes) {
        json[attribute] = value;
    }
    return json;
}

/// "table pours column x" is a part of "table pours".
ObjectId container_of(const Objects& objects, const std::string& name) {
    for (std::size_t at = name.rfind(' '); at != std::string::npos && at > 0;
         at = name.rfind(' ', at - 1)) {
        if (const auto start = objects.find(name.substr(0, at)); start != objects.end()) {
            return start->first;
        }
    }
    return {};
}

Object parse_object(const ReadJson& json, const std::string& source) {
    if (!json.is_object()) {
        bad_snapshot(source, "an object isn't a JSON object");
    }
    Object object;
    for (const auto& [name, value] : json.items()) {
        if (!value.is_string()) {
            bad_snapshot(source, fmt::format("attribute {} isn't a string", name));
        }
        if (name == of_key || name == follows_key) {
            (name == of_key ? object.of : object.follows) = ObjectId(value.get<std::string>());
        } else {
            object.attributes[name] = value.get<std::string>();
        }
    }
    return object;
}

std::string read_snapshot_file(const fs::path& file) {
    std::error_code error;
    const auto size = fs::file_size(file, error);
    if (error || size > max_snapshot_bytes) {
        bad_snapshot(
            file.string(), error ? error.message() : fmt::format("it is too large ({} bytes)", size)
        );
    }
    auto text = try_read_file(file, max_snapshot_bytes);
    if (!text || text->empty()) {
        bad_snapshot(file.string(), "it can't be read");
    }
    return std::move(*text);
}

[[noreturn]] void cant_write(const fs::path& file) {
    throw Error(
        ErrorKind::storage,
        "snapshot_write",
        fmt::format(
            "{} can't be written: {}", file.string(), std::generic_category().message(errno)
        ),
        "check the directory's owner and free space"
    );
}

void write_synced(const fs::path& path, const std::string& text) {
    FileDescriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
    if (!file || !write_all(file.get(), text) || ::fsync(file.get()) != 0 ||
        ::close(file.release()) != 0) {
        cant_write(path);
    }
}

}  // namespace

std::string snapshot_text(const Snapshot& snapshot) {
    std::string text = fmt::format(
        "{{\n\"format\": {},\n\"lineage\": {},\n\"heads\": {},\n\"server_major\": {},\n"
        "\"objects\": {{\n",
        snapshot_format,
        json_text<Json>(snapshot.lineage),
        json_text<Json>(snapshot.heads),
        snapshot.catalog.server_major
    );
    std::string_view gap;
    for (const auto& [name, object] : snapshot.catalog.objects) {
        text += fmt::format(
            "{}{}: {}", gap, json_text<Json>(name), json_text<Json>(object_json(name, object))
        );
        gap = ",\n";
    }
    return text + "\n}\n}\n";
}

Snapshot parse_snapshot(std::string_view text, const std::string& source) {
    if (text.size() > max_snapshot_bytes) {
        bad_snapshot(source, fmt::format("it is too large ({} bytes)", text.size()));
    }
    const ReadJson json = try_parse_json(text);
    if (json.is_discarded() || !json.is_object()) {
        bad_snapshot(source, "it isn't a JSON object");
    }
    const auto member = [&](const char* name,
                            bool (ReadJson::*is)() const noexcept) -> const ReadJson& {
        const auto found = json.find(name);
        if (found == json.end() || !((*found).*is)()) {
            bad_snapshot(source, fmt::format("\"{}\" is missing or has the wrong type", name));
        }
        return *found;
    };
    if (member("format", &ReadJson::is_number_integer) != snapshot_format) {
        bad_snapshot(source, "its format belongs to another release");
    }
    Snapshot snapshot;
    snapshot.lineage = member("lineage", &ReadJson::is_string).get<std::string>();
    for (const ReadJson& head : member("heads", &ReadJson::is_array)) {
        snapshot.heads.push_back(head.is_string() ? head.get<std::string>() : std::string());
    }
    snapshot.catalog.server_major = member("server_major", &ReadJson::is_number_integer).get<int>();
    Objects& objects = snapshot.catalog.objects;
    for (const auto& [name, object] : member("objects", &ReadJson::is_object).items()) {
        objects.emplace(name, parse_object(object, source));
    }
    for (auto& [name, object] : objects) {
        if (object.of.empty()) {
            object.of = container_of(objects, name);
        }
    }
    return snapshot;
}

std::string snapshot_file_name(const std::vector<std::string>& heads) {
    std::vector<std::string> sorted = heads;
    std::sort(sorted.begin(), sorted.end());
    return fmt::format("{}.json", joined(sorted, "+"));
}

fs::path snapshot_directory(const fs::path& directory, revision::LineageName lineage) {
    const fs::path own = directory / revision::to_string(lineage);
    return (fs::is_directory(own) ? own : directory) / "snapshots";
}

namespace {

/// A file in the directory, an embedded one, or neither.
struct SnapshotPlace {
    fs::path file{};
    std::string_view embedded{};
};

SnapshotPlace locate_snapshot(
    const std::optional<fs::path>& directory, revision::LineageName lineage, const std::string& name
) {
    if (directory && (fs::is_directory(*directory / revision::to_string(lineage)) ||
                      !revision::has_lineage_folders(*directory))) {
        const fs::path file = snapshot_directory(*directory, lineage) / name;
        if (fs::exists(file)) {
            return {file};
        }
        // The bar's directory has none of ours, which are the built-in ones then.
        if (lineage == revision::LineageName::app) {
            return {};
        }
    }
    for (const revision::EmbeddedFile& file : embedded_snapshots(lineage)) {
        if (file.name == name) {
            return {{}, file.body};
        }
    }
    return {};
}

}  // namespace

std::optional<Snapshot> find_snapshot(
    const std::optional<fs::path>& directory,
    revision::LineageName lineage,
    const std::vector<std::string>& heads
) {
    const std::string name = snapshot_file_name(heads);
    const auto [file, embedded] = locate_snapshot(directory, lineage, name);
    if (!file.empty()) {
        return parse_snapshot(read_snapshot_file(file), file.string());
    }
    if (embedded.empty()) {
        return std::nullopt;
    }
    Snapshot snapshot = parse_snapshot(embedded, fmt::format("the built-in {}", name));
    snapshot.built_in = true;
    return snapshot;
}

bool has_built_in_snapshot(
    const std::optional<fs::path>& directory,
    revision::LineageName lineage,
    const std::vector<std::string>& heads
) {
    return !locate_snapshot(directory, lineage, snapshot_file_name(heads)).embedded.empty();
}

void write_snapshot(const fs::path& file, const Snapshot& snapshot) {
    std::error_code error;
    fs::create_directories(file.parent_path(), error);
    const fs::path fresh = file.string() + ".new";
    write_synced(fresh, snapshot_text(snapshot));
    if (::rename(fresh.c_str(), file.c_str()) != 0) {
        cant_write(file);
    }
}

}  // namespace tapline::catalog
