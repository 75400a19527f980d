#include "bench/drain_load.hpp"

#include <fmt/format.h>

#include "bench/lab/journals.hpp"
#include "bench/lab/postgres.hpp"
#include "bench/lab/tap.hpp"

namespace tapline::bench {

namespace {

// A pour begins some seconds before its row is written, and the bar must have existed by then.
constexpr const char* age_history_sql = R"sql(
UPDATE tapline.card_guest_history SET changed_at = changed_at - interval '30 days';
UPDATE tapline.tap_keg_history SET changed_at = changed_at - interval '30 days';
UPDATE tapline.price_history SET changed_at = changed_at - interval '30 days';
)sql";

}  // namespace

DrainLoad::DrainLoad(const Lab& lab, const DrainOptions& options)
    : lab_(lab), database_(lab.fresh_database("drain_master")) {
    say(fmt::format("making {} journals with {} pours", options.journals, options.rows));
    const bool has_visits = options.revision == BarRevision::r0016;
    PgConnection connection(database_.url());
    if (has_visits) {
        upgrade_bar_to_0016(connection);
    }
    connection.exec(age_history_sql);
    const std::filesystem::path directory = lab.directory() / "masters";
    std::filesystem::remove_all(directory);
    journals_ = make_backlog(lab.programs(), directory, options.journals, 0);
    if (!options.undated) {
        observe_clock();
    }
    const std::int64_t rows_each = options.rows / options.journals;
    int index = 0;
    for (const std::filesystem::path& journal : journals_) {
        throw_if_interrupted();
        PourSource source = journal_source(options.revision, index++);
        if (has_visits) {
            authorise_pours(connection, source, rows_each);
        }
        fill_journal(journal, source, rows_each);
    }
    connection.exec("VACUUM ANALYZE");
}

/// Central can date a pour only if an agent has served its journal earlier in the same boot.
void DrainLoad::observe_clock() const {
    const Database database = lab_.fresh_database("drain_clock");
    const Central central(lab_.programs(), database.url(), lab_.log("drain-clock-central"));
    const AgentOptions options{"controller-1", central.url(), journals_};
    const auto agent = start_agent(lab_.programs(), options, lab_.log("drain-clock-agent"));
    PgConnection connection(database.url());
    wait_registered(connection, std::ssize(journals_));
}

Database DrainLoad::copy_database() const {
    return {lab_.cluster(), "drain", database_.name()};
}

std::vector<std::filesystem::path> DrainLoad::copy_backlog() const {
    return copy_journals(journals_, lab_.directory() / "drain-journals");
}

}  // namespace tapline::bench
