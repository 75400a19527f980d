#include "central/ingest/offline/replay.hpp"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/fleet/registry.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/group.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::offline {

namespace {

constexpr const char* controller = "tapline-rehearsal";
// A backup that was taken inside a hold has it open.
constexpr std::string_view begin_sql = R"sql(
UPDATE tapline.hold SET closed_at = now() WHERE closed_at IS NULL;
INSERT INTO tapline.controller (name, status) VALUES ('tapline-rehearsal', 'enrolled')
    ON CONFLICT DO NOTHING
)sql";
constexpr std::string_view shapes_sql = R"sql(
SELECT DISTINCT s.revision FROM tapline.sample s
WHERE EXISTS (SELECT FROM tapline.journal j
    WHERE s.revision IN (j.revision, j.oldest_unacked_revision) AND j.retired_at IS NULL)
ORDER BY 1
)sql";
constexpr std::string_view rows_sql =
    "SELECT raw, gen_random_uuid() FROM tapline.sample WHERE revision = $1 ORDER BY slot LIMIT 200";

/// With an id of its own: that of the sample is settled in the copy already.
RawPour renamed(RawPour row, Seq seq, const std::string& batch) {
    row.seq = seq;
    for (Column& column : row.columns) {
        if (column.name == "client_tx_id") {
            column.value = Text{fmt::format("replay-{}-{}", batch, seq)};
        }
    }
    return row;
}

wire::Batch batch_of(pg::Session& session, const std::string& revision) {
    wire::Batch batch;
    batch.revision = revision;
    batch.first_seq = 1;
    for (const pg::Row row : session.query(rows_sql, revision)) {
        if (batch.journal_id.empty()) {
            batch.journal_id = row.text(1);
        }
        ++batch.last_seq;
        batch.rows.push_back(
            renamed(wire::decode_row(row.bytes(0)), batch.last_seq, batch.journal_id)
        );
        batch.hash = next_hash(batch.hash, batch.rows.back());
    }
    return batch;
}

/// Rules may fit a schema and leave out what the bar counts on.
std::string first_fault(pg::Session& copy, const std::string& journal_id) {
    const bar::Situation there = bar::inspect_schema(copy);
    const bar::SqlStatement* proof = bar::fitting_proof(there.rules, there.schema);
    if (proof == nullptr) {
        return {};
    }
    const pg::Result faults = bar::query(copy, proof->sql, journal_id);
    return faults.empty() ? std::string() : std::string(faults[0].text(0));
}

void take(Replayed& replayed, const settle::Outcome& outcome) {
    if (!outcome) {
        replayed.refused = outcome.error().code;
        return;
    }
    const auto& ack = *outcome;
    replayed.settled = replayed.rows - static_cast<std::int64_t>(ack.quarantined.size());
    for (const auto& kept : ack.quarantined) {
        ++replayed.quarantined[kept.code];
    }
}

}  // namespace

std::string first_invalid_statement(pg::Session& session) {
    const pg::Transaction rolled_back(session);
    const bar::Rules& rules = *bar::use_rules(session).rules;
    for (const bar::SqlStatement* text :
         {&rules.spellings,
          &rules.lock_visits,
          &rules.open_pours,
          &rules.fill,
          &rules.copy_added,
          &rules.empty_taps,
          &rules.idle_taps,
          &rules.reported_flow,
          &rules.unfinished_taps,
          &rules.bookings,
          &rules.claim_booking,
          &rules.correct_booking,
          &rules.reject_empty}) {
        if (text->empty()) {
            continue;
        }
        try {
            session.run("PREPARE tapline_rehearsal AS " + text->sql);
            session.run("DEALLOCATE tapline_rehearsal");
        } catch (const Error& error) {
            if (error.kind() == ErrorKind::unreachable) {
                throw;
            }
            return fmt::format(
                "section `{}` of the settling rules: {}", text->section, error.what()
            );
        }
    }
    return {};
}

bool Replayed::is_broken() const noexcept {
    return !refused.empty() ||
           std::any_of(quarantined.begin(), quarantined.end(), [](const auto& code) {
               return code.first.starts_with("settle_error") || code.first == "journal_too_old";
           });
}

std::vector<Replayed> replay_samples(pg::Session& copy) {
    std::vector<Replayed> all;
    copy.run(begin_sql);
    const pg::Result shapes = copy.run(shapes_sql);
    for (const pg::Row shape : shapes) {
        const std::string revision(shape.text(0));
        wire::Batch batch = batch_of(copy, revision);
        Replayed replayed{revision, batch.last_seq, 0, {}, {}};
        const std::string journal_id = batch.journal_id;
        fleet::register_journal(copy, controller, journal_id, batch.epoch);
        const std::int64_t now_us =
            std::chrono::microseconds(system_clock().now_utc().time_since_epoch()).count();
        const auto prepared = settle::prepare(controller, std::move(batch), now_us);
        if (!prepared) {
            replayed.refused = prepared.error().code;
        } else {
            settle::GroupOptions options{std::chrono::milliseconds(5'000)};
            // Samples have no trusted time, and one that waited wouldn't exercise the rules.
            options.guess_uncertain = true;
            options.tells_outage = false;
            take(replayed, settle::settle_one_by_one(copy, *prepared, options));
        }
        if (replayed.refused.empty()) {
            replayed.refused = first_fault(copy, journal_id);
        }
        if (replayed.refused.empty()) {
            replayed.refused = first_invalid_statement(copy);
        }
        all.push_back(std::move(replayed));
    }
    return all;
}

}  // namespace tapline::offline
