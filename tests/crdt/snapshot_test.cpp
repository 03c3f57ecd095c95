// A log within its budget, and the state itself for whoever is behind it.
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace starling::crdt::snapshot_test {
namespace {

constexpr auto ann = World::ann;
constexpr auto bob = World::bob;
constexpr auto eve = World::eve;
constexpr std::uint64_t budget = 8 * 1024;

std::string key_of(std::size_t number) {
    return "key/" + std::to_string(number);
}

// So that a few slots fill a part.
Bytes large(std::size_t number) {
    return text(std::to_string(number) + std::string(20'000, 'x'));
}

std::size_t stored_bytes(World& world, std::size_t node, Table table) {
    std::size_t bytes = 0;
    for (const auto& [key, value] : world.disk(node).tables[table]) {
        bytes += key.size() + value.size();
    }
    return bytes;
}

void tick(World& world, std::size_t node) {
    world.step(node, [&](Store& store, Effects& out) { store.on_tick({}, world.now(node), out); });
}

void reconcile_bob(World& world) {
    world.advance(limits::reconcile_period);
    world.step(bob, [&](Store& store, Effects& out) {
        store.on_reconcile(world.id(ann), world.now(bob), out);
    });
}

// More than the budget holds, on one node.
void write_much(World& world, std::size_t node, std::size_t keys = 40) {
    for (std::size_t i = 0; i < 200; ++i) {
        world.must_write(node, Operation::assign(key_of(i % keys), number(std::int64_t(i))));
        world.deliver_all();
    }
}

void cut_off(World& world, std::size_t node) {
    for (std::size_t other = 0; other < world.size(); ++other) {
        if (other != node) world.cut(node, other);
    }
}

std::string value_at(World& world, std::size_t node, std::string_view key) {
    std::string value;
    world.step(node, [&](Store& store, Effects& out) {
        const auto views = store.read(key, out);
        if (!views.empty()) value = text_of(views.front().value);
    });
    return value;
}

TEST_CASE("a log stays within its budget, whatever is written", "[crdt][snapshot]") {
    World world(1, budget);
    for (int round = 0; round < 5; ++round) {
        write_much(world, ann);
        CHECK(world.store(ann).log_bytes() <= budget);
        CHECK(stored_bytes(world, ann, Table::batches) <= 2 * budget);
        CHECK(stored_bytes(world, ann, Table::history) <= 2 * budget);
        CHECK(stored_bytes(world, ann, Table::volumes) <= budget);
    }
    world.restart(ann);
    CHECK(world.store(ann).log_bytes() <= budget);
    CHECK(world.store(ann).values().list("", "", 100).size() == 40);
    write_much(world, ann);
    CHECK(stored_bytes(world, ann, Table::batches) <= 2 * budget);
}

TEST_CASE("of a log that is far too long the latest changes stay", "[crdt][snapshot]") {
    World world(1, budget);
    world.ticks = false;
    write_much(world, ann);
    REQUIRE(world.store(ann).log_bytes() > 3 * budget);
    for (int i = 0; i < 3; ++i) tick(world, ann);
    CHECK(world.store(ann).log_bytes() <= budget);
    CHECK(world.store(ann).log_bytes() > budget / 2);
    CHECK(stored_bytes(world, ann, Table::batches) > budget / 2);
    world.restart(ann);
    CHECK(world.store(ann).log_bytes() > budget / 2);
    CHECK(world.store(ann).values().list("", "", 100).size() == 40);
}

TEST_CASE("who was away for longer than the log reaches gets the state", "[crdt][snapshot]") {
    World world(3, budget);
    for (std::size_t i = 0; i < 60; ++i) {
        world.must_write(ann, Operation::assign(key_of(i), text("old")));
    }
    REQUIRE(world.settle());
    cut_off(world, eve);
    write_much(world, ann);
    for (std::size_t i = 50; i < 60; ++i) world.must_write(bob, Operation::clear(key_of(i)));
    world.must_write(eve, Operation::assign("away/eve", text("here")));
    world.must_write(eve, Operation::assign(key_of(1), text("eve's")));
    world.heal();
    REQUIRE(world.settle());
    CHECK(world.traced(eve, Event::snapshot_came) == 1);
    for (const std::size_t node : {ann, bob, eve}) {
        CHECK(value_at(world, node, "away/eve") == text_of(text("here")));
        CHECK(value_at(world, node, key_of(55)).empty());
        CHECK(value_at(world, node, key_of(45)) == text_of(text("old")));
        CHECK(world.shown(node).at(2).key == key_of(1));
        CHECK(world.shown(node).at(2).conflicted);  // eve had not seen ann's
    }
    CHECK(world.shown(eve) == world.shown(ann));
}

TEST_CASE("a writer that was cut off for longer than its own log reaches loses nothing",
          "[crdt][snapshot]") {
    World world(3, budget);
    cut_off(world, eve);
    write_much(world, eve);
    write_much(world, ann, 20);
    world.heal();
    REQUIRE(world.settle());
    CHECK(world.traced(ann, Event::snapshot_came) + world.traced(bob, Event::snapshot_came) > 0);
    for (const std::size_t node : {ann, bob}) CHECK(world.shown(node) == world.shown(eve));
    CHECK(world.shown(ann).size() == 40);
}

TEST_CASE("batches that a snapshot overtook go with the log, too", "[crdt][snapshot]") {
    World world(2, budget);
    for (int absence = 0; absence < 8; ++absence) {
        world.heal();
        REQUIRE(world.settle());
        for (std::size_t i = 0; i < 20; ++i) {
            world.must_write(ann, Operation::assign(key_of(i), number(absence)));
            world.deliver_all();
        }
        world.cut(ann, bob);
        write_much(world, ann);
    }
    world.heal();
    REQUIRE(world.settle());
    CHECK(world.traced(bob, Event::snapshot_came) == 8);
    write_much(world, ann);
    CHECK(stored_bytes(world, bob, Table::batches) <= 2 * budget);
}

TEST_CASE("a snapshot with two rows of one origin in a slot is refused", "[crdt][snapshot]") {
    SnapshotSlot slot;
    slot.key = {"k", Type::lww, {}};
    slot.rows.resize(2);
    slot.rows[0].dot.counter = 1;
    slot.rows[1].dot.counter = 2;
    Decoder decoder;
    CHECK_FALSE(decoded<SnapshotSlot>(decoder, encoded(slot)));
    slot.rows.pop_back();
    CHECK(decoded<SnapshotSlot>(decoder, encoded(slot)));
}

// Ann's state takes several parts; bob asks for them while both write on.
struct Transfer : World {
    explicit Transfer(int small_writes = 0) : World(2, budget) {
        for (std::size_t i = 0; i < 30; ++i)
            must_write(bob, Operation::assign(key_of(i), large(i)));
        REQUIRE(settle());
        must_write(ann, Operation::assign("deleted", text("old")));
        overtaken = std::exchange(flying(), {});
        cut(ann, bob);
        must_write(ann, Operation::clear("deleted"));
        for (int i = 0; i < small_writes; ++i) must_write(ann, Operation::increment("count", 1));
        for (std::size_t i = 0; i < 30; i += 2) {
            must_write(ann, Operation::assign(key_of(i), large(100 + i)));
        }
        for (std::size_t i = 1; i < 30; i += 6) must_write(ann, Operation::clear(key_of(i)));
        heal();
        reconcile_bob(*this);
    }

    // Delivers frames until that many parts have come.
    void take_parts(std::size_t count) {
        while (count > 0) {
            REQUIRE_FALSE(flying().empty());
            const bool is_part = flying().front().kind == Kind::snapshot;
            deliver(0);
            if (is_part) --count;
        }
    }

    std::vector<Flight> overtaken;  // a write of a key that the snapshot no longer has
};

TEST_CASE("a late batch that a running snapshot covers has no effect", "[crdt][snapshot]") {
    Transfer world(200);  // enough writes to push that batch out of ann's log
    world.take_parts(3);
    REQUIRE(world.overtaken.size() == 1);
    world.flying().insert(world.flying().begin(), world.overtaken.front());
    REQUIRE(world.settle());
    CHECK(value_at(world, bob, "deleted").empty());
}

TEST_CASE("a write depends on what its node got from a snapshot", "[crdt][snapshot]") {
    World world(3, budget);
    cut_off(world, ann);
    write_much(world, ann);
    world.heal();
    cut_off(world, eve);
    REQUIRE_FALSE(world.settle());
    REQUIRE(world.traced(bob, Event::snapshot_came) == 1);
    const Dot reply = world.must_write(bob, Operation::assign("reply", text("seen")));
    world.receive(eve, bob, world.stored(bob, reply));
    CHECK(value_at(world, eve, "reply").empty());
}

TEST_CASE("both write on while a snapshot goes from one to the other", "[crdt][snapshot]") {
    Transfer world;
    world.take_parts(3);  // the vector, and some slots
    CHECK(world.traced(bob, Event::snapshot_came) == 0);
    world.must_write(ann, Operation::clear(key_of(0)));  // told already
    world.must_write(ann, Operation::clear(key_of(8)));  // to be told as it was
    world.must_write(ann, Operation::assign(key_of(7), text("new")));
    world.must_write(bob, Operation::assign(key_of(9), text("bob's")));
    world.must_write(bob, Operation::clear(key_of(5)));
    REQUIRE(world.settle());
    CHECK(world.traced(bob, Event::snapshot_broke_off) == 0);
    CHECK(world.traced(bob, Event::snapshot_came) == 1);
    CHECK(world.shown(ann) == world.shown(bob));
    for (const std::size_t node : {ann, bob}) {
        for (const std::size_t gone : {0U, 1U, 5U, 8U, 13U}) {
            CHECK(value_at(world, node, key_of(gone)).empty());
        }
        CHECK(value_at(world, node, key_of(7)) == text_of(text("new")));
        CHECK(value_at(world, node, key_of(9)) == text_of(text("bob's")));
    }
}

TEST_CASE("a question that comes twice moves no snapshot that has begun", "[crdt][snapshot]") {
    World world(2, budget);
    world.cut(ann, bob);
    for (int i = 0; i < 100; ++i) world.must_write(ann, Operation::increment("count", 1));
    write_much(world, ann);
    world.heal();
    std::vector<Flight> asked;
    for (int round = 0; round < 1000 && asked.empty(); ++round) {
        if (world.flying().empty()) reconcile_bob(world);
        std::ranges::copy_if(world.flying(), std::back_inserter(asked),
                             [](const Flight& each) { return each.kind == Kind::snapshot_wanted; });
        world.deliver(0);
    }
    REQUIRE(asked.size() == 1);
    world.must_write(ann, Operation::increment("count", 1));
    const bool is_lost = GENERATE(false, true);
    if (is_lost) world.store(ann).on_peer_lost(world.id(bob));
    world.flying().push_back(asked.front());
    REQUIRE(world.settle());
    CHECK(world.traced(bob, Event::snapshot_came) > 0);
    CHECK(world.traced(bob, Event::snapshot_broke_off) == (is_lost ? 1 : 0));
    CHECK(world.shown(bob) == world.shown(ann));
}

// Every snapshot place of ann is in use, and two more nodes have asked her: `first`, then `second`.
struct Crowd : World {
    static constexpr std::size_t second = limits::snapshots_given + 1;
    static constexpr std::size_t first = second + 1;

    Crowd() : World(first + 1, budget) {
        cut_off(*this, ann);
        write_much(*this, ann);
        heal();
        ticks = false;
        for (std::size_t node = 1; node <= limits::snapshots_given; ++node) ask(node);
        advance(limits::snapshot_patience / 2);
        ask(first);
        advance(std::chrono::milliseconds{1});
        ask(second);
    }

    // Ann's response goes to `held`.
    void ask(std::size_t node) {
        step(node,
             [&](Store& store, Effects& out) { store.on_reconcile(id(ann), now(node), out); });
        while (!flying().empty() && flying().front().kind != Kind::snapshot) deliver(0);
        REQUIRE(traced(node, Event::snapshot_begun) == 1);
        std::ranges::copy(std::exchange(flying(), {}), std::back_inserter(held));
    }

    void lose(std::size_t node) { store(ann).on_peer_lost(id(node)); }

    // Ticks ann if she is due, and returns the nodes that she has sent a part to.
    std::vector<std::size_t> served() {
        const auto due = store(ann).next_deadline();
        if (due && *due <= now(ann).boot_time) tick(*this, ann);
        std::vector<std::size_t> nodes;
        for (const Flight& flight : flying()) {
            if (flight.kind == Kind::snapshot) nodes.push_back(flight.to);
        }
        return nodes;
    }

    std::vector<Flight> held;
};

TEST_CASE("a request for a snapshot waits for a free place", "[crdt][snapshot]") {
    Crowd world;
    REQUIRE(world.held.size() == limits::snapshots_given);
    REQUIRE(world.served().empty());
    SECTION("until a transfer completes") {
        world.flying().push_back(world.held.front());
        world.deliver_all();
        CHECK(world.traced(Crowd::first, Event::snapshot_came) == 1);
        CHECK(world.traced(Crowd::second, Event::snapshot_came) == 1);
        CHECK(world.shown(Crowd::second) == world.shown(ann));
    }
    SECTION("until a taker is lost, in order of arrival") {
        world.lose(bob);
        CHECK(world.served() == std::vector{Crowd::first});
    }
    SECTION("until transfers time out") {
        world.advance(limits::snapshot_patience / 2);
        CHECK(world.served() == std::vector{Crowd::first, Crowd::second});
    }
    SECTION("unless its sender is lost") {
        world.lose(Crowd::first);
        world.lose(bob);
        CHECK(world.served() == std::vector{Crowd::second});
    }
    SECTION("unless its sender has given up") {
        world.advance(limits::snapshot_patience);
        CHECK(world.served().empty());
        CHECK_FALSE(world.store(ann).next_deadline());
    }
}

TEST_CASE("ranges that left a peer's log delay no other range", "[crdt][snapshot]") {
    World world(2, budget);
    world.cut(ann, bob);
    const std::size_t origins = 2 * limits::pulls;
    for (std::size_t i = 0; i < origins; ++i) {
        world.restart(ann);
        world.must_write(ann, Operation::assign(key_of(i), text("old")));
    }
    write_much(world, ann);
    world.heal();
    reconcile_bob(world);
    while (!world.flying().empty()) {
        world.deliver(0);
        std::erase_if(world.flying(),
                      [](const Flight& each) { return each.kind == Kind::snapshot; });
    }
    CHECK(world.traced(bob, Event::snapshot_begun) == 1);
    CHECK(world.traced(bob, Event::range_wanted) == origins);  // each of them once
}

TEST_CASE("a giver that starts anew costs time and nothing else", "[crdt][snapshot]") {
    Transfer world;
    world.take_parts(3);
    const auto before = world.shown(bob);
    world.flying().clear();
    world.restart(ann);
    world.step(bob, [&](Store& store, Effects&) { store.on_peer_lost(world.id(ann)); });
    tick(world, bob);
    CHECK(world.shown(bob) == before);
    CHECK(world.disk(bob).tables[Table::staged].empty());
    REQUIRE(world.settle());
    CHECK(world.shown(ann) == world.shown(bob));
}

TEST_CASE("a taker that starts anew in the middle begins again", "[crdt][snapshot]") {
    Transfer world;
    world.take_parts(3);
    world.flying().clear();
    world.restart(bob);
    REQUIRE(world.settle());
    tick(world, bob);
    CHECK(world.shown(ann) == world.shown(bob));
    CHECK(world.disk(bob).tables[Table::staged].empty());
}

TEST_CASE("slots are joined before they are used, over a restart too", "[crdt][snapshot]") {
    Transfer world;
    world.ticks = false;
    while (world.traced(bob, Event::snapshot_came) == 0) world.take_parts(1);
    REQUIRE(world.store(bob).is_joining());
    CHECK(value_at(world, bob, key_of(2)) == text_of(large(102)));
    world.must_write(bob, Operation::assign(key_of(4), text("after")));
    CHECK_FALSE(world.shown(bob).at(3).conflicted);  // it saw ann's
    const auto shown = world.shown(bob);
    world.restart(bob);
    REQUIRE(world.store(bob).is_joining());
    CHECK(world.shown(bob) == shown);
    tick(world, bob);
    CHECK_FALSE(world.store(bob).is_joining());
    CHECK(world.shown(bob) == shown);
    CHECK(world.disk(bob).tables[Table::joins].empty());
    REQUIRE(world.settle());
    CHECK(world.shown(ann) == world.shown(bob));
}

TEST_CASE("who takes a snapshot has not caught up, however long it takes", "[crdt][snapshot]") {
    Transfer world;
    world.ticks = false;
    world.take_parts(2);
    const std::vector<NodeId> neighbours{world.id(ann)};
    for (int look = 0; look < 3; ++look) {
        world.step(bob, [&](Store& store, Effects& out) {
            store.catch_up(neighbours, {}, world.now(bob), out);
        });
        CHECK_FALSE(world.store(bob).has_caught_up());
        world.advance(CatchUp::patience);
    }
}

TEST_CASE("a long value stands beside its batch until all have it", "[crdt][snapshot]") {
    World world(3);
    cut_off(world, eve);
    const Bytes value = large(7);
    world.must_write(ann, Operation::assign("k", value));
    world.must_write(ann, Operation::assign("other", text("short")));
    world.deliver_all();
    for (const std::size_t node : {ann, bob}) {
        CHECK(world.disk(node).tables[Table::pieces].size() == 1);
        CHECK(stored_bytes(world, node, Table::batches) < 1000);
        CHECK(value_at(world, node, "k") == text_of(value));
    }
    world.heal();
    REQUIRE(world.settle());
    CHECK(value_at(world, eve, "k") == text_of(value));
    CHECK(world.traced(eve, Event::snapshot_begun) == 0);
}

TEST_CASE("whoever needs a long value that is gone gets a snapshot", "[crdt][snapshot]") {
    World world(3);
    cut_off(world, eve);
    world.must_write(ann, Operation::assign("k", large(1)));
    world.must_write(ann, Operation::assign("k", large(2)));
    world.deliver_all();
    for (const std::size_t node : {ann, bob}) {
        tick(world, node);
        world.advance(std::chrono::seconds{1});
        world.step(node, [&](Store& store, Effects& out) {
            store.on_even(world.now(node).boot_time, out);
        });
        CHECK(world.disk(node).tables[Table::pieces].empty());
    }
    world.heal();
    REQUIRE(world.settle());
    CHECK(value_at(world, eve, "k") == text_of(large(2)));
    CHECK(world.traced(eve, Event::snapshot_came) == 1);
}

TEST_CASE("another value than the one that was signed is refused", "[crdt][snapshot]") {
    World world(2);
    const Dot dot = world.must_write(ann, Operation::assign("k", large(1)));
    world.flying().clear();
    Batches message = world.stored(ann, dot);
    const Bytes other = large(2);
    CHECK(world.receive(bob, ann, message) == BatchVerdict::malformed);
    message.batches.front().pieces = {other};
    CHECK(world.receive(bob, ann, message) == BatchVerdict::malformed);
    const Bytes right = large(1);
    message.batches.front().pieces = {right, right};
    CHECK(world.receive(bob, ann, message) == BatchVerdict::malformed);
    message.batches.front().pieces = {right};
    CHECK(world.receive(bob, ann, message) == BatchVerdict::applied);
}

TEST_CASE("a forked origin starts no snapshot", "[crdt][snapshot]") {
    World world(2, budget);
    const Dot dot = world.must_write(ann, Operation::assign("k", text("here")));
    Batch other;
    other.origin = dot.origin;
    other.sections = {{}};
    other.sections[0].operations = {Operation::assign("k", text("there"))};
    const Bytes body = encoded(other);
    world.flying().clear();
    REQUIRE(world.receive(bob, ann,
                          {Freshness::stored, {sealed(world.key(ann), body, chain_of(body))}}) ==
            BatchVerdict::applied);
    write_much(world, ann);
    world.settle();
    world.restart(ann);
    write_much(world, ann);
    world.settle();
    const auto begun = world.traced(bob, Event::snapshot_begun);
    for (int i = 0; i < 5; ++i) world.settle();
    CHECK(world.traced(bob, Event::snapshot_begun) <= begun + 1);
    CHECK(value_at(world, bob, key_of(7)) == value_at(world, ann, key_of(7)));
}

}  // namespace
}  // namespace starling::crdt::snapshot_test
