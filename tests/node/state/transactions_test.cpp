#include "base/rng.hpp"
#include "node/calls/events.hpp"
#include "node/calls/recovery.hpp"
#include "tests/node/step_mesh.hpp"

namespace starling::node::step_mesh {
namespace {

// Node 3 is no voter.
struct Bank : Mesh {
    Bank() : Mesh(4) { apply({{"records", Map{{"bank/", Map{{"strict", true}}}}}}); }

    std::int64_t balance(std::size_t index, bool latest) {
        const auto entries = must(reply(index, GetManyAsk{{"bank/a", "bank/b"}, latest})).entries;
        if (entries.empty()) return 0;
        REQUIRE(entries.size() == 2);
        const std::int64_t first = *entries[0].value().as<std::int64_t>();
        REQUIRE(entries[1].value() == Value(-first));
        return first;
    }

    std::size_t events(std::size_t index) {
        EventQuery query{.type = "moved"};
        query.since_ms = 0;
        return must(reply(index, EventsAsk{query})).events.size();
    }

    std::size_t changes(std::uint32_t page_size) {
        std::size_t count = 0;
        for (HistoryPage page; page.last.empty() || page.more; count += page.changes.size()) {
            page = must(reply(1, HistoryAsk{"bank/a", page.last, page_size}));
        }
        return count;
    }
};

WriteAsk transfer(std::int64_t amount, const std::string& id = {}) {
    return {{WriteStep::set("bank/a", amount), WriteStep::set("bank/b", -amount),
             WriteStep::publish({.type = "moved"})},
            {.id = id},
            true};
}

TEST_CASE("a transaction is all or nothing, whenever its coordinator dies", "[transactions]") {
    const std::size_t coordinator = GENERATE(0U, 3U);
    const bool loses_batches = GENERATE(false, true);
    std::set<std::int64_t> outcomes;
    for (Duration life = 0ms; life < 20ms; life += 1ms) {
        CAPTURE(coordinator, loses_batches, count_ms(life));
        Bank mesh;
        must(mesh.reply(1, transfer(1)));
        mesh.run(50ms);
        if (loses_batches) mesh.lost = {Kind::batches};
        const CallId call = mesh.call(coordinator, transfer(2, "once"));
        mesh.run(life);
        mesh.kill(coordinator);
        mesh.run(2ms);
        mesh.lost.clear();
        const BootTime killed = mesh.now().boot_time;
        const WriteAsk lock{{WriteStep::check("bank/a"), WriteStep::check("bank/b")}, {}, true};
        must(mesh.reply(1, lock));
        CHECK(mesh.now().boot_time - killed < 2s);
        const std::int64_t balance = mesh.balance(1, true);
        outcomes.insert(balance);
        if (!mesh.answers(call).empty()) CHECK(balance == 2);
        CHECK(mesh.events(1) == static_cast<std::size_t>(balance));

        must(mesh.reply(2, transfer(2, "once")));
        mesh.start(coordinator);
        mesh.run(3s);
        for (std::size_t node = 0; node < mesh.size; ++node) {
            CHECK(mesh.balance(node, false) == 2);
            CHECK(mesh.events(node) == 2);
        }
        CHECK(mesh.changes(32) == 2);
    }
    CHECK(outcomes.size() == 2);
}

TEST_CASE("a transaction survives the restart of all nodes at any moment", "[transactions]") {
    for (Duration life = 0ms; life < 20ms; life += 2ms) {
        Bank mesh;
        const CallId call = mesh.call(3, transfer(1));
        mesh.run(life);
        const bool is_acknowledged = !mesh.answers(call).empty();
        mesh.restart_all();
        const std::int64_t balance = mesh.balance(1, true);
        CHECK((balance == 1 || !is_acknowledged));
        CHECK(mesh.events(1) == static_cast<std::size_t>(balance));
    }
}

TEST_CASE("a coordinator that returns after hours repeats no event", "[transactions]") {
    Bank mesh;
    mesh.lost = {Kind::batches};
    must(mesh.reply(3, transfer(1)));
    mesh.kill(3);
    mesh.run(5ms);
    mesh.lost.clear();
    mesh.run(3s);
    mesh.skip(2h);
    mesh.run(10s);
    must(mesh.reply(1, transfer(2, "later")));
    mesh.start(3);
    mesh.run(10s);
    for (std::size_t node = 0; node < mesh.size; ++node) CHECK(mesh.events(node) == 2);
}

TEST_CASE("a forced recovery keeps all of a transaction or nothing", "[transactions]") {
    // The surviving voter gets a random half of the frames.
    std::set<std::int64_t> outcomes;
    for (std::uint64_t seed = 0; seed < 40; ++seed) {
        CAPTURE(seed);
        Bank mesh;
        must(mesh.reply(0, transfer(1)));
        mesh.run(50ms);
        mesh.kill(3);
        Rng rng(seed, 0);
        mesh.drops = [&](std::size_t, std::size_t to, Kind) {
            return to == 2 && rng.below(2) == 0;
        };
        mesh.call(0, transfer(2));
        mesh.run(4ms * (1 + static_cast<int>(seed % 5)));
        mesh.kill(0);
        mesh.kill(1);
        mesh.drops = {};
        REQUIRE(must(mesh.reply(2, RecoverAsk{true})).recovered);
        mesh.run(2s);
        const std::int64_t balance = *outcomes.insert(mesh.balance(2, true)).first;
        CHECK(mesh.events(2) == static_cast<std::size_t>(balance));
    }
    CHECK(outcomes == std::set<std::int64_t>{1, 2});
}

TEST_CASE("keys stay writable when the boot of their transaction is retired", "[transactions]") {
    Bank mesh;
    mesh.origins_kept = 0;
    must(mesh.reply(3, transfer(1)));
    for (int restart = 0; restart < 3; ++restart) {
        mesh.run(1s);
        const std::size_t retired = mesh.traced(Event::origins_retired);
        mesh.kill(3);
        mesh.start(3);
        REQUIRE(mesh.run_until([&] { return mesh.traced(Event::origins_retired) > retired; }, 90s));
    }
    must(mesh.reply(0, WriteAsk{{WriteStep::set("bank/a", 1)}}));
    must(mesh.reply(1, transfer(2)));
}

TEST_CASE("of two transactions that each check the other's key, one commits", "[transactions]") {
    Bank mesh;
    const CallId one = mesh.call(
        0, WriteAsk{{WriteStep::set("bank/a", 1), WriteStep::check("bank/b", "")}, {}, true});
    const CallId other = mesh.call(
        1, WriteAsk{{WriteStep::set("bank/b", 1), WriteStep::check("bank/a", "")}, {}, true});
    const std::set ends{error_of(mesh.answer<Written>(one)), error_of(mesh.answer<Written>(other))};
    CHECK(ends == std::set<std::string>{"conflict", "no error"});
}

TEST_CASE("a single write does not overtake the transaction before it", "[transactions]") {
    Bank mesh;
    mesh.starved = {3};
    must(mesh.reply(0, transfer(5)));
    const CallId single = mesh.call(3, WriteAsk{{WriteStep::set("bank/a", 5)}});
    mesh.run(300ms);
    CHECK(mesh.balance(3, false) == 0);
    mesh.starved.clear();
    must(mesh.answer<Written>(single));
    CHECK(mesh.balance(3, false) == 5);
}

TEST_CASE("a single write takes as many rounds after a transaction as before", "[transactions]") {
    Bank mesh;
    const auto time_of_write = [&] {
        must(mesh.reply(0, WriteAsk{{WriteStep::set("bank/a", 0)}}));
        const BootTime began = mesh.now().boot_time;
        must(mesh.reply(0, WriteAsk{{WriteStep::set("bank/a", 1)}}));
        return count_ms(mesh.now().boot_time - began);
    };
    const auto before = time_of_write();
    must(mesh.reply(0, transfer(5)));
    CHECK(time_of_write() == before);
}

TEST_CASE("voters delete the decision slots of an idle node", "[transactions]") {
    Bank mesh;
    for (const char* key : {"bank/a", "bank/b"})
        must(mesh.reply(3, WriteAsk{{WriteStep::set(key, 0)}}));
    const std::size_t before = mesh.rows(0, Table::registers);
    for (std::int64_t amount = 0; amount < 20; ++amount) must(mesh.reply(3, transfer(amount)));
    CHECK(mesh.rows(0, Table::registers) > before);
    mesh.run(30s);
    mesh.skip(limits::ended_name_kept);
    CHECK(mesh.run_until([&] { return mesh.rows(0, Table::registers) <= before; }, 120s));
}

TEST_CASE("voters that take turns at the same keys lose no ballot", "[transactions]") {
    Bank mesh;
    std::size_t refusals = 0;
    mesh.drops = [&](std::size_t /*from*/, std::size_t /*to*/, Kind kind) {
        if (kind == Kind::conflict) ++refusals;
        return false;
    };
    std::int64_t amount = 0;
    for (const std::size_t voter : {0U, 0U, 0U, 1U, 0U, 2U, 2U, 1U, 0U}) {
        must(mesh.reply(voter, transfer(++amount)));
        mesh.run(50ms);
    }
    CHECK(refusals == 0);
    CHECK(mesh.balance(1, false) == amount);
}

TEST_CASE("a transaction cannot name a key twice", "[transactions]") {
    Bank mesh;
    WriteAsk twice = transfer(1);
    twice.steps.push_back(WriteStep::del("bank/a"));
    CHECK(error_of(mesh.reply(0, twice)) == "key_repeated");
    CHECK(mesh.balance(0, true) == 0);
}

TEST_CASE("history lists a strict version once, however many nodes replicate it", "[history]") {
    Bank mesh;
    mesh.lost = {Kind::batches};
    must(mesh.reply(0, WriteAsk{{WriteStep::set("bank/a", 1)}}));
    for (std::size_t node = 1; node < mesh.size; ++node)
        must(mesh.reply(node, LatestAsk{"bank/a", 4s}));
    mesh.lost.clear();
    mesh.run(3s);
    CHECK(mesh.changes(32) == 1);
    CHECK(mesh.changes(1) == 1);
}

}  // namespace
}  // namespace starling::node::step_mesh
