// Another program, with limits.
#include "common/system/child.hpp"

#include <catch2/catch.hpp>

#include "central/schema/alembic_import/project.hpp"
#include "common/error.hpp"

namespace {

using namespace tapline;

Child shell(const std::string& script) {
    return {{"/bin/sh", "-c", script}, {{"PATH", "/usr/bin:/bin"}, {"WORD", "a b"}}, "/tmp"};
}

std::string child_code_of(const Child& child, const ChildLimits& limits) {
    try {
        (void)run_child(child, limits);
    } catch (const Error& error) {
        return error.code();
    }
    return "";
}

}  // namespace

TEST_CASE("A child has its environment, its directory, and both outputs apart", "[import]") {
    const ChildEnd end = run_child(
        shell("echo \"$WORD in $PWD, ${HOME-no home}\"; echo wrong >&2; cat; exit 7"), {}
    );
    CHECK(end.exit_code == 7);
    CHECK(end.out == "a b in /tmp, no home\n");
    CHECK(end.err == "wrong\n");
    CHECK(run_child(shell("kill -TERM $$"), {}).exit_code == 128 + 15);
}

TEST_CASE("A child beyond a limit is ended and said so", "[import]") {
    CHECK(child_code_of(shell("exec sleep 100"), {std::chrono::seconds(1), 1000}) == "child_limit");
    CHECK(
        child_code_of(shell("exec sleep 100 >&- 2>&-"), {std::chrono::seconds(1), 1000}) ==
        "child_limit"
    );
    CHECK(child_code_of(shell("exec yes"), {std::chrono::seconds(60), 1000}) == "child_limit");
}

TEST_CASE("A program is found on PATH or by its path", "[import]") {
    CHECK(alembic::find_program("sh").is_absolute());
    CHECK(alembic::find_program("/bin/sh") == "/bin/sh");
    CHECK_THROWS_AS(alembic::find_program("/bin/no-such-program"), Error);
    CHECK_THROWS_AS(alembic::find_program("no-such-program"), Error);
}
