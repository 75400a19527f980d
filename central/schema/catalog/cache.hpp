// Remembers schemas for the length of one command, which may compare them a dozen times.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <utility>

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/catalog.hpp"

namespace tapline::catalog {

/// Not thread-safe.
class Cache {
  public:
    /// A change needs the live schema, its copy's and the expected one, each before and after it.
    static constexpr std::size_t max_entries = 6;

    /// The key must cover everything that the result of `make` depends on. With an empty key
    /// nothing is remembered. The entry that was used longest ago makes room for a new one.
    [[nodiscard]] Catalog find_or_make(
        const std::string& key, const std::function<Catalog()>& make
    );

  private:
    std::deque<std::pair<std::string, Catalog>> entries_;
};

/// Identifies the database, the role and the versions of all catalog rows that the transaction
/// sees, so it changes with every DDL. It is empty while an index is invalid, because it then
/// matters whether somebody is still building that index.
[[nodiscard]] std::string read_fingerprint(pg::Session& session);

}  // namespace tapline::catalog
