#include "agent/handover/example.hpp"

#include <chrono>
#include <thread>

#include "agent/handover/systemctl.hpp"
#include "agent/handover/texts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/own_table/location.hpp"
#include "agent/service/offline.hpp"
#include "common/error.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::handover {

namespace {

constexpr const char* example_unit = "example-tap.service";
/// The example's unit copies it there at its first start.
constexpr const char* example_program = "/var/lib/tap/tap.py";
constexpr int seconds_for_last_pours = 10;

void wait_until_sent(const std::string& file) {
    const journal::AsOwner as_owner(file);
    for (int waited_s = 0; service::read_facts(file).depth > 0; ++waited_s) {
        if (waited_s == seconds_for_last_pours) {
            throw Error(
                ErrorKind::refused,
                "unsent_pours",
                "the example is stopped, but central doesn't have all pours of " + file,
                "`sudo tapline-agent status` says why. Run this again once they are sent."
            );
        }
        std::this_thread::sleep_for(std::chrono::seconds(1));
    }
}

}  // namespace

bool leave_example(
    const doctor::Look& look, const std::filesystem::path& config, const std::string& journal
) {
    const std::string example = look.at(default_new_journal).string();
    const std::string line = "journal = " + in_quotes(example) + "\n";
    std::string text = "\n" + read_file_if_exists(config).value_or("");
    const std::size_t at = text.find("\n" + line);
    const std::string own =
        journal::real_journal_path(own_table::program_file_of(journal)).string();
    if (at == std::string::npos || !look.exists(example_program) ||
        own == journal::real_journal_path(example).string()) {
        return false;
    }
    if (unit_is(look, "enabled", example_unit) || unit_is(look, "active", example_unit)) {
        systemctl(look, {"disable", "--now", example_unit});
    }
    if (look.exists(default_new_journal)) {
        wait_until_sent(example);
    }
    text.replace(at + 1, line.size(), "journal = " + in_quotes(own) + "\n");
    replace_file(config, text.substr(1));
    return true;
}

}  // namespace tapline::handover
