// A record tells of every byte that was changed, and a change stands where its events say.
#include "central/ops/plan/record.hpp"

#include <filesystem>
#include <fstream>
#include <iterator>

#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ops/plan/change.hpp"
#include "common/error.hpp"

namespace {

using namespace tapline;
using change::Record;
using change::State;
namespace fs = std::filesystem;

struct Room {
    fs::path directory = fs::temp_directory_path() / fmt::format("tapline-record-{}", ::getpid());

    Room() { fs::remove_all(directory); }

    ~Room() { fs::remove_all(directory); }

    Room(const Room&) = delete;
    Room& operator=(const Room&) = delete;

    void write(int changes) const {
        const change::Lock lock(directory);
        for (int i = 0; i < changes; ++i) {
            Record record = Record::begin(directory, {"anna@pi", "192.0.2.7"});
            record.add(
                change::EventKind::planned,
                {{"title", "x"}, {"digest", "d"}},
                {{"plan.sql", "SELECT 1;\n"}}
            );
            record.add(change::EventKind::abandoned, {{"reason", "\xff no UTF-8"}});
        }
    }
};

std::string text_of(const fs::path& file) {
    std::ifstream in(file, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
}

void put(const fs::path& file, const std::string& text) {
    std::ofstream(file, std::ios::binary | std::ios::trunc) << text;
}

std::vector<change::Event> events(const std::vector<std::pair<std::string, change::Json>>& list) {
    std::vector<change::Event> made;
    for (const auto& [kind, data] : list) {
        made.push_back(
            {static_cast<std::int64_t>(made.size()) + 1, "t", "anna@pi", "", kind, data, {}}
        );
    }
    return made;
}

}  // namespace

TEST_CASE("Record: what a full disk left of one that never began stands in nobody's way") {
    const Room room;
    room.write(1);
    for (const char* left : {"", "{\"hash\":\"12"}) {
        fs::create_directories(room.directory / "c0002");
        put(room.directory / "c0002" / "events", left);
        CHECK(change::list_changes(room.directory) == std::vector<std::string>{"c0001"});
        CHECK(change::verify(room.directory).empty());
    }
    room.write(1);
    CHECK(change::list_changes(room.directory) == std::vector<std::string>{"c0001", "c0002"});
    CHECK(change::verify(room.directory).empty());
}

TEST_CASE("Record: every changed byte of every change is found") {
    const Room room;
    room.write(3);
    CHECK(change::verify(room.directory).empty());
    const fs::path lines = room.directory / "c0002" / "events";
    const std::string whole = text_of(lines);
    std::size_t missed = 0;
    for (std::size_t at = 0; at < whole.size(); ++at) {
        std::string changed = whole;
        changed[at] = changed[at] == 'x' ? 'y' : 'x';
        put(lines, changed);
        missed += change::verify(room.directory).empty() ? 1U : 0U;
    }
    CHECK(missed == 0);
    put(lines, whole);
    const fs::path sql = room.directory / "c0002" / "plan.sql";
    put(sql, "SELECT 2;\n");
    CHECK(change::verify(room.directory).size() == 1);
    CHECK_THROWS_AS(Record(room.directory, "c0002", {}), Error);
    fs::remove(sql);
    CHECK(change::verify(room.directory).front().what == "is gone");
    put(sql, "SELECT 1;\n");
    CHECK(change::verify(room.directory).empty());
}

TEST_CASE("Record: a line, a file or a change that was taken out or put in is found") {
    const Room room;
    room.write(3);
    const fs::path lines = room.directory / "c0002" / "events";
    const std::string whole = text_of(lines);
    const std::size_t second = whole.find('\n') + 1;
    for (const std::string& changed :
         {whole.substr(0, second), whole.substr(second), std::string()}) {
        put(lines, changed);
        CHECK_FALSE(change::verify(room.directory).empty());
    }
    put(lines, whole);
    put(room.directory / "c0001" / "late.txt", "x");
    CHECK(change::verify(room.directory).size() == 1);
    fs::remove(room.directory / "c0001" / "late.txt");
    fs::remove_all(room.directory / "c0002");
    CHECK_FALSE(change::verify(room.directory).empty());
}

TEST_CASE("Record: a change that is taken back after the next one has begun is as sound as it was"
) {
    const Room room;
    room.write(2);
    const fs::path lines = room.directory / "c0001" / "events";
    const std::string before = text_of(lines);
    {
        const change::Lock lock(room.directory);
        Record(room.directory, "c0001", {"bert@pi", ""})
            .add(change::EventKind::recovered, {{"way", "restore"}});
    }
    CHECK(change::verify(room.directory).empty());
    room.write(1);
    CHECK(change::verify(room.directory).empty());
    put(lines, before);
    CHECK(change::verify(room.directory).front().change == "c0001");
}

TEST_CASE("Record: half a line is what a power cut leaves, and the next one takes its place") {
    const Room room;
    room.write(1);
    {
        std::ofstream out(room.directory / "c0001" / "events", std::ios::app | std::ios::binary);
        out << "{\"hash\":\"12";
    }
    CHECK(change::verify(room.directory).empty());
    const change::Lock lock(room.directory);
    Record record(room.directory, "c0001", {"bert@pi", ""});
    record.add(change::EventKind::approved, {{"as", "reviewer"}});
    CHECK(record.events().size() == 3);
    CHECK(change::verify(room.directory).empty());
}

TEST_CASE("Record: who only reads takes no line from who writes") {
    const Room room;
    room.write(1);
    const change::Lock lock(room.directory);
    Record writer(room.directory, "c0001", {"anna@pi", ""});
    const Record reader(room.directory, "c0001", {});
    writer.add(change::EventKind::approved, {{"as", "reviewer"}});
    const Record later(room.directory, "c0001", {});
    CHECK(reader.events().size() == 2);
    CHECK(later.events().size() == 3);
    writer.add(change::EventKind::approved, {{"as", "operator"}});
    CHECK(Record(room.directory, "c0001", {}).events().size() == 4);
    CHECK(change::verify(room.directory).empty());
}

TEST_CASE("Record: notes beside it stop no verb, and a broken one leaves the way back open") {
    const Room room;
    room.write(1);
    put(room.directory / "c0001" / "notes.txt", "x");
    CHECK_NOTHROW(Record(room.directory, "c0001", {}));
    put(room.directory / "c0001" / "plan.sql", "x");
    CHECK_THROWS_AS(Record(room.directory, "c0001", {}), Error);
    CHECK(Record(room.directory, "c0001", {}, Record::Trust::any).events().size() == 2);
}

TEST_CASE("Record: one process at a time") {
    const Room room;
    room.write(1);
    CHECK_FALSE(change::Lock::is_held(room.directory));
    const change::Lock lock(room.directory);
    CHECK(change::Lock::is_held(room.directory));
    CHECK_THROWS_AS(change::Lock(room.directory), Error);
}

TEST_CASE("Change: it is approved by a rehearsal and four people, in whatever order") {
    const change::Json planned{{"title", "x"}};
    const change::Json passed{{"passed", true}};
    const auto as = [](const char* role) { return change::Json{{"as", role}}; };
    auto list = events(
        {{"planned", planned},
         {"approved", as("reviewer")},
         {"approved", as("operator")},
         {"approved", as("incident-owner")}}
    );
    CHECK(change::fold("c", list).state == State::planned);
    auto more = events({{"rehearsed", passed}});
    list.push_back(more.front());
    CHECK(change::fold("c", list).state == State::approved);
    // A later rehearsal that failed counts, not the one before.
    more = events({{"rehearsed", {{"passed", false}}}});
    list.push_back(more.front());
    CHECK(change::fold("c", list).state == State::planned);
}

TEST_CASE("Change: its end is its last word") {
    const std::vector<std::pair<std::string, change::Json>> run{
        {"planned", {{"title", "x"}}},
        {"started", {}},
        {"held", {}},
        {"backup",
         {{"backup", "b1"}, {"from_the_start", true}, {"columns", change::Json::object()}}},
        {"backup", {{"backup", "b2"}, {"from_the_start", false}}},
        {"failed", {{"message", "no"}}}};
    auto list = run;
    change::Change found = change::fold("c", events(list));
    CHECK(found.state == State::failed);
    CHECK(found.backup == "b1");
    CHECK(found.failure.message == "no");
    CHECK_FALSE(change::is_over(found.state));
    list.emplace_back("started", change::Json{});
    CHECK(change::fold("c", events(list)).state == State::running);
    CHECK(change::fold("c", events(list)).failure.message.empty());
    list.emplace_back("recovering", change::Json{});
    CHECK(change::fold("c", events(list)).state == State::failed);
    list.emplace_back("recovered", change::Json{});
    CHECK(change::is_over(change::fold("c", events(list)).state));
}
