// The journal's table _tapline_row, which lists each version of a row that has been dealt with. It
// is never pruned, because a restore may bring any row back.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/own_table/verdict.hpp"

namespace tapline::own_table {

/// No key begins like this.
inline constexpr const char* earlier_key_mark = "%%";

class Records {
  public:
    explicit Records(journal::Database& journal) : journal_(journal) {}

    void create();

    [[nodiscard]] std::optional<Record> with_stored(const std::string& key, std::int64_t stored);
    [[nodiscard]] std::optional<Record> with_time(const std::string& key, const Fingerprint& print);
    [[nodiscard]] std::optional<Record> latest(const std::string& key);
    [[nodiscard]] std::optional<Record> newest();
    /// Some records of other keys with the same stored values, or the same pour at about that time.
    [[nodiscard]] std::vector<Record> twins(const std::string& key, const Fingerprint& print);
    /// It may be too high, because a replaced record still counts.
    [[nodiscard]] std::int64_t count();

    /// A record without an id is added.
    void save(const Record& record);
    /// Marks the numeric keys above `top_key`, or without one, all keys.
    void mark_gone(std::optional<std::int64_t> top_key);
    /// For when other columns are connected.
    void forget_rest();
    /// For when another key is chosen: it puts earlier_key_mark before the present ones.
    void set_keys_aside();
    [[nodiscard]] std::int64_t oldest_us();

  private:
    [[nodiscard]] journal::Statement select(const std::string& condition, const std::string& key);

    journal::Database& journal_;
};

}  // namespace tapline::own_table
