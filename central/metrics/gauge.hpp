// Figures that another part of central adds to /metrics.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace tapline::metrics {

struct Gauge {
    const char* name;
    const char* help;
    const char* label;                     ///< "": there is one value, with the key ""
    std::map<std::string, double> values;  ///< by the label's value
    const char* second_label = "";
    std::map<std::string, std::string> second_values{};  ///< by the first label's value
};

/// What the page has read last.
struct PageFigures {
    std::vector<Gauge> gauges;
    std::string taps_json;  ///< empty before the first reading
};

}  // namespace tapline::metrics
