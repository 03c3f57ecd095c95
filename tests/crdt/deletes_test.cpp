#include "base/rng.hpp"
#include "base/value_codec.hpp"
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <set>

namespace starling::crdt::deletes_test {
namespace {

using namespace std::chrono_literals;

constexpr auto ann = World::ann;
constexpr auto bob = World::bob;
constexpr auto eve = World::eve;

Operation deletion(const std::string& key) {
    Operation clear = Operation::clear(key);
    clear.value = tombstone_with(value_bytes(Value(Value::Map{})));
    return clear;
}

Operation expiring(Operation operation, std::uint64_t expires_ms) {
    operation.expires_ms = expires_ms;
    return operation;
}

// Every node looks at its tombstones, and frees those that are ripe.
void purge(World& world, int looks = 8) {
    for (int look = 0; look < looks; ++look) {
        world.advance(1s);
        for (std::size_t node = 0; node < world.size(); ++node) {
            world.retire(node);
            world.step(
                node, [&](Store& store, Effects& out) { store.on_tick({}, world.now(node), out); });
        }
        world.deliver_all();
    }
}

void begin_mesh(World& world) {
    for (std::size_t node = 0; node < world.size(); ++node) world.store(node).begin_alone();
}

const Values& values_at(World& world, std::size_t node) {
    return world.store(node).values();
}

TEST_CASE("a tombstone reads as the value of a delete", "[crdt][deletes]") {
    CHECK(value_from(deletion("k").value) == Value(Value::Map{{"deleted", true}}));
    CHECK_FALSE(is_tombstone(value_bytes(Value(Value::Map{{"deleted", true}}))));
}

TEST_CASE("a write that survives a delete is contested on every node", "[crdt][deletes]") {
    World world(2);
    begin_mesh(world);
    world.must_write(ann, Operation::assign("door", text("open")));
    world.deliver_all();
    world.must_write(bob, Operation::assign("door", text("ajar")));
    world.advance(1s);
    world.must_write(ann, deletion("door"));
    CHECK(values_at(world, ann).read("door").empty());
    REQUIRE(world.settle());
    purge(world);
    world.restart(bob);
    for (const std::size_t node : {ann, bob}) {
        const View view = values_at(world, node).read("door").at(0);
        CHECK(view.value == text("ajar"));
        CHECK(is_tombstone(view.siblings.at(1).value));
        CHECK(values_at(world, node).contested().contains({"door", Type::lww}));
    }
}

TEST_CASE("tombstones stay until every member has them, and then go unseen", "[crdt][deletes]") {
    World world(3);
    begin_mesh(world);
    world.must_write(ann, Operation::assign("door", text("open")));
    world.must_write(ann, Operation::increment("hits", 3));
    world.deliver_all();
    world.cut(ann, eve);
    world.cut(bob, eve);
    REQUIRE(world.write(bob, {deletion("door"), deletion("hits")}));
    world.deliver_all();
    purge(world);
    CHECK(values_at(world, ann).rows() == 2);
    world.heal();
    REQUIRE(world.settle());
    (void)world.store(ann).take_changes();
    purge(world);
    REQUIRE(world.settle());
    for (const std::size_t node : {ann, bob, eve}) CHECK(values_at(world, node).rows() == 0);
    CHECK(world.store(ann).take_changes().empty());
}

TEST_CASE("a counter that was purged while a clone ran keeps only the original's late increment",
          "[crdt][deletes]") {
    World world(3);
    begin_mesh(world);
    world.must_write(eve, Operation::assign("door", text("open")));
    world.must_write(eve, Operation::increment("hits", 16));
    world.deliver_all();
    const auto clone = world.disk(eve).tables;
    world.must_write(eve, Operation::increment("hits", 1));
    const auto original = world.disk(eve).tables;
    world.put_back(eve, clone);
    world.must_write(bob, deletion("hits"));
    world.deliver_all();
    std::vector<NodeId> all{world.id(ann), world.id(bob), world.id(eve)};
    std::ranges::sort(all);
    for (int look = 0; look < 8; ++look) {
        world.advance(1s);
        for (const std::size_t node : {ann, bob, eve}) {
            world.step(node, [&](Store& store, Effects& out) {
                store.collect_garbage({all, all, 1}, {}, world.now(node), out);
                store.on_tick({}, world.now(node), out);
            });
        }
        REQUIRE(world.settle());
    }
    REQUIRE(values_at(world, ann).rows() == 1);
    world.restart(bob);
    world.retire_fully(bob);  // so the delete reaches the original only in a snapshot

    world.put_back(eve, original);
    REQUIRE(world.settle());
    CHECK(world.traced(eve, Event::snapshot_came) > 0);
    for (const std::size_t node : {ann, bob, eve}) {
        CHECK(world.shown(node).back().value == number(1));
    }
}

TEST_CASE("a deleted key may get another type at once", "[crdt][deletes]") {
    World world(1);
    REQUIRE(world.write(
        ann, {Operation::assign("k", text("a")), deletion("k"), Operation::increment("k", 2),
              deletion("k"), Operation::insert("k", text("b")), deletion("k"),
              Operation::increment("k", 5)}));
    const auto views = values_at(world, ann).read("k");
    REQUIRE(views.size() == 1);
    CHECK(views[0].value == number(5));
    CHECK(values_at(world, ann).contested().empty());
    world.must_write(ann, deletion("k"));
    CHECK(world.write(ann, {deletion("k")}).error().name == "key_missing");
}

TEST_CASE("two types under one key are contested until one goes", "[crdt][deletes]") {
    World world(2);
    world.must_write(ann, Operation::increment("k", 1));
    world.must_write(bob, Operation::insert("k", text("red")));
    world.deliver_all();
    world.restart(bob);
    for (const std::size_t node : {ann, bob})
        CHECK(values_at(world, node).contested().contains({"k", Type::any}));
    world.must_write(ann, Operation::clear("k", Type::counter));
    world.deliver_all();
    CHECK(values_at(world, bob).contested().empty());
}

TEST_CASE("one operation deletes a large set, and unseen inserts survive", "[crdt][deletes]") {
    World world(2);
    for (std::int64_t first = 0; first < 5000; first += 250) {
        std::vector<Operation> inserts;
        for (std::int64_t each = first; each < first + 250; ++each)
            inserts.push_back(Operation::insert("seen", number(each)));
        REQUIRE(world.write(ann, inserts));
    }
    world.must_write(ann, Operation::assign("seen2", text("next")));
    world.deliver_all();
    world.must_write(bob, Operation::insert("seen", number(7)));
    world.must_write(ann, deletion("seen"));
    (void)world.store(bob).take_changes();
    world.deliver_all();
    const std::vector<Change> changes = world.store(bob).take_changes();
    REQUIRE(changes.size() == 2);
    CHECK((changes[0].element.empty() && !changes[0].after));
    CHECK(changes[1].after == number(7));
    world.restart(bob);
    CHECK(values_at(world, bob).read("seen").at(0).elements == std::vector<Bytes>{number(7)});
    CHECK(values_at(world, bob).rows() == 2);
    CHECK(world.shown(ann) == world.shown(bob));
}

TEST_CASE("a set expires as a whole, at the deadline of its last insert", "[crdt][deletes]") {
    World world(2);
    world.must_write(ann, expiring(Operation::insert("s", number(1)), 900));
    world.deliver_all();
    world.must_write(bob, expiring(Operation::insert("s", number(2)), 500));
    world.deliver_all();
    CHECK(values_at(world, ann).read("s", 499).at(0).elements.size() == 2);
    CHECK(values_at(world, ann).read("s", 500).empty());
    const auto due = values_at(world, bob).dots_of({"s", Type::deadline, {}});
    world.must_write(bob, Operation::expire("s", Type::deadline, due));
    world.deliver_all();
    CHECK(values_at(world, ann).rows() == 0);
    CHECK(values_at(world, ann).deadlines().empty());
}

// Knows every addition, and which of them a delete had seen.
class Ledger {
public:
    void add(World& world, std::size_t node, const std::string& key, std::int64_t amount) {
        const auto operation = key == "counter" ? Operation::increment(key, amount)
                                                : Operation::insert(key, number(amount));
        live_.push_back({key, world.must_write(node, operation), amount});
    }

