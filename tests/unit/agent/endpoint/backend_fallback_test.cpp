#include "agent/endpoint/backend_fallback.hpp"

#include <cstdlib>

#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>

#include "agent/journal/file/database.hpp"

namespace tapline::test {

TEST_CASE("The oldest authorisation is dropped when too many are followed", "[endpoint]") {
    std::string directory = std::filesystem::temp_directory_path() / "tapline-fallback-XXXXXX";
    REQUIRE(::mkdtemp(directory.data()) != nullptr);
    const std::filesystem::path file = directory + "/journal.db";
    journal::OpenOptions create;
    create.create = true;
    journal::Database(file, create).exec(R"sql(
CREATE TABLE tapline_journal AS SELECT 100 AS acked_through;
CREATE TABLE pours (seq, client_tx_id, card_uid, short_id, tap_id DEFAULT 1, duration_ms, volume_ml, tail_volume_ml,
    price_cents, status, legacy_status);
INSERT INTO pours (seq, client_tx_id, card_uid) VALUES (1, 'of the oldest', '0'), (2, 'of the second', '1');
)sql");

    boost::asio::io_context io;
    SystemClock clock;
    endpoint::DiskWorker disk({file}, clock);
    endpoint::BackendClient backend(endpoint::parse_backend_url("http://127.0.0.1:1"), clock);
    std::vector<std::string> acknowledged;
    endpoint::BackendFallback fallback(backend, disk, clock, [&](const auto& id, const auto&) {
        acknowledged.push_back(id);
    });
    for (std::size_t card = 0; card <= endpoint::max_watched_pours; ++card) {
        const endpoint::PourWatch pour({std::to_string(card), 1}, {}, clock.now_mono());
        fallback.watch(io.get_executor(), pour, {}, false);
    }
    while (acknowledged.empty()) {
        REQUIRE(io.run_one_for(std::chrono::seconds(60)) == 1);
    }
    CHECK(acknowledged.front() == "of the second");
    std::filesystem::remove_all(directory);
}

}  // namespace tapline::test
