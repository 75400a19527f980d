#include "central/ops/rebuild/source.hpp"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <sstream>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "central/ingest/decisions/decision_file.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/archive.hpp"
#include "central/ops/backup/restore_needs.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::rebuild {

namespace {

namespace fs = std::filesystem;
using backup::FileKind;

struct Candidate {
    std::string name;  ///< of an archive or a manifest
    backup::Manifest manifest{};
    std::optional<Error> failure{};  ///< if set, the manifest has only its id
    bool is_read = false;            ///< likewise until then

    [[nodiscard]] bool is_known() const { return is_read && !failure; }

    [[nodiscard]] std::chrono::sys_seconds begun() const {
        return backup::begun_at(manifest.id).value();
    }
};

using Candidates = std::vector<Candidate>;

Candidate read_candidate(const SourceRequest& request, Candidate candidate) {
    if (std::exchange(candidate.is_read, true)) {
        return candidate;
    }
    const bool is_archive = candidate.name.ends_with(backup::archive_suffix);
    if (is_archive && !request.key) {
        candidate.failure = Error(
            ErrorKind::usage,
            "recovery_key",
            printable(candidate.name) + " is encrypted",
            "give the recovery key with --recovery-key FILE"
        );
        return candidate;
    }
    const fs::path file = request.storage.fetch(candidate.name);
    try {
        candidate.manifest = is_archive
                                 ? backup::read_archive_manifest(file, request.key.value())
                                 : backup::Store(file.parent_path()).read(candidate.manifest.id);
    } catch (const Error& error) {
        candidate.failure = error;
    }
    return candidate;
}

std::int64_t rows_of(const backup::Manifest& manifest, const std::string& table) {
    return manifest.tables.contains(table) ? manifest.tables.at(table).rows : 0;
}

/// The newest first. Within one second, that is an unreadable one, or the one that lists more
/// backups. Of a remote it fetches only the wanted one and the last ten minutes', which tell
/// whether another database has backups there too.
Candidates list_candidates(const SourceRequest& request, const std::vector<std::string>& names) {
    Candidates found;
    const bool is_remote = request.storage.is_remote();
    for (const fs::path name : names) {
        const bool fits = name.extension() == backup::archive_suffix ||
                          (name.extension() == ".json" && !is_remote);
        if (fits && !name.stem().has_extension() && backup::begun_at(name.stem().string())) {
            found.emplace_back(name).manifest.id = name.stem();
        }
    }
    std::ranges::sort(found, std::greater(), &Candidate::begun);
    for (Candidate& one : found) {
        const bool is_recent = one.begun() + std::chrono::minutes(10) >= found.front().begun();
        if (!is_remote || (request.id.empty() ? is_recent : one.manifest.id == request.id)) {
            one = read_candidate(request, one);
        }
    }
    std::ranges::stable_sort(found, std::greater(), [](const Candidate& one) {
        return std::tuple(
            one.begun(), one.failure.has_value(), rows_of(one.manifest, "tapline.backup")
        );
    });
    return found;
}

void keep_one_database(Candidates& candidates, const SourceRequest& request) {
    std::string wanted = request.database;
    std::set<std::string> names;
    for (const Candidate& one : candidates) {
        if (one.is_known()) {
            names.insert(one.manifest.database);
            wanted = one.manifest.id == request.id ? one.manifest.database : wanted;
        }
    }
    if (names.contains(wanted)) {
        std::erase_if(candidates, [&](const Candidate& one) {
            return one.is_known() && one.manifest.database != wanted;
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

Source unpack(const SourceRequest& request, const Candidate& wanted, const fs::path& backups) {
    const Candidate candidate = read_candidate(request, wanted);
    if (candidate.failure) {
        throw Error(*candidate.failure);
    }
    const fs::path file = request.storage.fetch(candidate.name);
    const bool is_archive = file.extension() == backup::archive_suffix;
    Source source{backup::Store(is_archive ? backups : file.parent_path()), candidate.manifest};
    if (is_archive) {
        source.manifest = backup::extract_archive(file, request.key.value(), source.store);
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

/// Returns a column of one of tapline's tables in the dump, or nothing if that can't be read.
std::vector<std::string> dumped_column(
    const Source& source, const std::string& table, const std::string& column
) {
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
        "--table=" + table,
        "--file=-",
        source.store.dump(source.manifest.id).string()};
    std::vector<std::string> values;
    std::optional<std::size_t> place;
    for (const std::string& line : split_at(run_child(child, {}).out, '\n')) {
        if (!place && line.starts_with("COPY ")) {
            place = std::ranges::count(line.substr(0, line.find(column)), ',');
        } else if (const auto fields = split_at(line, '\t');
                   fields.size() > place.value_or(SIZE_MAX)) {
            values.push_back(fields[*place]);
        }
    }
    return values;
}

/// Returns when the backup's server last heard from a device.
std::chrono::sys_seconds last_contact(const Source& source) {
    std::chrono::sys_time<std::chrono::microseconds> last{};
    for (const std::string& text : dumped_column(source, "journal", "reported_at")) {
        auto time = last;
        std::istringstream(text) >> std::chrono::parse("%F %T%Ez", time);
        last = std::max(last, time);
    }
    return std::chrono::floor<std::chrono::seconds>(last);
}

/// Each backup names those before it. One that the newest doesn't name is from a server that ran
/// beside this one, and may have the later data, unless the taps have come here since.
void require_one_history(Source& source, const SourceRequest& request, const Candidates& older) {
    const auto known = dumped_column(source, "backup", "backup_id");
    if (known.empty()) {
        return;
    }
    const auto contact = std::max(
        last_contact(source),
        backup::begun_at(source.manifest.id).value() - std::chrono::days(fleet::backup_days - 1)
    );
    std::string left_behind;
    for (const Candidate& unread : older) {
        if (std::ranges::contains(known, unread.manifest.id)) {
            continue;
        }
        if (unread.begun() < contact) {
            left_behind = std::max(left_behind, unread.manifest.id);
            continue;
        }
        const Candidate other = read_candidate(request, unread);
        if (other.failure || other.manifest.database != source.manifest.database) {
            continue;
        }
        throw Error(
            ErrorKind::usage,
            "ambiguous_database",
            fmt::format(
                "{} by {} is the newest backup, but it doesn't continue {} by {}, so two servers "
                "have written here",
                source.manifest.id,
                printable(source.manifest.taken_by),
                other.manifest.id,
                printable(other.manifest.taken_by)
            ),
            fmt::format(
                "no tap has reported to the first one's server since the second was taken, so you "
                "probably want --backup {}",
                other.manifest.id
            )
        );
    }
    if (!left_behind.empty()) {
        source.notes.push_back(fmt::format(
            "{} doesn't continue {}, but the taps have reported to its server since then",
            source.manifest.id,
            left_behind
        ));
    }
}

/// Off-site, the file is named after the backup before it, and the last one has all decisions.
std::optional<std::string> read_decisions(
    Source& source, const SourceRequest& request, std::vector<std::string> names
) {
    const auto read = [&request](const std::string& name) {
        return read_file(request.storage.fetch(name), decisions::max_file_bytes);
    };
    const std::string& database = source.manifest.database;
    if (const std::string plain = decisions::file_of("", database);
        std::ranges::contains(names, plain)) {
        return read(plain);
    }
    std::erase_if(names, [&](const fs::path& name) {
        return !request.key || name.extension() != decisions::file_suffix ||
               backup::begun_at(name.stem().string()) < backup::begun_at(source.manifest.id);
    });
    std::ranges::sort(names, std::greater());
    for (const std::string& name : names) {
        auto opened = backup::unseal(read(name), request.key.value());
        if (!opened) {
            source.notes.push_back(
                name + " can't be opened, so check the refunds and revocations since the backup"
            );
        } else if (decisions::has_decisions_of(*opened, database)) {
            return opened;
        }
    }
    return std::nullopt;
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
    const std::vector<std::string> names = request.storage.list();
    Candidates all = list_candidates(request, names);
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
                printable(request.storage.place),
                request.id.empty() ? "" : " " + printable(request.id)
            ),
            "--source takes an rclone remote, an ID.sealed file, a directory of them, or a backup "
            "directory"
        );
    }
    const Candidates older(std::next(chosen), all.end());
    Source source = unpack_or_advise(request, *chosen, older, backups);
    if (request.id.empty()) {
        require_one_history(source, request, older);
    }
    if (request.id.empty() && !older.empty() && older.front().is_known()) {
        const backup::Manifest& previous = older.front().manifest;
        require_same_tables(
            source.manifest,
            previous,
            fmt::format(
                "`--backup {}` uses the previous one. If the table was meant to go, give --backup "
                "{}",
                previous.id,
                source.manifest.id
            )
        );
    }
    source.decisions = read_decisions(source, request, names);
    if (source.manifest.verified_at.empty()) {
        source.notes.push_back(unverified_note(older));
    }
    if (chosen != all.begin()) {
        source.notes.push_back(fmt::format(
            "{} is newer. Pours that taps have pruned by it won't return; `gap` names them",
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

void require_same_tables(
    const backup::Manifest& restored, const backup::Manifest& reference, const std::string& advice
) {
    std::vector<std::string> missing;
    for (const auto& [table, sum] : reference.tables) {
        if (!restored.tables.contains(table)) {
            missing.push_back(printable(table));
        }
    }
    if (!missing.empty() && restored.heads == reference.heads &&
        restored.excluded == reference.excluded) {
        throw Error(
            ErrorKind::data,
            "tables_missing",
            fmt::format(
                "the database would lack {}, which the backup {} has",
                first_few(missing, 5),
                reference.id
            ),
            "nothing was changed. " + advice
        );
    }
}

bool has_later_backup(const SourceRequest& request, const Progress& restored) {
    for (const Candidate& one : list_candidates(request, request.storage.list())) {
        const backup::Manifest& manifest = one.manifest;
        if (manifest.id == restored.backup ||
            backup::begun_at(manifest.id) < backup::begun_at(restored.backup)) {
            break;
        }
        const bool is_own = manifest.cluster == restored.cluster &&
                            manifest.taken_at.substr(0, 19) >= restored.restored_at.substr(0, 19);
        if (one.failure || (one.is_read && manifest.database == restored.database && !is_own)) {
            return true;
        }
    }
    return false;
}

}  // namespace tapline::rebuild
