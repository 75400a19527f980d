#include "tests/pg/schema/autogenerate/lab.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>
#include <stdexcept>

#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/schema/autogenerate/model/schema.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/catalog/read.hpp"
#include "common/json_text.hpp"
#include "common/strings.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

namespace fs = std::filesystem;
using nlohmann::json;

class Redirect {
  public:
    Redirect() : out_(std::cout.rdbuf(out.rdbuf())), err_(std::cerr.rdbuf(err.rdbuf())) {}

    ~Redirect() {
        std::cout.rdbuf(out_);
        std::cerr.rdbuf(err_);
    }

    Redirect(const Redirect&) = delete;
    Redirect& operator=(const Redirect&) = delete;

    std::ostringstream out;
    std::ostringstream err;

  private:
    std::streambuf* out_;
    std::streambuf* err_;
};

/// migrations/app with the one revision that exists.
class Directory {
  public:
    explicit Directory(const std::string& head) {
        static int count = 0;
        path_ = fs::temp_directory_path() / fmt::format("tapline-draft-{}-{}", getpid(), ++count);
        fs::create_directories(path_ / "app");
        std::ofstream(path_ / "app/0001_head.sql", std::ios::binary)
            << "-- head\n-- Revision ID: 0001\n-- Revises:\n-- Create Date: 2026-01-01\n"
            << "-- Irreversible: the test needs no way\n\n-- tapline: upgrade\n"
            << head << "\n";
    }

    ~Directory() { fs::remove_all(path_); }

    Directory(const Directory&) = delete;
    Directory& operator=(const Directory&) = delete;

    [[nodiscard]] std::string name() const { return path_.string(); }

  private:
    fs::path path_;
};

Outcome need(std::vector<std::string> arguments, const std::string& url) {
    const std::string shown = joined(arguments, " ");
    Outcome outcome = run_central(std::move(arguments), url);
    if (outcome.code != 0) {
        throw std::runtime_error(
            fmt::format("{} ended with {}: {}{}", shown, outcome.code, outcome.out, outcome.err)
        );
    }
    return outcome;
}

void upgrade(const Directory& directory, const TestDatabase& database, const std::string& target) {
    need({"upgrade", target, "--lineage", "app", "--dir", directory.name()}, database.url());
}

std::string text_of(const fs::path& file) {
    std::ifstream in(file, std::ios::binary);
    std::ostringstream text;
    text << in.rdbuf();
    return text.str();
}

catalog::Catalog catalog_of(const TestDatabase& database) {
    catalog::Catalog whole =
        catalog::read_catalog({.url = database.url(), .application_name = "test"});
    catalog::Catalog app = catalog::split(std::move(whole)).app;
    draft::drop_own_objects(app.objects);
    return app;
}

void read_report(const json& report, Drafted& drafted, std::vector<std::string>& paths) {
    for (const json& one : report.at("revisions")) {
        paths.push_back(one.at("file"));
        drafted.files.push_back(text_of(paths.back()));
        for (const json& item : one.at("written")) {
            drafted.written.push_back(item.at("object"));
        }
        for (const json& item : one.at("proposed")) {
            drafted.proposed.push_back(item.at("object"));
            drafted.decide.push_back(item.at("decide"));
        }
        for (const json& item : one.at("accepted")) {
            drafted.accepted.push_back(item.at("object"));
        }
    }
    drafted.proven = report.at("proven");
}

void lint_files(
    const Directory& directory, const std::vector<std::string>& paths, Drafted& drafted
) {
    std::vector<std::string> arguments{
        "lint", "--json", "--applied", directory.name() + "/app/0001_head.sql"};
    arguments.insert(arguments.end(), paths.begin(), paths.end());
    const Outcome outcome = run_central(arguments, "");
    const json body = parse_json(outcome.out);
    if (!body.contains("findings")) {
        throw std::runtime_error("lint: " + outcome.out + outcome.err);
    }
    for (const json& each : body["findings"]) {
        if (each["severity"] == "block") {
            drafted.blocking.push_back(json_text(each));
        }
    }
}

/// Does what an author does who agrees to the findings that the flag leaves.
void allow_findings(const Directory& directory, const std::vector<std::string>& paths) {
    Drafted linted;
    lint_files(directory, paths, linted);
    for (auto each = linted.blocking.rbegin(); each != linted.blocking.rend(); ++each) {
        const json finding = parse_json(*each);
        const std::string path = finding.at("file");
        std::vector<std::string> lines = split_at(text_of(path), '\n');
        auto at = lines.begin() + finding.at("line").get<int>() - 1;
        lines.insert(
            at, "-- tapline: allow " + finding.value("hazard", "") + ": the table is small"
        );
        std::ofstream(path, std::ios::binary) << joined(lines, "\n");
    }
}

