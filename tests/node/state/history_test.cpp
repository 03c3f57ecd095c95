// The history of a key, read out of a node's log.
#include "base/limits.hpp"
#include "base/protocol.hpp"
#include "base/rng.hpp"
#include "node/calls/state.hpp"
#include "node/calls/upgrade.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::node::history_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t large_log = 2 * limits::log_bytes;

struct Pair : Village {
    Pair() : Village(2) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready(); }));
    }

    // A node whose log is larger than the default keeps the stored index.
    void restart(std::size_t index, std::uint64_t log_bytes = limits::log_bytes) {
        kill(index);
        history_bytes = log_bytes;
        start(index);
        REQUIRE(run_until([&] { return node(index).ready(); }));
    }

    // Both nodes write "hot" and other keys at the same times. A round adds 16 kB to the log.
    void write_rounds(int rounds) {
        for (int round = 0; round < rounds; ++round) {
            for (const std::size_t index : {0U, 1U}) write_round(index);
            run(5ms);
        }
        run(100ms);
    }

    void write_round(std::size_t index) {
        WriteAsk ask{{WriteStep::set("hot", ++writes)}, {}};
        for (int i = 0; i < 8; ++i) {
            const std::string key = "hot/" + std::to_string(writes) + "/" + std::to_string(i);
            ask.steps.push_back(WriteStep::set(key, std::string(950, 'x')));
        }
        ask.steps.push_back(WriteStep::set("hot", -writes));
        call(index, ask);
    }

    // The versions, the cursor and the end of each page.
    std::vector<std::string> pages(std::size_t index, const std::string& key, std::uint32_t max) {
        std::vector<std::string> all;
        HistoryPage page;
        do {
            page = ask<HistoryPage>(index, HistoryAsk{key, page.last, max}).value();
            for (const PastChange& change : page.changes) all.push_back(change.version);
            all.push_back(page.last + (page.more ? " more" : " end"));
        } while (page.more);
        return all;
    }

    std::size_t index_records(std::size_t index) {
        std::size_t count = 0;
        shelf(index).scan(Table::history, [&](ByteView, ByteView) { ++count; });
        return count;
    }

    // A node trusts the stored index if it finds this record.
    bool has_whole_mark(std::size_t index) {
        return shelf(index).read(Table::history, Bytes{0}).has_value();
    }

    std::int64_t writes = 0;

    void write(std::size_t index, WriteStep step, const std::string& reason) {
        WriteAsk ask;
        ask.steps.push_back(std::move(step));
        ask.options.agent = index == 0 ? "ann" : "bob";
        ask.options.reason = reason;
        REQUIRE(this->ask<Written>(index, ask));
        run(10ms);
    }

    // Every page.
    std::vector<PastChange> history(std::size_t index, const std::string& key,
                                    std::uint32_t max = 32) {
        std::vector<PastChange> all;
        HistoryPage page;
        do {
            const auto answer = ask<HistoryPage>(index, HistoryAsk{key, page.last, max});
            REQUIRE(answer);
            page = *answer;
            CHECK(page.changes.size() <= max);
            CHECK(page.since_ms == 0);
            all.insert(all.end(), page.changes.begin(), page.changes.end());
        } while (page.more);
        return all;
    }
};

std::vector<std::string> reasons_of(const std::vector<PastChange>& changes) {
    std::vector<std::string> reasons;
    for (const PastChange& change : changes) reasons.push_back(change.reason);
    return reasons;
}

TEST_CASE("a history tells who wrote and who deleted a key, the newest first", "[node][history]") {
    Pair mesh;
    mesh.write(0, WriteStep::set("price", 100), "list price");
    mesh.write(1, WriteStep::set("price", 90), "sale");
    mesh.write(0, WriteStep::set("price/old", 1), "another key");
    mesh.write(1, WriteStep::del("price"), "sold out");
    for (const std::size_t asked : {0U, 1U}) {
        const auto changes = mesh.history(asked, "price");
        REQUIRE(reasons_of(changes) == std::vector<std::string>{"sold out", "sale", "list price"});
        CHECK(changes[0].action == WriteAction::erase);
        CHECK(changes[0].agent == "bob");
        CHECK(changes[0].node == mesh.id(1).hex());
        CHECK(changes[1].action == WriteAction::put);
        CHECK(changes[1].value == Value(90));
        CHECK(changes[2].agent == "ann");
        CHECK(changes[2].written_ms > 0);
    }
}

