// The files that `setup` writes on central's machine: settings, the database's URL and
// certificates. It adds what is missing and never replaces a value or a key.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/trust/files.hpp"
#include "central/ops/setup/problem.hpp"

namespace tapline::setup {

/// What the operator decides. Empty members are still open.
struct Answers {
    std::vector<std::string> names;  ///< under which the taps reach central
    std::string listen;
    std::vector<std::string> contacts;
    std::optional<bool> one_person;
    std::optional<bool> charges;  ///< or only records
    std::string account;          ///< the page's first
    bool backs_up_nightly = false;
    std::string copy_command;
    bool accepts_no_copy = false;
    std::string page_listen;  ///< isn't asked for; it follows from `listen` if there is an account
    // These are written only if the file lacks them.
    std::string zone;
    std::string currency;
    std::string units;
};

struct LocalFiles {
    std::filesystem::path config;
    std::filesystem::path database_url;
    std::filesystem::path tls_directory;  ///< empty: the operator has certificates of their own
    trust::Paths tls;
    /// The packaged service gets the files from systemd, because it may not read them itself.
    bool is_packaged = false;
};

/// Fills in the answers that the files hold already. An answer that contradicts them is a problem.
void merge_stored_answers(const LocalFiles& files, Answers& answers, Problems& problems);

/// Adds every reason why write_files() would fail or leave central unable to serve that database.
/// `database_url` is empty if it isn't known yet.
void check_files(
    const LocalFiles& files,
    const Answers& answers,
    const std::string& database_url,
    Problems& problems
);

/// The directory need not exist yet.
void check_writable(const std::filesystem::path& directory, Problems& problems);

/// Each file is written atomically.
void write_files(const LocalFiles& files, const Answers& answers, const std::string& database_url);

}  // namespace tapline::setup
