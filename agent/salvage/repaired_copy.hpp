// A temporary, repaired copy of a journal that can't be read as it is. `journal export` uses it.
#pragma once

#include <filesystem>

#include "agent/journal/file/stable_copy.hpp"

namespace tapline::salvage {

class RepairedCopy {
  public:
    /// Salvages, downgrades and repairs the copy as needed. The journal itself is unchanged.
    explicit RepairedCopy(const std::filesystem::path& file);

    [[nodiscard]] std::filesystem::path path() const { return copy_.main(); }

  private:
    journal::StableCopy copy_;
};

}  // namespace tapline::salvage