TEST_CASE("a history comes in pages and misses nothing", "[node][history]") {
    Pair mesh;
    std::vector<std::string> expected;
    for (int i = 0; i < 25; ++i) {
        mesh.write(i % 2 == 0 ? 0 : 1, WriteStep::add("hits", i), std::to_string(i));
        expected.insert(expected.begin(), std::to_string(i));
    }
    const auto changes = mesh.history(0, "hits", 10);
    CHECK(reasons_of(changes) == expected);
    CHECK(changes.front().amount == 24);
    CHECK(changes.front().type == KeyType::counter);
}

TEST_CASE("the writes of one batch are in their order, on every page", "[node][history]") {
    Pair mesh;
    mesh.restart(1, large_log);
    std::int64_t writes = 0;
    for (int batch = 0; batch < 2; ++batch) {
        WriteAsk ask;
        while (ask.steps.size() < limits::operations_per_batch) {
            ask.steps.push_back(WriteStep::set("n", writes++));
        }
        mesh.call(0, ask);
    }
    mesh.run(100ms);
    for (const std::size_t asked : {0U, 1U}) {
        std::int64_t expected = writes;
        for (const PastChange& change : mesh.history(asked, "n", 31)) {
            REQUIRE(change.value == Value(--expected));
        }
        CHECK(expected == 0);
    }
}

TEST_CASE("a history is in causal order, whatever the clocks say", "[node][history]") {
    Pair mesh;
    mesh.clock_leads[0] = GENERATE(Duration(5min), Duration(-5min), Duration(24h * 365));
    const std::uint64_t log_bytes = GENERATE(limits::log_bytes, large_log);
    std::vector<std::string> expected;
    for (std::size_t round = 0; round < 6; ++round) {
        const std::size_t writer = round % 2;
        if (round >= 2) mesh.restart(writer, log_bytes);
        if (round == 4) mesh.clock_leads.clear();
        expected.insert(expected.begin(), std::to_string(round));
        mesh.write(writer, round == 2 ? WriteStep::del("valve") : WriteStep::set("valve", 1),
                   expected.front());
        mesh.run(1s);
    }
    for (const std::size_t asked : {0U, 1U}) {
        CHECK(reasons_of(mesh.history(asked, "valve", 2)) == expected);
    }
}

