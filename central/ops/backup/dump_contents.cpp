#include "central/ops/backup/dump_contents.hpp"

#include <algorithm>
#include <cstdlib>

#include <sys/mman.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"
#include "common/system/files.hpp"

namespace tapline::backup {

namespace {

// In these two, $1 and $2 are the excluded objects. %I quotes any character that is special in
// pg_dump's patterns.
constexpr std::string_view exclude_options_sql = R"sql(
WITH excluded AS (SELECT * FROM unnest($1::oid[], $2::oid[]))
SELECT format('--exclude-schema=%I', nspname) FROM pg_namespace WHERE (tableoid, oid) IN (TABLE excluded)
UNION ALL
SELECT format('--exclude-table=%I.%I', n.nspname, c.relname) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND (c.tableoid, c.oid) IN (TABLE excluded) AND (n.tableoid, n.oid) NOT IN (TABLE excluded)
)sql";

// How each one's line in the table of contents goes on after its id. An extension's members have no
// entries of their own, so their privileges are found by name. The search_path must be empty.
constexpr std::string_view entry_prefixes_sql = R"sql(
WITH excluded AS (SELECT * FROM unnest($1::oid[], $2::oid[]) AS x (classid, objid))
SELECT format('; %s %s ', classid, objid) FROM excluded
UNION ALL
SELECT format('; 0 0 ACL %s %s %s ', coalesce((SELECT nspname FROM pg_namespace WHERE oid = namespace), '-'), kind, name) FROM (
    SELECT tableoid, oid, pronamespace, CASE prokind WHEN 'p' THEN 'PROCEDURE' ELSE 'FUNCTION' END,
        format('%I(%s)', proname, pg_get_function_identity_arguments(oid)) FROM pg_proc WHERE proacl IS NOT NULL
    UNION ALL SELECT tableoid, oid, relnamespace, CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, quote_ident(relname)
        FROM pg_class WHERE relacl IS NOT NULL
    UNION ALL SELECT c.tableoid, c.oid, relnamespace, 'COLUMN', format('%I.%I', relname, attname)
        FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid WHERE attacl IS NOT NULL
    UNION ALL SELECT tableoid, oid, typnamespace, 'TYPE', quote_ident(typname) FROM pg_type WHERE typacl IS NOT NULL
    UNION ALL SELECT tableoid, oid, 0, 'SCHEMA', quote_ident(nspname) FROM pg_namespace
    UNION ALL SELECT tableoid, oid, 0, 'LANGUAGE', quote_ident(lanname) FROM pg_language
    UNION ALL SELECT tableoid, oid, 0, 'FOREIGN DATA WRAPPER', quote_ident(fdwname) FROM pg_foreign_data_wrapper
    UNION ALL SELECT tableoid, oid, 0, 'FOREIGN SERVER', quote_ident(srvname) FROM pg_foreign_server
) AS member (classid, objid, namespace, kind, name) WHERE (classid, objid) IN (TABLE excluded)
)sql";

/// Returns 0 for a text that doesn't begin with a number.
int entry_id(const std::string& text) {
    return static_cast<int>(std::strtol(text.c_str(), nullptr, 10));
}

}  // namespace

std::string read_dump(
    const std::filesystem::path& programs,
    const std::filesystem::path& dump,
    const std::vector<std::string>& options
) {
    Child child{{(programs / "pg_restore").string(), "--file=-", dump.string()}, {}, "/"};
    child.arguments.insert(child.arguments.end(), options.begin(), options.end());
    if (const char* libraries = std::getenv("LD_LIBRARY_PATH")) {
        child.environment["LD_LIBRARY_PATH"] = libraries;
    }
    ChildEnd end = run_child(child, {});
    if (end.exit_code != 0) {
        throw Error(
            ErrorKind::pg,
            "program_failed",
            fmt::format(
                "{} can't read the dump ({})", child.arguments[0], printable_message(end.err)
            ),
            "restore on a server that is as new as the pg_dump that wrote it"
        );
    }
    return std::move(end.out);
}

std::vector<std::string> exclude_options(pg::Session& session, const pg::Exclusions& excluded) {
    return pg::first_column(session.query(exclude_options_sql, excluded.catalogs, excluded.objects)
    );
}

std::set<int> find_skipped_entries(
    pg::Session& session,
    const pg::Exclusions& excluded,
    const std::filesystem::path& programs,
    const std::filesystem::path& dump
) {
    std::set<int> skipped;
    if (excluded.names.empty()) {
        return skipped;
    }
    const std::vector<std::string> prefixes =
        pg::first_column(session.query(entry_prefixes_sql, excluded.catalogs, excluded.objects));
    const auto is_skipped = [&skipped](const std::string& word) {
        return skipped.contains(entry_id(word));
    };
    int id = 0;
    // A comment or a privilege has no oid, but the line after it names the entry that it belongs
    // to.
    for (const std::string& line :
         split_at(read_dump(programs, dump, {"--list", "--verbose"}), '\n')) {
        if (entry_id(line) != 0 && std::ranges::contains(line, ';')) {
            id = entry_id(line);
            const std::string rest = line.substr(line.find(';'));
            if (std::ranges::any_of(prefixes, [&rest](const auto& p) {
                    return rest.starts_with(p);
                })) {
                skipped.insert(id);
            }
        } else if (line.starts_with(";\tdepends on:")) {
            if (std::ranges::any_of(split_at(line, ' '), is_skipped)) {
                skipped.insert(id);
            }
        }
    }
    return skipped;
}

std::set<int> find_foreign_key_entries(
    const std::filesystem::path& programs, const std::filesystem::path& dump
) {
    std::set<int> ids;
    for (const std::string& line : split_at(read_dump(programs, dump, {"--list"}), '\n')) {
        const std::vector<std::string> words = split_at(line, ' ');
        if (words.size() > 4 && words[3] == "FK" && words[4] == "CONSTRAINT") {
            ids.insert(entry_id(line));
        }
    }
    return ids;
}

FileDescriptor select_contents(
    const std::filesystem::path& programs,
    const std::filesystem::path& dump,
    const Manifest& manifest,
    const std::vector<std::string>& extensions,
    std::vector<std::string>& options
) {
    if (extensions.empty() && manifest.skipped_entries.empty()) {
        return {};
    }
    auto lines = split_at(list_without(read_dump(programs, dump, {"--list"}), extensions), '\n');
    std::erase_if(lines, [&manifest](const std::string& line) {
        return manifest.skipped_entries.contains(entry_id(line));
    });
    FileDescriptor list(::memfd_create("contents", MFD_CLOEXEC));
    if (!list || !write_all(list.get(), joined(lines, "\n"))) {
        throw_file_error("write_file", "list the contents of", dump);
    }
    options.push_back(fmt::format("--use-list=/proc/{}/fd/{}", ::getpid(), list.get()));
    return list;
}

}  // namespace tapline::backup
