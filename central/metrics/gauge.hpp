// Figures that another part of central adds to /metrics.
#pragma once

#include <map>
#include <string>

namespace tapline::metrics {

struct Gauge {
    const char* name;
    const char* help;
    const char* label;                     ///< "": there is one value, with the key ""
    std::map<std::string, double> values;  ///< by the label's value
};

}  // namespace tapline::metrics
