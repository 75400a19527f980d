// Renders a readable report of a change: people, steps, gates and outcome. It is derived from the
// recorded events, which remain the evidence. Pure.
#pragma once

#include <string>

#include "central/change/change.hpp"

namespace tapline::change {

/// Markdown with the tables of GitHub's dialect. Whatever the record holds stays text: none of it
/// becomes markup.
[[nodiscard]] std::string report_markdown(const Change& change, const std::vector<Event>& events);

/// The same as one HTML file that loads nothing.
[[nodiscard]] std::string report_html(const std::string& title, const std::string& markdown);

}  // namespace tapline::change
