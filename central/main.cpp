#include <cstdio>
#include <exception>

#include "central/cli/support/context.hpp"
#include "common/system/output.hpp"

int main(int argc, char** argv) {
    try {
        return tapline::exit_code_after_output(
            "tapline-central", tapline::cli::run_program(argc, argv)
        );
    } catch (const std::exception& error) {
        if (std::ferror(stdout) != 0) {  // fmt throws when a write fails
            return tapline::exit_code_after_output("tapline-central", 0);
        }
        std::fprintf(stderr, "tapline-central: unexpected: %s\n", error.what());
        return 5;  // 1 says that something was looked at and found wanting
    }
}
