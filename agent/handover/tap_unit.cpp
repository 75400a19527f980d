#include "agent/handover/tap_unit.hpp"

#include <iomanip>
#include <set>
#include <sstream>

#include "agent/handover/endpoint_files.hpp"
#include "agent/handover/switch_on.hpp"
#include "agent/handover/systemctl.hpp"
#include "common/strings.hpp"

namespace tapline::handover {

namespace {

bool runs_beside_journal(const Tap& tap, const std::string& unit) {
    std::error_code missing;
    return std::filesystem::equivalent(
        unit_property(tap.look, unit, "WorkingDirectory"), tap.journal.parent_path(), missing
    );
}

/// Applies systemd's precedence: files override Environment=, and later files earlier ones.
doctor::Variables unit_environment(const doctor::Look& look, const std::string& unit) {
    std::string assignments;
    std::istringstream words(unit_property(look, unit, "Environment"));
    for (std::string word; words >> std::quoted(word);) {
        assignments += word + "\n";
    }
    for (const auto& line : split_at(unit_property(look, unit, "EnvironmentFiles"), '\n')) {
        const auto file = line.substr(0, line.rfind(" (ignore_errors="));
        if (!file.empty() && file != tap_environment_file) {
            assignments += look.text(file).value_or("") + "\n";
        }
    }
    return doctor::variables_of_file(assignments);
}

}  // namespace

std::vector<doctor::TapProgram> Tap::programs() const {
    auto found = doctor::find_tap_programs(look, journal);
    std::erase_if(found, [this](const auto& program) {
        return program.shell || (!unit.empty() && program.unit != unit);
    });
    return found;
}

Tap find_tap(const doctor::Look& look, const std::filesystem::path& journal) {
    Tap tap{look, journal, ""};
    if (!has_systemd(look)) {
        return tap;
    }
    const auto programs = tap.programs();
    std::set<std::string> units;
    for (const auto& program : programs) {
        // A program that was started by hand may be inside ssh.service or cron.service.
        if (!program.unit.empty() &&
            (runs_beside_journal(tap, program.unit) ||
             (program.directory == journal.parent_path() &&
              unit_property(look, program.unit, "MainPID") == std::to_string(program.pid)))) {
            units.insert(program.unit);
        }
    }
    if (units.contains(doctor::tap_unit) ||
        (programs.empty() && runs_beside_journal(tap, doctor::tap_unit))) {
        tap.unit = doctor::tap_unit;
    } else if (units.size() == 1) {
        tap.unit = *units.begin();
    }
    return tap;
}

std::string configured_backend(const doctor::Look& look, const std::string& unit) {
    auto variables = unit_environment(look, unit);
    if (variables["SERVER_URL"].empty()) {
        variables.try_emplace("DEVICE_ENV_PATH", doctor::usual_device_env);
        const std::filesystem::path directory = unit_property(look, unit, "WorkingDirectory");
        const auto text = look.text((directory / variables["DEVICE_ENV_PATH"]).string());
        variables = doctor::variables_of_file(text.value_or(""));
    }
    return std::string(trimmed(variables["SERVER_URL"]));
}

}  // namespace tapline::handover