TEST_CASE("large values of a history do not fit into one page", "[node][history]") {
    Pair mesh;
    for (int i = 0; i < 9; ++i) {
        mesh.write(0, WriteStep::set("page", std::string(60'000, 'x')), std::to_string(i));
    }
    CHECK(mesh.history(1, "page").size() == 9);
}

TEST_CASE("hundreds of small changes fit into one page", "[node][history]") {
    Pair mesh;
    mesh.restart(1, large_log);
    const std::int64_t steps = GENERATE(1, 20, 250);
    for (std::int64_t written = 0; written < 500;) {
        WriteAsk ask;
        for (int i = 0; i < steps; ++i) ask.steps.push_back(WriteStep::set("n", written++));
        REQUIRE(mesh.ask<Written>(0, ask));
    }
    mesh.run(100ms);
    for (const std::size_t asked : {0U, 1U}) {
        const HistoryPage page = mesh.ask<HistoryPage>(asked, HistoryAsk{"n", {}, 1000}).value();
        CHECK_FALSE(page.more);
        std::int64_t expected = 500;
        for (const PastChange& change : page.changes) REQUIRE(change.value == Value(--expected));
        CHECK(expected == 0);
    }
}

TEST_CASE("large and small pages list the same changes of any size", "[node][history]") {
    Pair mesh;
    mesh.restart(1, large_log);
    const std::uint64_t seed = GENERATE(1U, 2U);
    const std::string key(seed == 1 ? 1 : limits::key_bytes, 'k');
    Rng rng(seed);
    std::size_t written = 0;
    for (; written < 1200; mesh.run(1ms)) {
        WriteAsk ask;
        for (std::uint64_t left = 1 + rng.below(50); left > 0; --left, ++written) {
            const std::size_t size = rng.below(rng.chance(1, 20) ? 3000 : 300);
            ask.steps.push_back(WriteStep::set(key, std::string(size, 'x')));
        }
        mesh.call(rng.below(2), ask);
    }
    mesh.run(100ms);
    const auto is_same = [](const PastChange& a, const PastChange& b) {
        return a.version == b.version && a.value == b.value && a.value_gone == b.value_gone;
    };
    for (const std::size_t asked : {0U, 1U}) {
        const auto changes = mesh.history(asked, key, 1000);
        CHECK(changes.size() == written);
        CHECK(std::ranges::equal(changes, mesh.history(asked, key, 32), is_same));
    }
}

TEST_CASE("a large page ends at a number of bytes", "[node][history]") {
    Pair mesh;
    for (int i = 0; i < 8; ++i) {
        const WriteStep step = WriteStep::set("text", std::string(1000, 'x'));
        REQUIRE(mesh.ask<Written>(0, WriteAsk{std::vector(50, step), {}}));
    }
    const HistoryPage page = mesh.ask<HistoryPage>(0, HistoryAsk{"text", {}, 1000}).value();
    CHECK(page.more);
    CHECK(page.changes.size() > 100);
    CHECK(page.changes.size() * 1000 < limits::page_bytes);
}

TEST_CASE("a large page of a rarely written key does not search the whole log", "[node][history]") {
    Pair mesh;
    mesh.write_rounds(100);
    const HistoryPage page = mesh.ask<HistoryPage>(0, HistoryAsk{"hot", {}, 1000}).value();
    CHECK(page.more);
    CHECK(page.changes.size() > 32);
    CHECK(mesh.history(0, "hot", 1000).size() == 400);
}

TEST_CASE("a key that nobody wrote has no history", "[node][history]") {
    Pair mesh;
    CHECK(mesh.history(0, "nothing").empty());
}

TEST_CASE("a history outlives a restart, and is made for a journal without one",
          "[node][history]") {
    Pair mesh;
    mesh.write(0, WriteStep::set("price", 100), "list price");
    mesh.write(1, WriteStep::set("price", 90), "sale");
    mesh.kill(0);
    if (GENERATE(false, true)) mesh.forget_table(0, Table::history);
    mesh.history_bytes = GENERATE(limits::log_bytes, large_log);
    mesh.start(0);
    CHECK(reasons_of(mesh.history(0, "price")) == std::vector<std::string>{"sale", "list price"});
}

TEST_CASE("a history says from when on it is whole if batches are gone", "[node][history]") {
    Pair mesh;
    mesh.restart(0, large_log);
    mesh.write(0, WriteStep::set("price", 100), "list price");
    mesh.kill(0);
    mesh.history_bytes = GENERATE(limits::log_bytes, large_log);
    mesh.forget_table(0, Table::batches);
    mesh.start(0);
    mesh.write(0, WriteStep::set("price", 90), "sale");
    const auto page = mesh.ask<HistoryPage>(0, HistoryAsk{"price", {}, 32});
    REQUIRE(page);
    CHECK(reasons_of(page->changes) == std::vector<std::string>{"sale"});
    CHECK(page->since_ms > 0);
    CHECK(page->since_ms <= page->changes[0].written_ms);
}

TEST_CASE("filters and the stored index give equal pages, also after crashes", "[node][history]") {
    Pair mesh;
    mesh.reads_slowly = GENERATE(false, true);
    mesh.restart(1, large_log);
    const auto compare = [&] {
        CHECK(mesh.pages(0, "hot", 3) == mesh.pages(1, "hot", 3));
        CHECK(mesh.pages(0, "hot", 32) == mesh.pages(1, "hot", 32));
        CHECK(mesh.history(0, "hot").size() == 2 * static_cast<std::size_t>(mesh.writes));
        CHECK(mesh.history(0, "hot/1/0").size() == 1);
        CHECK(mesh.history(0, "hot/" + std::to_string(mesh.writes) + "/7").size() == 1);
    };
    mesh.write_rounds(45);
    compare();
    mesh.write_rounds(2);
    compare();
    mesh.restart(0);
    mesh.write_rounds(2);
    compare();
    CHECK(mesh.index_records(0) == 0);
    CHECK(mesh.has_whole_mark(1));
}

TEST_CASE("a history has the writes of a boot that retired since the last request",
          "[node][history]") {
    Pair mesh;
    mesh.origins_kept = 0;
    mesh.write(1, WriteStep::set("price", 1), "first");
    REQUIRE(mesh.history(0, "price").size() == 1);
    mesh.restart(1);
    mesh.write(1, WriteStep::set("price", 2), "second");
    mesh.restart(1);
    const std::size_t retired = mesh.traced(Event::origins_retired);
    mesh.write(1, WriteStep::set("price", 3), "third");
    mesh.skip(1h);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::origins_retired) >= retired + 2; }));
    CHECK(reasons_of(mesh.history(0, "price")) ==
          std::vector<std::string>{"third", "second", "first"});
}

