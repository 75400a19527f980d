#include "central/db/pg/programs.hpp"

#include <charconv>
#include <string_view>

#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/url.hpp"
#include "common/error.hpp"

namespace tapline::pg {

namespace fs = std::filesystem;

namespace {

constexpr const char* debian_root = "/usr/lib/postgresql";

bool has_client_programs(const fs::path& directory) {
    return ::access((directory / "pg_dump").c_str(), X_OK) == 0 &&
           ::access((directory / "pg_restore").c_str(), X_OK) == 0;
}

}  // namespace

fs::path client_programs(int server_major, bool to_restore) {
    // From 17 on pg_restore sets transaction_timeout, which older servers don't know.
    constexpr int strict_since = 17;
    const int newest = to_restore && server_major < strict_since ? strict_since - 1 : 1'000;

    std::error_code ignored;
    fs::path best;
    int best_major = 0;
    for (const fs::directory_entry& entry : fs::directory_iterator(debian_root, ignored)) {
        const std::string name = entry.path().filename().string();
        int major = 0;
        std::from_chars(name.data(), name.data() + name.size(), major);
        const bool better = best_major == 0 || major < best_major;
        if (major >= server_major && major <= newest && better &&
            has_client_programs(entry.path() / "bin")) {
            best_major = major;
            best = entry.path() / "bin";
        }
    }
    if (best.empty()) {
        throw Error(
            ErrorKind::refused,
            "no_postgresql",
            fmt::format(
                "pg_dump and pg_restore for a server of version {} aren't installed ({}/*/bin)",
                server_major,
                debian_root
            ),
            fmt::format("apt install postgresql-client-{}", server_major)
        );
    }
    return best;
}

Child client_child(const fs::path& program, const ConnectOptions& connect) {
    const ProgramUrl parts = for_programs(connect.url, connect.application_name);
    Child child{{program.string(), "--dbname=" + parts.conninfo}, {}, "/"};
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string_view pair = *each;
        const std::size_t sign = std::min(pair.find('='), pair.size());
        const std::string_view name = pair.substr(0, sign);
        if (name != "DATABASE_URL" && !name.starts_with("POSTGRES_")) {
            child.environment.emplace(name, pair.substr(std::min(sign + 1, pair.size())));
        }
    }
    if (!parts.password.empty()) {
        child.environment["PGPASSWORD"] = parts.password;
    }
    // Its messages are matched and shown.
    child.environment["LC_ALL"] = "C.UTF-8";
    return child;
}

}  // namespace tapline::pg
