#include "central/ops/backup/bundle.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::backup {

TAPLINE_JSON(
    BundledRole,
    name,
    login,
    superuser,
    create_db,
    create_role,
    inherit,
    replication,
    bypass_rls,
    connection_limit,
    valid_until,
    member_of,
    admin_of,
    settings
)

namespace {

using Json = nlohmann::ordered_json;

constexpr int bundle_format = 1;
/// In the order of FileKind.
constexpr const char* file_kind_names[] = {"config", "tls", "named", "changes", "revisions"};

std::filesystem::path bundle_path(const Store& store, const std::string& id) {
    return store.directory() / (id + ".bundle.json");
}

[[noreturn]] void bad_bundle(const std::string& source, const std::string& problem) {
    throw Error(
        ErrorKind::data,
        "backup_damaged",
        fmt::format("{} can't be used: {}", source, problem),
        "use another backup, or move that file away to restore only the database"
    );
}

Json bundled_files_json(const Bundle& bundle, bool secret) {
    Json list = Json::array();
    for (const BundledFile& file : bundle.files) {
        if (file.is_secret == secret) {
            list.push_back(
                {{"kind", file_kind_names[static_cast<int>(file.kind)]},
                 {"name", file.name},
                 {"origin", file.origin},
                 {"base64", wire::base64_encode(file.content)}}
            );
        }
    }
    return list;
}

bool stays_inside(const std::string& name) {
    const auto parts = split_at(name, '/');
    return !std::ranges::contains(parts, "") && !std::ranges::contains(parts, ".") &&
           !std::ranges::contains(parts, "..") && name.find('\0') == std::string::npos;
}

void add_bundled_files(Bundle& bundle, const Json& list, bool secret, const std::string& source) {
    for (const Json& each : list) {
        const auto name = each.at("name").get<std::string>();
        const auto* word = std::find(
            std::begin(file_kind_names),
            std::end(file_kind_names),
            each.at("kind").get<std::string>()
        );
        if (word == std::end(file_kind_names) || !stays_inside(name)) {
            bad_bundle(source, fmt::format("'{}' isn't a file of a backup", printable(name)));
        }
        const auto kind = static_cast<FileKind>(word - file_kind_names);
        if (secret) {
            std::erase_if(bundle.files, [&](const BundledFile& file) {
                return file.kind == kind && file.name == name;
            });
        }
        std::string content = wire::base64_decode(each.at("base64").get<std::string>());
        bundle.files.push_back(
            {kind, name, each.at("origin").get<std::string>(), std::move(content), secret}
        );
    }
}

std::string secrets_text(const Bundle& bundle) {
    Json passwords = Json::object();
    for (const BundledRole& role : bundle.roles) {
        passwords[role.name] = role.password_hash;
    }
    return json_text(Json{{"passwords", passwords}, {"files", bundled_files_json(bundle, true)}});
}

void list_secrets_as_missing(Bundle& bundle) {
    std::vector<std::string> names;
    for (const BundledFile& file : bundle.files) {
        if (file.is_secret) {
            const bool has_public_form = !bundle.find(file.kind, file.name)->is_secret;
            names.push_back(has_public_form ? "the secrets in " + file.name : file.name);
        }
    }
    if (std::exchange(bundle.has_passwords, false)) {
        names.emplace_back("the roles' passwords");
    }
    if (!names.empty()) {
        bundle.missing.push_back(
            joined(names) + ": secrets need a recovery key; run `tapline-central backup key FILE`"
        );
    }
}

Bundle parse_bundle(
    const Json& json, const std::optional<RecoveryKey>& key, const std::string& source
) {
    if (json.at("format").get<int>() != bundle_format) {
        bad_bundle(source, "it was written by a newer release");
    }
    const Json& contents = json.at("contents");
    if (json.at("sha256").get<std::string>() != to_hex(sha256(json_text(contents)))) {
        bad_bundle(source, "it has changed since it was written");
    }
    Bundle bundle;
    contents.at("roles").get_to(bundle.roles);
    contents.at("has_passwords").get_to(bundle.has_passwords);
    contents.at("missing").get_to(bundle.missing);
    contents.at("sealed_to").get_to(bundle.sealed_to);
    add_bundled_files(bundle, contents.at("files"), false, source);
    if (!key || bundle.sealed_to.empty()) {
        return bundle;
    }
    require_key(*key, bundle.sealed_to, source);
    const auto text = unseal(wire::base64_decode(contents.at("secrets").get<std::string>()), *key);
    if (!text) {
        bad_bundle(source, "its secrets can't be decrypted");
    }
    const Json secrets = parse_json<Json>(*text);
    add_bundled_files(bundle, secrets.at("files"), true, source);
    for (BundledRole& role : bundle.roles) {
        secrets.at("passwords").at(role.name).get_to(role.password_hash);
    }
    return bundle;
}

}  // namespace

const BundledFile* Bundle::find(FileKind kind, const std::string& name) const {
    const auto found = std::find_if(files.begin(), files.end(), [&](const BundledFile& file) {
        return file.kind == kind && file.name == name;
    });
    return found == files.end() ? nullptr : &*found;
}

void write_bundle(
    const Store& store, const std::string& id, Bundle bundle, const std::optional<PublicKey>& key
) {
    if (!key) {
        list_secrets_as_missing(bundle);
    }
    Json contents{
        {"missing", bundle.missing},
        {"roles", bundle.roles},
        {"has_passwords", bundle.has_passwords},
        {"files", bundled_files_json(bundle, false)},
        {"sealed_to", key ? key->fingerprint() : ""},
        {"secrets", key ? wire::base64_encode(seal(secrets_text(bundle), *key)) : ""}};
    Json json{{"format", bundle_format}, {"sha256", to_hex(sha256(json_text(contents)))}};
    json["contents"] = std::move(contents);
    write_secret_file(bundle_path(store, id), json_text(json, 1) + "\n");
    give_to_directory_owner(bundle_path(store, id));
}

std::optional<Bundle> read_bundle(
    const Store& store, const std::string& id, const std::optional<RecoveryKey>& key
) {
    const std::string source = bundle_path(store, id).string();
    const auto text = read_file_if_exists(source, 2 * max_bundled_bytes);
    if (!text) {
        return std::nullopt;
    }
    try {
        return parse_bundle(parse_json<Json>(*text), key, source);
    } catch (const Json::exception& failure) {
        bad_bundle(source, printable(failure.what()));
    } catch (const Error& failure) {
        if (failure.kind() == ErrorKind::protocol) {
            bad_bundle(source, "it holds invalid base64");
        }
        throw;
    }
}

}  // namespace tapline::backup
