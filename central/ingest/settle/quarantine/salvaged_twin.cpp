#include "central/ingest/settle/quarantine/salvaged_twin.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/salvage_note.hpp"

namespace tapline::settle {

std::optional<std::string> id_in_index(const RawPour& row) {
    const auto* note = std::get_if<Text>(row.find(salvage_column));
    if (note == nullptr) {
        return std::nullopt;
    }
    const auto json = try_parse_json(note->bytes);
    const auto found = json.find("id_in_index");  // end() for anything but an object
    if (found == json.end() || !found->is_string()) {
        return std::nullopt;
    }
    return found->get<std::string>();
}

void refuse_settled_twin(pg::Session& session, std::int64_t quarantine_id, const RawPour& row) {
    const auto twin = id_in_index(row);
    if (!twin || find_pours(session, *bar::use_rules(session).rules, {*twin}).empty()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "settled_already",
        fmt::format(
            "quarantined pour {} is already settled under the id {}, according to the journal's "
            "index",
            quarantine_id,
            printable(*twin)
        ),
        "the guest has already paid; write the quarantined pour off"
    );
}

}  // namespace tapline::settle
