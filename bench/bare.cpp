#include "bench/bare.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <vector>

#include <sys/resource.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "bench/lab/bar.hpp"
#include "bench/lab/postgres.hpp"
#include "bench/lab/process.hpp"
#include "bench/lab/statistics.hpp"
#include "bench/lab/visits.hpp"
#include "central/db/pg/array.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::bench {

namespace {

namespace sql = settle::sql;
using Clock = std::chrono::steady_clock;
using Parameters = std::vector<std::string>;

constexpr const char* lock_timeout = "300ms";
constexpr const char* revision = "j0001";
constexpr std::size_t hash_bytes = 32;

constexpr const char* insert_controller =
    "INSERT INTO tapline.controller (name, status) VALUES ('bare', 'loopback')";
constexpr const char* insert_journal =
    "INSERT INTO tapline.journal (journal_id, controller) VALUES ($1::uuid, 'bare')";
constexpr const char* insert_cursor =
    "INSERT INTO tapline.cursor (journal_id, epoch) VALUES ($1::uuid, 1)";

/// The rules that central would choose for this database.
const bar::Rules& rules_of(const std::string& database_url) {
    pg::ConnectOptions options;
    options.url = database_url;
    pg::Session session(options);
    return *bar::choose_rules(session).rules;
}

BarRevision revision_of(const bar::Rules& rules) {
    return rules.lock_visits.empty() ? BarRevision::r0001 : BarRevision::r0016;
}

struct Call {
    pg::Statement statement;
    Parameters parameters;
};

using Transaction = std::vector<Call>;

struct Row {
    std::string journal_id;
    std::int64_t seq = 0;
    BenchPour pour;
    std::string pour_id;
    std::string hash;
    std::int64_t at_us = 0;
    std::optional<std::string> visit_id;
    bool fills_pending_row = false;
};

/// Rows of one journal per transaction. A journal is cut evenly: a small rest per journal would
/// make transactions that central never makes.
std::int64_t batch_rows(const BareOptions& options) {
    const std::int64_t rows_each = options.rows / options.journals;
    const std::int64_t wanted =
        std::max<std::int64_t>(options.transaction_rows / options.transaction_journals, 1);
    const std::int64_t batches = std::max<std::int64_t>((rows_each + wanted / 2) / wanted, 1);
    return (rows_each + batches - 1) / batches;
}

std::string cents_text(std::int64_t cents) {
    return fmt::format("{}.{:02}", cents / 100, cents % 100);
}

/// Version 7 as central makes them: a time first, so that the primary keys grow at one end.
std::string uuid7(std::int64_t utc_ms, std::mt19937_64& random) {
    const std::string tail = uuid4(random);
    const std::string time = fmt::format("{:012x}", utc_ms);
    return time.substr(0, 8) + "-" + time.substr(8) + "-7" + tail.substr(15);
}

/// The journals' pours, cut into one batch per journal and transaction, in turns.
class BareBacklog {
  public:
    BareBacklog(const BareOptions& options, BarRevision bar_revision)
        : options_(options),
          revision_(bar_revision),
          batch_rows_(batch_rows(options)),
          random_(4'711) {
        for (int number = 0; number < options.journals; ++number) {
            journal_ids_.push_back(uuid4(random_));
            sources_.push_back(journal_source(bar_revision, number));
            written_.push_back(0);
        }
    }

    [[nodiscard]] const std::vector<std::string>& journal_ids() const { return journal_ids_; }

    /// Empty at the end.
    [[nodiscard]] std::vector<Row> next_transaction() {
        const std::int64_t rows_each = options_.rows / options_.journals;
        std::vector<Row> rows;
        ++transactions_;
        const std::int64_t turns = std::min<std::int64_t>(
            options_.transaction_journals, static_cast<std::int64_t>(journal_ids_.size())
        );
        for (std::int64_t turn = 0; turn < turns; ++turn) {
            const std::size_t journal = next_journal_++ % journal_ids_.size();
            const std::int64_t until = std::min(rows_each, written_[journal] + batch_rows_);
            while (written_[journal] < until) {
                rows.push_back(make_row(journal));
            }
        }
        return rows;
    }