    void erase(World& world, std::size_t node, const std::string& key) {
        if (!world.write(node, {deletion(key)})) return;
        std::erase_if(live_, [&](const Addition& each) {
            return each.key == key &&
                   reach_of(world.store(node).heads(), each.dot.origin) >= each.dot.counter;
        });
    }

    void check(const Values& values) const {
        std::int64_t sum = 0;
        std::set<Bytes> elements;
        for (const Addition& each : live_) {
            if (each.key == "counter") sum += each.amount;
            if (each.key == "set") elements.insert(number(each.amount));
        }
        CHECK(values.sum_of("counter") == sum);
        const auto set = values.read("set");
        CHECK((set.empty() ? std::vector<Bytes>() : set[0].elements) ==
              std::vector<Bytes>(elements.begin(), elements.end()));
    }

private:
    struct Addition {
        std::string key;
        Dot dot;
        std::int64_t amount = 0;
    };

    std::vector<Addition> live_;
};

void take_random_step(World& world, Ledger& ledger, Rng& rng) {
    const std::size_t node = rng.below(world.size());
    const std::string key = rng.below(3) == 0 ? "set" : "counter";
    const std::uint64_t draw = rng.below(100);
    if (draw < 35) {
        ledger.add(world, node, key, static_cast<std::int64_t>(rng.below(19)) - 9);
    } else if (draw < 50) {
        ledger.erase(world, node, key);
    } else if (draw < 78) {
        if (!world.flying().empty()) world.deliver(rng.below(world.flying().size()));
    } else if (draw < 82) {
        world.lose_some();
    } else if (draw < 84) {
        world.restart(node);
        begin_mesh(world);
    } else if (draw < 88) {
        REQUIRE(world.settle());
    } else if (draw < 92) {
        purge(world, 1);
    } else {
        world.advance(1s);
        world.retire(node);
    }
}

TEST_CASE("counters and sets keep exactly the additions that no delete saw", "[crdt][deletes]") {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        INFO("seed " << seed);
        // With the short log, nodes catch up by snapshots.
        World world(3, seed % 2 == 0 ? limits::log_bytes_min : limits::log_bytes);
        begin_mesh(world);
        Rng rng(seed);
        Ledger ledger;
        for (int step = 0; step < 200; ++step) take_random_step(world, ledger, rng);
        REQUIRE(world.settle());
        purge(world);
        REQUIRE(world.settle());
        for (const std::size_t node : {ann, bob, eve}) {
            CHECK(world.shown(node) == world.shown(ann));
            ledger.check(values_at(world, node));
            CHECK(values_at(world, node).tombstones().size() == 0);
        }
    }
}

}  // namespace
}  // namespace starling::crdt::deletes_test
