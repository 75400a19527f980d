// Recognises a tap that never had a backend, and so has no old sync loop and needs no endpoint.
#pragma once

#include <string>

#include "agent/doctor/look.hpp"

namespace tapline::doctor {

/// Whether tapline created the table `pours`, and the machine has no trace of a program that calls
/// a backend. False if the journal can't be read.
[[nodiscard]] bool has_no_backend(const Look& look, const std::string& journal);

}  // namespace tapline::doctor
