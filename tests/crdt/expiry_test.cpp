// Values with deadlines: what reads hide, what an expiry removes, and descending listings.
#include "base/rng.hpp"
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace starling::crdt::expiry_test {
namespace {

constexpr auto ann = World::ann;
constexpr auto bob = World::bob;
constexpr std::uint64_t small_log = 8 * 1024;

Operation timed(std::string key, std::int64_t value, std::uint64_t expires_ms) {
    Operation operation = Operation::assign(std::move(key), number(value));
    operation.expires_ms = expires_ms;
    return operation;
}

std::vector<std::string> keys_in(const std::vector<View>& views) {
    std::vector<std::string> keys;
    keys.reserve(views.size());
    for (const View& view : views) keys.push_back(view.key);
    return keys;
}

// Removes the rows of every writer that the index of this node finds expired.
void reclaim(World& world, std::size_t node, std::uint64_t now_ms) {
    const Values& values = world.store(node).values();
    std::vector<Operation> operations;
    values.deadlines().each_queue([&](const DeadlineQueue& queue, std::uint64_t /*first_ms*/) {
        for (const DueRow& due : values.deadlines().due(queue, now_ms, 64)) {
            for (const Dot& dot : values.dots_of(due.key)) {
                if (dot.origin != due.origin) continue;
                operations.push_back(Operation::expire(due.key.key, due.key.type, {dot}));
            }
        }
    });
    if (!operations.empty()) REQUIRE(world.write(node, operations));
}

TEST_CASE("reads, listings and scans hide a value from its deadline on", "[crdt][expiry]") {
    World world(1);
    world.must_write(ann, timed("a", 1, 100));
    world.must_write(ann, timed("b", 2, 0));
    world.restart(ann);
    const Values& values = world.store(ann).values();
    CHECK(values.read("a", 99).at(0).expires_ms == 100);
    CHECK(values.read("a", 100).empty());
    const std::vector<std::string> left{"b"};
    CHECK(keys_in(values.list("", "", 1, 100)) == left);
    CHECK(keys_in(values.list_back("", "", 9, 100)) == left);
    std::vector<std::string> scanned;
    values.scan("", 100, [&](const Glance& glance) {
        CHECK(copy_of(glance.row->value) == number(2));
        scanned.emplace_back(glance.key);
        return true;
    });
    CHECK(scanned == left);
    CHECK(values.deadlines().size() == 1);
}

TEST_CASE("an expiry removes neither a later nor a concurrent write", "[crdt][expiry]") {
    World world(2);
    world.must_write(ann, timed("k", 1, 100));
    REQUIRE(world.settle());
    world.cut(ann, bob);
    const std::size_t writer = GENERATE(ann, bob);
    world.must_write(writer, timed("k", 2, 0));
    reclaim(world, 1 - writer, 100);
    CHECK(world.shown(1 - writer).empty());
    world.heal();
    REQUIRE(world.settle());
    for (const std::size_t node : {ann, bob}) {
        CHECK(world.shown(node).at(0).value == number(2));
        CHECK(world.store(node).values().deadlines().empty());
    }
}

TEST_CASE("an older copy does not replace an agreed value that has expired", "[crdt][expiry]") {
    World world(2);
    world.cut(ann, bob);
    world.must_write(ann, Operation::agree("k", 1, number(1)));
    Operation newer = Operation::agree("k", 2, number(2));
    newer.expires_ms = 100;
    world.must_write(bob, newer);
    world.heal();
    REQUIRE(world.settle());
    CHECK(world.store(ann).values().read("k", 100).empty());
    CHECK(world.store(ann).values().deadlines().size() == 1);
}

TEST_CASE("the store refuses a deadline on an event", "[crdt][expiry]") {
    World world(1);
    Operation operation = Operation::publish("n", text("data"));
    operation.expires_ms = 100;
    CHECK(world.write(ann, {operation}).error().name == "type_mismatch");
}

TEST_CASE("a snapshot carries deadlines, and a descending listing sees its staged rows",
          "[crdt][expiry]") {
    World world(2, small_log);
    world.cut(ann, bob);
    for (std::int64_t i = 0; i < 200; ++i) {
        world.must_write(ann, timed("k/" + std::to_string(100 + i % 40), i, 100));
    }
    world.heal();
    world.ticks = false;
    world.step(bob, [&](Store& store, Effects& out) {
        store.on_reconcile(world.id(ann), world.now(bob), out);
    });
    world.deliver_all();
    REQUIRE(world.store(bob).staged() == 40);
    world.step(bob, [&](Store& store, Effects& out) {
        CHECK(keys_in(store.list_back("k/", "k/139", 2, out)) ==
              std::vector<std::string>{"k/138", "k/137"});
        CHECK(store.list_back("", "", 99, out).size() == 40);
    });
    world.ticks = true;
    REQUIRE(world.settle());
    CHECK(world.shown(bob) == world.shown(ann));
    reclaim(world, bob, 100);
    REQUIRE(world.settle());
    CHECK(world.store(ann).values().rows() == 0);
}

TEST_CASE("descending pages hold the keys of an ascending listing", "[crdt][expiry]") {
    World world(1);
    for (std::int64_t first = 0; first < 800; first += 200) {
        std::vector<Operation> operations;
        for (std::int64_t i = first; i < first + 200; ++i) {
            operations.push_back(timed("k/" + std::to_string(i), i, i % 3 == 0 ? 100 : 0));
        }
        REQUIRE(world.write(ann, operations));
    }
    for (const char* key : {"j", "k", "k/\xff\xff", "k0"}) {
        world.must_write(ann, Operation::insert(key, number(1)));
        world.must_write(ann, Operation::insert(key, number(2)));
    }
    const Values& values = world.store(ann).values();
    const std::string prefix = GENERATE("", "k/", "k/7", "x");
    std::vector<View> all;
    for (auto page = values.list_back(prefix, "", 7, 100); !page.empty();
         page = values.list_back(prefix, all.back().key, 7, 100)) {
        all.insert(all.end(), page.begin(), page.end());
    }
    std::ranges::reverse(all);
    CHECK(all == values.list(prefix, "", 1000, 100));
}

TEST_CASE("replicas agree after any order of writes, expiries, partitions and restarts",
          "[crdt][expiry]") {
    Rng rng(GENERATE(range(1ULL, 21ULL)));
    World world(3, rng.below(2) == 0 ? small_log : limits::log_bytes);
    std::vector<std::string> lasting;  // the keys whose last write has no deadline
    for (std::int64_t step = 0; step < 80; ++step) {
        const std::size_t node = rng.below(3);
        const std::string key = "k/" + std::to_string(rng.below(8));
        const std::uint64_t choice = rng.below(20);
        if (choice < 10 && std::ranges::find(lasting, key) == lasting.end()) {
            world.must_write(node, timed(key, step, choice == 0 ? 0 : 1 + rng.below(100)));
            if (choice == 0) lasting.push_back(key);
        }
        if (choice >= 10 && choice < 14) reclaim(world, node, rng.below(120));  // by any clock
        if (choice == 14) world.cut(node, (node + 1) % 3);
        if (choice == 15) world.heal();
        if (choice == 16) world.restart(node);
        if (choice > 16) world.deliver_all();
    }
    world.heal();
    REQUIRE(world.settle());
    const auto late = world.store(ann).values().list("", "", 100, 100);
    for (std::size_t node = 0; node < 3; ++node) CHECK(world.shown(node) == world.shown(ann));
    reclaim(world, bob, 100);
    REQUIRE(world.settle());
    std::ranges::sort(lasting);
    CHECK(keys_in(late) == lasting);
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(world.shown(node) == late);
        CHECK(world.store(node).values().deadlines().empty());
    }
}

}  // namespace
}  // namespace starling::crdt::expiry_test