TEST_CASE("only the first request for a history reads the whole log", "[node][history]") {
    Pair mesh;
    mesh.write_rounds(150);
    const auto reads_for = [&](const std::string& key) {
        const std::size_t before = mesh.fetched;
        CHECK_FALSE(mesh.ask<HistoryPage>(0, HistoryAsk{key, {}, 2}).value().changes.empty());
        return mesh.fetched - before;
    };
    CHECK(reads_for("hot/7/0") > 300);
    CHECK(reads_for("hot/77/0") < 30);
    CHECK(reads_for("hot") < 100);
}

TEST_CASE("the first request for a history reads a long log in parts, and misses nothing",
          "[node][history]") {
    Pair mesh;
    mesh.restart(1, large_log);
    mesh.write_rounds(200);
    mesh.reads_slowly = GENERATE(false, true);
    CHECK(mesh.pages(0, "hot", 32) == mesh.pages(1, "hot", 32));
    mesh.write_rounds(1);
    CHECK(mesh.history(0, "hot", 1000).size() == 2 * static_cast<std::size_t>(mesh.writes));
}

TEST_CASE("a history is answered while both nodes write in every turn", "[node][history]") {
    Pair mesh;
    mesh.reads_slowly = true;
    mesh.write_rounds(30);
    const CallId asked = mesh.call(0, HistoryAsk{"hot", {}, 32});
    for (int turn = 0; turn < 100 && mesh.answers(asked).empty(); ++turn) {
        for (const std::size_t index : {0U, 1U}) mesh.write_round(index);
        mesh.run(1ms);
    }
    REQUIRE_FALSE(mesh.answers(asked).empty());
    CHECK(mesh.answer<HistoryPage>(asked).value().more);
}

TEST_CASE("a stored index is still read, but no longer grows, after a start with a default log",
          "[node][history]") {
    Pair mesh;
    mesh.restart(0, large_log);
    mesh.write_rounds(3);
    const auto pages = mesh.pages(0, "hot", 5);
    CHECK(mesh.has_whole_mark(0));

    mesh.restart(0);
    mesh.run(1s);
    CHECK_FALSE(mesh.has_whole_mark(0));
    CHECK(mesh.pages(0, "hot", 5) == pages);
    const std::size_t records = mesh.index_records(0);
    mesh.write_rounds(1);
    CHECK(mesh.index_records(0) == records);
    CHECK(mesh.history(0, "hot").size() == 16);
}

}  // namespace
}  // namespace starling::node::history_test
