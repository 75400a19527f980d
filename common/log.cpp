#include "common/log.hpp"

#include <cstdlib>

#include <fmt/format.h>
#include <spdlog/sinks/stdout_sinks.h>

#include "common/pour.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"

// Declared in common/format.hpp.
template void fmt::detail::vformat_to<char>(
    fmt::detail::buffer<char>&,
    fmt::string_view,
    fmt::basic_format_args<fmt::buffer_context<char>>,
    fmt::detail::locale_ref
);

namespace tapline {

namespace {

/// Errors quote names from journals, so no line of the log is trusted.
class EscapingLogger final : public spdlog::logger {
  public:
    using spdlog::logger::logger;

  protected:
    void sink_it_(const spdlog::details::log_msg& message) override {
        const std::string text = terminal_text({message.payload.data(), message.payload.size()});
        spdlog::details::log_msg escaped = message;
        escaped.payload = text;
        spdlog::logger::sink_it_(escaped);
    }
};

}  // namespace

void start_logging(const std::string& program, const std::string& level) {
    auto logger = std::make_shared<EscapingLogger>(
        program, std::make_shared<spdlog::sinks::stderr_sink_mt>()
    );
    logger->set_level(spdlog::level::from_str(level));
    const bool under_systemd = std::getenv("JOURNAL_STREAM") != nullptr;
    logger->set_pattern(under_systemd ? "%l: %v" : "%Y-%m-%dT%H:%M:%S.%e %l %v");
    logger->flush_on(spdlog::level::debug);
    spdlog::set_default_logger(std::move(logger));
}

void set_log_level(const std::string& level) {
    spdlog::default_logger()->set_level(spdlog::level::from_str(level));
}

std::string printable(const std::string& text, std::size_t limit) {
    const bool utf8 = is_valid_utf8(text);
    std::string out;
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        // Never inside a character: what is cut stays UTF-8.
        if (out.size() >= limit && (!utf8 || !continues_character(c))) {
            out += "…";
            break;
        }
        if (byte < 0x20 || byte == 0x7F || (byte >= 0x80 && !utf8)) {
            out += fmt::format("\\x{:02x}", byte);
        } else {
            out.push_back(c);
        }
    }
    return terminal_text(out);
}

}  // namespace tapline
