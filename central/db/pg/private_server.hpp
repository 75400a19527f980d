// A temporary private PostgreSQL, for development verbs without a server and for copies that the
// bar's server can't hold.
#pragma once

#include <filesystem>
#include <string>

#include "central/db/pg/embedded.hpp"

namespace tapline::pg {

/// Removes what killed programs of this user have left in `beside`, and whatever runs in it.
void sweep_private_directories(const std::filesystem::path& beside);

/// A directory `tapline-private-<pid>` that goes with this object, and with it whatever runs in it.
class PrivateDirectory {
  public:
    /// beside: where it is made; it is swept first.
    explicit PrivateDirectory(const std::filesystem::path& beside);
    ~PrivateDirectory();
    PrivateDirectory(const PrivateDirectory&) = delete;
    PrivateDirectory& operator=(const PrivateDirectory&) = delete;

    [[nodiscard]] const std::filesystem::path& path() const noexcept { return path_; }

  private:
    std::filesystem::path path_;
};

/// Stopped and removed at the end.
class PrivateServer {
  public:
    /// major: "15"; empty: the newest that is installed.
    explicit PrivateServer(
        const std::filesystem::path& beside = std::filesystem::temp_directory_path(),
        const std::string& major = {}
    );
    ~PrivateServer();
    PrivateServer(const PrivateServer&) = delete;
    PrivateServer& operator=(const PrivateServer&) = delete;

    [[nodiscard]] const std::string& url() const noexcept { return server_.url(); }

  private:
    PrivateDirectory directory_;
    EmbeddedServer server_;
};

}  // namespace tapline::pg
