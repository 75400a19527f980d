// The version of both programs, from cmake/version.cmake.
#pragma once

#include <string_view>

namespace tapline {

extern const std::string_view version;

}  // namespace tapline
