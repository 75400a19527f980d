// Makes this process's SQLite syncs as slow as those of an SD card.
#pragma once

#include <chrono>

namespace tapline::tap_sim {

/// Adds the delay to each sync of a -wal file. Call it once, before the first connection.
void delay_wal_syncs(std::chrono::milliseconds delay);

}  // namespace tapline::tap_sim
