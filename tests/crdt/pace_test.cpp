// Catching up and the disk: by the log, by a snapshot, and while that is joined.
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::crdt::pace_test {
namespace {

constexpr auto ann = World::ann;
constexpr auto bob = World::bob;
constexpr auto eve = World::eve;
constexpr std::size_t keys = 6 * limits::snapshot_part_items;
constexpr std::uint64_t short_log = 8 * 1024;

// Only ann has the keys.  Every step of bob is a batch for a disk that the test moves on.
struct Behind : World {
    explicit Behind(std::uint64_t log_bytes) : World(3, log_bytes) {
        cut(ann, bob);
        cut(ann, eve);
        for (std::size_t first = 0; first < keys; first += limits::operations_per_batch) {
            std::vector<Operation> operations;
            for (std::size_t i = first; i < first + limits::operations_per_batch; ++i) {
                operations.push_back(
                    Operation::assign("key/" + std::to_string(i), text(std::string(100, 'x'))));
            }
            REQUIRE(write(ann, operations));
        }
        ticks = false;
        heal();
        cut(ann, eve);
        meet(bob, ann);
    }

    void meet(std::size_t node, std::size_t peer) {
        advance(limits::reconcile_period);
        step(node,
             [&](Store& store, Effects& out) { store.on_reconcile(id(peer), now(node), out); });
    }

    void tick() {
        store(bob).on_disk(++handed, durable);
        step(bob, [&](Store& store, Effects& out) { store.on_tick({}, now(bob), out); });
    }

    // As far as bob gets without its disk.
    void run() {
        for (int turn = 0; turn < 100; ++turn) {
            if (flying().empty()) {
                tick();
                continue;
            }
            store(bob).on_disk(++handed, durable);
            deliver(0);
        }
    }

    // Gives whether bob waited for that.
    bool sync() {
        durable = ++handed;
        return store(bob).on_disk(handed, durable);
    }

    void run_until_joining_is(bool wanted) {
        for (int syncs = 0; store(bob).is_joining() != wanted; ++syncs) {
            REQUIRE(syncs < 100);
            sync();
            run();
        }
    }

    [[nodiscard]] std::size_t held() { return store(bob).values().rows() + store(bob).staged(); }

    std::uint64_t handed = 0;
    std::uint64_t durable = 0;
};

TEST_CASE("a node that catches up waits for its disk, and goes on with it", "[crdt][pace]") {
    Behind world(GENERATE(limits::log_bytes, short_log));
    world.run();
    CHECK(world.held() > 0);
    CHECK(world.held() <= 2 * limits::snapshot_part_items);
    std::size_t syncs = 0;
    for (; world.store(bob).values().rows() < keys && syncs < 100; ++syncs) {
        CHECK(world.sync());
        world.run();
    }
    CHECK(syncs > 2);
    CHECK(world.shown(bob) == world.shown(ann));
}

TEST_CASE("a node that waits for its disk does not say that it has caught up", "[crdt][pace]") {
    Behind world(limits::log_bytes);
    world.run();
    const std::vector<NodeId> neighbours{world.id(ann)};
    for (int look = 0; look < 3; ++look) {
        world.step(bob, [&](Store& store, Effects& out) {
            store.catch_up(neighbours, {}, world.now(bob), out);
        });
        CHECK_FALSE(world.store(bob).has_caught_up());
        world.advance(CatchUp::patience);
    }
}

TEST_CASE("a disk that is behind gets only slots that are used", "[crdt][pace]") {
    Behind world(short_log);
    world.run_until_joining_is(true);
    const std::size_t staged = world.store(bob).staged();
    REQUIRE(staged > keys / 2);
    world.run();
    CHECK(world.store(bob).staged() == staged);
    world.step(bob,
               [](Store& store, Effects& out) { CHECK(store.read("key/999", out).size() == 1); });
    CHECK(world.store(bob).staged() == staged - 1);
}

TEST_CASE("a node gives a snapshot only after it has joined the one it took", "[crdt][pace]") {
    Behind world(short_log);
    world.run_until_joining_is(true);
    const std::size_t staged = world.store(bob).staged();
    world.meet(eve, bob);
    world.run();
    REQUIRE(world.traced(eve, Event::snapshot_begun) == 1);
    CHECK(world.store(bob).staged() == staged);
    CHECK(world.traced(eve, Event::snapshot_came) == 0);
    world.run_until_joining_is(false);
    world.sync();
    world.run();
    CHECK(world.traced(eve, Event::snapshot_came) == 1);  // without a second request
    REQUIRE(world.settle());
    CHECK(world.shown(eve) == world.shown(ann));
}

TEST_CASE("a node that waits for a busy giver does not say that it has caught up", "[crdt][pace]") {
    Behind world(short_log);
    world.run_until_joining_is(true);
    const std::vector<NodeId> neighbours{world.id(bob)};
    const auto turn = [&] {
        world.step(eve, [&](Store& store, Effects& out) {
            store.on_tick({}, world.now(eve), out);
            store.catch_up(neighbours, neighbours, world.now(eve), out);
        });
        world.run();
    };
    for (Duration waited{}; waited < 2 * CatchUp::patience; waited += limits::reconcile_period) {
        turn();
        world.advance(limits::reconcile_period);
    }
    REQUIRE(world.traced(eve, Event::snapshot_broke_off) > 1);
    CHECK_FALSE(world.store(eve).has_caught_up());
}

}  // namespace
}  // namespace starling::crdt::pace_test
