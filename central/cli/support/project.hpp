// Remembers a project's directory of revisions in tapline-project.toml, and finds that file from
// the working directory upwards.
#pragma once

#include <string>

#include "common/command_line.hpp"

namespace tapline::cli {

/// A project with only journal revisions leaves PostgreSQL to the built-in ones.
enum class Revisions { postgres, any };

/// Returns "" outside a project, after a note about revision files nearby. Throws Error{usage,
/// "config"}.
[[nodiscard]] std::string project_directory(Revisions wanted);

/// The same with Revisions::any, but without the note.
[[nodiscard]] std::string find_project_directory();

/// Whether commands that run here find this directory by themselves.
[[nodiscard]] bool is_project_directory(const std::string& directory);

/// --dir, which defaults to project_directory().
Option* add_dir_option(Command& command, std::string& directory, Revisions wanted);

/// Writes the file into the working directory, or into `directory` if that is elsewhere. An
/// existing file is kept and a failure is only reported, unless `replaces` is set. Returns a line
/// that tells the outcome.
[[nodiscard]] std::string remember_directory(const std::string& directory, bool replaces = false);

}  // namespace tapline::cli
