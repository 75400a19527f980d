// Lets the running agent detect and repair damage to a journal.
#pragma once

#include <string>

#include <boost/asio/any_io_executor.hpp>

#include "agent/sync/syncer.hpp"

namespace tapline::service {

/// As `journal salvage` does it beside a tap that works. With more than three damaged copies beside
/// the journal the card is dying, and a person has to look.
[[nodiscard]] sync::Mending mending_of(
    std::string file, bool mark_held, boost::asio::any_io_executor thread
);

}  // namespace tapline::service
