#include "central/ops/rebuild/checkout.hpp"

#include <chrono>

#include <fmt/format.h>

#include "common/one_line.hpp"
#include "common/system/child.hpp"

namespace tapline::rebuild {

namespace {

namespace fs = std::filesystem;

// $1 the revisions, $2 the checkout, $3 the operator, $4 this program. It gets its name last.
constexpr const char* checkout_script = R"sh(
rm -rf "$2.rebuild"
git init -q "$2.rebuild"
cd "$2.rebuild"
git config user.name >/dev/null || git config user.name "$3"
git config user.email >/dev/null || git config user.email "$3"
cp -r "$1" migrations
"$4" init --existing migrations
git add .
git commit -qm 'Restore the revisions'
mv -T "$2.rebuild" "$2"
)sh";

}  // namespace

std::string make_checkout(
    const fs::path& revisions, const fs::path& checkout, const std::string& who
) {
    if (!fs::exists(revisions) || fs::exists(checkout)) {
        return {};
    }
    const fs::path program = fs::read_symlink("/proc/self/exe");
    const ChildEnd end = run_tool(
        {"/bin/sh", "-ec", checkout_script, "sh", revisions, checkout, who, program},
        std::chrono::minutes(1),
        4'096
    );
    return end.exit_code == 0
               ? fmt::format("Your revisions have a new checkout in {}.", checkout.string())
               : fmt::format("No checkout was made ({}); repeat this command.", one_line(end.err));
}

}  // namespace tapline::rebuild
