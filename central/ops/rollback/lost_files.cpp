#include "central/ops/rollback/lost_files.hpp"

#include <algorithm>
#include <filesystem>

#include <fmt/format.h>

#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view script_begin = R"sql(\set ON_ERROR_STOP on
SET client_encoding = 'UTF8';
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
-- What the bar's triggers did is among the rows below, so they must not do it again.
CREATE TEMP TABLE silenced ON COMMIT DROP AS
    SELECT tgrelid::regclass AS name, tgname, tgenabled FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
    WHERE NOT tgisinternal AND tgenabled IN ('O', 'A') AND pronamespace::regnamespace::text !~ '^tapline(_rekey[0-9]+)?$';
SELECT format('ALTER TABLE ONLY %s DISABLE TRIGGER %I', name, tgname) FROM silenced \gexec
)sql";
constexpr std::string_view script_end = R"sql(
SELECT format('ALTER TABLE ONLY %s ENABLE %s TRIGGER %I', name, CASE tgenabled WHEN 'A' THEN 'ALWAYS' END, tgname)
FROM silenced \gexec
COMMIT;
)sql";

std::string unless_in_doubt(const std::string& sql, const std::string& doubt) {
    if (sql.empty() || doubt.empty()) {
        return sql;
    }
    std::string text = fmt::format(
        "-- CHECK FIRST: {}.\n-- Remove \"--? \" from the statements that are right.\n", doubt
    );
    for (const char c : sql) {
        // Both end a comment, and a value may have them.
        text += text.back() == '\n' || text.back() == '\r' ? "--? " : "";
        text += c;
    }
    return text;
}

}  // namespace

LostFiles::LostFiles(const Record& record) {
    // An attempt that was killed or failed may have dropped what it saved, so it keeps its number.
    const auto count = [&record](EventKind kind) {
        return std::ranges::count(record.events(), kind, &Event::kind);
    };
    stem_ = fmt::format(
        "{}-lost-{}",
        record.directory().string(),
        count(EventKind::recovering) - count(EventKind::stays)
    );
    std::error_code missing;
    std::filesystem::remove(path(false), missing);
    std::filesystem::remove(path(true), missing);
}

std::string LostFiles::path(bool added) const {
    return stem_ + (added ? "-later.sql" : ".sql");
}

void LostFiles::save(const std::string& key, const LostRows& rows, bool added) {
    saved_[added][key] = rows;
    std::multimap<std::int64_t, const LostRows*> parents_first;
    for (const auto& each : saved_[added]) {
        parents_first.emplace(each.second.depth, &each.second);
    }
    std::string deletes;
    std::string others;
    for (const auto& [depth, one] : parents_first) {
        deletes.insert(0, unless_in_doubt(one->deletes, one->doubt));
        others += "\n";
        for (const std::string& line : one->lines) {
            others += fmt::format("-- {}\n", printable_message(line, std::string::npos));
        }
        others += unless_in_doubt(one->sql, one->doubt);
    }
    write_secret_file(
        path(added),
        fmt::format(
            "-- This applies lost rows again. Read it, then run it once with psql -f, "
            "{}.\n{}\n{}{}{}",
            added ? "when a later change has added these tables and columns again"
                  : "after the rollback",
            script_begin,
            deletes,
            others,
            script_end
        )
    );
}

std::set<std::string> others_with_lost_files(const Record& record) {
    std::set<std::string> changes;
    for (const auto& file : list_directory(record.directory().parent_path())) {
        const std::string name = file.filename().string();
        const auto end = name.find("-lost-");
        if (end != std::string::npos && file.extension() == ".sql") {
            changes.insert(name.substr(0, end));
        }
    }
    changes.erase(record.id());
    return changes;
}

std::vector<std::string> lost_files_of(const Record& record) {
    std::vector<std::string> files;
    for (const auto& file : list_directory(record.directory().parent_path())) {
        if (file.filename().string().starts_with(record.id() + "-lost-") &&
            file.extension() == ".sql") {
            files.push_back(file.string());
        }
    }
    std::ranges::sort(files);
    return files;
}

}  // namespace tapline::change
