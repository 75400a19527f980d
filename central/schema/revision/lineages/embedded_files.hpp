// The revision files compiled into tapline-central (migrations/postgres).
#pragma once

#include "common/revision/embedded.hpp"

namespace tapline::revision {

[[nodiscard]] std::span<const EmbeddedFile> embedded_app();
[[nodiscard]] std::span<const EmbeddedFile> embedded_tapline();
/// Stands in for embedded_app() in a bar that only records its pours.
[[nodiscard]] std::span<const EmbeddedFile> embedded_recording();
/// What makes the schema tapline for a database with its own tables.
[[nodiscard]] std::span<const EmbeddedFile> embedded_start();

}  // namespace tapline::revision
