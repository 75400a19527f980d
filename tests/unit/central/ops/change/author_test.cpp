// People whom a CI job names.
#include "central/ops/plan/author.hpp"

#include <catch2/catch.hpp>

#include "central/ops/change/approve.hpp"
#include "central/ops/plan/change.hpp"
#include "common/error.hpp"

namespace {

std::string person_or_error(const std::string& account, const std::string& actor) {
    tapline::change::Settings settings;
    settings.ci_users = {"runner"};
    try {
        return tapline::change::person_of(tapline::change::named_by_job(account, actor, settings));
    } catch (const tapline::Error& error) {
        return "error " + std::string(error.code());
    }
}

}  // namespace

TEST_CASE("Author: only a listed user may name a person, also through sudo") {
    CHECK(person_or_error("runner@build", "Anna") == "anna");
    CHECK(person_or_error("root@build (runner)", "anna") == "anna");
    CHECK(person_or_error("root@build (ben)", "anna") == "error not_a_ci_user");
    CHECK(person_or_error("ben@build (runner)", "anna") == "error not_a_ci_user");
}

TEST_CASE("Author: the actor is a login name of up to 64 characters") {
    CHECK(person_or_error("runner@build", "deploy[bot]") == "deploy[bot]");
    CHECK(person_or_error("runner@build", std::string(64, 'a')) == std::string(64, 'a'));
    CHECK(person_or_error("runner@build", std::string(65, 'a')) == "error actor");
    for (const char* actor : {"", "anna ", "anna@shop", "anna\nben"}) {
        CHECK(person_or_error("runner@build", actor) == "error actor");
    }
}

TEST_CASE("Author: nobody reviews their own plan, on the page or at a terminal") {
    const auto refusal = [](const char* author, const char* reviewer) {
        tapline::change::Change change;
        change.people["author"].who = author;
        change.rehearsal.emplace();
        try {
            tapline::change::check_approval(change, "reviewer", reviewer, {});
        } catch (const tapline::Error& error) {
            return error.code();
        }
        return std::string();
    };
    for (const char* author :
         {"Anna@db", "root@db (anna)", "postgres@db (anna)", "anna@ci, named by root@db (ben)"}) {
        CAPTURE(author);
        CHECK(refusal(author, "anna@db") == "own_review");
        CHECK(refusal(author, "anna@page") == "own_review");
        CHECK(refusal(author, "root@db (ben)").empty());
    }
}
