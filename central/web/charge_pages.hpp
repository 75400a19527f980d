// Answers GET for /pours, /charge and /gap. Blocking; the session's time zone is the page's.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/ingest/pours/pours_csv.hpp"
#include "central/web/views/view.hpp"

namespace tapline::page {

[[nodiscard]] Page read_search_page(const View& view, pg::Session& session);
[[nodiscard]] pours::PoursCsv begin_pours_csv(const View& view, pg::Session& session);
[[nodiscard]] Page read_charge_page(const View& view, pg::Session& session);
[[nodiscard]] Page read_record_page(const View& view, pg::Session& session);
[[nodiscard]] Page read_gap_page(const View& view, pg::Session& session);

}  // namespace tapline::page
