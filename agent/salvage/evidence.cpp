#include "agent/salvage/evidence.hpp"

#include <nlohmann/json.hpp>

#include "common/hex.hpp"
#include "common/json_text.hpp"

namespace tapline::salvage {

namespace {

using nlohmann::ordered_json;

std::string_view words_of(Doubt doubt) {
    switch (doubt) {
        case Doubt::undecodable:
            return "a row that can't be decoded";
        case Doubt::invalid:
            return "a row that the validator refuses";
        case Doubt::unindexed:
            return "no index entry confirms this row's id";
        case Doubt::second:
            return "a different row has the same seq";
        case Doubt::id_only:
            return "the row is lost; only its id remains in the index";
    }
    return {};
}

}  // namespace

std::string encode(const Evidence& evidence) {
    ordered_json json{{"why", words_of(evidence.doubt)}};
    if (evidence.page != 0) {
        json["page"] = evidence.page;
        json["seq_found"] = evidence.seq;
    }
    if (!evidence.index_id.empty()) {
        json["id_in_index"] = evidence.index_id;
        json["seq_in_index"] = evidence.index_seq;
    }
    if (!evidence.own_id.empty()) {
        json["id_found"] = evidence.own_id;
    }
    if (!evidence.before.empty()) {
        json["before"] = evidence.before;
    }
    if (!evidence.raw.empty()) {
        json["raw_hex"] = hex_of(evidence.raw);
    }
    return ascii_json_text(json);
}

}  // namespace tapline::salvage
