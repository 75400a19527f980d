#include "agent/doctor/tap_phase.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/json_text.hpp"

namespace tapline::doctor {

std::optional<TapPhase> parse_tap_phase(const std::string& text) {
    auto state = try_parse_json(text);
    if (!state.is_object() || state["schema_version"] != 1 || !state["updated_at"].is_string()) {
        return std::nullopt;
    }
    // "finished" doesn't count, because the program publishes it before it writes the pour.
    const bool between_pours =
        state["phase"] == "idle" ||
        (state["phase"] == "blocked" && state["reason_code"] == "processing_sync");
    return TapPhase{
        between_pours && state["card_present"] == false, state["updated_at"].get<std::string>()};
}

std::optional<TapPhase> read_tap_phase(const Look& look, const TapProgram& program) {
    // The path goes through /proc because the program's unit may have mounts of its own.
    const auto& file = program.settings.phase_file;
    const auto path =
        fmt::format("/proc/{}/{}{}", program.pid, file.starts_with('/') ? "root" : "cwd/", file);
    if (std::error_code missing; !std::filesystem::is_regular_file(look.at(path), missing)) {
        return std::nullopt;
    }
    return parse_tap_phase(look.text(path).value_or(""));
}

}  // namespace tapline::doctor
