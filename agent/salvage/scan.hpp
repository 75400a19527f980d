// Scans a damaged journal page by page for pours, ids and tapline's own rows.
#pragma once

#include <optional>

#include "agent/salvage/found.hpp"
#include "agent/salvage/layout.hpp"
#include "agent/salvage/trees.hpp"

namespace tapline::salvage {

/// Some 100 bytes of memory for each pour.
[[nodiscard]] Found scan(Pages& pages, const PourLayout& layout, Trees trees);

/// The row again, with the note of an earlier salvage as on the wire; nullopt when it can't be
/// decoded.
[[nodiscard]] std::optional<FoundPour> read_row(
    Pages& pages, const PourLayout& layout, const Found& found, const FoundRow& row
);

/// The client_tx_id of an index's entry; empty when it is no text.
[[nodiscard]] std::string read_id(Pages& pages, const FoundId& id);

/// Up to 256 bytes of a cell that can't be decoded.
[[nodiscard]] std::string raw_bytes(Pages& pages, const FoundRow& row);

}  // namespace tapline::salvage
