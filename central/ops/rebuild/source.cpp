#include "central/ops/rebuild/source.hpp"

#include <algorithm>
#include <cstdlib>
#include <set>

#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/archive.hpp"
#include "central/ops/backup/restore_needs.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::rebuild {

namespace {

namespace fs = std::filesystem;
using backup::FileKind;

struct Candidate {
    fs::path file;  ///< an archive or a manifest
    backup::Manifest manifest{};
    std::optional<Error> failure{};  ///< if set, the manifest has only its id
};

using Candidates = std::vector<Candidate>;

Candidate read_candidate(const SourceRequest& request, const fs::path& file) {
    Candidate candidate{file};
    candidate.manifest.id = file.stem().string();
    try {
        if (file.extension() != backup::archive_suffix) {
            candidate.manifest = backup::Store(file.parent_path()).read(candidate.manifest.id);
        } else if (request.key) {
            candidate.manifest = backup::read_archive_manifest(file, *request.key);
        } else {
            candidate.failure = Error(
                ErrorKind::usage,
                "recovery_key",
                printable(file.string()) + " is encrypted",
                "give the recovery key with --recovery-key FILE"
            );
        }
    } catch (const Error& error) {
        candidate.failure = error;
    }
    return candidate;
}

std::int64_t rows_of(const backup::Manifest& manifest, const std::string& table) {
    return manifest.tables.contains(table) ? manifest.tables.at(table).rows : 0;
}

/// The newest first. Within one second, that is an unreadable one, or the one that lists more
/// backups.
Candidates list_candidates(const SourceRequest& request) {
    Candidates found;
    const fs::path path = fs::absolute(request.path);
    std::error_code ignored;  // list_directory() reports it
    const auto files =
        fs::is_regular_file(path, ignored) ? std::vector<fs::path>{path} : list_directory(path);
    for (const fs::path& file : files) {
        const bool fits = file.extension() == ".json" || file.extension() == backup::archive_suffix;
        if (fits && !file.stem().has_extension() && backup::begun_at(file.stem().string())) {
            found.push_back(read_candidate(request, file));
        }
    }
    const auto age = [](const Candidate& one) {
        return std::tuple(
            backup::begun_at(one.manifest.id),
            one.failure.has_value(),
            rows_of(one.manifest, "tapline.backup")
        );
    };
    std::sort(found.begin(), found.end(), [&](const Candidate& left, const Candidate& right) {
        return age(left) > age(right);
    });
    return found;
}

void keep_one_database(Candidates& candidates, const SourceRequest& request) {
    std::string wanted = request.database;
    std::set<std::string> names;
    for (const Candidate& one : candidates) {
        if (!one.failure) {
            names.insert(one.manifest.database);
            wanted = one.manifest.id == request.id ? one.manifest.database : wanted;
        }
    }
    if (names.contains(wanted)) {
        std::erase_if(candidates, [&](const Candidate& one) {
            return !one.failure && one.manifest.database != wanted;
        });
    } else if (names.size() > 1) {
        throw Error(
            ErrorKind::usage,
            "ambiguous_database",
            "there are backups of several databases: " + printable(joined(names)),
            "name one in DATABASE_URL, or choose a backup with --backup ID"
        );
    }
}

Source unpack(const SourceRequest& request, const Candidate& candidate, const fs::path& backups) {
    if (candidate.failure) {
        throw Error(*candidate.failure);
    }
    const bool is_archive = candidate.file.extension() == backup::archive_suffix;
    Source source{
        backup::Store(is_archive ? backups : candidate.file.parent_path()), candidate.manifest};
    if (is_archive) {
        source.manifest =
            backup::extract_archive(candidate.file, request.key.value(), source.store);
    }
    backup::require_intact(source.store, source.manifest);
    source.bundle = backup::read_bundle(source.store, source.manifest.id, request.key)
                        .value_or(backup::Bundle());
    return source;
}

bool has_server_key(const backup::Bundle& bundle) {
    return bundle.find(FileKind::tls, "server.pem") != nullptr ||
           bundle.find(FileKind::named, "tls.key") != nullptr;
}

void borrow_files(Source& source, const Source& older) {
    auto& files = source.bundle.files;
    std::erase_if(files, [](const auto& file) { return file.kind == FileKind::tls; });
    for (const backup::BundledFile& file : older.bundle.files) {
        const bool is_history = file.kind == FileKind::changes || file.kind == FileKind::revisions;
        if (!is_history && source.bundle.find(file.kind, file.name) == nullptr) {
            files.push_back(file);
        }
    }
    source.notes.push_back("the certificates come from the earlier backup " + older.manifest.id);
}

/// An operator who may not read the keys can still take a backup, for example in a change.
void borrow_certificates(
    Source& source, const SourceRequest& request, const Candidates& older, const fs::path& backups
) {
    for (const Candidate& candidate : older) {
        try {
            if (const Source other = unpack(request, candidate, backups);
                has_server_key(other.bundle)) {
                borrow_files(source, other);
                return;
            }
        } catch (const Error& error) {
            source.notes.emplace_back(error.what());
        }
    }
}

Source unpack_or_advise(
    const SourceRequest& request,
    const Candidate& chosen,
    const Candidates& older,
    const fs::path& backups
) {
    try {
        return unpack(request, chosen, backups);
    } catch (const Error& error) {
        const auto readable =
            std::find_if(older.begin(), older.end(), [](const auto& one) { return !one.failure; });
        if (readable == older.end()) {
            throw;
        }
        throw Error(
            error.kind(),
            error.code(),
            error.what(),
            fmt::format(
                "{}. `--backup {}` uses the previous one, but taps may have pruned later pours",
                error.hint(),
                readable->manifest.id
            )
        );
    }
}

/// The rows of tapline.backup in the dump, as COPY has them. Empty if they can't be read.
std::string recorded_backups(const Source& source) {
    const auto installed =
        pg::find_installations("pg_restore", "pg_dump", source.manifest.server_major);
    if (installed.empty()) {
        return {};
    }
    Child child;
    child.directory = "/";
    if (const char* libraries = std::getenv("LD_LIBRARY_PATH")) {
        child.environment["LD_LIBRARY_PATH"] = libraries;
    }
    child.arguments = {
        (installed.rbegin()->second / "pg_restore").string(),
        "--data-only",
        "--schema=tapline",
        "--table=backup",
        "--file=-",
        source.store.dump(source.manifest.id).string()};
    return run_child(child, {}).out;
}

/// A server that replaced another one knows that one's last backup. A spare that ran beside it
/// doesn't, and its newer files hold older data.
void require_one_history(Source& source, const Candidates& older) {
    const auto remembered_from =
        backup::begun_at(source.manifest.id).value() - std::chrono::days(fleet::backup_days - 1);
    std::set<std::string> clusters{source.manifest.cluster};
    for (const Candidate& other : older) {
        const bool is_forgotten = backup::begun_at(other.manifest.id) <= remembered_from;
        if (other.failure || is_forgotten || !clusters.insert(other.manifest.cluster).second) {
            continue;
        }
        const std::string both = fmt::format(
            "{} by {} and {} by {} are backups of different PostgreSQL servers",
            source.manifest.id,
            printable(source.manifest.taken_by),
            other.manifest.id,
            printable(other.manifest.taken_by)
        );
        if (recorded_backups(source).find(other.manifest.id) == std::string::npos) {
            throw Error(
                ErrorKind::usage,
                "ambiguous_database",
                both + ", and the first doesn't continue the second",
                "one may be a spare. Choose the server that the taps used with --backup ID"
            );
        }
        source.notes.push_back(both + "; the first continues the second");
    }
}

std::string unverified_note(const Candidates& older) {
    const auto verified = std::find_if(older.begin(), older.end(), [](const Candidate& one) {
        return !one.manifest.verified_at.empty();
    });
    return "this backup wasn't verified when it was copied, so only its restore can prove it" +
           (verified == older.end() ? "" : "; the last verified one is " + verified->manifest.id);
}

}  // namespace

