// The questions that `setup` asks at a terminal. Without a terminal, nothing is asked or read.
#pragma once

#include <string>

#include "central/ops/setup/local_files.hpp"

namespace tapline::cli {

/// The input isn't echoed, because it holds a password. Empty: there is no answer.
[[nodiscard]] std::string ask_database_url();

/// Asks for the answers that are still open. Those that stay open become problems.
void ask_open_questions(setup::Answers& answers, setup::Problems& problems);

/// For an empty database. If it stays open, that is a problem.
void ask_whether_to_charge(setup::Answers& answers, setup::Problems& problems);

/// Offers the page and backups, so that `status` has nothing to complain of afterwards. A script
/// gets only what its options name.
void offer_page_and_backups(setup::Answers& answers, bool has_timer);

/// Nightly backups need a copy command, or the owner's word that there is none.
void require_copy_or_consent(const setup::Answers& answers, setup::Problems& problems);

}  // namespace tapline::cli