  private:
    Row make_row(std::size_t journal) {
        Row row;
        row.journal_id = journal_ids_[journal];
        row.seq = ++written_[journal];
        row.pour = sources_[journal].next();
        row.at_us = (now_ms_ + row.seq) * 1'000;
        // Transactions of central lie some 100 ms apart under load.
        row.pour_id = uuid7(now_ms_ + transactions_ * 100, random_);
        if (revision_ == BarRevision::r0016) {
            row.visit_id = open_visit_id(row.pour.guest);
            row.fills_pending_row = served_guests_.insert(row.pour.guest).second;
        }
        if (row.fills_pending_row) {
            row.pour_id = pending_pour_id(row.pour.guest);
        }
        for (std::size_t at = 0; at < hash_bytes; ++at) {
            row.hash += static_cast<char>(random_() & 0xffU);
        }
        return row;
    }

    const BareOptions& options_;
    BarRevision revision_;
    std::int64_t now_ms_ = system_clock().now_utc().time_since_epoch().count();
    std::set<int> served_guests_;
    std::int64_t batch_rows_;
    std::mt19937_64 random_;
    std::vector<std::string> journal_ids_;
    std::vector<PourSource> sources_;
    std::vector<std::int64_t> written_;
    std::size_t next_journal_ = 0;
    std::int64_t transactions_ = 0;
};

template <typename... Builders>
Parameters literals(Builders&... builders) {
    return {builders.literal()...};
}

void add_facts(const bar::Rules& rules, const std::vector<Row>& rows, Transaction& calls) {
    pg::ArrayBuilder ids, cards, tap_ids, times;
    for (const Row& row : rows) {
        ids.text(row.pour.client_tx_id);
        cards.text(card_uid(row.pour.guest));
        tap_ids.integer(row.pour.tap);
        times.timestamp_us(row.at_us);
    }
    calls.push_back({rules.facts, literals(ids, cards, tap_ids, times)});
}

void add_visit_reads(const bar::Rules& rules, const std::vector<Row>& rows, Transaction& calls) {
    std::map<int, std::int64_t> first_us;
    std::set<int> used_taps;
    for (const Row& row : rows) {
        first_us.try_emplace(row.pour.guest, row.at_us);
        used_taps.insert(row.pour.tap);
    }
    pg::ArrayBuilder visits, starts, tap_ids;
    for (const auto& [guest, at_us] : first_us) {
        visits.plain(open_visit_id(guest));
        starts.timestamp_us(at_us);
    }
    for (const int tap : used_taps) {
        tap_ids.integer(tap);
    }
    const bool takes_starts = bar::analysis_of(rules.open_pours).parameter_count == 2;
    calls.push_back({rules.lock_visits, literals(visits)});
    calls.push_back({rules.open_pours, takes_starts ? literals(visits, starts) : literals(visits)});
    calls.push_back({rules.authorisations, literals(tap_ids)});
}

void add_visit_writes(const bar::Rules& rules, const std::vector<Row>& rows, Transaction& calls) {
    pg::ArrayBuilder pour_ids, times, tails;
    std::map<std::pair<int, int>, std::int64_t> last_us;
    for (const Row& row : rows) {
        pour_ids.plain(row.pour_id);
        times.timestamp_us(row.at_us);
        tails.integer(std::int64_t{0});
        std::int64_t& at_us = last_us[{row.pour.guest, row.pour.tap}];
        at_us = std::max(at_us, row.at_us);
    }
    pg::ArrayBuilder visits, tap_ids, starts, ends;
    for (const auto& [guest_and_tap, at_us] : last_us) {
        visits.plain(open_visit_id(guest_and_tap.first));
        tap_ids.integer(guest_and_tap.second);
        starts.null();
        ends.timestamp_us(at_us);
    }
    calls.push_back({rules.backdate, literals(pour_ids, times)});
    calls.push_back({rules.tell, literals(pour_ids, tails)});
    calls.push_back({rules.release, literals(visits, tap_ids, starts, ends)});
}

/// `statement` is the section `book` or `fill`.
void add_pours(const pg::Statement& statement, const std::vector<Row>& rows, Transaction& calls) {
    if (rows.empty()) {
        return;
    }
    pg::ArrayBuilder pour_ids, ids, guest_ids, cards, tap_ids, kegs, volumes, amounts, prices,
        times, visits, short_ids, durations;
    for (const Row& row : rows) {
        pour_ids.plain(row.pour_id);
        ids.text(row.pour.client_tx_id);
        guest_ids.plain(guest_id(row.pour.guest));
        cards.text(card_uid(row.pour.guest));
        tap_ids.integer(row.pour.tap);
        kegs.plain(keg_id(row.pour.tap));
        volumes.integer(row.pour.volume_ml);
        amounts.text(cents_text(row.pour.amount_cents));
        prices.text(std::string_view("0.4500"));
        times.timestamp_us(row.at_us);
        visits.text(row.visit_id);
        row.visit_id ? short_ids.text(row.pour.client_tx_id.substr(0, 8)) : short_ids.null();
        durations.integer(row.pour.volume_ml * 1'000 / 30);
    }
    calls.push_back(
        {statement,
         literals(
             pour_ids,
             ids,
             guest_ids,
             cards,
             tap_ids,
             kegs,
             volumes,
             amounts,
             prices,
             times,
             visits,
             short_ids,
             durations
         )}
    );
}

void add_receipts(const std::vector<Row>& rows, Transaction& calls) {
    pg::ArrayBuilder pour_ids, journals, epochs, seqs, revisions, hashes, guest_ids, kegs, volumes;
    pg::ArrayBuilder amounts, prices, flags, qualities, recorded, corrected, earliest, latest,
        bases;
    for (const Row& row : rows) {
        pour_ids.plain(row.pour_id);
        journals.plain(row.journal_id);
        epochs.integer(std::int64_t{1});
        seqs.integer(row.seq);
        revisions.text(std::string_view(revision));
        hashes.bytes(row.hash);
        guest_ids.plain(guest_id(row.pour.guest));
        kegs.plain(keg_id(row.pour.tap));
        volumes.integer(row.pour.volume_ml);
        amounts.text(cents_text(row.pour.amount_cents));
        prices.text(cents_text(price_cents_per_liter));
        flags.integer(std::int64_t{0});
        qualities.text(std::string_view("exact"));
        recorded.timestamp_us(row.at_us);
        corrected.timestamp_us(row.at_us);
        earliest.timestamp_us(row.at_us);
        latest.timestamp_us(row.at_us);
        bases.text(std::string_view("unchanged"));
    }
    calls.push_back(
        {sql::insert_receipts,
         literals(
             pour_ids,
             journals,
             epochs,
             seqs,
             revisions,
             hashes,
             guest_ids,
             kegs,
             volumes,
             amounts,
             prices,
             flags,
             qualities,
             recorded,
             corrected,
             earliest,
             latest,
             bases
         )}
    );
}

void add_draws(const bar::Rules& rules, const std::vector<Row>& rows, Transaction& calls) {
    struct Draw {
        std::int64_t volume_ml = 0;
        std::int64_t last_us = 0;
    };

    std::map<std::string, Draw> draws;
    for (const Row& row : rows) {
        Draw& draw = draws[keg_id(row.pour.tap)];
        draw.volume_ml += row.pour.volume_ml;
        draw.last_us = std::max(draw.last_us, row.at_us);
    }
    pg::ArrayBuilder kegs, volumes, times;
    for (const auto& [keg, draw] : draws) {
        kegs.plain(keg);
        volumes.integer(draw.volume_ml);
        times.timestamp_us(draw.last_us);
    }
    calls.push_back({rules.lock_kegs, literals(kegs)});
    calls.push_back({rules.draw, literals(kegs, volumes, times)});
}

void add_charges(const bar::Rules& rules, const std::vector<Row>& rows, Transaction& calls) {
    std::map<std::string, std::int64_t> sums_cents;
    for (const Row& row : rows) {
        sums_cents[guest_id(row.pour.guest)] += row.pour.amount_cents;
    }
    pg::ArrayBuilder guest_ids, amounts;
    for (const auto& [guest, cents] : sums_cents) {
        guest_ids.plain(guest);
        amounts.text(cents_text(cents));
    }
    calls.push_back({rules.lock_payers, literals(guest_ids)});
    calls.push_back({rules.charge, literals(guest_ids, amounts)});
}

struct Position {
    std::int64_t seq = 0;
    std::string hash;
};

/// The calls are in the order in which central's settling makes them.
Transaction encode(const bar::Rules& rules, std::vector<Row> rows) {
    const bool has_visits = revision_of(rules) == BarRevision::r0016;
    std::map<std::string, Position> last;
    for (const Row& row : rows) {
        last[row.journal_id] = {row.seq, row.hash};
    }
    pg::ArrayBuilder journals, epochs, cursors, hashes, revisions;
    for (const auto& [journal_id, position] : last) {
        journals.plain(journal_id);
        epochs.integer(std::int64_t{1});
        cursors.integer(position.seq);
        hashes.bytes(position.hash);
        revisions.text(std::string_view(revision));
    }
    Transaction calls;
    calls.push_back({sql::begin, {lock_timeout}});
    calls.push_back({sql::lock_cursors, literals(journals, epochs)});
    add_facts(rules, rows, calls);
    if (has_visits) {
        add_visit_reads(rules, rows, calls);
    }
    std::stable_sort(rows.begin(), rows.end(), [](const Row& left, const Row& right) {
        return left.pour.client_tx_id < right.pour.client_tx_id;
    });
    std::vector<Row> filled, booked;
    for (const Row& row : rows) {
        (row.fills_pending_row ? filled : booked).push_back(row);
    }
    add_pours(rules.fill, filled, calls);
    add_pours(rules.book, booked, calls);
    add_receipts(rows, calls);
    add_draws(rules, rows, calls);
    add_charges(rules, rows, calls);
    if (has_visits) {
        add_visit_writes(rules, rows, calls);
    }
    calls.push_back({sql::move_cursors, literals(journals, epochs, cursors, hashes, revisions)});
    return calls;
}

void register_journals(PgConnection& connection, const std::vector<std::string>& journal_ids) {
    connection.exec("BEGIN");
    connection.exec(insert_controller);
    for (const std::string& journal_id : journal_ids) {
        connection.exec(insert_journal, {journal_id});
        connection.exec(insert_cursor, {journal_id});
    }
    connection.exec("COMMIT");
}

void prepare_calls(PgConnection& connection, const std::vector<Transaction>& transactions) {
    std::map<std::string, std::string> texts;
    for (const Transaction& transaction : transactions) {
        for (const Call& call : transaction) {
            texts.try_emplace(std::string(call.statement.name), call.statement.sql);
        }
    }
    for (const auto& [name, text] : texts) {
        connection.prepare(name, text);
    }
}

double own_cpu_seconds() {
    rusage usage{};
    getrusage(RUSAGE_SELF, &usage);
    const auto seconds = [](const timeval& time) {
        return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
    };
    return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

void check_options(const BareOptions& options) {
    if (options.journals < 1 || options.rows % options.journals != 0) {
        throw Error(ErrorKind::usage, "rows", "--rows must be a multiple of --journals");
    }
    if (options.transaction_journals < 1 || options.transaction_rows < 1) {
        throw Error(ErrorKind::usage, "rows", "a transaction needs rows of at least one journal");
    }
}

}  // namespace

nlohmann::ordered_json run_bare(const std::string& database_url, const BareOptions& options) {
    check_options(options);
    const bar::Rules& rules = rules_of(database_url);
    BareBacklog backlog(options, revision_of(rules));
    std::vector<Transaction> transactions;
    for (std::vector<Row> rows = backlog.next_transaction(); !rows.empty();
         rows = backlog.next_transaction()) {
        transactions.push_back(encode(rules, std::move(rows)));
        throw_if_interrupted();
    }
    PgConnection connection(database_url);
    register_journals(connection, backlog.journal_ids());
    prepare_calls(connection, transactions);
    const double cpu_before = own_cpu_seconds();
    const Clock::time_point start = Clock::now();
    for (const Transaction& transaction : transactions) {
        connection.exec("BEGIN");
        for (const Call& call : transaction) {
            connection.run(std::string(call.statement.name), call.parameters);
        }
        connection.exec("COMMIT");
        throw_if_interrupted();
    }
    const std::chrono::duration<double> spent = Clock::now() - start;
    nlohmann::ordered_json report;
    report["rows"] = options.rows;
    report["transactions"] = transactions.size();
    report["seconds"] = rounded(spent.count(), 6);
    report["cpu_s"] = rounded(own_cpu_seconds() - cpu_before, 3);
    return report;
}

}  // namespace tapline::bench
