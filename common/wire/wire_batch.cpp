#include "common/error.hpp"
#include "common/format.hpp"
#include "common/json_text.hpp"
#include "common/wire/batch_parser.hpp"
#include "common/wire/wire_parts.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::wire {

namespace {

constexpr std::size_t max_boots = 64;
constexpr std::size_t max_steps = 32;

Json write_exchange(const ClockExchange& exchange) {
    return {
        {"offset_ms", exchange.offset_ms},
        {"error_ms", exchange.error_ms},
        {"at_ms", exchange.at_ms}};
}

Json write_observed(const ObservedRows& observed) {
    Json unseen = Json::array();
    for (const auto& range : observed.unseen) {
        unseen.push_back(Json::array({range.first, range.last}));
    }
    return {
        {"through_seq", observed.through_seq},
        {"unseen", std::move(unseen)},
        {"from_ms", observed.from_ms},
        {"until_ms", observed.until_ms}};
}

Json write_boots(const std::vector<Boot>& boots) {
    Json list = Json::array();
    for (const auto& boot : boots) {
        Json steps = Json::array();
        for (const auto& step : boot.steps) {
            steps.push_back({{"after_seq", step.after_seq}, {"delta_ms", step.delta_ms}});
        }
        list.push_back(
            {{"boot_id", boot.boot_id},
             {"first_seq", boot.first_seq},
             {"synchronized", boot.synchronized},
             {"steps", std::move(steps)}}
        );
        if (boot.exchange) {
            list.back()["exchange"] = write_exchange(*boot.exchange);
        }
        if (boot.observed) {
            list.back()["observed"] = write_observed(*boot.observed);
        }
    }
    return list;
}

ClockStep read_step(const Json& json) {
    const Reader reader(json);
    return ClockStep{
        reader.number("after_seq", 0),
        reader.number("delta_ms", std::numeric_limits<std::int64_t>::min())};
}

SeqRange read_seq_range(const Json& json) {
    if (!json.is_array() || json.size() != 2 || !json[0].is_number_integer() ||
        !json[1].is_number_integer()) {
        malformed("a range of seqs isn't [first, last]");
    }
    return SeqRange{json[0].get<std::int64_t>(), json[1].get<std::int64_t>()};
}

ClockExchange read_exchange(const Json& json) {
    const Reader reader(json);
    return {
        reader.number("offset_ms", -max_clock_ms, max_clock_ms),
        reader.number("error_ms", 0, max_clock_ms),
        reader.number("at_ms", -max_clock_ms, max_clock_ms)};
}

ObservedRows read_observed(const Json& json) {
    const Reader reader(json);
    ObservedRows observed;
    observed.through_seq = reader.number("through_seq", 0);
    observed.unseen = reader.list<SeqRange>("unseen", max_unseen_ranges, read_seq_range);
    observed.from_ms = reader.number("from_ms", -max_clock_ms, max_clock_ms);
    observed.until_ms = reader.number("until_ms", -max_clock_ms, max_clock_ms);
    return observed;
}

void read_clock_evidence(const Reader& reader, Boot& boot) {
    try {
        if (const auto* exchange = reader.child("exchange")) {
            boot.exchange = read_exchange(*exchange);
        }
        if (const auto* observed = reader.child("observed")) {
            boot.observed = read_observed(*observed);
        }
    } catch (const Error&) {
        // A damaged note must not keep pours from central. Nothing is known about this clock then.
        boot.synchronized = false;
        boot.exchange.reset();
        boot.observed = ObservedRows{0, {}, max_clock_ms, -max_clock_ms};
    }
}

Boot read_boot(const Json& json) {
    const Reader reader(json);
    Boot boot;
    boot.boot_id = reader.text("boot_id");
    boot.first_seq = reader.number("first_seq", 0);
    boot.synchronized = reader.flag_or("synchronized", false);
    boot.steps = reader.list<ClockStep>("steps", max_steps, read_step);
    read_clock_evidence(reader, boot);
    return boot;
}

}  // namespace

std::string encode(const Batch& batch) {
    std::string out;
    out.reserve(batch.rows.size() * 400 + 1024);
    fmt::format_to(
        std::back_inserter(out),
        R"({{"revision":{},"first_seq":{},"last_seq":{},"prev_hash":"{}","hash":"{}","rows":[)",
        exact_json_text(Json(batch.revision)),
        batch.first_seq,
        batch.last_seq,
        to_hex(batch.prev_hash),
        to_hex(batch.hash)
    );
    for (std::size_t i = 0; i < batch.rows.size(); ++i) {
        if (i != 0) {
            out.push_back(',');
        }
        append_row(out, batch.rows[i]);
    }
    out += R"(],"absent":[)";
    for (std::size_t i = 0; i < batch.absent.size(); ++i) {
        fmt::format_to(
            std::back_inserter(out),
            "{}[{},{}]",
            i == 0 ? "" : ",",
            batch.absent[i].first,
            batch.absent[i].last
        );
    }
    fmt::format_to(
        std::back_inserter(out),
        R"(],"truncated":{},"boots":{},"clock":{},"released_through":{},"acked_before":{}}})",
        batch.truncated,
        dump(write_boots(batch.boots)),
        dump(write(batch.clock)),
        batch.released_through,
        batch.acked_before
    );
    append_evidence(out, batch.evidence);
    return out;
}

Batch decode_batch(std::string_view text) {
    std::vector<std::vector<Column>> columns;
    const auto json = parse_batch(text, columns);
    const Reader reader(json);
    Batch batch;
    batch.revision = reader.text("revision");
    batch.first_seq = reader.number("first_seq", 1);
    batch.last_seq = reader.number("last_seq", 1);
    batch.prev_hash = reader.hash("prev_hash");
    batch.hash = reader.hash("hash");
    if (reader.child("rows") == nullptr) {
        malformed("rows is missing");
    }
    batch.rows = reader.list<RawPour>("rows", max_batch_rows, read_row);
    for (std::size_t i = 0; i < std::min(columns.size(), batch.rows.size()); ++i) {
        if (!columns[i].empty()) {
            batch.rows[i].columns = std::move(columns[i]);
        }
    }
    batch.absent = reader.list<AbsentRange>("absent", max_absent_ranges, read_seq_range);
    batch.truncated = reader.flag_or("truncated", false);
    batch.boots = reader.list<Boot>("boots", max_boots, read_boot);
    batch.clock = read_clock(reader.child("clock"));
    batch.released_through = reader.number_or("released_through", 0);
    batch.acked_before = reader.number_or("acked_before", 0);
    batch.evidence = read_evidence(reader.child("evidence"));
    return batch;
}

std::string encode_row(const RawPour& row) {
    std::string out;
    out.reserve(512);
    append_row(out, row);
    return out;
}

RawPour decode_row(std::string_view text) {
    return read_row(parse_object(text));
}

}  // namespace tapline::wire
