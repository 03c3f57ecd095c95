// Volatile keys stay in memory, and only their current values travel.
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <string>
#include <vector>

namespace starling::node::volatile_keys_test {
namespace {

using namespace std::chrono_literals;
using Map = Value::Map;
using Texts = std::vector<std::string>;

WriteAsk policy_with(const Map& rules) {
    return {{policy_replacement(Map{{"records", Map{{"pose/", rules}}}})}};
}

const Map volatile_rules{{"volatile", true}, {"ttl", "2s"}};

struct Robots : CallingVillage {
    explicit Robots(std::size_t count) : CallingVillage(count) {
        queues_behind_hello = true;
        run(1s);
        value(0, policy_with(volatile_rules));
    }

    void set(std::size_t at, const std::string& key, const Value& to) {
        value(at, WriteAsk{{WriteStep::set(key, to)}});
    }

    Value get(std::size_t at, const std::string& key) {
        const EntryPage page = value(at, GetAsk{key, {}});
        return page.entries.empty() ? Value() : page.entries.front().value();
    }

    std::size_t records(std::size_t at) {
        std::size_t count = 0;
        for (const Table table : {Table::values, Table::batches}) {
            shelf(at).scan(table, [&](ByteView, ByteView) { ++count; });
        }
        return count;
    }

    // The frames of each kind while every node writes its key ten times a second.
    std::map<Kind, std::size_t> frames_of_writes(std::size_t count, const std::string& prefix) {
        std::map<Kind, std::size_t> frames;
        drops = [&](std::size_t, std::size_t, Kind kind) { return ++frames[kind] == 0; };
        for (int round = 0; round < 40; ++round) {
            if (round == 20) frames.clear();
            for (std::size_t at = 0; at < count; ++at) set(at, prefix + std::to_string(at), round);
            run(100ms);
        }
        drops = {};
        return frames;
    }
};

TEST_CASE("a value that arrives before its rule is sent again", "[node][volatile]") {
    Robots mesh(4);
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 3 && kind == Kind::batches;
    };
    const Map rules{{"pose/", volatile_rules}, {"dock/", Map{{"volatile", true}, {"ttl", "1h"}}}};
    mesh.call(0, WriteAsk{{policy_replacement(Map{{"records", rules}})}});
    mesh.run(200ms);
    mesh.set(0, "dock/1", 7);
    mesh.run(200ms);
    REQUIRE(mesh.get(3, "dock/1").is_null());
    mesh.drops = {};
    mesh.run(20s);
    CHECK(mesh.get(3, "dock/1") == Value(7));
}

TEST_CASE("a lost value is sent again although the report of it is lost too", "[node][volatile]") {
    Robots mesh(2);
    mesh.value(0, policy_with({{"volatile", true}, {"ttl", "1h"}}));
    mesh.set(0, "pose/0", 1);
    mesh.run(3s);
    std::map<Kind, int> frames;
    mesh.drops = [&](std::size_t, std::size_t, Kind kind) {
        return (kind == Kind::volatile_rows || kind == Kind::volatile_ack) && ++frames[kind] == 1;
    };
    mesh.set(0, "pose/0", 2);
    mesh.run(5s);
    CHECK(mesh.get(1, "pose/0") == Value(2));
}

TEST_CASE("a restarted node gets its own volatile values back", "[node][volatile]") {
    Robots mesh(3);
    mesh.value(0, policy_with({{"volatile", true}, {"ttl", "1h"}}));
    mesh.set(2, "pose/2", 1);
    mesh.run(1s);
    mesh.kill(2);
    mesh.start(2);
    mesh.run(5s);
    CHECK(mesh.get(2, "pose/2") == Value(1));
}

TEST_CASE("a volatile value reaches all nodes, and expires without a record", "[node][volatile]") {
    const std::size_t count = GENERATE(3U, 12U, 36U);
    Robots mesh(count);
    const std::size_t before = mesh.records(1);
    const CallId watch = mesh.call(2, WatchAsk{"pose/", true});
    mesh.set(0, "pose/a", 1);
    mesh.run(20ms);
    mesh.set(1, "pose/a", 2);
    mesh.run(20ms);
    for (std::size_t at = 0; at < count; ++at) CHECK(mesh.get(at, "pose/a") == Value(2));
    mesh.run(2100ms);
    CHECK(mesh.get(2, "pose/a").is_null());
    REQUIRE(mesh.answers(watch).size() == 3);
    CHECK(mesh.answer<StateChange>(watch, 1)->remote);
    CHECK(mesh.answer<StateChange>(watch, 2)->expired);
    CHECK(mesh.records(1) == before);
}

TEST_CASE("a node that missed volatile writes gets only the current value", "[node][volatile]") {
    Robots mesh(3);
    const CallId watch = mesh.call(2, WatchAsk{"pose/", true});
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 2 && kind == Kind::volatile_rows;
    };
    for (int step = 0; step < 100; ++step) mesh.set(0, "pose/a", step);
    mesh.run(50ms);
    mesh.drops = {};
    mesh.run(1200ms);
    CHECK(mesh.get(2, "pose/a") == Value(99));
    CHECK(mesh.answers(watch).size() == 1);
    mesh.set(0, "pose/b", 1);
    mesh.kill(1);
    mesh.start(1);
    mesh.run(500ms);
    CHECK(mesh.get(1, "pose/b") == Value(1));
}

