// A record's copy of the revision files is unpacked only if it is intact.
#include "central/ops/plan/revision_copy.hpp"

#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::change {

namespace {

constexpr const char* one_revision = R"({"format": 1, "files": {"app/a.sql": "SELECT 1;"}})";

struct RecordWithCopy {
    std::filesystem::path root =
        std::filesystem::temp_directory_path() / fmt::format("tapline-copy-{}", ::getpid());
    Lock lock{root};
    Record record = Record::begin(root, {"author", ""});

    explicit RecordWithCopy(const TextsByName& files) {
        record.add(EventKind::planned, Json::object(), files);
    }

    ~RecordWithCopy() {
        std::error_code ignored;
        std::filesystem::remove_all(root, ignored);
    }
};

}  // namespace

TEST_CASE("RevisionCopy.An edited copy is unpacked again, but not from an edited record") {
    const RecordWithCopy made(TextsByName{{"revisions.json", one_revision}});
    const auto directory = unpack_revisions(made.record).value();
    CHECK(read_file(directory / "app/a.sql") == "SELECT 1;");
    write_secret_file(directory / "app/b.sql", "SELECT 2;");
    CHECK_FALSE(is_unpacked_copy(directory));
    CHECK(unpack_revisions(made.record).has_value());
    CHECK_FALSE(std::filesystem::exists(directory / "app/b.sql"));
    CHECK(verify(made.root).empty());

    write_secret_file(made.record.directory() / "revisions.json", std::string(one_revision) + " ");
    CHECK_FALSE(unpack_revisions(made.record).has_value());
}

TEST_CASE("RevisionCopy.Nothing is written for an unknown format or a path outside") {
    for (const char* text :
         {"",
          "[]",
          R"({"format": 2, "files": {"a.sql": ""}})",
          R"({"format": 1, "files": {"a.sql": 1}})",
          R"({"format": 1, "files": {"app/../../a.sql": ""}})"}) {
        CAPTURE(text);
        const RecordWithCopy made(TextsByName{{"revisions.json", text}});
        CHECK_FALSE(unpack_revisions(made.record).has_value());
        CHECK_FALSE(std::filesystem::exists(made.root / "revisions"));
    }
}

TEST_CASE("RevisionCopy.An older record has none") {
    const RecordWithCopy made(TextsByName{});
    CHECK_FALSE(has_recorded_revisions(made.record));
    CHECK_FALSE(unpack_revisions(made.record).has_value());
}

}  // namespace tapline::change
