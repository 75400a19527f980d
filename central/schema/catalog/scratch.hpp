// A temporary database that exists for the lifetime of this object. It is used to run revisions and
// inspect the result, and to test that backups restore.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::catalog {

/// Left behind by a killed program for longer than `lifetime`: swept by the next one of its kind.
struct ScratchKind {
    std::string_view prefix;  ///< lower-case letters and _
    std::chrono::seconds lifetime;
};

/// Never holds anybody's rows. It gets the settings of the database beside which it is created.
inline constexpr ScratchKind scratch_schema{"tapline_scratch", std::chrono::hours(1)};
/// Holds a restored backup; a large one takes hours.
inline constexpr ScratchKind scratch_restored{"tapline_restored", std::chrono::hours(48)};

/// Clauses of CREATE DATABASE for what decides on sorting and letters in the session's database.
[[nodiscard]] std::string read_locale(pg::Session& session);

/// Describes all that a scratch_schema database takes from `server`. Revisions give the same schema
/// in two such databases if their descriptions are equal.
[[nodiscard]] std::string describe_scratch_origin(const pg::ConnectOptions& server);

enum class Placement { anywhere, private_server };

class ScratchDatabase {
  public:
    /// A scratch_schema database with the locale, settings and role of `home`. It is on a private
    /// server if the live one can't hold it. Throws Error{refused, "scratch_database"} if neither
    /// can, else as pg::Session.
    explicit ScratchDatabase(
        const pg::ConnectOptions& home, Placement placement = Placement::anywhere
    );
    /// An empty database beside `server`. `locale` is of read_locale; empty means that of `server`.
    /// With an `owner` it stands in for another server's, and sorts by bytes if the locale is
    /// missing.
    ScratchDatabase(
        pg::ConnectOptions server,
        const ScratchKind& kind,
        const std::string& locale = {},
        const std::string& owner = {}
    );
    /// Drops it, sessions and all. Says on stderr when it can't; never throws.
    ~ScratchDatabase();
    ScratchDatabase(const ScratchDatabase&) = delete;
    ScratchDatabase& operator=(const ScratchDatabase&) = delete;

    /// <prefix>_<seconds since 1970 by the server's clock>_<random>
    [[nodiscard]] const std::string& name() const noexcept { return name_; }

    /// It stays, under this name; who calls has taken it over.
    void release() noexcept { name_.clear(); }

    /// Use all of these options, not only the URL.
    [[nodiscard]] pg::ConnectOptions connect() const { return connect_; }

  private:
    void create(const ScratchKind& kind, const std::string& locale, const std::string& owner);

    pg::ConnectOptions server_;
    pg::ConnectOptions connect_;
    std::string name_;
};

}  // namespace tapline::catalog
