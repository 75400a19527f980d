// A directory of mode 0700 that is removed with all that it holds.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>

#include "common/system/files.hpp"
#include "common/system/scoped_path.hpp"

namespace tapline {

class TemporaryDirectory : public ScopedPath {
  public:
    /// Throws Error{storage, "write_file"}.
    TemporaryDirectory(const std::filesystem::path& parent, const std::string& prefix)
        : ScopedPath(create((parent / (prefix + "-XXXXXX")).string()), Kind::tree) {}

  private:
    static std::string create(std::string name) {
        if (::mkdtemp(name.data()) == nullptr) {
            throw_file_error("write_file", "create", name);
        }
        return name;
    }
};

}  // namespace tapline
