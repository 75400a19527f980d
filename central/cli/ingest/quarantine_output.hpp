// How the quarantine's commands print pours, candidates and decisions.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "central/cli/support/page_words.hpp"
#include "central/db/pg/session.hpp"
#include "central/ingest/settle/quarantine/lost_entries.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/quarantine/quarantine_estimate.hpp"

namespace tapline::cli {

[[nodiscard]] nlohmann::ordered_json quarantine_item_json(const settle::QuarantineItem& item);

/// Names and amounts need the bar's tables. They are left out if no rules fit or the role may not
/// read them, because the quarantine must stay readable then. Use it outside a transaction.
class QuarantinePrinter {
  public:
    QuarantinePrinter(pg::Session& session, settle::OperatorWord word)
        : session_(session), word_(std::move(word)) {
        use_bar_wording(session);
    }

    [[nodiscard]] std::string list_text(const std::vector<settle::QuarantineItem>& items) const;
    [[nodiscard]] nlohmann::ordered_json details_json(const settle::QuarantineItem& item) const;
    [[nodiscard]] std::string details_text(const settle::QuarantineItem& item) const;
    [[nodiscard]] std::string candidates_text(const std::vector<settle::Candidate>& candidates
    ) const;
    [[nodiscard]] std::string result_text(const settle::MoveResult& result, bool is_preview) const;
    [[nodiscard]] static nlohmann::ordered_json result_json(const settle::MoveResult& result);
    /// "Ada Lovelace", or "guest KEY".
    [[nodiscard]] std::string guest_text(const std::string& guest_id) const;
    [[nodiscard]] std::string keg_text(const std::string& keg_id) const;
    /// Returns nothing if the bar's tables can't be read now.
    [[nodiscard]] std::optional<std::vector<settle::LostEntry>> lost_entries() const;

  private:
    [[nodiscard]] std::string outcome_text(const settle::MoveResult& result, bool is_preview) const;
    [[nodiscard]] std::string guest_name(const std::string& guest_id) const;
    [[nodiscard]] std::string beer_name(const std::string& keg_id) const;

    pg::Session& session_;
    settle::OperatorWord word_;
};

/// The next step for a pour that waits with this code; empty if its detail says enough.
[[nodiscard]] std::string quarantine_advice(const std::string& code);

}  // namespace tapline::cli
