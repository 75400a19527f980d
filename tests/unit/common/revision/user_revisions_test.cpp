#include "common/revision/user_revisions.hpp"

#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/revision/digest.hpp"
#include "tests/unit/common/revision/sample.hpp"

namespace tapline::revision {
namespace {

SourceFile user_file(
    const std::string& id,
    const std::string& parent,
    const std::string& header = "",
    const std::string& options = ""
) {
    return {
        id + ".sql",
        fmt::format(
            "-- Revision ID: {}\n-- Revises: {}\n{}\n-- tapline: upgrade {}\n-- tapline: "
            "downgrade\n",
            id,
            parent,
            header,
            options
        )};
}

std::vector<SourceFile> user_chain(std::size_t count, std::size_t bytes_each) {
    std::vector<SourceFile> files;
    for (std::size_t i = 0; i < count; ++i) {
        files.push_back(
            user_file(fmt::format("rev{}", i + 1), i == 0 ? "" : fmt::format("rev{}", i))
        );
        files.back().bytes.resize(bytes_each, ' ');
    }
    return files;
}

std::string user_load_error(const std::vector<SourceFile>& files) {
    return sample::code_of([&] { return load_user_revisions(files); });
}

std::string user_target(const std::string& target) {
    const std::vector<std::string> ids{"glass_ml", "glass", "notes"};
    try {
        return std::to_string(resolve_user_target(ids, 1, target));
    } catch (const Error& error) {
        return error.code();
    }
}

}  // namespace

TEST_CASE("User revisions and their files are ordered by parent", "[user]") {
    const auto chain = load_user_revisions({user_file("aaaa", "zzzz"), user_file("zzzz", "")});
    CHECK(ids_of(chain) == std::vector<std::string>{"zzzz", "aaaa"});
    CHECK(chain.files.front().name == "zzzz.sql");
    CHECK(chain.files.back().bytes == user_file("aaaa", "zzzz").bytes);
}

TEST_CASE("Both spellings of the first user revision have one digest", "[user]") {
    CHECK(
        digest(parse_user_revision(user_file("aaaa", "j0001"))) ==
        digest(parse_user_revision(user_file("aaaa", "")))
    );
}

TEST_CASE("User revisions must form one chain", "[user]") {
    const SourceFile first = user_file("aaaa", "");
    CHECK(user_load_error({first, user_file("bbbb", "j0001")}) == "multiple_heads");
    CHECK(
        user_load_error({first, user_file("bbbb", "aaaa"), user_file("cccc", "aaaa")}) ==
        "multiple_heads"
    );
    CHECK(user_load_error({first, user_file("bbbb", "aaaa, j0001")}) == "not_a_chain");
    CHECK(user_load_error({user_file("aaaa", "", "-- Depends On: bbbb")}) == "not_a_chain");
    CHECK(user_load_error({user_file("aaaa", "", "-- Branch Labels: b")}) == "not_a_chain");
    CHECK(user_load_error({user_file("aaaa", "gen8")}) == "missing_parent");
    CHECK(user_load_error({first, first}) == "duplicate_id");
}

TEST_CASE("User revisions cannot use built-in ids or section options", "[user]") {
    for (const char* id : {"j0001", "j0002_glass", "gen9", "empty"}) {
        CHECK(user_load_error({user_file(id, "")}) == "reserved_revision_id");
    }
    for (const char* id : {"jugs", "juice", "gender", "gen_x", "0001"}) {
        CHECK(user_load_error({user_file(id, "")}) == "no error");
    }
    for (const char* option : {"transaction=off", "lock_timeout=1s", "statement_timeout=1h"}) {
        CHECK(user_load_error({user_file("aaaa", "", "", option)}) == "revision_syntax");
    }
}

TEST_CASE("User revisions are accepted up to each size limit", "[user]") {
    CHECK(user_load_error(user_chain(max_user_revisions, 100)) == "no error");
    CHECK(user_load_error(user_chain(max_user_revisions + 1, 100)) == "too_many_revisions");
    CHECK(user_load_error(user_chain(1, max_user_file_bytes + 1)) == "revision_too_large");
    auto full = user_chain(max_user_total_bytes / max_user_file_bytes, max_user_file_bytes);
    CHECK(user_load_error(full) == "no error");
    full.push_back(user_file("last", fmt::format("rev{}", full.size())));
    CHECK(user_load_error(full) == "too_many_revisions");
}

TEST_CASE("Typographic characters are refused except in literals and comments", "[user]") {
    const auto with_sql = [](const std::string& sql) {
        return user_load_error({user_file("aaaa", "", "", "\n" + sql)});
    };
    CHECK(with_sql("ALTER TABLE pours ADD glass\u00A0TEXT;") == "revision_syntax");
    CHECK(with_sql("ALTER TABLE pours ADD glass DEFAULT \u2018pint\u2019;") == "revision_syntax");
    CHECK(with_sql("ALTER TABLE pours ADD ma\u00DF DEFAULT '1\u00A0l'; -- \u2019") == "no error");
}

TEST_CASE("The chain digest is frozen", "[user]") {
    CHECK(chain_digest(std::vector<std::string>{}).empty());
    // Computed with Python's hashlib, as docs/reference/revision-file.md describes it.
    CHECK(
        chain_digest(std::vector<std::string>{"aa", "bb"}) ==
        "ba9bdc043f406df28de3e67d024509b0adb3909e03672da30e6ca33853e597a2"
    );
}

TEST_CASE("Targets in the user's chain resolve to its applied length", "[user]") {
    CHECK(user_target("head") == "3");
    CHECK(user_target("base") == "0");
    CHECK(user_target("j0001") == "0");
    CHECK(user_target("glass") == "2");
    CHECK(user_target("no") == "3");
    CHECK(user_target("+2") == "3");
    CHECK(user_target("-1") == "0");
    CHECK(user_target("head-1") == "2");
    CHECK(user_target("gla") == "ambiguous");
    CHECK(user_target("-2") == "too_many_steps");
    CHECK(user_target("+3") == "too_many_steps");
    CHECK(user_target("") == "not_found");
    CHECK(user_target("x@head") == "not_found");
}

}  // namespace tapline::revision