TEST_CASE("listings and watches show volatile keys among stored ones", "[node][volatile]") {
    Robots mesh(3);
    const Texts keys{"map", "pose/a", "pose/b", "pose/c", "rack/1", "rack/2"};
    for (const std::string& key : keys) mesh.set(0, key, 1);
    mesh.run(100ms);
    const bool reverse = GENERATE(false, true);
    Texts listed;
    EntryPage page;
    do {
        page = mesh.value(0, ListAsk{"", page.last, 2, reverse});
        for (const Entry& entry : page.entries) listed.push_back(entry.key);
    } while (page.more);
    std::erase(listed, policy_key);
    CHECK(listed == (reverse ? Texts(keys.rbegin(), keys.rend()) : keys));
    const CallId watch = mesh.call(1, WatchAsk{"", false});
    CHECK(mesh.answer<StateChange>(watch, 3)->entry.key == "pose/c");
    CHECK(mesh.answer<StateChange>(watch, 7)->phase == Phase::caught_up);
}

TEST_CASE("a volatile key refuses what it cannot keep", "[node][volatile]") {
    Robots mesh(3);
    WriteStep conditional = WriteStep::set("pose/a", 1);
    conditional.if_version = "";
    const WriteStep plain = WriteStep::set("pose/a", 1);
    for (const WriteAsk& write :
         {WriteAsk{{WriteStep::del("pose/a")}}, WriteAsk{{WriteStep::patch("pose/a", Map{})}},
          WriteAsk{{conditional}}, WriteAsk{{plain.with_ttl(1s)}}, WriteAsk{{plain}, {.copies = 2}},
          WriteAsk{{plain, WriteStep::set("map", 1)}},
          WriteAsk{{WriteStep::set("pose/a", std::string(1024, 'x'))}}}) {
        CHECK_THAT(mesh.error(0, write).message, Catch::Contains("volatile"));
    }
    CHECK(mesh.get(0, "pose/a").is_null());
}

TEST_CASE("a repeated volatile write has no second effect", "[node][volatile]") {
    Robots mesh(3);
    WriteAsk named{{WriteStep::set("pose/a", 1)}, {.id = "first"}};
    const Written first = mesh.value(0, named);
    CHECK(first.copies == 0);
    mesh.set(0, "pose/a", 2);
    CHECK(mesh.value(0, named).version == first.version);
    CHECK(mesh.get(0, "pose/a") == Value(2));
    named.steps.front().value = 3;
    CHECK(mesh.error(0, named).name == "id_differs");
    mesh.run(59min);
    CHECK(mesh.error(0, named).name == "id_differs");
    mesh.run(61s);
    CHECK(mesh.value(0, named).version != first.version);
}

TEST_CASE("a key that was stored before the rule arrived shows without it", "[node][volatile]") {
    CallingVillage mesh(3);
    mesh.drops = [](std::size_t from, std::size_t to, Kind) { return (from == 2) != (to == 2); };
    mesh.value(2, WriteAsk{{WriteStep::set("pose/a", 1)}});
    mesh.run(10s);
    mesh.value(0, policy_with(volatile_rules));
    mesh.drops = {};
    mesh.run(20s);
    mesh.value(0, WriteAsk{{WriteStep::set("pose/b", 1)}});
    mesh.value(0, WriteAsk{{policy_replacement(Map{})}});
    const EntryPage page = mesh.value(0, ListAsk{"pose/", "", 10});
    REQUIRE(page.entries.size() == 1);
    CHECK(page.entries.front().key == "pose/a");
}

TEST_CASE("a full table still takes the values of other nodes", "[node][volatile]") {
    CallingVillage mesh(3);
    mesh.value(0, policy_with({{"volatile", true}, {"ttl", "1h"}}));
    mesh.run(1s);
    mesh.drops = [](std::size_t, std::size_t, Kind kind) { return kind == Kind::volatile_rows; };
    for (int batch = 0; batch < 64; ++batch) {
        WriteAsk write;
        for (int i = 0; i < 256; ++i)
            write.steps.push_back(WriteStep::set("pose/" + std::to_string(batch * 256 + i), 1));
        mesh.value(0, write);
    }
    CHECK(mesh.error(0, WriteAsk{{WriteStep::set("pose/a", 1)}}).name == "overloaded");
    mesh.value(2, WriteAsk{{WriteStep::set("pose/a", 1)}});
    mesh.drops = {};
    mesh.run(3s);
    CHECK(mesh.value(0, GetAsk{"pose/a", {}}).entries.size() == 1);
}

TEST_CASE("a volatile prefix needs a ttl, and must be empty", "[node][volatile]") {
    CallingVillage mesh(3);
    CHECK(mesh.error(0, policy_with({{"volatile", true}})).name == "policy_malformed");
    Map strict = volatile_rules;
    strict["strict"] = true;
    CHECK(mesh.error(0, policy_with(strict)).name == "policy_malformed");
    mesh.value(0, WriteAsk{{WriteStep::set("pose/a", 1)}});
    CHECK(mesh.error(0, policy_with(volatile_rules)).name == "prefix_in_use");
}

TEST_CASE("beyond seven nodes, a busy writer sends one frame to each member", "[node][volatile]") {
    const std::size_t count = GENERATE(8U, 12U);
    Robots mesh(count);
    const std::size_t least = 20 * count * (count - 1);
    CHECK(mesh.frames_of_writes(count, "stored/")[Kind::batches] <= least * 11 / 10);
    CHECK(mesh.frames_of_writes(count, "pose/")[Kind::volatile_rows] <= least * 11 / 10);
    CHECK(mesh.get(count - 1, "stored/0") == Value(39));
}

}  // namespace
}  // namespace starling::node::volatile_keys_test