Drafted finish(
    const Directory& directory,
    const TestDatabase& base,
    const Outcome& made,
    const catalog::Catalog& wanted,
    Proposals proposals = Proposals::leave_open
) {
    Drafted drafted;
    std::vector<std::string> paths;
    read_report(parse_json(made.out), drafted, paths);
    if (proposals == Proposals::accept && drafted.proposed.empty()) {
        allow_findings(directory, paths);
    }
    lint_files(directory, paths, drafted);
    if (!drafted.blocking.empty()) {
        return drafted;
    }
    upgrade(directory, base, "0001");
    const catalog::Catalog before = catalog_of(base);
    try {
        upgrade(directory, base, "heads");
        drafted.left = catalog::compare(catalog_of(base), wanted);

        need(
            {"downgrade", "0001", "--lineage", "app", "--dir", directory.name(), "--discard-rows"},
            base.url()
        );
        drafted.after_way_back = catalog::compare(before, catalog_of(base));
        if (paths.size() > 1) {
            // Each file by itself comes back as it was.
            need({"verify-migrations", "--lineage", "app", "--dir", directory.name()}, base.url());
        }
    } catch (const std::exception& error) {
        throw std::runtime_error(fmt::format("{}\n{}", error.what(), joined(drafted.files, "\n")));
    }
    return drafted;
}

}  // namespace

Outcome run_central(std::vector<std::string> arguments, const std::string& url) {
    arguments.insert(arguments.begin(), "tapline-central");
    std::vector<char*> argv;
    for (std::string& argument : arguments) {
        argv.push_back(argument.data());
    }
    url.empty() ? unsetenv("DATABASE_URL") : setenv("DATABASE_URL", url.c_str(), 1);
    Redirect redirect;
    const int code = cli::run_program(static_cast<int>(argv.size()), argv.data());
    unsetenv("DATABASE_URL");
    return {code, redirect.out.str(), redirect.err.str()};
}

Drafted draft_of(const std::string& head, const std::string& change, Proposals proposals) {
    const Directory directory(head);
    const TestDatabase developers(TestDatabase::Schema::empty);
    const TestDatabase base(TestDatabase::Schema::empty);
    upgrade(directory, developers, "0001");
    {
        pg::Session session = developers.connect();
        std::size_t at = 0;
        while (at < change.size()) {
            const std::size_t end = std::min(change.find(";;", at), change.size());
            session.run(change.substr(at, end - at));
            at = end + 2;
        }
    }
    std::vector<std::string> arguments{"revision", "-m", "drafted", "--rev-id", "dddd", "--json"};
    arguments.insert(
        arguments.end(), {"--autogenerate", "--dir", directory.name(), "--lineage", "app"}
    );
    if (proposals == Proposals::accept) {
        arguments.emplace_back("--accept-proposals");
    }
    const Outcome made = need(arguments, developers.url());
    return finish(directory, base, made, catalog_of(developers), proposals);
}

Drafted draft_from(const std::string& head, const std::string& schema) {
    const Directory directory(head);
    const TestDatabase wanted(TestDatabase::Schema::empty);
    const TestDatabase base(TestDatabase::Schema::empty);
    wanted.connect().run(schema);
    const fs::path file = fs::path(directory.name()) / "schema.txt";
    std::ofstream(file, std::ios::binary) << schema;
    const Outcome made = need(
        {"revision",
         "-m",
         "drafted",
         "--rev-id",
         "dddd",
         "--from-schema",
         file.string(),
         "--json",
         "--dir",
         directory.name(),
         "--lineage",
         "app"},
        base.url()
    );
    return finish(directory, base, made, catalog_of(wanted));
}

void check_sound(const Drafted& drafted) {
    INFO(joined(drafted.files, "\n"));
    CHECK(drafted.blocking == std::vector<std::string>{});
    CHECK(drafted.decide == std::vector<std::string>{});
    CHECK(drafted.proven);
    INFO(catalog::findings_text(drafted.left));
    CHECK(drafted.left.empty());
    INFO(catalog::findings_text(drafted.after_way_back));
    CHECK(drafted.after_way_back.empty());
}

}  // namespace tapline::test