bool Source::needs_certificates() const {
    return rows_of(manifest, "tapline.certificate") > 0;
}

Source open_source(const SourceRequest& request, const fs::path& backups) {
    Candidates all = list_candidates(request);
    keep_one_database(all, request);
    const auto chosen = std::find_if(all.begin(), all.end(), [&](const Candidate& one) {
        return request.id.empty() || one.manifest.id == request.id;
    });
    if (chosen == all.end()) {
        throw Error(
            ErrorKind::usage,
            "unknown_backup",
            fmt::format(
                "{} has no backup{}",
                request.path.string(),
                request.id.empty() ? "" : " " + printable(request.id)
            ),
            "--source takes a local ID.sealed file, a directory of them, or a backup directory"
        );
    }
    const Candidates older(std::next(chosen), all.end());
    Source source = unpack_or_advise(request, *chosen, older, backups);
    if (request.id.empty()) {
        require_one_history(source, older);
    }
    if (source.manifest.verified_at.empty()) {
        source.notes.push_back(unverified_note(older));
    }
    if (chosen != all.begin()) {
        source.notes.push_back(fmt::format(
            "{} is newer. Pours that taps have pruned by it won't return; `reconcile --journal` "
            "lists them as absent",
            printable(all.front().manifest.id)
        ));
    }
    for (const std::string& line : source.bundle.missing) {
        // restore_roles() names each role that really lacks its password.
        if (line != backup::missing_passwords_line) {
            source.notes.push_back("not in the backup: " + printable(line));
        }
    }
    if (request.key && source.needs_certificates() && !has_server_key(source.bundle)) {
        borrow_certificates(source, request, older, backups);
    }
    return source;
}

std::string find_later_backup(const SourceRequest& request, const Progress& restored) {
    for (const Candidate& one : list_candidates(request)) {
        const backup::Manifest& manifest = one.manifest;
        if (manifest.id == restored.backup ||
            backup::begun_at(manifest.id) < backup::begun_at(restored.backup)) {
            break;
        }
        if (one.failure ||
            (manifest.database == restored.database && manifest.cluster != restored.cluster)) {
            return manifest.id;
        }
    }
    return {};
}

}  // namespace tapline::rebuild
