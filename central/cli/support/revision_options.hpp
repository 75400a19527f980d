// Options shared by the revision verbs: files, database state and output format.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/cli/support/context.hpp"
#include "central/schema/migration/scope.hpp"
#include "central/schema/revision/execute.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

/// Options of one verb; lives as long as the App through its callback.
struct RevisionOptions : revision::LineageSelection {
    std::optional<std::string> current;  ///< `ID,ID…`: no database is asked
    std::vector<std::string> targets;
    bool show_steps = false;
    bool dry_run = false;
    bool sql = false;
    bool purge = false;
    bool verbose = false;
    bool discard_rows = false;
    bool revert = false;              ///< `upgrade --revert`
    bool is_rehearsed = false;        ///< as in migration::Request
    std::vector<std::string> accept;  ///< "OBJECT=REASON"

    [[nodiscard]] revision::LineageSet load() const;
    /// The same for a database: one with its own tables has nothing to do with the built-in app.
    [[nodiscard]] revision::LineageSet load_for(const Context& context) const;
    /// For commands that only read files: the lineage journal is included.
    [[nodiscard]] revision::LineageSet load_with_journal() const;
    [[nodiscard]] migration::Scope scope(const Context& context) const;
};

/// Prints, once per directory, the files that look like revisions and aren't read.
void tell_passed_over(const std::string& directory);

/// A sub-command with --json, --config and --database-url.
Command* add_verb(
    Command& parent, Context& context, const char* name, const char* help, HelpFooter footer = {}
);

/// A required --reason. It can't be blank, because somebody may read the record in a year.
Option* add_reason_option(Command& verb, std::string& reason);

/// --confirm, for require_word().
void add_confirm_option(Command& verb, std::string& word);

/// A sub-command with --lineage, --dir and --json.
Command* add_revision_verb(
    Command& app, Context& context, const char* name, const char* help, RevisionOptions& options
);

/// --current, for verbs that can do without a database; options must outlive the App.
void add_current_option(Command& verb, RevisionOptions& options);

/// From --current, else from the database.
[[nodiscard]] revision::AppliedHeads applied_heads(
    const Context& context, const RevisionOptions& options, const revision::LineageSet& set
);

/// Progress goes to stdout, with --json to stderr so that stdout stays one document.
[[nodiscard]] revision::RunOptions run_options(const Context& context);

/// The named or stored database. If it is away, a warning says that `unknown` wasn't checked.
[[nodiscard]] std::optional<pg::Session> connect_if_possible(
    const Context& context, const char* unknown
);

void print(const Context& context, const nlohmann::ordered_json& json, const std::string& text);

// Families of verbs, called by add_revision_verbs.
void add_list_verbs(Command& app, Context& context);
void add_new_verbs(Command& app, Context& context);
void add_export_verb(Command& app, Context& context);
void add_init_verbs(Command& app, Context& context);

}  // namespace tapline::cli
